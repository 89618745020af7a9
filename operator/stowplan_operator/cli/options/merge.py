"""The options with which `stowplan tune` and `stowplan report` write advice into a repository."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

import click

from .types import folder

_Command = TypeVar("_Command", bound=Callable[..., Any])


def _targets(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> tuple[str, ...]:
    for value in values:
        folder(ctx, param, value)
    return values


def merge_options(command: _Command) -> _Command:
    """Add --merge-into, and the options that only it uses."""
    options = [
        click.option(
            "--merge-into", multiple=True, callback=_targets, metavar="PATH",
            help="Write the advice into this overlay, folder of plain manifests or Helm values file, and check the "
            "result by rendering it. A Kustomize component, or a new folder, gets patches. May be repeated.",
        ),
        click.option(
            "--helm-chart", multiple=True, metavar="[TARGET=]FOLDER",
            help="The chart of the values files of --merge-into, or of the one file TARGET. Default: the chart that "
            "holds the file.",
        ),
        click.option(
            "--helm-values", multiple=True, metavar="[TARGET=]FILE",
            help="A values file that comes before those of --merge-into, and is not edited. May be repeated.",
        ),
        click.option(
            "--helm-release", multiple=True, metavar="[TARGET=]NS/NAME",
            help="The release of a values file. Default: the one in the cluster that it renders best.",
        ),
        click.option(
            "--save-edited", callback=folder, metavar="DIR",
            help="Write the objects that --merge-into edits in their own files or values as old.yaml and new.yaml, "
            "for `plan --base`.",
        ),
    ]  # fmt: skip
    for option in reversed(options):
        command = option(command)
    return command
