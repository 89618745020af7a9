"""Compare the node classes of a pool that moves from one to another, as if the first had been edited."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of

from .records import ChangeRecord, records_of, whole_record
from .unread import as_read

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

    from .bearing import Surroundings


def other_class_records(
    before: LoadedSimulation, after: LoadedSimulation, around: Surroundings
) -> Iterator[ChangeRecord]:
    """Yield the fields that no run reads, and in which the next class of a pool differs from its present one.

    A class that has nodes today is known to work, so a move to it yields nothing.
    """
    old_classes, new_classes = _classes_by_pool(before), _classes_by_pool(after)
    with_nodes = [pool.name for pool in before.pools if pool.given and pool.name in old_classes]
    known = {old_classes[pool].ref for pool in with_nodes}
    pairs = ((old_classes[pool], new_classes[pool]) for pool in with_nodes if pool in new_classes)
    # Several pools may make the same move.
    moves = {(old.ref, new.ref): (old, new) for old, new in pairs if new.ref not in known}
    for old, new in moves.values():
        if (row := kind_of(new.kind, new.api_version)) is None:
            continue
        records = (as_read(record, row, before) for record in records_of(whole_record(old, new), row, around))
        yield from (record for record in records if record.is_gap and record.leaf.path.startswith("spec."))


def _classes_by_pool(loaded: LoadedSimulation) -> dict[str, Manifest]:
    classes = {(found.kind, found.name): found for found in loaded.written if found.kind.endswith("NodeClass")}
    by_pool = {}
    for pool in loaded.written:
        if pool.kind == "NodePool":
            reference = at(pool.value, "spec", "template", "spec", "nodeClassRef")
            if node_class := classes.get((str(reference.get("kind")), str(reference.get("name")))):
                by_pool[pool.name] = node_class
    return by_pool
