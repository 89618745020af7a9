"""Runs the steps of a test and watches their expectations."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from stowplan_autoscaling.base.text.durations import seconds as in_words
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_operator.sources.prometheus import PrometheusError

from .cluster import ChangeError
from .old_values import REACTION_SECONDS, OldSeries, Samples, has_new_sample, never_seen, old_series, rests_on_range
from .scrapes import Freshness
from .spec import Changes, Expectation, ScalingTest, Step

_NAP: Final = 0.2
"""Seconds between two looks at the stop signal."""
_MOST_SHOWN: Final = 3
_PROGRESS_SECONDS: Final = 30


class Status(StrEnum):
    """How a case ended. An error says nothing about the cluster's scaling: the test could not find out."""

    PASSED = "passed"
    FAILED = "failed"
    ERROR = "error"
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class Case:
    """One expectation, or the changes of a step that could not be made. `seconds`: since the step's changes."""

    step: str
    name: str
    status: Status
    seconds: float = 0.0
    message: str = ""
    values: str = ""
    """The last value and the range of all values, in words."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """What a run acts on. `change` raises ChangeError, `query` PrometheusError."""

    change: Callable[[Changes], None]
    query: Callable[[str], Samples]
    scrapes: Callable[[Expectation], Callable[[], Freshness]] = lambda _: Freshness
    """Return the function that tells how recent an expectation's data is. That function raises PrometheusError."""
    stop: Callable[[], bool] = lambda: False
    on_step: Callable[[Step], None] = lambda _: None
    on_wait: Callable[[str], None] = lambda _: None
    on_warning: Callable[[str], None] = lambda _: None
    clock: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep


class _Watch:
    """One expectation, from the changes of its step until it is settled."""

    def __init__(self, step: str, expectation: Expectation, around: Surroundings) -> None:
        self._step, self.expectation, self._around = step, expectation, around
        self._scrapes = around.scrapes(expectation)
        self._freshness = Freshness()
        self._highest = expectation.at_most if expectation.equals is None else expectation.equals
        self.name = expectation.name or expectation.query
        self.began = 0.0
        """The time of the clock at which the step's changes had been made."""
        self.changed = -math.inf
        """Scrapes up to this time of the clock show the state before its step's changes."""
        self.has_held = False
        """Whether it has held for as long as its `for` asks, and in a scrape after the latest changes."""
        self._status: Status | None = None
        self._stale_since: float | None = None
        self._since: float | None = None
        self._broke = self._error = ""
        self._last: list[float] = []
        self._extremes: list[float] = []
        self._old = OldSeries()
        self._has_only_old = False
        self._outcome: Case | None = None
        """This is withheld while old series are awaited. It stands unless one of them gets a new sample."""
        self._rests_on_range = False

    def case(self, status: Status, seconds: float = 0.0, message: str = "") -> Case:
        values = f"last {_span(self._last)}, range {_span(self._extremes)}" if self._extremes else ""
        return Case(self._step, self.name, status, seconds, message, values)

    def progress(self) -> str:
        """Return a line with the present values."""
        state = self.case(Status.SKIPPED).values or "no series"
        if self._stale_since is not None:
            state = f"needs a new scrape of {self._freshness.metric}"
        elif self._old.is_awaited:
            state += f"; waiting for a new sample of {self._old.count} series"
        return f"{self.name} ({in_words(self._around.clock() - self.began)}); {self._error or state}"

    def check_ranges(self) -> None:
        """Find out whether a pass at this moment could rest on what its ranges hold from before the step."""
        query, now = self._around.query, self._around.clock()
        self._rests_on_range = rests_on_range(self.expectation, query, self._freshness, self.changed, now)

    def warn_of_doubts(self, status: Status) -> None:
        warn, old_values = self._around.on_warning, f'"{self.name}" may have seen old values'
        if doubts := "; ".join(dict.fromkeys(self._freshness.doubts)):
            warn(f"{old_values}, as its last scrape is unknown: {doubts}")
        if self._old.names and self._stale_since is None:
            warn(f"{old_values}: no sample from after the step came for {some_of(sorted(self._old.names))}")
        if status is Status.PASSED and self._rests_on_range:
            read = ", ".join(map(str, self._freshness.selectors))
            advice = 'To leave them out, set "for" to the length of the range'
            warn(f"{old_values}: a range of {read} reaches back before the step. {advice}")

    def confirmed(self, passed: Case, *, reads_again: bool = False) -> Case:
        """Return the outcome of a pass at the end of its step. It must still hold, and rest on series that exist."""
        wanted, now = self.expectation, self._around.clock() - self.began
        if reads_again and not wanted.once:
            status, wrong = self.read(self.changed)
            if status is Status.FAILED:
                message = f"it held, but not at the end of its step: {wrong}; set once: true if that is enough"
                return self.case(status, now, message)
        if not wanted.may_be_absent and (unseen := never_seen(wanted, self._around.query, now)):
            advice = "check the name and the labels, or set mayBeAbsent: true"
            return self.case(Status.ERROR, now, f"{some_of(list(map(str, unseen)))} never had a series; {advice}")
        return passed

    def read(self, latest_change: float) -> tuple[Status | None, str]:
        """Return whether the expectation holds now, and why not. The status is None while it waits for a scrape."""
        now, self._error = self._around.clock(), ""
        try:
            self._status, wrong = self._read_if_scraped(latest_change)
        except PrometheusError as error:
            self._error, self._stale_since = str(error), None
            return Status.ERROR, self._error
        if self._status is not None and self._freshness.scraped > latest_change + REACTION_SECONDS:
            self._stale_since = None
        elif self._stale_since is None:
            self._stale_since = now
        elif now - self._stale_since > self._freshness.patience:
            problem = f"no new scrape of {self._freshness.metric} came in {in_words(now - self._stale_since)}"
            return Status.ERROR, f"{problem}: {self._freshness.cause}" if self._freshness.cause else problem
        return self._status, wrong

    def _read_if_scraped(self, latest_change: float) -> tuple[Status | None, str]:
        self._freshness = self._scrapes()
        if self._freshness.scraped <= self.changed:
            return None, ""
        query = self._around.query
        old = old_series(self.expectation, query, self._freshness, latest_change)
        if old.count < self._old.count:
            self._outcome = None
        self._old = old
        self._has_only_old = old.is_awaited and not has_new_sample(query, self._freshness, self.changed)
        status, wrong = self._judge(query(self.expectation.query))
        # A scrape that failed just before the query would explain a new result.
        after = self._freshness if status is self._status else self._scrapes()
        if after.scraped == -math.inf:
            self._freshness = after
            return None, ""
        self._freshness.is_partial |= after.is_partial
        if status is Status.FAILED and self._freshness.is_partial and not self._is_too_high():
            return None, ""
        return status, wrong

    def _is_too_high(self) -> bool:
        """Return whether a value is above the bounds, which the absent series of a missed scrape do not explain."""
        return self._highest is not None and any(value > self._highest for value in self._last)

    def _judge(self, samples: Samples) -> tuple[Status, str]:
        self._last = [value for _, value in samples if not math.isnan(value)]
        if seen := self._extremes + self._last:
            self._extremes = [min(seen), max(seen)]
        wrong = _wrong(self.expectation, samples)
        return Status.FAILED if wrong else Status.PASSED, wrong

    def look(self, latest_change: float) -> Case | None:
        """Return the outcome, once it is known. Scrapes from before the `latest_change` of any step pass nothing."""
        case = self._look(latest_change)
        self.has_held &= not self._old.is_awaited
        if self.expectation.throughout:
            return case
        if self._outcome is None and case is not None:
            self._outcome = case
            if case.status is Status.PASSED:
                self.check_ranges()
        is_error = case is not None and case.status is Status.ERROR
        return self._outcome if is_error or not self._old.is_awaited else None

    def _look(self, latest_change: float) -> Case | None:
        wanted, now = self.expectation, self._around.clock() - self.began
        status, wrong = self.read(latest_change)
        self.has_held = False
        if status is None or (self._has_only_old and status is not Status.ERROR) or self._around.stop():
            return None
        if status is Status.PASSED:
            # A sum may be low only because one of its exporters has missed a scrape.
            if self._freshness.is_partial and self._highest is not None and now < wanted.within / 1e9:
                return None
            self._since = now if self._since is None else self._since
            self.has_held = now - self._since >= wanted.hold / 1e9 and self._stale_since is None
            return self.case(status, now) if self.has_held and not wanted.throughout else None
        if self._since is not None:
            if wanted.throughout:
                rule = f"it must hold throughout the {wanted.throughout}"
                return self.case(status, now, f"after {in_words(now)}: {wrong}; {rule}")
            self._broke = f"; it held for {in_words(now - self._since)} of {in_words(wanted.hold / 1e9)}"
            self._since = None
        needs_later_scrape = status is Status.FAILED and self._stale_since is not None and not wanted.throughout
        if now < wanted.within / 1e9 or needs_later_scrape:
            return None
        if status is Status.FAILED and wanted.throughout and not wanted.within:
            wrong += "; set within if it may begin to hold later"
        return self.case(status, now, f"after {in_words(now)}: {wrong}{self._broke}")

    def due(self) -> float:
        """The next moment at which the outcome may be settled; a look then keeps deadlines exact."""
        wanted = self.expectation
        return wanted.within / 1e9 if self._since is None else self._since + wanted.hold / 1e9


def _span(values: Sequence[float]) -> str:
    if not values:
        return "none"
    low, high = f"{min(values):.12g}", f"{max(values):.12g}"
    return low if low == high else f"{low} to {high}"


def _wrong(expectation: Expectation, samples: Samples) -> str:
    """Why the samples do not meet the expectation; "" if they do."""
    if not samples:
        return "the query returned no series"
    outside = [(labels, value) for labels, value in samples if not expectation.allows(value)]
    if not outside:
        return ""
    shown = [f"{value:.12g}{_labels(labels)}" for labels, value in outside[:_MOST_SHOWN]]
    more = f" and {len(outside) - _MOST_SHOWN} more" if len(outside) > _MOST_SHOWN else ""
    return f"expected {expectation.bounds or 'a number'}, got {', '.join(shown)}{more}"


def _labels(labels: Mapping[str, str]) -> str:
    listed = ",".join(f'{name}="{value}"' for name, value in sorted(labels.items()) if name != "__name__")
    return f" {{{listed}}}" if listed else ""


def run_steps(test: ScalingTest, around: Surroundings) -> Iterator[Case]:
    """A case for every expectation, as each is settled. Steps after a failure or a stop are skipped."""
    reason, latest_change = "", -math.inf
    watches: list[_Watch] = []
    for step in test.spec.steps:
        added = [_Watch(step.name, each, around) for each in step.expect]
        watches += added
        if reason or around.stop():
            continue
        around.on_step(step)
        try:
            around.change(step)
        except ChangeError as error:
            reason = f"step {step.name} did not pass"
            yield Case(step.name, "changes", Status.ERROR, message=str(error))
            continue
        if step.apply or step.patch or step.delete:
            latest_change = around.clock()
        for watch in added:
            watch.began, watch.changed = around.clock(), latest_change
        for case in _watch_step(test, step, watches, around, latest_change):
            reason = reason if case.status is Status.PASSED else f"step {step.name} did not pass"
            yield case
    for watch in watches:
        yield watch.case(Status.SKIPPED, message=reason or "interrupted")


def _watch_step(
    test: ScalingTest, step: Step, watches: list[_Watch], around: Surroundings, latest_change: float
) -> Iterator[Case]:
    """Yield the cases that a step settles, and take them from `watches`, which has those of earlier steps too."""
    shown = around.clock()
    passed: dict[_Watch, Case] = {}
    while not around.stop():
        looked, passed_earlier, is_broken = around.clock(), list(passed), False
        # A ceiling is read last, so that it sees the state that ends the step.
        for watch in sorted(watches, key=lambda watch: bool(watch.expectation.throughout)):
            if (case := watch.look(latest_change)) is not None:
                watches.remove(watch)
                if case.status is Status.PASSED:
                    passed[watch] = case
                else:
                    is_broken |= bool(watch.expectation.throughout)
                    yield case
                watch.warn_of_doubts(case.status)
        if is_broken:
            yield from (watch.confirmed(case) for watch, case in passed.items())
            return
        deadlines = [watch.began + watch.due() for watch in watches if not watch.has_held]
        if not deadlines:
            yield from (watch.confirmed(case, reads_again=watch in passed_earlier) for watch, case in passed.items())
            yield from _end_step(watches, around, is_last=step is test.spec.steps[-1])
            return
        if looked - shown >= _PROGRESS_SECONDS:
            shown = looked
            for watch in watches:
                around.on_wait(watch.progress())
        wake = min([looked + test.spec.interval / 1e9, *(deadline for deadline in deadlines if deadline > looked)])
        while (left := wake - around.clock()) > 0 and not around.stop():
            around.sleep(min(left, _NAP))
    yield from passed.values()


def _end_step(watches: list[_Watch], around: Surroundings, *, is_last: bool) -> Iterator[Case]:
    """Pass the expectations that had to hold until now."""
    for watch in list(watches):
        if is_last or watch.expectation.throughout == "step":
            watches.remove(watch)
            yield watch.confirmed(watch.case(Status.PASSED, around.clock() - watch.began))
            watch.check_ranges()
            watch.warn_of_doubts(Status.PASSED)
