"""Find the changed flags of a node autoscaler, and class each as simulated, without bearing, or not simulated."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.inputs.leaves import HIDDEN, Leaf, Object

from .autoscaler_flags import autoscaler_flags, is_autoscaler, is_autoscaler_flag_in_force, running_defaults
from .autoscaler_groups import may_discover_groups, pool_of_flag
from .flag_checksums import node_autoscaler_in, withheld_flags
from .karpenter_flags import GATES, flag_of_variable, gates_in, is_karpenter_flag_in_force, karpenter_flags

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_NO_BEARING: Final = frozenset(
    "v vmodule stderrthreshold logtostderr alsologtostderr logging-format log-flush-frequency log-level "
    "log-output-paths log-error-output-paths profiling enable-profiling metrics-port emit-per-nodegroup-metrics "
    "record-duplicated-events debugging-snapshot-enabled user-agent".split()
)
"""These flags of the Cluster Autoscaler or of Karpenter are about logs, metrics and debugging."""
_ARGS: Final = ("spec", "template", "spec", "containers", "args")
_NO_FLAG: Final = "arguments that leave the flags as they are"
"""This stands for another order of the flags, and for the arguments of a sidecar."""
_NOT_TOLD_APART: Final = "a flag (take a new snapshot to tell which)"


class FlagChange(NamedTuple):
    """A changed flag. `item` is the group of --nodes, or the gate of --feature-gates."""

    name: str
    old: str | None
    new: str | None
    item: str = ""
    is_withheld: bool = False

    @property
    def leaf(self) -> Leaf:
        """Return the flag as a changed field, without its values."""
        shown = self.name if self.is_withheld else f"--{self.name}"
        old, new = (None if text is None else HIDDEN for text in (self.old, self.new))
        return Leaf(_ARGS, f"{shown} of {self.item}" if self.item else shown, old, new)

    @property
    def has_no_bearing(self) -> bool:
        """Return whether the flag cannot affect capacity."""
        return self.name == _NO_FLAG or flag_of_variable(self.name).lstrip("-") in _NO_BEARING


def split_flags(old: Object, new: Object, leaves: list[Leaf]) -> tuple[list[FlagChange], list[Leaf]] | None:
    """Return a node autoscaler's changed flags and its other changed fields, or None for any other workload."""
    was, now = node_autoscaler_in(old), node_autoscaler_in(new)
    if was is None or now is None or is_autoscaler(was) != is_autoscaler(now):
        return None
    fields = ["args", "command"] if is_autoscaler(now) else ["args", "command", "env.name", "env.value"]
    paths = {f"spec.template.spec.containers.{field}" for field in fields}
    others = [leaf for leaf in leaves if leaf.path not in paths]
    if others == leaves:
        return [], others
    before, after = _kept_flags(was), _kept_flags(now)
    flags = [
        FlagChange(name, before.get((name, item)), after.get((name, item)), item)
        for name, item in before | after
        if before.get((name, item)) != after.get((name, item))
    ]
    flags = [*_withheld_changes(old, new, has_kept_changes=bool(flags)), *flags]
    return flags or [FlagChange(_NO_FLAG, HIDDEN, HIDDEN, is_withheld=True)], others


def _withheld_changes(old: Object, new: Object, *, has_kept_changes: bool) -> list[FlagChange]:
    before, after = withheld_flags(old), withheld_flags(new)
    if before is None or after is None:
        # An older snapshot has one checksum for all flags. It keeps all that are known to change decisions.
        if has_kept_changes:
            return []
        return [FlagChange(_NOT_TOLD_APART, HIDDEN, HIDDEN, is_withheld=True)]
    return [
        FlagChange(name, HIDDEN if name in before else None, HIDDEN if name in after else None, is_withheld=True)
        for name in sorted(before | after)
        if before.get(name) != after.get(name)
    ]


def _kept_flags(container: Mapping[str, Any]) -> dict[tuple[str, str], str]:
    """Return the values of the flags that a snapshot keeps, by name and item."""
    flags = autoscaler_flags(container) if is_autoscaler(container) else karpenter_flags(container)
    items = {(GATES, gate): [str(is_on).lower()] for gate, is_on in gates_in(flags.pop(GATES, "")).items()}
    for entry in filter(None, flags.pop("nodes", "").split(",")):
        items.setdefault(("nodes", entry.split(":", 2)[-1]), []).append(entry)
    return {(name, ""): text for name, text in flags.items()} | {key: ",".join(texts) for key, texts in items.items()}


def use_of_flag(flag: FlagChange, before: LoadedSimulation, after: LoadedSimulation) -> Use:
    """Return how a run treats a changed flag. The settings that it changes have records of their own."""
    if flag.is_withheld:
        return Use.NO_BEARING if flag.has_no_bearing else Use.AS_RECORDED
    if flag.name == "nodes":
        is_simulated = _changes_bounds(flag, before, after)
    else:
        is_simulated = _is_in_force(flag, flag.old, before) and _is_in_force(flag, flag.new, after)
    return Use.ROLLOUT if is_simulated else Use.AS_RECORDED


def _is_in_force(flag: FlagChange, text: str | None, loaded: LoadedSimulation) -> bool:
    supply = loaded.spec.supply
    if supply.karpenter is not None:
        return is_karpenter_flag_in_force(supply.karpenter, flag.item or flag.name, text)
    if supply.cluster_autoscaler is not None:
        if text is None:
            text = running_defaults(loaded.written).get(flag.name)
        return is_autoscaler_flag_in_force(supply.cluster_autoscaler, flag.name, text)
    return False


def _changes_bounds(flag: FlagChange, before: LoadedSimulation, after: LoadedSimulation) -> bool:
    if after.spec.supply.cluster_autoscaler is None or (flag.new is None and may_discover_groups(after.written)):
        return False
    name = pool_of_flag(after.written, flag.item)
    old, new = (
        [(pool.min, pool.max) for pool in side.spec.node_pools if pool.name == name] for side in (before, after)
    )
    return old != new
