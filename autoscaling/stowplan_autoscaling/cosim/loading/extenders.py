"""Gives a loaded simulation the functions that answer for its extenders, or refuses it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from hashlib import sha256
from typing import TYPE_CHECKING

from stowplan_autoscaling.cluster.extenders import ExtenderFunction, function_for, why_unanswered
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.notes import Note

if TYPE_CHECKING:
    from .load import LoadedSimulation

NOT_CALLED = "extender-not-called"
"""The gap of a planned change that runs without its extenders. It is closed if they all have a function."""

_AUTOSCALERS = (
    "node autoscalers do not call extenders, here as in a real cluster: "
    "a pod that only an extender rejects may get no new node"
)


def with_extenders(loaded: LoadedSimulation, functions: Mapping[str, ExtenderFunction]) -> LoadedSimulation:
    """Raises InputError if an extender has no function. The functions count in the digest, so results do not mix."""
    extenders = loaded.scheduler.extenders
    if not extenders:
        return loaded
    problem = why_unanswered(extenders, functions)
    not_called = [gap.note for gap in loaded.gaps if gap.code == NOT_CALLED]
    if problem and not_called:
        return replace(loaded, scheduler=loaded.scheduler.model_copy(update={"extenders": ()}))
    if problem:
        field = "file" if loaded.spec.scheduler_profiles.file else "configuration"
        about = f"candidate {loaded.candidate}" if loaded.candidate else ""
        raise InputError(loaded.source, about, f"spec.schedulerProfiles.{field}", problem)
    names = [_identity(function_for(extender, functions)) for extender in extenders]
    notes = [Note(code="warning", clauses=(_AUTOSCALERS,))] if loaded.pools else []
    return replace(
        loaded,
        extenders=functions,
        gaps=tuple(gap for gap in loaded.gaps if gap.code != NOT_CALLED),
        digest=sha256("\n".join((loaded.digest, *names)).encode()).hexdigest(),
        warnings=(*loaded.warnings, *(note.warning for note in notes)),
        notes=(*(note for note in loaded.notes if note not in not_called), *notes),
    )


def _identity(function: object) -> str:
    """Its own `identity`, such as a hash of its source; else its name."""
    return str(getattr(function, "identity", None) or getattr(function, "__qualname__", type(function).__qualname__))
