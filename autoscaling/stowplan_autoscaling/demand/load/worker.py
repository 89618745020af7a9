"""A queue and the workers that empty it: length, age of the oldest message, time to drain.

    queue.advance(now); queue.set_pods(columns); wanted = queue.cpu_demand(); queue.grant(available); queue.sample()

The same calls as a service (`service.py`), but there is one queue for all: workers fetch, so a faster one does more,
and no message is lost, only the work on those in the hands of a worker that ends (`in_hand.py`). The length is exact
between calls, and so is the age: first in, first out, so the oldest message is the one that arrived when the total of
arrivals was what has been done by now.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from .ceilings import Bound, Ceiling, bound, level
from .checks import at_least, count
from .fluid import CATCH_UP, flow
from .in_hand import InHand
from .latency import service_time
from .loaded import LoadedPods
from .pods import FixedUse, PodColumns, PodModel, warm_factor, warm_from
from .series import Floats, Series
from .service import BY_CPU, BY_NO_POD, BY_THREADS

_NO_LIMIT: Final = np.asarray([np.inf])
_TRACE: Final = 1e-9
"""Share of some messages; more than what sums lose to rounding, and far less than one message."""
_LOOK_AHEAD: Final = 100_000
"""So many pieces of load `empty_at` looks at."""
_LONG: Final = 10.0
"""Seconds. Messages that take this long count as served only when finished, and are not split among idle workers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerModel(PodModel):
    """What a message costs. Raises FieldError.

    `cpu_per_message` core seconds, `wait_per_message` seconds outside the CPU, `memory_per_message` bytes while a
    worker has it in hand, `concurrency` messages that a pod works on at once. A message needs some time.
    `prefetch` messages that a pod takes from the broker at most, with those that it works on.
    """

    cpu_per_message: float
    wait_per_message: float = 0.0
    memory_per_message: float = 0.0
    concurrency: int = 1
    prefetch: int = 0

    def __post_init__(self) -> None:
        PodModel.__post_init__(self)
        at_least("cpuPerMessage", self.cpu_per_message)
        at_least("waitPerMessage", self.wait_per_message)
        at_least("memoryPerMessage", self.memory_per_message)
        count("concurrency", self.concurrency)


@dataclass(frozen=True, slots=True, kw_only=True)
class QueueSample:
    """A queue at one moment. Rates per second; arrays have one entry per pod, in the order of its columns."""

    arriving: float
    serving: float
    in_hand: float
    """Messages that are being worked on."""
    length: float
    """Messages that wait."""
    age: float
    """Seconds since the oldest of them arrived; 0 if none waits."""
    drain: float
    """Seconds until the queue is empty if load and capacity stay as they are; infinite if it never is."""
    limited_by: str
    """What keeps it from working faster while messages wait: "", "cpu", "threads", "no ready pod", a ceiling's name."""
    cpu: Floats
    memory: Floats


class WorkQueue(LoadedPods):
    """The state of one queue and its workers. Times are seconds since the start of the run."""

    def __init__(
        self,
        model: WorkerModel,
        load: Series,
        *,
        ceilings: Sequence[Ceiling] = (),
        backlog: float = 0.0,
        start: float = 0.0,
    ) -> None:
        super().__init__(load, ceilings, start)
        self.model = model
        self.arrived = at_least("backlog", backlog)
        """Messages since the start, with those that waited then."""
        self.length = float(backlog)
        self.taken = 0.0
        """Messages since the start that wait no more: `served`, and the work done on those in hand."""
        self._done = 0.0
        self._hands = InHand(model.concurrency)
        self._is_long = model.cpu_per_message + model.wait_per_message >= _LONG
        self._longest = self.length
        """The length at its longest since the queue was last empty."""
        self._start = start
        self._before = backlog - load.cumulative(start)
        self._know_pods()

    # ---- what happens to it ----------------------------------------------------------------------------------------

    def advance(self, now: float) -> None:
        """See LoadedPods.advance."""
        before = self._done
        super().advance(now)
        if self._done > before:
            self._hands.work((self._done - before) * self._part)
        if not self.length and not self.load.at(now):
            self._hands.forget()
        if finished := min(self._hands.finish(now), self.length):
            self.length = self.length - finished if self.length - finished > _TRACE else 0.0
            self.taken += finished
        self._longest = max(self._longest, self.length) if self.length else 0.0
        unfinished = self._hands.unfinished(self._in_hand()) if self._is_long else 0.0
        # Work that is done a second time does not count twice.
        self.served = max(self.served, self.taken - unfinished)

    def _piece(self, a: float, b: float, value: float, slope: float) -> None:
        seconds = b - a
        arrived = seconds * (value + slope * seconds / 2)
        self.arrived += arrived
        if not self.length and max(value, value + slope * seconds) <= self.capacity:
            done = arrived
        else:
            one = np.asarray([[self.length], [value], [slope], [self._pace(max(value, value + slope * seconds))]])
            part = flow(one[0], one[1], one[2], one[3], _NO_LIMIT, seconds)
            done, left = float(part.served[0]), float(part.backlog[0])
            self.length = left if left > _TRACE * done else 0.0
        self.taken += done
        self._done += done

    def _settle(self) -> None:
        """Book what the pods did since pods, cores or costs last changed."""
        if self._settled == self.now:
            return
        fixed = self._fixed.cpu_seconds(self._cores, self._settled, self.now)
        self._cpu_seconds = self._cpu_seconds + fixed + self._done * self._part * self._work / self.pods.speed
        self._done = 0.0
        self._settled = self.now

    def set_pods(self, pods: PodColumns, *, lost: Collection[str] = ()) -> None:
        """Other pods, or the same in another state, from now on. `lost`: those that were killed.

        A pod that is no longer ready finishes its messages if it runs long enough. Otherwise they are delivered again.
        New pods may use all the cores there are until `grant` says otherwise.
        """
        self._settle()
        rates = self._part * self.capacity if math.isfinite(self.capacity) else np.zeros(len(self.pods))
        again = self._hands.change(self.pods, pods, lost=lost, held=self._in_hand(), rates=rates, now=self.now)
        if again > _TRACE:
            self.length += again
            self.taken -= again
        self._take_over(pods)
        self._know_pods()

    def grant(self, cores: Floats) -> None:
        """Cores that each pod may use from now on: `CpuShares.available` of the contention on its node."""
        self._settle()
        self._cores = np.asarray(cores, dtype=np.float64)
        self._capacity()

    # ---- what it can do --------------------------------------------------------------------------------------------

    def _know_pods(self) -> None:
        """What stays as long as the pods do."""
        pods = self.pods
        self._fixed = FixedUse(self.model, pods)
        self._warm_from, self._is_warm = warm_from(self.model, pods), False
        ready = np.flatnonzero(pods.ready)
        self._bound = bound(self.ceilings, len(ready))
        self._mask = np.zeros(len(pods), dtype=np.bool_)
        self._mask[ready[: self._bound.useful]] = True
        self._capacity()

    def _capacity(self) -> None:
        model, pods = self.model, self.pods
        if not self._is_warm:
            self._is_warm = self.now >= self._warm_from
            factor = (
                np.ones(len(pods)) if self._is_warm else warm_factor(self._fixed.costs, self._fixed.times, self.now)
            )
            self._work = model.cpu_per_message * factor
            self._most = self._rates(np.full(len(pods), np.inf))
            """Messages per second of each pod if it had all the cores that it wants."""
        with_cpu = self._rates(np.maximum(self._cores - model.idle_cpu, 0.0))
        self._own = float(with_cpu.sum())
        self.capacity = min(self._own, self._bound.rate)
        """Messages per second that the workers can do together."""
        if math.isfinite(self._own):
            self._part = with_cpu / (self._own or 1.0)
        else:
            endless = np.isinf(with_cpu)
            self._part = endless / np.count_nonzero(endless)

    def _rates(self, cores: Floats) -> Floats:
        """Messages per second of each useful pod with so many cores."""
        model, speed = self.model, self.pods.speed
        each = service_time(self._work, cores, speed) + model.wait_per_message
        rates = np.full(len(self.pods), np.inf)
        np.divide(float(model.concurrency), each, out=rates, where=each > 0)
        whole = np.full(len(self.pods), np.inf)
        # An infinite number of cores and no work at all: no bound.
        np.divide(cores * speed, self._work, out=whole, where=self._work > 0)
        return np.where(self._mask, np.minimum(rates, whole), 0.0)

    def _pace(self, load: float) -> float:
        """Messages per second while some wait: one long message keeps one worker busy, however many are idle."""
        if not self._is_long or not self._bound.useful:
            return self.capacity
        slots = self._bound.useful * self.model.concurrency
        return min(self.capacity, load + max(self._longest, self.length, 1.0) * self._own / slots)

    @property
    def bound(self) -> Bound:
        """What the ceilings leave of the present pods."""
        return self._bound

    def cpu_demand(self) -> Floats:
        """Cores that each pod would use now if nobody else were on its node, and it had no limit."""
        model, pods = self.model, self.pods
        fixed = self._fixed.cpu(self.now)
        if not self._bound.useful or not model.cpu_per_message:
            return fixed
        rates = self._most
        together = self._bound.rate if self.length > 0 else min(self._bound.rate, self.load.at(self.now))
        if self._is_long and self.length > 0:
            each = float(rates.max()) / model.concurrency
            together = min(together, self.load.at(self.now) + max(self._longest, 1.0) * each)
        share = level(rates[self._mask].tolist(), together)
        result: Floats = fixed + np.minimum(rates, share) * self._work / pods.speed
        return result

    # ---- how it is -------------------------------------------------------------------------------------------------

    @property
    def undelivered(self) -> float:
        """The messages that no worker has begun. `length` also holds the work that remains on long ones in hand."""
        waiting = self.length - self._hands.left(self._in_hand()) if self._is_long else self.length
        return waiting if waiting > _TRACE * max(self._longest, 1.0) else 0.0

    @property
    def prefetched(self) -> float:
        """The part of the `undelivered` messages that waits in the pods, and that the broker counts as in flight."""
        return min(self.undelivered, self._bound.useful * max(self.model.prefetch - self.model.concurrency, 0))

    @property
    def age(self) -> float:
        """Seconds since the oldest waiting message arrived; those from before the start count from the start."""
        return self.age_at(self.now, self.arrived - self.length) if self.length > 0 else 0.0

    def age_at(self, time: float, served: float) -> float:
        """The same at an earlier time, by which so many messages had been `taken`."""
        # A trace of a message beyond those that are done: where nothing arrived for a while, the oldest that waits is
        # the first one after that while, not the last one before it.
        head = self.load.time_of(served - self._before + _TRACE * max(self.arrived, 1.0))
        return time - min(max(head, self._start), time)

    @property
    def drain(self) -> float:
        """Seconds until the queue is empty if load and capacity stay as they are; infinite if it never is."""
        if self.length <= 0:
            return 0.0
        load = self.load.at(self.now)
        net = self._pace(load) - load
        return self.length / net if net > 0 else math.inf

    def empty_at(self) -> float:
        """When the queue will be empty with the present capacity and the load to come; infinite if not foreseeable."""
        if self.length <= 0:
            return self.now
        length, t = self.length, self.now
        for _ in range(_LOOK_AHEAD):
            end = self.load.next_change(t)
            a, s = self.load.at(t) - self._pace(self.load.at(t)), self.load.slope(t)
            found = _first_root(length, a, s)
            if t + found <= end:
                return t + found
            if not math.isfinite(end):
                return math.inf
            length += (end - t) * (a + s * (end - t) / 2)
            t = end
        return math.inf

    @property
    def memory(self) -> Floats:
        """Bytes in use at this moment, by pod; not to be changed."""
        fixed, each = self._fixed.memory(self.now), self.model.memory_per_message
        return fixed + each * self._in_hand() if each else fixed

    def _serving(self) -> float:
        load = self.load.at(self.now)
        if self._is_long and self.length > 0:
            return self._pace(load)
        return min(load + self.length / CATCH_UP, self.capacity)

    def _in_hand(self) -> Floats:
        """Messages that each pod works on: their rate times what each takes (Little)."""
        model, own = self.model, self._serving() * self._part
        each = service_time(self._work, self._cores, self.pods.speed) + model.wait_per_message
        return np.minimum(own * np.where(own > 0, each, 0.0), float(model.concurrency))

    def sample(self) -> QueueSample:
        """Rates, age, cores and memory at this moment."""
        arriving, serving = self.load.at(self.now), self._serving()
        used = np.minimum(self._fixed.cpu(self.now), self._cores)
        return QueueSample(
            arriving=arriving,
            serving=serving,
            in_hand=float(self._in_hand().sum()),
            length=self.length,
            age=self.age,
            drain=self.drain,
            limited_by=self._limited_by(arriving),
            cpu=used + serving * self._part * self._work / self.pods.speed,
            memory=self.memory,
        )

    def _limited_by(self, arriving: float) -> str:
        if self.length <= 0 and arriving <= self.capacity:
            return ""
        if not self._mask.any():
            return BY_NO_POD
        if self._bound.rate < self._own:
            return self._bound.rate_by
        if self._bound.useful_by:
            return self._bound.useful_by
        return BY_CPU if self._own < float(self._most.sum()) * (1 - 1e-12) else BY_THREADS


def _first_root(length: float, a: float, s: float) -> float:
    """The first x > 0 with length + a·x + s·x²/2 = 0; infinite if there is none. `length` is above 0."""
    square = a * a - 2 * s * length
    if square < 0:
        return math.inf
    # The two roots without cancellation: q and then length / q.
    q = -a + math.sqrt(square) if a < 0 else -a - math.sqrt(square)
    roots = [2 * length / q] if q else []
    if s:
        roots.append(q / s)
    return min((x for x in roots if x > 0), default=math.inf)
