"""Find the objects of a snapshot that are not at rest. Only about these may a short run add a finding."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import Object, condition_of, key_of, target_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.cosim.results.survey import HpaReading
from stowplan_autoscaling.demand.keda.objects import PAUSE, PAUSE_REPLICAS, PAUSE_SCALE_OUT
from stowplan_autoscaling.inputs.keys import LONG_RUNNING

from .dump import Dump

_HPA: Final = "HorizontalPodAutoscaler"
_PAUSES: Final = frozenset({PAUSE, PAUSE_REPLICAS, PAUSE_SCALE_OUT})
_HOLDS_BACK: Final = frozenset({"TooManyReplicas", "ScaleUpLimit"})


def lacking_pods(dump: Dump) -> set[str]:
    """Return the workloads that have a pod without a node or on one that is not ready, or too few pods."""
    unready = {key_of(node).name for node in dump.of("Node") if not _is_ready(node)}
    lacking = set()
    for key in dump.pods:
        nodes = [dig(pod, "spec", "nodeName") for pod in dump.live_pods(key)]
        if any(not node or str(node) in unready for node in nodes):
            lacking.add(key)
    for workload in dump.of(*LONG_RUNNING):
        wanted = dig(workload, "status", "desiredNumberScheduled") or dig(workload, "spec", "replicas")
        is_on_top = dump.top_owner(key_of(workload)) == key_of(workload)
        if is_on_top and isinstance(wanted, int) and len(dump.live_pods(key_of(workload))) < wanted:
            lacking.add(key_of(workload))
    return {str(key.simulated) for key in lacking}


def pending_findings(dump: Dump) -> Iterator[Finding]:
    """Yield the count and the wait of each workload's pods without a node, however short that wait is."""
    for key in sorted(dump.pods):
        live = dump.live_pods(key)
        waiting = [pod for pod in live if not dig(pod, "spec", "nodeName")]
        if not waiting:
            continue
        created = [dig(pod, "metadata", "creationTimestamp") for pod in waiting]
        evidence: dict[str, float | str] = {"pods": len(waiting), **dump.lasted(created)}
        if len(waiting) == len(live) and key.kind in LONG_RUNNING:
            evidence["down"] = str(key)
        yield finding(SYMPTOM, [str(key)], FindingCost(), cause="pending", **evidence)


def unsettled_scalers(dump: Dump) -> Iterator[str]:
    """Yield the autoscalers that are paused, held back or failing, and their workloads."""
    for scaler in dump.of("ScaledObject", "ScaledJob"):
        if not _PAUSES.isdisjoint(at(scaler, "metadata", "annotations")):
            yield str(key_of(scaler))
    for hpa in dump.of(_HPA):
        if not _is_at_rest(hpa, dump):
            yield from (str(key_of(hpa)), str(target_key(hpa).simulated))


def hpa_readings(dump: Dump) -> dict[str, HpaReading]:
    """Return what the status of each workload's HPA says."""
    readings = {}
    for hpa in dump.of(_HPA):
        replicas = len(dump.live_pods(target_key(hpa)))
        own = [
            HpaReading(replicas=replicas, metric=name, value=value, target=goal)
            for name, value, goal in utilizations(hpa)
        ]
        highest = max(own, key=lambda reading: reading.value / reading.target, default=HpaReading(replicas=replicas))
        readings[str(target_key(hpa).simulated)] = highest
    return readings


def utilizations(hpa: Object) -> list[tuple[str, int, int]]:
    """Return the resource, the reading and the target of each utilization that an HPA's status has."""
    current = {
        str(dig(metric, "resource", "name")): dig(metric, "resource", "current", "averageUtilization")
        for metric in entries(at(hpa, "status"), "currentMetrics")
    }
    found = []
    for metric in entries(at(hpa, "spec"), "metrics"):
        name, target = str(dig(metric, "resource", "name")), dig(metric, "resource", "target", "averageUtilization")
        if isinstance(reading := current.get(name), int) and isinstance(target, int) and target > 0:
            found.append((name, reading, target))
    return found


def is_below_target(hpa: Object) -> bool:
    """Return whether all metrics of an HPA are utilizations, and none of them reads above its target."""
    known = utilizations(hpa)
    is_all_known = bool(known) and len(known) == len(entries(at(hpa, "spec"), "metrics"))
    return is_all_known and all(reading <= target for _, reading, target in known)


def _is_at_rest(hpa: Object, dump: Dump) -> bool:
    replicas, most = len(dump.live_pods(target_key(hpa))), dig(hpa, "spec", "maxReplicas")
    if not replicas:
        return True
    limited = condition_of(hpa, "ScalingLimited")
    if limited.get("status") == "True" and limited.get("reason") in _HOLDS_BACK:
        return False
    if condition_of(hpa, "ScalingActive").get("status") == "False" or dump.missing_request(hpa):
        return False
    return (
        is_below_target(hpa) or not isinstance(most, int) or replicas < most or most == dig(hpa, "spec", "minReplicas")
    )


def _is_ready(node: Object) -> bool:
    return str(condition_of(node, "Ready").get("status", "True")) == "True"
