"""How long pods waited for a node, or until they were ready: the estimate of Kaplan and Meier.

A pod that was removed, or that waits at the end, says only that it would have waited longer than so long.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import NamedTuple


class Wait(NamedTuple):
    """Seconds until a pod had what it waited for; not `is_over`: it did not have it by then."""

    seconds: float
    is_over: bool


class Step(NamedTuple):
    """From so many seconds on, this share of the pods still waits."""

    seconds: float
    share: float


def survival(waits: Sequence[Wait]) -> list[Step]:
    """The share of pods that wait longer than each time at which it was over for one of them (Kaplan-Meier)."""
    steps: list[Step] = []
    at_risk = len(waits)
    share = 1.0
    for seconds, group in groupby(sorted(waits), key=lambda wait: wait.seconds):
        here = list(group)
        over = sum(wait.is_over for wait in here)
        if over:
            share *= 1 - over / at_risk
            steps.append(Step(seconds, share))
        at_risk -= len(here)
    return steps


def wait_quantile(waits: Sequence[Wait], share: float) -> float | None:
    """The time by which it is over for that share of the pods; None without pods.

    Where more pods than that wait on, the longest time that was seen: at least so long.
    """
    if not waits:
        return None
    for step in survival(waits):
        if step.share <= 1 - share + 1e-12:
            return step.seconds
    return max(wait.seconds for wait in waits)
