"""Finds the pods of a dump that are broken, as opposed to still starting."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.ecosystem.clouds.other import is_guard_pod
from stowplan_scheduler.timestamps import parse_time

_STUCK: Final = (
    "CrashLoopBackOff",
    "ImagePullBackOff",
    "ErrImagePull",
    "ErrImageNeverPull",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
)
_RESTARTS: Final = 3
"""A container that has just failed, after this many restarts, is about to back off again."""
LONGEST_START: Final = 20 * MINUTE


class ContainerFailure(NamedTuple):
    """A container that cannot start or keeps crashing, with the kubelet's reason."""

    container: str
    reason: str


def broken_pods(objects: Sequence[Manifest]) -> set[str]:
    """Return the keys of the pods that crash-loop, cannot start, or have long been unready on a ready node."""
    dumped = [each for each in objects if each.dumped and each.kind in {"Pod", "Node"}]
    unready = [each for each in dumped if _ready(each).get("status", "True") != "True"]
    if not unready:
        return set()
    lost_nodes = {each.name for each in unready if each.kind == "Node"}
    taken = max(_time(one) for each in dumped for one in entries(at(each.value, "status"), "conditions"))
    broken = set()
    for pod in unready:
        spec = at(pod.value, "spec")
        if pod.kind != "Pod" or spec.get("nodeName") in lost_nodes or spec.get("restartPolicy", "Always") != "Always":
            continue
        # A guard has nothing to start. It is unready because its part of the control plane is.
        is_guard = is_guard_pod(pod.namespace, pod.name, at(pod.value, "metadata", "labels"))
        if is_guard or container_failure(pod.value) or 0 < _time(_ready(pod)) < taken - LONGEST_START:
            broken.add(pod.key)
    return broken


def _ready(manifest: Manifest) -> dict[str, Any]:
    conditions = entries(at(manifest.value, "status"), "conditions")
    return next((each for each in conditions if each.get("type") == "Ready"), {})


def _time(condition: dict[str, Any]) -> int:
    text = condition.get("lastHeartbeatTime") or condition.get("lastTransitionTime")
    return parse_time(text) if isinstance(text, str) and text else 0


def container_failure(pod: dict[str, Any]) -> ContainerFailure | None:
    """Return the first failing container of a pod, if it has one."""
    status = at(pod, "status")
    for each in (*entries(status, "initContainerStatuses"), *entries(status, "containerStatuses")):
        if (reason := at(each, "state", "waiting").get("reason")) in _STUCK:
            return ContainerFailure(str(each.get("name")), reason)
        restarts, code = each.get("restartCount"), at(each, "state", "terminated").get("exitCode")
        if code and isinstance(restarts, int) and restarts >= _RESTARTS:
            return ContainerFailure(str(each.get("name")), f"exit code {code}")
    return None
