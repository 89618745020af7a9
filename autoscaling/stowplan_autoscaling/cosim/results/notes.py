"""Create notes, and choose where each note of a loaded Simulation is printed."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, Literal

from stowplan_autoscaling.inputs.spec.notes import Note as Note  # noqa: PLC0414

APPLY_STEPS: Final = "migration-steps"
"""The code of a check's note whose remedy is the next step, in the place of "apply it". Stored results have it."""
UNREPLACED_GROUP: Final = "unreplaced-group"
EVICTS_BARE_PODS: Final = "evicts-bare-pods"
"""The remedies of these two notes are the next step if a move to Karpenter does such harm."""
GPU_SLOTS: Final = "gpu-slots"

AnswerKind = Literal["cluster", "manifests", "change", "ranking", "tune", "drill", "status"]

_IN_ANSWER: Final[dict[AnswerKind, set[str]]] = {
    "cluster": {"gap", "input-warning", "history-declined", "history-warning", "frozen"},
    "manifests": {"gap", "input-warning", "history-declined"},
    "change": {"input-warning", "history-declined"},
    "ranking": {"gap", "input-warning", "history-declined", "history-warning", "frozen", "missing-series"},
    "tune": {"gap"},
    "drill": set(),
    "status": {"gap", "input-warning", "history-warning", "frozen", "missing-series"},
}
"""The codes of the notes that each kind of answer states itself, wherever they matter."""


def place_of(found: Note, kind: AnswerKind, minor: Collection[Note] = ()) -> Literal["answer", "details", "stderr"]:
    """Return where a note is printed. `minor` has the notes about a small part of the cluster."""
    if found in minor:
        return "details"
    return "answer" if found.code in _IN_ANSWER[kind] else "stderr"


def note(code: str, *clauses: str, remedy: str = "", is_decisive: bool = False) -> Note:
    """Return a note of these clauses, without the empty ones."""
    return Note(code=code, clauses=tuple(filter(None, clauses)), remedy=remedy, is_decisive=is_decisive)
