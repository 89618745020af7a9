"""This module models the pods of Jobs. Each demands CPU until its work ends, and runs as fast as its share allows.

The kubelet model tracks the remaining work and ends the container; this module tracks demand and usage until then.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND, Timer
from stowplan_scheduler.cache.flags import true_at

from .usage_table import Booleans, Floats, Ints, Roster

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.pods import PodLife
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.metrics.usage_history import UsageHistory

    from .applications import Applications
    from .container_use import Split

LOAD: Final = "tasks"
"""All tasks share this name in the usage history."""

_EMPTY: Final = np.zeros(0, np.int64)


class _Run:
    __slots__ = ("row", "timers")

    def __init__(self, row: int) -> None:
        self.row = row
        self.timers: list[Timer] = []


class Tasks:
    """This class tracks all running pods of Jobs."""

    def __init__(self, world: World, roster: Roster, applications: Applications, changed: Callable[[], None]) -> None:
        """`changed` is called when a task's CPU demand changes by itself."""
        self._world = world
        self._roster = roster
        self._applications = applications
        self._changed = changed
        self._runs: dict[str, _Run] = {}
        self._rows: Ints | None = _EMPTY
        self._at_work: Booleans = np.zeros(0, np.bool_)
        self._speeds: Floats = np.zeros(0)
        """This is the speed last sent to the kubelet, or NaN until one is sent for this container. Both are by row."""
        self._ended: dict[str, int] = {}
        """These are the rows of pods whose work has ended; the usage history still refers to them."""
        self.history: UsageHistory | None = None

    def __len__(self) -> int:
        return len(self._runs)

    def begin(self, pod: ClusterPod, life: PodLife, start: str, split: Split) -> None:
        """Start the task of a pod whose containers run; other pods use nothing. `start` names the kubelet's draws."""
        workload = life.workload
        own = self._applications.pod_tasks.get(life.key)
        task = None if workload is None else own or self._applications.task_of(workload.name)
        if workload is None or task is None:
            return
        self.end(life.key)
        row = self._roster.add(pod, workload.number, split)
        if self.history is not None:
            self.history.assign(row, self.history.load(LOAD), life.uid)
        self._free(life.key)
        run = self._runs[life.key] = _Run(row)
        if more := len(self._roster.keys) - len(self._at_work):
            self._at_work, self._speeds = np.pad(self._at_work, (0, more)), np.pad(self._speeds, (0, more))
        self._at_work[row], self._speeds[row] = True, np.nan
        wanted = life.cpu / 1000 if task.cpu is None else task.cpu
        first, *later = (*(size for _, size in task.growth), life.memory if task.memory is None else task.memory)
        self._roster.hold(np.array([row]), np.array([first], np.float64))
        kernel = self._world.kernel
        for (until, _), size in zip(task.growth, later, strict=True):
            run.timers.append(kernel.later(kernel.now + round(until * SECOND), partial(self._grow, run, size)))
        if task.wait:
            u = self._world.streams.uniform("kubelet/run", start)
            when = kernel.now + round(task.run.of(u) * task.wait)
            run.timers.append(kernel.later(when, lambda: self._work(run, wanted)))
        else:
            self._roster.demand[row] = wanted
        self._rows = None

    def _grow(self, run: _Run, memory: float) -> None:
        self._roster.hold(np.array([run.row]), np.array([memory], np.float64))
        if self._roster.has_passed_limit:
            self._changed()

    def _work(self, run: _Run, cpu: float) -> None:
        """End a task's waiting phase and start its CPU demand."""
        self._roster.demand[run.row] = cpu
        self._changed()

    def end(self, key: str) -> bool:
        """End a pod's work, and return whether it was a running task."""
        run = self._runs.pop(key, None)
        if run is None:
            return False
        for timer in run.timers:
            timer.cancel()
        self._roster.keep(run.row)
        self._ended[key] = run.row
        self._at_work[run.row] = False
        self._rows = None
        return True

    def forget(self, key: str) -> None:
        """Free the row of a pod that is gone."""
        self._free(key)

    def _free(self, key: str) -> None:
        row = self._ended.pop(key, None)
        if row is not None:
            self._roster.free(row)

    # ---- load updates ------------------------------------------------------------------------

    def account(self, seconds: float) -> None:
        """Add the core-seconds that the running tasks have used since the last load update."""
        if not self._runs:
            return
        rows = self.rows
        self._roster.ledger.seconds[rows] += self._roster.division.granted[rows] * seconds

    def set_speeds(self, kubelets: Kubelets) -> None:
        """Tell the kubelets how fast each task progresses."""
        if not self._runs:
            return
        roster, rows = self._roster, self.rows
        speeds, wanted = np.ones(len(rows)), roster.demand[rows]
        np.divide(roster.division.available[rows], wanted, out=speeds, where=wanted > 0)
        speeds = np.minimum(speeds, 1.0)
        changed = rows[speeds != self._speeds[rows]]
        self._speeds[rows] = speeds
        for row in changed.tolist():
            kubelets.set_speed(roster.keys[row], self._speeds.item(row))

    @property
    def rows(self) -> Ints:
        """Return the rows of the running tasks, in ascending order."""
        if self._rows is None:
            self._rows = true_at(self._at_work)
        return self._rows
