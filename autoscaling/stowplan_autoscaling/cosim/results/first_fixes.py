"""The fixes that an answer's next step asks for before a change is applied."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from .review import StaticFinding, fixes_before_applying

SHARED_NODES: Final = "shared-nodes"
"""The cause of the side effect of a change that lets two schedulers fill the same nodes."""


def first_fixes(side_effects: Sequence[StaticFinding]) -> str:
    """Return the clause with the fixes of these side effects, or "" if the user only has to accept them."""
    of_schedulers = (effect.fix for effect in side_effects if effect.cause == SHARED_NODES)
    return fixes_before_applying(side_effects) or next(of_schedulers, "")
