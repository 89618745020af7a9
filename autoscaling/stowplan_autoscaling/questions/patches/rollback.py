"""Decide which edits of a change its undo rolls back, and which it leaves to the user."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit, written_key
from stowplan_autoscaling.cosim.edits.groups.settings import hidden_flags
from stowplan_autoscaling.cosim.loading.owners import at, target_in
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import HIDDEN
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS

from .fields import value_at, with_field
from .undo import is_restorable

PROFILE: Final = "SchedulerProfile"
REPLICAS: Final = ("spec", "replicas")


class Rollback(NamedTuple):
    """The edits that an undo records, and a line for each part of the change that it leaves to the user."""

    edits: list[ObjectEdit]
    by_hand: list[str]
    """What no patch can restore."""
    spared: list[str]
    """What a patch could change, but must not."""

    @property
    def inverse(self) -> list[ObjectEdit]:
        """Return the edits that the undo makes. It deletes no profile, since pods may name it by then."""
        return [ObjectEdit("", edit.new, edit.old) for edit in reversed(self.edits) if not _adds_profile(edit)]


def rollback_of(edits: Sequence[ObjectEdit], objects: Sequence[Object]) -> Rollback:
    """Return the rollback of some edits. `objects` are those that the cluster has once it is done."""
    scaled = scaled_workloads(objects)
    rollback = Rollback([], [], [])
    for edit in edits:
        if not is_restorable(edit):
            rollback.by_hand.append(f"{edit.target}, since a snapshot does not hold all that the change replaces")
            continue
        if _adds_profile(edit):
            rollback.spared.append(
                f"{edit.target}, since other pods may name it by now. "
                'To delete it, follow "Back out" on the manual\'s page "Run a scheduler profile"'
            )
        kept = edit
        for flag in hidden_flags(edit):
            rollback.by_hand.append(f"--{flag} of the Cluster Autoscaler, since no snapshot shows its earlier value")
            kept = kept._replace(new=with_field(kept.new, ("spec", flag), HIDDEN))
        if _edits_replicas(edit) and located(edit.latest) in scaled:
            before = value_at(edit.old, REPLICAS)
            # An HPA leaves a workload alone that has no replicas.
            if 0 in (before, value_at(edit.new, REPLICAS)):
                rollback.spared.append(_earlier_replicas(edit.target, before))
            kept = edit._replace(old=with_field(edit.old, REPLICAS, value_at(edit.new, REPLICAS)))
        if kept.old != kept.new:
            rollback.edits.append(kept)
    released = scaled_workloads(edit.latest for edit in rollback.edits if edit.old is None) - scaled
    released -= {located(edit.latest) for edit in edits if edit.old is None or _edits_replicas(edit)}
    for workload in objects:
        if located(workload) in released:
            rollback.spared.append(_earlier_replicas(written_key(workload), value_at(workload, REPLICAS)))
    return rollback


def scaled_workloads(objects: Iterable[Object]) -> set[Key]:
    """Return the workloads whose replicas an HPA or a ScaledObject among some objects sets."""
    workloads = set()
    for scaler in objects:
        if scaler["kind"] in SCALER_GROUPS:
            kind, name = target_in(scaler)
            workloads.add(Key(kind, located(scaler).namespace, name))
    return workloads


def located(value: Object) -> Key:
    """Return the key of an object, in the namespace `default` if it names none."""
    return Key(value["kind"], at(value, "metadata").get("namespace") or "default", written_key(value).name)


def _adds_profile(edit: ObjectEdit) -> bool:
    return edit.old is None and edit.target.kind == PROFILE


def _edits_replicas(edit: ObjectEdit) -> bool:
    if edit.old is None or edit.new is None:
        return False
    return bool(value_at(edit.old, REPLICAS) != value_at(edit.new, REPLICAS))


def _earlier_replicas(workload: Key, replicas: object) -> str:
    return f"the replicas of {workload}, which were {1 if replicas is None else replicas} before the change"
