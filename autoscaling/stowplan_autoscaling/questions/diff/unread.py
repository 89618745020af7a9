"""Find the changed fields that a run does not carry out, although their kind's rules cover them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.kubernetes_version import missing_gate
from stowplan_autoscaling.cosim.loading.readers import is_kept
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, Use
from stowplan_autoscaling.cosim.loading.schema.kinds import ObjectKind
from stowplan_autoscaling.demand.keda.triggers import is_default, read_keys
from stowplan_autoscaling.inputs.leaves import Leaf

from .new_triggers import is_of_new_trigger

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .records import ChangeRecord

_TRIGGER_METADATA: Final = ("spec", "triggers", "metadata")


def as_read(record: ChangeRecord, row: ObjectKind, before: LoadedSimulation) -> ChangeRecord:
    """Return the record of a field, as not simulated if its reader or the cluster's API server drops the field."""
    leaf = record.leaf
    if not record.use.is_simulated or record.use is Use.ROLLOUT or record.is_whole:
        return record
    if leaf.new is not None and (gate := missing_gate(row.kind, leaf.path, before.spec.kubernetes, before.written)):
        remedy = (
            f"Kubernetes {before.spec.kubernetes} drops this field without the feature gate {gate.name}, "
            f"so upgrade to {gate.since} first, or leave the field out"
        )
        return replace(record, use=Use.UNKNOWN, bearing="unknown", remedy=remedy)
    if leaf.keys[:-1] == _TRIGGER_METADATA and not (_is_read_by_scaler(leaf) or is_of_new_trigger(record)):
        if _keeps_default(leaf):
            return record
        # It shapes the metric, and a run takes that from the history.
        return replace(record, use=Use.AS_RECORDED, bearing="unknown")
    if record.use is Use.DRIFT or leaf.path in RULES[row.key] or is_kept(row, leaf.keys):
        return record
    return replace(record, use=Use.UNKNOWN, bearing="unknown")


def _keeps_default(leaf: Leaf) -> bool:
    """Return whether a key of a trigger's metadata is only added or removed with its default."""
    triggers = leaf.parent.holders if leaf.parent is not None else ()
    scalers = [str(trigger.get("type")) for trigger in triggers]
    return any(all(is_default(scaler, leaf.keys[-1], value) for value in (leaf.old, leaf.new)) for scaler in scalers)


def _is_read_by_scaler(leaf: Leaf) -> bool:
    """Return whether the scaler of either version of a trigger reads a key of its metadata."""
    triggers = leaf.parent.holders if leaf.parent is not None else ()
    return any(
        leaf.keys[-1] in read_keys(str(trigger.get("type")), trigger.get("metadata") or {}) for trigger in triggers
    )
