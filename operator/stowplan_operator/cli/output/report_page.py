"""Keep a report that cannot be written from changing the outcome of a command."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import click

from stowplan_autoscaling.base.text.one_line import one_line


@contextmanager
def optional_report(path: Path) -> Iterator[None]:
    """Turn a failure of the block into a warning. The answer is already printed, and decides the exit code."""
    try:
        yield
    except (OSError, ImportError) as error:
        click.echo(one_line(f"stowplan: warning: {path}: the report could not be written: {error}"), err=True)
