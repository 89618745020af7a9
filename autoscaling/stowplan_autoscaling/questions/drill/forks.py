"""Run each fault in a forked copy of a settled cluster."""

from __future__ import annotations

import gc
import os
import signal
import warnings
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout, suppress
from multiprocessing.connection import Pipe, wait
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, NoReturn

from stowplan_autoscaling.questions.runs.executors.cell import Cell, CellResult, folder_of, run_cell
from stowplan_autoscaling.questions.runs.executors.executor import Done, Listener, Load, WorkerLostError, sendable
from stowplan_autoscaling.questions.runs.executors.worker import POLL

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

    from stowplan_autoscaling.cosim.engine.run import SettledDrill
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


class _Fork(NamedTuple):
    cell: Cell
    pid: int
    pipe: Connection


class Forks:
    """An executor for the drills that begin as `settled`. It runs at most `jobs` at once.

    With `memory`, this process and its forks together get so many bytes of data, and `run` may raise MemoryError.
    """

    def __init__(self, settled: SettledDrill, jobs: int, memory: int = 0) -> None:
        self._settled = settled
        self._jobs = jobs
        self._memory = memory
        self._running: list[_Fork] = []

    def run(
        self, cells: Sequence[Cell], load: Load, root: str, *, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        """Run the cells, as `Executor.run` describes. A drill's length is not known, so it reports no progress."""
        waiting = deque(cells)
        try:
            while (waiting or self._running) and not stop():
                if waiting and len(self._running) < self._jobs:
                    cell = waiting.popleft()
                    loaded, folder = load(cell), folder_of(cell, root)
                    try:
                        self._fork(cell, loaded, folder)
                    except OSError:
                        # At a limit on processes, a run from the start gives the same result.
                        yield Done(cell, run_cell(loaded, folder, stop=stop))
                    continue
                ready = wait([fork.pipe for fork in self._running], timeout=POLL)
                for fork in [fork for fork in self._running if fork.pipe in ready]:
                    yield Done(fork.cell, self._result(fork))
        finally:
            for fork in list(self._running):
                self._end(fork)

    def _fork(self, cell: Cell, loaded: LoadedSimulation, folder: str) -> None:
        parent = os.getpid()
        reader, writer = Pipe(duplex=False)
        # A terminal signals all processes of a command. The child keeps these blocked, and its parent ends it.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGINT, signal.SIGTERM))
        try:
            # Python warns of other threads, such as that of the progress bar. The child uses none of their locks.
            with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                pid = os.fork()
            if pid == 0:
                self._serve(loaded, folder, writer, parent)
            self._running.append(_Fork(cell, pid, reader))
        finally:
            writer.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _serve(self, loaded: LoadedSimulation, folder: str, pipe: Connection, parent: int) -> NoReturn:
        try:
            # A collection would write to every object, and so copy the pages that the processes share.
            gc.freeze()
            if self._memory:
                self._limit_memory()
            with _own_output():
                result = run_cell(loaded, folder, stop=lambda: os.getppid() != parent, settled=self._settled)
            pipe.send(result)
        except Exception as error:  # noqa: BLE001 - the parent raises it
            pipe.send(sendable(error))
        finally:
            os._exit(0)

    def _limit_memory(self) -> None:
        """Limit this fork to what its parent leaves. Shared pages count for both, since any of them may be copied."""
        import resource

        inherited = _data_bytes()
        share = (self._memory - inherited) // self._jobs
        if share <= inherited:
            raise MemoryError
        resource.setrlimit(resource.RLIMIT_DATA, (share, share))

    def _result(self, fork: _Fork) -> CellResult:
        try:
            result: CellResult | Exception = fork.pipe.recv()
        except (EOFError, OSError):
            message = f"the process that ran {fork.cell} died; out of memory? --jobs 1 needs less of it"
            raise WorkerLostError(message) from None
        finally:
            self._end(fork)
        if isinstance(result, Exception):
            raise result
        return result

    def _end(self, fork: _Fork) -> None:
        self._running.remove(fork)
        fork.pipe.close()
        # A program that ignores SIGCHLD has no child left to reap.
        with suppress(ProcessLookupError, ChildProcessError):
            os.kill(fork.pid, signal.SIGKILL)
            os.waitpid(fork.pid, 0)


def _data_bytes() -> int:
    """Return the size of this process's data and stack."""
    return int(Path("/proc/self/statm").read_bytes().split()[5]) * os.sysconf("SC_PAGE_SIZE")


@contextmanager
def _own_output() -> Iterator[None]:
    """Send warnings and prints to a new stream. The progress bar's thread may have held the lock of the old one."""
    with ExitStack() as stack:
        with suppress(OSError):
            stream = stack.enter_context(open(2, "w", encoding="utf-8", errors="backslashreplace", closefd=False))
            stack.enter_context(redirect_stdout(stream))
            stack.enter_context(redirect_stderr(stream))
        yield
