"""This module checks CPU and memory limits against the worst pod of a workload with recorded usage (`usage.worstPod`).

The load model runs the mean pod, which is what autoscalers and nodes see. A history does not show where the clients of
a hot pod go when it fails, or how soon it fails again, so the harm is counted and does not act back on the run. CPU
that the busiest pod wants above its limit is throttled and not served; memory above a limit is an OOM kill.

Nothing is polled. Whenever the ready pods change, the next time at which a limit is passed is read off the series.
"""

from __future__ import annotations

import math
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND, Timer
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of
from stowplan_autoscaling.cosim.results.clues import MemoryKill
from stowplan_autoscaling.demand.contention.containers import container_limit, running_containers
from stowplan_autoscaling.demand.contention.qos import UNLIMITED
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.demand.load.worst_pod import above_limit, busiest_load

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.loading.demand.loads import Load
    from stowplan_autoscaling.inputs.spec.demand import Usage

    from .engine import LoadEngine
    from .usage_table import Floats

_KILL_GAP: Final = 600.0
"""OOM kills in a workload are at least this many seconds apart: a restarted container takes time to grow again."""
_MOST_STEPS: Final = 5760
_TRACE: Final = 1e-6


class _Workload:
    """This class holds one demand entry's series on the time grid, and the ready pods of its target, oldest first."""

    def __init__(self, name: str, usage: Usage, load: Load, times: Floats) -> None:
        self.name, self.usage, self._load, self._times = name, usage, load, times
        self.ready: dict[str, ClusterPod] = {}
        self.timer: Timer | None = None
        self.next_kill = -math.inf
        self._caches = {each.name: each.page_cache for each in usage.worst_pod.containers}
        self._peaks = {name: float(curve.values(times).max(initial=0.0)) for name, curve in load.worst_memory.items()}

    @cached_property
    def load(self) -> Floats:
        """Return the CPU load on the time grid. It is computed only for workloads that need it."""
        return np.zeros(len(self._times)) if self._load.curve is None else self._load.curve.values(self._times)

    def cores_above(self, limit: int, steps: slice) -> Floats | None:
        """Return the cores that the skew puts above a limit in millicores; None if there can be none."""
        usage = self.usage
        if limit == UNLIMITED or usage.worst_pod.cpu_skew <= 1:
            return None
        return above_limit(self.load[steps], usage.idle_cpu, len(self.ready), usage.worst_pod.cpu_skew, limit / 1000)

    def memory_above(self, pod: ClusterPod, main: str, steps: slice) -> dict[str, Floats]:
        """Return the bytes above the limit for each container of a pod that may pass its limit."""
        usage, found = self.usage, {}
        for name in running_containers(pod):
            if not (limit := container_limit(pod, name, "memory")) or name not in self._peaks:
                continue
            # The kernel reclaims page cache before it kills.
            limit += self._caches[name]
            per_core = usage.memory_per_core if name == main else 0
            if per_core or self._peaks[name] > limit:
                cores = busiest_load(self.load[steps], usage.idle_cpu, len(self.ready), usage.worst_pod.cpu_skew)
                found[name] = self._load.worst_memory[name].values(self._times[steps]) + per_core * cores - limit
        return found


class WorstPods:
    """This class counts the throttling and OOM kills of the worst pods of a run."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine) -> None:
        self._world, self._loads = world, loads
        self._step = max(world.spec.sampling.period, world.spec.duration // _MOST_STEPS) / SECOND
        self._times = np.arange(self._step, world.spec.duration / SECOND, self._step)
        self._workloads: dict[str, list[_Workload]] = {}
        for each in world.spec.demand:
            if each.usage is not None and (each.usage.worst_pod.cpu_skew > 1 or each.usage.worst_pod.containers):
                workload = _Workload(each.name, each.usage, world.simulation.loads[each.name], self._times)
                self._workloads.setdefault(str(each.target), []).append(workload)
        if self._workloads:
            book.listeners.append(self._pod_changed)

    def start(self) -> None:
        """Begin to watch the limits."""
        for target, workloads in self._workloads.items():
            for workload in workloads:
                self._plan(target, workload)
                for container in workload.usage.worst_pod.containers:
                    for spike in container.spikes:
                        check = partial(self._spike, target, workload, container.name, spike.memory)
                        self._world.kernel.later(self._world.start + spike.at, check)

    def reload(self) -> None:
        """Follow the simulation's present series."""
        for target, workloads in self._workloads.items():
            for workload in workloads:
                if (curve := self._world.simulation.loads[workload.name].curve) is not None:
                    workload.load = curve.values(self._times)
                    self._plan(target, workload)

    def _spike(self, target: str, workload: _Workload, container: str, size: int) -> None:
        pod = next(iter(workload.ready.values()), None)
        if pod is None:
            # The time of a spike may be a guess, so it counts even while the workload is scaled to zero.
            own = (each for each in self._world.simulation.objects if each.described == target)
            limit = next((limits_of(each, "memory").get(container, 0.0) for each in own), 0.0)
        else:
            limit = container_limit(pod, container, "memory") if container in running_containers(pod) else 0.0
        if 0 < limit < size:
            is_sidecar = any(sidecar.name == container for sidecar in workload.usage.sidecars)
            self._count_kill(_over_limit(target, container, size, limit, is_sidecar=is_sidecar))

    def _pod_changed(self, life: PodLife, _: ClusterPod | None, new: ClusterPod | None) -> None:
        target = "" if life.workload is None else life.workload.name
        for workload in self._workloads.get(target, ()):
            before = len(workload.ready)
            if new is not None and new.is_ready and new.deleted is None:
                workload.ready[life.key] = new
            else:
                workload.ready.pop(life.key, None)
            if len(workload.ready) != before and self._world.has_begun:
                self._plan(target, workload)

    def _plan(self, target: str, workload: _Workload) -> None:
        """Set the timer to the first step after now at which a limit of the longest-ready pod is passed."""
        if workload.timer is not None:
            workload.timer.cancel()
            workload.timer = None
        pod = next(iter(workload.ready.values()), None)
        if pod is None:
            return
        split = self._loads.split_of(pod)
        first = int(self._times.searchsorted(self._world.seconds + _TRACE))
        steps = slice(first, None)
        times = self._times[steps]
        cores, sizes = workload.cores_above(split.cpu_limit, steps), workload.memory_above(pod, split.main, steps)
        passed = [(size > 0) & (times >= workload.next_kill) for size in sizes.values()]
        passed += [] if cores is None else [cores > _TRACE]
        if not passed or not (due := np.logical_or.reduce(passed)).any():
            return
        at = int(due.argmax())
        lost = 0.0 if cores is None else max(float(cores[at]), 0.0) * self._step
        killed = next((name for name, size in sizes.items() if size[at] > 0 and times[at] >= workload.next_kill), "")
        kill = None
        if killed:
            limit = container_limit(pod, killed, "memory")
            kill = _over_limit(target, killed, limit + sizes[killed].max(), limit, is_sidecar=killed != split.main)
        workload.timer = self._world.kernel.later(
            self._world.time_of(float(times[at])), lambda: self._passed(target, workload, lost, kill)
        )

    def _passed(self, target: str, workload: _Workload, lost: float, kill: MemoryKill | None) -> None:
        """Record the core-seconds that were lost in the step that ends now, and the OOM kill of a container, if any."""
        if lost:
            self._world.recorder.count("throttled_core_seconds", target, lost)
            if isinstance(model := self._loads.entries[workload.name].model, Service):
                model.fail(min(lost, model.load.at(self._world.seconds) * self._step))
        if kill is not None:
            workload.next_kill = self._world.seconds + _KILL_GAP
            self._count_kill(kill)
        self._plan(target, workload)

    def _count_kill(self, kill: MemoryKill) -> None:
        recorder = self._world.recorder
        recorder.count("oom_kills", kill.by)
        earlier = recorder.clues.memory_kills.get(kill.by)
        if earlier is None or earlier.used - earlier.allowed < kill.used - kill.allowed:
            recorder.clues.memory_kills[kill.by] = kill
        message = f"Container {kill.container} of the worst pod passes its memory limit"
        self._world.event("OverMemoryLimit", kill.by, message, source="kernel", kind="Warning")


def _over_limit(workload: str, container: str, needed: float, limit: float, *, is_sidecar: bool) -> MemoryKill:
    sidecar = container if is_sidecar else ""
    return MemoryKill(
        "", workload, round(needed), round(limit), is_over_limit=True, sidecar=sidecar, container=container
    )
