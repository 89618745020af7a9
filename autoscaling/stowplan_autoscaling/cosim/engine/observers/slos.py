"""This module measures the SLOs of demands: requests that were too slow, and time in which a queue was too old.

Both are judged over the time between load updates. The state at an update is not representative, because most updates
happen when something has just changed.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.load.fleet import Fleet
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.demand.load.worker import WorkQueue

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.results.recorder import Recorder
    from stowplan_autoscaling.demand.load.fleet_rows import Part
    from stowplan_autoscaling.demand.load.latency import Response
    from stowplan_autoscaling.inputs.spec.faults import Objective

_STEPS: Final = 20
"""A period between load updates in which a queue may have been too old only in part is checked in this many steps."""


class Objectives:
    """This class measures the SLOs of spec.slo that name a demand, after each load update."""

    def __init__(self, world: World, loads: LoadEngine) -> None:
        self._world = world
        self._meters: list[_QueueAge | _Latencies] = []
        self._latency: dict[str, float] = {}
        """This maps each demand to the response time of its first latency SLO."""
        # The first SLOs of a fleet's services are measured together, then the second ones, and so on.
        together: dict[tuple[Fleet, int], dict[int, tuple[Objective, float]]] = {}
        counts: Counter[str] = Counter()
        for objective in world.spec.slo:
            model = loads.entries[objective.demand].model if objective.demand else None
            if objective.queue_age is not None and isinstance(model, WorkQueue):
                self._meters.append(_QueueAge(objective.name, model, objective.queue_age / SECOND))
            elif objective.latency is not None and isinstance(model, Service):
                latency = objective.latency / SECOND
                self._latency.setdefault(objective.demand, latency)
                together.setdefault((model.fleet, counts[objective.demand]), {})[model.number] = objective, latency
                counts[objective.demand] += 1
        self._meters += [_Latencies(fleet, wanted) for (fleet, _), wanted in together.items()]
        loads.after_look.append(self._look)

    def within(self, demand: str, model: Service) -> float:
        """Return the share of requests that meet the demand's first latency SLO now, or 1 if it has none."""
        latency = self._latency.get(demand)
        late = math.nan if latency is None else model.response.share_above(latency)
        return 1.0 if math.isnan(late) else 1 - late

    def _look(self) -> None:
        for meter in self._meters:
            meter.look(self._world.seconds, self._world.recorder)


class _QueueAge:
    """This meter checks one SLO: that no message is older than `age` seconds."""

    def __init__(self, name: str, queue: WorkQueue, age: float) -> None:
        self._name = name
        self._queue = queue
        self._age = age
        self._time, self._taken, self._length = 0.0, queue.taken, queue.length
        """These are the values at the last load update."""

    def look(self, seconds: float, recorder: Recorder) -> None:
        length = seconds - self._time
        if length <= 0 or self._queue.now != seconds:
            return
        late = length * self._share_too_old()
        self._time, self._taken, self._length = seconds, self._queue.taken, self._queue.length
        recorder.objective(self._name, total=length, missed=late, missed_seconds=late)

    def _share_too_old(self) -> float:
        """Return the share of the time since the last load update in which the queue was too old.

        While messages wait, workers keep a constant pace until the next load update.
        """
        queue, then, had_taken = self._queue, self._time, self._taken
        if not (self._length or queue.length) or queue.age_at(queue.now, had_taken) <= self._age:
            return 0.0
        if queue.age_at(then, queue.taken) > self._age:
            return 1.0
        middles = ((step + 0.5) / _STEPS for step in range(_STEPS))
        length, taken = queue.now - then, queue.taken - had_taken
        return sum(queue.age_at(then + at * length, had_taken + at * taken) > self._age for at in middles) / _STEPS


class _Latencies:
    """This meter checks one latency SLO for each of some services. `wanted` maps their numbers to (SLO, seconds)."""

    def __init__(self, fleet: Fleet, wanted: dict[int, tuple[Objective, float]]) -> None:
        numbers = sorted(wanted)
        self._fleet = fleet
        self._numbers = np.array(numbers, np.int64)
        self._objectives = [wanted[number][0] for number in numbers]
        self._latency = np.array([wanted[number][1] if number in wanted else 0.0 for number in range(len(fleet))])
        self._late = np.zeros(len(fleet))
        """These slow requests are not counted yet. Like `_latency`, it is by service and valid only for `wanted`."""
        self._before = [(0.0, 0.0, 0.0)] * len(numbers)
        """This holds when each SLO was last counted, and the requests served and dropped by then."""
        fleet.watched[numbers] = True
        fleet.on_timed.append(self._timed)

    def _timed(self, part: Part, response: Response) -> None:
        late = response.rate_above(self._latency[part.numbers][part.of])
        self._late[part.numbers] += np.add.reduceat(late.sum(axis=0), part.starts)

    def look(self, seconds: float, recorder: Recorder) -> None:
        fleet = self._fleet
        due = (fleet.now[self._numbers] == seconds).nonzero()[0]
        if not due.size:
            return
        numbers = self._numbers[due]
        columns = due, self._late[numbers], fleet.served[numbers], fleet.dropped[numbers]
        self._late[numbers] = 0.0
        for index, late, all_served, all_dropped in zip(*[each.tolist() for each in columns], strict=True):
            then, had_served, had_dropped = self._before[index]
            if then >= seconds:
                continue
            self._before[index] = seconds, all_served, all_dropped
            objective, served, dropped = self._objectives[index], all_served - had_served, all_dropped - had_dropped
            total, missed = served + dropped, dropped + late
            is_missed = total > 0 and missed > (1 - objective.share) * total
            recorder.objective(
                objective.name, total=total, missed=missed, missed_seconds=seconds - then if is_missed else 0.0
            )
