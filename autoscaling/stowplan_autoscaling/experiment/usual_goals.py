"""The goals of whoever names none.

A candidate is recommended if it is better on one goal and worse on none, so each way to a low cost or a short wait
that does harm needs a goal of its own: work left undone, replicas that are down, slow answers, kills. Percentiles of
waiting need them most, for they fall when pods are evicted and come back at once, or when none is made at all.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.spec.candidates import Goal

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation

_POD_START: Final = "5s"
"""What the start of a pod takes anyway; beside a baseline that starts none, a share of its waiting would be 0."""
_POINT: Final = "0.01"
"""What is under way at the end counts as not served: a percentage point more of that says nothing."""


def usual_goals(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> tuple[Goal, ...]:
    """The most important first."""
    return (*_of_the_cluster(baseline, candidates), *_of_demand(baseline, candidates))


def _of_the_cluster(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> Iterator[Goal]:
    if baseline.has_prices:
        yield Goal(metric="cost")
    yield Goal(metric="waiting.p95", tolerance=_POD_START)
    yield from (Goal(metric=name) for name in ("stuck", "unavailable", "oomKills", "evictions"))
    # A candidate with fixed replicas has no number for it, and could not be recommended.
    if all(each.of("HorizontalPodAutoscaler", "ScaledObject") for each in candidates):
        yield Goal(metric="underProvisioned", tolerance="0.05")
    if baseline.of("Job", "CronJob"):
        yield from (Goal(metric=name) for name in ("jobsFailed", "jobsCompleted"))


def _of_demand(baseline: LoadedSimulation, candidates: Collection[LoadedSimulation]) -> Iterator[Goal]:
    spec = baseline.spec
    if spec.slo:
        yield Goal(metric="sloMisses")
    # Each for itself, or the one that is served least hides the others.
    counted = _counted(baseline)
    yield from (Goal(metric=f"unserved.{name}", tolerance=_POINT) for name in counted)
    if any(name not in counted for each in candidates for name in _counted(each)):
        yield Goal(metric="unserved", tolerance=_POINT)
    # The number of misses is the same for an objective that is missed narrowly and for one that never holds.
    yield from (Goal(metric=f"slo.{objective.name}", tolerance=_POINT) for objective in spec.slo)
    # Without an objective nobody has said what is fast enough: only a large change counts.
    judged = {objective.demand for objective in spec.slo}
    others = [entry.name for entry in spec.demand if entry.web is not None and entry.name not in judged]
    yield from (Goal(metric=f"latency.{name}", tolerance="50%") for name in others)


def _counted(loaded: LoadedSimulation) -> list[str]:
    """The entries of demand of which results say how much was served."""
    return [entry.name for entry in loaded.spec.demand if entry.trace is None]
