"""The option --merge-into of `stowplan tune` and `stowplan report`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import listing, write_files
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER
from stowplan_autoscaling.questions.patches.repository import merging
from stowplan_autoscaling.questions.patches.repository.kustomizations import git_root
from stowplan_autoscaling.questions.patches.repository.rendering import shown_path
from stowplan_autoscaling.questions.patches.repository.values import Merge
from stowplan_autoscaling.questions.patches.repository.values_file import Target
from stowplan_autoscaling.questions.tune.merge_answer import merge_headline, merge_warnings, not_edited

from .application import BadInput, Failure, reader_may_leave

_HELM_OPTIONS: Final = ("helm_chart", "helm_values", "helm_release")
_RELEASE: Final = re.compile(r"([a-z0-9][-a-z0-9]*)/([a-z0-9][-a-z0-9.]*)")


def checked_targets(options: Mapping[str, Any], results: str | None) -> list[Target]:
    """Return the targets that the options name, and refuse one that cannot take advice. Raises BadInput, Failure."""
    paths = [Path(text) for text in options.get("merge_into") or ()]
    if options.get("save_edited") and not paths:
        raise BadInput("--save-edited: needs --merge-into")
    values_files = [path for path in paths if merging.is_values_file(path)]
    charts, earlier_values, releases = (
        _by_target(name, options.get(name) or (), values_files) for name in _HELM_OPTIONS
    )
    targets = []
    for path in paths:
        if results is not None:
            _check_apart(path, results)
        chart = Path(charts[path][-1]) if charts.get(path) else None
        release = _release(releases[path][-1]) if releases.get(path) else None
        targets.append(Target(path, chart, tuple(map(Path, earlier_values.get(path, ()))), release))
    with _errors():
        merging.check_destination(*targets)
    return targets


def merge_advice(
    advice: Components, targets: Sequence[Target], save_edited: str | None = None, doubt: str = ""
) -> Merge:
    """Merge advice into all targets or none, and return what was done. Raises BadInput, Failure.

    `doubt` says why the advice has only its repairs.
    """
    with _errors():
        merge = merging.merge_into(advice, *targets)
    merge.doubt = doubt
    if save_edited is not None:
        old, new = (b"".join(b"---\n" + dumped(pair[side]) for pair in merge.objects) for side in (0, 1))
        try:
            folder = Path(save_edited)
            folder.mkdir(parents=True, exist_ok=True)
            with listing(folder):
                write_files(folder, {"old.yaml": old, "new.yaml": new})
        except OSError as error:
            raise Failure(f"--save-edited: {save_edited}: {error.strerror}. The advice is merged") from None
    return merge


def log_merge(merge: Merge, *, details: bool, quiet: bool = False) -> None:
    """Say on standard error what a merge did, one fact a line, where standard output has another format."""
    lines = []
    if not quiet:
        lines.append(f"merged: {merge_headline(merge)}")
        for component in merge.new_components:
            lines.append(f"merged: {shown_path(component)} is a new component. Add it to your kustomization")
        lines += [f"edited: {text}" for text in merge.merged if details]
    # Advice that was left out is part of the result, so --quiet does not hide it.
    for overlay, files in merge.shared.items():
        lines += [f"warning: {shown_path(file)} is also part of {shown_path(overlay)}" for file in files]
    lines += [f"warning: {text}" for text in merge_warnings(merge)]
    lines += [f"warning: not merged: {text}" for text in not_edited(merge)]
    with reader_may_leave():
        for line in lines:
            click.echo(one_line(line), err=True)


def warn_of_results(merge: Merge, written: Sequence[str]) -> None:
    """Name the command's other results, if they lie in a repository that the user is about to commit."""
    root = git_root(merge.targets[0]) if merge.changed else None
    inside = [path for path in written if root and Path(path).exists() and Path(path).resolve().is_relative_to(root)]
    if inside:
        click.echo(one_line(f"note: do not commit {' or '.join(inside)}, which each run replaces"), err=True)


def _by_target(option: str, texts: Sequence[str], values_files: Sequence[Path]) -> dict[Path, list[str]]:
    """Return the values of an option for each values file. Without TARGET=, a value is for all of them."""
    found: dict[Path, list[str]] = {path: [] for path in values_files}
    for text in texts:
        target, has_target, value = text.partition("=")
        meant = [path for path in found if not has_target or path.resolve() == Path(target).resolve()]
        if not meant:
            flag = option.replace("_", "-")
            raise BadInput(f"--{flag}: --merge-into names no values file {target if has_target else ''}".rstrip())
        for path in meant:
            found[path].append(value if has_target else text)
    return found


def _release(text: str) -> Key:
    found = _RELEASE.fullmatch(text)
    if found is None:
        raise BadInput(f"--helm-release: {text}: must be NAMESPACE/NAME, as in shop/web")
    return Key("Helm release", found[1], found[2])


def _check_apart(target: Path, results: str) -> None:
    path, root = target.resolve(), Path(results).resolve()
    if root.is_relative_to(path) or any(path.is_relative_to(root / name) for name in (PATCHES_FOLDER, UNDO_FOLDER)):
        raise BadInput(f"--merge-into: {target} overlaps {results}, which each run replaces: name other --results")


@contextmanager
def _errors() -> Iterator[None]:
    try:
        yield
    except InputError as error:
        raise BadInput(f"--merge-into: {error}") from None
    except OSError as error:
        cause = f"{error.filename}: {error.strerror}" if error.filename else error.strerror or "a file cannot be read"
        raise Failure(f"--merge-into: {cause}. No file was changed") from None
