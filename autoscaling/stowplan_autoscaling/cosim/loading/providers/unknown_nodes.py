"""Find the workloads for which the real cluster may launch nodes that no simulated pool has."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import FARGATE
from stowplan_autoscaling.inputs.ecosystem.provisioners import provisioner_of
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL

from .possible_nodes import PossibleNodes, fits_fargate


def absent_nodes(objects: Sequence[Manifest]) -> dict[str, list[Manifest]]:
    """Return the pods of a dump by their node, for the nodes that the dump lacks."""
    nodes = {node.name for node in objects if node.kind == "Node"}
    absent: dict[str, list[Manifest]] = {}
    for pod in objects:
        node = at(pod.value, "spec").get("nodeName") if pod.kind == "Pod" and pod.dumped else None
        if node and node not in nodes:
            absent.setdefault(node, []).append(pod)
    return absent


def absent_node_gaps(objects: Sequence[Manifest]) -> Iterator[Gap]:
    """Yield one gap that names these nodes. It blocks a change only if their workloads then lack a node."""
    if absent := absent_nodes(objects):
        owners = Owners(objects)
        workloads = sorted({owners.top(pod) for pods in absent.values() for pod in pods})
        nodes = some_of([f"Node {name}" for name in sorted(absent)], 2)
        yield new_gap("node-missing", f"the snapshot lacks {nodes}, whose pods stay as they are", workloads=workloads)


def unknown_node_gaps(objects: Sequence[Manifest], *, has_pools: bool) -> Iterator[Gap]:
    """Yield a gap for each source of such nodes. It blocks a change only if pods then lack a node.

    `has_pools` says whether the simulation describes the pools of Karpenter's nodes.
    """
    nodes = {node.name: labels_of_node(node) for node in objects if node.kind == "Node" and node.dumped}
    provisioners = sorted(set(map(provisioner_of, nodes.values())) - {""})
    if not has_pools and any(KARPENTER_POOL_LABEL in labels for labels in nodes.values()):
        provisioners.append("Karpenter, whose NodePools the snapshot lacks,")
    fargate = {name for name, labels in nodes.items() if FARGATE in labels.items()}
    if not provisioners and not fargate:
        return
    possible = PossibleNodes(objects)
    templates = (found for found in objects if found.template and not found.owner and found.kind != "DaemonSet")
    workloads = list(filter(possible.may_take, templates))
    if provisioners and workloads:
        reason = f"{provisioners[0]} creates nodes for Pending pods, which is not simulated"
        yield new_gap("nodes-on-demand", reason, workloads=sorted(set(map(workload_of, workloads))))
    if candidates := _may_use_fargate(list(filter(fits_fargate, workloads)), objects, fargate):
        reason = "Fargate creates a node for each new pod that one of its profiles selects, which is not simulated"
        yield new_gap("nodes-on-demand", reason, workloads=candidates)


def _may_use_fargate(workloads: Sequence[Manifest], objects: Sequence[Manifest], fargate: set[str]) -> list[str]:
    """Return the workloads that run on Fargate, and those without a pod in a namespace where others do.

    Fargate's profiles select by namespace and labels, and are not objects of the cluster.
    """
    owners = Owners(objects)
    namespaces, on_machines = set(), set()
    for pod in objects:
        node = at(pod.value, "spec").get("nodeName") if pod.kind == "Pod" else None
        if node in fargate:
            namespaces.add(pod.namespace)
        elif node:
            on_machines.add(owners.top(pod))
    return sorted({workload_of(workload) for workload in workloads if workload.namespace in namespaces} - on_machines)
