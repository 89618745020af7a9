"""All services of a run at once: one row per pod, one entry per service, and every rule once, on arrays.

    fleet = Fleet()
    web = Service(model, load, fleet=fleet)                   # the view of one of them
    part = fleet.part([web.number, ...])                      # or fleet.all()
    fleet.advance(part, now); fleet.want(part); fleet.grant(part, available); fleet.memory(part)

What a service does with its load, and what the calls mean, is told in `service.py`. With hundreds of services a look at
all of them is some eighty operations on columns, instead of as many for each.

Where the rows of a service are, and what the columns hold, is told in `fleet_rows.py`; what pods can do with their
cores, and which they want, in `fleet_capacity.py`; how long requests take, in `fleet_response.py`. Pods of a service
that are in the same state do the same as long as nothing waits and all are well supplied: what such a kind of pods
wants and uses is worked out once (`_by_kind`; `_by_row` is the same for each pod).
"""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_scheduler.cache.flags import all_true, any_true, true_at

from .ceilings import Ceiling, bound
from .fleet_capacity import ROUNDING
from .fleet_response import FleetResponse
from .fleet_rows import IDLE, STATES, UNUSED, WORKING, Ints, Part
from .fluid import flow
from .ledger import NOBODY, Ledger
from .pods import Booleans, PlacedPods, PodColumns, startup_ends, warm_from
from .series import Floats, Series

if TYPE_CHECKING:
    from .service import ServiceModel

_FEW: Final = 4
"""One in so many services is few: then going to their rows alone is quicker than to all rows."""
_SLACK: Final = 0.9


class Fleet(FleetResponse):
    """What all services do with their loads. Times are seconds since the start of the run."""

    def __init__(self, ledger: Ledger | None = None) -> None:
        super().__init__(Ledger() if ledger is None else ledger)
        self._owns_ledger = ledger is None
        """The caller sizes and clears a ledger that it passed in, but not this fleet's own."""
        self._change = -math.inf
        """What `next_change` found last."""

    def add(self, model: ServiceModel, load: Series, ceilings: Sequence[Ceiling], start: float) -> int:
        """One more service, without pods; returns its number."""
        self._measured, self._change = None, -math.inf
        return super().add(model, load, ceilings, start)

    def set_load(self, number: int, load: Series) -> None:
        """Give a service another load, which equals the old one up to now."""
        self.loads[number] = load
        self._lines.replace(number, load)
        self._following[number] = self._change = -math.inf

    # ---- what happens ----------------------------------------------------------------------------------------------

    def advance(self, part: Part, now: float) -> None:
        """Settle what happened up to `now` with the pods and cores in force. Raises ValueError for a time gone by."""
        start = self.now[part.numbers]
        if any_true(start > now):
            raise ValueError(f"cannot go back from {start.max():g} to {now}")
        left = part.numbers[start < now]
        if not left.size:
            return
        self._measured = None
        if not all_true(self._alike):
            self.refresh(left[~self._alike[left]])
        while left.size:
            start = self.now[left]
            value, slope, end = self._lines.pieces(left, start)
            end = np.minimum(end, now)
            self._piece(left, value, slope, end - start)
            self.now[left] = end
            left = left[end < now]

    def _piece(self, numbers: Ints, value: Floats, slope: Floats, seconds: Floats) -> None:
        """Work on a straight piece of load."""
        arrived = seconds * (value + slope * seconds / 2)
        self.arrived[numbers] += arrived
        if self._refuses:
            refused = self.refused[numbers]
            self.dropped[numbers] += arrived * refused
            arrived, value, slope = arrived * (1 - refused), value * (1 - refused), slope * (1 - refused)
        taken = self.takers[numbers] > 0
        # No pod waits and none gets more than it can serve: all goes through.
        easy = self._is_easy(numbers, taken & self.calm[numbers], np.maximum(value, value + slope * seconds))
        if any_true(timed := easy & self._is_to_be_timed(numbers, value + slope * seconds / 2)):
            self._time_easy(self.part(numbers[timed]), value[timed], slope[timed], seconds[timed])
        if all_true(easy):
            self.served[numbers] += arrived
            self.through[numbers] += arrived
            return
        lost = numbers[~taken]
        self.dropped[lost] += arrived[~taken]
        self.served[numbers[easy]] += arrived[easy]
        self.through[numbers[easy]] += arrived[easy]
        busy = taken & ~easy
        if any_true(busy):
            self.refresh(numbers[busy])
            self._busy_piece(self.part(numbers[busy]), value[busy], slope[busy], seconds[busy])

    def _is_easy(self, numbers: Ints, calm: Booleans, load: Floats) -> Booleans:
        """Where no pod gets more than it can serve. What pods can do is found out no better than this needs."""
        easy: Booleans = calm & (load <= self.easy[numbers])
        if all_true(easy):
            return easy
        for find_out in (self._assess, self.refresh):
            unsure = numbers[calm & ~easy]
            if not unsure.size:
                break
            find_out(unsure)
            easy = calm & (load <= self.easy[numbers])
        return easy

    def _busy_piece(self, part: Part, value: Floats, slope: Floats, seconds: Floats) -> None:
        self._time_busy(part, value, slope, seconds)
        rows, share = part.rows, self.share[part.rows]
        flown = flow(
            self.backlog[rows],
            share * value[part.of],
            share * slope[part.of],
            self.rate[rows],
            self.limit[rows],
            seconds[part.of],
        )
        self.backlog[rows] = flown.backlog
        self.calm[part.numbers] = ~np.logical_or.reduceat(flown.backlog > 0, part.starts)
        self._flown[part.numbers] = True
        self.done[rows] += flown.served
        self.served[part.numbers] += np.add.reduceat(flown.served, part.starts)
        self.dropped[part.numbers] += np.add.reduceat(flown.dropped, part.starts)

    def settle(self, part: Part) -> None:
        """Book what pods did since pods, cores or costs last changed."""
        numbers = part.numbers
        since, now = self.settled[numbers], self.now[numbers]
        passed = since != now
        if not all_true(passed):
            part = self.part(numbers[passed])
            numbers, since, now = part.numbers, since[passed], now[passed]
            if not numbers.size:
                return
        even = self._alike[numbers] & self._ample[numbers] & ~self._flown[numbers] & (since >= self.quiet_from[numbers])
        if all_true(even):
            self._settle_by_kind(part, now - since)
        else:
            if any_true(even):
                self._settle_by_kind(self.part(numbers[even]), (now - since)[even])
            self._settle_by_row(self.part(numbers[~even]))
        self.through[numbers] = 0.0
        self.settled[numbers] = now

    def _settle_by_row(self, part: Part) -> None:
        numbers, rows = part.numbers, part.rows
        self.refresh(numbers[self._alike[numbers]])
        self._bring(numbers)
        fixed = self._fixed_cpu_seconds(part, self.settled[numbers])
        done = self.done[rows] + self.through[numbers][part.of] * self.share[rows]
        place = self.place[rows]
        mine = self.owner(place) == numbers[part.of]
        place, seconds = place[mine], self.ledger.seconds
        seconds[place] = seconds[place] + fixed[mine] + (done * self.work[rows] / self.speed[rows])[mine]
        self.done[rows] = 0.0
        self._flown[numbers] = False

    def _settle_by_kind(self, part: Part, seconds: Floats) -> None:
        """The same where all pods of a kind did the same, and had the cores for it."""
        numbers, each = part.numbers, self.each
        idle = each.idle_cpu[numbers]
        if any_true(idle):
            self._use(part, idle * seconds, IDLE, WORKING)
        self._use(part, self.through[numbers] * self._portion[numbers] * each.cost[numbers], WORKING)

    def _use(self, part: Part, amounts: Floats, *states: int) -> None:
        """Add core seconds to what the pods in some states have used, by service."""
        column, by_kind = self.by_kind()
        for state in states:
            by_kind[part.numbers, state] = amounts
        ledger = self.ledger
        if _FEW * len(part.numbers) < len(self):
            place = self.place[part.rows]
            ledger.seconds[place] += column[ledger.kind[place]]
        else:
            ledger.seconds += column[ledger.kind]

    def set_pods(self, number: int, pods: PodColumns, lost: Collection[str]) -> None:
        """See Service.set_pods."""
        if self.settled[number] != self.now[number]:
            self.settle(self.part([number]))
        before, model = self.pods[number], self.models[number]
        waiting = None if self.calm[number] else self._waiting(number, pods, lost)
        places, cores = self._places(number, pods), None
        if self.source is None or not self._owed[number]:
            self._owed[number] = False
            # New pods may use all the cores there are until `grant` says otherwise.
            cores = pods.carried(before, self.cores[self.own(number)], new=np.inf)
        if len(pods) > self._size[number]:
            self._widen(number, 2 * len(pods))
        self.pods[number], self.count[number] = pods, len(pods)
        stretch = self.own(number)
        for name, empty in UNUSED.items() if len(pods) < len(before) else ():
            getattr(self, name)[stretch.stop : stretch.start + len(before)] = empty
        if waiting is not None:
            self.backlog[stretch] = waiting[0]
        if cores is not None:
            self.cores[stretch] = cores
        runs, ends, share = pods.runs, startup_ends(model, pods), self._divide(number)
        self.started[stretch], self.ready_since[stretch] = pods.started, pods.ready_since
        self.startup_ends[stretch], self.speed[stretch], self.share[stretch] = ends, pods.speed, share
        self.idle[stretch], self.held[stretch], self.wanted[stretch] = model.idle_cpu * runs, model.memory * runs, 0.0
        self.place[stretch] = places
        # Those that are not running count nowhere: NaN.
        self.quiet_from[number] = np.fmax.reduce(ends, initial=-np.inf)
        # NOT_RUNNING, IDLE, WORKING: only those get work that run.
        self.ledger.kind[places] = self.kind(number, np.add(runs, share > 0, dtype=np.int64))
        self._alike_from[number] = alike_from = warm_from(model, pods) if pods.is_even else math.inf
        self._alike[number] = self.now[number] >= alike_from
        self.calm[number], self._fresh[number], self._still[number] = True, False, False
        self.easy[number], self._basis[number] = 0.0, np.inf
        self._measured = None
        if waiting is not None:
            self._hand_over(self.part([number]), number, waiting[1])

    def set_memory(self, number: int, size: float) -> None:
        """From now on each running pod of a service holds so many bytes without work."""
        if size != self.models[number].memory:
            self.models[number] = replace(self.models[number], memory=size)
            self.base_memory[self.part([number]).rows] = size
            self.held[self.own(number)] = size * self.pods[number].runs
            self._still[number], self._measured = False, None

    def _waiting(self, number: int, pods: PodColumns, lost: Collection[str]) -> tuple[Floats, float]:
        """What waits at the pods that stay and get work, and how much is to go from the others to them."""
        before, backlog, gone = self.pods[number], self.backlog[self.own(number)].copy(), 0.0
        if backlog.any():
            self._bring(self.part([number]).numbers)
            for key, row in before.rows.items():
                if key in lost:
                    self.dropped[number] += backlog[row]
                    backlog[row] = 0.0
                elif key not in pods.rows or not pods.ready[pods.rows[key]]:
                    gone += float(backlog[row])
                    backlog[row] = 0.0
        return pods.carried(before, backlog), gone

    def _places(self, number: int, pods: PodColumns) -> Ints:
        """Where the pods are in the ledger; those that are gone leave it."""
        if isinstance(pods, PlacedPods) and not self._owns_ledger:
            return pods.place
        before, stretch, ledger = self.pods[number], self.own(number), self.ledger
        known = self.place[stretch]
        if pods.place is not None:
            if int(pods.place.max(initial=0)) >= len(ledger):
                ledger.grow(2 * int(pods.place.max()))
            mine = known[self.owner(known) == number]
            ledger.kind[mine] = NOBODY
            ledger.kind[pods.place] = self.kind(number, np.zeros(len(pods), np.int64))
            ledger.seconds[mine[ledger.kind[mine] == NOBODY]] = 0.0
            return pods.place
        place_of = dict(zip(before.keys, known.tolist(), strict=True))
        places = [place_of.pop(key) if key in place_of else ledger.take() for key in pods.keys]
        for place in place_of.values():
            ledger.give_back(place)
        return np.array(places, np.int64)

    def _divide(self, number: int) -> Floats:
        """Who gets work, and how much of it."""
        ready, refusing = self.pods[number].ready, self.pods[number].refusing
        answering = int(np.count_nonzero(ready))
        self.refused[number] = refusing / (refusing + answering) if refusing else 0.0
        self._refuses = bool(refusing) or (self._refuses and any_true(self.refused > 0))
        found = self.bounds[number] = bound(self.ceilings[number], answering)
        takers = found.useful
        self.takers[number], self.ceiling[number] = takers, found.rate
        self._portion[number] = portion = 1 / takers if takers else 0.0
        return np.where(ready & (ready.cumsum() <= takers) if self.ceilings[number] else ready, portion, 0.0)

    def _hand_over(self, part: Part, number: int, requests: float) -> None:
        """The backlog of pods that are gone goes to the others (connections are tried again)."""
        backlog = self.backlog[part.rows]
        if requests and self.takers[number]:
            self.backlog[part.rows] = backlog = backlog + requests * self.share[part.rows]
        else:
            self.dropped[number] += requests
        if backlog.any():
            self._capacity(part)
            self._shed(part)

    def grant(self, part: Part, cores: Floats) -> None:
        """Cores that each pod may use from now on: `CpuShares.available` of the contention on its node; by row."""
        self.settle(part)
        self._measured = None
        numbers = part.numbers
        self.cores[part.rows] = cores
        self._owed[numbers] = False
        self._ample[numbers] = np.logical_and.reduceat(cores >= self.idle[part.rows], part.starts)
        self._capacity(part)
        self._shed(part)

    def leave(self, part: Part, spare: float | Floats) -> None:
        """The same, told in short: each pod may use what it wants, as found last, and `spare` cores more at least.

        By service or for all; where it is 0, pods may have to do with less than they want. The exact numbers are with
        `source`, for when they are needed. All must have been settled before these came to be.
        """
        self._measured = None
        numbers = part.numbers
        self._owed[numbers], self._fresh[numbers] = True, False
        if self._warms_up:
            self._alike[numbers] = self.now[numbers] >= self._alike_from[numbers]
        is_enough = self._alike[numbers] & self.calm[numbers] & (np.asarray(spare) > 0)
        if not all_true(is_enough):
            others = self.part(numbers[~is_enough])
            self._bring(others.numbers)
            self.grant(others, self.cores[others.rows])
            spare = spare if isinstance(spare, float) else spare[is_enough]
            numbers = numbers[is_enough]
        self._ample[numbers] = True
        least = self._least[numbers] = self._wants[numbers] + spare - ROUNDING
        lower = least < self._basis[numbers]
        if any_true(lower):
            # With something to spare, so that the next time need not look again.
            self._estimate(numbers[lower], _SLACK * least[lower])

    def _assess(self, numbers: Ints) -> None:
        """Have `easy` known as well as `leave` told it."""
        known = numbers[self._owed[numbers] & ~self._fresh[numbers]]
        if known.size:
            self._estimate(known, self._least[known])

    def _shed(self, part: Part) -> None:
        """Requests that will not be answered in time with what the pods can do now."""
        backlog = self.backlog[part.rows]
        waits = backlog > 0
        if not any_true(waits):
            self.calm[part.numbers] = True
            return
        over = np.maximum(backlog - self.limit[part.rows], 0.0)
        self.dropped[part.numbers] += np.add.reduceat(over, part.starts)
        self.backlog[part.rows] = backlog - over
        self.calm[part.numbers] = ~np.logical_or.reduceat(waits, part.starts)

    def caught_up(self, now: float) -> float:
        """When the first service has worked off the backlogs that shrink, if loads and cores stay; after `now`."""
        if all_true(self.calm):
            return math.inf
        part = self.part(true_at(~self.calm))
        self.refresh(part.numbers)
        spare = self.rate[part.rows] - self.share[part.rows] * self.load(part)[part.of]
        seconds = self.backlog[part.rows] / np.where(spare > 0, spare, np.inf)
        ends = self.now[part.numbers] + np.maximum.reduceat(seconds, part.starts)
        return float(ends[ends > now].min(initial=np.inf))

    def is_steady(self, now: float) -> bool:
        """Whether all pods use the same until `next_change`, as long as pods and cores stay and no backlog builds up.

        All services must have been brought up to `now`.
        """
        return not self._grows and self._lines.are_flat and all_true(self.calm & self._alike & (now >= self.quiet_from))

    def follows_loads(self, now: float) -> bool:
        """Return whether each pod uses what `rates_of` says for its load, as long as it gets the cores."""
        if self._grows or self._holds_memory or self._has_ceilings or self._refuses:
            return False
        is_even = self.calm & self._alike & self._ample & (now >= self.quiet_from) & (self.takers > 0)
        return all_true(is_even & np.isinf(self.each.threads) & ~(self.watched | self.has_requests))

    def rates_of(self, places: Ints) -> tuple[Ints, Booleans, Floats, Floats]:
        """Return each pod's service, whether it runs, its idle cores, and its cores per unit of the service's load."""
        service = self.owner(places)
        state = self.ledger.kind[places] - self.kind(0, STATES * service)
        is_running = state >= IDLE
        cost = np.where(state == WORKING, (self._portion * self.each.cost)[service], 0.0)
        return service, is_running, np.where(is_running, self.each.idle_cpu[service], 0.0), cost

    def serve_all(self, arrived: Floats, now: float) -> None:
        """Advance to `now`, given the work that has arrived by service, all of which was served at once."""
        self.arrived += arrived
        self.served += arrived
        self.through += arrived
        self.now[:], self._measured = now, None

    def next_change(self, now: float) -> float:
        """When the first of the loads changes next by itself, after `now`. Times must not go back."""
        if self._change > now:
            return self._change
        end = self._lines.end
        # Services that have not come so far yet still have an older piece.
        late = end <= now
        if any_true(late):
            for number in (late & (self._following <= now)).nonzero()[0].tolist():
                self._following[number] = self.loads[number].next_change(now)
            end = np.where(late, self._following, end)
        self._change = float(end.min(initial=np.inf))
        return self._change
