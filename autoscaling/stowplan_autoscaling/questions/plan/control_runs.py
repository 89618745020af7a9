"""Decide which candidates need a control for their restarts, and run it on an executor."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.records import TABLES, PodRecord
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.job_needs import with_needs_of
from stowplan_autoscaling.questions.diff.restarts import Restarts, restarts_between, with_equal_restarts, with_new_jobs
from stowplan_autoscaling.questions.judge.pricing.choice import Prices
from stowplan_autoscaling.questions.judge.verdicts.statistics import Sample, Weight, weigh
from stowplan_autoscaling.questions.runs.executors.cell import Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.run_queue import Run
from stowplan_autoscaling.questions.runs.executors.runner import Progress, Runner
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows

from .release_runs import Replay, paired_replays

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.executor import Executor, Listener
    from stowplan_autoscaling.questions.runs.measuring import Measures

_FOLDER: Final = "restarts"


def restarts_of(plan: Plan) -> dict[str, Restarts]:
    """Return the candidates that may need a control. A user's own Simulation runs as written, and gets none."""
    if plan.first.spec.recording is None or plan.small_run is not None:
        return {}
    changed = (name for name in plan.loaded if name != plan.baseline)
    return {name: restarts for name in changed if (restarts := restarts_between(plan.first, plan.loaded[name]))}


class RestartChecks:
    """The controls of a comparison."""

    def __init__(self, plan: Plan, runner: Runner, executor: Executor, listener: Listener) -> None:
        self._runner = runner
        progress = listener if isinstance(listener, Progress) else Silent()
        self._control_runner = ControlRunner(root=runner.root, executor=executor, stop=runner.stop, progress=progress)
        self.restarts = restarts_of(plan)
        self.controls: dict[str, Mapping[int, Measures] | None] = dict.fromkeys(self.restarts)
        """The runs of each candidate's control by seed, or None while they are not finished."""

    def reset(self) -> None:
        """Mark all controls as unfinished, before the replays of further seeds."""
        self.controls = dict.fromkeys(self.restarts)

    def possible_runs(self, plan: Plan, seeds: Sequence[int]) -> Iterator[Run]:
        """Yield the controls of some seeds, except those that the replays so far have not called for."""

        def load(name: str, seed: int) -> LoadedSimulation:
            old, new = (plan.load(Cell(0, side, seed)) for side in (plan.baseline, name))
            return _control(self.restarts[name], old, new)

        root = str(Path(self._runner.root, _FOLDER))
        for seed in seeds:
            for name in self.controls:
                cell = _cell(0, self._shared_name(name), seed)
                yield Run(cell, folder_of(cell, root), partial(load, name, seed))

    def _shared_name(self, name: str) -> str:
        """Return the first candidate with the same restarts. They have one control."""
        return next(first for first, restarts in self.restarts.items() if restarts == self.restarts[name])

    def run(self, plan: Plan) -> None:
        """Run what the finished replays of a plan call for. Raises as `ControlRunner.run` does."""
        if not self.restarts or any(cell not in self._runner.found for cell in plan.cells):
            return
        changed = {name: changes_between(plan.first, plan.loaded[name]) for name in self.restarts}
        by_requests = Prices(plan, changed, {cell: self._runner.found[cell] for cell in plan.cells}).by_requests
        has_autoscaler = bool(plan.first.pools) and plan.first.spec.supply.none is None
        for name, restarts in self.restarts.items():
            seeds = paired_replays(plan, self._runner, name)
            if (has_autoscaler and name not in by_requests) or _evicts_more(seeds):
                self.controls[name] = self._control_runner.run(self._shared_name(name), restarts, seeds)
            else:
                del self.controls[name]


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlRunner:
    """Runs controls in a folder below `root`, and reuses those that are stored there."""

    root: str
    executor: Executor
    stop: Callable[[], bool]
    progress: Progress

    def run(self, name: str, restarts: Restarts, seeds: Sequence[tuple[Replay, Replay]]) -> dict[int, Measures] | None:
        """Return a control's runs by seed, or None if they were stopped. `seeds` pairs the baseline with the change.

        The result is empty if only one of the control and the change finishes its restarts, as when the change repairs
        a broken workload. Raises RunFailedError, OSError, and what the executor raises.
        """
        loaded = {}
        for number, (old, new) in enumerate(seeds):
            loaded[_cell(number, name, old.measures.seed)] = _control(restarts, old.loaded, new.loaded)
        runner = Runner(str(Path(self.root, _FOLDER)), loaded.__getitem__, self.stop)
        what = "replaying the same restarts without the change"
        runner.step(what, runner.missing(list(loaded)), self.executor, self.progress)
        if len(runner.found) < len(loaded):
            return None
        controls = [Replay(loaded[cell], folder_of(cell, runner.root), runner.found[cell]) for cell in loaded]
        pairs = zip(controls, (new for _, new in seeds), strict=True)
        if all(_unfinished(control, restarts) != _unfinished(change, restarts) for control, change in pairs):
            return {}
        return {cell.seed: runner.found[cell] for cell in loaded}


def _cell(number: int, candidate: str, seed: int) -> Cell:
    return Cell(number, f"{candidate}.restart-only", seed)


def _control(restarts: Restarts, old: LoadedSimulation, new: LoadedSimulation) -> LoadedSimulation:
    return with_needs_of(restarts.jobs, with_new_jobs(with_equal_restarts(old, restarts), new), new)


def _evicts_more(seeds: Sequence[tuple[Replay, Replay]]) -> bool:
    before, after = ([run.measures.values.get("evictions", 0.0) for run in side] for side in zip(*seeds, strict=True))
    sample = Sample(before, after, tolerance=0.0)
    return sample.rise > 0 and weigh(sample) is not Weight.NOISE


def _unfinished(run: Replay, restarts: Restarts) -> Restarts:
    """Return the workloads that end a run with an old pod, the old nodes that stay, and the new Jobs that never end."""
    recorded, start = {pod.ref.path for pod in run.loaded.of("Pod")}, -run.loaded.spec.settle / SECOND
    rows = list(read_rows(run.folder, TABLES[PodRecord], "pod", "workload", "created", "ended"))
    # A StatefulSet's new pod has the name of its old one.
    with_old_pods = {
        workload for pod, workload, created, ended in rows if pod in recorded and float(created) <= start and not ended
    }
    old_nodes = run.measures.transition.remaining_nodes if run.measures.transition else ()
    running = restarts.jobs.intersection(workload for _, workload, _, ended in rows if not ended)
    return Restarts(restarts.workloads.intersection(with_old_pods), restarts.nodes.intersection(old_nodes), running)
