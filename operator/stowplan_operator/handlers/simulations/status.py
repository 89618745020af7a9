"""This module builds a Simulation's status. Ready means that it runs or ran, and only one with spec.run is started."""

from __future__ import annotations

from dataclasses import replace
from textwrap import shorten
from typing import Any, Final

from stowplan_autoscaling.inputs.spec.errors import fields_of
from stowplan_operator.handlers.conditions import Condition, condition, conditions_of, written
from stowplan_operator.handlers.model_status import ModelVerdict
from stowplan_operator.handlers.names import ACCEPTED, FINISHED, HARMLESS, READY, SIMULATION, SUCCEEDED
from stowplan_operator.handlers.observed import Observed, entries, integer, mapping, text
from stowplan_operator.handlers.simulations.runner.messages import (
    COMPLETED,
    COST_INCREASE,
    INVALID,
    PASSED,
    TRANSIENT,
    RunError,
)
from stowplan_operator.resources.run_status import APPLIED, OUTCOMES, RunResult, Summary
from stowplan_scheduler.timestamps import NANOSECONDS

from .advice import advice_outcome
from .applied import headline, payback_outcome
from .last_result import judged, last_result
from .runs import NOT_STARTED, QUEUED, RUNNING, Known, Progress, Result, progress_of, schedule_of, time_of
from .settings import SimulationSettings, allowance_of

NOT_REQUESTED: Final = "NotRequested"
_OF_EVERY_RESULT: Final = frozenset(fields_of(RunResult))
_OF_THE_RUN: Final = frozenset({"reason", "progress", "report", "startTime", "completionTime", "requestedAt"})
_LONGEST_COLUMN: Final = 160
_SEE_LAST_RESULT: Final = "status.lastResult has the answer"


def asks_to_run(simulation: Observed) -> bool:
    """Return whether it runs by itself. That needs spec.run or spec.change, so none starts on an upgrade."""
    run = simulation.spec.get("run")
    return _has_change(simulation) or (run is not None and mapping(run).get("gateOnly") is not True)


def _has_change(simulation: Observed) -> bool:
    return simulation.spec.get("change") is not None


def idle_status(simulation: Observed, verdict: ModelVerdict, settings: SimulationSettings, now: int) -> dict[str, Any]:
    """Return the status of a Simulation that is only checked."""
    ready = condition(READY, False, *_why_idle(simulation, verdict, settings), simulation.generation)
    conditions = written((ready, _accepted(ready)), conditions_of(simulation.status), now)
    return {
        "observedGeneration": simulation.generation,
        "summary": _summary({}, ready.message) | {"state": ready.reason},
        "conditions": conditions,
    }


def _why_idle(simulation: Observed, verdict: ModelVerdict, settings: SimulationSettings) -> tuple[str, str]:
    if (problem := verdict.problem) is not None:
        return INVALID, f"{problem.field or 'spec'}: {problem.message}"
    run = simulation.spec.get("run")
    if run is None:
        return NOT_REQUESTED, "it runs only for a profile's gate that names it; set spec.run to {} to run it by itself"
    try:
        allowance_of(mapping(run), settings)
    except RunError as error:
        return error.reason, str(error)
    return NOT_REQUESTED, "it runs only for a profile's gate that names it, because of spec.run.gateOnly"


def simulation_progress(simulation: Observed, known: Known, now: int) -> Progress:
    """Return the progress of a Simulation that has spec.run."""
    return progress_of(SIMULATION, simulation, simulation, None, _stored(simulation), known, now)


def run_status(simulation: Observed, result: Result, now: int) -> dict[str, Any]:
    """Return the status of a Simulation that has spec.run."""
    generation, reason, message = simulation.generation, text(result.get("reason")), text(result.get("message"))
    newest = {**simulation.status, "observedGeneration": generation, "result": result}
    last = last_result(newest) or last_result(simulation.status)
    # The answer stands once, in lastResult. Programs read that of a Simulation without a change in `result` too.
    shown = {name: value for name, value in judged(result).items() if name in _OF_EVERY_RESULT}
    if _has_change(simulation) and reason == COMPLETED:
        message = _SEE_LAST_RESULT
        shown = {name: value for name, value in result.items() if name in _OF_THE_RUN} | {"message": message}
    advice_line = text(mapping(last.get("advice")).get("summary"))
    if advice_line and reason == COMPLETED:
        message = shown["message"] = _SEE_LAST_RESULT
        shown.pop("warnings", None)
    ready = condition(READY, reason in {RUNNING, COMPLETED}, reason, message, generation)
    succeeded = replace(ready, type=SUCCEEDED, status="Unknown" if reason in {QUEUED, RUNNING} else ready.status)
    finished = condition(FINISHED, reason not in {QUEUED, RUNNING}, reason, message, generation)
    conditions = [ready, _accepted(ready), succeeded, finished]
    answer = last if _is_current(last, ready) else {}
    line = (advice_line or headline(answer)) if reason == COMPLETED else message
    if reason == RUNNING:
        line = text(result.get("progress"))
    if _has_change(simulation):
        conditions.append(_harmless(ready, answer))
    status = {
        "observedGeneration": generation,
        "summary": _summary(answer, line) | {"state": _state(result)},
        "result": shown,
        "conditions": written(conditions, conditions_of(simulation.status), now),
    }
    return {**status, "lastResult": last} if last else status


def _state(result: Result) -> str:
    """Return the column STATE. While the next run is under way, a result keeps the reason of the one before."""
    if "progress" in result and "completionTime" in result:
        return QUEUED if result["progress"] == NOT_STARTED else RUNNING
    return text(result.get("reason"))


def _is_current(last: Result, ready: Condition) -> bool:
    """Return whether the last answer is about this spec. A pass ends when the spec no longer fits the cluster."""
    return last.get("generation") == ready.generation and (ready.reason != INVALID or bool(last.get("failedOn")))


def _summary(answer: Result, line: str) -> dict[str, Any]:
    columns = {name: answer[name] for name in fields_of(Summary) if name in answer}
    if "advice" in answer:
        columns["outcome"] = advice_outcome(mapping(answer["advice"]))
    elif outcome := payback_outcome(answer):
        columns["outcome"] = outcome
    if "outcome" in columns and ("headline" not in columns or columns["outcome"] not in OUTCOMES):
        columns["headline"] = columns["outcome"]
    return columns | {"message": shorten(line, _LONGEST_COLUMN, placeholder=" ...")}


def outcome_column(answer: Result) -> str:
    """Return the word that the column OUTCOME shows for an answer, or an empty text."""
    return text(_summary(answer, "").get("headline"))


def _harmless(ready: Condition, answer: Result) -> Condition:
    """Return the condition that follows change.failOn. It is Unknown until this generation has a complete answer."""
    if not answer:
        return replace(ready, type=HARMLESS, status="Unknown")
    failed_on, message = [text(name) for name in answer.get("failedOn") or ()], headline(answer)
    if not failed_on:
        reason = APPLIED if answer.get("outcome") == APPLIED else PASSED
        return condition(HARMLESS, True, reason, message, ready.generation)
    reason = failed_on[0].title().replace("-", "")
    sentences = [message, f"Fails on: {', '.join(failed_on)}."]
    # Argo CD shows only this message, and each retry of a hook deletes the status with the other findings.
    findings = entries(answer.get("findings"))
    if findings and failed_on != [COST_INCREASE]:
        cause, fix = text(findings[0].get("message")).removesuffix("."), text(findings[0].get("fix"))
        if cause not in message:
            sentences.append(f"{cause}.")
        if fix:
            sentences.append(f"{'Fix' if findings[0].get('trial') == 'fixed' else 'Try'}: {fix}")
    return condition(HARMLESS, False, reason, " ".join(sentences), ready.generation)


def expires_at(simulation: Observed) -> int | None:
    """Return when ttlSecondsAfterFinished ends, in nanoseconds since the epoch, or None for never."""
    if _stored(simulation).get("reason") in TRANSIENT or schedule_of(simulation):
        # The Simulation is not finished, because it will run again.
        return None
    ended, ttl = time_of(_stored(simulation), "completionTime"), simulation.spec.get("ttlSecondsAfterFinished")
    return None if ended is None or ttl is None else ended + integer(ttl) * NANOSECONDS


def _stored(simulation: Observed) -> Result:
    is_current = integer(simulation.status.get("observedGeneration")) == simulation.generation
    return mapping(simulation.status.get("result")) if is_current else {}


def _accepted(ready: Condition) -> Condition:
    if ready.reason == INVALID:
        return replace(ready, type=ACCEPTED)
    return condition(ACCEPTED, True, "Accepted", f"generation {ready.generation} is valid", ready.generation)
