"""Decide which nodes and pods keep their place when a move to Karpenter begins."""

from __future__ import annotations

import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from pydantic import ValidationError

from stowplan_autoscaling.cosim.loading.admission.applying import keeps_template
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, is_selected_by, put, template_in
from stowplan_autoscaling.cosim.loading.pools.group_edits import OUTDATED
from stowplan_autoscaling.cosim.loading.pools.selection import satisfies
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import CONVERTED, REPLICATED, SERVICES, Key
from stowplan_autoscaling.inputs.prices.hardware import TYPE_PREFIXES
from stowplan_autoscaling.inputs.spec.karpenter import PoolSpec
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, dig, key_of
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, HOSTNAME, INITIALIZED, NODE_POOL, REGISTERED
from stowplan_autoscaling.supply.karpenter.requirement import Requirement
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.pools import MIGRATED_LABEL
from stowplan_scheduler.objects import Taint
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

from .pools import MigratedPool, is_automatic


class Member(NamedTuple):
    """A node in a NodePool. `refused` are the pods that it cannot keep there."""

    node: Object
    refused: Sequence[Object]
    has_other_type: bool
    """Whether the pool's requirements on the provider's labels for instance types exclude it."""


class Membership:
    """Make nodes members of the NodePools among `objects`, within their limits."""

    def __init__(self, objects: Sequence[Object]) -> None:
        self._specs = {(value["kind"], key_of(value).name): at(value, "spec") for value in objects}
        self._used: dict[str, Counter[str]] = defaultdict(Counter)
        self._pools: dict[str, PoolSpec] = {}
        for pool in filter(is_node_pool, objects):
            # The loader reports an invalid pool, with its file and field.
            with suppress(ValidationError):
                self._pools[key_of(pool).name] = PoolSpec.model_validate(without_nulls(at(pool, "spec")))

    def may_take(self, pod: Object) -> bool:
        """Return whether the labels and taints of some NodePool allow a pod, or a pod template."""
        spec = pod_of({}, at(pod, "spec")).spec
        selector = Requirements.of_labels(spec.node_selector or {})
        affinity = spec.affinity.node_affinity if spec.affinity else None
        required = affinity.required_during_scheduling_ignored_during_execution if affinity else None
        terms = required.node_selector_terms if required else ()
        choices = [selector.adding(Requirements.of_expressions(term.match_expressions)) for term in terms] or [selector]
        keys = (key for choice in choices for key in choice.keys)
        automatic = frozenset(key for key in keys if is_automatic(key) or key.startswith(TYPE_PREFIXES))
        for name, pool in self._pools.items():
            claim = pool.template.spec
            rules = (Requirement.of(rule.key, rule.operator, rule.values) for rule in claim.requirements)
            offered = Requirements.of_labels({**pool.template.metadata.labels, NODE_POOL: name}).adding(rules)
            taints = [Taint(**taint.model_dump()) for taint in claim.taints]
            is_tolerated = find_untolerated_taint(taints, spec.tolerations) is None
            if is_tolerated and any(offered.compatible(choice, automatic) for choice in choices):
                return True
        return False

    def join(
        self, node: Object, pods: Sequence[Object], group: MigratedPool, successors: Mapping[Key, Object]
    ) -> Member | None:
        """Return the node in the NodePool that keeps most of its pods, or None if none takes it with any of them.

        A pod stays if the pool takes its successor, since the rollout of the user's change replaces it.
        """
        size = _amounts(at(node, "status", "capacity")) + Counter(nodes=NANOS)
        movable = list(filter(is_movable, pods))
        options: dict[str, Member] = {}
        for name, pool in sorted(self._pools.items(), key=lambda item: (-item[1].weight, item[0] != group.name)):
            claim, used = pool.template.spec, self._used[name] + size
            labels = group.launch_labels(node) | dict(pool.template.metadata.labels)
            labels |= {NODE_POOL: name, HOSTNAME: key_of(node).name}
            labels |= dict.fromkeys((REGISTERED, INITIALIZED, MIGRATED_LABEL), "true")
            rules = (Requirement.of(rule.key, rule.operator, rule.values) for rule in claim.requirements)
            unmet = [rule.key for rule in rules if not satisfies(labels, rule)]
            node_class = self._specs.get((claim.node_class_ref.kind, claim.node_class_ref.name))
            if not (
                all(key.startswith(group.provider.node_class.type_prefix) for key in unmet)
                and all(used[resource] <= limit for resource, limit in _amounts(pool.limits).items())
                and (node_class is None or group.has_same_kubelet(node_class))
            ):
                continue
            # The real node will be new, so it must not expire by the age of this one.
            metadata = {key: value for key, value in node["metadata"].items() if key != "creationTimestamp"}
            spec = at(node, "spec") | {"taints": [taint.model_dump() for taint in claim.taints]}
            member = node | {"metadata": metadata | {"labels": labels}, "spec": spec}
            refused = [pod for pod in movable if not accepts(member, pod)]
            refused = [pod for pod in refused if not accepts(member, successors.get(key_of(pod), pod))]
            if not movable or len(refused) < len(movable):
                options[name] = Member(member, refused, has_other_type=bool(unmet))
        if not options:
            return None
        best = min(options, key=lambda name: (len(options[name].refused), options[name].has_other_type))
        self._used[best] += size
        return options[best]


def is_node_pool(value: Object) -> bool:
    """Return whether an object is one of Karpenter's NodePools."""
    return value["kind"] == "NodePool" and str(value.get("apiVersion")).startswith("karpenter.")


def is_movable(pod: Object) -> bool:
    """Return whether a pod needs another node when its own goes."""
    owner = controller_key(pod)
    return owner is None or owner.kind not in {"DaemonSet", "Node"}


def nodes_running(workloads: Iterable[Manifest], owners: Owners, objects: Sequence[Object]) -> set[str]:
    """Return the nodes of those pods among `objects` that belong to the workloads."""
    wanted = {workload.described for workload in workloads}
    names = {name for name, manifest in owners.objects.items() if owners.top(manifest) in wanted}
    pods = (pod for pod in objects if pod["kind"] == "Pod")
    return {dig(pod, "spec", "nodeName") for pod in pods if names & {str(key_of(pod)), str(controller_key(pod))}}


def changed_templates(edited: Sequence[Manifest], owners: Owners, pods: Sequence[Object]) -> dict[Key, Object]:
    """Return the new template of each pod whose workload the user changes."""
    changed = {own.described: own.template for own in edited if own.value is not owners.objects[own.described].value}
    templates = {name: changed.get(owners.top(manifest)) for name, manifest in owners.objects.items()}
    return {key_of(pod): new for pod in pods if (new := templates.get(str(controller_key(pod))))}


def rolling_out(edited: Sequence[Manifest], owners: Owners, objects: Sequence[Object]) -> list[Manifest]:
    """Return the workloads to which the user gives another pod template than their last one among `objects`."""
    present = {key_of(value): value for value in objects}
    found = []
    for workload in edited:
        recorded = owners.objects[workload.described]
        if workload.value is not recorded.value and workload.kind not in {"Job", "Pod"}:
            live = replace(recorded, value=present.get(key_of(workload.value), recorded.value))
            if live.template and workload.template and not keeps_template(live, workload):
                found.append(workload)
    return found


def never_evicted(objects: Sequence[Manifest], owners: Owners) -> Iterator[Manifest]:
    """Return the workloads whose budget allows no eviction, and those with do-not-disrupt that would lose work."""
    pods = [pod for pod in objects if pod.kind == "Pod"]
    guarded = [own for own in objects if DO_NOT_DISRUPT in at(own.template, "metadata", "annotations")]
    guarded = [own for own in guarded if owners.objects[owners.top(own)].kind not in SERVICES]
    for budget in (manifest for manifest in objects if manifest.kind == "PodDisruptionBudget"):
        spec = at(budget.value, "spec")
        selected = [pod for pod in pods if is_selected_by(pod, budget)]
        least = spec.get("minAvailable")
        if percent := re.fullmatch(r"(\d+)%", str(least)):
            least = math.ceil(int(percent[1]) * len(selected) / 100)
        if spec.get("maxUnavailable") in (0, "0%") or (isinstance(least, int) and least >= len(selected)):
            guarded += selected
    return (owners.objects[owners.top(manifest)] for manifest in guarded)


def is_protected(pod: Object) -> bool:
    """Return whether a pod has do-not-disrupt."""
    return DO_NOT_DISRUPT in at(pod, "metadata", "annotations")


def protected_beforehand(
    objects: Sequence[Object], successors: Mapping[Key, Object], running: Sequence[Object]
) -> Iterator[Object]:
    """Yield the controllers of pods with the do-not-disrupt that the user adds, as if its rollout were over.

    It comes before the move. Beside the drains, it would put all replicas on the first new node.
    """
    known = {
        key_of(value): value for value in objects if value["kind"] in {*REPLICATED, *CONVERTED} and template_in(value)
    }
    for pod in running:
        if is_protected(successor := successors.get(key_of(pod), {})):
            path = ("spec", "template", "metadata", "annotations", DO_NOT_DISRUPT)
            owner = pod
            while (key := controller_key(owner)) and key in known:
                owner = known.pop(key)
                yield put(owner, path, successor["metadata"]["annotations"][DO_NOT_DISRUPT])


def drained_by_hand(node: Object, pods: Sequence[Object]) -> Iterator[Object]:
    """Yield a node as cordoned and drifted, and its pods without do-not-disrupt, which `kubectl drain` ignores.

    Their successors have the annotation again, so they would keep any old node that took them.
    """
    taints = [*node["spec"]["taints"], {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]
    cordoned = node | {"spec": node["spec"] | {"unschedulable": True, "taints": taints}}
    yield put(cordoned, ("metadata", "annotations", OUTDATED), "true")
    for pod in filter(is_protected, pods):
        annotations = {key: value for key, value in pod["metadata"]["annotations"].items() if key != DO_NOT_DISRUPT}
        yield put(pod, ("metadata", "annotations"), annotations)


def displaced(node: Object, pods: Sequence[Object]) -> Iterator[Object]:
    """Yield the pods for which a node has no room. DaemonSet pods keep their place, and then the earlier ones."""
    room = _amounts(at(node, "status", "allocatable"))
    for pod in sorted(pods, key=is_movable):
        requests = {**pod_requests(pod_of({}, pod["spec"]), use_status=False, pod_level=True), "pods": NANOS}
        if is_movable(pod) and any(amount > room[resource] for resource, amount in requests.items()):
            yield pod
        else:
            room.subtract(requests)


def _amounts(quantities: Mapping[str, str]) -> Counter[str]:
    return Counter({resource: parse_quantity(amount) for resource, amount in quantities.items()})


def accepts(member: Object, pod: Object) -> bool:
    """Return whether the labels and taints of a NodePool's member allow a pod, or a pod template."""
    labels, taints = member["metadata"]["labels"], [Taint(**taint) for taint in member["spec"]["taints"]]
    spec = pod_of({}, at(pod, "spec")).spec
    affinity = spec.affinity.node_affinity if spec.affinity else None
    is_selected = required_node_affinity_matches(spec.node_selector or {}, affinity, labels, "")
    return is_selected and find_untolerated_taint(taints, spec.tolerations) is None
