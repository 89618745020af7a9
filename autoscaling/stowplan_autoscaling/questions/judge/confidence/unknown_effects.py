"""Keep figures out of a comparison if they rest on a replayed backlog, an unknown speed or an unknown node."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from statistics import fmean
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.changed_fields import LOAD
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.queries.other_scalers import scaled_elsewhere_gaps
from stowplan_autoscaling.cosim.loading.queue_workers import accepted_waits, safe_wait
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.spec.gaps import applies, new_gap
from stowplan_autoscaling.inputs.spec.measures import (
    BACKLOG,
    LOSS_RISKS,
    MESSAGE_WAIT,
    PER_WORKLOAD,
    family_of,
    measure_of,
)
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.headroom import without_unused_headroom
from stowplan_autoscaling.questions.judge.verdicts.case import longest_accepted_wait
from stowplan_autoscaling.questions.judge.verdicts.outcomes import FOOTPRINT, HARMS
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names

from .idle_metrics import IdleMetrics
from .misfits import Runs, is_evicted_more
from .unplaced import unplaced_gaps

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

_SIZE_GROUPS: Final = ("cost", "nodes", "utilisation", "provisioning")
_OF_WORST: Final = ("unserved", "capacityWait", "throttledShare", "throttleDelay", MESSAGE_WAIT, BACKLOG)
_OF_PENDING: Final = ("notRunning", "downtime", "autoscalerFailing")
"""Pending pods cause these outcomes too, whose totals are sums."""
_SAME_WAIT: Final = 5.0
"""Seconds."""
_LONGER_WAIT: Final = 1.1


class UnknownEffects:
    """The `workloads` whose reaction to a change is not known, and the `gaps` that say why; both by candidate."""

    def __init__(self, plan: Plan, changes: Mapping[str, Changes], found: Mapping[Cell, Measures]) -> None:
        self._plan, self._found = plan, found
        self._members = member_names({name for run in found.values() for name in run.footprints})
        self._of_cluster = set(filter(_follows_replicas, {name for run in found.values() for name in run.values}))
        self.gaps = {name: list(self._unproven(name, change)) for name, change in changes.items()}
        self.workloads: dict[str, set[str]] = {}
        self._of_pending: dict[str, list[str]] = {}
        for name, change in changes.items():
            self.gaps[name] += scaled_elsewhere_gaps(plan.loaded[name], self._overloaded(name, change))
            unplaced = list(unplaced_gaps(plan, name, change, found))
            self.gaps[name] += unplaced
            members = [self._members.get(workload) for gap in unplaced for workload in gap.workloads]
            self._of_pending[name] = [f"{family}.{member}" for family in _OF_PENDING for member in members if member]
            workloads = {workload for gap in self.gaps[name] for workload in gap.workloads}
            if workloads := workloads.union(self._replayed(name, without_unused_headroom(change, plan.first))):
                self.workloads[name] = workloads
            if uneven := list(self._uneven_pods(name, change)):
                # No saving is shown, and harm stands.
                self.workloads.setdefault(name, set())
                self.gaps[name] += uneven
            self.gaps[name] += self._near_limits(name)
            self.gaps[name] += self._growing_waits(name)

    def neutral_runs(self, found: Mapping[Cell, Measures]) -> dict[Cell, Measures]:
        """Return the runs with the baseline's value for each unknown figure, so that it is neither harm nor gain."""
        baseline = {cell.seed: run.values for cell, run in found.items() if cell.candidate == self._plan.baseline}
        runs = dict(found)
        for cell, run in found.items():
            if cell.candidate not in self.workloads or cell.seed not in baseline:
                continue
            unknown = self._metrics(self.workloads[cell.candidate])
            values = run.values | {name: value for name, value in baseline[cell.seed].items() if name in unknown}
            for name in filter(values.__contains__, self._of_pending[cell.candidate]):
                usual = baseline[cell.seed].get(name, 0.0)
                values[family_of(name)] = rounded(values[family_of(name)] - values[name] + usual)
                values[name] = usual
            for family in _OF_WORST:
                if members := [value for name, value in values.items() if name.startswith(f"{family}.")]:
                    values[family] = max(members)
            runs[cell] = replace(run, values=values)
        return runs

    def withheld_from(self, report: ComparisonReport) -> ComparisonReport:
        """Return the report without the unknown figures.

        Scripts expect replica-hours of every candidate, so these keep the baseline's values and are marked as unknown.
        """
        unknown = {
            name: self._metrics(workloads).union(self._of_pending[name]) for name, workloads in self.workloads.items()
        }
        candidates = {candidate.name: candidate for candidate in report.candidates}
        for name, metrics in unknown.items():
            candidate = candidates[name]
            hidden = {metric for metric in metrics if family_of(metric) != FOOTPRINT}
            candidates[name] = replace(
                candidate,
                metrics={metric: band for metric, band in candidate.metrics.items() if metric not in hidden},
                workloads=tuple(row for row in candidate.workloads if row.workload not in self.workloads[name]),
                unknown_metrics=tuple(sorted(metrics & candidate.metrics.keys())),
                curves=tuple(curve for curve in candidate.curves if curve.name.startswith("demand.")),
                allocation=None,
                transition=None,
            )
        differences = [row for row in report.differences if row.metric not in unknown.get(row.candidate, ())]
        return replace(report, candidates=tuple(candidates.values()), differences=tuple(differences))

    def _metrics(self, workloads: Collection[str]) -> set[str]:
        members = [self._members[name] for name in workloads if name in self._members]
        members += [entry.name for entry in self._plan.first.spec.demand if str(entry.target) in workloads]
        families = (FOOTPRINT, *LOSS_RISKS, *_OF_WORST)
        return {*self._of_cluster, *(f"{family}.{member}" for family in families for member in members)}

    def _replayed(self, candidate: str, change: Changes) -> Iterator[str]:
        # A run leaves out the autoscaler of a workload whose pods it cannot place.
        if unplaceable := {name for gap in self._plan.first.scheduler_gaps for name in gap.workloads}:
            scalers = (manifest for manifest in self._plan.first.written if manifest.kind in OWN_READERS)
            yield from unplaceable.intersection(change.workloads, map(target_of, scalers))
        for gap in self._plan.first.gaps:
            if gap.code == "effect-replayed":
                changed = (name for name in gap.workloads if applies(gap, {name: change.affected.get(name, ())}))
                idle = IdleMetrics(self._plan, candidate, change, *self._footprints(candidate))
                yield from (name for name in changed if not idle.excuses(gap.code, name))

    def _footprints(self, candidate: str) -> tuple[Runs, Runs]:
        """Return the workloads of the baseline's runs and of a candidate's, in the order of the seeds."""
        before, after = (
            [self._found[cell].footprints for cell in sorted(self._found) if cell.candidate == side]
            for side in (self._plan.baseline, candidate)
        )
        return before, after

    def _unproven(self, candidate: str, change: Changes) -> Iterator[Gap]:
        """Yield a gap for each changed worker whose wait moves, although only its least speed is known."""
        demand = self._plan.first.spec.demand
        for name in dict.fromkeys(str(entry.target) for entry in demand if entry.worker and entry.worker.may_be_faster):
            before, after = (self._wait(side, name) for side in (self._plan.baseline, candidate))
            if "CPU" in change.affected.get(name, ()) and abs(after - before) > _SAME_WAIT:
                reason = f"{name} never had a lasting backlog, so the history does not show how much a pod can do"
                yield new_gap("worker-speed-unknown", reason, workloads=[name])

    def _near_limits(self, candidate: str) -> Iterator[Gap]:
        """Yield a gap for each worker whose longer wait may really pass its limit. Its figures are still shown."""
        if self._plan.first.spec.recording is None:
            return
        for name, limit in accepted_waits(self._plan.loaded[candidate]).items():
            if name in self.workloads.get(candidate, ()):
                continue
            before, after = (self._wait(side, name) for side in (self._plan.baseline, candidate))
            if max(before + _SAME_WAIT, safe_wait(limit)) < after <= limit:
                reason = (
                    f"the messages of {name} would wait {seconds(after)} (p95), "
                    f"which is within the replay's error of their limit of {seconds(limit)}"
                )
                yield new_gap("wait-near-limit", reason, workloads=[name])

    def _growing_waits(self, candidate: str) -> Iterator[Gap]:
        """Yield a gap for each worker whose longer wait is accepted only because the run ends."""
        runs = [run for cell, run in self._found.items() if cell.candidate == candidate]
        lagging = {name for run in runs for name in run.lagging_workers}
        if not lagging:
            return
        limits = accepted_waits(self._plan.loaded[candidate])
        for name in sorted(lagging.difference(self.workloads.get(candidate, ()))):
            before, after = (self._wait(side, name) for side in (self._plan.baseline, candidate))
            if _LONGER_WAIT * before + _SAME_WAIT < after <= longest_accepted_wait(before, limits.get(name)):
                reason = f"{name} does not keep up: its messages wait {seconds(after)} (p95), and that still grows"
                yield new_gap("wait-still-grows", reason, workloads=[name])

    def _uneven_pods(self, candidate: str, change: Changes) -> Iterator[Gap]:
        """Yield a gap for each workload whose pods differ, and of which the change makes new ones."""
        before, after = self._footprints(candidate)
        runs = [run for cell, run in self._found.items() if cell.candidate == candidate]
        has_room = bool(runs) and not any(run.lacked_room or run.values.get("evictions") for run in runs)
        for found in self._plan.loaded[candidate].gaps:
            if found.code != "pods-differ" or (found.bears_on == "Nothing" and has_room):
                continue
            gap = found.model_copy(update={"bears_on": "Nodes"})
            if change.is_affected_by(gap):
                yield gap
            elif any(is_evicted_more(name, before, after) for name in gap.workloads):
                yield gap.model_copy(update={"bears_on": "Always"})

    def _overloaded(self, candidate: str, change: Changes) -> Iterator[str]:
        """Yield the workloads that are short of capacity with a change of nothing but their load."""
        busier = {name for record in change.records if record.leaf.path == LOAD for name in record.workloads}
        edited = {name for record in change.records if record.leaf.path != LOAD for name in record.workloads}
        for name in busier - edited:
            own = (metric for metric in self._metrics([name]) if family_of(metric) in _OF_WORST)
            if any(self._mean(candidate, metric) > self._mean(self._plan.baseline, metric) for metric in own):
                yield name

    def _wait(self, candidate: str, workload: str) -> float:
        return self._mean(candidate, f"{MESSAGE_WAIT}.{self._members.get(workload)}")

    def _mean(self, candidate: str, metric: str) -> float:
        values = [run.values.get(metric, 0.0) for cell, run in self._found.items() if cell.candidate == candidate]
        return fmean(values) if values else 0.0


def _follows_replicas(metric: str) -> bool:
    """Return whether a metric of the whole cluster moves with any workload's replicas. Harm is never withheld here."""
    family, measure = family_of(metric), measure_of(metric)
    if family in PER_WORKLOAD:
        return metric in {FOOTPRINT, *LOSS_RISKS}
    return measure is not None and measure.group in _SIZE_GROUPS and family not in HARMS
