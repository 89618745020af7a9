"""Write the commands that repeat a change: with the edits of a finding, with more seeds, or as a drill."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.report import Finding, FixEdit

from .finding_cards import Patches, edit_command

_POOLS: Final = ("nodepool", "nodegroup")


class GivenChange(NamedTuple):
    """A change as the command line gave it: the options that name files, and the values of --set."""

    file_options: Sequence[str] = ()
    sets: Sequence[str] = ()


class WrittenPatches(NamedTuple):
    """The folders of a change's patches and of their undo, and the command that applies them if one does."""

    folder: str
    undo: str
    command: str
    script: str = ""
    """The name of the file in `folder` with the steps that no patch can make, if there are any."""


@dataclass(frozen=True)
class Asked:
    """How the question was asked. `options` name the cluster, and `change` is None if no command can repeat it.

    `files` are the manifests and patches that the user gave, and `undo` is the folder that rolls them back.
    `patches` were written for --set, by candidate.
    """

    options: Sequence[str] = ()
    change: GivenChange | None = None
    files: Sequence[str] = ()
    undo: str = ""
    patches: Mapping[str, WrittenPatches] = field(default_factory=dict)
    drill_options: Sequence[str] | None = None
    """These name the same cluster for `drill`, if `options` do not."""

    def command(self, *words: str) -> str:
        """Return a command with the same cluster and the same change, or "" if none can repeat the change."""
        if self.change is None or not any(self.change):
            return ""
        sets = [word for argument in self.change.sets for word in ("--set", argument)]
        return shlex.join(["stowplan", *words, *self.options, *self.change.file_options, *sets])


def command_with_change(
    found: Finding, options: Sequence[str], change: GivenChange | None, patches: Patches | None = None
) -> str:
    """Return the command, or "" if the change cannot be repeated. An edit takes the place of a --set of its key."""
    if change is None:
        return ""
    sets = set_options_beside(found.addition.edits if found.addition else found.edits, change.sets)
    return edit_command(found, [*options, *change.file_options, *sets], patches)


def set_options_beside(edits: Sequence[FixEdit], sets: Sequence[str]) -> list[str]:
    """Return the --set options for those values that the edits do not replace."""
    words = []
    for argument in sets:
        target, key = target_and_key(argument)
        edited = {edit.key for edit in edits if _may_name(target, Key.parse(edit.object))}
        if "size" in edited:
            # In a group that no autoscaler scales, min and max are both its size.
            edited |= {"min", "max"}
        if key not in edited:
            words += ["--set", argument]
    return words


def target_and_key(argument: str) -> tuple[str, str]:
    """Return "hpa/web" and "max" for the --set hpa/web:max=8."""
    target, _, key = argument.partition("=")[0].rpartition(":")
    return target, key


def _may_name(target: str, key: Key) -> bool:
    """Return whether the target of a --set, such as hpa/web or hpa/shop/web, has an object's name and namespace."""
    if key.namespace and target.lower().startswith(_POOLS):
        return False
    return target.split("/", 1)[-1] in {key.name, key.path}
