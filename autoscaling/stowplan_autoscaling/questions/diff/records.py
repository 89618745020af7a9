"""Turn a pair of objects into records, so that an edit is described alike whichever stage answers."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final, Literal

from stowplan_autoscaling.cosim.loading.changed_fields import SIMULATION, changed_checksums, changed_fields, is_running
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import image_names
from stowplan_autoscaling.cosim.loading.schema.fields import ARGUMENTS, CONTROLLERS, RULES, SCALERS, Use, use_of
from stowplan_autoscaling.cosim.loading.schema.kinds import ObjectKind
from stowplan_autoscaling.cosim.results.review import Bearing
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import PREFIX_DELEGATION
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf
from stowplan_autoscaling.inputs.shapes import Shape

from .bearing import Surroundings, bearing_of_edit, bearing_of_object, bearing_of_use, outgrows_limit
from .marks import mark_record
from .new_triggers import is_of_new_trigger
from .risky_values import remedy_for_value

_WHOLE: Final = Leaf((), "", None, None)
_STOPPED: Final = Leaf(("spec",), "stopping this controller", old=False, new=True)
_PORT: Final = re.compile(r"ontainers\.ports\.(containerPort|protocol)$")
_OF_RUNNING_JOB: Final = ("spec.parallelism", "spec.suspend")
_HEAP_REMEDY: Final = "the heap now reaches the memory limit: raise the limit, or lower the heap"


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeRecord:
    """A changed field or a whole object: how a run uses it, and what it means for capacity.

    `leaf` has the path, the old and the new value.
    """

    target: Key
    use: Use
    bearing: Bearing = "capacity"
    leaf: Leaf = _WHOLE
    action: Literal["added", "changed", "renamed", "deleted", "applied"] = "changed"
    """What happens to the object. It is "applied" if its old version is not known."""
    printable: Shape | None = None
    """The fields whose values `shown_value` may print. None if the values are only checksums."""
    workloads: tuple[str, ...] = ()
    """The workloads that the object is, scales or protects. Without any, the record is about the whole cluster."""
    remedy: str = ""
    """How to get the change evaluated, if its bearing is unknown and the remedy of the gap's code does not say."""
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
        if self.action in {"changed", "renamed"} or self.is_whole or self.leaf is _STOPPED:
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


def whole_record(was: Manifest | None, now: Manifest | None) -> ChangeRecord:
    """Return the record of an object itself, of which those of its fields are copies."""
    latest = now or was
    assert latest is not None
    whole = ChangeRecord(target=latest.ref, use=Use.ROLLOUT, was=was, now=now)
    if was is None:
        return replace(whole, action="added")
    if now is None:
        return replace(whole, action="deleted")
    return whole


def records_of(whole: ChangeRecord, row: ObjectKind, around: Surroundings) -> Iterator[ChangeRecord]:
    """Yield the records of an object of a simulated kind."""
    was, now = whole.was, whole.now
    is_heap_too_large = outgrows_limit(was, now)
    whole = replace(whole, remedy=_HEAP_REMEDY if is_heap_too_large else "")
    if whole.action != "changed":
        yield replace(whole, bearing=bearing_of_object(whole.target.kind, is_renamed=whole.action == "renamed"))
    images = " ".join(image_names(whole.versions[-1].template))
    if is_running(was) and not is_running(now) and (CONTROLLERS.search(images) or SCALERS.search(images)):
        yield replace(whole, leaf=_STOPPED, use=Use.AS_RECORDED, bearing="unknown", printable=row.kept)
    old, new = (version.value if version else None for version in (was, now))
    leaves = changed_fields(old, new, ignores_order=around.is_cluster)
    fields = [replace(whole, leaf=leaf, printable=row.kept) for leaf in leaves]
    fields += [replace(whole, leaf=leaf) for leaf in changed_checksums(old, new)]
    if was is None or now is None:
        for record in fields:
            use = use_of(RULES[row.key], record.leaf.path)
            special = mark_record(record, use, around) or _risky_record(record, use)
            yield special or replace(record, use=use, bearing=bearing_of_use(use, record.leaf))
        return
    if was.api_version != now.api_version:
        version = Leaf(("apiVersion",), "apiVersion", was.api_version, now.api_version)
        yield replace(whole, leaf=version, printable=row.kept)
    if around.loaded is not None or CONTROLLERS.search(f"{now.name} {images}"):
        flags, fields = _flag_records(whole, fields, around)
        yield from flags
    for record in fields:
        leaf, use = record.leaf, use_of(RULES[row.key], record.leaf.path)
        special = mark_record(record, use, around) or _risky_record(record, use) or _prefix_delegation_record(record)
        if special is not None:
            yield special
            continue
        if is_of_new_trigger(record, is_loaded=around.loaded is not None):
            if record.printable is not None:
                yield replace(record, use=Use.REPLICAS)
            continue
        if (_PORT.search(leaf.path) and _binds_host_port(now, leaf)) or _changes_karpenters_rules(leaf):
            use = Use.PLACEMENT
        if ARGUMENTS.search(leaf.path) and (is_heap_too_large or CONTROLLERS.search(images)):
            use = Use.AS_RECORDED
        if is_heap_too_large and leaf.path.endswith("resources.limits.memory"):
            # A run applies the limit, but not the heap that may grow to it.
            yield replace(record, use=Use.AS_RECORDED, bearing="unknown")
        applied = _use_of_edit(record, was, use)
        if applied is None:
            continue
        if use.is_simulated and applied is Use.AS_RECORDED:
            yield replace(record, use=applied, bearing="unknown")
        else:
            yield replace(record, use=applied, bearing=bearing_of_edit(was, now, leaf, use, around))


def _risky_record(record: ChangeRecord, use: Use) -> ChangeRecord | None:
    """Return the record of a harmless field whose new value acts on pods, and None for any other."""
    remedy = remedy_for_value(record.was, record.now, record.leaf) if use is Use.NO_BEARING else ""
    return replace(record, use=Use.UNKNOWN, bearing="unknown", remedy=remedy) if remedy else None


def _binds_host_port(workload: Manifest, port: Leaf) -> bool:
    """Return whether the port with a changed field is one of the node, as all are on the host's network."""
    is_on_host = bool(workload.pod_spec.get("hostNetwork"))
    return is_on_host or any(version.get("hostPort") for version in port.holders)


def _prefix_delegation_record(record: ChangeRecord) -> ChangeRecord | None:
    """Return a record as a release if it sets the variable of the VPC CNI that closes the gap pod-addresses."""
    leaf = record.leaf
    if leaf.new is None or {"name": PREFIX_DELEGATION, "value": "true"} not in leaf.holders[-1:]:
        return None
    return replace(record, use=Use.ROLLOUT, bearing="release")


def _changes_karpenters_rules(leaf: Leaf) -> bool:
    """Return whether a field gives Karpenter the image of a release that decides differently."""
    if leaf.path != "spec.template.spec.containers.image" or "karpenter" not in f"{leaf.old} {leaf.new}":
        return False
    # Most reviews need not import the node autoscalers.
    from stowplan_autoscaling.supply.karpenter.releases import rules_of_image

    return rules_of_image(str(leaf.old)) != rules_of_image(str(leaf.new))


def _flag_records(
    whole: ChangeRecord, fields: list[ChangeRecord], around: Surroundings
) -> tuple[list[ChangeRecord], list[ChangeRecord]]:
    """Return a record for each changed flag of a node autoscaler, and the records of its other fields."""
    # Most reviews need not import the node autoscalers.
    from stowplan_autoscaling.cosim.loading.pools.flag_changes import split_flags, use_of_flag

    old, new = (version.value for version in whole.versions)
    split = split_flags(old, new, [record.leaf for record in fields])
    if split is None:
        return [], fields
    flags, others = split
    records = []
    for flag in flags:
        if around.loaded is not None:
            use = use_of_flag(flag, *around.loaded)
        else:
            # Only the loader knows which flags are in force.
            use = Use.NO_BEARING if flag.has_no_bearing else Use.ROLLOUT
        bearing = "capacity" if use.is_simulated else bearing_of_use(use, flag.leaf)
        records.append(replace(whole, leaf=flag.leaf, use=use, bearing=bearing))
    return records, [record for record in fields if record.leaf in others]


def _use_of_edit(record: ChangeRecord, was: Manifest, use: Use) -> Use | None:
    """Return how a run uses a changed field of an existing object, or None if it only seems to have changed."""
    leaf, is_applied = record.leaf, record.printable is not None or use is Use.DRIFT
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
