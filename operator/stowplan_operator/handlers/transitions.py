"""Events for what changed in the conditions of an object: what `kubectl describe` shows below the status.

An event follows the write of the status that it speaks of. A crash between the two loses the event and doubles none.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from stowplan_operator.handlers.simulations.runner.messages import COMPLETED, FAILED

from .conditions import TRUE, conditions_of
from .names import (
    ACCEPTED,
    DEGRADED,
    HARMLESS,
    PAUSED,
    PROGRAMMED,
    READY,
    STATUS_REFUSED,
    SUCCEEDED,
    UNROUTED,
    UNSERVED,
)
from .observed import mapping, text
from .simulations.advice import advice_note
from .simulations.last_result import failed_drills, stored_answer
from .simulations.status import outcome_column

NORMAL: Final = "Normal"
WARNING: Final = "Warning"

_BAD_WHEN_TRUE: Final = frozenset({DEGRADED, UNSERVED, UNROUTED, STATUS_REFUSED})
_WORTH_TELLING: Final = (ACCEPTED, PROGRAMMED, PAUSED, DEGRADED, SUCCEEDED, READY, UNSERVED, UNROUTED, STATUS_REFUSED)


@dataclass(frozen=True, slots=True, kw_only=True)
class Happening:
    """One event about one object. `reason` is that of the condition."""

    kind: str
    name: str
    uid: str
    type: str
    reason: str
    action: str
    note: str


def happenings(
    kind: str, name: str, uid: str, before: Mapping[str, Any], after: Mapping[str, Any]
) -> Iterator[Happening]:
    """What there is to tell of a change from one status to another: one event per condition that flipped.

    Accepted=False tells again when the generation changed: another edit was refused. A Degraded or Ready condition that
    flips together with Accepted, for the same reason, would only repeat it.
    """
    old, new = conditions_of(before), conditions_of(after)
    told: set[str] = set()
    result = mapping(after.get("lastResult"))
    if result and result.get("completionTime") != mapping(before.get("lastResult")).get("completionTime"):
        told.add(text(result.get("message")))
        if mapping(after.get("result")).get("reason") == COMPLETED:
            told.add(text(mapping(after.get("result")).get("message")))
        type, reason, note = _of_change(new[HARMLESS]) if HARMLESS in new else _of_result(result)
        earlier, outcome = _outcome(stored_answer(before)), _outcome(result)
        if earlier and outcome not in (earlier, ""):
            note = f"The outcome changed from {earlier} to {outcome}. {note}"
        # Events with one reason and action become a series for some minutes, which keeps the note of the first.
        action = "NewAdvice" if mapping(result.get("advice")).get("isNew") else SUCCEEDED
        yield Happening(kind=kind, name=name, uid=uid, type=type, reason=reason, action=action, note=note)
    for type in _WORTH_TELLING:
        found = new.get(type)
        if found is None or not _is_news(type, old.get(type), found):
            continue
        note = text(found.get("message"))
        if note in told:
            continue
        told.add(note)
        holds = found.get("status") == TRUE
        is_bad = holds if type in _BAD_WHEN_TRUE else (not holds and type in {ACCEPTED, SUCCEEDED})
        yield Happening(
            kind=kind,
            name=name,
            uid=uid,
            type=WARNING if is_bad else NORMAL,
            reason=text(found.get("reason")),
            action=type,
            note=note,
        )


def _outcome(result: Mapping[str, Any]) -> str:
    # A review tells its news through the action NewAdvice.
    return "" if "advice" in result else outcome_column(result)


def _of_change(harmless: Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the type, reason and note of the event about the answer to spec.change."""
    if harmless.get("status") == TRUE:
        return NORMAL, COMPLETED, text(harmless.get("message"))
    return WARNING, text(harmless.get("reason")), text(harmless.get("message"))


def _of_result(result: Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the type, reason and note of the event that every completed run of a Simulation gets."""
    if failed := failed_drills(result):
        title = f"{text(failed[0].get('kind'))} {text(failed[0].get('target'))}".strip()
        return WARNING, "DrillFailed", f"drills: {result.get('drillSummary')}; {title}: {failed[0].get('summary')}"
    advice = mapping(result.get("advice"))
    if advice.get("summary"):
        return WARNING if advice.get("repairCount") else NORMAL, COMPLETED, advice_note(advice)
    return WARNING if result.get("verdict") == FAILED else NORMAL, COMPLETED, text(result.get("message"))


def _is_news(type: str, old: Mapping[str, Any] | None, new: Mapping[str, Any]) -> bool:
    if type == SUCCEEDED:
        return new.get("status") != "Unknown" and (old or {}).get("reason") != new.get("reason")
    if old is None:
        # The first status: what is as it should be, or not there yet, goes without saying.
        return (
            new.get("status") == TRUE
            if type in {READY, PAUSED, UNSERVED, UNROUTED, STATUS_REFUSED}
            else type == ACCEPTED and new.get("status") != TRUE
        )
    if old.get("status") != new.get("status"):
        return True
    refused_again = type == ACCEPTED and new.get("status") != TRUE
    return refused_again and old.get("observedGeneration") != new.get("observedGeneration")
