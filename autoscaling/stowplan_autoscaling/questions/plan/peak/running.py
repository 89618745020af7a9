"""Run both sides of a change under the load of a peak, and ask the judge about harm alone."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from functools import cached_property
from math import ceil
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.amounts import size_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement, required_terms
from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.verdicts.outcomes import outcome_goals
from stowplan_autoscaling.questions.plan.fixes.trials import with_tried_fixes
from stowplan_autoscaling.questions.plan.reporting import report_of
from stowplan_autoscaling.questions.plan.short_runs import ShortRuns
from stowplan_autoscaling.questions.plan.small_run.cutting import cut_down, node_start, with_late_pods
from stowplan_autoscaling.questions.plan.small_run.rules import RunRules, read_series
from stowplan_autoscaling.questions.runs.executors.cell import Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess, Progress, Runner
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL

from .lending import LENGTH, Lending

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.executor import Executor
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

PEAK_FOLDER: Final = "peak"
_FEW_OBJECTS: Final = 300
"""Two hours of fewer objects, or of some workloads alone, take less time than the start of a process."""
_SPARE_ROOM: Final = 2
"""The changed workloads get room for this multiple of their pods at rest, since HPAs overshoot and rollouts surge."""


class PeakStoppedError(Exception):
    """The runs at a peak were asked to stop."""


@dataclass(frozen=True)
class PeakRun:
    """A plan under the load of a peak. With `workloads`, only those run, on `copies` of each of today's nodes."""

    window: Plan
    lending: Lending
    workloads: Collection[str] = ()
    copies: int = 1
    delay: int = 0
    """The nanoseconds by which each new pod starts later."""
    sharers: Collection[str] = ()
    """The workloads at whose common peak the whole cluster runs."""

    @classmethod
    def of_workloads(cls, window: Plan, lending: Lending, workloads: Collection[str]) -> PeakRun:
        """Return the run of some workloads alone, with room for their pods."""
        copies = max(_copies_for(Scaling(loaded), lending, workloads) for loaded in window.loaded.values())
        return cls(window, lending, workloads, copies)

    def with_late_pods(self) -> PeakRun:
        """Return the run in which every new pod waits for a node."""
        return replace(self, delay=node_start(self.window.first.spec))

    @property
    def name(self) -> str:
        """The name of its folder."""
        if not self.workloads:
            return "cluster"
        return "late-pods" if self.delay else "workloads"

    def side(self, loaded: LoadedSimulation) -> LoadedSimulation:
        """Return one candidate of the window as this run has it."""
        if self.workloads:
            loaded = _with_room(cut_down(loaded, self.workloads), self.copies)
        lent = self.lending.lent(loaded)
        return with_late_pods(lent, self.delay) if self.delay else lent

    @cached_property
    def plan(self) -> Plan:
        """The plan with its first seed. It may grow to as many as that of the window."""
        window = self.window
        loaded = {name: self.side(side) for name, side in window.loaded.items()}
        return replace(
            window,
            loaded=loaded,
            goals=outcome_goals(loaded[window.baseline], loaded.values()),
            seeds=window.seeds[:1],
            cells=tuple(cell for cell in window.cells if cell.seed == window.seeds[0]),
            most_seeds=max(window.most_seeds, len(window.seeds)),
            by="",
            only=(),
            asked=None,
            rehearses=not self.workloads,
            rehearsed={},
            release_rehearsals="none",
            peak=PeakFindings(),
        )


@dataclass(frozen=True)
class PeakRunner:
    """Makes the runs at peaks, in a folder of `results`. Its methods raise PeakStoppedError and RunFailedError."""

    results: str
    executor: Executor
    stop: Callable[[], bool]
    progress: Progress

    def compared(self, run: PeakRun) -> ComparisonReport:
        """Return the comparison. One seed is enough unless it shows harm, which further ones have to confirm."""
        plan = run.plan
        runner = Runner(self._root(run), plan.load, self.stop)
        executor = self.executor
        if run.workloads or len(plan.first.objects) < _FEW_OBJECTS:
            executor = InProcess()
        while True:
            runner.step("replaying the usual peak", runner.missing(plan.cells), executor, self.progress)
            if len(runner.found) < len(plan.cells):
                raise PeakStoppedError
            report = report_of(plan, runner.found)
            kinds = {ruling.kind for ruling in report.rulings if ruling.blocks and ruling.metric}
            is_open = bool(kinds) if len(plan.seeds) == 1 else kinds == {"undecided"}
            if not (is_open and plan.can_grow):
                return report
            plan = plan.with_another_seed()

    def had_room(self, run: PeakRun) -> bool:
        """Return whether every pod of a finished run found a node at once."""
        attempts = (read_rows(self._first_folder(run, name), "attempts.csv", "result") for name in run.window.loaded)
        return all(("Unschedulable",) not in results for results in attempts)

    def involves_neighbours(self, run: PeakRun, candidate: str, changes: Changes) -> bool:
        """Return whether the rules of a small run leave the verdict of a finished run to the whole cluster."""
        window = run.window
        old, new = (
            read_series(self._first_folder(run, name), LENGTH, run.workloads) for name in (window.baseline, candidate)
        )
        today, after = RecordedCluster(Placement(window.first)), Placement(window.loaded[candidate])
        rules = RunRules(today, after, changes, old, new)
        has_more_pods = any(new[name].pods.max() > old[name].pods.max() for name in run.workloads)
        return any(rules.objections_to_verdict(())) or (has_more_pods and any(rules.objections_to_room()))

    def with_tried_fixes(self, run: PeakRun, report: ComparisonReport) -> ComparisonReport:
        """Return a comparison whose fixes have run under the load of the peak itself."""
        at_peak = replace(run, lending=run.lending.from_peak())
        with TemporaryDirectory(prefix="stowplan-") as folder:
            runs = ShortRuns(at_peak.plan, lambda: "", folder, self.stop, prepare=at_peak.side)
            return with_tried_fixes(report, runs, self.progress)

    def _first_folder(self, run: PeakRun, candidate: str) -> str:
        return folder_of(Cell(0, candidate, run.window.seeds[0]), self._root(run))

    def _root(self, run: PeakRun) -> str:
        return str(Path(self.results, PEAK_FOLDER, run.name))


def _copies_for(side: Scaling, lending: Lending, workloads: Collection[str]) -> int:
    """Return how many times today's nodes are needed to hold some workloads at their peaks."""
    placement, share = side.placement, 0.0
    for name in sorted(placement.workloads.keys() & workloads):
        size = np.append(size_of(placement.pod(name)), 1)
        pods_per_node = [
            (placement.allocatable[node][size > 0] // size[size > 0]).min() for node in placement.nodes_for(name)
        ]
        is_kept_apart = bool(required_terms(placement.workloads[name], "podAntiAffinity"))
        if room := np.count_nonzero(pods_per_node) if is_kept_apart else sum(pods_per_node):
            share += lending.replicas(side, name).max() / room
    return max(ceil(_SPARE_ROOM * share), 1)


def _with_room(small: LoadedSimulation, copies: int) -> LoadedSimulation:
    """Return a simulation without quotas, and with each node `copies` times."""
    objects = [manifest for manifest in small.objects if manifest.kind != "ResourceQuota"]
    for number in range(1, copies):
        objects += [_copy_of(node, f"{node.name}-copy{number}") for node in small.of("Node")]
    return replace(small, objects=tuple(objects), file_digests=(*small.file_digests, f"{copies} copies"))


def _copy_of(node: Manifest, name: str) -> Manifest:
    labels = {**at(node.value, "metadata", "labels"), HOSTNAME_LABEL: name}
    metadata = {**node.value["metadata"], "name": name, "uid": name, "labels": labels}
    return replace(node, name=name, value={**node.value, "metadata": metadata})
