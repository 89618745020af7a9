"""One cell of a comparison: a candidate with a seed. Runs in a process of its own, here or on another machine."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import msgspec

from stowplan_autoscaling.base.kernel import LivelockError
from stowplan_autoscaling.cosim.engine.run import run
from stowplan_autoscaling.cosim.results.directory import RUNS_FOLDER
from stowplan_autoscaling.cosim.results.folder import FolderSink, copy_run, read_summary
from stowplan_autoscaling.cosim.results.recorder import UnfinishedError
from stowplan_autoscaling.cosim.results.report import RunReport
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.runs.measures.run_tables import check_headers
from stowplan_autoscaling.questions.runs.measuring import Measures, measure, read_measures, write_measures
from stowplan_autoscaling.questions.runs.monthly.lead_in import CutShortError
from stowplan_scheduler import __version__

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.run import SettledDrill
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

COMPLETE: Final = "complete"
INTERRUPTED: Final = "interrupted"
FAILED: Final = "failed"

State = Literal["complete", "interrupted", "failed"]


class Cell(NamedTuple):
    """A candidate with a seed; `number` counts the cells of a comparison."""

    number: int
    candidate: str
    seed: int

    @property
    def folder(self) -> str:
        """Of its results, relative to that of the comparison."""
        return f"{RUNS_FOLDER}/{self.candidate}/seed-{self.seed}"

    def __str__(self) -> str:
        return f"{self.candidate} (seed {self.seed})"


class CellResult(NamedTuple):
    """How a run ended; `message` says why, unless it is complete."""

    state: State
    message: str = ""


def run_cell(
    loaded: LoadedSimulation,
    folder: str,
    *,
    progress: Callable[[float], None] | None = None,
    stop: Callable[[], bool] | None = None,
    settled: SettledDrill | None = None,
) -> CellResult:
    """Runs it into a folder. `progress` is told the share that is done; `stop` as that of a run.

    A drill goes on from `settled`, if that is given.
    """
    if loaded.released:
        return _run_releases(loaded, folder, progress or (lambda _: None), stop or (lambda: False))
    length = loaded.spec.duration / 1e9

    def reached(seconds: float) -> None:
        if progress is not None:
            progress(seconds / length)

    try:
        with FolderSink(folder, is_part=True) as sink:
            engine = run if settled is None else settled.run
            report = engine(loaded, progress=reached, stop=stop, sink=sink)
    except UnfinishedError as error:
        return CellResult(FAILED, str(error))
    except InputError as error:
        return CellResult(FAILED, str(error))
    except OSError as error:
        return CellResult(FAILED, f"{folder}: cannot be written: {error.strerror}")
    if not report.complete:
        return CellResult(INTERRUPTED, report.stopped)
    try:
        write_measures(folder, measure(folder, report, loaded, stop))
    except CutShortError as error:
        return CellResult(INTERRUPTED if stop is not None and stop() else FAILED, str(error))
    return CellResult(COMPLETE)


def _run_releases(
    loaded: LoadedSimulation, folder: str, progress: Callable[[float], None], stop: Callable[[], bool]
) -> CellResult:
    from stowplan_autoscaling.cosim.engine.rehearsals.releases import StoppedError

    from .release_cell import run_releases

    try:
        run_releases(loaded, folder, progress, stop)
    except StoppedError:
        return CellResult(INTERRUPTED, INTERRUPTED)
    except LivelockError as error:
        return CellResult(FAILED, f"spec.bounds.eventsPerInstant: {error}")
    except OSError as error:
        return CellResult(FAILED, f"{folder}: cannot be written: {error.strerror}")
    return CellResult(COMPLETE)


def finished(folder: str, loaded: LoadedSimulation) -> Measures | None:
    """The measures of a run that is there already, of just this simulation by just this version.

    None if it is not, or if its tables are damaged.
    """
    try:
        report = read_summary(folder)
    except (OSError, msgspec.DecodeError):
        return None
    if not _is_of(report, loaded):
        return None
    found = read_measures(folder)
    try:
        check_headers(folder)
        wanted = (loaded.digest, loaded.spec.seed, __version__)
        if found is None or (found.digest, found.seed, found.version) != wanted:
            found = measure(folder, report, loaded)
            write_measures(folder, found)
    except (OSError, ValueError, CutShortError):
        # Its tables were edited, so it runs again.
        return None
    return found


def is_stored(folder: str, loaded: LoadedSimulation) -> bool:
    """Return whether a folder has a complete run of this simulation. Unlike `finished`, this measures nothing."""
    if loaded.released:
        from .release_cell import stored_releases

        return stored_releases(folder, loaded.digest) is not None
    try:
        return _is_of(read_summary(folder), loaded)
    except (OSError, msgspec.DecodeError):
        return False


def copied(source: Path, folder: str, result: CellResult) -> CellResult:
    """Copy the files of a run to its folder, as if it had run there. Return its result, or why that is not possible."""
    try:
        copy_run(source, Path(folder))
    except OSError as error:
        return CellResult(FAILED, f"{folder}: cannot be written: {error.strerror}")
    return result._replace(message=result.message.replace(str(source), folder))


def _is_of(report: RunReport, loaded: LoadedSimulation) -> bool:
    inputs = report.inputs
    return (
        report.complete
        and inputs.digest == loaded.digest
        and inputs.seed == loaded.spec.seed
        and inputs.version == __version__
    )


def folder_of(cell: Cell, root: str) -> str:
    """Where the results of a cell are."""
    return str(Path(root, cell.folder))
