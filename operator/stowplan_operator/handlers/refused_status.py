"""Replace a status that the API server refuses with a shorter one that says so."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from stowplan_operator.api.errors import ApiError

from .conditions import Condition, condition, conditions_of, written
from .names import SIMULATION, STATUS_REFUSED
from .observed import Observed, entries, mapping
from .reconcile import StatusWrite, status_write
from .simulations.status import run_status
from .transitions import WARNING, Happening

_REFUSING_CODES: Final = frozenset({400, 413, 422})
_REFUSING_TEXT: Final = re.compile(r"failed to create typed patch object|too large|denied (the )?request")
"""A wrong type and etcd's size limit are answered with 500, and admission may answer with 403."""
_REFUSED: Final = "The API server refused the status. Check that the CRDs are those of this version."
_OF_THE_RUN: Final = ("startTime", "completionTime", "requestedAt")


def is_refusal(error: ApiError) -> bool:
    """Return whether the server objects to what a status says, so that writing it again would not help."""
    return error.status in _REFUSING_CODES or _REFUSING_TEXT.search(error.message) is not None


def replacements(refused: StatusWrite, about: Observed, error: ApiError, now: int) -> Iterator[StatusWrite]:
    """Yield the statuses to try in place of a refused one, the most complete first."""
    notice = _notice(about, error)
    result = mapping(refused.status.get("result"))
    if refused.kind == SIMULATION and "completionTime" in result and "progress" not in result:
        # The run has failed. The schedule and the next request start from its times.
        failure = {name: result[name] for name in _OF_THE_RUN if name in result}
        failure |= {"reason": STATUS_REFUSED, "message": notice.message}
        without_answer = replace(about, status={"conditions": about.status.get("conditions")})
        for earlier in (about, without_answer):
            yield status_write(SIMULATION, about, run_status(earlier, failure, now))
        return
    # The other fields stay as they are, but pods are routed by `running`, so that one must not be stale.
    status: dict[str, Any] = dict(about.status)
    if "running" in refused.status:
        status["running"] = refused.status["running"]
    if "summary" in refused.status:
        # The columns would otherwise keep an answer that may be about an earlier spec.
        status["summary"] = {"state": STATUS_REFUSED, "message": _REFUSED}
    conditions = entries(refused.status.get("conditions"))
    status["conditions"] = [*conditions, *written([notice], conditions_of(about.status), now)]
    yield status_write(refused.kind, about, status)


def refusal_warning(kind: str, about: Observed, error: ApiError) -> Happening:
    """Return the Warning for an object of which the server takes no status at all."""
    return Happening(
        kind=kind,
        name=about.name,
        uid=about.uid,
        type=WARNING,
        reason=STATUS_REFUSED,
        action=STATUS_REFUSED,
        note=_notice(about, error).message,
    )


def _notice(about: Observed, error: ApiError) -> Condition:
    return condition(STATUS_REFUSED, True, STATUS_REFUSED, f"{_REFUSED} It said: {error.message}", about.generation)
