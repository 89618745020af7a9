"""Read the last completed run from a Simulation's status, whichever release wrote that."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from stowplan_operator.handlers.observed import entries, integer, mapping, text
from stowplan_operator.handlers.simulations.runner.messages import COMPLETED, FAILED
from stowplan_operator.resources.run_status import APPLIED, OUTCOMES, PARTLY_APPLIED

from .runs import Result


def last_result(status: Mapping[str, Any]) -> Result:
    """Return the last completed run in a Simulation's status, or nothing. It may be only in `result` so far."""
    result, stored = mapping(status.get("result")), stored_answer(status)
    run = result.get("completionTime"), status.get("observedGeneration")
    is_stored = "findingCount" in stored and run == (stored.get("completionTime"), stored.get("generation"))
    if result.get("reason") != COMPLETED or is_stored:
        return stored
    last = {**judged(result), "generation": integer(status.get("observedGeneration"))}
    last.pop("progress", None)
    if counts := Counter(text(each.get("status")) for each in entries(result.get("drills"))):
        last["drillSummary"] = ", ".join(f"{count} {name}" for name, count in counts.items())
    return _migrated(last)


def stored_answer(status: Mapping[str, Any]) -> Result:
    """Return status.lastResult as this release would have written it."""
    return _migrated(mapping(status.get("lastResult")))


def _migrated(stored: Result) -> Result:
    answer = dict(stored)
    if answer.get("outcome") in OUTCOMES and text(answer.get("message")).startswith("Caution:"):
        # Releases before 0.11.0 stored this word only in the message.
        answer.setdefault("headline", "Caution")
    if answer.get("outcome") in (APPLIED, PARTLY_APPLIED) and "payback" in answer:
        # Release 0.9.0 kept the last saving of a change that was rolled back.
        answer["payback"] = {
            name: value for name, value in mapping(answer["payback"]).items() if name != "savingPerMonth"
        }
    return answer


def failed_drills(result: Result) -> list[Mapping[str, Any]]:
    """Return the drills of a result that failed."""
    return [each for each in entries(result.get("drills")) if each.get("status") == "failed"]


def judged(result: Result) -> dict[str, Any]:
    """Return the result with the verdict Failed if a drill failed."""
    return {**result, "verdict": FAILED} if failed_drills(result) else dict(result)
