"""This module writes the migration to Karpenter: a NodePool for each node group, and the cluster without the groups.

The candidate begins after the move. Two nodes of a group stay to run Karpenter, and the pods of all others are
Pending, so that Karpenter launches their nodes before the run begins.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.ecosystem.clouds import group_labels, group_of
from stowplan_autoscaling.fitting.output import DATA
from stowplan_autoscaling.fitting.snapshot import Object, controller_key, dig, key_of
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.loading.components import workloads_running
from stowplan_autoscaling.loading.dumps.rebuilding import replicas_of
from stowplan_autoscaling.loading.known import labels_of_node
from stowplan_autoscaling.loading.owners import at, entries, is_selected_by, owner_of, template_of
from stowplan_autoscaling.loading.pools.autoscaler_groups import pool_name_of
from stowplan_autoscaling.loading.pools.karpenter_flags import is_karpenter
from stowplan_autoscaling.loading.pools.members import offering_of
from stowplan_autoscaling.loading.pools.sample_nodes import SAMPLE
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.supply.pools import (
    HOSTNAME_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    OS_LABEL,
    POOL_LABEL,
    SPOT,
)
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .pools import MigratedPool, lost_selectors

if TYPE_CHECKING:
    from stowplan_autoscaling.fitting.output import Output
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest

POOLS_FILE: Final = "nodepools.yaml"
CLASSES_FILE: Final = "nodeclasses.yaml"
CLUSTER_FILE: Final = "migrated.json"

_CONTROLLER: Final = {"cpu": "1", "memory": "1Gi"}
"""Each of Karpenter's two replicas has these requests, as in its installation guide."""
_ONLY_ADD_ONS: Final = "CriticalAddonsOnly"


def migrated(
    objects: Sequence[Object], loaded: LoadedSimulation, proposed: Sequence[Object], out: Output
) -> tuple[list[Object], dict[str, Any]]:
    """Return the cluster after the move, and the candidate's fields. Raises InputError if there is no node group.

    The run begins with `objects`. `loaded` is the snapshot, and `proposed` has the objects given with -f.
    """
    groups: dict[str, list[Manifest]] = defaultdict(list)
    for node in loaded.of("Node"):
        if name := _group_of(labels_of_node(node)):
            groups[name].append(node)
    if not groups:
        label = group_labels()[0]
        raise InputError("--migrate", "", "", f"no node is in a node group: none has a label such as {label}")
    names = {node.name for nodes in groups.values() for node in nodes}
    nodes = [each for each in objects if each["kind"] == "Node"]
    nodes = [each for each in nodes if key_of(each).name in names or _group_of(at(each, "metadata", "labels"))]
    hosts = [key_of(each).name for each in _hosts(nodes)]
    retired = {key_of(each).name for each in nodes} - set(hosts)
    after = [
        _unbound(each) if each["kind"] == "Pod" and dig(each, "spec", "nodeName") in {*retired, *hosts} else each
        for each in objects
        if not _goes_with(each, retired)
    ]
    if not workloads_running(loaded, is_karpenter) and all(each.kind != "NodeClaim" for each in loaded.pool_objects):
        after += _karpenter(_hosts(nodes))
    pod_specs, taken = _pod_specs(loaded, proposed), {each.name for each in loaded.pool_objects}
    pools = [
        MigratedPool(f"{name}-group" if name in taken else name, members, pod_specs)
        for name, members in sorted(groups.items())
    ]
    candidate: dict[str, Any] = {"spec": {"supply": {"karpenter": {}}}}
    if types := _own_types(pools):
        candidate["spec"]["instanceTypes"] = types
    if not any(each["kind"] == "NodePool" and each.get("apiVersion", "").startswith("karpenter.") for each in proposed):
        candidate["files"] = _write(pools, loaded, proposed, out)
        for workload, label in lost_selectors(pools, pod_specs):
            out.gap(
                "selector-not-migrated", f"no NodePool can have the label {label}, which {{}} selects", about=workload
            )
    if any(offering_of(each).capacity_type == SPOT for pool in pools for each in pool.members):
        out.warn("migration: the run assumes that Karpenter hears spot notices. On AWS, give it an interruption queue")
    out.warn(f"migration: {some_of(hosts)} stay to run Karpenter. The move itself is not simulated")
    if claims := _local_claims(loaded, retired):
        out.warn(f"migration: the data of {some_of(claims)} is on the disks of nodes that the move removes")
    if exposed := _exposed(loaded):
        text = "migration: consolidation can take down {}, with one replica or without a PodDisruptionBudget"
        out.warn(text.replace("{}", some_of(exposed, 10)))
    return after, candidate


def is_migration(loaded: LoadedSimulation) -> bool:
    """Return whether a candidate is one that `migrated` wrote."""
    return loaded.spec.cluster.snapshot == f"{DATA}/{CLUSTER_FILE}"


def _write(
    pools: Sequence[MigratedPool], loaded: LoadedSimulation, proposed: Sequence[Object], out: Output
) -> list[str]:
    """Write the NodePools, and their node classes unless the user gave some. Return the paths."""
    given = [key_of(each).name for each in proposed if each["kind"] == pools[0].provider.node_class.name]
    written = [
        each.node_pool(each.name if each.name in given or not given else given[0], loaded.pools) for each in pools
    ]
    files = {POOLS_FILE: ("# NodePools for the node groups. Apply their node classes first.\n", written)}
    if not given:
        header = "# Node classes with the disks of the node groups. Fill in any ${CLUSTER_NAME}, and pin the image.\n"
        files[CLASSES_FILE] = header, [each.node_class() for each in pools]
    return [
        out.add(name, header.encode() + b"---\n".join(map(dumped, objects)))
        for name, (header, objects) in files.items()
    ]


def _group_of(labels: Mapping[str, str]) -> str:
    if KARPENTER_POOL_LABEL in labels or "node-role.kubernetes.io/control-plane" in labels:
        return ""
    label = group_of(labels) or labels.get(POOL_LABEL, "")
    return label and pool_name_of(label)


def _hosts(nodes: Sequence[Object]) -> list[Object]:
    """Return two nodes for Karpenter: small on-demand Linux nodes that it tolerates, in two zones if possible."""

    def rank(node: Object) -> tuple[object, ...]:
        labels, taints = at(node, "metadata", "labels"), {each.get("key") for each in dig(node, "spec", "taints") or ()}
        cpu = parse_quantity(dig(node, "status", "allocatable", "cpu") or 0)
        is_unfit = bool(taints - {_ONLY_ADD_ONS}) or labels.get(OS_LABEL) == "windows" or cpu < 1.5 * NANOS
        return is_unfit, offering_of(labels).capacity_type == SPOT, _ONLY_ADD_ONS not in taints, cpu

    def zone(node: Object) -> object:
        return dig(node, "metadata", "labels", ZONE_LABEL)

    nodes = [node for node in nodes if SAMPLE not in at(node, "metadata", "annotations")]
    first = min(nodes, key=rank, default=None)
    others = sorted(
        (each for each in nodes if each is not first), key=lambda each: (rank(each), zone(each) == zone(first or {}))
    )
    return [first, *others[:1]] if first else []


def _goes_with(value: Object, nodes: set[str]) -> bool:
    """Return whether an object is one of these nodes, or belongs to one."""
    if value["kind"] in {"Node", "CSINode"}:
        return key_of(value).name in nodes
    if value["kind"] == "Pod" and not _is_per_node(value):
        return False
    return value["kind"] in {"Pod", "VolumeAttachment", "ResourceSlice"} and dig(value, "spec", "nodeName") in nodes


def _is_per_node(pod: Object) -> bool:
    owner = controller_key(pod)
    return owner is not None and owner.kind in {"DaemonSet", "Node"}


def _unbound(pod: Object) -> Object:
    if _is_per_node(pod) or dig(pod, "status", "phase") in {"Succeeded", "Failed"}:
        return pod
    spec = {name: value for name, value in pod["spec"].items() if name != "nodeName"}
    return {**pod, "spec": spec, "status": {"phase": "Pending"}}


def _karpenter(hosts: Sequence[Object]) -> list[Object]:
    """Return Karpenter's Deployment and PodDisruptionBudget as a dump would have them, with a pod on each host."""

    def stored(version: str, kind: str, name: str, spec: Object, owner: Object | None = None) -> Object:
        metadata: Object = {"name": name, "namespace": "kube-system", "uid": f"{kind}-{name}", "labels": labels}
        if owner is not None:
            reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
            metadata["ownerReferences"] = [reference | {key: owner["metadata"][key] for key in ("name", "uid")}]
        return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}

    labels = {"app.kubernetes.io/name": "karpenter"}
    selector, required = {"matchLabels": labels}, "requiredDuringSchedulingIgnoredDuringExecution"
    not_its_own = {"matchExpressions": [{"key": KARPENTER_POOL_LABEL, "operator": "DoesNotExist"}]}
    taints = {_ONLY_ADD_ONS, *(each["key"] for host in hosts for each in dig(host, "spec", "taints") or ())}
    pod = {
        "containers": [{"name": "controller", "image": "karpenter/controller", "resources": {"requests": _CONTROLLER}}],
        "priorityClassName": "system-cluster-critical",
        "tolerations": [{"key": key, "operator": "Exists"} for key in sorted(taints)],
        "affinity": {
            "nodeAffinity": {required: {"nodeSelectorTerms": [not_its_own]}},
            "podAntiAffinity": {required: [{"labelSelector": selector, "topologyKey": HOSTNAME_LABEL}]},
        },
    }
    spec = {"replicas": len(hosts), "selector": selector, "template": {"metadata": {"labels": labels}, "spec": pod}}
    strategy = {"rollingUpdate": {"maxUnavailable": 1}}
    deployment = stored("apps/v1", "Deployment", "karpenter", spec | {"strategy": strategy})
    replica_set = stored("apps/v1", "ReplicaSet", "karpenter-1", spec, deployment)
    budget = stored("policy/v1", "PodDisruptionBudget", "karpenter", {"maxUnavailable": 1, "selector": selector})
    running = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
    pods = [
        stored("v1", "Pod", f"karpenter-1-{number}", {**pod, "nodeName": key_of(host).name}, replica_set) | running
        for number, host in enumerate(hosts)
    ]
    return [deployment, replica_set, budget, *pods]


def _pod_specs(loaded: LoadedSimulation, proposed: Sequence[Object]) -> dict[str, Object]:
    """Return the pod spec of each workload, as the user's files have it or else as the cluster does."""
    known = {each.described for each in loaded.objects}
    changed = {str(key_of(each)): each for each in proposed}
    return {
        each.described: at(template_of(replace(each, value=changed.get(each.described, each.value))), "spec")
        for each in loaded.objects
        if template_of(each) and owner_of(each) not in known
    }


def _own_types(pools: Sequence[MigratedPool]) -> list[Object]:
    """Return the groups' instance types if a pool keeps its own, since they leave the cluster with their nodes."""
    if not any(each.keeps_types for each in pools):
        return []
    nodes = {labels_of_node(each).get(INSTANCE_TYPE_LABEL): each for pool in pools for each in pool.nodes}
    return [{"name": name, "capacity": at(node.value, "status", "capacity")} for name, node in nodes.items() if name]


def _local_claims(loaded: LoadedSimulation, nodes: set[str]) -> list[str]:
    """Return the claims whose volume is tied to one of these nodes."""
    names = nodes | {labels_of_node(each).get(HOSTNAME_LABEL) for each in loaded.of("Node") if each.name in nodes}
    found = []
    for volume in loaded.of("PersistentVolume"):
        terms = entries(at(volume.value, "spec", "nodeAffinity", "required"), "nodeSelectorTerms")
        values = {
            value for term in terms for each in entries(term, "matchExpressions") for value in each.get("values") or ()
        }
        if values & names and (claim := at(volume.value, "spec", "claimRef")):
            found.append(f"PersistentVolumeClaim {claim.get('namespace')}/{claim.get('name')}")
    return found


def _exposed(loaded: LoadedSimulation) -> list[str]:
    """Return the workloads whose last ready pod consolidation may evict."""
    budgets = loaded.of("PodDisruptionBudget")
    found = []
    for each in loaded.of("Deployment", "StatefulSet"):
        meta = at(template_of(each), "metadata")
        is_guarded = any(is_selected_by(each, budget) for budget in budgets)
        if (
            replicas_of(each)
            and (replicas_of(each) == 1 or not is_guarded)
            and "karpenter.sh/do-not-disrupt" not in at(meta, "annotations")
        ):
            found.append((replicas_of(each), each.described))
    return [name for _, name in sorted(found)]
