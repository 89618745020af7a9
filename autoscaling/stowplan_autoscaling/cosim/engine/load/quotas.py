"""Count the CFS periods in which CPU limits throttle the containers of a run.

Throttling below the limit delays work and loses none, so it does not act back on the run. The run only notes when the
ready pods change, and everything is computed at its end.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.limits import (
    bursts_of,
    certain_bursts,
    container_cores,
    runs_between_bursts,
)
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import ThrottlingReport
from stowplan_autoscaling.demand.contention.containers import container_limit, running_containers
from stowplan_autoscaling.demand.contention.quota import PERIOD, Bursts, Throttling, throttling

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.inputs.spec.demand import Demand

    from .engine import LoadEngine
    from .usage_table import Floats

_STEPS: Final = 1440
_HOUR: Final = 3600


class _Ready(NamedTuple):
    """From `since` on, a workload has so many ready `pods`. The oldest has these CPU limits and this main container."""

    since: float
    pods: int
    limits: dict[str, float]
    main: str


class Quotas:
    """Quotas follows the workloads whose bursts are known."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine) -> None:
        self._world, self._loads = world, loads
        self._demand: dict[str, list[Demand]] = defaultdict(list)
        for each in world.spec.demand:
            if each.web is not None or (each.usage is not None and any(one.size for one in each.usage.bursts)):
                self._demand[str(each.target)].append(each)
        for entry in world.spec.demand:
            if entry.worker is not None and str(entry.target) in self._demand:
                self._demand[str(entry.target)].append(entry)
        self._pods: dict[str, dict[str, ClusterPod]] = defaultdict(dict)
        self._changes = {name: [_Ready(-np.inf, 0, {}, "")] for name in self._demand}
        if self._demand:
            book.listeners.append(self._pod_changed)

    def _pod_changed(self, life: PodLife, _: ClusterPod | None, new: ClusterPod | None) -> None:
        if life.workload is None or life.workload.name not in self._demand:
            return
        pods, changes = self._pods[life.workload.name], self._changes[life.workload.name]
        before = next(iter(pods.values()), None)
        if new is not None and new.is_ready and new.deleted is None:
            pods[life.key] = new
        elif pods.pop(life.key, None) is None:
            return
        oldest, limits, main = next(iter(pods.values()), None), changes[-1].limits, changes[-1].main
        if oldest is not None and oldest is not before:
            limits, main = self._limits(oldest), self._loads.split_of(oldest).main
        changes.append(_Ready(self._world.seconds, len(pods), limits, main))

    def _limits(self, pod: ClusterPod) -> dict[str, float]:
        """Return the limits that can throttle: those below the cores of the node."""
        nodes = self._loads.nodes
        row = nodes.rows.get(pod.spec.node_name)
        cores = np.inf if row is None else nodes.cpu[row]
        limits = {name: container_limit(pod, name, "cpu") for name in running_containers(pod)}
        return {name: limit for name, limit in limits.items() if 0 < limit < cores}

    def finish(self, seconds: float) -> None:
        """Record the throttling of each limited container, in a run of this length."""
        for workload, changes in self._changes.items() if seconds > 0 else ():
            for container in sorted({name for each in changes for name in each.limits}):
                if (report := self._report(workload, container, seconds)) is not None:
                    self._world.recorder.throttling(workload, report)

    def _report(self, workload: str, container: str, seconds: float) -> ThrottlingReport | None:
        changes, demand, loaded = self._changes[workload], self._demand[workload], self._world.simulation
        likely = bursts_of(loaded, demand, container, changes[-1].main)
        if not likely.size:
            return None
        step = seconds / _STEPS
        times = np.linspace(step / 2, seconds - step / 2, _STEPS, dtype=np.float64)
        at = np.searchsorted([each.since for each in changes], times, side="right") - 1
        pods = np.array([each.pods for each in changes], np.float64)[at]
        limits = np.array([each.limits.get(container, 0.0) if each.pods else 0.0 for each in changes])[at]

        def under_limits(cores: Floats, bursts: Bursts) -> Throttling:
            found = np.zeros((3, _STEPS))
            for limit in np.unique(limits[limits > 0]).tolist():
                found[:, limits == limit] = throttling(cores[limits == limit], limit, bursts)
            return Throttling(*found)

        busiest, others = container_cores(loaded, demand, container, times, pods)
        throttled = under_limits(busiest, likely).throttled + (pods - 1) * under_limits(others, likely).throttled
        # The share and the delay decide the verdict. Harm that only larger bursts would do is a gap in the coverage.
        worst = under_limits(busiest, certain_bursts(demand, container, likely))
        hour = np.ones(min(max(round(_HOUR / step), 1), _STEPS))

        def worst_hour(part: Floats, whole: Floats) -> float:
            ratios = np.convolve(part, hour, "valid") / np.maximum(np.convolve(whole, hour, "valid"), 1e-6)
            return rounded(float(ratios.max()))

        # A limit that only the pods of the old revision had must not stand for the whole hour.
        active = np.where(limits > 0, worst.active, worst.active.max() * (pods > 0))
        if runs_between_bursts(demand, container):
            active = np.minimum(pods, 1.0)
        return ThrottlingReport(
            container=container,
            periods=round(float(throttled.sum()) * step / PERIOD),
            share=worst_hour(worst.throttled, active),
            delay=worst_hour(worst.delay * busiest, busiest),
        )
