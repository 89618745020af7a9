"""Lines that a comparison can print before its last run has finished. They hold figures, never a verdict."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.amounts import counted, percent
from stowplan_autoscaling.questions.diff.restarts import restarts_between
from stowplan_autoscaling.questions.runs.executors.cell import Cell

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.measuring import Measures

_TITLES: Final = {"cost": "cost", "nodeHours": "node-hours", "replicaHours": "replica-hours"}


def first_figures(plan: Plan, found: Mapping[Cell, Measures]) -> list[str]:
    """Return a line for each candidate against the baseline, or nothing until all have finished the first seed."""
    first = {cell.candidate: found.get(cell) for cell in plan.cells if cell.seed == plan.seeds[0]}
    values = {name: each.values for name, each in first.items() if each is not None}
    may_be_withheld = any(gap.code == "effect-replayed" for gap in plan.first.gaps) or any(
        entry.worker and entry.worker.may_be_faster for entry in plan.first.spec.demand
    )
    if may_be_withheld or len(values) < len(first):
        return []
    baseline = values.pop(plan.baseline)
    changes = {}
    for name, own in values.items():
        # Until its control has run, the nodes of a change may be those of its restarts.
        metrics = ["replicaHours"] if restarts_between(plan.first, plan.loaded[name]) else list(_TITLES)
        changes[name] = ", ".join(_changes(baseline, own, metrics))
    return [
        f"so far, 1 of {counted(len(plan.seeds), 'seed')}: {name} against {plan.baseline}: {text}. "
        "Harm and coverage are not judged yet."
        for name, text in changes.items()
        if text
    ]


def _changes(before: Mapping[str, float], after: Mapping[str, float], metrics: Iterable[str]) -> Iterator[str]:
    for metric in metrics:
        if before.get(metric) and metric in after:
            yield f"{_TITLES[metric]} {percent(after[metric] / before[metric] - 1)}"
