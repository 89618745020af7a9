"""Keep the answer to a change once the cluster has that change, since a new run would compare it with itself.

An undo keeps no answer: once the cluster has it, the earlier change is rolled back and saves nothing.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Final

import msgspec

from stowplan_operator.handlers.observed import Observed, entries, integer, mapping, text
from stowplan_operator.resources.run_status import APPLIED, NOT_APPLIED, OUTCOMES, PARTLY_APPLIED, ROLLED_BACK

from .runs import Result

_NO_HARM, _, _HARM = OUTCOMES
_NEVER_ANSWERED: Final = "The cluster already has this change, as far as a snapshot shows, so nothing was compared."
_ROLLED_BACK: Final = "Rolled back: the cluster no longer has the change, so there is no saving."
_OPENINGS: Final = {
    APPLIED: "The cluster has this change now.",
    PARTLY_APPLIED: "The cluster has a part of this change now.",
}


def kept_answer(simulation: Observed, result: Result) -> Result | None:
    """Return the earlier answer if it stands in place of a new result, and None otherwise."""
    earlier, unapplied = _earlier_answer(simulation), result.get("unappliedEdits")
    if not earlier or "payback" in result:
        return None
    if unapplied is None or earlier.get("unappliedEdits") == 0 or result["outcome"] == _HARM:
        return None
    if unapplied == 0:
        return {**earlier, "outcome": APPLIED}
    was_harmful = any(candidate.get("outcome") == _HARM for candidate in entries(earlier.get("candidates")))
    if unapplied < integer(earlier.get("unappliedEdits")) and (was_harmful or earlier.get("failedOn")):
        # The harmful edit may be the one that was applied.
        return {**earlier, "outcome": PARTLY_APPLIED}
    return None


def new_answer(simulation: Observed, result: Result) -> Result:
    """Return a result with the hash of its change, and as Applied if there was nothing to compare."""
    if "unappliedEdits" not in result:
        return result
    answer = {**result, "changeHash": _hash(simulation)}
    if result["unappliedEdits"] == 0 and result["outcome"] == _NO_HARM:
        candidates = [{"name": candidate["name"], "outcome": APPLIED} for candidate in result["candidates"]]
        answer |= {"outcome": APPLIED, "candidates": candidates}
        answer.pop("headline", None)
        if "payback" not in result:
            answer["message"] = _NEVER_ANSWERED
            answer.pop("saving", None)
    if payback_outcome(result) == NOT_APPLIED and _had_change(_earlier_answer(simulation)):
        answer |= {"message": _ROLLED_BACK, "payback": {**result["payback"], "outcome": ROLLED_BACK}}
    return answer


def payback_outcome(answer: Result) -> str:
    """Return whether the earlier change of an undo paid, or "" for any other answer."""
    return text(mapping(answer.get("payback")).get("outcome"))


def _had_change(earlier: Result) -> bool:
    """Return whether the last run of an undo, or one before it, found the change in the cluster."""
    return bool(earlier.get("unappliedEdits")) or payback_outcome(earlier) == ROLLED_BACK


def _earlier_answer(simulation: Observed) -> Result:
    """Return the last answer if it is about the same change, and nothing otherwise."""
    earlier = mapping(simulation.status.get("lastResult"))
    is_same = earlier.get("generation") == simulation.generation or earlier.get("changeHash") == _hash(simulation)
    return earlier if is_same else {}


def headline(answer: Result) -> str:
    """Return the message of an answer, which says so if it was kept."""
    message, opening = text(answer.get("message")), _OPENINGS.get(text(answer.get("outcome")))
    is_kept = opening is not None and answer.get("unappliedEdits") != 0 and not payback_outcome(answer)
    return f"{opening} The answer before: {message}" if is_kept else message


def _hash(simulation: Observed) -> str:
    return sha256(msgspec.json.encode(simulation.spec.get("change"), order="sorted")).hexdigest()[:16]
