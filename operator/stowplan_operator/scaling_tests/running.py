"""Runs the steps of a test and watches their expectations."""

from __future__ import annotations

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


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """What a run acts on. `change` raises ChangeError, `query` PrometheusError."""

    change: Callable[[Changes], None]
    query: Callable[[str], Samples]
    stop: Callable[[], bool] = lambda: False
    on_step: Callable[[Step], None] = lambda _: None
    clock: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep


class _Watch:
    """One expectation while its step runs."""

    def __init__(self, step: str, expectation: Expectation) -> None:
        self._step, self._expectation = step, expectation
        self._since: float | None = None
        self._broke = ""

    def case(self, status: Status, seconds: float = 0.0, message: str = "") -> Case:
        return Case(self._step, self._expectation.name or self._expectation.query, status, seconds, message)

    def look(self, query: Callable[[str], Samples], now: float) -> Case | None:
        """The outcome, once it is known. `now`: seconds since the step's changes."""
        wanted = self._expectation
        try:
            status, wrong = Status.FAILED, _wrong(wanted, query(wanted.query))
        except PrometheusError as error:
            status, wrong = Status.ERROR, str(error)
        if not wrong:
            self._since = now if self._since is None else self._since
            return self.case(Status.PASSED, now) if now - self._since >= wanted.hold / 1e9 else None
        if self._since is not None:
            self._broke = f"; it held for {in_words(now - self._since)} of {in_words(wanted.hold / 1e9)}"
            self._since = None
        if now < wanted.within / 1e9:
            return None
        return self.case(status, now, f"after {in_words(now)}: {wrong}{self._broke}")

    def due(self) -> float:
        """The next moment at which the outcome may be settled; a look then keeps deadlines exact."""
        wanted = self._expectation
        return wanted.within / 1e9 if self._since is None else self._since + wanted.hold / 1e9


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
    for step in test.spec.steps:
        watches = [_Watch(step.name, each) for each in step.expect]
        if not reason and not around.stop():
            around.on_step(step)
            for case in _run_step(step, watches, test.spec.interval / 1e9, around):
                reason = reason if case.status is Status.PASSED else f"step {step.name} did not pass"
                yield case
        for watch in watches:
            yield watch.case(Status.SKIPPED, message=reason or "interrupted")


def _run_step(step: Step, watches: list[_Watch], interval: float, around: Surroundings) -> Iterator[Case]:
    """Takes from `watches` those that it settles."""
    try:
        around.change(step)
    except ChangeError as error:
        yield Case(step.name, "changes", Status.ERROR, message=str(error))
        return
    began = around.clock()
    while watches and not around.stop():
        looked = around.clock() - began
        for watch in list(watches):
            if (case := watch.look(around.query, around.clock() - began)) is not None:
                watches.remove(watch)
                yield case
        wake = began + min([looked + interval, *(watch.due() for watch in watches)])
        while watches and (left := wake - around.clock()) > 0 and not around.stop():
            around.sleep(min(left, _NAP))
