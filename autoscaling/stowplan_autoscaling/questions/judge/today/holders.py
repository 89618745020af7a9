"""Find the objects of a snapshot that hold another one up: a budget a drain, a pod a volume, a workload an HPA."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.dumps.fields import Object, controller_key, key_of, target_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, selects
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.keys import Key

from .dump import Dump
from .unsettled import is_below_target

Pods = Mapping[Key, Sequence[Object]]
"""The pods of a snapshot, by workload."""


def blocked_drain(node: str, pods: Pods, budgets: Iterable[Object]) -> list[Finding]:
    """Return a finding for each budget that keeps a pod on a cordoned node, if the node has no other pod to evict."""
    closed = [budget for budget in budgets if dig(budget, "status", "disruptionsAllowed") == 0]
    found = {}
    for workload, pod in _running(pods):
        owner = controller_key(pod)
        if dig(pod, "spec", "nodeName") != node or (owner and owner.kind in {"DaemonSet", "Node"}):
            continue
        budget = next((budget for budget in closed if covers(budget, pod)), None)
        if budget is None:
            return []
        healthy, expected = (_count(budget, field) for field in ("currentHealthy", "expectedPods"))
        cause = "drain-unhealthy" if healthy < expected and _count(budget, "desiredHealthy") < expected else "drain"
        name = str(key_of(budget))
        blocked = finding(SYMPTOM, [name], cause=cause, node=node, by=str(workload), healthy=healthy, pods=expected)
        found[name] = replace(blocked, involved=(str(workload),))
    return list(found.values())


def volume_holder(waiting: Object, pods: Pods, claims: Iterable[Object]) -> tuple[str, Key] | None:
    """Return a ReadWriteOnce claim of a pod, and the workload that has it on another node, if there is one."""
    statuses = entries(at(waiting, "status"), "initContainerStatuses")
    own = _claims_of(waiting)
    # A pod whose init container has started has its volumes.
    if not own or any(not dig(status, "state", "waiting") for status in statuses):
        return None
    exclusive = {
        key_of(claim)
        for claim in claims
        if key_of(claim) in own and dig(claim, "spec", "accessModes") == ["ReadWriteOnce"]
    }
    for workload, pod in _running(pods) if exclusive else ():
        if dig(pod, "spec", "nodeName") != dig(waiting, "spec", "nodeName") and (shared := exclusive & _claims_of(pod)):
            return min(shared).path, workload
    return None


def selector_sharer(hpa: Object, dump: Dump) -> Key | None:
    """Return the other workload whose pods an HPA counts, if its metrics alone do not explain its maximum."""
    target = target_key(hpa)
    selector = next((dig(value, "spec", "selector") for value in dump.of(target.kind) if key_of(value) == target), None)
    if not selector:
        return None
    matched = Counter(
        workload
        for workload, pod in _running(dump.pods)
        if workload != target and workload.namespace == target.namespace
        if selects(selector, at(pod, "metadata", "labels"))
    )
    return matched.most_common(1)[0][0] if matched and is_below_target(hpa) else None


def _running(pods: Pods) -> Iterator[tuple[Key, Object]]:
    return ((key, pod) for key in sorted(pods) for pod in pods[key] if dig(pod, "status", "phase") == "Running")


def covers(budget: Object, pod: Object) -> bool:
    """Return whether a PodDisruptionBudget selects a pod."""
    is_neighbour = key_of(budget).namespace == key_of(pod).namespace
    return is_neighbour and selects(dig(budget, "spec", "selector"), at(pod, "metadata", "labels"))


def _count(budget: Object, field: str) -> int:
    count = dig(budget, "status", field)
    return count if isinstance(count, int) else 0


def _claims_of(pod: Object) -> set[Key]:
    names = (dig(volume, "persistentVolumeClaim", "claimName") for volume in entries(at(pod, "spec"), "volumes"))
    return {Key("PersistentVolumeClaim", key_of(pod).namespace, str(name)) for name in names if name}
