"""How long pods waited for a node, or until they were ready: the estimate of Kaplan and Meier.

A pod that was removed, or that waits at the end, says only that it would have waited longer than so long.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from stowplan_autoscaling.results.records import TABLES, PodRecord, has_waited
from stowplan_autoscaling.results.supply_findings import is_stuck

from .run_tables import Held, number, read_rows


class Wait(NamedTuple):
    """Seconds until a pod had what it waited for; not `is_over`: it did not have it by then."""

    seconds: float
    is_over: bool


class Step(NamedTuple):
    """From so many seconds on, this share of the pods still waits."""

    seconds: float
    share: float


class PodTimes(NamedTuple):
    """Seconds of the run, None for what never was. `needed`: the change of demand that the pod was made for."""

    needed: float
    created: float
    scheduled: float | None
    ready: float | None
    ended: float | None


def waiting_pods(folder: str, *columns: str) -> Iterator[list[str]]:
    """The cells of some columns, of the pods that count in the waiting of all. Raises DamagedTableError."""
    for workload, ready, ended, *cells in read_rows(folder, TABLES[PodRecord], "workload", "ready", "ended", *columns):
        if has_waited(workload, _time(ready or ended)):
            yield cells


def pod_times(folder: str) -> list[PodTimes]:
    """Of the pods that count in the waiting of all. Raises DamagedTableError."""
    before = ("waiting_metric", "waiting_autoscaler", "waiting_controller")
    rows = waiting_pods(folder, "created", "scheduled", "ready", "ended", *before)
    return [
        PodTimes(float(created) - sum(map(number, parts)), float(created), _time(placed), _time(ready), _time(ended))
        for created, placed, ready, ended, *parts in rows
    ]


def _time(cell: str) -> float | None:
    return float(cell) if cell else None


def stuck_pods(pods: Sequence[PodTimes], end: float) -> int:
    """How many are stuck at the end of a run."""
    return sum(is_stuck(pod.created, pod.scheduled, pod.ended, end) for pod in pods)


def pending_times(pods: Sequence[PodTimes], end: float) -> list[Wait]:
    """From the creation of each pod until it had a node, in a run that ended at a time."""
    return [_wait(pod.created, pod.scheduled, pod.ended, end) for pod in pods]


def without_node(pods: Sequence[PodTimes], end: float) -> Held:
    """How many had none, over time. Samples would not do: they are taken when autoscalers have just made pods."""
    waits = zip(pods, pending_times(pods, end), strict=True)
    return Held.counting((pod.created, pod.created + wait.seconds) for pod, wait in waits)


def ready_times(pods: Sequence[PodTimes], end: float) -> list[Wait]:
    """From the change of demand that each pod was made for until it was ready."""
    return [_wait(pod.needed, pod.ready, pod.ended, end) for pod in pods]


def _wait(begin: float, over: float | None, ended: float | None, end: float) -> Wait:
    if over is not None:
        return Wait(over - begin, is_over=True)
    return Wait(max(0.0, (end if ended is None else ended) - begin), is_over=False)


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
