"""Causes for which a pod finds no room: on the nodes, or within the limits of a pool."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Setting,
    Values,
    in_drills,
    on_objects,
    on_pods,
)
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import pool_name_of
from stowplan_autoscaling.cosim.loading.pools.group_edits import edit_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, AUTOSCALER_NAME, GROUP, is_fixed_group
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, ON_DEMAND
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, format_quantity, parse_quantity
from stowplan_scheduler.resources import pod_requests

from . import needs
from .cause import Cause, Fix, Next
from .constraint import Cap, Constraint, Shortfall
from .traits import Trait

_MOST_NODES: Final = 200
_SHARES: Final = (0.9, 0.75, 0.6, 0.45, 0.3, 0.2, 0.1)
"""A pod that is larger than every node is tried with these shares of the largest."""
_FACTORS: Final = (2, 4, 10)
_CRITICAL: Final = "system-cluster-critical"


def old_pod_first(problem: Problem) -> Remedy:
    """Let a rollout do without a surge pod, if only that one is Pending and another replica serves meanwhile."""
    found = Constraint.of(problem.evidence)

    def strategy(_: Problem, workload: Manifest) -> Values:
        if found.waited or min(found.running, workload.replicas) < 2:
            return {}
        return {"spec.strategy.rollingUpdate.maxSurge": "0", "spec.strategy.rollingUpdate.maxUnavailable": "1"}

    return on_objects(["Deployment"], strategy, "let an old pod go first, with maxSurge: 0 and maxUnavailable: 1")(
        problem
    )


def _smaller_request(share: float, problem: Problem) -> Remedy:
    """Lower the largest request of a container, so that the pod takes a share of the largest node."""
    found = Shortfall.of(problem.evidence)
    if found.resource not in {"cpu", "memory", "ephemeral-storage"}:
        return Remedy()

    def request_of(container: Object) -> int:
        amounts = at(container, "resources", "limits") | at(container, "resources", "requests")
        return parse_quantity(amounts.get(found.resource) or 0)

    def lowered(_: Problem, pod: Object) -> Values:
        containers = {
            f"{field}[{container['name']}]": request_of(container)
            for field in ("containers", "initContainers")
            for container in entries(pod, field)
        }
        path = max(containers, key=containers.__getitem__)
        amount = containers[path] - parse_quantity(found.asked) + int(share * parse_quantity(found.room))
        amount -= amount % parse_quantity("100m" if found.resource == "cpu" else "128Mi")
        return {f"{path}.resources.requests.{found.resource}": quantity(found.resource, amount)} if amount > 0 else {}

    # The next rollout needs room for its surge pod.
    return Remedy(settings=on_pods(lowered)(problem).settings, spare_pods=1, caveat="if it can do with that")


def quantity(resource: str, nanos: int) -> str:
    """Return an amount of a resource, or of a quota's key such as requests.cpu, as a manifest would have it."""
    name = resource.removeprefix("requests.").removeprefix("limits.")
    text = format_quantity(name, nanos // (NANOS // 1000 if name == "cpu" else NANOS))
    # Bytes are rounded for readers, and a quota must not be too low by that.
    return (
        f"{math.ceil(nanos / NANOS / 2**20)}Mi"
        if text.endswith("i") and ("." in text or parse_quantity(text) != nanos)
        else text
    )


def _larger_group(nodes: int, problem: Problem) -> Remedy:
    """Add nodes to a group that no autoscaler scales."""
    found = Constraint.of(problem.evidence)
    name, nodes = f"{GROUP} {pool_name_of(found.pool)}", max(nodes, found.more_nodes)
    group = problem.origins.group_objects.get(name)
    if problem.drill or group is None or not is_fixed_group(group):
        return Remedy()
    size = group["spec"]["min"]
    return Remedy(
        settings=[Setting(name, "size", str(size + nodes))], text=f"grow {name} from {size} to {size + nodes} nodes"
    )


def _add_nodes(problem: Problem) -> Remedy:
    """Copy the largest node of each zone until the missing pods fit, also without one of the zones."""
    loaded = problem.origins.loaded
    nodes = [node for node in loaded.of("Node") if not at(node.value, "spec").get("taints")]
    missing = {name: problem.shortages[name].missing for name in problem.names}
    if loaded.pools or not nodes or not all(missing.values()):
        return Remedy()
    nodes.sort(key=lambda node: _allocatable(node, "cpu"))
    models = list({labels_of_node(node).get(ZONE_LABEL): node for node in nodes}.values())
    needed = 0.0
    for workload in loaded.objects:
        if workload.described in missing:
            requests = pod_requests(pod_of({}, workload.pod_spec), use_status=False, pod_level=True)
            fitting = min(
                _allocatable(node, name) // max(requests.get(name, 0), 1)
                for node in models
                for name in ("cpu", "memory")
            )
            needed += missing[workload.described] / fitting if fitting else math.inf
    if needed > _MOST_NODES:
        return Remedy()
    count = math.ceil(needed)
    if problem.drill == "zone":
        count = math.ceil(count / max(len(models) - 1, 1)) * len(models)
    added = [_copy(models[number % len(models)], f"spare-{len(nodes) + number}") for number in range(count)]
    return Remedy(added=added, text=add_nodes_text(added))


def add_nodes_text(nodes: Sequence[Object]) -> str:
    """Return the advice to add these nodes."""
    if len(nodes) == 1:
        return "add 1 node"
    zones = Counter(node["metadata"]["labels"].get(ZONE_LABEL) for node in nodes)
    is_even = len(zones) > 1 and max(zones.values()) - min(zones.values()) <= 1
    return f"add {len(nodes)} nodes, evenly over the zones" if is_even else f"add {len(nodes)} nodes"


def _allocatable(node: Manifest, resource: str) -> int:
    status = at(node.value, "status")
    return parse_quantity((at(status, "allocatable") or at(status, "capacity")).get(resource, 0))


def _copy(node: Manifest, name: str) -> Object:
    status = {part: at(node.value, "status", part) for part in ("capacity", "allocatable")}
    metadata = {"name": name, "labels": {**labels_of_node(node), HOSTNAME_LABEL: name}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status}


def _higher_limits(factor: int, problem: Problem) -> Remedy:
    """Multiply the limits of the pool that binds. A drill that does not know which one does takes all."""
    origins, binding = problem.origins, Constraint.of(problem.evidence).pool
    settings, specs, groups = [], {}, origins.node_groups
    for pool in origins.loaded.pools:
        # The zones of a GKE pool have their bounds in common.
        if groups.get(pool.name, pool.name) != groups.get(binding, binding) and (binding or not problem.drill):
            continue
        manifest = origins.objects.get(pool.origin)
        if manifest is not None and (limits := at(manifest.value, "spec", "limits")):
            for resource, amount in _multiplied(limits, factor).items():
                settings.append(Setting(pool.origin, "spec.limits." + resource.replace(".", r"\."), amount))
            continue
        if pool.spec.max and pool.name in groups:
            settings.append(Setting(f"{GROUP} {groups[pool.name]}", "max", str(factor * pool.spec.max)))
        if problem.drill and not pool.origin and (pool.spec.limits or pool.spec.max):
            spec: Object = {
                "instanceTypes": list(pool.spec.instance_types),
                "limits": _multiplied(pool.spec.limits, factor),
            }
            if pool.spec.max:
                spec["max"] = factor * pool.spec.max
            specs[pool.name] = spec
    # The pools of a Simulation's spec have no settings that could word the edit.
    text = "" if settings else ", and ".join(map(_new_limits, specs.items()))
    return Remedy(settings=list(dict.fromkeys(settings)), spec=_limits_patch(specs, problem), text=text)


def _limits_patch(pools: Mapping[str, Object], problem: Problem) -> Object:
    """Return new limits as a patch of the spec. A maximum in spec.groupEdits would override that of the pool."""
    spec = problem.origins.loaded.spec
    edited = {name: {"max": pool["max"]} for name, pool in pools.items() if edit_of(name, spec).max and "max" in pool}
    others = {name: pool for name, pool in pools.items() if name not in edited}
    return ({"nodePools": others} if others else {}) | ({"groupEdits": {"groups": edited}} if edited else {})


def _new_limits(pool: tuple[str, Object]) -> str:
    name, spec = pool
    limits = {**spec["limits"], **({"max": spec["max"]} if "max" in spec else {})}
    return f"give node pool {name} " + " and ".join(f"{key}: {value}" for key, value in limits.items())


def _higher_total(factor: int, problem: Problem) -> Remedy:
    """Multiply the Cluster Autoscaler's limit for the whole cluster, if that binds. Its minimum stays."""
    found, today = Cap.of(problem.evidence), problem.origins.loaded.spec.supply.cluster_autoscaler
    if not found.by or today is None or not problem.origins.node_groups:
        return Remedy()
    most = factor * int(found.room)
    least, colon, _ = str(today.flags.get(found.by, "")).rpartition(":")
    setting = Setting(f"{AUTOSCALER} {AUTOSCALER_NAME}", found.by, f"{least}{colon}{most}")
    return Remedy(settings=[setting], totals={found.by: most})


def _multiplied(limits: Mapping[str, str], factor: int) -> dict[str, str]:
    """Return a multiple of each limit, in its own unit if it is a whole number of them."""
    multiples = {}
    for name, limit in limits.items():
        whole = re.fullmatch(r"([0-9]+)([A-Za-z]*)", str(limit))
        multiples[name] = (
            f"{factor * int(whole[1])}{whole[2]}" if whole else str(factor * parse_quantity(limit) // NANOS)
        )
    return multiples


def _allow_on_demand(problem: Problem) -> Remedy:
    loaded = problem.origins.loaded
    if loaded.spec.supply.karpenter is None:
        return Remedy()
    pools = [pool for pool in loaded.pools if ON_DEMAND not in pool.spec.capacity_types]
    settings, specs = [], {}
    for pool in pools:
        types = [*pool.spec.capacity_types, ON_DEMAND]
        if pool.origin:
            settings.append(Setting(pool.origin, "capacityType", "+".join(types)))
        else:
            specs[pool.name] = {"instanceTypes": list(pool.spec.instance_types), "capacityTypes": types}
    text = f"add on-demand to the capacity types of NodePool {', '.join(pool.name for pool in pools)}"
    return Remedy(settings=settings, spec={"nodePools": specs} if specs else {}, text=text)


def _critical_priority(problem: Problem) -> Remedy:
    """Let the node autoscaler preempt other pods, since only it can make room for itself."""
    workload = problem.origins.written(str(problem.evidence.get("detail")))
    if workload is None:
        return Remedy()
    setting = Setting(workload.described, "spec.template.spec.priorityClassName", _CRITICAL)
    return Remedy(settings=[setting], text=f"give {workload.described} the priorityClassName {_CRITICAL}")


GROW_GROUP: Final = [partial(_larger_group, nodes) for nodes in range(1, 21)]
NO_PREEMPTION: Final = Next("give the new pods a PriorityClass with preemptionPolicy: Never")
ADD_NODE: Final = Fix("grow a node group of fixed size", *GROW_GROUP, is_tried=True)
_SMALLER: Final = [partial(_smaller_request, share) for share in _SHARES]
_MORE_NODES: Final = "the Pending pods would fit on {more_nodes:more node}"
_REPLICATE: Final = "replicate the data to another node and zone"

RAISE_LIMIT: Final = Fix(
    "raise the {bound}",
    *(partial(higher, factor) for higher in (_higher_total, _higher_limits) for factor in _FACTORS),
    is_tried=True,
)

REASONS: Final = {
    "scale-up-fails": Cause(
        "the scale-ups of node group {pool} fail, as the Cluster Autoscaler's status shows",
        Next("read the provider's error", "kubectl get configmap -n kube-system cluster-autoscaler-status -o yaml"),
    ),
    "launches-nothing": Cause("only a new node of {pool} could help, and {said}"),
    "no-room": Cause(
        "a pod requests {asked} {resource}, and even the best node that it could use has {room} free",
        Fix(
            "make room for the pods",
            old_pod_first,
            *GROW_GROUP,
            is_tried=True,
        ),
        if_known=("the nodes with room cannot attach its volume {claims}", _MORE_NODES),
        shortage="no-room",
        traits=Trait.NEEDS_MORE_NODES,
    ),
    "nodes-full": Cause(
        ("its nodes were full", "up to {waited:pod} found no node with {asked} {resource} free"),
        ADD_NODE,
        if_known=(_MORE_NODES,),
        shortage="no-room",
        traits=Trait.NEEDS_MORE_NODES,
    ),
    "too-large": Cause(
        "a pod requests {asked} {resource}, and the largest node that it could use has {room}",
        Fix(
            "lower the request",
            *_SMALLER,
            is_tried=True,
        ),
        shortage="no-room",
    ),
    "no-type-fits": Cause(
        "no type of NodePool {pool} holds a pod{said: (%)}",
        Fix("lower the request", *_SMALLER, is_tried=True),
    ),
    "no-resource": Cause(
        "a pod requests {asked} {resource}, and no node that it could use has any",
        shortage="no-room",
    ),
    "daemon-no-room": Cause(
        ("its pods do not fit on their nodes ({said})", "with their priority of {priority} they cannot preempt enough"),
        "give the DaemonSet a PriorityClass above that of the other pods, since more nodes do not help a DaemonSet",
    ),
    "max-pods": Cause(
        "the nodes with room have reached their limit of {said} pods (maxPods)",
        ADD_NODE,
        shortage="max-pods",
        traits=Trait.NEEDS_MORE_NODES,
    ),
    "preempted": Cause("{by} had preempted its pods"),
    "pool-limit": Cause("the node autoscaler has reached the {bound}", RAISE_LIMIT, shortage="pool-limit"),
    "volume-lost": Cause("no other node can attach the volume of {claims}", _REPLICATE),
    "min-values": Cause(
        "Karpenter launches no node, because fewer instance types fit the pods than minValues asks for",
        traits=Trait.POOL_RULE,
    ),
    "gpu-slices": Cause(
        "Karpenter launches no node, because it knows only the physical GPUs and not their slices",
        "state the slices in the capacity of a NodeOverlay",
        traits=Trait.POOL_RULE,
    ),
    "out-of-stock": Cause("the provider had {said}"),
    "no-node": Cause("the node autoscaler adds no node: {said}"),
    "node-launch": Cause("new pods waited {delay:duration} for a node"),
    "scheduling-gate": Cause(
        "its pods have the scheduling gate {said}", Next("check the controller that should remove the gate")
    ),
    "no-scheduler": Cause("no scheduler is named {said}", Next("check that schedulerName names a scheduler that runs")),
    "native-gang": Cause(
        "kube-scheduler places the pods of PodGroup {said} as a group, which is not simulated",
        Next("check that the nodes have room for the group's minCount at once"),
    ),
    "filter": Cause("{by} rejects every node with room: {said}"),
}

_ADD_NODES_IN_DRILLS: Final = Fix("add nodes", in_drills(_add_nodes))
SHORTAGES: Final = {
    "preempted": Cause(
        "the pods were preempted{detail: by %}",
        _ADD_NODES_IN_DRILLS,
        traits=Trait.LACKS_CAPACITY | Trait.FIXED_ON_NODES,
    ),
    "no-room": Cause(
        "no node has room{detail: (%)}",
        _ADD_NODES_IN_DRILLS,
        traits=Trait.LACKS_CAPACITY | Trait.NEEDS_MORE_NODES | Trait.NEEDS_ANY_NODE | Trait.FIXED_ON_NODES,
    ),
    "no-node": Cause(
        "no node takes the pods{detail: (%)}",
        Fix("", for_need=needs.instead_of_node),
        traits=Trait.LACKS_CAPACITY | Trait.NEEDS_ANY_NODE | Trait.HAS_RULE,
    ),
    "constraints": Cause(
        "topology spread constraints or pod affinity rule out the nodes that are left{detail: (%)}",
        traits=Trait.OWN_DESIGN | Trait.HAS_RULE,
    ),
    "max-pods": Cause("the nodes have no pod slots or IPs left", traits=Trait.LACKS_CAPACITY | Trait.NEEDS_MORE_NODES),
    "volume": Cause(
        "the volume of each is tied to a node or zone",
        Fix(_REPLICATE, for_need=needs.instead_of_replication),
        traits=Trait.OWN_DESIGN,
    ),
    "pool-limit": Cause(
        "the node pool is at its limit{detail: (%)}",
        RAISE_LIMIT,
        traits=Trait.LACKS_CAPACITY | Trait.NEEDS_MORE_NODES | Trait.FIXED_ON_NODES,
    ),
    "spot-only": Cause(
        "they or their node pools allow nothing but spot",
        Fix(
            "let a node pool buy on-demand instances, and do not require spot in the pods' node selection",
            _allow_on_demand,
        ),
        traits=Trait.FIXED_ON_NODES,
    ),
    "pod-ips": Cause("no pod IPs are left", "add an address range for pods"),
    "webhook-down": Cause(
        "a webhook with failurePolicy: Fail has no ready pod and refuses all new ones{detail: (%)}",
        "exempt the webhook's own namespace in its namespaceSelector, and spread its replicas over zones",
    ),
    "autoscaler-down": Cause(
        "the node autoscaler has no ready pod{detail: (%)}, so no node is launched",
        "give the node autoscaler nodes in at least two zones that do not depend on it, and spread it over them",
    ),
    "autoscaler-no-room": Cause(
        "the node autoscaler finds no room for its own pod{detail: (%)}, so no node is launched",
        Fix(f"give the node autoscaler the priorityClassName {_CRITICAL}", _critical_priority),
        traits=Trait.FIXED_ON_NODES,
    ),
    "scheduler-down": Cause(
        "their scheduler has no ready pod{detail: (%)}",
        "run 2 replicas of the scheduler in different zones, and let kube-scheduler place them",
    ),
    "no-node-left": Cause(
        "all nodes are lost, so Kubernetes evicts nothing", "run nodes in several zones", traits=Trait.UNTIL_EVICTED
    ),
}

LOSSES: Final = {
    "node": Cause(
        fix=Fix("grow a node group of fixed size", partial(_larger_group, 1)),
        title="losing the largest node{place: (%)} would leave {pods:pod} or more Pending",
    ),
    "zone": Cause(title="losing zone {place} would leave {pods:pod} or more Pending"),
}
