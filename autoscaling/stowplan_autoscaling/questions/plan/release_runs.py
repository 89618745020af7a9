"""Decide whether a candidate's profile needs a rehearsal of releases, and run that on an executor."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.cosim.results.records import TABLES, PodRecord
from stowplan_autoscaling.inputs.formats.result_files import remove_results
from stowplan_autoscaling.questions.diff.scheduling import SchedulingChange, scheduling_change
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
from stowplan_autoscaling.questions.runs.executors.cell import COMPLETE, FAILED, Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.release_cell import stored_releases
from stowplan_autoscaling.questions.runs.executors.run_queue import Run, runs_of
from stowplan_autoscaling.questions.runs.executors.runner import Progress, RunFailedError, Runner
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_scheduler import __version__

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.releases import Obstacle, ReleaseRun
    from stowplan_autoscaling.questions.judge.plan import Plan, ReleaseRehearsals
    from stowplan_autoscaling.questions.runs.executors.executor import Executor, Listener
    from stowplan_autoscaling.questions.runs.measuring import Measures

_FOLDER: Final = "releases"
_LEAST_SEEDS: Final = 4
_MOST_PODS: Final = 2000


class Replay(NamedTuple):
    """A finished replay of one side."""

    loaded: LoadedSimulation
    folder: str
    measures: Measures


class ProfileChecks:
    """The rehearsals of a comparison. Only a real cluster gets them, as a user's own Simulation runs as written."""

    def __init__(self, plan: Plan, runner: Runner, executor: Executor, listener: Listener) -> None:
        self._runner = runner
        self._progress = listener if isinstance(listener, Progress) else Silent()
        self._rehearser = Rehearser(
            root=runner.root,
            executor=executor,
            stop=runner.stop,
            progress=self._progress,
            extent=plan.release_rehearsals,
        )
        self.changes: dict[str, SchedulingChange] = {}
        """The candidates that may need a rehearsal."""
        if plan.first.spec.recording is not None and plan.small_run is None:
            for name, loaded in plan.loaded.items():
                if name != plan.baseline and (change := scheduling_change(plan.first, loaded)):
                    self.changes[name] = change
        self.rehearsals: dict[str, Rehearsal | None] = dict.fromkeys(self.changes)
        """The rehearsal of each candidate that needs one, or None while it is not finished."""

    def possible_runs(self, plan: Plan) -> Iterator[Run]:
        """Yield the runs of the rehearsals that the replays have not decided about yet."""
        for name, rehearsal in self.rehearsals.items():
            if rehearsal is None and plan.release_rehearsals != "none":
                loaded = self._rehearser.cells(self.changes[name], len(plan.seeds))
                yield from runs_of(loaded, loaded.__getitem__, str(Path(self._runner.root, _FOLDER)))

    def rehearse(self, plan: Plan) -> None:
        """Run what the finished replays of a plan call for. Raises as `Rehearser.rehearse` does."""
        self.rehearsals = dict.fromkeys(self.rehearsals)
        if any(cell not in self._runner.found for cell in plan.cells):
            return
        for name in list(self.rehearsals):
            seeds = paired_replays(plan, self._runner, name)
            if needs_rehearsal(self.changes[name], *seeds[0]):
                self.rehearsals[name] = self._rehearser.rehearse(self.changes[name], seeds)
            else:
                del self.rehearsals[name]


def paired_replays(plan: Plan, runner: Runner, candidate: str) -> list[tuple[Replay, Replay]]:
    """Return the finished replays of the baseline and of a candidate, seed by seed."""

    def replays(side: str) -> list[Replay]:
        cells = (cell for cell in plan.cells if cell.candidate == side)
        return [Replay(plan.load(cell), folder_of(cell, runner.root), runner.found[cell]) for cell in cells]

    return list(zip(replays(plan.baseline), replays(candidate), strict=True))


def needs_rehearsal(change: SchedulingChange, before: Replay, after: Replay) -> bool:
    """Return whether two replays leave open what a profile does to the cost."""
    if not any(_mean_pods(after, change.moves).values()):
        return False
    if change.restarted or change.names_profile or change.after.dropped_filters:
        return True
    affected = {*change.moves, *change.others}
    return any(_has_scheduled_few(side, affected) for side in (before, after))


def _mean_pods(replay: Replay, workloads: Collection[str]) -> dict[str, float]:
    return {name: footprint.pods for name, footprint in replay.measures.footprints.items() if name in workloads}


def _mean_cores(replay: Replay, workloads: Collection[str]) -> float:
    footprints = replay.measures.footprints
    return sum(footprint.cpu_requested for name, footprint in footprints.items() if name in workloads)


def _has_scheduled_few(replay: Replay, workloads: Collection[str]) -> bool:
    """Return whether a replay scheduled under half of the workloads' pods. A busy workload speaks only for its own."""
    rows = read_rows(replay.folder, TABLES[PodRecord], "workload", "scheduled", "attempts")
    scheduled = Counter(workload for workload, seconds, attempts in rows if seconds and int(attempts))
    pods = _mean_pods(replay, workloads)
    return sum(min(scheduled[name], count) for name, count in pods.items()) < sum(pods.values()) / 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Rehearser:
    """Runs rehearsals in a folder below `root`, and reuses those that are stored there."""

    root: str
    executor: Executor
    stop: Callable[[], bool]
    progress: Progress
    extent: ReleaseRehearsals = "limited"

    def rehearse(self, change: SchedulingChange, seeds: Sequence[tuple[Replay, Replay]]) -> Rehearsal | None:
        """Return the rehearsal, or None if it was stopped. `seeds` pairs the baseline's replays with the candidate's.

        Raises RunFailedError, OSError, and what the executor raises.
        """
        _, replay = seeds[0]
        rehearsal = Rehearsal(
            change=change,
            obstacle=self._obstacle(change, replay),
            moves_jobs=any(_mean_pods(replay, change.others).values()),
            is_mostly_jobs=_mean_cores(replay, change.others) > _mean_cores(replay, change.moves),
        )
        if rehearsal.obstacle:
            return rehearsal
        runs = self._releases(change, len(seeds))
        if runs is None:
            return None
        before, after = runs
        stalled = {run.stalled for run in after if run.stalled} - {run.stalled for run in before}
        hanging = set(filter(Releases(change.before, {}).hangs_today, stalled))
        return replace(rehearsal, before=before, after=after, hanging_today=hanging)

    def _obstacle(self, change: SchedulingChange, replay: Replay) -> Obstacle:
        if self.extent == "none":
            return "quick"
        if self.extent == "limited" and sum(_mean_pods(replay, change.moves).values()) > _MOST_PODS:
            return "too-many-pods"
        return ""

    def cells(self, change: SchedulingChange, replayed_seeds: int) -> dict[Cell, LoadedSimulation]:
        """Return the runs of a rehearsal: for each seed, one without the profile and then one with it."""
        name = change.after.candidate
        sides = dict(zip((f"{name}.old-profile", f"{name}.new-profile"), change.sides(), strict=True))
        loaded: dict[Cell, LoadedSimulation] = {}
        for seed in range(max(replayed_seeds if self.extent == "any size" else 0, _LEAST_SEEDS)):
            for side, simulation in sides.items():
                seeded = _with_seed(simulation, change.after.spec.seed + seed)
                loaded[Cell(len(loaded), side, seeded.spec.seed)] = seeded
        return loaded

    def _releases(
        self, change: SchedulingChange, replayed_seeds: int
    ) -> tuple[list[ReleaseRun], list[ReleaseRun]] | None:
        """Return the runs without the profile and those with it, by seed, or None if they were stopped."""
        root, loaded = str(Path(self.root, _FOLDER)), self.cells(change, replayed_seeds)
        sides = dict.fromkeys(cell.candidate for cell in loaded)

        def stored(cell: Cell) -> ReleaseRun | None:
            return stored_releases(folder_of(cell, root), loaded[cell].digest)

        if missing := [cell for cell in loaded if stored(cell) is None]:
            remove_results(Path(root), *(cell.folder for cell in missing))
            self._run(missing, loaded, root)
        old, new = ([run for cell in loaded if cell.candidate == side and (run := stored(cell))] for side in sides)
        return (old, new) if len(old) + len(new) == len(loaded) else None

    def _run(self, cells: Sequence[Cell], loaded: Mapping[Cell, LoadedSimulation], root: str) -> None:
        if self.stop():
            return
        what = "rehearsing rollouts with the profile and without it"
        self.progress.step(what, len(cells))
        done = self.executor.run(cells, loaded.__getitem__, root, stop=self.stop, listener=self.progress)
        with closing(done):
            for cell, result in done:
                if result.state == FAILED:
                    raise RunFailedError(f"{what}: {cell}: {result.message}")
                if result.state == COMPLETE:
                    self.progress.progress(cell, 1.0)


def _with_seed(loaded: LoadedSimulation, seed: int) -> LoadedSimulation:
    """Return a side with another seed. It has no load, so no random series has to be drawn again."""
    digest = sha256(f"{loaded.digest} {seed} {__version__}".encode()).hexdigest()
    return replace(loaded.with_seed(seed), digest=digest)
