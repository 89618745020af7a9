"""Runs the steps of a test and watches their expectations."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from stowplan_autoscaling.text.durations import seconds as in_words
from stowplan_operator.prometheus import PrometheusError

from .cluster import ChangeError
from .spec import Changes, Expectation, ScalingTest, Step

Samples = Sequence[tuple[Mapping[str, str], float]]

_NAP: Final = 0.2
"""Seconds between two looks at the stop signal."""
_MOST_SHOWN: Final = 3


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
    stop: Callable[[], bool] = lambda: False
    on_step: Callable[[Step], None] = lambda _: None
    on_warning: Callable[[str], None] = lambda _: None
    clock: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep


class _Watch:
    """One expectation, from the changes of its step until it is settled."""

    def __init__(self, step: str, expectation: Expectation) -> None:
        self._step, self.expectation = step, expectation
        self.name = expectation.name or expectation.query
        self.began = 0.0
        """The time of the clock at which the step's changes had been made."""
        self.has_held = False
        """Whether it has held for as long as its `for` asks."""
        self._since: float | None = None
        self._broke = ""
        self._last: list[float] = []
        self._extremes: list[float] = []

    def case(self, status: Status, seconds: float = 0.0, message: str = "") -> Case:
        values = f"last {_span(self._last)}, range {_span(self._extremes)}" if self._extremes else ""
        return Case(self._step, self.name, status, seconds, message, values)

    def read(self, query: Callable[[str], Samples]) -> tuple[Status, str]:
        """Run the query once, and return whether the expectation holds now, and why not."""
        try:
            samples = query(self.expectation.query)
        except PrometheusError as error:
            return Status.ERROR, str(error)
        self._last = [value for _, value in samples if not math.isnan(value)]
        if seen := self._extremes + self._last:
            self._extremes = [min(seen), max(seen)]
        wrong = _wrong(self.expectation, samples)
        return Status.FAILED if wrong else Status.PASSED, wrong

    def look(self, query: Callable[[str], Samples], now: float) -> Case | None:
        """The outcome, once it is known. `now`: seconds since the step's changes."""
        wanted = self.expectation
        status, wrong = self.read(query)
        if status is Status.PASSED:
            self._since = now if self._since is None else self._since
            self.has_held = now - self._since >= wanted.hold / 1e9
            return self.case(status, now) if self.has_held and not wanted.throughout else None
        if self._since is not None:
            if wanted.throughout:
                rule = f"it must hold throughout the {wanted.throughout}"
                return self.case(status, now, f"after {in_words(now)}: {wrong}; {rule}")
            self._broke = f"; it held for {in_words(now - self._since)} of {in_words(wanted.hold / 1e9)}"
            self._since = None
        if now < wanted.within / 1e9:
            return None
        if wanted.throughout and not wanted.within:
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
    reason = ""
    watches: list[_Watch] = []
    for step in test.spec.steps:
        watches += [_Watch(step.name, each) for each in step.expect]
        if not reason and not around.stop():
            around.on_step(step)
            is_last = step is test.spec.steps[-1]
            for case in _run_step(step, watches, test.spec.interval / 1e9, around, is_last=is_last):
                reason = reason if case.status is Status.PASSED else f"step {step.name} did not pass"
                yield case
    for watch in watches:
        yield watch.case(Status.SKIPPED, message=reason or "interrupted")


def _run_step(
    step: Step, watches: list[_Watch], interval: float, around: Surroundings, *, is_last: bool
) -> Iterator[Case]:
    """Takes from `watches` those that it settles. Those that have held already are from earlier steps."""
    try:
        around.change(step)
    except ChangeError as error:
        yield Case(step.name, "changes", Status.ERROR, message=str(error))
        return
    began = around.clock()
    for watch in watches:
        if not watch.has_held:
            watch.began = began
    passed: list[_Watch] = []
    while not around.stop():
        looked, passed_earlier = around.clock(), list(passed)
        # A ceiling is read last, so that it sees the state that ends the step.
        for watch in sorted(watches, key=lambda watch: bool(watch.expectation.throughout)):
            if (case := watch.look(around.query, around.clock() - watch.began)) is not None:
                watches.remove(watch)
                if case.status is Status.PASSED:
                    passed.append(watch)
                yield case
        deadlines = [began + watch.due() for watch in watches if not watch.has_held]
        if not deadlines:
            yield from _end_step(watches, around, is_last=is_last)
            _warn_of_lapses(passed_earlier, step, around)
            return
        wake = min(looked + interval, *deadlines)
        while (left := wake - around.clock()) > 0 and not around.stop():
            around.sleep(min(left, _NAP))


def _end_step(watches: list[_Watch], around: Surroundings, *, is_last: bool) -> Iterator[Case]:
    """Pass the expectations that had to hold until now."""
    for watch in list(watches):
        if is_last or watch.expectation.throughout == "step":
            watches.remove(watch)
            yield watch.case(Status.PASSED, around.clock() - watch.began)


def _warn_of_lapses(passed: Sequence[_Watch], step: Step, around: Surroundings) -> None:
    for watch in passed:
        status, wrong = watch.read(around.query)
        if status is Status.FAILED:
            around.on_warning(
                f'"{watch.name}" passed, but no longer holds at the end of step {step.name}: {wrong}. '
                "To fail the test for that, add throughout: step"
            )
