"""The record that each check of a change returns."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.notes import Note
    from stowplan_autoscaling.cosim.results.review import StaticFinding
    from stowplan_autoscaling.inputs.spec.recording import Gap


class Checked(NamedTuple):
    """What checks have found about a candidate. A note with the code APPLY_STEPS is its next step."""

    harms: Sequence[StaticFinding] = ()
    side_effects: Sequence[StaticFinding] = ()
    gaps: Sequence[Gap] = ()
    notes: Sequence[Note] = ()
