"""This module tracks the wanted runs. A finished run is remembered only in status, which survives restarts."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import parse_schedule
from stowplan_operator.handlers.observed import Observed, integer, mapping, text
from stowplan_operator.handlers.simulations.runner.messages import COMPLETED, TRANSIENT, Outcome, RunError, Trial
from stowplan_operator.resources.run_status import MAX_WARNINGS
from stowplan_scheduler import __version__
from stowplan_scheduler.timestamps import NANOSECONDS, TimestampError, format_time, parse_time

from .settings import Allowance, SimulationSettings, allowance_of

QUEUED: Final = "Queued"
RUNNING: Final = "Running"
NOT_STARTED: Final = "queued"
"""The progress of a later run that waits for a slot."""
_LONGEST: Final = 1000
_MOST_DOUBLINGS: Final = 3

Result = Mapping[str, Any]
"""A Result is a RunResult as status holds it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Run:
    """A Run is a wanted run. Its result goes to `owner`, of `kind`: the Simulation itself, or the gated profile."""

    key: str
    kind: str
    owner: Observed
    simulation: Observed
    allowance: Allowance
    trial: Trial | None
    failures: int = 0
    """The attempts in a row before this one that failed for a cause outside the Simulation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Known:
    """Known has the service's results of started runs by `Run.key`, and its samples by `Watch.key`."""

    settings: SimulationSettings = field(default_factory=SimulationSettings)
    results: Mapping[str, Result] = field(default_factory=dict)
    samples: Mapping[str, Mapping[str, float]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Progress:
    """Progress has the result for status, the run while it is wanted, and the requeue time in Unix nanoseconds."""

    result: Result
    run: Run | None = None
    due: int | None = None


def run_key(owner: Observed, simulation: Observed, stored: Result) -> str:
    """Return a key that differs for each generation of both objects, and for each retry."""
    key = f"{owner.uid}/{owner.generation}/{version_of(simulation)}/{text(stored.get('completionTime'))}"
    # Two requested runs can end in the same second.
    return f"{key}/{stored['requestedAt']}" if "requestedAt" in stored else key


def version_of(simulation: Observed) -> str:
    """Return a version that changes whenever the Simulation's spec changes or the Simulation is recreated."""
    return f"{simulation.uid}/{simulation.generation}"


def progress_of(
    kind: str, owner: Observed, simulation: Observed, trial: Trial | None, stored: Result, known: Known, now: int
) -> Progress:
    """Return a run's progress. `stored` is the result in status, or empty if that is about other generations."""
    stored = {name: value for name, value in stored.items() if name != "progress"}
    ended = time_of(stored, "completionTime")
    failures = max(integer(stored.get("failures")), 1) if stored.get("reason") in TRANSIENT else 0
    is_requested = trial is None and simulation.requested_at not in ("", stored.get("requestedAt"))
    if ended is not None and not is_requested:
        again = None if trial is not None else _scheduled_after(simulation, ended)
        if failures:
            pause = known.settings.retry_seconds * 2 ** min(failures - 1, _MOST_DOUBLINGS)
            again = ended + int(pause * NANOSECONDS)
        if again is None or now < again:
            return Progress(stored, due=again)
    try:
        allowance = allowance_of(mapping(simulation.spec.get("run")), known.settings)
    except RunError as error:
        # This result has no completionTime, so it clears when the operator's flags change.
        return Progress(result_of(error.outcome))
    key = run_key(owner, simulation, stored)
    result = known.results.get(key, {"reason": QUEUED, "message": "waiting for other simulations to finish"})
    if ended is not None and "completionTime" not in result:
        # The last result stays visible during the next run.
        result = {**stored, "progress": result.get("progress", NOT_STARTED)}
    run = Run(
        key=key, kind=kind, owner=owner, simulation=simulation, allowance=allowance, trial=trial, failures=failures
    )
    return Progress(result, run)


def schedule_of(simulation: Observed) -> str:
    """Return spec.run.schedule, or "" if it runs once."""
    return text(mapping(simulation.spec.get("run")).get("schedule"))


def _scheduled_after(simulation: Observed, ended: int) -> int | None:
    """Return the next scheduled time. Those that passed during a run, or while no operator ran, are not made up for."""
    try:
        return parse_schedule(f"TZ=UTC {schedule}").next(ended) if (schedule := schedule_of(simulation)) else None
    except ScheduleError:
        return None


def result_of(outcome: Outcome) -> dict[str, Any]:
    """Return an outcome as a result for status, without the times and the report."""
    found = {
        "reason": outcome.reason,
        "message": one_line(outcome.message)[:_LONGEST],
        "verdict": outcome.verdict,
        "recommended": outcome.recommended,
        "warnings": [one_line(line)[:_LONGEST] for line in outcome.warnings[:MAX_WARNINGS]],
        "durationSeconds": round(outcome.duration),
        "predicted": figures_of(outcome.predicted),
        "drills": outcome.drills,
        "version": __version__ if outcome.reason == COMPLETED else "",
    }
    result: dict[str, Any] = {name: value for name, value in found.items() if value}
    if outcome.backtest_error_percent is not None:
        result["backtestErrorPercent"] = outcome.backtest_error_percent
    return result | outcome.summary


def figures_of(numbers: Mapping[str, float]) -> dict[str, str]:
    """Return the numbers as decimal strings, because the CRDs have no floats."""
    return {name: f"{value:.4f}".rstrip("0").rstrip(".") for name, value in numbers.items()}


def numbers_of(figures: object) -> dict[str, float]:
    """Parse the result of `figures_of`, and leave out values that are not numbers."""
    found = {name: text(value) for name, value in mapping(figures).items()}
    return {
        name: float(value) for name, value in found.items() if value.removeprefix("-").replace(".", "", 1).isdecimal()
    }


def time_of(part: Mapping[str, Any], name: str) -> int | None:
    """Return a timestamp field in nanoseconds since the epoch, or None if it is absent or invalid."""
    try:
        return parse_time(text(part.get(name)))
    except TimestampError:
        return None


def timestamp(now: int) -> str:
    """Format nanoseconds since the epoch as a timestamp, to the second."""
    return format_time(now - now % NANOSECONDS)
