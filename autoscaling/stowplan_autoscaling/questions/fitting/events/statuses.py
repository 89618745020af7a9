"""Which objects are broken by their status, and what that status says in words."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import container_statuses, restarting_containers
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.event_reasons import OF_RUNTIME, SCALE_UP_FAILED
from stowplan_autoscaling.cosim.results.message_phrases import without_quotes
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml
from stowplan_autoscaling.questions.fitting.snapshot import Object, seconds_of

from .event import STATUS_SOURCE, Event, short_name, short_text, subject_key, text_in

_ALWAYS_HEARD: Final = frozenset({"Node", "NodeClaim", "NodePool", "CronJob"})
"""Only Events tell why a node stays, or why a CronJob starts no Job."""
_BAD_IF_TRUE: Final = frozenset(
    "ReplicaFailure Failed FailureTarget InvalidSpec ScalingLimited Fallback DisruptionTarget PodResizePending "
    "MemoryPressure DiskPressure PIDPressure NetworkUnavailable KernelDeadlock ReadonlyFilesystem".split()
)
_BAD_IF_FALSE: Final = frozenset(
    "Ready Available Progressing PodScheduled AbleToScale ScalingActive DisruptionAllowed "
    "Launched Registered Initialized NodeClassReady ValidationSucceeded NodeRegistrationHealthy".split()
)
_NO_FAULT: Final = frozenset(
    "TooFewReplicas ScaleUpLimit ScaleDownLimit ScalingDisabled DeploymentPaused AwaitingReconciliation "
    "PodCompleted".split()
)
_TOLD_BY_CONTAINERS: Final = frozenset({"ContainersNotReady", "ContainersNotInitialized"})
"""The message of these conditions only lists the containers."""


def is_worth_hearing(value: Object) -> bool:
    """Return whether a snapshot keeps messages about an object: it is broken, or it is a node or a pool."""
    kind, status = value["kind"], at(value, "status")
    if kind in _ALWAYS_HEARD or _is_autoscaler_status(value):
        return True
    if kind == "Pod":
        return _is_broken_pod(value)
    if any(_bad_conditions(value)):
        return True
    if kind == "PersistentVolumeClaim":
        return status.get("phase") != "Bound"
    if kind == "Job":
        return not status.get("active") and not status.get("completionTime")
    if kind == "PodDisruptionBudget":
        return not status.get("disruptionsAllowed")
    if kind == "DaemonSet":
        return not status.get("numberReady") or status.get("numberReady") != status.get("desiredNumberScheduled")
    wanted = dig(value, "spec", "replicas")
    return bool(wanted) and status.get("readyReplicas") != wanted


def status_events(value: Object) -> Iterator[Event]:
    """Yield the messages of an object's bad conditions, of its containers' states, and of its failed node groups."""
    subject = subject_key(value["kind"], at(value, "metadata"))
    parts = [part for part in _bad_conditions(value) if text_in(part, "reason") not in _TOLD_BY_CONTAINERS]
    if value["kind"] == "Pod":
        parts += [at(value, "status"), *_failed_states(value), *_closed_gates(value)]
    elif _is_autoscaler_status(value):
        parts += _failed_scale_ups(text_in(at(value, "data"), "status"))
    for part in parts:
        reason = short_name(text_in(part, "reason", "type"))
        if text := short_text(without_quotes(subject.kind, reason, text_in(part, "message"))):
            ended = seconds_of(part.get("finishedAt"))
            yield Event(subject=subject, reason=reason, text=text, source=STATUS_SOURCE, last_seen=ended)


def _is_autoscaler_status(value: Object) -> bool:
    return value["kind"] == "ConfigMap" and bool(dig(value, "metadata", "name") == AUTOSCALER_STATUS)


def _is_broken_pod(pod: Object) -> bool:
    phase = dig(pod, "status", "phase")
    if phase == "Succeeded":
        return False
    return phase != "Running" or any(_bad_conditions(pod)) or bool(restarting_containers(pod))


def _bad_conditions(value: Object) -> Iterator[Object]:
    for condition in entries(at(value, "status"), "conditions"):
        name, is_true = text_in(condition, "type"), str(condition.get("status")) == "True"
        is_bad = name in _BAD_IF_TRUE if is_true else name in _BAD_IF_FALSE
        if is_bad and text_in(condition, "reason") not in _NO_FAULT:
            yield condition


def _failed_states(pod: Object) -> Iterator[Object]:
    """Yield why each container that is not ready waits, and why the runtime could not start it.

    A container's own termination message is left out, because it can hold any secret.
    """
    for container in container_statuses(pod):
        if not container.get("ready"):
            yield at(container, "state", "waiting")
            ended = at(container, "state", "terminated") or at(container, "lastState", "terminated")
            if text_in(ended, "reason") in OF_RUNTIME:
                yield ended


def _closed_gates(pod: Object) -> Iterator[Object]:
    """Yield the conditions of a pod's readiness gates that are not true, such as a load balancer's health check."""
    gates = {text_in(gate, "conditionType") for gate in entries(at(pod, "spec"), "readinessGates")}
    for condition in entries(at(pod, "status"), "conditions"):
        gate, message = text_in(condition, "type"), text_in(condition, "message")
        if gate in gates and message and str(condition.get("status")) != "True":
            yield {**condition, "message": f"{gate}: {message}"}


def _failed_scale_ups(text: str) -> Iterator[Object]:
    """Yield the cloud's error for each node group in backoff. The status has it since Cluster Autoscaler 1.30."""
    try:
        status = next((document.value for document in read_yaml(text.encode(errors="replace"), "")), None)
    except InputError:
        return
    for group in entries(at(status), "nodeGroups"):
        error = at(group, "scaleUp", "backoffInfo")
        if message := text_in(error, "errorMessage", "errorCode"):
            yield {"reason": SCALE_UP_FAILED, "message": f"{text_in(group, 'name')}: {message}"}
