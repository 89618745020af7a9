"""Find the workloads that a change leaves without a simulated node, where the provider may create one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from statistics import fmean
from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict

from stowplan_autoscaling.cosim.loading.providers.possible_nodes import may_get_new_node
from stowplan_autoscaling.cosim.results.findings import sentence
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.survey import read_symptoms
from stowplan_autoscaling.inputs.spec.gaps import SupplyGap, caused_by, new_gap, unplaced_gap
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.judge.today.quoting import with_quotes
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.supply.pools import Pool

_PROVIDERS: Final = (
    "rule-uncertain",
    "nodes-on-demand",
    "autopilot",
    "compute-class",
    "node-missing",
    "scale-up-fails",
    "type-not-known",
)
_OF_SUPPLY: Final = ("NodePool", "NodeOverlay", "CapacityBuffer", "Autoscaler")
"""Only a node autoscaler acts on a change of these kinds."""
_LONGER: Final = 1.01
_NOTABLE_HOURS: Final = 0.1
"""A pool has grown if it has this many more node-hours."""
_BY_CHANCE: Final = 0.2
"""This share of the cost of some instance types may move to others by chance."""


def unplaced_gaps(plan: Plan, candidate: str, change: Changes, runs: Mapping[Cell, Measures]) -> Iterator[Gap]:
    """Yield a gap that names these workloads. What their Pending pods cause in a run is no harm."""
    yield from _growth_gaps(plan, candidate, change, runs)
    yield from _unchecked_type_gaps(plan, candidate, runs)
    providers = [gap for gap in plan.loaded[candidate].gaps if gap.code in _PROVIDERS]
    providers += plan.loaded[candidate].scheduler_gaps
    if not providers:
        return
    old, new = ([run for cell, run in runs.items() if cell.candidate == name] for name in (plan.baseline, candidate))
    before, after = _pending(old), _pending(new)
    unplaced = (after - before.difference(change.workloads)) | _misfits(plan.whole, candidate)
    loaded = plan.loaded[candidate]
    # A short wait causes no finding, and says as little about the real scheduler as a long one.
    frozen = {name for gap in loaded.scheduler_gaps for name in gap.workloads}
    unplaced.update(_wait_longer(after | frozen.intersection(change.workloads), old, new))
    uncertain = {name for gap in providers if gap.code == "rule-uncertain" for name in gap.workloads}
    unplaced = {name for name in unplaced if name in uncertain or may_get_new_node(loaded.objects, name)}
    for provider in providers:
        if names := sorted(unplaced.intersection(provider.workloads or unplaced)):
            unplaced.difference_update(names)
            yield unplaced_gap(names, provider)


def _growth_gaps(plan: Plan, candidate: str, change: Changes, runs: Mapping[Cell, Measures]) -> Iterator[Gap]:
    """Yield a gap for each fault of the supply, if the change needs the broken pool or autoscaler to act."""
    loaded, today = plan.loaded[candidate], {pool.name: pool for pool in plan.first.pools}

    def hours(name: str, pool: Pool) -> float:
        own = (run.values.get(f"nodeHours.{pool.name}", 0.0) for cell, run in runs.items() if cell.candidate == name)
        return max(own, default=0.0)

    def needs_node(pool: Pool) -> bool:
        old = today.get(pool.name)
        if _least_nodes(pool) > max(len(pool.given), _least_nodes(old) if old else 0):
            return True
        if old is not None and pool.drifted - old.drifted:
            return True
        return hours(candidate, pool) > hours(plan.baseline, pool) + _NOTABLE_HOURS

    edits_supply = any(record.use.is_simulated and record.target.kind in _OF_SUPPLY for record in change.records)
    for fault in loaded.supply_faults:
        if any(needs_node(pool) for pool in loaded.pools if pool.name in fault.pools):
            reason = f"the change needs new nodes, and {fault.clause}"
        elif fault.stops_autoscaler and edits_supply:
            reason = f"nothing would carry out the change, since {fault.clause}"
        else:
            continue
        yield caused_by(fault.subject, new_gap("scale-up-fails", reason, remedy=fault.remedy, bears_on="Always"))


def _unchecked_type_gaps(plan: Plan, candidate: str, runs: Mapping[Cell, Measures]) -> Iterator[Gap]:
    """Yield a gap for each pool in which the change needs a type that is only assumed to meet its requirements."""
    hours = plan.first.spec.duration / 3600e9

    def hourly(side: str, name: str) -> float:
        costs = [run.cost_by_instance_type.get(name, 0.0) for cell, run in runs.items() if cell.candidate == side]
        return fmean(costs or [0.0]) / hours

    for pool in plan.loaded[candidate].pools:
        old, new = ({name: hourly(side, name) for name in pool.unchecked_labels} for side in (plan.baseline, candidate))
        rise = sum(new.values()) - sum(old.values())
        if rise <= _BY_CHANCE * sum(old.values()):
            continue
        machine = max(pool.types, key=lambda machine: new.get(machine.name, 0.0) - old.get(machine.name, 0.0))
        # The surge of a rollout may have a node for some minutes, for which a known type would do too.
        if rise >= min(offer.price for offer in machine.offers) / 2:
            label = pool.unchecked_labels[machine.name]
            reason = f"NodePool {pool.name} requires {label}, which is not known for {machine.name}"
            with terms_of(plan.first.simulation):
                gap = new_gap("type-not-known", reason, bears_on="Always")
            yield gap


def _least_nodes(pool: Pool) -> int:
    return max(pool.spec.min, pool.replicas or 0)


def fault_behind(gap: Gap, plan: Plan) -> Finding | None:
    """Return the finding about today that a gap gives as its cause, if that is a broken pool or autoscaler."""
    if not isinstance(gap, SupplyGap):
        return None
    for symptom in read_symptoms(plan.whole.source):
        if gap.subject in symptom.objects:
            return with_quotes([Finding(**asdict(symptom), text=sentence(symptom), seeds=plan.seeds)], plan)[0]
    return None


def _pending(runs: Iterable[Measures]) -> set[str]:
    findings = (finding for run in runs for finding in run.finding_details)
    return {
        name
        for finding in findings
        if has_trait(finding, Trait.LACKS_NODE) or finding.evidence.get("reason") == "nodes-full"
        for name in finding.objects
    }


def _wait_longer(workloads: Iterable[str], before: Sequence[Measures], after: Sequence[Measures]) -> Iterator[str]:
    """Yield those of some workloads whose pods are missing for longer with the change."""
    members = member_names({name for run in (*before, *after) for name in run.footprints})
    for workload, family in product(workloads if before else (), ("notRunning", "capacityWait")):
        metric = f"{family}.{members.get(workload)}"
        old, new = (fmean(run.values.get(metric, 0.0) for run in runs) for runs in (before, after))
        if new > _LONGER * old:
            yield workload


def _misfits(plan: Plan, candidate: str) -> set[str]:
    """Return the workloads that pass the static checks only thanks to the provider. They may have no pod in a run."""
    from stowplan_autoscaling.questions.judge.checks.static import static_findings

    before, after = plan.first, plan.loaded[candidate]
    without_provider = static_findings(replace(before, gaps=()), replace(after, gaps=()))
    failed = static_findings(before, after) if without_provider else []
    return {finding.workload for finding in without_provider if finding not in failed}
