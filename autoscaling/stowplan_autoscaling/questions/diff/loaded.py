"""Describe what one loaded simulation changes of another: the objects, the load and the settings."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.changed_fields import LOAD, SCHEDULER, SIMULATION, changed_fields, workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, is_selected_by
from stowplan_autoscaling.cosim.loading.pool_objects import is_operated
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import has_priorities
from stowplan_autoscaling.cosim.loading.pools.group_objects import changed_groups
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import is_basic_group
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, Use, has_no_bearing, use_of
from stowplan_autoscaling.cosim.loading.schema.kept_fields import SCHEDULER as SCHEDULER_FIELDS
from stowplan_autoscaling.cosim.loading.schema.kinds import Role, kind_of
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf
from stowplan_autoscaling.inputs.shapes import everything

from .bearing import Surroundings, bearing_of_use
from .other_classes import other_class_records
from .records import ChangeRecord, records_of, whole_record
from .settings import changed_profiles, changed_routes, changed_settings
from .unread import as_read

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def records_between(before: LoadedSimulation, after: LoadedSimulation) -> list[ChangeRecord]:
    """Return what `after` changes of `before`: the objects first, then the settings."""
    records: list[ChangeRecord] = []
    of_groups: dict[tuple[str, str, str], ChangeRecord] = {}
    old, new = ({_identity(manifest): manifest for manifest in loaded.written} for loaded in (before, after))
    of_node_groups = f"{before.source}: spec.cluster.nodeGroups"
    has_other_groups = before.spec.cluster.node_groups != after.spec.cluster.node_groups
    by_namespace: dict[str, list[Manifest]] = defaultdict(list)
    for manifest in after.written:
        by_namespace[manifest.namespace].append(manifest)
    around = Surroundings(lambda: (*before.written, *after.written), is_cluster=True, loaded=(before, after))
    for identity, latest in (old | new).items():
        was, now = old.get(identity), new.get(identity)
        # The nodes of a changed group are described by its settings.
        if was == now or (has_other_groups and latest.place.startswith(of_node_groups)):
            continue
        whole = whole_record(was, now)
        row = kind_of(latest.kind, latest.api_version)
        if latest.kind == RECORDED_POD:
            # A group has a template for each size, and most edits read the same in all of them.
            for record in _group_records(whole):
                of_groups.setdefault((record.name, repr(record.leaf.old), repr(record.leaf.new)), record)
        elif row is not None and row.role is Role.PROFILE:
            # A run ignores this object. The driver turns the profile of a change into a scheduler configuration.
            remedy = "ask about it with `stowplan plan -f`, or in spec.change.manifests"
            records.append(replace(whole, use=Use.UNKNOWN, bearing="unknown", remedy=remedy))
        elif latest.kind == "NodePool" and latest.name in after.written_pools:
            remedy = "the pool of that name in spec.nodePools replaces it: change that one, in spec.candidates"
            records.append(replace(whole, use=Use.UNKNOWN, bearing="unknown", remedy=remedy))
        elif row is None or row.key not in RULES:
            # Only the name of such an object may be stored, so it counts as changed if the candidate has its own copy.
            use = _use_of_unread(whole, before, after)
            bearing = bearing_of_use(use, whole.leaf)
            records.append(replace(whole, use=use, bearing=bearing, action="applied" if now else "deleted"))
        elif was is None or now is None or was.value != now.value:
            whole = replace(whole, workloads=_workloads(whole.versions, by_namespace[latest.namespace]))
            records += (as_read(record, row, before) for record in records_of(whole, row, around))
    records += other_class_records(before, after, around)
    records += of_groups.values()
    records += _load_records(before.spec.load_factors, after.spec.load_factors)
    for target, leaf in changed_groups(before, after):
        records.append(ChangeRecord(target=target, use=Use.PLACEMENT, leaf=leaf, printable=everything()))
    for profile, leaf in changed_profiles(before.scheduler, after.scheduler):
        target = Key(SCHEDULER, "", profile)
        records.append(ChangeRecord(target=target, use=Use.PLACEMENT, leaf=leaf, printable=SCHEDULER_FIELDS))
    for profile, leaf in changed_routes(before.routes, after.routes):
        target = Key(SCHEDULER, "", profile)
        records.append(ChangeRecord(target=target, use=Use.PLACEMENT, leaf=leaf, printable=everything()))
    is_explained = any(record.use is Use.PLACEMENT and not record.workloads for record in records)
    for leaf in changed_settings(before, after, with_derived=not is_explained):
        target = Key(SIMULATION, "", "")
        records.append(ChangeRecord(target=target, use=Use.PLACEMENT, leaf=leaf, printable=everything()))
    return records


def _group_records(whole: ChangeRecord) -> Iterator[ChangeRecord]:
    """Yield the changed fields of a template of one-off pods, under the name of their group."""
    group = workload_of(whole.versions[-1])
    of_group = replace(whole, target=Key.parse(group), workloads=(group,), action="changed", printable=everything())
    old, new = (version.value if version else None for version in (whole.was, whole.now))
    for leaf in changed_fields(old, new, ignores_order=True):
        use = use_of(RULES["batch", "Job"], leaf.path) if leaf.path.startswith("spec.template.") else Use.UNKNOWN
        yield replace(of_group, leaf=leaf, use=use, bearing=bearing_of_use(use, leaf))


def _load_records(before: Mapping[str, float], after: Mapping[str, float]) -> Iterator[ChangeRecord]:
    for workload in {**before, **after}:
        old, new = (f"{factors.get(workload, 1):g}x" for factors in (before, after))
        if old != new:
            yield ChangeRecord(
                target=Key.parse(workload),
                use=Use.REPLICAS,
                leaf=Leaf((LOAD,), LOAD, old, new),
                printable=everything(),
                workloads=(workload,),
            )


def _group_sizes(loaded: LoadedSimulation) -> list[tuple[int, int | None]]:
    if loaded.spec.supply.cluster_autoscaler is None:
        return []
    return [(pool.spec.min, pool.spec.max) for pool in loaded.pools]


def _identity(manifest: Manifest) -> tuple[str, str]:
    row = kind_of(manifest.kind, manifest.api_version)
    return manifest.api_version.rpartition("/")[0] if row is None or is_operated(manifest) else "", manifest.described


def _use_of_unread(whole: ChangeRecord, before: LoadedSimulation, after: LoadedSimulation) -> Use:
    was, now, manifest = whole.was, whole.now, whole.versions[-1]
    if now and now.kind == "ConfigMap" and now.name in {AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS}:
        if was and at(was.value, "data") == at(now.value, "data"):
            return Use.NO_BEARING
        if now.name == AUTOSCALER_STATUS and _group_sizes(before) != _group_sizes(after):
            return Use.PLACEMENT
        if after.spec.supply.cluster_autoscaler is not None and has_priorities(now):
            return Use.PLACEMENT
    if now and now.kind == "PodGroup" and now.api_version.startswith("scheduling.k8s.io/"):
        if all(is_basic_group(group.value) for group in whole.versions):
            return Use.NO_BEARING
    return Use.NO_BEARING if has_no_bearing(manifest.kind, manifest.api_version, manifest.name) else Use.UNKNOWN


def _workloads(versions: Sequence[Manifest], objects: Sequence[Manifest]) -> tuple[str, ...]:
    if versions[-1].kind != "PodDisruptionBudget":
        workload = workload_of(versions[-1])
        return (workload,) if workload else ()
    selected = {
        workload_of(manifest)
        for budget in versions
        for manifest in objects
        if manifest.template and not manifest.owner and is_selected_by(manifest, budget)
    }
    return tuple(sorted(selected))
