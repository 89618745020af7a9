"""Remedies for a cluster that runs out of nodes."""

from __future__ import annotations

import math
import re
from typing import Final

from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.loading.checks.known import labels_of_node
from stowplan_autoscaling.loading.checks.pool_use import pod_of
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, template_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, ON_DEMAND
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .remedy import ANY, REASON, Problem, Remedy, Rows, Setting, as_value, in_drills

_MOST_NODES: Final = 200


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
            requests = pod_requests(pod_of({}, at(template_of(workload), "spec")), use_status=False, pod_level=True)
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
    text = "add 1 node" if count == 1 else f"add {count} nodes"
    if count > 1 and len(models) > 1:
        text += ", evenly over the zones"
    added = [_copy(models[number % len(models)], f"spare-{len(nodes) + number}") for number in range(count)]
    return Remedy(added=added, text=text)


def _allocatable(node: Manifest, resource: str) -> int:
    status = at(node.value, "status")
    return parse_quantity((at(status, "allocatable") or at(status, "capacity")).get(resource, 0))


def _copy(node: Manifest, name: str) -> Object:
    status = {part: at(node.value, "status", part) for part in ("capacity", "allocatable")}
    metadata = {"name": name, "labels": {**labels_of_node(node), HOSTNAME_LABEL: name}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status}


def _double_limits(problem: Problem) -> Remedy:
    settings, specs = [], {}
    for pool in problem.origins.loaded.pools:
        if pool.name != problem.evidence.get("pool", pool.name):
            continue
        manifest = problem.origins.objects.get(pool.origin)
        if manifest is not None and (limits := at(manifest.value, "spec", "limits")):
            settings.append(Setting(pool.origin, "spec.limits", as_value(_doubled(limits))))
        elif not pool.origin and (pool.spec.limits or pool.spec.max):
            spec: Object = {"instanceTypes": list(pool.spec.instance_types), "limits": _doubled(dict(pool.spec.limits))}
            if pool.spec.max:
                spec["max"] = 2 * pool.spec.max
            specs[pool.name] = spec
    return Remedy(
        settings=settings, spec={"nodePools": specs} if specs else {}, text="double the limits of the node pools"
    )


def _raise_limit(problem: Problem) -> Remedy:
    """Double the limits of the one pool that binds, if they are those of an object."""
    return Remedy(settings=_double_limits(problem).settings) if "pool" in problem.evidence else Remedy()


def _doubled(limits: Object) -> dict[str, str]:
    """Return twice each limit, in its own unit if it is a whole number of them."""
    doubled = {}
    for name, limit in limits.items():
        whole = re.fullmatch(r"([0-9]+)([A-Za-z]*)", str(limit))
        doubled[name] = f"{2 * int(whole[1])}{whole[2]}" if whole else str(2 * parse_quantity(limit) // NANOS)
    return doubled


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


ROWS: Final[Rows] = {
    (ANY, "no-room"): in_drills(_add_nodes),
    (ANY, "pool-limit"): in_drills(_double_limits),
    (REASON, "pool-limit"): _raise_limit,
    (ANY, "spot-only"): in_drills(_allow_on_demand),
}
