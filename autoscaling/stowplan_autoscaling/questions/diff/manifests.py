"""Describe the changes between two sets of manifests, which needs no cluster and no loading."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final

from msgspec import structs

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.dumps.stand_ins import Group
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.cosim.loading.pool_objects import only_advises
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, Use
from stowplan_autoscaling.cosim.loading.schema.kept_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, kind_of
from stowplan_autoscaling.cosim.loading.validation.api_rules import immutable_field
from stowplan_autoscaling.cosim.results.review import Bearing, ObjectChange, ResourceEdit
from stowplan_autoscaling.inputs.config_maps import NAMES
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.hooks import is_idle_hook
from stowplan_autoscaling.inputs.leaves import Object, changed_leaves
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.managed_schedulers.aks import AKS
from stowplan_autoscaling.inputs.scheduler_files import in_v1
from stowplan_autoscaling.inputs.shapes import OTHERS, Keep, Shape
from stowplan_scheduler.config.schema import CONFIGURATION_KIND

from .bearing import Surroundings
from .exemptions import tools_sparing
from .inference import Inference, Inferred
from .marks import depends_on_cluster
from .ownership import Ownership
from .packaged import Packages, is_package, spares_workloads, unfolded
from .pairs import changed_pairs
from .records import ChangeRecord, records_of, whole_record
from .removals import Removals, is_reinstalled, why_it_stays
from .resource_edits import resource_edit
from .risky_values import is_gradual
from .sync import RELEASE_KINDS
from .values import stated_sizes
from .view import object_change

_NOTHING_KEPT: Final[Shape] = {}
"""A snapshot keeps no field of a kind that is not simulated, so a value is shown only if its form is harmless."""
_AMOUNTS_KEPT: Final[Shape] = {OTHERS: Keep.WHOLE}
"""A value that was carried over is a number or a quantity."""
_REFERENCE: Final = re.compile(r"\.(serviceAccount|serviceAccountName|ports\.name|ports\.targetPort)$")
_MOST_INERT_FIELDS: Final = 20
_REINSTALLED: Final = (
    "Flux would uninstall the release, with all its pods, to install it again. If you mean that, apply it"
)


@dataclass(frozen=True)
class Entry:
    """A changed object with its records. `origin` is the owner whose change was carried over to it."""

    pair: ObjectEdit
    records: Sequence[ChangeRecord]
    origin: Identity | None = None
    resource_edit: ResourceEdit | None = None
    group: Group | None = None
    """The pods that the object stands for. A run needs it in the cluster, with and without the change."""

    @cached_property
    def change(self) -> ObjectChange:
        """Return what an answer may show of it."""
        inferred_from = f"{self.origin.kind} {self.origin.name}" if self.origin else ""
        return structs.replace(object_change(self.records, inferred_from), resource_edit=self.resource_edit)

    @cached_property
    def is_simulated(self) -> bool:
        """Return whether a run has to apply it."""
        return any(record.is_listed and record.bearing == "capacity" for record in self.records)

    @property
    def is_checked(self) -> bool:
        """Return whether the change needs no run, but a static check or a webhook of the cluster could matter."""
        if self.change.kind == "ServiceAccount":
            return self.pair.new is None
        if self.is_simulated or self.change.action != "changed" or Identity.of(self.pair.latest)[:2] not in RULES:
            return False
        return bool(self.checked_records) or (self.change.kind == "ScaledJob" and not is_gradual(self.pair.latest))

    @property
    def checked_records(self) -> list[ChangeRecord]:
        """Return the changed fields that a static check or a webhook of the cluster reads."""
        return [record for record in self.records if _is_checked(record)]


def is_checked_only_as_immutable(record: ChangeRecord) -> bool:
    """Return whether the one question about a changed field is if the API server accepts the update."""
    return bool(immutable_field(record.target.kind, record.leaf.path)) and not _is_read_by_checks(record)


def _is_checked(record: ChangeRecord) -> bool:
    return _is_read_by_checks(record) or is_checked_only_as_immutable(record)


def _is_read_by_checks(record: ChangeRecord) -> bool:
    path = record.leaf.path
    if depends_on_cluster(record) or _may_break_trigger(record):
        return True
    return path.endswith(".sleep.seconds") or bool(_REFERENCE.search(path))


def _may_break_trigger(record: ChangeRecord) -> bool:
    """Return whether a field belongs to a KEDA trigger, or gives KEDA the image of another minor release."""
    leaf = record.leaf
    if leaf.path != "spec.template.spec.containers.image" or "keda" not in str(leaf.new):
        return leaf.keys[:2] == ("spec", "triggers")
    # Most reviews need not import KEDA's model.
    from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import keda_releases

    return keda_releases(record.versions[:1]) != keda_releases(record.versions[1:])


class Diff:
    """The differences between two sets of manifests, each given by file.

    With the objects of the `cluster`, a HelmRelease or an operator's object is judged by what it owns there.
    `pairs` are the changed objects if the base is the cluster itself, with which they are matched already.
    """

    def __init__(
        self,
        base: Mapping[str, Sequence[Object]],
        files: Mapping[str, Sequence[Object]],
        cluster: Sequence[Object] = (),
        *,
        pairs: Sequence[ObjectEdit] | None = None,
        is_for_drills: bool = False,
    ) -> None:
        objects = [value for side in (base, files) for values in side.values() for value in values]
        self._around = Surroundings(lambda: map(_manifest, objects), is_cluster=pairs is not None, cluster=cluster)
        if pairs is None:
            pairs = changed_pairs(base, files)
        self._packages = Packages(objects, pairs, cluster)
        deployed = [value for objects in base.values() for value in objects]
        self._ownership = Ownership(cluster, deployed if cluster else [])
        self._inference = Inference(self._ownership, is_for_drills=is_for_drills)
        self._carried: dict[Identity, list[ChangeRecord]] = defaultdict(list)
        """The fields of each operator's resource that were carried over."""
        self._removals = Removals(cluster, objects)
        found = [Entry(pair, self._records(pair)) for pair in pairs]
        self._removals.add_claims(pairs)
        found += map(self._inferred_entry, [*self._inference.changes.values(), *self._removals.changes.values()])
        self.entries = [entry for entry in found if entry.records]

    def _inferred_entry(self, inferred: Inferred) -> Entry:
        origin, edit = Identity.of(inferred.origin), None
        if carried := self._carried.get(origin):
            edit = resource_edit(inferred, carried, self._inference.workloads.get(origin, ()))
        return Entry(inferred.pair, self._records(inferred.pair), origin, edit, inferred.group)

    def _records(self, pair: ObjectEdit) -> list[ChangeRecord]:
        value = pair.latest
        was, now = (None if version is None else _manifest(version, pair.source) for version in (pair.old, pair.new))
        whole = whole_record(was, now)
        row = kind_of(value["kind"], str(value["apiVersion"]))
        is_simulated_kind = row is not None and row.key in RULES
        if pair.old_name:
            whole = replace(whole, action="renamed")
        elif was is None and self._around.is_cluster and not is_simulated_kind:
            # A snapshot holds little more than the name of such an object.
            whole = replace(whole, action="applied")
        versions = [version.value for version in whole.versions]
        if now is None and only_advises(value):
            # A run deletes by kind and name, which would hit the NodePool of Karpenter too.
            return [_with_bearing(whole, "none")]
        if all(is_idle_hook(dig(version, "metadata", "annotations")) for version in versions):
            whole = _with_bearing(whole, "none")
            fields = _hidden_fields(whole, pair)
        elif value["kind"] == CONFIGURATION_KIND or provider_of(value):
            fields = _scheduler_fields(whole, pair)
        elif any(map(_is_setting, versions)):
            fields = _hidden_fields(whole, pair)
        elif row is not None and is_simulated_kind:
            return list(records_of(whole, row, self._around))
        elif now is None and _defines_simulated_kind(value):
            remedy = "keep the definition, since all objects of its kind are deleted with it"
            return [_with_bearing(replace(whole, remedy=remedy), "unknown")]
        elif self._packages.is_inert(value) or (now is None and spares_workloads(value)):
            whole = _with_bearing(whole, "none")
            fields = _hidden_fields(whole, pair)[:_MOST_INERT_FIELDS]
            if value["kind"] == "CustomResourceDefinition" and fields:
                # A new version changes thousands of fields of its schema, none of which matters.
                return [whole]
        else:
            whole = replace(whole, remedy=self._packages.remedy(value))
            whole = _with_bearing(whole, self._packages.bearing_of_object(value))
            fields = list(self._packaged_fields(whole, pair))
            if obstacle := self._inference.obstacles.get(Identity.of(value)):
                fields = [replace(record, remedy=f"{whole.remedy}, because {obstacle}") for record in fields]
            if is_reinstalled(pair):
                # The rendered manifests would not show this.
                fields = [replace(record, remedy=_REINSTALLED) for record in fields]
            if self._ownership.is_without_pods(pair):
                whole, *fields = (_with_bearing(record, "none") for record in (whole, *fields))
            elif whole.bearing == "unknown" and whole.action == "added":
                fields = _size_fields(whole, value)
            elif whole.bearing == "unknown" and whole.action == "deleted":
                whole = self._deleted_release(whole, pair)
        return fields if whole.action == "changed" else [whole, *fields]

    def _deleted_release(self, whole: ChangeRecord, pair: ObjectEdit) -> ChangeRecord:
        """Return the record of a deleted package, which has no bearing of its own if its workloads go with it."""
        obstacle = why_it_stays(pair.latest)
        if pair.target.kind in RELEASE_KINDS and tools_sparing(pair.latest):
            obstacle = "it has an exemption from pruning"
        if obstacle:
            return replace(whole, remedy=f"{obstacle}, so its workloads may keep running: delete those in the plan too")
        return _with_bearing(whole, "none") if self._removals.add_release(pair) else whole

    def _packaged_fields(self, whole: ChangeRecord, pair: ObjectEdit) -> Iterator[ChangeRecord]:
        if pair.old is None or pair.new is None:
            return
        is_secret = "Secret" in pair.new["kind"]
        old, new = (each if is_secret else unfolded(each) for each in (pair.old, pair.new))
        for leaf in changed_leaves(old, new):
            if leaf.keys[0] != "status" and leaf.path != "metadata.name":
                bearing = self._packages.bearing_of_field(pair.new, leaf)
                if bearing == "unknown" and self._inference.carry_over(pair, old, leaf):
                    if not is_package(pair.new):
                        carried = replace(whole, leaf=leaf, printable=_AMOUNTS_KEPT)
                        self._carried[Identity.of(pair.new)].append(_with_bearing(carried, "capacity"))
                    continue
                yield _with_bearing(replace(whole, leaf=leaf, printable=None if is_secret else _NOTHING_KEPT), bearing)


def _size_fields(whole: ChangeRecord, value: Object) -> list[ChangeRecord]:
    """Return the sizes that a new object states. They only describe it, so the object itself remains the gap."""
    if "Secret" in value["kind"]:
        return []
    leaves = stated_sizes(changed_leaves(None, unfolded(value)))
    return [_with_bearing(replace(whole, leaf=leaf, printable=_NOTHING_KEPT), "capacity") for leaf in leaves]


def _defines_simulated_kind(value: Object) -> bool:
    if value["kind"] != "CustomResourceDefinition":
        return False
    return any(row.resource == Identity.of(value).name for row in KINDS if row.key in RULES)


def _is_setting(value: Object) -> bool:
    """Return whether the object is a ConfigMap that configures the scheduler or a node autoscaler."""
    if value["kind"] != "ConfigMap":
        return False
    return Identity.of(value).name in NAMES or CONFIGURATION_KIND in str(value.get("data"))


def _scheduler_fields(whole: ChangeRecord, pair: ObjectEdit) -> list[ChangeRecord]:
    """Return the changed fields of a KubeSchedulerConfiguration or of a provider's setting."""
    if pair.old is None or pair.new is None:
        return []
    old, new = pair.old, pair.new
    if provider_of(new) is AKS:
        try:
            old, new = in_v1(old, pair.source)[0], in_v1(new, pair.source)[0]
        except InputError:
            return _hidden_fields(whole, pair)
    leaves = [leaf for leaf in changed_leaves(old, new) if leaf.keys[0] not in {"metadata", "status"}]
    return [replace(whole, leaf=leaf, printable=SCHEDULER) for leaf in leaves]


def _hidden_fields(whole: ChangeRecord, pair: ObjectEdit) -> list[ChangeRecord]:
    """Return the changed fields of an object whose fields all have its own bearing, without their values."""
    if pair.old is None or pair.new is None:
        return []
    return [replace(whole, leaf=leaf) for leaf in changed_leaves(pair.old, pair.new) if leaf.path != "metadata.name"]


def _with_bearing(record: ChangeRecord, bearing: Bearing) -> ChangeRecord:
    """Return a record of a kind that has no rules for its fields, so that its use follows from its bearing."""
    uses = {"unknown": Use.UNKNOWN, "capacity": Use.PLACEMENT}
    return replace(record, bearing=bearing, use=uses.get(bearing, Use.NO_BEARING))


def _manifest(value: Object, source: str = "") -> Manifest:
    """Return an object as it is written, without any check or default."""
    return Manifest(
        kind=value["kind"],
        api_version=str(value["apiVersion"]),
        namespace=written_key(value).namespace,
        name=Identity.of(value).name or source,
        value=value,
        place=source,
        dumped=bool(dig(value, "metadata", "uid")),
    )
