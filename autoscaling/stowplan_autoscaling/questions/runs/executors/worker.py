"""A process of this machine that runs cells.

A worker is a fork of this process where that is safe, and a fresh process otherwise. It takes one cell at a time
through a pipe and says how far it is. The end of the pipe asks it to stop, so workers also go when this process is
gone. Signals from the terminal are for this process alone.
"""

from __future__ import annotations

import gc
import os
import pickle
import signal
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from multiprocessing import Pipe, get_context, resource_tracker
from time import monotonic
from typing import TYPE_CHECKING, Final, TextIO
from weakref import WeakSet

from .cell import Cell, CellResult, run_cell
from .executor import WorkerLostError, sendable
from .forking import HarmlessThread, is_safe_to_fork

if TYPE_CHECKING:
    from multiprocessing.connection import Connection
    from multiprocessing.process import BaseProcess

    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

Prepare = Callable[[], None]

POLL: Final = 0.2
"""Seconds between two looks of this process at `stop`, and of a run at its pipe."""

_OURS: Final = (signal.SIGINT, signal.SIGTERM)
"""A terminal sends them to all processes of a command; this one passes on what they mean."""

_PATIENCE: Final = 5.0
"""Seconds that a worker gets to go by itself."""

_SAFE_PATH: Final = "PYTHONSAFEPATH"
_STOP: Final = "stop"
_HEARD: Final = "heard"
"""The reply to a share. A run sends no other until then, so it never fills the pipe while this process is busy."""

_pipes: WeakSet[Connection] = WeakSet()
"""This process's ends of the pipes to its workers."""


class Worker:
    """A process that runs one simulation at a time."""

    def __init__(self, prepare: Prepare | None) -> None:
        self.pipe, other = Pipe()
        _pipes.add(self.pipe)
        self._sender: HarmlessThread | None = None
        start = _forked if is_safe_to_fork() else _spawned
        try:
            self._process = start(other, prepare)
        except BaseException:
            # After Ctrl-C, Python would wait at its exit for a worker that nobody knows of.
            self.pipe.close()
            raise
        finally:
            other.close()

    def begin(self, loaded: LoadedSimulation, folder: str) -> None:
        """Give it a run. A thread sends that, because a new process takes a moment before it reads."""
        self._sender = HarmlessThread(target=self._send, args=(pickle.dumps((loaded, folder)),), daemon=True)
        self._sender.start()

    def receive(self, cell: Cell) -> float | CellResult:
        """Return the share of its run that is done, or its end. Raises WorkerLostError, and what the run raised."""
        try:
            message: float | CellResult | Exception = self.pipe.recv()
        except (EOFError, OSError):
            raise self._lost(cell) from None
        if isinstance(message, MemoryError):
            raise WorkerLostError(f"the process that ran {cell} is out of memory; --jobs 1 needs less of it")
        if isinstance(message, Exception):
            raise message
        if not isinstance(message, CellResult):
            self._tell(_HEARD)
        return message

    def stop(self) -> None:
        """Ask it to end its run early."""
        self._tell(_STOP)

    def end(self) -> None:
        """Let an idle process go."""
        self.pipe.close()
        self._process.join(_PATIENCE)
        self.kill()

    def kill(self) -> None:
        """End the process at once."""
        self._process.kill()
        self._process.join()
        if self._sender is not None:
            self._sender.join()
        self.pipe.close()

    def _tell(self, word: str) -> None:
        if self._sender is not None:
            self._sender.join()
        self._send(pickle.dumps(word))

    def _send(self, message: bytes) -> None:
        # `receive` reports a process that is gone.
        with suppress(OSError):
            self.pipe.send_bytes(message)

    def _lost(self, cell: Cell) -> WorkerLostError:
        self._process.join(_PATIENCE)
        code = self._process.exitcode
        if code is not None and code < 0:
            name = signal.Signals(-code).name
            hint = "; out of memory? --jobs 1 needs less of it" if name == "SIGKILL" else ""
            how = f"was ended by {name}{hint}"
        else:
            how = f"ended by itself with code {code}"
        return WorkerLostError(f"the process that ran {cell} {how}")


def _forked(pipe: Connection, prepare: Prepare | None) -> BaseProcess:
    # A daemon: it is ended with this process if nobody did it before.
    process = get_context("fork").Process(target=_serve_in_fork, args=(pipe, prepare), daemon=True)
    # Python warns of any other thread, also of a harmless one.
    with _signals_held(), warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        process.start()
    return process


def _spawned(pipe: Connection, prepare: Prepare | None) -> BaseProcess:
    process = get_context("spawn").Process(target=_serve, args=(pipe, prepare), daemon=True)
    with _safe_path():
        if hasattr(signal, "pthread_sigmask"):
            # Starting the tracker unblocks the signals, so it must run first. It exists only on POSIX.
            resource_tracker.ensure_running()
        with _signals_held():
            process.start()
    return process


@contextmanager
def _safe_path() -> Iterator[None]:
    """Keep the processes that start meanwhile from importing modules of the working directory."""
    before = os.environ.get(_SAFE_PATH)
    os.environ[_SAFE_PATH] = "1"
    try:
        yield
    finally:
        # A kubeconfig's credential plugin may need its own directory.
        if before is None:
            del os.environ[_SAFE_PATH]
        else:
            os.environ[_SAFE_PATH] = before


@contextmanager
def _signals_held() -> Iterator[None]:
    """A process that is started meanwhile never sees them, not even before its first line; this one, afterwards."""
    if not hasattr(signal, "pthread_sigmask"):
        yield
        return
    before = signal.pthread_sigmask(signal.SIG_BLOCK, _OURS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


# ---- in the worker ---------------------------------------------------------------------------------------------------


def _serve_in_fork(pipe: Connection, prepare: Prepare | None) -> None:
    """Let go of what a fresh process would not have, and serve."""
    # A collection would write to every object, and so copy the pages that the processes share.
    gc.freeze()
    # A pipe only ends once no process has the parent's end of it.
    for inherited in _pipes:
        inherited.close()
    # The progress bar's thread may have held the lock of the old streams, which Python flushes at the end.
    sys.stdout = _line_stream(1)
    sys.stderr = _line_stream(2)
    # The wording of a run's messages must not depend on where the caller was when the worker began.
    Context().run(_serve, pipe, prepare)


def _line_stream(descriptor: int) -> TextIO | None:
    """Return a new stream for standard output or error, or None if that is closed."""
    try:
        return open(descriptor, "w", buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)
    except OSError:
        return None


def _serve(pipe: Connection, prepare: Prepare | None) -> None:
    """Runs what comes through the pipe until it is closed."""
    for name in _OURS:
        signal.signal(name, signal.SIG_IGN)
    if prepare is not None:
        prepare()
    with suppress(EOFError, OSError):
        while True:
            message = pipe.recv()
            if message not in (_STOP, _HEARD):
                loaded, folder = message
                # A finished run is full of reference cycles, and `prepare` may have made collections rare.
                gc.collect()
                link = _Link(pipe)
                try:
                    result = run_cell(loaded, folder, progress=link.progress, stop=link.is_to_stop)
                except Exception as error:  # noqa: BLE001 - the parent raises it
                    pipe.send(sendable(error))
                else:
                    pipe.send(result)
    # Python would otherwise take seconds to collect a large run, while the question waits for this process to end.
    gc.freeze()


class _Link:
    """The pipe of a run, used now and then."""

    def __init__(self, pipe: Connection) -> None:
        self._pipe = pipe
        self._asked = self._told = monotonic()
        self._stop, self._is_heard = False, True

    def progress(self, share: float) -> None:
        now = monotonic()
        if self._is_heard and now - self._told >= POLL:
            self._told, self._is_heard = now, False
            with suppress(OSError):
                self._pipe.send(share)

    def is_to_stop(self) -> bool:
        now = monotonic()
        if not self._stop and now - self._asked >= POLL:
            self._asked = now
            try:
                if self._pipe.poll():
                    self._is_heard = True
                    self._stop = self._pipe.recv() == _STOP
            except (EOFError, OSError):
                # Whoever wanted the results is gone.
                self._stop = True
        return self._stop
