"""Make the small run of a plan, and tell whether it decides the question."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.queries.amounts import size_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.directory import COMPARISON_FILE
from stowplan_autoscaling.inputs.formats.result_files import remove_results
from stowplan_autoscaling.inputs.keys import BATCH, Key
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.judge.aggregation.costs import without_cost
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.pricing.by_requests import RequestPrice
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.small_run_scope import SmallRun
from stowplan_autoscaling.questions.judge.verdicts.outcomes import HARMS
from stowplan_autoscaling.questions.plan.comparing import compare
from stowplan_autoscaling.questions.plan.reporting import report_of
from stowplan_autoscaling.questions.runs.executors.cell import Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Executor, Listener, Silent
from stowplan_autoscaling.questions.runs.executors.runner import Progress, Runner
from stowplan_autoscaling.questions.runs.measures.run_tables import number, read_rows
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.runs.storage.comparison import SMALL_RUN_FOLDER, TABLE_FILE, ComparisonReport

from . import rules
from .cutting import cut_down, node_start, with_late_pods
from .reach import reach_of

MOST_OF_CLUSTER: Final = 0.5
"""A reach with a larger share of the cluster's workloads saves too little time."""
_LATE_FOLDER: Final = "late-pods"
_STEP: Final = "replaying the changed workloads"
_LATE_STEP: Final = "replaying with pods that wait for a node"


class NeedsWholeClusterError(Exception):
    """The small run cannot decide. The message is a clause that says why.

    `about_harm` is the answer without a cost, if only the price is in doubt.
    """

    def __init__(self, reason: str, about_harm: ComparisonReport | None = None) -> None:
        super().__init__(reason)
        self.about_harm = about_harm


class SmallAnswer(NamedTuple):
    """`rises` has, by candidate, the least and the most that a month costs more once nodes come whole."""

    report: ComparisonReport
    rises: Mapping[str, tuple[float, float]]


def small_run(
    plan: Plan,
    root: str,
    executor: Executor,
    *,
    stop: Callable[[], bool] = lambda: False,
    listener: Listener | None = None,
    most_of_cluster: float = MOST_OF_CLUSTER,
    is_settled: Callable[[ComparisonReport], bool] = lambda _: False,
    fails_on_harm: bool = False,
    namespaces: Collection[str] = (),
    needs_all_seeds: bool = True,
    needs_price: bool = True,
) -> SmallAnswer:
    """Return the answer of a plan's small run, whose runs go into a folder of their own under `root`.

    `is_settled` says whether further harm would leave an answer's outcome as it is. `namespaces` are the only ones
    whose load the plan has, if it lacks any. The answer is incomplete if `stop` returned true.
    With `fails_on_harm`, a settled answer needs no price. Without `needs_all_seeds`, the first seed may be enough.
    Without `needs_price`, harm is judged even if the price is in doubt.
    Raises NeedsWholeClusterError, and what `compare` raises.
    """
    attempt = _Attempt(plan, most_of_cluster, str(Path(root, SMALL_RUN_FOLDER)), executor, stop, listener or Silent())
    if namespaces and (others := sorted(name for name in attempt.reach if Key.parse(name).namespace not in namespaces)):
        raise NeedsWholeClusterError(f"the change reaches {others[0]}, in another namespace")
    return attempt.answer(
        is_settled, fails_on_harm=fails_on_harm, needs_all_seeds=needs_all_seeds, needs_price=needs_price
    )


def _refuse(reasons: Iterable[str]) -> None:
    if reason := next(iter(reasons), ""):
        raise NeedsWholeClusterError(reason)


class _Attempt:
    """One small run. It applies each rule as early as it can, so that little is lost where the rest matters."""

    def __init__(
        self, plan: Plan, most: float, root: str, executor: Executor, stop: Callable[[], bool], listener: Listener
    ) -> None:
        self._root, self._executor, self._stop, self._listener = root, executor, stop, listener
        if len(plan.loaded) == 1:
            raise NeedsWholeClusterError("there is no change")
        if plan.only or plan.by:
            raise NeedsWholeClusterError("the answer is to cover other workloads too")
        for loaded in plan.loaded.values():
            _refuse(rules.objections_to_simulation(loaded))
        self._changes = changes_of(plan)
        for changes in self._changes.values():
            _refuse(rules.objections_to_change(changes))
        self._sides = {name: Placement(loaded) for name, loaded in plan.loaded.items()}
        self._edited = set().union(*map(rules.edited_workloads, self._changes.values()))
        reach = self.reach = frozenset(reach_of(self._edited, list(self._sides.values())))
        for side in self._sides.values():
            _refuse(rules.objections_to_reach(reach, side))
        clusters = {name: RecordedCluster(side) for name, side in self._sides.items()}
        self._recorded = clusters[plan.baseline]
        if len(reach) > most * (count := len(self._recorded.placement.workloads)):
            raise NeedsWholeClusterError(f"the change reaches {len(reach):,} of its {count:,} workloads")
        loaded_small = {name: cut_down(loaded, reach) for name, loaded in plan.loaded.items()}
        # The whole run must not reuse a rehearsal at the peaks of this one.
        self._small = SmallRun(reach, replace(plan, rehearsed={}), self._recorded, clusters)
        self._plan = replace(plan, loaded=loaded_small, small_run=self._small)
        self._first = {cell.candidate: cell for cell in plan.cells if cell.seed == plan.seeds[0]}

    def answer(
        self, is_settled: Callable[[ComparisonReport], bool], *, fails_on_harm: bool, needs_all_seeds: bool,
        needs_price: bool,
    ) -> SmallAnswer:  # fmt: skip
        """Return the answer, or raise NeedsWholeClusterError."""
        found = self._run(self._plan, self._root, list(self._first.values()))
        if found is None:
            return SmallAnswer(self._compared(self._plan), {})
        _refuse(self._unplaced())
        run_rules = {name: self._rules_of(name, changes) for name, changes in self._changes.items()}
        for own_rules in run_rules.values():
            _refuse(own_rules.objections_to_room())
        doubts = {} if fails_on_harm else self._doubts_about_prices(found, run_rules)
        if needs_price:
            _refuse(doubts.values())
        plan, report = self._with_enough_seeds(needs_all_seeds=needs_all_seeds)
        if not report.is_complete or (runs := self._run(plan, self._root, list(plan.cells))) is None:
            return SmallAnswer(report, {})
        doubts = doubts or self._doubts_about_prices(runs, run_rules)
        if fails_on_harm and is_settled(report):
            return SmallAnswer(without_cost(report, doubts), {})
        if needs_price:
            _refuse(doubts.values())
        prices = {name: self._price(name, runs) for name in self._changes}
        doubt = next(iter(doubts.values()), "")
        if not is_settled(report):
            of_rules = (run_rules[name].objections_to_verdict(price.growth) for name, price in prices.items())
            if objection := next(chain(*of_rules, self._objections_to_late_pods(found, report)), ""):
                # The price comes first, so that the stored reason is the same with and without `needs_price`.
                raise NeedsWholeClusterError(doubt or objection)
        if doubt:
            raise NeedsWholeClusterError(doubt, without_cost(report, self._changes))
        fluid = {name: price for name, price in prices.items() if not any(price.objections())}
        return SmallAnswer(report, {name: price.in_whole_nodes() for name, price in fluid.items()})

    def _doubts_about_prices(
        self, runs: Mapping[Cell, Measures], run_rules: Mapping[str, rules.RunRules]
    ) -> dict[str, str]:
        """Return a reason for each candidate that only the whole cluster can price."""
        doubts = {name: next(_objections_to_price(self._price(name, runs), run_rules[name]), "") for name in run_rules}
        return {name: doubt for name, doubt in doubts.items() if doubt}

    def _with_enough_seeds(self, *, needs_all_seeds: bool) -> tuple[Plan, ComparisonReport]:
        """Return the plan that ran, and its comparison. No node comes or goes, so seeds rarely differ."""
        plan = self._plan
        if not needs_all_seeds and not any(map(_depends_on_chance, plan.loaded.values())):
            first_seed = replace(plan, seeds=plan.seeds[:1], cells=tuple(self._first.values()), most_seeds=0)
            report = self._compared(first_seed)
            if not report.needs_more_seeds and not _serves_worse(report):
                return first_seed, report
        self._run(plan, self._root, list(plan.cells), f"{_STEP} again")
        report = self._compared(plan)
        while len(plan.seeds) < len(report.seeds):
            plan = plan.with_another_seed()
        return plan, report

    def _compared(self, plan: Plan) -> ComparisonReport:
        report = compare(plan, self._root, self._executor, stop=self._stop, listener=self._listener)
        # The caller writes the answer, if this is the one.
        remove_results(Path(self._root), COMPARISON_FILE, TABLE_FILE)
        return report

    def _run(self, plan: Plan, root: str, cells: list[Cell], step: str = _STEP) -> dict[Cell, Measures] | None:
        """Return the measures of some runs, or None if one of them did not finish."""
        runner = Runner(root, plan.load, self._stop)
        if missing := runner.missing(cells):
            if isinstance(self._listener, Progress):
                self._listener.step(step, len(missing))
            list(runner.run(missing, self._executor, self._listener))
        return runner.found if len(runner.found) == len(cells) else None

    def _unplaced(self) -> Iterator[str]:
        for cell in self._first.values():
            for result, pod in read_rows(folder_of(cell, self._root), "attempts.csv", "result", "pod"):
                if result == "Unschedulable":
                    yield f"the pod {pod} needs another node than those that the window begins with"

    def _price(self, name: str, found: Mapping[Cell, Measures]) -> RequestPrice:
        runs = {(cell.candidate, cell.seed): run for cell, run in self._small.in_cluster(found).items()}
        seeds = [(runs[self._plan.baseline, seed], runs[name, seed]) for side, seed in sorted(runs) if side == name]
        return RequestPrice(self._recorded, self._small.sides[name], self._changes[name], seeds)

    def _rules_of(self, name: str, changes: Changes) -> rules.RunRules:
        seconds = self._plan.first.spec.duration / 1e9
        old, new = (
            rules.read_series(folder_of(self._first[side], self._root), seconds, rules.edited_workloads(changes))
            for side in (self._plan.baseline, name)
        )
        return rules.RunRules(self._recorded, self._sides[name], changes, old, new)

    def _objections_to_late_pods(self, found: Mapping[Cell, Measures], report: ComparisonReport) -> Iterator[str]:
        """Yield a reason if a change does new harm once every new pod waits for a node."""
        plan, whole = self._plan, self._small.whole.first
        if not whole.pools:
            return
        late = {name: with_late_pods(loaded, node_start(whole.spec)) for name, loaded in plan.loaded.items()}
        late_plan, root = replace(plan, loaded=late), str(Path(self._root, _LATE_FOLDER))
        baseline = self._first[plan.baseline]
        for name in self._changes:
            cell = self._first[name]
            if not self._gets_new_pods(cell):
                continue
            runs = self._run(late_plan, root, [cell], _LATE_STEP)
            is_harmless = runs is not None and not self._does_new_harm(report, {baseline: found[baseline], **runs})
            # Delay the baseline's pods too, unless the change makes pods larger, which then wait more often.
            if not is_harmless and not self._has_larger_pods(name):
                runs = self._run(late_plan, root, [baseline, cell], _LATE_STEP)
                is_harmless = runs is not None and not self._does_new_harm(report, runs)
            if not is_harmless:
                yield "the verdict depends on whether new pods wait for a node"

    def _gets_new_pods(self, cell: Cell) -> bool:
        """Return whether a pod became ready in the window, or so shortly before it that a late one would have."""
        lead = node_start(self._small.whole.first.spec) / 1e9
        rows = read_rows(folder_of(cell, self._root), "pods.csv", "ready")
        return any(not ready or number(ready) > -lead for (ready,) in rows)

    def _has_larger_pods(self, name: str) -> bool:
        before, after = self._sides[self._plan.baseline], self._sides[name]
        both = self._edited & before.workloads.keys() & after.workloads.keys()
        return any((size_of(after.pod(workload)) > size_of(before.pod(workload))).any() for workload in both)

    def _does_new_harm(self, report: ComparisonReport, runs: Mapping[Cell, Measures]) -> bool:
        """Return whether the judge holds anything against a candidate in these runs that it does not in `report`."""
        names = {cell.candidate for cell in runs}
        plan = replace(
            self._plan,
            small_run=None,
            rehearses=False,
            seeds=self._plan.seeds[:1],
            cells=tuple(runs),
            candidates=tuple(candidate for candidate in self._plan.candidates if candidate.name in names),
            loaded={name: loaded for name, loaded in self._plan.loaded.items() if name in names},
        )
        return bool(_objections(report_of(plan, runs)) - _objections(report))


def _depends_on_chance(small: LoadedSimulation) -> bool:
    """Return whether a small run has Jobs, a queue, or any other load than recorded usage."""
    has_jobs = bool(small.of(*BATCH) or small.timeline.pods)
    return has_jobs or any(entry.usage is None or entry.worker for entry in small.spec.demand)


def _serves_worse(report: ComparisonReport) -> bool:
    """Return whether a change serves a workload worse, even by an amount that is no harm."""
    return any(
        difference.outcome == "worse" and family_of(difference.metric) in HARMS for difference in report.differences
    )


def _objections_to_price(price: RequestPrice, run_rules: rules.RunRules) -> Iterator[str]:
    """Yield the reasons why only the nodes of a whole run can price a change."""
    yield from run_rules.objections_to_timing()
    if all(map(run_rules.keeps_nodes, price.growth)):
        return
    yield from price.objections()
    if not price.is_slight:
        yield from price.doubts_about_saving()


def _objections(report: ComparisonReport) -> set[tuple[str, str]]:
    """Return the measured harm and the gaps that a gate counts, each with its candidate."""
    harms = {(ruling.candidate, ruling.metric) for ruling in report.rulings if ruling.blocks and ruling.metric}
    gaps = report.coverage.gaps
    return harms | {(name, gap.code) for gap in gaps for name in gap.candidates}
