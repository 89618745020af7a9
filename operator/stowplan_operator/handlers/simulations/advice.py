"""Say what the advice of a review asks of its reader, and whether it is new."""

from __future__ import annotations

from stowplan_operator.handlers.observed import Observed, mapping

from .runs import Result


def with_novelty(simulation: Observed, result: Result) -> Result:
    """Return a result whose advice says whether it differs from that of the last completed run."""
    advice = mapping(result.get("advice"))
    if not advice.get("hash"):
        return result
    earlier = mapping(mapping(simulation.status.get("lastResult")).get("advice"))
    return {**result, "advice": {**advice, "isNew": advice["hash"] != earlier.get("hash")}}


def advice_outcome(advice: Result) -> str:
    """Return the column OUTCOME of a review."""
    if advice.get("repairCount"):
        return "NeedsRepair"
    return "HasAdvice" if advice.get("changeCount") or advice.get("forJobs") else "NoAdvice"


def advice_note(advice: Result) -> str:
    """Return the note of the Event about a completed review."""
    if "isNew" not in advice:
        return str(advice["summary"])
    opening = "The advice is new." if advice["isNew"] else "The advice is about the same settings as before."
    return f"{opening} {advice['summary']}"
