"""Turn the records of a change into the old and new values that an answer may print."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.schema.showing import shown_value
from stowplan_autoscaling.cosim.loading.workloads.managers import release_of
from stowplan_autoscaling.cosim.results.review import Bearing, FieldChange, ObjectChange
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import HIDDEN

from .records import ChangeRecord

_BY_IMPORTANCE: Final[tuple[Bearing, ...]] = ("unknown", "capacity", "release", "none")
_SIZE: Final = re.compile(
    r"\.resources\.requests\.|^spec\.(\w*[rR]eplica\w+|schedule|minAvailable|maxUnavailable|hard\..*)$"
)
"""The fields that describe an added object."""


def diff_of(records: Iterable[ChangeRecord]) -> tuple[ObjectChange, ...]:
    """Return the changed objects, the most important first."""
    by_object: dict[Key, list[ChangeRecord]] = defaultdict(list)
    for record in records:
        # A controller creates and deletes its own objects.
        if record.action == "changed" or not any(version.owner for version in record.versions):
            by_object[record.target].append(record)
    return by_importance(map(object_change, by_object.values()))


def by_importance(changes: Iterable[ObjectChange]) -> tuple[ObjectChange, ...]:
    """Sort changed objects by their bearing."""
    return tuple(sorted(changes, key=lambda change: _BY_IMPORTANCE.index(change.bearing)))


def object_change(records: Sequence[ChangeRecord], inferred_from: str = "") -> ObjectChange:
    """Return the description of one object. Its fields are sorted by their bearing, with hidden values last."""
    first = records[0]
    is_new_package = first.action == "added" and first.bearing == "unknown"
    shown = [record for record in records if record.is_listed or is_new_package or _is_size(record)]
    # A field that a run applies may be a gap as well, and is then shown as that.
    gaps = [record.leaf for record in shown if record.is_gap]
    shown = [record for record in shown if not (record.use.is_simulated and record.leaf in gaps)]
    fields = [_field_change(record) for record in shown if not record.is_whole]
    fields.sort(key=lambda field: (_BY_IMPORTANCE.index(field.bearing), field.new == HIDDEN))
    bearing = min((record.bearing for record in shown), key=_BY_IMPORTANCE.index)
    release = release_of(first.was.value) if first.was else None
    return ObjectChange(
        kind=first.target.kind,
        namespace=first.target.namespace,
        name=first.target.name,
        action=first.action,
        bearing=bearing,
        fields=tuple(fields),
        old_name=first.versions[0].name if first.action == "renamed" else "",
        remedy=first.remedy if bearing == "unknown" else "",
        workloads=first.workloads,
        inferred_from=inferred_from,
        helm_release=release.described if release else "",
    )


def _is_size(record: ChangeRecord) -> bool:
    return record.action == "added" and bool(_SIZE.search(record.leaf.path))


def with_workloads(of_base: Sequence[ObjectChange], of_cluster: Sequence[ObjectChange]) -> tuple[ObjectChange, ...]:
    """Return the difference between two sets of manifests, with the workloads that it changes in the cluster."""
    workloads = {(change.kind, change.namespace, change.name): change.workloads for change in of_cluster}
    result = []
    for change in of_base:
        key = change.kind, change.namespace or "default", change.old_name or change.name
        result.append(replace(change, workloads=workloads.get(key, change.workloads)))
    return tuple(result)


def _field_change(record: ChangeRecord) -> FieldChange:
    """Return a changed field with the values that may be printed."""
    leaf = record.leaf
    if record.printable is None:
        old, new = (None if value is None else HIDDEN for value in (leaf.old, leaf.new))
        return FieldChange(path=leaf.shown, old=old, new=new, bearing=record.bearing)
    shape = None if record.bearing in {"release", "none"} else record.printable
    old, new = (shown_value(value, leaf, shape) for value in (leaf.old, leaf.new))
    return FieldChange(path=leaf.shown, old=old, new=new, bearing=record.bearing, subtree=leaf.subtree)
