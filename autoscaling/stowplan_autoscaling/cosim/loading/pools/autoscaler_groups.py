"""This module derives the node groups of a Cluster Autoscaler cluster from its dump.

A node's labels, provider ID or OpenShift Machine say which group it is in. The autoscaler's status
ConfigMap, its --nodes flags or the annotations of MachineSets say how far it may scale. The status names a group as the
cloud does, so `_is_named` matches the two.
"""

from __future__ import annotations

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.node_groups import GROUP_LABEL
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of, service_of_group
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.errors import near, some_of
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit, GroupEdits, GroupKubelet
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec, SupplySpec
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, POOL_LABEL
from stowplan_scheduler.names import ZONE_LABEL

from .added_groups import added_pool
from .autoscaler_flags import check_flags_exist, check_new_flags, running_flags, with_flags
from .autoscaler_health import AutoscalerHealth
from .flag_checksums import node_autoscaler_in, withheld_flags
from .group_edits import OUTDATED, buys_others, edited, outdated_members, with_provider_marks
from .hidden_timers import with_timers
from .members import completed, offering_of

Limits = tuple[int, int]

_OWNER: Final = "cluster.x-k8s.io/owner-name"
_MACHINE: Final = "machine.openshift.io/machine"
_SIZE: Final = "/cluster-api-autoscaler-node-group-{}-size"
_INSTANCE_GROUP: Final = re.compile(r"(.*/)?zones/(?P<zone>[^/]+)/instanceGroups/(?P<pool>.+)-\w+-grp")
"""This matches GKE's name for the group of one node pool in one zone."""
_PASSING_TAINT: Final = re.compile(
    r"node\.(cloudprovider\.)?kubernetes\.io/|\w+ClusterAutoscaler$|(startup|status|ignore)-taint\.|aws-node-termination"
)
"""These taints describe the state of one node, so a new node of the group does not have them."""

_CONTROL_PLANE: Final = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
_MOST_NODES: Final = 100_000
_NAME_LENGTH: Final = 50


@dataclass(slots=True)
class _Group:
    """A group holds a node group's dumped nodes. `label` is its name in their labels, `ids` its names in the status.

    A group with an `empty_zone` has no node yet: `nodes` are those of the same pool in another zone.
    """

    label: str
    nodes: list[Manifest] = field(default_factory=list)
    ids: list[str] = field(default_factory=list)
    empty_zone: str = ""
    provider_groups: set[str] = field(default_factory=set)
    """The groups that the provider IDs of its nodes name."""


class DumpedGroup(NamedTuple):
    """A node group as it is. `example` is one of its nodes, or a node of the same pool in another zone."""

    pool: NodePool
    label: str
    ids: Sequence[str]
    example: Manifest
    size: int
    is_autoscaled: bool


def dumped_groups(
    objects: Sequence[Manifest], settings: ClusterSettings, flags: Mapping[str, str] | None
) -> Iterator[DumpedGroup]:
    """Yield the node groups of a cluster. `flags` are those of `running_flags`."""
    limits = _limits(flags or {}, settings)
    scales_all = flags is not None and not limits
    for name, group in _groups(objects, settings, limits, whole=set()).items():
        if pool := _pool(name, group, limits, ()):
            size = 0 if group.empty_zone else len(group.nodes)
            yield DumpedGroup(pool, group.label, group.ids, group.nodes[0], size, bool(group.ids) or scales_all)


def scaled_pools(objects: Sequence[Manifest], settings: ClusterSettings) -> dict[str, list[str]]:
    """Return the pools with nodes that the Cluster Autoscaler scales, each with its groups in the status."""
    limits = _limits(running_flags(objects) or {}, settings)
    groups = _groups(objects, settings, limits, whole=set())
    return {name: group.ids for name, group in groups.items() if group.ids or not limits}


def runs_autoscaler(flags: Mapping[str, str] | None, settings: ClusterSettings) -> bool:
    """Return whether a cluster runs the Cluster Autoscaler. `flags` are those of `running_flags`."""
    return flags is not None or bool(_limits({}, settings))


def flags_in_force(objects: Sequence[Manifest]) -> Mapping[str, str]:
    """Return the flags of the autoscaler's Deployment, or else the defaults of the provider that runs it."""
    if (flags := running_flags(objects)) is not None:
        return flags
    managed = (service_of_group(labels_of_node(node)).autoscaler_flags for node in objects if node.kind == "Node")
    return next(filter(None, managed), {})


def may_discover_groups(objects: Sequence[Manifest]) -> bool:
    """Return whether the autoscaler may also scale groups that no --nodes flag names."""
    flags = (
        withheld_flags(each.value) for each in objects if each.kind == "Deployment" and node_autoscaler_in(each.value)
    )
    return any(names is None or "--node-group-auto-discovery" in names for names in flags)


def pool_of_flag(objects: Sequence[Manifest], group_id: str) -> str | None:
    """Return the name of the pool that a --nodes flag names, or None if no node is in it."""
    groups = _groups(objects, ClusterSettings(), {group_id: (0, 0)}, whole=set())
    return next((name for name, group in groups.items() if group.ids), None)


def has_priorities(config_map: Manifest) -> bool:
    """Return whether a run can read priorities from a version of the priority expander's ConfigMap."""
    settings = ClusterSettings()
    settings.take(config_map.value, config_map.kind, config_map.api_version)
    return bool(_priorities(settings))


def group_limits(status: str) -> dict[str, Limits]:
    """Return each group's minimum and maximum from the status ConfigMap (YAML since version 1.30, text before)."""
    found: dict[str, Limits] = {}
    for entry in value.get("nodeGroups") or () if isinstance(value := _yaml(status), dict) else ():
        if isinstance(entry, dict) and isinstance(health := entry.get("health"), dict):
            least, most = health.get("minSize", 0), health.get("maxSize", 0)
            if isinstance(least, int) and isinstance(most, int):
                found[str(entry.get("name"))] = least, most
    text = r"Name: +(\S+)\s+Health: .*minSize=([0-9]{1,9}), maxSize=([0-9]{1,9})"
    return found or {name: (int(least), int(most)) for name, least, most in re.findall(text, status)}


def failing_groups(status: str) -> set[str]:
    """Return the groups that the status ConfigMap shows as unable to scale up."""
    found = set(re.findall(r"Name: +(\S+)\s+Health: .*\n(?:.*Last.*\n)*\s*ScaleUp: +(?:Backoff|Unhealthy)", status))
    for entry in entries(value, "nodeGroups") if isinstance(value := _yaml(status), dict) else ():
        if at(entry, "scaleUp").get("status") in ("Backoff", "Unhealthy"):
            found.add(str(entry.get("name")))
    return found


def status_with(limits: Mapping[str, Limits], failing: Collection[str], health: AutoscalerHealth) -> str:
    """Return a status with only what a run reads of it. The real one quotes the cloud's errors."""
    groups = []
    for name, (least, most) in limits.items():
        group = {"name": name, "health": {"minSize": least, "maxSize": most}}
        if name in failing:
            group["scaleUp"] = {"status": "Backoff"}
        groups.append(group)
    return json.dumps({**health.as_status(), "nodeGroups": groups})


def with_node_groups(
    spec: SimulationSpec,
    base: SimulationSpec,
    objects: list[Manifest],
    settings: ClusterSettings,
    *,
    may_select: bool,
    base_objects: Sequence[Manifest],
    keeps_timers: bool,
) -> tuple[SimulationSpec, list[Manifest], list[str]]:
    """Return the spec with the dump's Cluster Autoscaler and node groups, nodes that name their pool, and warnings.

    `base` and `base_objects` are without a candidate's changes. `may_select` says that no other node autoscaler is
    among the objects, and `keeps_timers` that the measured timers still hold. Raises FieldError.
    """
    flags = running_flags(objects)
    limits, dropped = _changed_limits(objects, base_objects, settings)
    own, edits = spec.supply.cluster_autoscaler, spec.group_edits or GroupEdits()
    is_fixed = own is None and not limits and flags is None
    if own is None:
        # Without an autoscaler, only the groups that are edited become pools.
        is_left_out = (
            (is_fixed and (not edits.groups or bool(edits.flags)))
            or "supply" in spec.model_fields_set
            or bool(base.node_pools)
        )
        if spec.group_edits is not None and (is_left_out or not may_select):
            raise FieldError("spec.groupEdits", "this run has no Cluster Autoscaler, so its node groups cannot change")
        if is_left_out:
            return spec, objects, []
        if not may_select:
            return (
                spec,
                objects,
                ["the cluster runs Karpenter and the Cluster Autoscaler: its node groups keep their size"],
            )
        own = ClusterAutoscalerSpec()
    check_new_flags(edits.flags, flags or {})
    check_flags_exist(edits.flags, objects)
    measured = spec.recording.measured if spec.recording and flags is None and keeps_timers else ()
    own = with_timers(own, {each.timing: each.value for each in measured})
    autoscaler, warnings = with_flags(own, {**flags_in_force(objects), **edits.flags})
    pools = {pool.name: pool for pool in spec.node_pools}
    groups = _groups(objects, settings, limits, whole=set(pools))
    priorities = _priorities(settings)
    members: dict[str, str] = {}
    outdated: set[str] = set()
    _check_edited_names(edits, groups)
    for name, group in groups.items():
        # Where limits are known, a group without any is not autoscaled. Nor is it beside hand-written pools.
        is_autoscaled = group.ids or name in pools or not (is_fixed or limits or base.node_pools)
        if is_autoscaled or name in edits.groups:
            pool = _pool(name, group, limits, priorities)
            if pool is None and name not in pools:
                warnings.append(f"node group {name} keeps its size: its nodes have no instance type label")
                continue
            nodes = [] if group.empty_zone else group.nodes
            is_dropped = bool(group.ids) and dropped.issuperset(group.ids)
            if pool is not None and (is_dropped or not is_autoscaled):
                pool = pool.model_copy(update={"min": len(nodes), "max": len(nodes)})
            edit = edits.groups.get(name, GroupEdit())
            pools[name] = edited(_overlaid(pool, pools.get(name)), edit)
            if edit.kubelet != GroupKubelet():
                outdated.update(node.name for node in nodes)
            if pool is not None:
                before = _overlaid(pool, next((given for given in base.node_pools if given.name == name), None))
                outdated |= outdated_members(before, pools[name], nodes)
                if buys_others(before, pools[name]):
                    pools[name] = with_provider_marks(pools[name], group.nodes[0])
            members |= {node.name: name for node in nodes}
    grouped_nodes = [node for group in groups.values() for node in group.nodes]
    for name, edit in edits.groups.items():
        if edit.add:
            pools[name] = added_pool(name, edit, grouped_nodes, _priority_of([name], priorities))
    warnings += _doubts(groups, limits, given={*edits.groups, *(pool.name for pool in spec.node_pools)}, pools=pools)
    objects = [_in_pool(manifest, members, outdated) for manifest in objects]
    if is_fixed:
        return spec.model_copy(update={"node_pools": tuple(pools.values())}), objects, warnings
    if flags is None and "supply" not in spec.model_fields_set:
        warnings.append(
            "the Cluster Autoscaler's Deployment is not in the snapshot, as on GKE and AKS: default flags are assumed"
            + field_advice("; set others in spec.supply.clusterAutoscaler")
        )
    update = {"supply": SupplySpec(cluster_autoscaler=autoscaler), "node_pools": tuple(pools.values())}
    return spec.model_copy(update=update), objects, warnings


def _check_edited_names(edits: GroupEdits, groups: Mapping[str, _Group]) -> None:
    """Raise FieldError unless the cluster has each group that is changed, and none that is added."""
    for name, edit in sorted(edits.groups.items()):
        if not edit.add and name not in groups:
            message = f"no node group {shown(name)} has a node at the start of the run{near(name, sorted(groups))}"
        elif edit.add and name in groups:
            message = f"the node group {name} cannot be added, because the cluster has it"
        elif edit.add and name != pool_name_of(name):
            message = f"{shown(name)} must be up to {_NAME_LENGTH} lower-case letters, digits and hyphens"
        else:
            continue
        raise FieldError("spec.groupEdits.groups", message)


def not_simulated(spec: SimulationSpec, objects: Sequence[Manifest], settings: ClusterSettings) -> Iterator[str]:
    """Yield a warning if the dump shows a node autoscaler and neither the file nor an object has selected one."""
    if "supply" in spec.model_fields_set:
        return
    nodes = (each for each in objects if each.kind == "Node" and each.dumped)
    if spec.node_pools and (running_flags(objects) is not None or _limits({}, settings)):
        yield (
            "the cluster runs the Cluster Autoscaler, but with spec.nodePools and without spec.supply no node "
            "autoscaler is simulated: set spec.supply.clusterAutoscaler, or spec.supply.none"
        )
    elif not spec.node_pools and any(KARPENTER_POOL_LABEL in labels_of_node(each) for each in nodes):
        yield (
            "the snapshot has Karpenter's nodes but no NodePool, so no node autoscaler is simulated: add the NodePools "
            "(`stowplan snapshot` reads them)" + field_advice(", or set spec.supply.none")
        )


def _in_pool(node: Manifest, members: Mapping[str, str], outdated: set[str]) -> Manifest:
    if node.kind != "Node" or node.name not in members:
        return node
    metadata = {"labels": {POOL_LABEL: members[node.name]}}
    if node.name in outdated:
        metadata["annotations"] = {OUTDATED: "true"}
    return replace(node, value=merged(node.value, {"metadata": metadata}))


def _yaml(text: str) -> Any:
    try:
        return next((document.value for document in read_yaml(text.encode(), "")), None)
    except InputError:
        return None


def _flagged_limits(flags: Mapping[str, str]) -> dict[str, Limits]:
    """Return the limits that --nodes flags state. Of two flags for one group the first counts, as on AWS."""
    flagged = re.findall(r"([0-9]{1,9}):([0-9]{1,9}):([^,]+)", flags.get("nodes", ""))
    limits: dict[str, Limits] = {}
    for least, most, name in flagged:
        limits.setdefault(name, (int(least), int(most)))
    return limits


def _changed_limits(
    objects: Sequence[Manifest], base_objects: Sequence[Manifest], settings: ClusterSettings
) -> tuple[dict[str, Limits], set[str]]:
    """Return the limits after a change of the flags, and the groups that the autoscaler no longer scales."""
    flags, base_flags = running_flags(objects), running_flags(base_objects) or {}
    if flags is None:
        return _limits({}, settings), set()
    old, new = _flagged_limits(base_flags), _flagged_limits(flags)
    # The status lists the groups as they were before the change.
    limits = _limits(base_flags, settings) | {name: bounds for name, bounds in new.items() if bounds != old.get(name)}
    dropped = old.keys() - new.keys()
    if dropped and may_discover_groups(objects):
        return limits, set()
    return limits, dropped


def _limits(flags: Mapping[str, str], settings: ClusterSettings) -> dict[str, Limits]:
    """Return the groups' limits from the status, or else from annotations. A flag wins, since a change may edit it."""
    found = _flagged_limits(flags)
    if in_force := group_limits(settings.data(AUTOSCALER_STATUS).get("status", "")):
        return {name: found.get(name, limits) for name, limits in in_force.items()}
    for kind, meta in settings.machine_groups:
        notes = at(meta, "annotations")
        least, most = (
            next((str(notes[key]) for key in notes if key.endswith(_SIZE.format(end))), "") for end in ("min", "max")
        )
        if least.isdecimal() and most.isdecimal() and not _deployment_of(meta):
            found[f"{kind}/{meta.get('namespace', 'default')}/{meta['name']}"] = int(least), int(most)
    return found


def _deployment_of(meta: Mapping[str, Any]) -> str:
    """Return the name of the MachineDeployment that owns a MachineSet, or "" if none does."""
    owners = meta.get("ownerReferences") or ()
    return next((str(each.get("name")) for each in owners if each.get("kind") == "MachineDeployment"), "")


def _groups(
    objects: Sequence[Manifest], settings: ClusterSettings, limits: Mapping[str, Limits], whole: set[str]
) -> dict[str, _Group]:
    """Return the groups by the name of their pool. A GKE pool is one group per zone, unless it is among `whole`."""
    deployments = {meta["name"]: _deployment_of(meta) for _, meta in settings.machine_groups}
    found: dict[tuple[str, str], _Group] = {}
    listed = {group_id.rpartition("/")[2].lower() for group_id in limits}
    for node in objects:
        labels = labels_of_node(node) if node.kind == "Node" else None
        if labels is None or not labels.keys().isdisjoint((POOL_LABEL, KARPENTER_POOL_LABEL, GROUP_LABEL)):
            continue
        notes = at(node.value, "metadata", "annotations")
        owner = notes.get(_OWNER) or _machine_set(str(notes.get(_MACHINE, "")), limits)
        in_id = listed.intersection(_groups_in_id(node))
        label = (
            group_of(labels) or deployments.get(owner) or owner or min(in_id or _in_labels(labels, listed), default="")
        )
        if label:
            is_split = service_of_group(labels).has_group_per_zone and pool_name_of(label) not in whole
            zone = labels.get(ZONE_LABEL, "") if is_split else ""
            members = found.setdefault((label, zone), _Group(label))
            members.nodes.append(node)
            members.provider_groups |= in_id
    for group_id in limits:
        # With pools "web" and "web-spot", eks-web-spot-1234 is the second.
        named = [group for group in found.values() if _is_named(group, group_id)]
        if named:
            name = group_id.rpartition("/")[2]
            max(named, key=lambda group: (group.label == name, len(group.label))).ids.append(group_id)
    _add_empty_zones(found, limits)
    zones = Counter(label for label, _ in found)
    groups: dict[str, _Group] = {}
    for (label, zone), group in sorted(found.items()):
        name = pool_name_of(f"{label[: _NAME_LENGTH - len(zone) - 1]}-{zone}" if zones[label] > 1 else label)
        groups[name if name not in groups else f"{name[: _NAME_LENGTH - 5]}-{len(groups)}"] = group
    return groups


def _groups_in_id(node: Manifest) -> list[str]:
    """Return the scale set or the instance group that a node's provider ID names, in lower case."""
    provider_id = str(at(node.value, "spec").get("providerID")).lower()
    instance_groups = re.findall(r"^gce://.*/([^/]+)-\w{4}$", provider_id)
    return [
        *re.findall(r"/virtualmachinescalesets/([^/]+)/", provider_id),
        *instance_groups,
        *(f"{name}-grp" for name in instance_groups),
    ]


def _machine_set(machine: str, limits: Mapping[str, Limits]) -> str:
    """Return the autoscaled MachineSet of an OpenShift Machine, whose name is generated from that of its set."""
    prefix = machine.rpartition("/")[2][:-5]
    names = (each.rpartition("/")[2] for each in limits) if prefix else ()
    return next((name for name in names if f"{name}-"[:58] == prefix), "")


def _add_empty_zones(found: dict[tuple[str, str], _Group], limits: Mapping[str, Limits]) -> None:
    """Add the zones in which a regional GKE pool has no node. The names of its groups differ by a hash."""
    parts = {each: match for each in limits if (match := _INSTANCE_GROUP.fullmatch(each))}
    matched = {each: key for key, group in found.items() for each in group.ids}
    for group_id, match in parts.items():
        siblings = [key for each, key in matched.items() if each in parts and parts[each]["pool"] == match["pool"]]
        # GKE shortens long names, so that two pools can have the same prefix.
        if group_id in matched or len({label for label, _ in siblings}) != 1:
            continue
        label, zone = siblings[0]
        like = found[label, zone]
        if zone:
            found.setdefault((label, match["zone"]), _Group(label, like.nodes, [group_id], match["zone"]))


def pool_name_of(label: str) -> str:
    """Return the name of the pool for a node group's label."""
    return re.sub(r"[^a-z0-9.]+", "-", label.lower())[:_NAME_LENGTH].strip("-.") or "group"


def _is_named(group: _Group, group_id: str) -> bool:
    name = group_id.rpartition("/")[2]
    if name.lower() in group.provider_groups:
        return True
    if name.endswith(("-grp", "-vmss")):
        # GKE and AKS name nodes after their instance group or scale set.
        return any(node.name.startswith(name.removesuffix("grp")) for node in group.nodes)
    label = re.escape(group.label)
    # EKS adds a UUID, Terraform a time stamp, eksctl its stack's name, kOps the cluster's, Cluster API a hash.
    return bool(
        re.fullmatch(rf"{label}(\..*)?|eks-{label}(-\w+){{1,5}}|eksctl-.*-nodegroup-{label}-\w+-\w+", name)
        or (group_id.startswith("Machine") and re.fullmatch(rf"{re.escape(name)}(-\w{{5,10}}){{1,2}}", group.label))
    )


def _priorities(settings: ClusterSettings) -> list[tuple[int, re.Pattern[str]]]:
    value = _yaml(settings.data(AUTOSCALER_PRIORITIES).get("priorities", ""))
    found = []
    for priority, patterns in value.items() if isinstance(value, dict) else ():
        for pattern in patterns if isinstance(patterns, list) and str(priority).isdecimal() else ():
            try:
                found.append((min(int(priority), 10**6), re.compile(str(pattern))))
            except re.error:
                continue
    return found


def _priority_of(ids: Sequence[str], priorities: Sequence[tuple[int, re.Pattern[str]]]) -> int:
    return max((rank for rank, pattern in priorities if any(map(pattern.search, ids))), default=0)


def _pool(
    name: str, group: _Group, limits: Mapping[str, Limits], priorities: Sequence[tuple[int, re.Pattern[str]]]
) -> NodePool | None:
    """Return a group's pool, whose new nodes are like most of its present ones, or None if they name no type."""
    offerings = Counter(offering_of(labels_of_node(node)) for node in group.nodes)
    kinds: dict[tuple[str, str], int] = defaultdict(int)
    for (instance_type, _, terms), count in sorted(offerings.items()):
        if instance_type:
            kinds[instance_type, terms] += count
    if not kinds:
        return None
    instance_type, terms = max(kinds, key=kinds.__getitem__)
    least = min(sum(limits[each][0] for each in group.ids), _MOST_NODES) if group.ids else 1
    most = min(max(sum(limits[each][1] for each in group.ids), least, 1), _MOST_NODES) if group.ids else None
    ids = group.ids or [group.label]
    pool = NodePool.model_validate(
        {
            "name": name,
            "instanceTypes": [instance_type],
            "capacityTypes": [terms],
            "min": least,
            "max": most,
            "priority": _priority_of(ids, priorities),
        }
    )
    if group.empty_zone:
        pool = completed(pool.model_copy(update={"zones": (group.empty_zone,)}), group.nodes, ())
    # The dumped nodes are its first nodes: even a group below its minimum starts as it is.
    return pool.model_copy(update={"taints": shared_taints(group.nodes), "initial": 0})


def shared_taints(nodes: Sequence[Manifest]) -> tuple[Taint, ...]:
    """Return the taints that all of these nodes have, and that a new node of their group would have."""
    first, *others = (
        [
            (each["key"], each.get("value") or "", each["effect"])
            for each in (node.value.get("spec") or {}).get("taints") or ()
        ]
        for node in nodes
    )
    return tuple(
        Taint(key=key, value=value, effect=effect)
        for key, value, effect in first
        if not _PASSING_TAINT.match(key) and all((key, value, effect) in each for each in others)
    )


def _overlaid(observed: NodePool | None, own: NodePool | None) -> NodePool:
    """Merge two pools field by field. What the Simulation sets takes precedence over what the dump shows."""
    if observed is None or own is None:
        found = observed or own
        assert found is not None
        return found
    pool = observed.model_copy(update={name: getattr(own, name) for name in own.model_fields_set})
    if "initial" not in own.model_fields_set and "min" in own.model_fields_set:
        pool = pool.model_copy(update={"initial": None})
    if pool.max is not None and pool.max < pool.min:
        update = {"max": pool.min} if "min" in own.model_fields_set else {"min": pool.max}
        pool = pool.model_copy(update=update)
    return pool


def empty_groups(manifests: Sequence[Manifest]) -> list[str]:
    """Return the cloud's names of the groups that the Cluster Autoscaler may scale, and that have no node."""
    settings = ClusterSettings()
    for manifest in manifests:
        settings.take(manifest.value, manifest.kind, manifest.api_version)
    limits = _limits(running_flags(manifests) or {}, settings)
    return _unmatched(_groups(manifests, settings, limits, whole=set()), limits)


def _in_labels(labels: Mapping[str, str], groups: set[str]) -> set[str]:
    """Return those of the groups that a label such as hcloud/node-group names."""
    return {value for key, value in labels.items() if value.lower() in groups and re.search("(?i)group|pool", key)}


def unmatched_groups(objects: Sequence[Manifest], written: Sequence[Manifest]) -> list[str]:
    """Return the autoscaled groups that no node names, if some worker node names no group at all."""
    for labels in (labels_of_node(node) for node in objects if node.kind == "Node"):
        if labels.keys().isdisjoint((POOL_LABEL, KARPENTER_POOL_LABEL, *_CONTROL_PLANE)) and not group_of(labels):
            return empty_groups(written)
    return []


def _unmatched(groups: Mapping[str, _Group], limits: Mapping[str, Limits]) -> list[str]:
    matched = {name for group in groups.values() for name in group.ids}
    return sorted(name.rpartition("/")[2] for name, (_, most) in limits.items() if name not in matched and most)


def _doubts(
    groups: Mapping[str, _Group], limits: Mapping[str, Limits], given: set[str], pools: Mapping[str, NodePool]
) -> Iterator[str]:
    assumed = [name for name, group in groups.items() if name in pools and name not in given and not group.ids]
    if assumed:
        yield (
            f"the snapshot has no limits for node groups {some_of(assumed)}: minimum 1 and no maximum are assumed. "
            "`stowplan snapshot` reads them" + field_advice(", or set min and max in spec.nodePools")
        )
    if empty := _unmatched(groups, limits):
        yield (
            f"node groups {some_of(empty)} have no node in the snapshot that names them, so they do not scale"
            + field_advice("; describe them in spec.nodePools")
        )
