"""Present node groups and their Cluster Autoscaler as objects, so that they are edited like any other."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.inputs.ecosystem.clouds import is_system_node, manager_of
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import BOOT_DISK
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import HIDDEN, Leaf, changed_leaves
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit, GroupEdits
from stowplan_autoscaling.supply.cluster_autoscaler.options import default_flags
from stowplan_autoscaling.supply.pools import ON_DEMAND
from stowplan_scheduler.names import REGION_LABEL

from .autoscaler_flags import is_autoscaler, running_defaults, running_flags
from .autoscaler_groups import DumpedGroup, dumped_groups, flags_in_force, pool_name_of, runs_autoscaler
from .hidden_timers import TIMER_FLAGS

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

Object = dict[str, Any]

VERSION: Final = "cluster-autoscaler.stowplan.io/v1"
"""No API server knows this group."""
GROUP: Final = "NodePool"
AUTOSCALER: Final = "Autoscaler"
AUTOSCALER_NAME: Final = "default"


class GroupOrigin(msgspec.Struct, frozen=True, kw_only=True):
    """What a node group is to its provider. `name` is in the nodes' labels, and `ids` are the autoscaler's names."""

    service: str
    name: str
    ids: tuple[str, ...]
    region: str
    nodes: int
    is_in_flags: bool
    """Whether a --nodes flag states its bounds."""
    zones: tuple[str, ...] = ()
    """For a GKE node pool with several zones, the name of its group in each."""
    is_one_zone: bool = False
    has_own_autoscaler: bool = False
    """Whether the autoscaler runs in the cluster, in place of the provider's."""
    zone_sizes: tuple[int, ...] = ()
    """The nodes in each of `zones`."""
    is_system: bool = False
    groups: int = 0
    """The cluster has this many node groups, of which `system_groups` are system pools. Zones do not count apart."""
    system_groups: int = 0
    is_fixed: bool = False
    """Whether no autoscaler scales it, so that its minimum and its maximum are both its size."""
    is_new: bool = False
    """Whether the change adds it. Until then it has no instance type and a maximum of 0."""
    os_image: str = ""
    boot_disk: str = ""
    """On GKE, the type of its nodes' boot disk."""


class AutoscalerOrigin(msgspec.Struct, frozen=True, kw_only=True):
    """Where the autoscaler's flags stand. Without a `deployment`, the provider runs it."""

    service: str
    namespace: str = ""
    deployment: str = ""
    container: str = ""
    index: int = 0
    field: str = "args"
    defaults: dict[str, str] = msgspec.field(default_factory=dict)
    """The flags whose default in its image is not today's."""


def is_group_object(value: Mapping[str, Any]) -> bool:
    """Return whether an object stands for a node group or for the autoscaler."""
    return value.get("apiVersion") == VERSION


def is_fixed_group(value: Mapping[str, Any]) -> bool:
    """Return whether an object stands for a node group that no autoscaler scales."""
    return is_group_object(value) and bool(value["origin"].get("is_fixed"))


def is_new_group(value: Mapping[str, Any]) -> bool:
    """Return whether an object stands for a node group that the cluster does not have yet."""
    return is_group_object(value) and bool(at(value, "origin").get("is_new"))


def new_group_object(name: str, others: Sequence[Object], *, has_size: bool) -> Object:
    """Return an empty group beside the `others` of `group_objects`. It is autoscaled if they are, unless `has_size`."""
    origins = [msgspec.convert(value["origin"], GroupOrigin) for value in others if value["kind"] == GROUP]
    sibling = origins[0]
    origin = GroupOrigin(
        service=sibling.service,
        name=name,
        ids=(),
        region=sibling.region,
        nodes=0,
        is_in_flags=False,
        has_own_autoscaler=sibling.has_own_autoscaler,
        groups=sibling.groups + 1,
        system_groups=sibling.system_groups,
        is_fixed=has_size or all(value["kind"] != AUTOSCALER for value in others),
        is_new=True,
        os_image=sibling.os_image,
    )
    return _object(GROUP, name, {"instanceType": "", "capacityType": ON_DEMAND, "min": 0, "max": 0}, origin)


def group_objects(manifests: Sequence[Manifest]) -> list[Object]:
    """Return an object for each node group and for their autoscaler, or none if the cluster runs Karpenter."""
    if any(manifest.kind == "NodePool" and manifest.api_version.startswith("karpenter.sh/") for manifest in manifests):
        return []
    settings = ClusterSettings()
    for manifest in manifests:
        settings.take(manifest.value, manifest.kind, manifest.api_version)
    flags = running_flags(manifests)
    groups = list(dumped_groups(manifests, settings, flags))
    if not groups:
        return []
    taken = {manifest.name for manifest in manifests if manifest.kind == GROUP}
    pools = [value for value in _pools(groups, flags) if value["metadata"]["name"] not in taken]
    if not runs_autoscaler(flags, settings):
        return pools
    in_force = flags_in_force(manifests)
    present = {name: in_force.get(name, default) for name, default in default_flags().items()}
    if flags is None:
        # A run may use measured timers, so neither their defaults nor those estimates are the present values.
        present |= dict.fromkeys(TIMER_FLAGS.values(), HIDDEN)
    origin = _autoscaler_origin(manifests, _service(groups[0]))
    origin = msgspec.structs.replace(origin, defaults=running_defaults(manifests))
    return [*pools, _object(AUTOSCALER, AUTOSCALER_NAME, present, origin)]


def _object(kind: str, name: str, spec: Object, origin: GroupOrigin | AutoscalerOrigin) -> Object:
    plain = msgspec.json.decode(msgspec.json.encode(origin))
    return {"apiVersion": VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec, "origin": plain}


def _pools(groups: Sequence[DumpedGroup], flags: Mapping[str, str] | None) -> Iterator[Object]:
    flagged = {entry.split(":", 2)[-1] for entry in (flags or {}).get("nodes", "").split(",")}
    labels = {group.label for group in groups}
    systems = {group.label for group in groups if is_system_node(labels_of_node(group.example))}
    for group in groups:
        pool = group.pool
        spec: Object = {"instanceType": pool.instance_types[0], "capacityType": pool.capacity_types[0]}
        spec |= {"min": pool.min, "max": pool.max} if group.is_autoscaled else {"min": group.size, "max": group.size}
        sizes = {other.pool.name: other.size for other in groups if other.label == group.label}
        zones = tuple(sizes)
        origin = GroupOrigin(
            service=_service(group),
            name=group.label,
            ids=tuple(group.ids),
            region=labels_of_node(group.example).get(REGION_LABEL, ""),
            nodes=group.size,
            is_in_flags=not flagged.isdisjoint(group.ids),
            has_own_autoscaler=flags is not None,
            is_system=group.label in systems,
            groups=len(labels),
            system_groups=len(systems),
            is_fixed=not group.is_autoscaled,
            os_image=str(at(group.example.value, "status", "nodeInfo").get("osImage") or ""),
            boot_disk=labels_of_node(group.example).get(BOOT_DISK, ""),
        )
        yield _object(GROUP, pool.name, spec, msgspec.structs.replace(origin, is_one_zone=len(zones) > 1))
        if len(zones) > 1 and pool.name == zones[0]:
            whole = msgspec.structs.replace(origin, zones=zones, zone_sizes=tuple(sizes.values()))
            yield _object(GROUP, pool_name_of(group.label), spec, whole)


def _service(group: DumpedGroup) -> str:
    return manager_of(labels_of_node(group.example), str(at(group.example.value, "spec").get("providerID")))


def _autoscaler_origin(manifests: Sequence[Manifest], service: str) -> AutoscalerOrigin:
    for manifest in manifests:
        # An operator, such as OpenShift's, would undo a patch.
        if running_flags([manifest]) is None or at(manifest.value, "metadata").get("ownerReferences"):
            continue
        containers = entries(manifest.pod_spec, "containers")
        index = next(index for index, container in enumerate(containers) if is_autoscaler(container))
        # A snapshot moves all flags to args, and has a checksum for each field that the manifest had.
        withheld = {path.removeprefix("spec.template.spec.containers.") for path in at(manifest.value, WITHHELD)}
        return AutoscalerOrigin(
            service=service,
            namespace=manifest.namespace,
            deployment=manifest.name,
            container=str(containers[index].get("name")),
            index=index,
            field="command" if "command" in withheld and "args" not in withheld else "args",
        )
    # The limits of a service's own autoscaler do not apply to one that an operator runs in the cluster.
    return AutoscalerOrigin(service=service if running_flags(manifests) is None else "")


def group_names(manifests: Sequence[Manifest]) -> tuple[str, ...]:
    """Return the names of the node groups."""
    return tuple(value["metadata"]["name"] for value in group_objects(manifests) if value["kind"] == GROUP)


def editable_groups(manifests: Sequence[Manifest]) -> dict[str, str]:
    """Map each autoscaled group to the object to edit for it. For a zone of a GKE pool, that is the whole pool."""
    groups = (value for value in group_objects(manifests) if value["kind"] == GROUP and not is_fixed_group(value))
    pools = {value["metadata"]["name"]: value["origin"] for value in groups}
    return {name: name for name in pools} | {zone: name for name, origin in pools.items() for zone in origin["zones"]}


def added_groups(*simulations: LoadedSimulation) -> list[str]:
    """Return the names of the node groups that spec.groupEdits adds in any of the simulations."""
    edits = (loaded.spec.group_edits or GroupEdits() for loaded in simulations)
    return sorted({name for own in edits for name, edit in own.groups.items() if edit.add})


def changed_groups(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[tuple[Key, Leaf]]:
    """Yield each setting that spec.groupEdits makes different, with its object."""
    if before.spec.group_edits == after.spec.group_edits:
        return
    present = {
        Key(value["kind"], "", value["metadata"]["name"]): value["spec"] for value in group_objects(before.written)
    }
    added: dict[Key, Object] = {Key(GROUP, "", name): {} for name in added_groups(after)}
    for key, spec in (present | added).items():
        old, new = (spec | _edited_values(key, side.spec.group_edits) for side in (before, after))
        for leaf in changed_leaves(old, new):
            yield key, leaf


def edited_group_objects(loaded: LoadedSimulation) -> Iterator[Object]:
    """Yield the objects of `group_objects` with the values of spec.groupEdits."""
    for value in group_objects(loaded.written):
        # The edit of a GKE node pool is stored for each of its zones.
        names = value["origin"].get("zones") or [value["metadata"]["name"]]
        spec = value["spec"] | _edited_values(Key(value["kind"], "", names[0]), loaded.spec.group_edits)
        origin = value["origin"] | {"nodes": spec["max"]} if is_fixed_group(value) else value["origin"]
        yield value | {"spec": spec, "origin": origin}


def _edited_values(key: Key, edits: GroupEdits | None) -> Object:
    if edits is None:
        return {}
    if key.kind == AUTOSCALER:
        return dict(edits.flags)
    edit = edits.groups.get(key.name, GroupEdit())
    return edit.model_dump(mode="json", by_alias=True, exclude_defaults=True, exclude={"add"})
