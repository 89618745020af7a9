"""The option --merge-into of `stowplan tune` and `stowplan report`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import click

from stowplan_autoscaling.edits.component import Components
from stowplan_autoscaling.edits.folders import PATCHES_FOLDER, UNDO_FOLDER
from stowplan_autoscaling.edits.repository import merging
from stowplan_autoscaling.edits.repository.kustomizations import git_root
from stowplan_autoscaling.edits.repository.values import Merge
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.one_line import one_line

from .application import BadInput, Failure, reader_may_leave


def check_destination(folder: str, results: str | None) -> None:
    """Refuse a folder that cannot take advice, before any work is done. Raises BadInput, Failure."""
    if results is not None:
        path, root = Path(folder).resolve(), Path(results).resolve()
        if root.is_relative_to(path) or any(path.is_relative_to(root / name) for name in (PATCHES_FOLDER, UNDO_FOLDER)):
            raise BadInput(f"--merge-into: {folder} overlaps {results}, which each run replaces: name other --results")
    with _errors(folder):
        merging.check_destination(Path(folder))


def merge_advice(
    advice: Components, folder: str, *, written: Sequence[str], uses_stderr: bool, quiet: bool = False
) -> None:
    """Merge advice into a folder, and say what changed. `written` are the command's other results.

    Raises BadInput, Failure.
    """
    with _errors(folder):
        merge = merging.merge_into(advice, Path(folder))
    warnings = [*merge.warnings, *(f"not merged: {text}" for text in merge.left)]
    with reader_may_leave():
        if not (quiet and uses_stderr):
            for line in _summary(merge, folder, written):
                click.echo(line, err=uses_stderr)
        # Advice that was left out is part of the result, so --quiet does not hide it.
        for warning in warnings:
            click.echo(one_line(f"warning: {folder}: {warning}"), err=True)


def _summary(merge: Merge, folder: str, written: Sequence[str]) -> Iterator[str]:
    count = len(merge.changed)
    if not count:
        cause = f"none of the new advice fits {folder}" if merge.left else f"there is no new patch for {folder}"
        yield one_line(f"merged: nothing, since {cause}")
    elif merge.is_new:
        yield one_line(f"merged: {folder} is a new component. Add it to `components` of your kustomization")
    else:
        yield one_line(f"merged: {count} {'file' if count == 1 else 'files'} of {folder} changed")
    yield from (one_line(f"merged: {text}") for text in merge.merged)
    if merge.merged and merge.left:
        yield "note: the saving is that of all advice. `stowplan plan --base` prices the part that is merged"
    root = git_root(Path(folder).resolve())
    inside = [path for path in written if root and Path(path).exists() and Path(path).resolve().is_relative_to(root)]
    if inside:
        yield one_line(f"note: do not commit {' or '.join(inside)}, which each run replaces")


@contextmanager
def _errors(folder: str) -> Iterator[None]:
    try:
        yield
    except InputError as error:
        raise BadInput(f"--merge-into: {error}") from None
    except OSError as error:
        raise Failure(f"--merge-into: {error.filename or folder}: {error.strerror}. {folder} is unchanged") from None
