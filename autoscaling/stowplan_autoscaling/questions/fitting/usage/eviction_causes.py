"""Tell whether the kubelet can have evicted a pod for lack of memory, without reading its message."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import condition_of
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import Series
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    controller_key,
    dig,
    key_of,
    seconds_of,
)
from stowplan_autoscaling.questions.fitting.workloads import by_container

_FULL: Final = 0.7
"""A node can have run out of memory if the peaks of its pods add up to this share of it."""


def evicted_for_other_causes(
    objects: Sequence[Object], owners: Owners, peaks: Mapping[Key, Sequence[Series]], since: float
) -> set[Key]:
    """Return the workloads that have evicted pods in the snapshot, of which none can have lacked memory."""
    nodes = {key_of(value).name: value for value in objects if value["kind"] == "Node"}
    used: dict[str, float] = defaultdict(float)
    evicted: list[tuple[Key, Object]] = []
    pods = [value for value in objects if value["kind"] == "Pod"]
    if not any(dig(pod, "status", "reason") == "Evicted" for pod in pods):
        return set()
    for pod in pods:
        workload = owners.top(controller_key(pod) or key_of(pod))
        if dig(pod, "status", "reason") == "Evicted":
            evicted.append((workload, pod))
        elif dig(pod, "status", "phase") == "Running":
            used[str(dig(pod, "spec", "nodeName"))] += _peak(pod, peaks.get(workload, ()))
    for_memory = set()
    for workload, pod in evicted:
        name = str(dig(pod, "spec", "nodeName"))
        if _can_have_lacked_memory(pod, nodes.get(name), used[name] + _peak(pod, peaks.get(workload, ())), since):
            for_memory.add(workload)
    return {workload for workload, _ in evicted} - for_memory


def _can_have_lacked_memory(pod: Object, node: Object | None, used: float, since: float) -> bool:
    if node is not None and _had_pressure(node, "MemoryPressure", since):
        return True
    # The kubelet sets this condition if the node is under pressure, and not if the pod passed its own limit.
    if _has_disk_limit(pod) and not condition_of(pod, "DisruptionTarget"):
        return False
    if node is None:
        return True
    if _had_pressure(node, "DiskPressure", since) or _had_pressure(node, "PIDPressure", since):
        return False
    return used >= _FULL * amount_of(dig(node, "status", "allocatable", "memory"))


def _had_pressure(node: Object, name: str, since: float) -> bool:
    """Return whether a node has a pressure, or whether that ended after `since`, and not just with its first status."""
    condition = condition_of(node, name)
    changed = seconds_of(condition.get("lastTransitionTime")) or 0.0
    became_ready = seconds_of(condition_of(node, "Ready").get("lastTransitionTime")) or 0.0
    return condition.get("status") == "True" or changed > max(since, became_ready)


def _has_disk_limit(pod: Object) -> bool:
    spec = at(pod, "spec")
    if any(dig(volume, "emptyDir", "sizeLimit") for volume in entries(spec, "volumes")):
        return True
    return any(dig(container, "resources", "limits", "ephemeral-storage") for container in entries(spec, "containers"))


def _peak(pod: Object, peaks: Sequence[Series]) -> float:
    """Return the most memory that the containers of such a pod used, or else what they request."""
    recorded = by_container(peaks)
    total = 0.0
    for container in entries(at(pod, "spec"), "containers"):
        values = [float(series.values.max(initial=0.0)) for series in recorded.get(str(container.get("name")), ())]
        total += max(values, default=amount_of(dig(container, "resources", "requests", "memory")))
    return total
