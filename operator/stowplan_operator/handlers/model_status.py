"""What the check of a Simulation found. Checks take time, so their verdicts are an input of `reconcile`."""

from __future__ import annotations

from dataclasses import dataclass

from .observed import Observed
from .profiles.choosing import ProblemError

VerdictKey = tuple[str, str, int]
"""Kind, UID and generation."""


@dataclass(frozen=True, slots=True)
class ModelVerdict:
    """What a check found; None if nothing is wrong."""

    problem: ProblemError | None


def verdict_key(kind: str, about: Observed) -> VerdictKey:
    """What a verdict on an object as it is now is filed under."""
    return kind, about.uid, about.generation
