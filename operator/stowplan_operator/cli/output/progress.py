"""This module shows progress on standard error: a bar in a terminal, or occasional lines in a log."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from time import monotonic

import click

from stowplan_autoscaling.one_line import one_line

Report = Callable[[str, int, int], None]
"""Told what is being done, how much of it is done and how much there is in all (0: not known)."""

_SILENCE = 30.0


def say(text: str, *, quiet: bool) -> None:
    """Print a line of progress or a warning on standard error."""
    if not quiet:
        click.echo(one_line(f"stowplan: {text}"), err=True)


def log_lines(*, quiet: bool) -> Report:
    """Return a report for CI logs, which prints the current step after each half minute of silence."""
    last = monotonic()

    def report(what: str, done: int, total: int) -> None:
        nonlocal last
        if monotonic() - last >= _SILENCE:
            last = monotonic()
            say(f"{what} ({done} of {total} done)" if total else what, quiet=quiet)

    return report


@contextmanager
def progress(*, quiet: bool) -> Iterator[Report | None]:
    """Yield the callback of a transient progress bar, or None in quiet mode or if standard error is not a terminal."""
    if quiet or not sys.stderr.isatty():
        yield None
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn

    columns = (TextColumn("{task.description}", markup=False), BarColumn(), TimeElapsedColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task("", total=None)

        def report(what: str, done: int, total: int) -> None:
            bar.update(task, description=what, completed=done, total=total or None)

        yield report
