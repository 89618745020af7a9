"""Share the cores of this machine between the runs that a question needs, and those that it may need."""

from __future__ import annotations

import shutil
from collections import deque
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain
from multiprocessing import connection
from pathlib import Path
from tempfile import mkdtemp
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.base.free_memory import free_memory
from stowplan_autoscaling.inputs.formats.result_files import ResultFiles

from .cell import COMPLETE, Cell, CellResult, copied, folder_of, is_stored
from .executor import Done, Listener, Load
from .worker import POLL, Prepare, Worker

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_SCRATCH: Final = ".ahead-"
"""A run that is not needed yet writes to a folder with this prefix, so it never touches a stored run."""


class Run(NamedTuple):
    """A cell, the folder of its results, and how to get its input."""

    cell: Cell
    folder: str
    load: Callable[[], LoadedSimulation]


def runs_of(cells: Iterable[Cell], load: Load, root: str) -> list[Run]:
    """Return the runs of cells whose results go below `root`."""
    return [Run(cell, folder_of(cell, root), partial(load, cell)) for cell in cells]


@dataclass(eq=False)
class _Started:
    """A run that has a worker, or a result. It has a `scratch` folder if it began before it was needed."""

    cell: Cell
    folder: str
    digest: str
    worker: Worker | None
    scratch: Path | None
    share: float | None = None
    """How far it has got, until the listener is told."""
    result: CellResult | None = None


class RunQueue:
    """The needed runs come first. Expected ones, of about `run_bytes` each, run ahead on the cores that those leave.

    The queue has no thread of its own: runs go on while the caller computes, but begin only within a call.
    """

    def __init__(self, jobs: int, prepare: Prepare | None, root: str, run_bytes: int = 1) -> None:
        self._jobs, self._prepare, self._root, self._run_bytes = jobs, prepare, root, run_bytes
        self._expected: dict[str, Sequence[Run]] = {}
        self._settled: set[str] = set()
        """The folders that need no run ahead, because their run is stored or has been asked for."""
        self._needed: list[_Started] = []
        self._ahead: dict[str, _Started] = {}
        """By folder, in the order in which they began."""
        self._idle: list[Worker] = []
        self._memory: int | None = None
        self._may_run_ahead = True

    def expect(self, topic: str, runs: Sequence[Run]) -> None:
        """Replace a topic's runs that may be needed, the likeliest first. Those that it no longer names end."""
        self._expected[topic] = runs
        folders = {run.folder for run in chain(*self._expected.values())}
        for folder in self._ahead.keys() - folders:
            self._drop(self._ahead[folder])

    def start(self) -> None:
        """Begin expected runs on the idle cores, before the caller turns to long work of its own."""
        self._listen(0.0)
        self._run_ahead()
        self._end_idle()

    def has_started(self, folder: str) -> bool:
        """Return whether the run of a folder is under way or finished, although it has not been asked for."""
        return folder in self._ahead

    def memory(self) -> int | None:
        """Return the bytes for all workers together, which are those that were free before the first one began."""
        if not self._idle and not self._running():
            self._memory = free_memory()
        return self._memory

    def run(
        self, runs: Sequence[Run], jobs: int, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        """Yield each needed run as it ends, as `Executor.run` describes. They get `jobs` workers."""
        folders, is_stopped = {run.folder for run in runs}, False

        def own() -> list[_Started]:
            return [started for started in self._needed if started.folder in folders]

        self._listen(0.0)
        try:
            waiting = deque(run for run in runs if not self._take_over(run))
            while waiting or own():
                if not is_stopped and (is_stopped := stop()):
                    waiting.clear()
                    self._stop()
                while waiting and self._make_room(jobs):
                    run = waiting.popleft()
                    self._needed.append(self._begin(run, run.load(), None))
                has_result = any(started.result for started in own())
                if not waiting and not is_stopped:
                    self._run_ahead()
                self._listen(0.0 if has_result else POLL)
                for started in own():
                    if started.result is not None:
                        yield Done(started.cell, self._stored(started, started.result))
                    elif started.share is not None:
                        listener.progress(started.cell, started.share)
                        started.share = None
            if runs and not is_stopped:
                self._run_ahead()
        finally:
            for started in own():
                self._drop(started)
            self._end_idle()

    def remove_leftovers(self) -> None:
        """Delete all scratch folders, such as those of a killed command, or of a run that could not begin."""
        root = Path(self._root)
        with suppress(OSError):
            ResultFiles(root).remove(root.glob(f"{_SCRATCH}*"))

    def close(self) -> None:
        """End all runs, and delete the files of those that were not needed."""
        for started in (*self._needed, *self._ahead.values()):
            self._drop(started)
        self._expected.clear()
        self._end_idle()

    def _take_over(self, run: Run) -> bool:
        """Make a run ahead a needed one. Return whether there is one with the same input."""
        self._settled.add(run.folder)
        if (started := self._ahead.get(run.folder)) is None:
            return False
        if started.digest != run.load().digest:
            self._drop(started)
            return False
        started.cell = run.cell
        self._needed.append(self._ahead.pop(run.folder))
        return True

    def _stop(self) -> None:
        for started in self._running_ahead():
            self._drop(started)
        for started in self._needed:
            if started.worker is not None:
                started.worker.stop()

    def _make_room(self, jobs: int) -> bool:
        """Return whether a needed run can begin. The latest runs ahead end for it."""
        while len(self._running()) >= jobs and (ahead := self._running_ahead()):
            self._drop(ahead[-1])
        return len(self._running()) < jobs

    def _run_ahead(self) -> None:
        for run in chain(*self._expected.values()):
            if run.folder in self._settled or run.folder in self._ahead:
                continue
            if not self._has_spare_room():
                return
            try:
                loaded = run.load()
                if is_stored(run.folder, loaded):
                    self._settled.add(run.folder)
                else:
                    self._ahead[run.folder] = self._begin(run, loaded, Path(mkdtemp(prefix=_SCRATCH, dir=self._root)))
            except Exception:  # noqa: BLE001 - it is raised again if the run is needed
                self._may_run_ahead = False

    def _has_spare_room(self) -> bool:
        """Return whether another run ahead leaves a core, and the memory of one run, to this process."""
        running, memory = len(self._running()), self.memory()
        has_core = running < self._jobs and len(self._running_ahead()) < self._jobs - 1
        return self._may_run_ahead and has_core and (memory is None or (running + 2) * self._run_bytes <= memory)

    def _begin(self, run: Run, loaded: LoadedSimulation, scratch: Path | None) -> _Started:
        self.memory()
        worker = self._idle.pop() if self._idle else Worker(self._prepare)
        try:
            worker.begin(loaded, run.folder if scratch is None else str(scratch / "run"))
        except BaseException:
            worker.kill()
            raise
        return _Started(run.cell, run.folder, loaded.digest, worker, scratch)

    def _listen(self, seconds: float) -> None:
        """Take what the workers say within some seconds, and end a run ahead if the memory has become short."""
        busy = {started.worker.pipe: started for started in self._running() if started.worker is not None}
        for pipe in connection.wait(list(busy), timeout=seconds) if busy else ():
            started = busy[pipe]  # type: ignore[index]
            if started in self._needed:
                self._receive(started)
            elif not self._is_well(started):
                self._give_up(started)
        if (ahead := self._running_ahead()) and (free := free_memory()) is not None and free < self._run_bytes:
            self._give_up(ahead[-1])

    def _receive(self, started: _Started) -> None:
        assert started.worker is not None
        message = started.worker.receive(started.cell)
        if isinstance(message, CellResult):
            self._idle.append(started.worker)
            started.worker, started.result = None, message
        else:
            started.share = message

    def _is_well(self, ahead: _Started) -> bool:
        """Take all that a run ahead has said, since its failure may wait behind an old share."""
        with suppress(Exception):
            while ahead.worker is not None and ahead.worker.pipe.poll():
                self._receive(ahead)
            return ahead.result is None or ahead.result.state == COMPLETE
        return False

    def _give_up(self, ahead: _Started) -> None:
        """Forget a run ahead, and begin no other. If it is needed later, it runs again, and only then can fail."""
        self._may_run_ahead = False
        self._drop(ahead)

    def _stored(self, started: _Started, result: CellResult) -> CellResult:
        if started.scratch is not None:
            result = copied(started.scratch / "run", started.folder, result)
        self._drop(started)
        return result

    def _drop(self, started: _Started) -> None:
        """Forget a run, end it if it is under way, and delete its scratch folder."""
        if started in self._needed:
            self._needed.remove(started)
        else:
            del self._ahead[started.folder]
        if started.worker is not None:
            started.worker.kill()
        if started.scratch is not None:
            shutil.rmtree(started.scratch, ignore_errors=True)

    def _running(self) -> list[_Started]:
        return [started for started in (*self._needed, *self._ahead.values()) if started.worker is not None]

    def _running_ahead(self) -> list[_Started]:
        return [started for started in self._ahead.values() if started.worker is not None]

    def _end_idle(self) -> None:
        """Free the memory of the workers that have nothing to do."""
        while self._idle:
            self._idle.pop().end()
