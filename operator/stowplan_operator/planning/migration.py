"""Checks a move to Karpenter against the loss of a node and of a zone."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.queries.migration import is_migration
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.drill.advice import worse_losses
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.executor import Executor


def migration_check(
    plan: Plan, results: str, executor: Executor, stop: Callable[[], bool] = lambda: False
) -> Callable[[str], list[Ruling]] | None:
    """Return the `more_rulings` of a comparison, or None if it has no migration. It raises what `worse_losses` does."""

    def rulings(candidate: str) -> list[Ruling]:
        loaded = plan.loaded[candidate]
        if not is_migration(loaded):
            return []
        losses = worse_losses(
            plan.source, results, candidate, executor=executor, stop=stop, third_party=loaded.third_party
        )
        # Karpenter's own pods are new, so they have nothing to be compared with.
        new = {each.described for each in loaded.objects} - {
            each.described for each in plan.loaded[plan.baseline].objects
        }
        drills = {workload: loss for loss in losses for workload in loss.workloads if workload not in new}
        return [
            Ruling(
                candidate=candidate,
                kind="harm",
                text=f"makes the loss of {loss.drill} worse for {Key.parse(workload).path}",
                workload=workload,
                blocks=True,
                check="drill",
                why=loss.causes[workload],
            )
            for workload, loss in drills.items()
        ]

    return rulings if any(map(is_migration, plan.loaded.values())) else None
