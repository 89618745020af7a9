"""Find what the statuses in a snapshot show as broken. `fitting/usage/incidents.py` does the same for the history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.dumps.fields import (
    Object,
    condition_of,
    container_statuses,
    controller_key,
    key_of,
    target_key,
)
from stowplan_autoscaling.cosim.loading.dumps.health import LONGEST_START, container_failure
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.event_reasons import FAILED_CREATE, OF_STARTING_PODS
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.inputs.keys import ORDERED, Key
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.quantity import NANOS

from .dump import Dump
from .holders import blocked_drain, selector_sharer, volume_holder

_HPA: Final = "HorizontalPodAutoscaler"
_KILLED: Final = 137
"""A container has this exit code after an OOM kill, but also after a failed probe."""
_UNSERVED_SECONDS: Final = 120
"""A scheduler that runs has tried a new pod within this time, also across a change of its leader."""


class _BadCondition(NamedTuple):
    """A condition that is a symptom unless it has the `healthy` status. With `reason`, only that reason counts."""

    type: str
    healthy: str
    cause: str
    reason: str = ""


_BAD_CONDITIONS: Final = {
    "Deployment": (
        _BadCondition("ReplicaFailure", "False", "not-created"),
        _BadCondition("Progressing", "True", "rollout", reason="ProgressDeadlineExceeded"),
    ),
    _HPA: (
        _BadCondition("AbleToScale", "True", "autoscaler"),
        _BadCondition("ScalingActive", "True", "autoscaler"),
        _BadCondition("ScalingLimited", "False", "at-max", reason="TooManyReplicas"),
    ),
    "ScaledObject": (_BadCondition("Ready", "True", "autoscaler"),),
    "ScaledJob": (_BadCondition("Ready", "True", "autoscaler"),),
    "PodDisruptionBudget": (_BadCondition("DisruptionAllowed", "True", "budget", reason="SyncFailed"),),
    "NodePool": (_BadCondition("Ready", "True", "pool"),),
    "NodeClaim": tuple(_BadCondition(step, "True", "launch") for step in ("Launched", "Registered", "Initialized")),
    "Node": (
        _BadCondition("Ready", "True", "node"),
        *(_BadCondition(f"{resource}Pressure", "False", "node") for resource in ("Memory", "Disk", "PID")),
    ),
}
_INTENDED: Final = frozenset({"ScalingDisabled", "ScaledObjectPaused", "ScaledJobPaused"})
"""The reasons of an autoscaler that is paused, or whose workload is scaled to zero."""
_NOT_CREATED: Final = frozenset({"CreateContainerConfigError", "CreateContainerError"})
"""A container that waits for one of these reasons has not run, so no log tells why."""


class _Symptom(NamedTuple):
    cause: str
    detail: str = ""
    since: object = None
    """The timestamp at which the state began, if the object has one."""
    by: str = ""
    """The workload that is in the way."""


def status_findings(dump: Dump) -> list[Finding]:
    """Return at most one finding for each broken workload, autoscaler, budget, pool and node."""
    statuses = _Statuses(dump)
    of_pods = list(statuses.pod_findings())
    of_pods += statuses.terminating_findings(skipped={found.objects[0] for found in of_pods})
    return [*of_pods, *statuses.condition_findings(skipped={found.objects[0] for found in of_pods})]


class _Statuses:
    def __init__(self, dump: Dump) -> None:
        self._dump = dump
        self._lost_nodes = {key_of(node).name for node in self._dump.of("Node") if _is_unready(node)}
        # A claim that waits for its first consumer is Pending only because its pod is.
        lazy = {
            key_of(storage).name
            for storage in self._dump.of("StorageClass")
            if storage.get("volumeBindingMode") == "WaitForFirstConsumer"
        }
        self._unbound_claims = {
            key_of(claim)
            for claim in self._dump.of("PersistentVolumeClaim")
            if dig(claim, "status", "phase") in ("Pending", "Lost")
            if str(dig(claim, "spec", "storageClassName")) not in lazy
        }

    def pod_findings(self) -> Iterator[Finding]:
        """Yield the most common symptom among the pods of each workload."""
        for workload in sorted(self._dump.pods):
            live = self._dump.live_pods(workload)
            broken = [(pod, symptom) for pod in live if (symptom := self._pod_symptom(pod))]
            if not broken:
                continue
            kinds = [(symptom.cause, symptom.detail) for _, symptom in broken]
            cause, detail = max(sorted(set(kinds)), key=kinds.count)
            pods = [pod for pod, symptom in broken if symptom.cause == cause]
            evidence: dict[str, float | str] = {"detail": detail, "pods": len(pods)}
            if by := broken[kinds.index((cause, detail))][1].by:
                evidence["by"] = by
            evidence |= _attempts(broken[kinds.index((cause, detail))][0])
            if len(broken) == len(live) and _runs_for_good(pods[0]):
                # The workload has been down since its last pod broke.
                evidence["down"] = str(workload)
                evidence |= self._dump.lasted([_broken_since(pod) for pod, _ in broken], min)
            else:
                evidence |= self._dump.lasted(map(_broken_since, pods), max)
            yield finding(SYMPTOM, [str(workload)], FindingCost(), cause=cause, **evidence)

    def terminating_findings(self, skipped: Collection[str]) -> Iterator[Finding]:
        """Yield a finding for each workload that lacks pods because it waits for old ones that do not go."""
        if self._dump.now is None:
            return
        for workload in sorted(filter(_waits_for_old_pods, self._dump.objects), key=key_of):
            key, wanted = key_of(workload), dig(workload, "spec", "replicas")
            live = self._dump.live_pods(key)
            # The deletionTimestamp is the end of the grace period.
            stuck = [
                pod
                for pod in self._dump.terminating[key]
                if self._dump.has_lasted(pod["metadata"]["deletionTimestamp"])
            ]
            if not stuck or str(key) in skipped or not isinstance(wanted, int) or len(live) >= wanted:
                continue
            evidence: dict[str, float | str] = {"pods": len(stuck), "pod": key_of(stuck[0]).name}
            if (node := str(dig(stuck[0], "spec", "nodeName"))) in self._lost_nodes:
                evidence["node"] = node
            if not live and all(map(_is_unready, self._dump.terminating[key])):
                evidence["down"] = str(key)
                evidence |= self._dump.lasted(map(_broken_since, self._dump.terminating[key]), min)
            else:
                evidence |= self._dump.lasted(pod["metadata"]["deletionTimestamp"] for pod in stuck)
            yield finding(SYMPTOM, [str(key)], FindingCost(), cause="stuck-terminating", **evidence)

    def _pod_symptom(self, pod: Object) -> _Symptom | None:
        node = dig(pod, "spec", "nodeName")
        if str(node) in self._lost_nodes:
            return None
        if not node:
            created = dig(pod, "metadata", "creationTimestamp")
            return self._why_pending(pod) if self._dump.has_lasted(created) or self._is_unserved(pod) else None
        if failure := container_failure(pod):
            cause = "image" if "Image" in failure.reason else "crash"
            if failure.reason in _NOT_CREATED:
                cause = "container-not-created"
            return _Symptom(cause, f"container {failure.container}: {failure.reason}")
        is_stuck = dig(pod, "status", "phase") == "Pending" and self._dump.has_lasted(_broken_since(pod))
        if is_stuck and (held := volume_holder(pod, self._dump.pods, self._dump.of("PersistentVolumeClaim"))):
            claim, holder = held
            return _Symptom("volume-in-use", claim, by=str(holder))
        if is_stuck and not self._dump.reasons_of(pod).isdisjoint(OF_STARTING_PODS) and _has_no_log(pod):
            return _Symptom("not-started")
        since = condition_of(pod, "Ready").get("lastTransitionTime")
        if _runs_for_good(pod) and _is_unready(pod) and self._dump.has_lasted(since, LONGEST_START / NANOS):
            if condition_of(pod, "Ready").get("reason") == "ReadinessGatesNotReady":
                return _Symptom("readiness-gate", _closed_gate(pod))
            return _Symptom("not-started" if _has_no_log(pod) else "unready")
        return None

    def _is_unserved(self, pod: Object) -> bool:
        """Return whether a pod names a scheduler that has not even tried it, as after its profile was deleted."""
        scheduler = dig(pod, "spec", "schedulerName") or DEFAULT_SCHEDULER_NAME
        is_tried = condition_of(pod, "PodScheduled") or dig(pod, "status", "nominatedNodeName")
        if scheduler == DEFAULT_SCHEDULER_NAME or is_tried:
            return False
        return self._dump.has_lasted(dig(pod, "metadata", "creationTimestamp"), _UNSERVED_SECONDS)

    def _why_pending(self, pod: Object) -> _Symptom | None:
        """Return the symptom of a pod without a node. Placeholders and the gated pods of a job queue may wait."""
        spec = at(pod, "spec")
        if isinstance(priority := spec.get("priority"), int) and priority < 0:
            return None
        if gates := entries(spec, "schedulingGates"):
            return _Symptom("gated", str(gates[0].get("name"))) if _runs_for_good(pod) else None
        scheduler = spec.get("schedulerName") or DEFAULT_SCHEDULER_NAME
        if scheduler != DEFAULT_SCHEDULER_NAME:
            return _Symptom("scheduler", str(scheduler))
        for volume in entries(spec, "volumes"):
            name = str(dig(volume, "persistentVolumeClaim", "claimName"))
            if Key("PersistentVolumeClaim", key_of(pod).namespace, name) in self._unbound_claims:
                return _Symptom("claim", name)
        return _Symptom("pending")

    def condition_findings(self, skipped: Collection[str]) -> Iterator[Finding]:
        """Yield a finding for each object with a bad condition. Those without a namespace share one by symptom."""
        shared: dict[_Symptom, list[str]] = defaultdict(list)
        symptoms = [(value, symptom) for value in self._dump.objects if (symptom := self._symptom(value))]
        budgets = self._dump.of("PodDisruptionBudget")
        broken = {key_of(value) for value, _ in symptoms}
        for value, symptom in sorted(symptoms, key=lambda pair: key_of(pair[0])):
            key = key_of(value)
            if symptom.cause == "cordoned" and (drains := blocked_drain(key.name, self._dump.pods, budgets)):
                yield from drains
            elif key.kind in {"Node", "NodePool", "NodeClaim"}:
                shared[symptom._replace(since=None)].append(f"{key.kind} {key.name}")
            elif str(key) not in skipped and controller_key(value) not in broken:
                keys = [key, target_key(value)] if at(value, "spec", "scaleTargetRef") else [key]
                evidence: dict[str, float | str] = {"detail": symptom.detail, **self._dump.lasted([symptom.since])}
                if symptom.by:
                    evidence["by"] = symptom.by
                if symptom.cause == "no-pods":
                    evidence["down"] = str(key)
                yield finding(SYMPTOM, map(str, keys), FindingCost(), cause=symptom.cause, **evidence)
        for symptom, names in shared.items():
            yield finding(SYMPTOM, names, cause=symptom.cause, detail=symptom.detail)

    def _symptom(self, value: Object) -> _Symptom | None:
        spec, kind = at(value, "spec"), key_of(value).kind
        for bad in _BAD_CONDITIONS.get(kind, ()):
            condition = condition_of(value, bad.type)
            status, reason = condition.get("status", bad.healthy), str(condition.get("reason") or "")
            if str(status) == bad.healthy or reason in _INTENDED or bad.reason not in {"", reason}:
                continue
            is_pinned = bad.cause == "at-max" and spec.get("minReplicas", 1) == spec.get("maxReplicas")
            since = condition.get("lastTransitionTime")
            if not is_pinned and self._dump.has_lasted(since):
                if reason == "FailedGetResourceMetric" and (missing := self._dump.missing_request(value)):
                    return _Symptom("no-request", missing, since)
                if bad.cause == "at-max" and (sharer := selector_sharer(value, self._dump)):
                    return _Symptom("shared-selector", since=since, by=str(sharer))
                state = f"{bad.type} is {status}"
                return _Symptom(bad.cause, f"{state}: {reason}" if reason else state, since)
        if FAILED_CREATE in self._dump.reasons_of(value) and self._lacks_pods(value):
            return _Symptom("refused")
        if kind == "Deployment" and spec.get("replicas") and not self._dump.live_pods(key_of(value)):
            available = condition_of(value, "Available")
            since = available.get("lastTransitionTime")
            if available.get("status") == "False" and self._dump.has_lasted(since):
                return _Symptom("no-pods", since=since)
        return _Symptom("cordoned") if kind == "Node" and self._is_left_cordoned(value) else None

    def _lacks_pods(self, workload: Object) -> bool:
        """Return whether a workload that has no condition for it has created fewer pods than it wants."""
        key, status = key_of(workload), at(workload, "status")
        if not self._dump.has_lasted(dig(workload, "metadata", "creationTimestamp")):
            return False
        if key.kind == "Job":
            has_ended = any(condition_of(workload, end).get("status") == "True" for end in ("Complete", "Failed"))
            return not (status.get("active") or has_ended or dig(workload, "spec", "suspend"))
        count = None
        if key.traits.has_stable_names:
            count = dig(workload, "spec", "replicas")
        elif key.traits.runs_on_every_node:
            count = status.get("desiredNumberScheduled")
        return isinstance(count, int) and len(self._dump.pods.get(key, ())) < count

    def _is_left_cordoned(self, node: Object) -> bool:
        """Return whether a node has been cordoned for long, and not by an autoscaler that is removing it."""
        if dig(node, "metadata", "deletionTimestamp"):
            return False
        taints = {str(taint.get("key")): taint for taint in entries(at(node, "spec"), "taints")}
        if not dig(node, "spec", "unschedulable") or "ToBeDeletedByClusterAutoscaler" in taints:
            return False
        return self._dump.has_lasted(dig(taints, "node.kubernetes.io/unschedulable", "timeAdded"))


def _waits_for_old_pods(workload: Object) -> bool:
    """Return whether a workload creates a pod only when the one that it replaces has gone."""
    kind, strategy = str(workload["kind"]), str(dig(workload, "spec", "strategy", "type"))
    return kind in ORDERED or (kind, strategy) == ("Deployment", "Recreate")


def _closed_gate(pod: Object) -> str:
    """Return the first readiness gate of a pod whose condition is not true, or the empty string."""
    gates = (str(gate.get("conditionType")) for gate in entries(at(pod, "spec"), "readinessGates"))
    return next((gate for gate in gates if str(condition_of(pod, gate).get("status")) != "True"), "")


def _attempts(pod: Object) -> dict[str, float | str]:
    """Return the evidence of a broken pod: its name, and how often and how its failing container has ended."""
    evidence: dict[str, float | str] = {"pod": key_of(pod).name}
    failure = container_failure(pod)
    for container in container_statuses(pod):
        if failure is not None and container.get("name") == failure.container:
            evidence["container"] = failure.container
            if isinstance(restarts := container.get("restartCount"), int):
                evidence["restarts"] = restarts
            ended = at(container, "state", "terminated") or at(container, "lastState", "terminated")
            if isinstance(code := ended.get("exitCode"), int):
                evidence["exit_code"] = str(code)
                if code == _KILLED and ended.get("reason") not in (None, "", "OOMKilled"):
                    evidence["kill_reason"] = str(ended["reason"])
    return evidence


def _has_no_log(pod: Object) -> bool:
    """Return whether a pod's containers all wait for their first start."""
    containers = container_statuses(pod)
    has_started = (container.get("restartCount") or not at(container, "state", "waiting") for container in containers)
    return dig(pod, "status", "phase") == "Pending" and bool(containers) and not any(has_started)


def _broken_since(pod: Object) -> object:
    """Return when a pod last stopped being ready, or else when it was created."""
    return condition_of(pod, "Ready").get("lastTransitionTime") or dig(pod, "metadata", "creationTimestamp")


def _is_unready(value: Object) -> bool:
    return str(condition_of(value, "Ready").get("status", "True")) != "True"


def _runs_for_good(pod: Object) -> bool:
    return dig(pod, "spec", "restartPolicy") in (None, "Always")
