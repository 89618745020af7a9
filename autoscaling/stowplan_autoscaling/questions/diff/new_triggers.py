"""Tell the fields of a trigger whose metric a plan reads anew from those that reshape a recorded metric."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.scaler_metrics import NEW_QUERY, scaler_metrics

if TYPE_CHECKING:
    from .records import ChangeRecord

_METADATA: Final = ("spec", "triggers", "metadata")


def is_of_new_trigger(record: ChangeRecord, *, is_loaded: bool = True) -> bool:
    """Return whether a field comes or goes with a whole trigger, or is of a query that Prometheus is asked.

    Before the change `is_loaded`, nothing has been asked yet, and the query for a rate of arrival will be.
    """
    keys, was, now = record.leaf.keys, record.was, record.now
    if keys[:3] != _METADATA or was is None or now is None or now.kind != "ScaledObject":
        return False
    if _is_of_whole_trigger(record, was, now):
        return True
    with_query = [metric for metric in scaler_metrics(now.value) if "query" in metric.settings]
    if not with_query or any(metric.type != "prometheus" for metric in with_query):
        return False
    if not is_loaded:
        return keys[3:] == ("query",) and all(metric.is_arrival_rate for metric in with_query)
    are_asked = all(str(metric.settings["query"]).startswith(NEW_QUERY) for metric in with_query)
    return are_asked and keys[3:] in {("query",), ("serverAddress",)}


def _is_of_whole_trigger(record: ChangeRecord, was: Manifest, now: Manifest) -> bool:
    leaf = record.leaf
    if record.printable is None:
        # A checksum covers all triggers. If it comes or goes with one, each of its fields has a record of its own.
        return not leaf.is_replaced and _types_of(was) != _types_of(now)
    versions = leaf.parent.holders if leaf.parent else ()
    return len(versions) == 1 or len({trigger.get("type") for trigger in versions}) == 2


def _types_of(scaled_object: Manifest) -> list[object]:
    return [trigger.get("type") for trigger in entries(at(scaled_object.value, "spec"), "triggers")]
