"""The Python form of `stowplan tune`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from stowplan_autoscaling.questions.runs.executors.executor import Executor, Silent
from stowplan_autoscaling.questions.runs.executors.runner import Progress
from stowplan_autoscaling.questions.tune.result import TuningReport
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_scheduler.plugins.registry import load_third_party

from .advice import write_page
from .driver import advised
from .question import DEFAULT_LOOKBACK, Listener, Question, TuningOptions
from .sources import Inputs, Report, silent


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Tuning:
    """A Tuning says what to tune: the cluster of `inputs`, or the Simulation in `file`.

    Containers are sized from the last `lookback` seconds. With `picks_days`, a typical day and the most demanding one
    are replayed, and otherwise the history of `inputs`. No more than the lookback is replayed. `seeds` and `seed`
    replace those of the Simulation.
    """

    inputs: Inputs = field(default_factory=Inputs)
    file: str | None = None
    lookback: int = DEFAULT_LOOKBACK
    picks_days: bool = True
    rules: Rules = field(default_factory=Rules)
    seeds: int | None = None
    seed: int | None = None
    with_report: bool = True
    quick: bool = False
    """Whether the whole cluster does not run, as with --quick."""


def tune(
    tuning: Tuning,
    results: str,
    *,
    budget: Budget | None = None,
    executor: Executor | None = None,
    progress: Progress | None = None,
    report: Report = silent,
) -> TuningReport:
    """Does what `stowplan tune` does, and returns its answer. Without a `budget` it takes as long as it needs.

    `report` gets the progress of reading, and `progress` that of the search, with the warnings. Raises as `prepared`
    and `compare` do, and RunFailedError.
    """
    question = Question(
        about=tuning.file or (lambda: tuning.inputs),
        results=results,
        third_party=load_third_party(),
        seeds=tuning.seeds,
        seed=tuning.seed,
        quick=tuning.quick,
        executor=None if executor is None else lambda: executor,
    )
    options = TuningOptions(
        rules=tuning.rules, budget=budget or Budget(), lookback=tuning.lookback, picks_days=tuning.picks_days
    )
    with advised(question, options, _Forwarding(progress or Silent(), report)) as answer:
        if tuning.with_report:
            write_page(answer.tuning, Path(results))
        return answer.tuning


class _Forwarding(Listener):
    """Passes the progress on to the caller's callbacks."""

    def __init__(self, progress: Progress, report: Report) -> None:
        self._progress, self._report = progress, report

    @contextmanager
    def reading(self) -> Iterator[Report]:
        yield self._report

    def warning(self, line: str) -> None:
        self._progress.note(line)

    @contextmanager
    def searching(self) -> Iterator[Progress]:
        yield self._progress
