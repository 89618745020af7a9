"""How long pods waited for a node, or until they were ready: the estimate of Kaplan and Meier.

A pod that was removed, or that waits at the end, says only that it would have waited longer than so long.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from stowplan_autoscaling.results.records import TABLES, PodRecord, has_waited
from stowplan_autoscaling.results.supply_findings import STUCK

from .run_tables import number, read_rows


class Wait(NamedTuple):
    """Seconds until a pod had what it waited for; not `is_over`: it did not have it by then."""

    seconds: float
    is_over: bool


class Step(NamedTuple):
    """From so many seconds on, this share of the pods still waits."""

    seconds: float
    share: float


def waiting_pods(folder: str, *columns: str) -> Iterator[list[str]]:
    """The cells of some columns, of the pods that count in the waiting of all. Raises DamagedTableError."""
    for workload, ready, ended, *cells in read_rows(folder, TABLES[PodRecord], "workload", "ready", "ended", *columns):
        if has_waited(workload, float(ready or ended) if ready or ended else None):
            yield cells


def stuck_pods(folder: str, end: float) -> int:
    """How many pods have no node at the end of a run, and have waited for one for long."""
    rows = waiting_pods(folder, "created", "scheduled", "ended")
    return sum(not scheduled and not ended and end - float(created) >= STUCK for created, scheduled, ended in rows)


def pending_times(folder: str, end: float) -> list[Wait]:
    """From the creation of each pod until it had a node, in a run that ended at a time."""
    rows = waiting_pods(folder, "created", "scheduled", "ended")
    return [_wait(float(created), scheduled, ended, end) for created, scheduled, ended in rows]


def ready_times(folder: str, end: float) -> list[Wait]:
    """From the change of demand that each pod was made for until it was ready."""
    before = ("waiting_metric", "waiting_autoscaler", "waiting_controller")
    rows = waiting_pods(folder, "created", "ready", "ended", *before)
    return [
        _wait(float(created) - sum(map(number, parts)), ready, ended, end) for created, ready, ended, *parts in rows
    ]


def _wait(begin: float, over: str, ended: str, end: float) -> Wait:
    """`over`, `ended`: when it was over, and when the pod was gone; empty if that never was."""
    if over:
        return Wait(float(over) - begin, is_over=True)
    return Wait(max(0.0, (number(ended) if ended else end) - begin), is_over=False)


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
