"""Run the trials of a rehearsal. Each cluster settles once, and a run that the results have is not repeated."""

from __future__ import annotations

import gc
import json
import re
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cosim.engine.run import SettledDrill
from stowplan_autoscaling.cosim.loading.drill_faults import with_fault
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation
from stowplan_autoscaling.cosim.loading.schedulers.credentials import without_credentials
from stowplan_autoscaling.cosim.results.directory import RUNS_FOLDER
from stowplan_autoscaling.cosim.results.folder import read_summary
from stowplan_autoscaling.cosim.results.recorder import UnfinishedError
from stowplan_autoscaling.cosim.results.report import Misplacement, Recovery
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles, inputs_in, write_result
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.questions.runs.executors.cell import COMPLETE, FAILED, Cell
from stowplan_autoscaling.questions.runs.executors.executor import Done, Executor, Silent, WorkerLostError
from stowplan_autoscaling.questions.runs.executors.forking import CAN_FORK
from stowplan_autoscaling.questions.runs.executors.local import LocalExecutor
from stowplan_autoscaling.questions.runs.executors.runner import InProcess, Progress, RunFailedError, Runner
from stowplan_autoscaling.questions.tune.document import relocated

from .forks import Forks
from .peak import SAMPLE_SECONDS

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.schedulers.dropped import DroppedFilters
    from stowplan_scheduler.framework.handle import PluginFactory

    from .result import DrillReport

DRILLS_FOLDER: Final = "drills"
_LONGEST_LABEL: Final = 34
_LONGEST_CANDIDATE: Final = 20
_MOST_STARTS: Final = 2
"""So many settled clusters stay in memory: the baseline and the candidate whose turn it is."""
_SMALL: Final = 300
"""A run with fewer objects takes less time than the start of a process."""


class StoppedError(RuntimeError):
    """The drills were asked to stop. Finished runs are kept, and `report` has their results."""

    report: DrillReport | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial:
    """A Trial is a candidate of a Simulation held at its peak, with a fault and with changes meant to fix it."""

    document: Mapping[str, Any]
    candidate: Mapping[str, Any]
    label: str = "calm"
    fault: Mapping[str, Any] | None = None
    until: str = "Settled"
    changes: Sequence[Mapping[str, Any]] = field(default=())
    dropped_filters: DroppedFilters | None = None

    @property
    def name(self) -> str:
        """Return the name of its candidate and folder. A long label ends in its hash, as node names are alike."""
        candidate, label = (
            _shortened(self.candidate["name"], _LONGEST_CANDIDATE),
            _shortened(self.label, _LONGEST_LABEL),
        )
        name = f"{candidate}-{label}".rstrip("-")
        return f"{name}-fix{len(self.changes)}" if self.changes else name

    @property
    def seed(self) -> int:
        """Return the seed of its run."""
        return int(self.document["spec"].get("seed", 0))

    @property
    def start(self) -> str:
        """Return a key that is equal for the trials which differ only in their fault."""
        return json.dumps([self.candidate["name"], self.seed, self.candidate["spec"].get("drill"), self.changes])

    def written(self, until: str) -> dict[str, Any]:
        """Return its candidate as a Simulation has it."""
        candidate = {**self.candidate, "name": self.name}
        for change in self.changes:
            candidate["spec"] = (
                merged(candidate["spec"], change["spec"], SimulationSpec) if "spec" in change else candidate["spec"]
            )
            candidate |= {part: [*candidate.get(part, ()), *change.get(part, ())] for part in ("patches", "objects")}
        faults = {"faults": [dict(self.fault)]} if self.fault else {}
        return {
            **candidate,
            "spec": {**candidate["spec"], **faults, "drill": {**candidate["spec"].get("drill", {}), "until": until}},
        }


def _shortened(text: str, longest: int) -> str:
    name = re.sub(r"[^a-z0-9]+", "-", text.lower())
    return name if len(name) <= longest else f"{name[: longest - 9]}-{sha256(text.encode()).hexdigest()[:8]}"


@dataclass(slots=True)
class _Start:
    """A candidate without a fault. It is settled when a run first needs that."""

    loaded: LoadedSimulation
    settled: SettledDrill | None = None


class Outcome(NamedTuple):
    """An Outcome is a finished trial. `folder` is relative to the results, and `reached` is the run's length."""

    trial: Trial
    recovery: Recovery
    folder: str
    reached: float
    misplacements: tuple[Misplacement, ...] = ()

    def with_fault(self, label: str, fault: Mapping[str, Any], until: str = "Settled") -> Trial:
        """Return this trial with a fault, which comes with the first sample after the cluster has settled."""
        at = f"{(int(self.reached) // SAMPLE_SECONDS + 1) * SAMPLE_SECONDS}s"
        return replace(self.trial, label=label, fault={"at": at, **fault}, until=until)


@dataclass(slots=True, kw_only=True)
class Runs:
    """This class runs the trials of one rehearsal. The paths in the Simulation are relative to the file `source`.

    Where processes can fork, each fault runs in a copy of the settled cluster: as many at once as a local `executor`
    has jobs, or else one. Elsewhere, and on any other executor, a run settles by itself and gives the same result.
    """

    source: str
    results: str
    executor: Executor | None = None
    progress: Progress = field(default_factory=Silent)
    stop: Callable[[], bool] = lambda: False
    third_party: Mapping[str, PluginFactory] = field(default_factory=dict)
    memory: int = 0
    """The bytes that this process and its forks may use together, or 0. If forks do not fit, runs do without them."""
    _lacks_memory: bool = False
    _starts: dict[str, _Start] = field(default_factory=dict)
    _done: dict[tuple[str, str], Outcome] = field(default_factory=dict)

    def load(self, trial: Trial) -> LoadedSimulation:
        """Load a trial. Raises InputError."""
        calm = self._start_of(trial).loaded
        return with_fault(calm, trial.fault, trial.until) if trial.fault else calm

    def _start_of(self, trial: Trial) -> _Start:
        start = self._starts.pop(trial.start, None)
        if start is None:
            self.release(keep=0 if trial.changes or self._lacks_memory else _MOST_STARTS - 1)
            spec = {**trial.document["spec"], "candidates": [replace(trial, fault=None).written("Settled")]}
            document = {**trial.document, "spec": spec}
            loaded = load_simulation(self.source, candidate=trial.name, third_party=self.third_party, document=document)
            start = _Start(loaded.with_dropped_filters(trial.dropped_filters))
        self._starts[trial.start] = start
        return start

    def release(self, keep: int = 0) -> None:
        """Free the settled clusters, except the `keep` that were used last."""
        unused = list(reversed(self._starts))[keep:]
        sizes = [len(self._starts.pop(key).loaded.objects) for key in unused]
        if sum(sizes) >= _SMALL:
            # A run is full of reference cycles, and commands make collections rare.
            gc.collect()

    def run(self, what: str, trials: Sequence[Trial]) -> list[Outcome]:
        """Return the outcomes of the trials in their order. Raises what `as_they_end` raises."""
        outcomes = dict(self.as_they_end(what, trials))
        return [outcomes[number] for number in range(len(trials))]

    def as_they_end(self, what: str, trials: Sequence[Trial]) -> Generator[tuple[int, Outcome], None, None]:
        """Run trials with one `start`, and yield the index and the outcome of each.

        Raises InputError, RunFailedError, StoppedError, and what the executor raises.
        """
        runner = Runner(str(Path(self.results, DRILLS_FOLDER)), lambda cell: self.load(trials[cell.number]), self.stop)
        missing = []
        for number, trial in enumerate(trials):
            self.check_stop()
            cell = Cell(number, trial.name, trial.seed)
            if (trial.start, trial.name) in self._done or not runner.missing([cell]):
                yield number, self._outcome(cell, trial)
            else:
                missing.append(cell)
        if not missing:
            return
        self.progress.step(what, len(missing))
        with closing(self._run_cells(what, runner, missing, trials[0])) as done:
            for cell, result in done:
                if result.state == COMPLETE:
                    yield cell.number, self._outcome(cell, trials[cell.number])
                elif result.state == FAILED or not self.stop():
                    raise RunFailedError(f"{what}: {cell}: {result.message}")
        if any(cell not in runner.found for cell in missing):
            raise StoppedError

    def _run_cells(self, what: str, runner: Runner, cells: Sequence[Cell], trial: Trial) -> Generator[Done, None, None]:
        try:
            yield from runner.run(cells, self._executor_for(trial, len(cells)), self.progress)
        except UnfinishedError as error:
            raise RunFailedError(f"{what}: {cells[0]}: {error}") from None
        except (MemoryError, WorkerLostError):
            if not self.memory or self._lacks_memory:
                raise
        else:
            return
        # Only here, where no traceback holds them, can the settled clusters be freed.
        self._lacks_memory = True
        self.release()
        yield from runner.run(runner.missing(cells), InProcess(), self.progress)

    def check_stop(self) -> None:
        """Raise StoppedError if it is time to stop."""
        if self.stop():
            raise StoppedError

    def _executor_for(self, trial: Trial, count: int) -> Executor:
        start, executor = self._start_of(trial), self.executor
        is_worth_sending = count > 1 and len(start.loaded.objects) >= _SMALL
        if executor is not None and is_worth_sending and not (CAN_FORK and isinstance(executor, LocalExecutor)):
            return executor
        # A cluster with fixes gets one fault only, unless it has run without a fault first.
        has_one_run = trial.changes and trial.fault and start.settled is None
        if not CAN_FORK or has_one_run or self._lacks_memory:
            return InProcess()
        if start.settled is None:
            settled = SettledDrill(start.loaded, self.stop)
            self.check_stop()
            start.settled = settled
        return Forks(
            start.settled, executor.jobs_for(start.loaded) if isinstance(executor, LocalExecutor) else 1, self.memory
        )

    def _outcome(self, cell: Cell, trial: Trial) -> Outcome:
        key = trial.start, trial.name
        if key not in self._done:
            folder = f"{DRILLS_FOLDER}/{cell.folder}"
            report = read_summary(str(Path(self.results, folder)))
            assert report.recovery is not None
            self._done[key] = Outcome(trial, report.recovery, folder, report.reached, report.misplacements)
        return self._done[key]

    def publish(self) -> None:
        """Write the trials as Simulations, for `stowplan simulate -f`, and remove the runs of earlier rehearsals."""
        root = Path(self.results, DRILLS_FOLDER)
        done = sorted((outcome.trial for outcome in self._done.values()), key=lambda trial: (trial.seed, trial.name))
        names = {trial.name: trial for trial in reversed(done)}
        unused = [path for path in (root / RUNS_FOLDER).glob("*") if path.name not in names]
        ResultFiles(root).remove([*unused, *root.glob("*.yaml")], but=inputs_in(root, [self.source]))
        groups: dict[str, list[Trial]] = {}
        for trial in sorted(names.values(), key=lambda trial: (trial.seed, trial.name)):
            groups.setdefault(trial.candidate["name"], []).append(trial)
        for name, trials in groups.items():
            document = relocated(dict(trials[0].document), self.source, str(root))
            document["spec"]["candidates"] = [self._moved(each.written(each.until), str(root)) for each in trials]
            write_result(root / f"{name}.yaml", dumped(without_credentials(document), compact=True))
        self._done.clear()

    def _moved(self, candidate: dict[str, Any], root: str) -> dict[str, Any]:
        """Return a candidate whose paths are relative to `root`."""

        def moved(spec: dict[str, Any]) -> dict[str, Any]:
            return {**relocated({"spec": spec}, self.source, root)["spec"], "candidates": None}

        files = moved({"cluster": {"files": candidate.get("files", [])}})["cluster"]["files"]
        return {**candidate, "spec": merged(candidate["spec"], moved(candidate["spec"])), "files": files}
