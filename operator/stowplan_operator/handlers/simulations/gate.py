"""This module gates a profile: a generation becomes Active only after a passing simulation of that generation.

A generation that passed is in the last-known-good store. Until then `choose` is told to hold it back, and so keeps
running the last good one, also after a restart.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from textwrap import shorten
from typing import Any, Final

from stowplan_operator.handlers.names import PROFILE
from stowplan_operator.handlers.observed import Observed, integer, mapping, text
from stowplan_operator.handlers.profiles.accepted import Accepted, mode_of
from stowplan_operator.handlers.profiles.choosing import Compiler, Hold, ProblemError
from stowplan_operator.handlers.simulations.runner.messages import COMPLETED, PASSED, Trial
from stowplan_operator.resources.scheduler_profile import MAX_BACKTEST_ERROR
from stowplan_operator.worker.settings import Mode

from .runs import QUEUED, RUNNING, Known, Progress, Result, progress_of, run_key, version_of

GATE_PENDING: Final = "GatePending"
GATE_FAILED: Final = "GateFailed"
NOT_FOUND: Final = "SimulationNotFound"
WAITING: Final = (QUEUED, RUNNING, NOT_FOUND)
"""A gate with one of these reasons has not decided yet."""

_UNCHANGED: Final = {
    "reason": "Unchanged",
    "verdict": PASSED,
    "message": "it schedules as the last good Active spec does, so it needs no run",
}
_ABOUT: Final = ("generation", "simulation", "simulationVersion")
_OVERRIDE: Final = "To override the gate, remove rollout.gate."
_LONGEST_CAUSE: Final = 700
"""This leaves room for `_OVERRIDE` in a condition. status.gate has the whole cause."""


@dataclass(frozen=True, slots=True)
class Gate:
    """`progress.result` is status.gate, which is absent without `progress`. Without `hold`, the newest spec may run."""

    progress: Progress | None = None
    hold: Hold | None = None


def gate_name(profile: Observed) -> str:
    """Return the name of the Simulation in the profile's gate, or "" without a gate."""
    return text(_gate(profile).get("simulation"))


def gate_of(
    profile: Observed, simulation: Observed | None, past: Accepted | None, known: Known, compiler: Compiler, now: int
) -> Gate:
    """Evaluate a profile's gate. `simulation` is the one that the gate names, and `past` is the last good spec."""
    name, mode = gate_name(profile), mode_of(profile.spec)
    if not name or mode == Mode.SHADOW:
        return Gate()
    is_accepted = past is not None and (
        past.generation == profile.generation
        or profile.spec in (past.spec, past.active)
        or _is_alike(profile, past, compiler)
    )
    if mode == Mode.PAUSED:
        # The pause takes effect at once, but the spec that comes with it must not become what the gate compares with.
        hold = Hold(reason="Paused", message="rollout.mode is Paused: its pods stay pending")
        return Gate(hold=None if past is None or is_accepted else hold)
    about = {"generation": profile.generation, "simulation": name}
    stored = mapping(profile.status.get("gate"))
    if integer(stored.get("generation")) != profile.generation:
        stored = {}
    if is_accepted and stored.get("verdict") == PASSED:
        return Gate(Progress(stored))
    if simulation is None:
        message = f"there is no Simulation {name}"
        missing = {**about, **(_UNCHANGED if is_accepted else {"reason": NOT_FOUND, "message": message})}
        return Gate(Progress(missing), _hold(missing))
    about["simulationVersion"] = version_of(simulation)
    if stored.get("simulationVersion") != about["simulationVersion"]:
        stored = {}
    if is_accepted and known.results.get(run_key(profile, simulation, stored), {}).get("verdict") != PASSED:
        return Gate(Progress({**about, **_UNCHANGED}))
    result = {field: value for field, value in stored.items() if field not in _ABOUT}
    found = progress_of(PROFILE, profile, simulation, _trial(profile, past), result, known, now)
    status = {**about, **found.result}
    return Gate(Progress(status, found.run, found.due), _hold(status))


def _is_alike(profile: Observed, past: Accepted, compiler: Compiler) -> bool:
    """Return whether the newest spec compiles to the last good Active profile, so that a run could tell nothing."""
    if past.active is None:
        return False
    stored = mapping(profile.status.get("gate"))
    was_judged = stored.get("generation") == profile.generation and stored.get("reason") not in (QUEUED, RUNNING)
    if was_judged and mode_of(past.spec) != Mode.ACTIVE:
        # An earlier release holds it back. An upgrade must not make a profile start to bind pods.
        return False
    try:
        return compiler.compile(profile.spec).hash == compiler.compile(past.active).hash
    except ProblemError:
        return False


def _gate(profile: Observed) -> Mapping[str, Any]:
    return mapping(mapping(profile.spec.get("rollout")).get("gate"))


def _trial(profile: Observed, past: Accepted | None) -> Trial:
    gate = _gate(profile)
    return Trial(
        current=dict(past.active) if past is not None and past.active is not None else None,
        proposed=dict(profile.spec),
        require=text(gate.get("require")) or "NoWorse",
        max_backtest_error_percent=integer(gate.get("maxBacktestErrorPercent", MAX_BACKTEST_ERROR)),
        allow_without_backtest=gate.get("allowWithoutBacktest") is True,
        drills=[text(each) for each in gate.get("drills") or ()],
    )


def _hold(status: Result) -> Hold | None:
    if status.get("verdict") == PASSED:
        return None
    reason, message = text(status.get("reason")), text(status.get("message"))
    generation, simulation = f"generation {status['generation']}", f"Simulation {status['simulation']}"
    if reason == NOT_FOUND:
        return Hold(reason=reason, message=f"{generation} waits for its gate: {message}. {_OVERRIDE}")
    if reason in WAITING:
        return Hold(reason=GATE_PENDING, message=f"{generation} waits for its gate: {simulation} is {reason.lower()}")
    if reason == COMPLETED:
        return Hold(reason=GATE_FAILED, message=f"{generation} failed {simulation}: {message}", is_refusal=True)
    cause = shorten(message, _LONGEST_CAUSE).rstrip(".")
    return Hold(reason=reason, message=f"{simulation} could not run: {cause}. {_OVERRIDE}", is_refusal=True)
