"""Describe what a candidate changes as one list of records. Coverage, the judge and the answers are views of it."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final, Literal

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf, Object, changed_leaves
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .changed_settings import changed_profiles, changed_routes, changed_settings
from .fields import ARGUMENTS, CONTROLLERS, RULES, SCALERS, Use, has_no_bearing, use_of
from .kept_fields import SCHEDULER as SCHEDULER_FIELDS
from .kept_fields import Shape, everything
from .kinds import FLAG_CHECKSUM, WITHHELD, ObjectKind, kind_of
from .manifests import Manifest
from .owners import RECORDED_POD, at, image_names, is_selected_by, owner_of, target_of, template_of
from .typed import OWN_READERS

if TYPE_CHECKING:
    from .load import LoadedSimulation

SIMULATION: Final = "Simulation"
SCHEDULER: Final = "Scheduler"
"""The kinds of the records that are about settings. A scheduler's record has the name of its profile."""

LOAD: Final = "load"
"""The path of a record that multiplies a workload's load, and the key of --set that does so."""

_WHOLE: Final = Leaf((), "", None, None)
_STOPPED: Final = Leaf(("spec",), "stopping this controller", old=False, new=True)
_OF_RUNNING_JOB: Final = ("spec.parallelism", "spec.suspend")
_NOT_SET_BY_USERS: Final = re.compile(
    rf"(apiVersion|kind|{WITHHELD}|metadata\.(name|namespace)|spec\..*\.status|(.*\.)?metadata\.(creationTimestamp"
    r"|deletion\w+|generateName|generation|managedFields|ownerReferences|resourceVersion|selfLink|uid))(\..*)?"
)
_DEFAULTS: Final[Mapping[str, tuple[object, ...]]] = {
    "backoffLimit": (6,),
    "completionMode": ("NonIndexed",),
    "concurrencyPolicy": ("Allow",),
    "defaultMode": (420,),
    "dnsPolicy": ("ClusterFirst",),
    "failedJobsHistoryLimit": (1,),
    "failureThreshold": (3,),
    "hostNetwork": (False,),
    "initialDelaySeconds": (0,),
    "minReadySeconds": (0,),
    "partition": (0,),
    "periodSeconds": (10,),
    "podManagementPolicy": ("OrderedReady",),
    "progressDeadlineSeconds": (600,),
    "protocol": ("TCP",),
    "revisionHistoryLimit": (10,),
    "schedulerName": ("default-scheduler",),
    "scheme": ("HTTP",),
    "successfulJobsHistoryLimit": (3,),
    "successThreshold": (1,),
    "suspend": (False,),
    "terminationGracePeriodSeconds": (30,),
    "terminationMessagePath": ("/dev/termination-log",),
    "terminationMessagePolicy": ("File",),
    "timeoutSeconds": (1,),
    "volumeMode": ("Filesystem",),
    "whenDeleted": ("Retain",),
    "whenScaled": ("Retain",),
    "imagePullPolicy": ("IfNotPresent", "Always"),
    "spec.restartPolicy": ("Always",),
    "strategy.type": ("RollingUpdate",),
    "updateStrategy.type": ("RollingUpdate",),
    "strategy.rollingUpdate.maxSurge": ("25%",),
    "strategy.rollingUpdate.maxUnavailable": ("25%",),
    "updateStrategy.rollingUpdate.maxSurge": (0,),
    "updateStrategy.rollingUpdate.maxUnavailable": (1,),
}
"""The API server fills in these defaults, by path suffix. A manifest that leaves one out changes nothing."""
_EMPTY_SELECTS: Final = re.compile(r"(\.selector|labelSelector|namespaceSelector)$|\.nodeSelector\.")
"""In these fields, an empty value is not the same as an absent one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeRecord:
    """A changed field or a whole object, and how a run uses it. `leaf` has the path, the old and the new value."""

    target: Key
    use: Use
    leaf: Leaf = _WHOLE
    action: Literal["added", "changed", "deleted", "applied"] = "changed"
    """What happens to the object. It is "applied" if its old version is not known."""
    printable: Shape | None = None
    """The fields whose values `shown_value` may print. None if the values are only checksums."""
    workloads: tuple[str, ...] = ()
    """The workloads that the object is, scales or protects. Without any, the record is about the whole cluster."""
    was: Manifest | None = None
    now: Manifest | None = None

    @property
    def versions(self) -> list[Manifest]:
        """Return the old and the new version of the object, where they exist. A setting has neither."""
        return [version for version in (self.was, self.now) if version is not None]

    @property
    def is_whole(self) -> bool:
        """Return whether the record is about the object itself."""
        return self.leaf is _WHOLE

    @property
    def is_listed(self) -> bool:
        """Return whether coverage names the record. An added or deleted object stands for its fields."""
        if self.action == "changed" or self.is_whole or self.leaf is _STOPPED:
            return True
        return self.action == "added" and self.use is Use.UNKNOWN

    @property
    def is_gap(self) -> bool:
        """Return whether the change may affect capacity, and a run leaves it out."""
        return self.is_listed and self.use in {Use.UNKNOWN, Use.AS_RECORDED}

    @property
    def name(self) -> str:
        """Return the name for messages, as in "Deployment shop/web: spec.replicas"."""
        if self.target.kind == SIMULATION and not self.versions:
            return f"spec.{self.leaf.shown}"
        if not self.is_whole:
            return f"{str(self.target).strip()}: {self.leaf.shown}"
        group = self.versions[-1].api_version.rpartition("/")[0]
        return f"{self.target} ({group})" if group and self.is_gap else str(self.target)


def records_between(before: LoadedSimulation, after: LoadedSimulation) -> list[ChangeRecord]:
    """Return what `after` changes of `before`: the objects first, then the settings."""
    # A review of the diff alone need not import the node autoscalers.
    from .pools.group_objects import changed_groups

    records: list[ChangeRecord] = []
    of_groups: dict[tuple[str, str, str], ChangeRecord] = {}
    old, new = ({_identity(manifest): manifest for manifest in loaded.written} for loaded in (before, after))
    of_node_groups = f"{before.source}: spec.cluster.nodeGroups"
    has_other_groups = before.spec.cluster.node_groups != after.spec.cluster.node_groups
    by_namespace: dict[str, list[Manifest]] = defaultdict(list)
    for manifest in after.written:
        by_namespace[manifest.namespace].append(manifest)
    for identity, latest in (old | new).items():
        was, now = old.get(identity), new.get(identity)
        # The nodes of a changed group are described by its settings.
        if was == now or (has_other_groups and latest.place.startswith(of_node_groups)):
            continue
        whole = ChangeRecord(target=latest.ref, use=Use.ROLLOUT, was=was, now=now)
        row = kind_of(latest.kind, latest.api_version)
        if latest.kind == RECORDED_POD:
            # A group has a template for each size, and most edits read the same in all of them.
            for record in _group_records(whole):
                of_groups.setdefault((record.name, repr(record.leaf.old), repr(record.leaf.new)), record)
        elif row is None or row.key not in RULES:
            # Only the name of such an object may be stored, so it counts as changed if the candidate has its own copy.
            use = _use_of_unread(whole, before, after)
            records.append(replace(whole, use=use, action="applied" if now else "deleted"))
        elif was is None or now is None or was.value != now.value:
            whole = replace(whole, workloads=_workloads(whole.versions, by_namespace[latest.namespace]))
            records += _object_records(whole, row, before, after)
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
    old, new = (version.value if version else None for version in (whole.was, whole.now))
    for leaf in changed_fields(old, new, ignores_order=True):
        use = use_of(RULES["batch", "Job"], leaf.path) if leaf.path.startswith("spec.template.") else Use.UNKNOWN
        yield replace(whole, target=Key.parse(group), workloads=(group,), leaf=leaf, use=use, printable=everything())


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
    return manifest.api_version.rpartition("/")[0] if row is None else "", manifest.described


def _use_of_unread(whole: ChangeRecord, before: LoadedSimulation, after: LoadedSimulation) -> Use:
    from .pools.autoscaler_groups import has_priorities

    was, now, manifest = whole.was, whole.now, whole.versions[-1]
    if now and now.kind == "ConfigMap" and now.name in {AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS}:
        if was and at(was.value, "data") == at(now.value, "data"):
            return Use.NO_BEARING
        if now.name == AUTOSCALER_STATUS and _group_sizes(before) != _group_sizes(after):
            return Use.PLACEMENT
        if after.spec.supply.cluster_autoscaler is not None and has_priorities(now):
            return Use.PLACEMENT
    return Use.NO_BEARING if has_no_bearing(manifest.kind, manifest.api_version, manifest.name) else Use.UNKNOWN


def _workloads(versions: Sequence[Manifest], objects: Sequence[Manifest]) -> tuple[str, ...]:
    if versions[-1].kind != "PodDisruptionBudget":
        workload = workload_of(versions[-1])
        return (workload,) if workload else ()
    selected = {
        workload_of(manifest)
        for budget in versions
        for manifest in objects
        if template_of(manifest) and not owner_of(manifest) and is_selected_by(manifest, budget)
    }
    return tuple(sorted(selected))


def _object_records(
    whole: ChangeRecord, row: ObjectKind, before: LoadedSimulation, after: LoadedSimulation
) -> Iterator[ChangeRecord]:
    """Yield the records of an object of a simulated kind."""
    from .pools.flag_changes import split_flags, use_of_flag

    was, now = whole.was, whole.now
    if was is None or now is None:
        whole = replace(whole, action="added" if now else "deleted")
        yield whole
    images = " ".join(image_names(template_of(whole.versions[-1])))
    if is_running(was) and not is_running(now) and (CONTROLLERS.search(images) or SCALERS.search(images)):
        yield replace(whole, leaf=_STOPPED, use=Use.AS_RECORDED, printable=row.kept)
    old, new = (version.value if version else None for version in (was, now))
    fields = [replace(whole, leaf=leaf, printable=row.kept) for leaf in changed_fields(old, new, ignores_order=True)]
    fields += [replace(whole, leaf=leaf) for leaf in changed_checksums(old, new)]
    if old and new and (split := split_flags(old, new, [record.leaf for record in fields])):
        flags, others = split
        yield from (replace(whole, leaf=flag.leaf, use=use_of_flag(flag, before, after)) for flag in flags)
        fields = [record for record in fields if record.leaf in others]
    for record in fields:
        use: Use | None = use_of(RULES[row.key], record.leaf.path)
        if was and now and ARGUMENTS.search(record.leaf.path) and CONTROLLERS.search(images):
            use = Use.AS_RECORDED
        elif was and now and use:
            use = _use_of_edit(record, was, use)
        if use is not None:
            yield replace(record, use=use)


def _use_of_edit(record: ChangeRecord, was: Manifest, use: Use) -> Use | None:
    """Return how a run uses a changed field of an existing object, or None if it only seems to have changed."""
    leaf, is_applied = record.leaf, record.printable is not None
    if was.dumped and leaf.old is None and leaf.path == "spec.subnetSelectorTerms":
        # The field is required, so a dump that lacks it was stripped of it.
        return None
    if was.dumped and was.kind in {"Job", "Pod"} and leaf.path.startswith("spec."):
        # The pods of a dumped Job or Pod keep running as they are, and the API server has added many fields.
        if leaf.new is None:
            return None
        is_applied = leaf.path in _OF_RUNNING_JOB
    if is_applied or not use.is_simulated:
        return use
    return Use.NO_BEARING if use is Use.ROLLOUT else Use.AS_RECORDED


def workload_of(manifest: Manifest) -> str:
    """Return the workload that an object is, or scales, by the name that a run gives it, or "" for none."""
    if manifest.kind in {*OWN_READERS, "VerticalPodAutoscaler"}:
        return target_of(manifest).replace("Rollout ", "Deployment ", 1)
    if manifest.kind == RECORDED_POD:
        return str(manifest.value["workload"])
    if manifest.kind == "Rollout":
        return f"Deployment {manifest.key}"
    return manifest.described if template_of(manifest) else ""


def is_running(workload: Manifest | None) -> bool:
    """Return whether a workload exists, and is neither suspended nor scaled to zero."""
    if workload is None:
        return False
    spec = at(workload.value, "spec")
    return spec.get("replicas") != 0 and not spec.get("suspend")


def changed_fields(old: Object | None, new: Object | None, *, ignores_order: bool = False) -> list[Leaf]:
    """Return the fields that users set, and that mean different things in two versions of a simulated object."""
    # A node's capacity is in its status. Any other status is written by a controller.
    is_node = at(new or old).get("kind") == "Node"
    return [
        leaf
        for leaf in changed_leaves(old, new, ignores_order=ignores_order)
        if (is_node or leaf.keys[0] != "status") and _is_changed(leaf.path, leaf.old, leaf.new)
    ]


def changed_checksums(old: Object | None, new: Object | None) -> list[Leaf]:
    """Return the withheld fields that differ between two stored versions of an object. Their values are checksums."""
    leaves = changed_leaves(at(old, WITHHELD), at(new, WITHHELD))
    return [
        leaf._replace(keys=tuple(leaf.path.split("."))) for leaf in leaves if not FLAG_CHECKSUM.fullmatch(leaf.path)
    ]


def _is_changed(path: str, old: Any, new: Any) -> bool:
    """Return whether two values of a field of a simulated kind mean different things. None stands for no value."""
    if _NOT_SET_BY_USERS.fullmatch(path):
        return False
    if not _EMPTY_SELECTS.search(path) and not path.endswith(".emptyDir"):
        old, new = (None if each in ("", [], {}) else each for each in (old, new))
    return old != new and not _is_same(path, old, new)


def _is_same(path: str, old: Any, new: Any) -> bool:
    if old is None or new is None:
        given = new if old is None else old
        return any(path.endswith(f".{end}") and given in values for end, values in _DEFAULTS.items())
    return bool(old == new) or ("resources." in path and not is_lower(old, new) and not is_lower(new, old))


def is_lower(amount: Any, other: Any) -> bool:
    """Return whether an amount is lower than another. None means no limit; an invalid quantity counts as lower."""
    if amount is None or other is None:
        return amount is not None
    with suppress(QuantityError, TypeError):
        return parse_quantity(amount) < parse_quantity(other)
    return True
