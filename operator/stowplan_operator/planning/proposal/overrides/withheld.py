"""Patch the fields of which a snapshot has only a checksum, so that the edit is seen and its value is not stored."""

from __future__ import annotations

from collections.abc import Sequence
from copy import deepcopy
from itertools import pairwise
from typing import Any, Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.owners import at, entries, template_in
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import autoscaler_arguments, is_autoscaler
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import is_karpenter, karpenter_arguments
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import PREFIX_DELEGATION
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.questions.fitting.snapshot import Object

_EDITED: Final = "edited"
"""Stands for the checksum of a field whose new value is known only in part."""
_VARIABLES: Final = (".env.value", ".env.valueFrom")
"""These are withheld even where they have no checksum."""
_NAMED_LISTS: Final = ("containers", "initContainers", "env", "volumes")
_ARGS: Final = "spec.template.spec.containers.args"
_COMMAND: Final = "spec.template.spec.containers.command"


class WithheldFields:
    """The withheld fields of one object, and what its patches did to them."""

    def __init__(self, live: Object) -> None:
        self._checksums = at(live, WITHHELD)
        self.overwritten: dict[str, str] = {}
        """The old checksums of the fields that a patch removes or replaces."""
        self.edited: dict[str, str] = {}
        """The new checksums of the fields that a patch changes in part."""

    def overlaps(self, steps: Sequence[str]) -> bool:
        """Return whether the field at a path of --set is, holds or is part of a withheld one."""
        keys = [step for above, step in pairwise(("", *steps)) if not _is_index(step) and above not in _NAMED_LISTS]
        path = ".".join(keys)
        return any(f"{name}.".startswith(f"{path}.") or path.startswith(f"{name}.") for name in self._checksums)

    def with_written_flags(self, value: Object) -> Object:
        """Return a node autoscaler with its flags where its manifest has them. Snapshots move them all to args."""
        if _ARGS in self._checksums or not self._checksums or not _node_autoscalers(value):
            return value
        value = deepcopy(value)
        for container in _node_autoscalers(value):
            flags = container.pop("args", None) or []
            if is_autoscaler(container):
                container["command"] = flags
                continue
            for variable in entries(container, "env"):
                prefix = f"--{str(variable.get('name')).lower().replace('_', '-')}="
                for flag in [flag for flag in flags if flag.startswith(prefix)]:
                    variable["value"] = flag.removeprefix(prefix)
                    flags.remove(flag)
            if flags:
                container["command"] = flags
        return value

    def check_flags(self, old: Object, new: Object) -> None:
        """Raise FieldError if stored flags of unknown origin would override those that a patch sets."""
        if _ARGS not in self._checksums:
            return
        for before, after in zip(_node_autoscalers(old), _node_autoscalers(new), strict=False):
            if not before.get("args") or before["args"] != after.get("args"):
                continue
            rest = {**after, "args": []}
            flags = autoscaler_arguments(rest) if is_autoscaler(after) else karpenter_arguments(rest)
            stored = {str(flag).partition("=")[0] for flag in before["args"]}
            if any(flag.partition("=")[0] in stored for flag in flags):
                raise FieldError(
                    _ARGS, f"the snapshot does not say which flags stand here: give the manifest with {Term.MANIFESTS}"
                )

    def note_merge(self, patch: Object) -> None:
        """Record what a strategic merge patch does."""
        for leaf in changed_leaves(None, patch):
            if leaf.new is None or leaf.path in {_ARGS, _COMMAND}:
                self._overwrite(leaf.path)
            elif leaf.keys[-1] == "$patch" and leaf.new != "merge" and len(leaf.keys) - 2 not in leaf.lists:
                self._overwrite(".".join(leaf.keys[:-1]))
            if not any(holder.get("name") == PREFIX_DELEGATION for holder in leaf.holders):
                self._note_variable(leaf.keys)

    def operate(self, value: Object, verb: str, steps: Sequence[str], new: Any) -> bool:
        """Apply an operation of a JSON patch in place if it is on a withheld field, and return whether it was.

        For any other operation, restore the mappings on its path that held only withheld fields.
        """
        holder: Any = value
        for depth, step in enumerate(steps):
            if isinstance(holder, list):
                if depth < len(steps) - 1:
                    holder = holder[int(step)]
                continue
            path = ".".join(part for part in steps[: depth + 1] if not _is_index(part))
            # Setting one variable leaves the values of the others as they are.
            sets_variable = verb != "remove" and path.endswith(_VARIABLES)
            if depth == len(steps) - 1 and verb != "test" and not sets_variable:
                self._overwrite(path)
            if not isinstance(holder, dict):
                return False
            if path in self._checksums or path.endswith(_VARIABLES):
                if verb != "test":
                    self._operate_inside(holder, path, verb, steps[depth:], new)
                return True
            if step not in holder and any(name.startswith(f"{path}.") for name in self._checksums):
                holder[step] = {}
            holder = holder.get(step)
        return False

    def _operate_inside(self, holder: Object, path: str, verb: str, steps: Sequence[str], new: Any) -> None:
        field, *below = steps
        if path in {_ARGS, _COMMAND} and below not in ([], ["-"]) and (is_autoscaler(holder) or is_karpenter(holder)):
            raise FieldError(path, "snapshots do not hold every argument: append one, or give the whole list")
        if below or path.endswith(_VARIABLES):
            self.edited[path] = _EDITED
        if verb == "remove":
            if not below:
                holder.pop(field, None)
            return
        for step in reversed(below):
            new = [new] if _is_index(step) else {step: new}
        if below and isinstance(new, list):
            new = [*(holder.get(field) or ()), *new]
        holder[field] = new

    def _overwrite(self, path: str) -> None:
        for name, checksum in self._checksums.items():
            if f"{name}.".startswith(f"{path}."):
                self.overwritten[name] = checksum

    def _note_variable(self, keys: Sequence[str]) -> None:
        for length in range(len(keys) + 1):
            path = ".".join(keys[:length])
            if path.endswith(_VARIABLES):
                self.edited[path] = _EDITED


def _is_index(step: str) -> bool:
    return step == "-" or step.isdecimal()


def _node_autoscalers(workload: Object) -> list[Object]:
    containers = entries(at(template_in(workload), "spec"), "containers")
    return [container for container in containers if is_autoscaler(container) or is_karpenter(container)]
