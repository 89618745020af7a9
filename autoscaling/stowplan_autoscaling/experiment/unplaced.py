"""Find the workloads that a change leaves without a simulated node, where the provider may create one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.loading.providers.possible_nodes import may_get_new_node
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.gaps import new_gap
from stowplan_autoscaling.spec.recording import Gap

if TYPE_CHECKING:
    from stowplan_autoscaling.changes.effects import Changes

    from .cell import Cell
    from .measuring import Measures
    from .plan import Plan

_PROVIDERS: Final = ("nodes-on-demand", "autopilot", "compute-class", "node-missing", "scale-up-fails")
_NOTABLE_HOURS: Final = 0.1
"""A pool has grown if it has this many more node-hours."""


def unplaced_gaps(plan: Plan, candidate: str, change: Changes, runs: Mapping[Cell, Measures]) -> Iterator[Gap]:
    """Yield a gap that names these workloads. What their Pending pods cause in a run is no harm."""
    providers = [gap for gap in plan.loaded[candidate].gaps if gap.code in _PROVIDERS]
    if not providers:
        return
    yield from _growth_gaps(plan, candidate, runs)
    before, after = (
        _pending(run for cell, run in runs.items() if cell.candidate == name) for name in (plan.baseline, candidate)
    )
    unplaced = (after - before.difference(change.workloads)) | _misfits(plan.whole, candidate)
    loaded = plan.loaded[candidate]
    unplaced = {name for name in unplaced if may_get_new_node(loaded.objects, name)}
    for provider in providers:
        if names := sorted(unplaced.intersection(provider.workloads or unplaced)):
            unplaced.difference_update(names)
            yield unplaced_gap(names, provider)


def _growth_gaps(plan: Plan, candidate: str, runs: Mapping[Cell, Measures]) -> Iterator[Gap]:
    """Yield a gap for each group whose scale-ups fail, if the change needs more of its nodes than it has."""

    def hours(name: str, pool: str) -> float:
        own = (run.values.get(f"nodeHours.{pool}", 0.0) for cell, run in runs.items() if cell.candidate == name)
        return max(own, default=0.0)

    loaded, least_today = plan.loaded[candidate], {pool.name: pool.spec.min for pool in plan.first.pools}
    for pool in loaded.pools:
        if pool.name not in loaded.failing_pools:
            continue
        is_raised = pool.spec.min > max(len(pool.given), least_today.get(pool.name, 0))
        if is_raised or hours(candidate, pool.name) > hours(plan.baseline, pool.name) + _NOTABLE_HOURS:
            reason = f"the change needs a new node of node group {pool.name}, whose scale-ups fail"
            yield new_gap("scale-up-fails", reason, bears_on="Always")


def unplaced_gap(workloads: Sequence[str], provider: Gap) -> Gap:
    """Return the gap for workloads that lack a node. `provider` is the gap that says who may create one."""
    reason = f"no simulated node or pool takes all pods of {some_of(workloads, 2)}, and {provider.reason}"
    return new_gap("node-not-simulated", reason, workloads=workloads)


def _pending(runs: Iterable[Measures]) -> set[str]:
    findings = (finding for run in runs for finding in run.finding_details or ())
    return {name for finding in findings if has_trait(finding, Trait.LACKS_NODE) for name in finding.objects}


def _misfits(plan: Plan, candidate: str) -> set[str]:
    """Return the workloads that pass the static checks only thanks to the provider. They may have no pod in a run."""
    from .static_checks import static_findings

    before, after = plan.first, plan.loaded[candidate]
    without_provider = static_findings(replace(before, gaps=()), replace(after, gaps=()))
    failed = static_findings(before, after) if without_provider else []
    return {finding.workload for finding in without_provider if finding not in failed}
