"""How much of an earlier change a cluster has, when its undo is planned."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

from .report import ReportPart

UNDO_FILE: Final = "data/undo.json"
CONFLICT_GAP: Final = "undo-conflicts"


class UndoReport(ReportPart, frozen=True, kw_only=True):
    """The earlier change that the candidate takes out. It has `edits` fields and added objects, of which `undone` go.

    The lists have a line for each edit that the candidate leaves as it is. `predicted_saving` is for a month in which
    the cluster would have cost `predicted_cost` without the change.
    """

    edits: int
    undone: int
    never_applied: tuple[str, ...] = ()
    changed_since: tuple[str, ...] = ()
    by_hand: tuple[str, ...] = ()
    predicted_saving: float | None = None
    predicted_cost: float | None = None
    currency: str = ""
    deletions: tuple[str, ...] = ()
    """A line for each object that the candidate deletes."""
    conflicts: tuple[str, ...] = ()
    """A line for each place where the undo's files would fail, or change more than the candidate does."""

    @property
    def gaps(self) -> list[Gap]:
        """Return the gap that keeps the rollback from passing if the undo's files conflict with the cluster."""
        reason = "the undo's files would fail, or change more than was simulated"
        return [new_gap(CONFLICT_GAP, reason)] if self.conflicts else []


def read_undo(source: str) -> UndoReport | None:
    """Return the report that is stored beside a Simulation file, if there is one."""
    try:
        return msgspec.json.decode((Path(source).parent / UNDO_FILE).read_bytes(), type=UndoReport)
    except (OSError, msgspec.DecodeError):
        return None
