"""Write the commands that repeat a change: with the edits of a finding, with more seeds, or as a drill."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.inputs.keys import Key

from .finding_cards import Patches, edit_command

_POOLS: Final = ("nodepool", "nodegroup")
_RESOURCE_PATH: Final = re.compile(r"\bcontainers\[([^]]+)\]\.resources\.(.+)")
_BOUNDS: Final = {"minReplicas": "min", "maxReplicas": "max"}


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
    configuration: str = ""
    """The path of the KubeSchedulerConfiguration in `folder`, if it has one."""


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
    tune_options: Sequence[str] | None = None
    """These name the same cluster for `tune`, which reads more history."""
    has_talos: bool = False
    """Whether one of the `files` is a Talos configuration."""
    configuration: str = ""
    """The one of the `files` that is a KubeSchedulerConfiguration with a single profile."""
    results: str = ""
    compare_options: Sequence[str] = ()
    """The options of `stowplan compare` except --seeds, if that is the command."""

    def command(self, *words: str) -> str:
        """Return a command with the same cluster and the same change, or "" if none can repeat the change."""
        if self.change is None or not any(self.change):
            return ""
        sets = [word for argument in self.change.sets for word in ("--set", argument)]
        return shlex.join(["stowplan", *words, *self.options, *self.change.file_options, *sets])

    def command_with_seeds(self, count: int) -> str:
        """Return the command that asks the same question with so many seeds, or "" if none can."""
        if self.compare_options:
            return shlex.join(["stowplan", "compare", *self.compare_options, "--seeds", str(count)])
        return self.command("plan", "--seeds", str(count))

    def plan_as_profile(self, configuration: str, name: str, namespaces: Sequence[str]) -> str:
        """Return the command that plans a configuration of the default scheduler as a SchedulerProfile, or ""."""
        if self.change is None:
            return ""
        profile = str(Path(self.results, f"{name}.yaml"))
        files = [profile if word == self.configuration else word for word in self.change.file_options]
        if profile not in files:
            files += ["-f", profile]
        files += [word for namespace in namespaces for word in ("--scheduler-for", namespace)]
        sets = [argument for argument in self.change.sets if not argument.lower().startswith("scheduler/")]
        convert = shlex.join(["stowplan", "profile", "convert", configuration, "--name", name])
        # In the same results, that plan would remove the configuration, and the command would work only once.
        results = ["--results", f"{Path(self.results)}-{name}"]
        plan = replace(self, change=GivenChange([*files, *results], sets)).command("plan")
        return f"{convert} > {shlex.quote(profile)} && {plan}"


def command_with_change(
    found: Finding, options: Sequence[str], change: GivenChange | None, patches: Patches | None = None
) -> str:
    """Return the command, or "" if the change cannot be repeated. An edit takes the place of a --set of its key."""
    if change is None:
        return ""
    edits = found.addition.edits if found.addition else found.edits
    # The pools of a move are not in the cluster, so --set cannot reach them.
    if "--migrate" in change.file_options and any(not Key.parse(edit.object).namespace for edit in edits):
        return ""
    sets = set_options_beside(edits, change.sets)
    return edit_command(found, [*options, *change.file_options, *sets], patches)


def set_options_beside(edits: Sequence[FixEdit], sets: Sequence[str]) -> list[str]:
    """Return the --set options for those values that the edits do not replace."""
    corrected = {argument for edit in edits for argument in _corrected_by(edit, sets)}
    return [word for argument in sets if argument not in corrected for word in ("--set", argument)]


def _corrected_by(edit: FixEdit, sets: Sequence[str]) -> list[str]:
    """Return the values of --set for the field that an edit sets, however they spell its key."""
    edited, container = _short_key(edit.key)
    # In a group that no autoscaler scales, min and max are both its size.
    keys = {"size", "min", "max"} if edited == "size" else {edited}
    by_container: dict[str, list[str]] = {}
    for argument in sets:
        target, key = target_and_key(argument)
        key, name = _short_key(key)
        if key in keys and _may_name(target, Key.parse(edit.object)):
            by_container.setdefault(name, []).append(argument)
    # A key without a name is accepted only where there is one container.
    return by_container.get(container) or by_container.get("", [])


def _short_key(key: str) -> tuple[str, str]:
    """Return "cpu" and "app" for cpu@app, for requests.cpu@app, and for the path of that field."""
    # An answer from the diff alone must not wait for this import.
    from stowplan_autoscaling.cosim.edits.setters import ALIASES

    word, _, name = key.removeprefix("spec.").partition("@")
    if path := _RESOURCE_PATH.search(key):
        name, word = path.groups()
    return (ALIASES | _BOUNDS).get(word, word), name


def target_and_key(argument: str) -> tuple[str, str]:
    """Return "hpa/web" and "max" for the --set hpa/web:max=8."""
    target, _, key = argument.partition("=")[0].rpartition(":")
    return target, key


def _may_name(target: str, key: Key) -> bool:
    """Return whether the target of a --set, such as hpa/web or hpa/shop/web, has an object's name and namespace."""
    if key.namespace and target.lower().startswith(_POOLS):
        return False
    return target.split("/", 1)[-1] in {key.name, key.path}
