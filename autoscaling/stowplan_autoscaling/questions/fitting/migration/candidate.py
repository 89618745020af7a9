"""This module writes the migration to Karpenter: a NodePool for each node group, and the cluster without the groups.

The candidate begins after the move, with today's placement. Two nodes stay in their group to run Karpenter. Each other
node becomes a member of a NodePool. If Karpenter would not have bought it, it starts as drifted, so that its pods move
as in a drain. If that is not possible, the node goes, and its pods start Pending. So do the pods that its pool refuses.
A group stays as it is if the user's NodePools accept none of its pods.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.loading.components import workloads_running
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import (
    Owners,
    at,
    entries,
    is_selected_by,
    put,
    template_in,
)
from stowplan_autoscaling.cosim.loading.pools.group_edits import OUTDATED
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import is_karpenter
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.loading.pools.sample_nodes import SAMPLE
from stowplan_autoscaling.cosim.loading.queries.migration import (
    CLASSES_FILE,
    KEPT_GROUP,
    POOLS_FILE,
    bare_pods,
    moved_group,
    to_replace,
    without_memory_request,
)
from stowplan_autoscaling.inputs.ecosystem.clouds import group_labels, is_system_node
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import SERVICES
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, dig, key_of
from stowplan_autoscaling.supply.pools import (
    HOSTNAME_LABEL,
    KARPENTER_POOL_LABEL,
    OS_LABEL,
    POOL_LABEL,
    SPOT,
)
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .placement import (
    Membership,
    accepts,
    changed_templates,
    displaced,
    drained_by_hand,
    is_movable,
    is_node_pool,
    is_protected,
    never_evicted,
    nodes_running,
    protected_beforehand,
    rolling_out,
)
from .pools import MigratedPool, lost_selectors

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.questions.fitting.output import Output

CLUSTER_FILE: Final = "migrated.json"

_CONTROLLER: Final = {
    "name": "controller",
    "image": "karpenter/controller",
    "resources": {"requests": {"cpu": "1", "memory": "1Gi"}},
}
"""Each of Karpenter's two replicas has these requests, as in its installation guide."""
_ONLY_ADD_ONS: Final = "CriticalAddonsOnly"
_TO_LEAVE_OUT: Final = (
    "To leave a group out of the move, set its minimum and maximum to one size in the real cluster, "
    "and take a new snapshot"
)
_POOLS_HEADER: Final = """\
# NodePools for the node groups. Apply their node classes first.
# spec.template.spec.expireAfter defaults to 720h: each node is drained after 30 days, whatever the pool's budgets say.
# If your network plugin sets a startup taint, such as node.cilium.io/agent-not-ready, list it in
# spec.template.spec.startupTaints. Otherwise Karpenter launches more nodes while the first ones start.
"""
_CLASSES_HEADER: Final = "# Node classes for the node groups. Pin the image, and add your own kubelet settings.\n"


def migrated(
    objects: Sequence[Object],
    loaded: LoadedSimulation,
    proposed: Sequence[Object],
    out: Output,
    recorded: Sequence[Object] = (),
) -> tuple[list[Object], dict[str, Any]]:
    """Return the cluster after the move, and the candidate's fields. Raises InputError if there is no node group.

    The run begins with `objects`. `loaded` is the snapshot, and `proposed` has the objects given with -f.
    `recorded` has the templates of the history's one-off pods.
    """
    groups: dict[str, list[Manifest]] = defaultdict(list)
    for node in loaded.of("Node"):
        if name := moved_group(labels_of_node(node)):
            groups[name].append(node)
    if not groups:
        message = (
            f"no node is in a node group: none has a label such as {group_labels()[0]}. "
            f"Give each node the label {POOL_LABEL} with the name of its group, and plan again"
        )
        raise InputError("--migrate", "", "", message)
    # The snapshot's Rollouts have become Deployments. One that refers to another's template changes no pod.
    changed = {str(key_of(value)): value for value in proposed}
    changed |= {str(key_of(value).simulated): value for value in proposed if template_in(value)}
    edited = [replace(manifest, value=changed.get(manifest.described, manifest.value)) for manifest in loaded.objects]
    pod_specs, taken = _pod_specs(edited), {each.name for each in loaded.pool_objects}
    recorded_specs = {key_of(template).name: at(template, "spec", "template", "spec") for template in recorded}
    by_group = {
        name: MigratedPool(f"{name}-group" if name in taken else name, members, recorded_specs | pod_specs)
        for name, members in sorted(groups.items())
    }
    pools = list(by_group.values())
    nodes = {key_of(value).name: value for value in objects if value["kind"] == "Node"}
    group_of = {name: moved_group(at(node, "metadata", "labels")) for name, node in nodes.items()}
    group_of |= {node.name: name for name, members in groups.items() for node in members}
    replacing = {name: by_group[group_of[name]] for name in nodes if group_of[name] in by_group}
    hosts = {key_of(node).name: node for node in _hosts([nodes[name] for name in replacing], _pods_by_node(objects))}
    candidate: dict[str, Any] = {"spec": {"supply": {"karpenter": {}}}}
    written: list[Object] = []
    if not any(map(is_node_pool, proposed)):
        candidate["files"], written = _write(pools, loaded, proposed, recorded, out)
        # Any other group that runs Karpenter is only the run's choice, and the user may keep another.
        of_system = [replacing[name] for name, host in hosts.items() if _is_system(host)]
        for workload, label in lost_selectors(pools, pod_specs, of_system):
            out.gap(
                "selector-not-migrated", f"no NodePool can have the label {label}, which {{}} selects", about=workload
            )
    if any(offering_of(each).capacity_type == SPOT for pool in pools for each in pool.members):
        out.warn("migration: the run assumes that Karpenter hears spot notices. On AWS, give it an interruption queue")
    if exposed := _exposed(loaded):
        text = "migration: consolidation can take down {}, with one replica or without a PodDisruptionBudget"
        out.warn(text.replace("{}", some_of(exposed, 10)))
    membership = Membership([*proposed, *written])
    kept = [] if written else _kept_groups(groups, loaded, edited, proposed, out)
    staying = {name: group_of[name] for name in replacing if group_of[name] in kept}
    moving = {name: pool for name, pool in replacing.items() if name not in staying or name in hosts}
    after = _cluster_after(objects, loaded, moving, hosts, membership=membership, edited=edited, out=out)
    return [_marked_as_kept(value, staying) for value in after], candidate


def _kept_groups(
    groups: Mapping[str, Sequence[Manifest]],
    loaded: LoadedSimulation,
    edited: Sequence[Manifest],
    proposed: Sequence[Object],
    out: Output,
) -> list[str]:
    """Return the groups of whose pods the user's NodePools accept none, and add a gap if no run can judge that."""
    # The NodePools that the cluster already has take pods too.
    membership = Membership([*(manifest.value for manifest in loaded.pool_objects), *proposed])
    pods = _pods_by_node([pod.value for pod in loaded.of("Pod")])
    running = [pod for own in pods.values() for pod in own]
    successors = changed_templates(edited, Owners(loaded.objects), running)
    pods_of = {name: [pod for node in nodes for pod in pods[node.name]] for name, nodes in sorted(groups.items())}
    everywhere = set.intersection(*(set(map(controller_key, own)) for own in pods_of.values()))

    def is_accepted(pod: Object) -> bool:
        return membership.may_take(successors.get(key_of(pod), pod))

    kept = []
    for name, own in pods_of.items():
        if movable := list(filter(is_movable, own)):
            stays = not any(map(is_accepted, movable))
        else:
            # Such a group exists for a DaemonSet, such as an ingress controller. One that runs everywhere says nothing.
            daemons = [pod for pod in own if (owner := controller_key(pod)) and owner.kind == "DaemonSet"]
            stays = any(controller_key(pod) not in everywhere and not is_accepted(pod) for pod in daemons)
        if stays:
            kept.append(name)
    resized = {node for pool in loaded.pools if pool.spec.min != pool.spec.max for node in pool.given}
    if len(kept) == len(groups):
        reason = "your NodePools accept no pod of any node group, by their labels and taints"
        out.gap("group-not-migrated", reason, to_replace(kept))
    elif names := [name for name in kept if any(node.name in resized for node in groups[name])]:
        reason = f"no NodePool accepts the pods of node group {some_of(names, 2)}, and its autoscaling is not simulated"
        out.gap("group-not-migrated", reason, f"{to_replace(names)}. {_TO_LEAVE_OUT}")
    return kept


def _marked_as_kept(value: Object, groups: Mapping[str, str]) -> Object:
    """Return an object as it is, or a node that stays in one of these `groups` with the annotation that says so."""
    if value["kind"] == "Node" and (group := groups.get(key_of(value).name)):
        return dict(put(value, ("metadata", "annotations", KEPT_GROUP), group))
    return value


def _cluster_after(
    objects: Sequence[Object],
    loaded: LoadedSimulation,
    groups: Mapping[str, MigratedPool],
    hosts: Mapping[str, Object],
    *,
    membership: Membership,
    edited: Sequence[Manifest],
    out: Output,
) -> list[Object]:
    """Return the objects with which the run begins.

    `groups` has the group of each node that the move concerns. `edited` is the snapshot with the user's changes.
    """
    nodes = {name: value for value in objects if value["kind"] == "Node" and (name := key_of(value).name) in groups}
    out.warn(f"migration: {some_of(list(hosts))} stay to run Karpenter")
    claims = _local_claims(loaded, nodes.keys() - hosts.keys())
    if claims:
        out.warn(f"migration: the data of {some_of(list(claims))} is on the disks of nodes that the move removes")
    is_installed = workloads_running(loaded, is_karpenter) or any(
        own.kind == "NodeClaim" for own in loaded.pool_objects
    )
    added = [] if is_installed else _karpenter(list(hosts.values()))
    pods = _pods_by_node([*added, *objects])
    owners = Owners(loaded.objects)
    unsized = nodes_running(without_memory_request(loaded.objects, edited), owners, objects)
    running = [pod for name in nodes for pod in pods[name]]
    undrainable = nodes_running(never_evicted(edited, owners), owners, running)
    successors = changed_templates(edited, owners, running)
    replacements = {key_of(value): value for value in protected_beforehand(objects, successors, running)}
    restarted = changed_templates(rolling_out(edited, owners, [*objects, *replacements.values()]), owners, running)
    gone: set[str] = set()
    for name, node in nodes.items():
        if name in hosts:
            replacements |= {key_of(pod): _unbound(pod) for pod in displaced(node, pods[name])}
            continue
        group = groups[name]
        joined = membership.join(node, pods[name], group, successors)
        if joined:
            group.check_sandbox(at(joined.node, "metadata", "labels"))
        if joined and not joined.has_other_type:
            group.check_launchable()
        must_go = joined is None or joined.has_other_type or name in unsized
        if joined and name not in claims.values() and not (must_go and name in undrainable):
            member = joined.node
            # Consolidation replaces no spot node by a smaller one, and none that it cannot drain, but the move does.
            if must_go or name in undrainable or offering_of(at(node, "metadata", "labels")).capacity_type == SPOT:
                member = put(member, ("metadata", "annotations", OUTDATED), "true")
            replacements |= {key_of(node): member} | {key_of(pod): _unbound(pod) for pod in joined.refused}
            continue
        gone.add(name)
        replacements |= {key_of(pod): _unbound(pod) for pod in filter(is_movable, pods[name])}
        if group.keeps_types:
            # Only its nodes may describe such a type.
            added.append(put(joined.node if joined else node, ("metadata", "annotations", SAMPLE), "true"))
    moved = {controller_key(pod): successors.get(key_of(pod), pod) for pod in running if is_movable(pod)}
    protected = list(filter(is_protected, moved.values()))
    for name in sorted(nodes.keys() - hosts.keys() - gone - undrainable):
        member = replacements[key_of(nodes[name])]
        kept = [pod for pod in pods[name] if key_of(pod) not in replacements]
        if any(map(is_protected, kept)) or any(accepts(member, pod) for pod in protected):
            replacements |= {key_of(value): value for value in drained_by_hand(member, kept)}
            # Beside cordoned nodes, a rollout would put all replicas on the first new one.
            replacements |= {key_of(pod): _unbound(pod) for pod in filter(is_movable, kept) if key_of(pod) in restarted}
    return [replacements.get(key_of(value), value) for value in objects if not _goes_with(value, gone)] + added


def _pods_by_node(objects: Sequence[Object]) -> dict[str, list[Object]]:
    pods: dict[str, list[Object]] = defaultdict(list)
    for pod in objects:
        if pod["kind"] == "Pod" and dig(pod, "status", "phase") not in {"Succeeded", "Failed"}:
            pods[dig(pod, "spec", "nodeName")].append(pod)
    return pods


def _write(
    pools: Sequence[MigratedPool],
    loaded: LoadedSimulation,
    proposed: Sequence[Object],
    recorded: Sequence[Object],
    out: Output,
) -> tuple[list[str], list[Object]]:
    """Write the NodePools, and their node classes unless the user gave some. Return the paths and the NodePools."""
    for pool in pools:
        pool.check_sandbox(pool.members[0])
        pool.check_launchable()
    given = [key_of(each).name for each in proposed if each["kind"] == pools[0].provider.node_class.name]
    # Karpenter evicts a pod without an owner, which the Cluster Autoscaler never does, and nothing makes it again.
    recorded_pods = [(template["workload"], at(template, "spec", "template")) for template in recorded]
    with_bare_pods = bare_pods(loaded.objects, recorded_pods)
    written = [
        pool.node_pool(
            pool.name if pool.name in given or not given else given[0],
            loaded.pools,
            has_bare_pods=moved_group(pool.members[0]) in with_bare_pods,
        )
        for pool in pools
    ]
    files = {POOLS_FILE: (_POOLS_HEADER, written)}
    if not given:
        header = _CLASSES_HEADER + pools[0].provider.class_comment
        files[CLASSES_FILE] = header, [each.node_class() for each in pools]
    paths = [
        out.add(name, header.encode() + b"---\n".join(map(dumped, objects)))
        for name, (header, objects) in files.items()
    ]
    return paths, written


def _hosts(nodes: Sequence[Object], pods: Mapping[str, Sequence[Object]]) -> list[Object]:
    """Return two nodes for Karpenter: small on-demand Linux nodes that it tolerates, in two zones if possible."""

    def rank(node: Object) -> tuple[object, ...]:
        labels, taints = at(node, "metadata", "labels"), {each.get("key") for each in dig(node, "spec", "taints") or ()}
        cpu = parse_quantity(dig(node, "status", "allocatable", "cpu") or 0)
        is_unfit = bool(taints - {_ONLY_ADD_ONS}) or labels.get(OS_LABEL) == "windows" or cpu < 1.5 * NANOS
        controller = {"kind": "Pod", "metadata": {}, "spec": {"containers": [_CONTROLLER]}}
        lacks_room = controller in displaced(node, [controller, *pods.get(key_of(node).name, ())])
        return is_unfit, lacks_room, offering_of(labels).capacity_type == SPOT, not _is_system(node), cpu

    def zone(node: Object) -> object:
        return dig(node, "metadata", "labels", ZONE_LABEL)

    nodes = [node for node in nodes if SAMPLE not in at(node, "metadata", "annotations")]
    first = min(nodes, key=rank, default=None)
    others = sorted(
        (each for each in nodes if each is not first), key=lambda each: (rank(each), zone(each) == zone(first or {}))
    )
    return [first, *others[:1]] if first else []


def _is_system(node: Object) -> bool:
    """Return whether a node is meant for the cluster's add-ons."""
    taints = entries(at(node, "spec"), "taints")
    return is_system_node(at(node, "metadata", "labels")) or any(taint.get("key") == _ONLY_ADD_ONS for taint in taints)


def _goes_with(value: Object, nodes: set[str]) -> bool:
    """Return whether an object is one of these nodes, or belongs to one."""
    if value["kind"] in {"Node", "CSINode"}:
        return key_of(value).name in nodes
    if value["kind"] == "Pod" and is_movable(value):
        return False
    return value["kind"] in {"Pod", "VolumeAttachment", "ResourceSlice"} and dig(value, "spec", "nodeName") in nodes


def _unbound(pod: Object) -> Object:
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
        "containers": [_CONTROLLER],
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


def _pod_specs(objects: Sequence[Manifest]) -> dict[str, Object]:
    """Return the pod spec of each workload."""
    known = {each.described for each in objects}
    return {each.described: each.pod_spec for each in objects if each.template and each.owner not in known}


def _local_claims(loaded: LoadedSimulation, nodes: set[str]) -> dict[str, str]:
    """Return the claims whose volume is tied to one of these nodes, each with that node."""
    names = {labels_of_node(node).get(HOSTNAME_LABEL): node.name for node in loaded.of("Node") if node.name in nodes}
    names |= {name: name for name in nodes}
    found = {}
    for volume in loaded.of("PersistentVolume"):
        terms = entries(at(volume.value, "spec", "nodeAffinity", "required"), "nodeSelectorTerms")
        values = {
            value for term in terms for each in entries(term, "matchExpressions") for value in each.get("values") or ()
        }
        tied = [names[value] for value in values if value in names]
        if tied and (claim := at(volume.value, "spec", "claimRef")):
            found[f"PersistentVolumeClaim {claim.get('namespace')}/{claim.get('name')}"] = min(tied)
    return found


def _exposed(loaded: LoadedSimulation) -> list[str]:
    """Return the workloads whose last ready pod consolidation may evict."""
    budgets = loaded.of("PodDisruptionBudget")
    found = []
    for each in loaded.of(*SERVICES):
        meta = at(each.template, "metadata")
        is_guarded = any(is_selected_by(each, budget) for budget in budgets)
        if (
            each.replicas
            and (each.replicas == 1 or not is_guarded)
            and "karpenter.sh/do-not-disrupt" not in at(meta, "annotations")
        ):
            found.append((each.replicas, each.described))
    return [name for _, name in sorted(found)]
