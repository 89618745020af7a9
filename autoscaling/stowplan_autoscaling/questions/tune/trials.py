"""This module runs candidates on the exact engine. A run is stored under the digest of its input, and runs once."""

from __future__ import annotations

import gc
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.demand.timeline import as_recorded
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation, read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.results.directory import RUNS_FOLDER
from stowplan_autoscaling.cosim.results.folder import copy_run
from stowplan_autoscaling.inputs.errors import ShortHistoryError
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles, remove_results
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.questions.judge.plan import BACKTEST, plan_of
from stowplan_autoscaling.questions.runs.executors.cell import Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Executor
from stowplan_autoscaling.questions.runs.executors.local import LocalExecutor
from stowplan_autoscaling.questions.runs.executors.runner import Progress, Runner
from stowplan_autoscaling.questions.runs.measuring import Measures

from .changes import Change, candidate_of
from .figures import Figures, figures_of

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory

TRIALS_FOLDER: Final = "trials"
PEAK_FOLDER: Final = "data/peak"
"""This folder holds the Simulation of the most demanding day, if that is not the day that is searched."""
SHORTEST: Final = 1800
"""A history needs so many seconds to be divided into a part to search and a part to validate on."""


class Trial(NamedTuple):
    """A Trial runs changes with the n-th seed on the history or the peak day, or on only its first `seconds`.

    `is_backtest` asks for the settings that held at each time, in place of today's.
    """

    changes: Sequence[Change] = ()
    seconds: int | None = None
    seed: int = 0
    on_peak: bool = False
    is_backtest: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Run:
    """A finished trial. `held_out` is empty unless it covers the whole history."""

    loaded: LoadedSimulation
    folder: str
    measures: Measures
    searched: Figures
    held_out: Figures
    held_out_seconds: float

    @property
    def cost(self) -> float:
        """What its nodes cost over both parts."""
        return self.searched.cost + self.held_out.cost


class Trials:
    """This class keeps the trials of one Simulation beside its file. The first `split` seconds are searched."""

    def __init__(
        self,
        source: str,
        document: Mapping[str, Any],
        executor: Executor,
        progress: Progress,
        third_party: Mapping[str, PluginFactory] | None = None,
        peak: str | None = None,
        today: LoadedSimulation | None = None,
    ) -> None:
        """`document` stands for the contents of `source`, whose candidates are ignored. Raises InputError.

        `peak` is the file of a Simulation of the same cluster on its most demanding day. `today` is the candidate
        `current`, if the caller has loaded it already.
        """
        self.source = source
        self.document = document
        self.progress = progress
        self.executor = executor
        self._third_party = third_party
        self._root = str(Path(source).with_name(TRIALS_FOLDER))
        self._runs: dict[str, Run] = {}
        self._keys: dict[str, str] = {}
        """The key in `_runs` of each trial that was loaded, so that a finished one is not loaded again."""
        self.today = today or self._load(source, self.document_with(()), None, None)
        self.peak = None if peak is None else plan_of(peak, third_party=third_party)
        self._peak_document = {} if peak is None else read_document(peak, Files(peak))
        length = self.today.spec.duration
        needed = max(SHORTEST * 10**9, 10 * self.today.spec.sampling.period)
        if length < needed:
            message = f"{format_duration(length)} is too short to tune on: at least 30m and ten samples are needed"
            raise ShortHistoryError(message, needed // 10**9, found=length // 10**9)
        self.split = length * 2 // 3 // (60 * 10**9) * 60

    def document_with(self, changes: Sequence[Change]) -> dict[str, Any]:
        """Return the Simulation with the candidates `current` and, if there are changes, `tuned`."""
        return _with_candidates(self.document, changes)

    def load(self, trial: Trial) -> LoadedSimulation:
        """Return the Simulation that a trial runs. Raises InputError."""
        duration, seed = None if trial.seconds is None else trial.seconds * 10**9, self.today.spec.seed + trial.seed
        if trial.is_backtest and self.today.timeline.edits:
            return as_recorded(self.today)
        if trial._replace(is_backtest=False) == Trial():
            return self.today
        if trial.on_peak and self.peak is not None:
            first = self.peak.first
            if trial == Trial(on_peak=True) and first.is_reseedable:
                return first.with_seed(seed)
            # A workload that was created after that day is not in its Simulation.
            there = {each.ref for each in (*first.objects, *first.pool_objects)}
            changes = [
                replace(change, patches=tuple(each for each in change.patches if Key.of(*each.target) in there))
                for change in trial.changes
            ]
            return self._load(first.source, _with_candidates(self._peak_document, changes), duration, seed)
        return self._load(self.source, self.document_with(trial.changes), duration, seed)

    def _load(self, source: str, document: dict[str, Any], duration: int | None, seed: int | None) -> LoadedSimulation:
        name = document["spec"]["candidates"][-1]["name"]
        return load_simulation(
            source, seed=seed, duration=duration, candidate=name, third_party=self._third_party, document=document
        )

    def run(
        self, what: str, trials: Sequence[Trial], stop: Callable[[], bool], later: Sequence[Trial] = ()
    ) -> list[Run | None]:
        """Return each trial's run, or None if `stop` cut it short. Raises RunFailedError, and as the executor does.

        Cores that would idle run the `later` trials, which a following call then finds finished.
        """
        by_key: dict[str, LoadedSimulation] = {}
        runner = Runner(self._root, lambda cell: by_key[cell.candidate], stop)
        jobs = self.executor.jobs_for(self.today) if isinstance(self.executor, LocalExecutor) else 1
        missing: list[Cell] = []
        for position, trial in enumerate((*trials, *later)):
            if stop() or (position >= len(trials) and len(missing) % jobs == 0):
                break
            name = _name_of(trial)
            if self._keys.get(name) in self._runs:
                continue
            loaded = self._reseeded(trial, by_key) or self.load(trial)
            key = self._keys[name] = loaded.digest[:16]
            if key not in by_key and key not in self._runs:
                by_key[key] = loaded
                missing += runner.missing([Cell(len(by_key) - 1, key, loaded.spec.seed)])
        if missing:
            # The judge's rehearsals leave reference cycles, and commands make collections rare.
            gc.collect()
        runner.step(what, missing, self.executor, self.progress)
        for cell, measures in runner.found.items():
            self._runs[cell.candidate] = self._run_of(folder_of(cell, self._root), by_key[cell.candidate], measures)
        return [self._runs.get(self._keys.get(_name_of(trial), "")) for trial in trials]

    def _reseeded(self, trial: Trial, waiting: Mapping[str, LoadedSimulation]) -> LoadedSimulation | None:
        """Return a trial's Simulation without a load, if that of its first seed can stand for it."""
        key = self._keys.get(_name_of(trial._replace(seed=0)), "")
        first = self._runs[key].loaded if key in self._runs else waiting.get(key)
        if not trial.seed or first is None or not first.is_reseedable:
            return None
        return first.with_seed(first.spec.seed + trial.seed)

    def _run_of(self, folder: str, loaded: LoadedSimulation, measures: Measures) -> Run:
        end = loaded.spec.duration / 1e9
        split = min(self.split, end)
        searched, held_out = figures_of(folder, loaded, [(0, split), (split, end)])
        return Run(
            loaded=loaded,
            folder=folder,
            measures=measures,
            searched=searched,
            held_out=held_out,
            held_out_seconds=end - split,
        )

    def publish(self, runs: Sequence[Run], backtest: Run | None = None) -> None:
        """Make these the only runs of the directory's comparison, which then has nothing left to run."""
        root = Path(self.source).parent
        remove_results(root, RUNS_FOLDER)
        for run in runs:
            copy_run(Path(run.folder), root / Cell(0, run.loaded.candidate, run.loaded.spec.seed).folder)
        if backtest is not None and self.today.timeline.edits:
            copy_run(Path(backtest.folder), root / Cell(0, BACKTEST, backtest.loaded.spec.seed).folder)

    def prune(self) -> None:
        """Remove the stored runs that this search has not used."""
        folder = Path(self._root, RUNS_FOLDER)
        ResultFiles(folder).remove(path for path in folder.glob("*") if path.name not in self._runs)


def _name_of(trial: Trial) -> str:
    return repr((candidate_of(trial.changes), *trial[1:]))


def _with_candidates(document: Mapping[str, Any], changes: Sequence[Change]) -> dict[str, Any]:
    candidates = [candidate_of(()), *([candidate_of(changes)] if changes else [])]
    return {**document, "spec": {**document["spec"], "candidates": candidates}}
