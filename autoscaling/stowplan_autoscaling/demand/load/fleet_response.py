"""How long the requests of all services take, and what pods hold for them: at one moment, and over a piece of load.

A part of `Fleet` (`fleet.py`). Response times are worked out pod by pod, which is dear: over time only while requests
wait, for services that are `watched`, and while pods have another load than at the last moment that was asked about.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.demand.contention.quota import Bursts, throttling
from stowplan_scheduler.cache.flags import any_true, true_at

from .fleet_capacity import ROUNDING, FleetCapacity
from .fleet_rows import Ints, Part
from .fluid import CATCH_UP, flow
from .latency import Response, waiting_time
from .ledger import Ledger
from .pods import Booleans
from .series import Floats

_STEPS: Final = np.linspace(0.0, 1.0, 9)[:, None]
"""A piece of load with a backlog is judged in eight steps: their bounds, as shares of its length."""

_ALIKE: Final = 0.1
"""Share by which another load may move response times, and those of the moment before still stand in for them."""


class Measured(NamedTuple):
    """What rows do at one moment: requests per second, response times, cores and bytes in use."""

    arriving: Floats
    response: Response
    cpu: Floats
    memory: Floats


class Traffic(NamedTuple):
    """What a service does at one moment: requests served per second, and their mean response time, NaN without any."""

    rate: float
    mean: float
    is_easy: bool
    """Whether nothing waits, or is about to."""


class FleetResponse(FleetCapacity):
    """Nothing that is asked here changes what happens."""

    def __init__(self, ledger: Ledger) -> None:
        super().__init__(ledger)
        self.on_timed: list[Callable[[Part, Response], None]] = []
        """Told what requests took, in arrays of (steps, rows); `rate` holds requests there, not requests per second."""
        self.quotas: Callable[[Ints], Floats] | None = None
        """This returns the CPU limits, in cores, of the pods at some places of the ledger."""
        self._measured: Measured | None = None
        """Of all rows, as long as nothing has changed since."""
        self._traffic: tuple[Measured, list[Traffic]] | None = None
        """Of all services, with what they were made of."""

    # ---- over a piece of load: `value`, `slope` and `seconds` by service ---------------------------------------------

    def _is_to_be_timed(self, numbers: Ints, load: Floats) -> Booleans:
        """Of services without a backlog: those for which what `traffic` said last will not do.

        A response time is at worst inverse to the rate that a pod has to spare (`latency.py`, one server).
        """
        if not any_true(self.has_requests):
            return self.watched[numbers]
        shown, portion = self._shown[numbers], self._portion[numbers]
        each = load * portion
        found: Booleans = np.abs(each - shown) > _ALIKE * (self.easy[numbers] * portion - each)
        return found | self.watched[numbers]

    def _time_easy(self, part: Part, value: Floats, slope: Floats, seconds: Floats) -> None:
        """Nothing waits: all is judged by the load in the middle."""
        self.refresh(part.numbers)
        arriving = self.share[part.rows] * (value + slope * seconds / 2)[None, part.of]
        self._time(part, arriving, np.zeros_like(arriving), arriving * seconds[part.of])

    def _time_busy(self, part: Part, value: Floats, slope: Floats, seconds: Floats) -> None:
        """Before the backlogs move on."""
        rows, times = part.rows, _STEPS * seconds[part.of]
        arriving = np.broadcast_to(self.share[rows] * value[part.of], times.shape)
        rising = self.share[rows] * slope[part.of]
        flown = flow(self.backlog[rows], arriving, rising, self.rate[rows], self.limit[rows], times)
        served = np.maximum(np.diff(flown.served, axis=0), 0.0)
        self._time(part, _middles(arriving + rising * times), _middles(flown.backlog), served)

    def _time(self, part: Part, arriving: Floats, backlog: Floats, served: Floats) -> None:
        found = self._response_to(part, np.maximum(arriving, 0.0), backlog)
        response = Response(found.fixed, found.waiting, served)
        self.timed[part.numbers] += np.add.reduceat(served.sum(axis=0), part.starts)
        self.spent[part.numbers] += np.add.reduceat(response.inside.sum(axis=0), part.starts)
        for listener in self.on_timed:
            listener(part, response)

    # ---- at this moment --------------------------------------------------------------------------------------------

    def measure(self, part: Part) -> Measured:
        """Rates, response times, cores and memory at this moment, by row."""
        if self._measured is not None:
            every = self._measured
            if part is self._all:
                return every
            rows, response = part.rows, every.response
            return Measured(
                every.arriving[rows],
                Response(response.fixed[rows], response.waiting[rows], response.rate[rows]),
                every.cpu[rows],
                every.memory[rows],
            )
        self.refresh(part.numbers)
        rows = part.rows
        arriving, response = self._response(part)
        cpu = np.minimum(self._fixed_cpu(part), self.cores[rows])
        found = Measured(
            arriving,
            response,
            cpu + response.rate * self.work[rows] / self.speed[rows],
            self._fixed_memory(part) + self._request_memory(part, response),
        )
        if part is self._all:
            self._measured = found
        return found

    def foreseen(self, number: int, pod: int, then: float) -> float | None:
        """Requests that a pod of a service will serve until then, if all go through; None where `advance` must tell."""
        now = self.now.item(number)
        loads = self._lines.ends(number, now, then)
        if (
            loads is None
            or self.refused.item(number)
            or not self.calm.item(number)
            or max(loads) > self.easy.item(number)
        ):
            return None
        return (then - now) * sum(loads) / 2 * self.share.item(self.first.item(number) + pod)

    def traffic(self, number: int) -> Traffic:
        """What a service does at this moment: of its `Response` the sum of the rates, and the mean."""
        found = self.measure(self.all())
        if self._traffic is None or self._traffic[0] is not found:
            self._traffic = found, self._traffic_of(found.response)
        return self._traffic[1][number]

    def _traffic_of(self, response: Response) -> list[Traffic]:
        rate, spent = response.rate, response.inside
        # Nobody is busy in the rows beyond the last pod.
        sums = zip(np.add.reduceat(rate, self.first).tolist(), np.add.reduceat(spent, self.first).tolist(), strict=True)
        load = self.load(self.all())
        are_easy = self.calm & (load <= self.easy)
        np.multiply(load, self._portion, out=self._shown, where=are_easy & (load > 0))
        return [
            Traffic(served, seconds / served if served else math.nan, is_easy)
            for (served, seconds), is_easy in zip(sums, are_easy.tolist(), strict=True)
        ]

    def moved_memory(self, part: Part) -> Part:
        """Those whose pods may hold other memory than when they were named here last."""
        moved = part.numbers[~self._still[part.numbers]]
        if moved.size:
            self._still[moved] = self._keeps[moved] & (self.now[moved] >= self.quiet_from[moved])
        return self.part(moved)

    def memory(self, part: Part) -> Floats:
        """Bytes in use, by row: of `measure` no more than that."""
        fixed = self._fixed_memory(part)
        if not self._holds_memory:
            return fixed
        self.refresh(part.numbers)
        return fixed + self._request_memory(part, self._response(part)[1])

    def _response(self, part: Part) -> tuple[Floats, Response]:
        """Requests per second that arrive at each row now, and what becomes of them."""
        arriving = self.share[part.rows] * self.load(part)[part.of]
        return arriving, self._response_to(part, arriving, self.backlog[part.rows])

    def _response_to(self, part: Part, arriving: Floats, backlog: Floats) -> Response:
        rows = part.rows
        rate, alone = self.rate[rows], self.alone[rows]
        serving = np.minimum(arriving + backlog / CATCH_UP, rate)
        waiting = waiting_time(alone, self.free[rows], _share(serving, self.by_cpu[rows]))
        if (limited := self._limited(part)).size:
            alone = alone.copy()
            alone[limited], waiting[..., limited] = self._under_quota(part, limited, serving[..., limited])
        fixed = alone + self.wait[rows]
        in_line = waiting_time(fixed, self.threads[rows], _share(serving, self.by_threads[rows]))
        return Response(fixed + _share(backlog, rate), waiting + in_line, serving)

    def _limited(self, part: Part) -> Ints:
        """Return the positions, among the part's rows, of serving pods that their limit binds, not their node."""
        if self.quotas is None or not any_true(self.has_requests):
            return np.zeros(0, np.int64)
        rows = part.rows
        is_bound = self.cores[rows] >= self.quotas(self.place[rows]) - ROUNDING
        return true_at(is_bound & (self.rate[rows] > 0) & self.has_requests[part.numbers][part.of])

    def _under_quota(self, part: Part, limited: Ints, serving: Floats) -> tuple[Floats, Floats]:
        """Return the time that a request runs, at the full speed of a core, and the mean time that it is throttled."""
        rows = part.rows
        alone, free = (self.work[rows] / self.speed[rows])[limited], self.free[rows][limited]
        delay = np.zeros(serving.shape)
        for size, limit in dict.fromkeys(zip(alone.tolist(), free.tolist(), strict=True)):
            same = (alone == size) & (free == limit)
            delay[..., same] = throttling(serving[..., same] * size, limit, Bursts(size)).delay
        return alone, delay

    def _request_memory(self, part: Part, response: Response) -> Floats:
        """Bytes of the requests that are in each pod: rate times response time (Little), at most one per thread."""
        result: Floats = np.minimum(response.inside, self.threads[part.rows]) * self.request_memory[part.rows]
        return result


def _share(amount: Floats, capacity: Floats) -> Floats:
    """amount / capacity; 0 where there is no capacity, or endless."""
    result = np.zeros(amount.shape)
    np.divide(amount, capacity, out=result, where=(capacity > 0) & np.isfinite(capacity))
    return result


def _middles(bounds: Floats) -> Floats:
    """Of each step, from the values at its bounds."""
    return (bounds[:-1] + bounds[1:]) / 2
