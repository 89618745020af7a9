"""Find the workloads that a move from node groups to Karpenter concerns."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, dig, entries
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import pool_name_of
from stowplan_autoscaling.cosim.loading.pools.flag_checksums import node_autoscaler_in
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.demand.contention.containers import DEFAULT_CONTAINER, main_container
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.option_terms import MIGRATED_SNAPSHOT
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, POOL_LABEL
from stowplan_scheduler.quantity import parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

POOLS_FILE: Final = "nodepools.yaml"
CLASSES_FILE: Final = "nodeclasses.yaml"
KEPT_GROUP: Final = "stowplan.io/kept-group"
"""After a move, the nodes of a group that no NodePool replaces have this annotation, with the group's name."""
BARE_IN_GROUP: Final = "stowplan.io/bare-pod-in-group"
"""The template of recorded pods for which `is_at_risk` holds has this annotation, with the group that they ran in."""


class MovedWorkload(NamedTuple):
    """A workload as it is after the move, and its pods that had a node before."""

    manifest: Manifest
    pods: Sequence[Manifest]


def is_migration(loaded: LoadedSimulation) -> bool:
    """Return whether `--migrate` wrote a candidate."""
    return loaded.spec.cluster.snapshot == MIGRATED_SNAPSHOT


def moved_group(labels: Mapping[str, str]) -> str:
    """Return the name of a node's group, or "" if the move leaves the node alone."""
    if KARPENTER_POOL_LABEL in labels or "node-role.kubernetes.io/control-plane" in labels:
        return ""
    label = group_of(labels) or labels.get(POOL_LABEL, "")
    return label and pool_name_of(label)


def kept_nodes(after: Sequence[Manifest]) -> dict[str, str]:
    """Return the group of each node that stays, because no NodePool accepts any pod of that group."""
    annotations = {node.name: at(node.value, "metadata", "annotations") for node in after if node.kind == "Node"}
    return {name: own[KEPT_GROUP] for name, own in annotations.items() if KEPT_GROUP in own}


def is_at_risk(bare_pod: Mapping[str, Any]) -> bool:
    """Return whether Karpenter would evict a pod without an owner, although the Cluster Autoscaler would not."""
    annotations = at(bare_pod, "metadata", "annotations")
    return annotations.get(SAFE_TO_EVICT) != "true" and annotations.get(DO_NOT_DISRUPT) != "true"


def bare_pods(objects: Sequence[Manifest], recorded: Iterable[tuple[str, Mapping[str, Any]]]) -> dict[str, set[str]]:
    """Return the names of each node group's pods that have no owner and are at risk.

    `recorded` has the workload and the pod of each template of the history. They count for groups that run none now.
    """
    groups = _groups_of_nodes(objects)
    present: dict[str, set[str]] = defaultdict(set)
    for pod in objects:
        is_bare = pod.kind == "Pod" and not pod.controller and not _has_ended(pod)
        if is_bare and is_at_risk(pod.value) and (group := groups.get(dig(pod.value, "spec", "nodeName"))):
            present[group].add(pod.ref.path)
    past: dict[str, set[str]] = defaultdict(set)
    for workload, template in recorded:
        if group := dig(template, "metadata", "annotations", BARE_IN_GROUP):
            past[group].add(Key.parse(workload).path)
    return {**past, **present}


def groups_of_pods(objects: Sequence[Manifest], pods: Iterable[Manifest]) -> set[str]:
    """Return the node groups in which some pods run."""
    groups = _groups_of_nodes(objects)
    return {group for pod in pods if (group := groups.get(pod.value["spec"]["nodeName"]))}


def to_replace(groups: Sequence[str]) -> str:
    """Return the step for node groups that the user's NodePools do not replace."""
    names = some_of(groups)
    return f"add a NodePool that replaces node group {names}, with its labels, taints and hardware, and plan again"


def _groups_of_nodes(objects: Sequence[Manifest]) -> dict[str, str]:
    return {node.name: moved_group(labels_of_node(node)) for node in objects if node.kind == "Node"}


def moved_workloads(before: Sequence[Manifest], after: Sequence[Manifest]) -> Iterator[MovedWorkload]:
    """Yield the workloads for which Karpenter will buy nodes: those with pods in a node group, or without pods."""
    nodes = {node.name for node in before if node.kind == "Node" and moved_group(labels_of_node(node))}
    nodes -= kept_nodes(after).keys()
    old, new = Owners(before), Owners(after)
    pods: dict[str, list[Manifest]] = defaultdict(list)
    for pod in before:
        if pod.kind == "Pod" and dig(pod.value, "spec", "nodeName"):
            pods[old.top(pod)].append(pod)
    for workload in after:
        if not workload.template or new.top(workload) != workload.described or _has_ended(workload):
            continue
        if workload.kind == "DaemonSet" or workload.controller.get("kind") in {"DaemonSet", "Node"}:
            continue
        own = pods[workload.described]
        runs_elsewhere = bool(own) and nodes.isdisjoint(pod.value["spec"]["nodeName"] for pod in own)
        if not runs_elsewhere and not node_autoscaler_in({**workload.value, "kind": workload.kind}):
            yield MovedWorkload(workload, own)


def without_memory_request(before: Sequence[Manifest], after: Sequence[Manifest]) -> Iterator[Manifest]:
    """Yield the moved workloads outside kube-system whose main container gets no memory from Karpenter."""
    exempt = {"kube-system"}
    for limit_range in (manifest for manifest in after if manifest.kind == "LimitRange"):
        for limits in entries(at(limit_range.value, "spec"), "limits"):
            if dig(limits, "defaultRequest", "memory") or dig(limits, "default", "memory"):
                exempt.add(limit_range.namespace)
    for workload, pods in moved_workloads(before, after):
        spec, main = workload.pod_spec, _main_of(workload.template)
        # A VPA or a webhook may give requests to the pods.
        running = (container for pod in pods for container in entries(pod.value["spec"], "containers"))
        parts = [spec, *(own for own in (*entries(spec, "containers"), *running) if own.get("name") == main)]
        if workload.namespace not in exempt and not any(map(_requests_memory, parts)):
            yield workload


def _main_of(template: Mapping[str, Any]) -> str:
    """Return the name of the main container of a pod template, which may not have been checked yet."""
    names = [{"name": str(container.get("name"))} for container in entries(at(template, "spec"), "containers")]
    default = dig(template, "metadata", "annotations", DEFAULT_CONTAINER)
    return main_container(pod_of({}, {"containers": names}), str(default))


def _requests_memory(container: Mapping[str, Any]) -> bool:
    requests = at(container, "resources", "limits") | at(container, "resources", "requests")
    return parse_quantity(requests.get("memory") or 0) > 0


def _has_ended(workload: Manifest) -> bool:
    status = at(workload.value, "status")
    states = {condition.get("type") for condition in entries(status, "conditions") if condition.get("status") == "True"}
    return not {status.get("phase"), *states}.isdisjoint({"Succeeded", "Complete", "Failed"})
