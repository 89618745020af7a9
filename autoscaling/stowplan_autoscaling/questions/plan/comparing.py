"""This module runs a plan. Finished runs are not repeated, and are kept whatever happens."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.results.directory import COMPARISON_FILE, claimed
from stowplan_autoscaling.inputs.formats.result_files import remove_results
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.answer.parts import poor_replay
from stowplan_autoscaling.questions.answer.provisional import first_figures
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.judge.plan import BACKTEST, Plan
from stowplan_autoscaling.questions.runs.executors.cell import COMPLETE, FAILED, Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Executor, Listener, Silent
from stowplan_autoscaling.questions.runs.executors.local import queue_of, queued
from stowplan_autoscaling.questions.runs.executors.run_queue import Run, runs_of
from stowplan_autoscaling.questions.runs.executors.runner import Progress, Runner
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Ruling
from stowplan_autoscaling.questions.runs.storage.writing import write_comparison

from .concluding import concluded
from .control_runs import RestartChecks
from .fixes.patches import write_fix_patches
from .release_runs import ProfileChecks
from .reporting import report_of


class Failures(Exception):  # noqa: N818 - some runs failed, the rest is there
    """Some runs could not be finished. `report` has the others."""

    def __init__(self, lines: Sequence[str], report: ComparisonReport) -> None:
        super().__init__("\n".join(lines))
        self.lines = tuple(lines)
        self.report = report


def compare(
    plan: Plan,
    root: str,
    executor: Executor,
    *,
    stop: Callable[[], bool] = lambda: False,
    listener: Listener | None = None,
    early: Callable[[str], None] | None = None,
    more_rulings: Callable[[str], Sequence[Ruling]] | None = None,
    try_fixes: Callable[[ComparisonReport], ComparisonReport] | None = None,
) -> ComparisonReport:
    """Run the missing runs, write the comparison to the folder `root`, and return it.

    The comparison is incomplete if `stop` returned true. Raises Failures for runs that cannot be finished, and what the
    executor raises; finished runs stay in the folder in every case. Raises InputError for a folder with other contents.
    `early` is told, line by line, which runs are reused and the provisional figures. Seeds are added up to
    `plan.most_seeds` while the judge needs them. `more_rulings` is then asked for each candidate's further harm.
    `try_fixes` gets the complete comparison, and returns it with what a run of its fixes has shown.
    """
    runner, listener = Runner(root, plan.load, stop), listener or Silent()
    with claimed(root), queued(executor, root, plan.first) as sharing:
        profiles = ProfileChecks(plan, runner, sharing, listener)
        restarts = RestartChecks(plan, runner, sharing, listener)
        queue, tells_figures = queue_of(sharing), early
        while True:
            if queue is not None:
                queue.expect(root, list(_possible_runs(plan, root, profiles, restarts)))
            report = _compare(plan, runner, sharing, listener, profiles, restarts, tells_figures)
            if not (report.is_complete and report.needs_more_seeds and plan.can_grow):
                break
            plan, tells_figures = plan.with_another_seed(), None
            if early is not None:
                early(f"undecided after {counted(len(report.seeds), 'seed')}; adding one, up to {plan.most_seeds}")
            if isinstance(listener, Progress):
                listener.step("comparing", len(plan.candidates))
        if queue is not None:
            queue.expect(root, [])
        if more_rulings is not None and report.is_complete:
            # The verdict so far must not pass for the answer if the further checks do not finish.
            remove_results(Path(root), COMPARISON_FILE)
            checked = [each for name in plan.loaded if name != plan.baseline for each in more_rulings(name)]
            report = report_of(
                plan,
                runner.found,
                None,
                report.backtest,
                checked=checked,
                rehearsals=profiles.rehearsals,
                control_runs=restarts.controls,
            )
            report = _stored(report, root)
        if try_fixes is not None and report.is_complete:
            report = _stored(try_fixes(report), root)
        write_fix_patches(report, plan.first, root)
        return report


def _stored(report: ComparisonReport, root: str) -> ComparisonReport:
    """Write and return a comparison. That of a small run gets its outcomes later, when its price has been checked."""
    if report.scope.is_whole_cluster:
        report = concluded(report)
    write_comparison(report, root)
    return report


def _possible_runs(plan: Plan, root: str, profiles: ProfileChecks, restarts: RestartChecks) -> Iterator[Run]:
    """Yield the runs that a comparison may need, in the order in which it would ask for them.

    A run is judged only when it is asked for, so the answer does not depend on the number of cores.
    """
    yield from runs_of(plan.runs, plan.load, root)
    yield from restarts.possible_runs(plan, plan.seeds)
    yield from profiles.possible_runs(plan)
    # Only a difference between candidates can call for more seeds.
    while plan.can_grow and len(plan.candidates) > 1:
        plan = plan.with_another_seed()
        yield from runs_of(plan.cells[-len(plan.candidates) :], plan.load, root)
        yield from restarts.possible_runs(plan, plan.seeds[-1:])


def _compare(
    plan: Plan,
    runner: Runner,
    executor: Executor,
    listener: Listener,
    profiles: ProfileChecks,
    restarts: RestartChecks,
    early: Callable[[str], None] | None,
) -> ComparisonReport:
    root, found = runner.root, runner.found
    new = [cell for cell in plan.runs if cell not in found]
    # The backtest and the first seed come first: they give the provisional figures.
    missing = sorted(runner.missing(new), key=lambda cell: cell.seed != plan.seeds[0])
    for cell in new:
        if cell in found:
            listener.progress(cell, 1.0)
    stopped: dict[Cell, str] = {}
    failures: list[str] = []
    teller = _EarlyLines(plan, root, early, has_figures=not profiles.changes)
    teller.reused(found)
    restarts.reset()
    try:
        with closing(runner.run(missing, executor, listener)) as done:
            for cell, result in done:
                if result.state == COMPLETE:
                    teller.update(found)
                else:
                    stopped[cell] = result.message
                if result.state == FAILED:
                    failures.append(f"{cell}: {result.message}")
        if not failures:
            restarts.run(plan)
            profiles.rehearse(plan)
    finally:
        judged = {cell: found[cell] for cell in plan.runs if cell in found}
        backtest = backtest_of(plan.first, _baseline_runs(plan, root, found))
        report = report_of(
            plan, judged, stopped, backtest, rehearsals=profiles.rehearsals, control_runs=restarts.controls
        )
        report = _stored(report, root)
    if failures:
        raise Failures(failures, report)
    return report


def _baseline_runs(plan: Plan, root: str, found: dict[Cell, Measures]) -> list[str]:
    name = BACKTEST if plan.runs[-1].candidate == BACKTEST else plan.baseline
    return [folder_of(cell, root) for cell in plan.runs if cell.candidate == name and cell in found]


class _EarlyLines:
    """This class reports the backtest and the first figures once each, as soon as they exist, unless all is done."""

    def __init__(self, plan: Plan, root: str, tell: Callable[[str], None] | None, *, has_figures: bool) -> None:
        """`has_figures` is false if the replay alone would mislead, as it does about a profile."""
        self._plan, self._root, self._tell = plan, root, tell
        self._has_backtest, self._owes_figures = False, has_figures

    def reused(self, found: dict[Cell, Measures]) -> None:
        """Report which runs are reused, and what they show."""
        if self._tell is not None and found:
            names = some_of(list(dict.fromkeys(cell.candidate for cell in found)))
            self._tell(f"reusing {len(found)} of {counted(len(self._plan.runs), 'run')}, with the same input: {names}")
        self.update(found)

    def update(self, found: dict[Cell, Measures]) -> None:
        """Report what the finished runs newly show."""
        if self._tell is None or len(found) == len(self._plan.runs):
            return
        if not self._has_backtest:
            backtest = backtest_of(self._plan.first, _baseline_runs(self._plan, self._root, found)[:1])
            if backtest is not None:
                self._has_backtest = True
                if doubt := poor_replay(backtest):
                    self._tell(f"so far: {doubt}")
        for line in first_figures(self._plan, found) if self._owes_figures else ():
            self._owes_figures = False
            self._tell(line)
