"""Lower bounds of requests and limits that usage samples do not show: heaps, starts, and bursts and peaks."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import median_high
from typing import Any, Final

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.workloads.heaps import Heap, heaps_of
from stowplan_autoscaling.questions.fitting.lookback.records import WorkloadUse
from stowplan_autoscaling.questions.plan.small_run.timing import kill_deadline
from stowplan_scheduler.timestamps import TimestampError, parse_time

from .rules import CPU, MEMORY
from .settings import Floor, Size, quantity
from .sizing import rounded
from .workloads import Workload

Floors = dict[tuple[str, str], Floor]
"""Floors by container and resource."""
Objection = Callable[[str, str, int], str | None]
"""A function of a container, a resource and a limit, which says why the evidence does not clear that limit."""

_HEADROOM: Final = 1.25
_BESIDE_HEAP: Final = 256 * 2**20
"""A runtime needs at least this for its code, stacks and buffers."""
_LONGEST_START: Final = 1200
_SLOWER_START: Final = 2
_QUICK_START: Final = 10
"""A start may take `_SLOWER_START` times as long as today, or so many seconds."""


def request_floors(workload: Workload, pods: Sequence[Manifest]) -> Floors:
    """Return its floors with the memory that heaps may fill. A webhook may have added flags to the running `pods`."""
    floors = dict(workload.floors)
    for size, heap in _heaps(workload, pods):
        most = max(heap.size, heap.share * size.memory.limit)
        if heap.is_unknown:
            floor = Floor(size.memory.request, "its heap size may be set by a value that cannot be read")
        elif most:
            reason = f"its heap may grow to {quantity(MEMORY, rounded(MEMORY, most))}"
            floor = Floor(rounded(MEMORY, max(_HEADROOM * most, most + _BESIDE_HEAP)), reason)
        else:
            continue
        _raise(floors, size.container, MEMORY, floor)
    return floors


def growth_floors(workload: Workload, use: WorkloadUse) -> Floors:
    """Return its floors with today's memory for the containers that have shown no peak."""
    floors = dict(workload.floors)
    for size in workload.today.sizes:
        if size.container in use.containers and use.containers[size.container].memory.still_grows:
            floor = Floor(size.memory.request, "it was still growing when the history ended")
            _raise(floors, size.container, MEMORY, floor)
    return floors


def todays_limits(workload: Workload) -> Floors:
    """Return the floors that keep a Guaranteed pod as it is. They need no reason, as they are the default."""
    return {
        (size.container, resource): Floor(getattr(size, resource).limit)
        for size in workload.today.sizes
        for resource in (CPU, MEMORY)
    }


def limit_floors(workload: Workload, pods: Sequence[Manifest], objection: Objection) -> Floors:
    """Return its floors with the lowest limits that are known to be safe, where those are tied to the requests."""
    floors = request_floors(workload, pods)
    for size, heap in _heaps(workload, pods):
        if not workload.is_tied(size.container, MEMORY):
            continue
        if heap.share:
            _raise(floors, size.container, MEMORY, Floor(size.memory.limit, "its heap would shrink with its limit"))
        if heap.soft_limit:
            floor = Floor(rounded(MEMORY, _HEADROOM * heap.soft_limit), "it may grow to its GOMEMLIMIT")
            _raise(floors, size.container, MEMORY, floor)
    containers = container_specs(workload)
    for size in workload.today.sizes:
        if workload.is_tied(size.container, CPU):
            _raise(floors, size.container, CPU, _for_start(size, containers.get(size.container, {}), pods))
        for resource in (CPU, MEMORY):
            if workload.is_tied(size.container, resource):
                _raise(floors, size.container, resource, _cleared(size, resource, objection))
    return floors


def container_specs(workload: Workload) -> dict[str, Mapping[str, Any]]:
    """Return the containers of a workload's template, by name."""
    spec = workload.manifest.pod_spec
    return {container["name"]: container for part in CONTAINERS for container in entries(spec, part)}


def start_of(container: Mapping[str, Any], pods: Sequence[Manifest]) -> tuple[float | None, float]:
    """Return the seconds that a start takes, or None if no pod shows that, and those until a probe kills it."""
    # Without these probes a container is ready at once, however long it takes to start.
    is_probed = container.get("readinessProbe") or container.get("startupProbe")
    starts = [took for pod in pods if is_probed and (took := _start_seconds(pod, container["name"]))]
    # A pod that became ready much later than its probes allow had lost its readiness in between.
    deadline = kill_deadline(container)
    longest = max(_LONGEST_START, deadline) if math.isfinite(deadline) else _LONGEST_START
    starts = [took for took in starts if took <= longest]
    return median_high(starts) if starts else None, deadline


def _raise(floors: Floors, container: str, resource: str, floor: Floor) -> None:
    if floor.amount > floors.get((container, resource), Floor()).amount:
        floors[container, resource] = floor


def _heaps(workload: Workload, pods: Sequence[Manifest]) -> Iterator[tuple[Size, Heap]]:
    sizes = {each.container: each for each in workload.today.sizes}
    for manifest in (workload.manifest, *pods):
        yield from ((sizes[heap.name], heap) for heap in heaps_of(manifest.value) if heap.name in sizes)


def _cleared(size: Size, resource: str, objection: Objection) -> Floor:
    """Return the lowest limit that the evidence clears, with headroom for the days that were not replayed."""
    today: int = getattr(size, resource).limit
    step = rounded(resource, 0)
    limits = range(step, today, step)
    first = bisect_left(limits, True, key=lambda limit: objection(size.container, resource, limit) is None)
    lowest = limits[first] if first < len(limits) else today
    reason = objection(size.container, resource, limits[first - 1]) if first else None
    return Floor(min(rounded(resource, _HEADROOM * lowest), today), reason or "")


def _for_start(size: Size, container: Mapping[str, Any], pods: Sequence[Manifest]) -> Floor:
    """Return the CPU limit with which a start ends in time, even if it takes all of today's limit."""
    took, deadline = start_of(container, pods)
    if took is None:
        lowest = size.cpu.limit if math.isfinite(deadline) else rounded(CPU, size.cpu.limit / _SLOWER_START)
        return Floor(lowest, "no pod shows how long a start takes")
    allowed = min(max(_SLOWER_START * took, _QUICK_START), deadline / _HEADROOM)
    reason = f"a start took {seconds(took)} under today's limit"
    if math.isfinite(deadline):
        reason += f", and a probe kills it after {seconds(deadline)}"
    return Floor(rounded(CPU, size.cpu.limit * took / max(allowed, took)), reason)


def _start_seconds(pod: Manifest, container: str) -> float | None:
    """Return the time from a container's start until its pod was ready. Timestamps have whole seconds."""
    status = at(pod.value, "status")
    statuses = (*entries(status, "initContainerStatuses"), *entries(status, "containerStatuses"))
    own = next((each for each in statuses if each.get("name") == container), {})
    ready = next((each for each in entries(status, "conditions") if each.get("type") == "Ready"), {})
    started = at(own, "state", "running").get("startedAt")
    try:
        took = (parse_time(str(ready.get("lastTransitionTime"))) - parse_time(str(started))) / 1e9
    except TimestampError:
        return None
    return max(took, 1.0) if ready.get("status") == "True" and took >= 0 else None
