"""Keep the answer to a change once the cluster has that change, since a new run would compare it with itself."""

from __future__ import annotations

from hashlib import sha256
from typing import Final

import msgspec

from stowplan_operator.handlers.observed import Observed, entries, integer, mapping, text
from stowplan_operator.resources.run_status import APPLIED, OUTCOMES, PARTLY_APPLIED

from .runs import Result

_NO_HARM, _, _HARM = OUTCOMES
_NEVER_ANSWERED: Final = "The cluster already has this change, as far as a snapshot shows, so nothing was compared."
_OPENINGS: Final = {
    APPLIED: "The cluster has this change now.",
    PARTLY_APPLIED: "The cluster has a part of this change now.",
}


def kept_answer(simulation: Observed, result: Result) -> Result | None:
    """Return the earlier answer if it stands in place of a new result, and None otherwise."""
    earlier, unapplied = mapping(simulation.status.get("lastResult")), result.get("unappliedEdits")
    is_same_change = earlier.get("generation") == simulation.generation or earlier.get("changeHash") == _hash(
        simulation
    )
    if unapplied is None or not is_same_change or earlier.get("unappliedEdits") == 0 or result["outcome"] == _HARM:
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
        answer |= {"outcome": APPLIED, "message": _NEVER_ANSWERED, "candidates": candidates}
        answer.pop("saving", None)
    return answer


def headline(answer: Result) -> str:
    """Return the message of an answer, which says so if it was kept."""
    message, opening = text(answer.get("message")), _OPENINGS.get(text(answer.get("outcome")))
    return f"{opening} The answer before: {message}" if opening and answer.get("unappliedEdits") != 0 else message


def _hash(simulation: Observed) -> str:
    return sha256(msgspec.json.encode(simulation.spec.get("change"), order="sorted")).hexdigest()[:16]
