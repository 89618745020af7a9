"""This module runs cells on a Dask cluster (extra `dask`). Workers need the same Stowplan version, but no shared disk.

A cell is sent with all the input of its simulation, and its results come back as files, byte-identical to those of a
local run. If a worker dies, Dask restarts its run on another worker.
"""

from __future__ import annotations

import pickle
import zlib
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Any, Final
from urllib.parse import urlsplit
from uuid import uuid4

from stowplan_autoscaling.cosim.results.folder import FolderSink
from stowplan_autoscaling.cosim.results.records import SUMMARY_FILE
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_scheduler import __version__

from .cell import FAILED, Cell, CellResult, folder_of, run_cell
from .executor import Done, ExecutorError, Listener, Load, WorkerLostError, sendable

SCHEMES: Final = ("dask", "tcp", "tls")

_POLL: Final = 0.2
_LOOK: Final = 1.0
"""The workers are polled at this interval, in seconds."""

_FETCH: Final = 60.0
"""Fetching a result from its worker times out after this many seconds."""

_ASK: Final = 2.0
"""A run checks for cancellation at this interval, in seconds."""

_PATIENCE: Final = 15.0
"""A cluster may have no worker for this many seconds, which is longer than a nanny needs to restart one."""

_CONNECT: Final = "15s"

Files = dict[str, bytes]


class DaskExecutor:
    """This executor runs cells on the Dask cluster at "dask://host:port", "tcp://host:port" or "tls://host:port"."""

    def __init__(self, address: str) -> None:
        """Raise ValueError if the address is not valid."""
        self.address = address
        self._target = _target(address)

    def run(
        self, cells: Sequence[Cell], load: Load, root: str, *, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        """Run the cells on the cluster, and yield each one when it is done."""
        if not cells:
            return
        client = self._client()
        try:
            yield from _Session(client, self.address, load, root, listener).run(cells, stop)
        finally:
            with suppress(Exception):  # a cluster that is gone cannot be left in good order
                client.close(timeout=5)

    def _client(self) -> Any:
        """Connect to the Dask scheduler, or raise ExecutorError."""
        try:
            distributed = import_module("distributed")
        except ImportError:
            raise ExecutorError("needs Dask, which is not installed: pip install distributed") from None
        try:
            return distributed.Client(self._target, timeout=_CONNECT, set_as_default=False)
        except (OSError, ValueError, TypeError) as error:
            reason = str(error).partition("\n")[0]
            raise ExecutorError(f"no Dask scheduler answers at {self.address}: {reason}") from None


def _target(address: str) -> str:
    """Return the address in Dask's own form, or raise ValueError."""
    scheme, _, place = address.partition("://")
    try:
        parts = urlsplit(f"//{place}")
        is_place = bool(parts.hostname and parts.port) and parts.netloc == place and "@" not in place
    except ValueError:
        is_place = False
    if scheme not in SCHEMES or not is_place:
        raise ValueError(
            f"{shown(address)} is not a Dask address such as dask://host:8786: it must begin with dask://, tcp:// or "
            "tls:// and have a port from 1 to 65535"
        )
    return f"{'tcp' if scheme == 'dask' else scheme}://{place}"


class _Session:
    """A session tracks the runs that one comparison submits to a cluster."""

    def __init__(self, client: Any, address: str, load: Load, root: str, listener: Listener) -> None:
        self._client = client
        self._address = address
        self._load = load
        self._root = root
        self._listener = listener
        self._token = f"stowplan-{uuid4().hex[:12]}"
        self._futures: dict[Any, Cell] = {}
        self._workers: Mapping[str, Sequence[Any]] = {}
        self._looked = 0.0
        self._alone_since: float | None = None
        self._had_workers = False
        self._room = 0

    def run(self, cells: Sequence[Cell], stop: Callable[[], bool]) -> Iterator[Done]:
        """Keep one run submitted for each thread, and one more for each worker."""
        event = import_module("distributed").Event(self._token, client=self._client)
        waiting = list(reversed(cells))
        try:
            while waiting or self._futures:
                if stop():
                    return
                slots = self._look()
                while waiting and len(self._futures) < slots:
                    self._submit(waiting.pop())
                yield from self._ended()
                sleep(_POLL)
        finally:
            if self._futures:
                # Runs that are under way see the event and end; the others are never begun.
                with suppress(Exception):  # as above
                    event.set()
                    self._client.cancel(list(self._futures))

    def _submit(self, cell: Cell) -> None:
        message = zlib.compress(pickle.dumps(self._load(cell)), 1)
        key = f"{self._token}-{cell.number}"
        future = self._client.submit(run_remotely, message, __version__, self._token, key=key, pure=False)
        self._futures[future] = cell

    def _ended(self) -> Iterator[Done]:
        for future, cell in list(self._futures.items()):
            status = future.status  # the client's thread changes it, to "lost" when a worker dies
            if status in ("error", "cancelled"):
                del self._futures[future]
                raise self._failure(future, cell)
            fetched = self._fetch(future, cell) if status == "finished" else None
            if fetched is None:
                continue
            result, files = fetched
            del self._futures[future]
            future.release()
            yield Done(cell, _kept(files, folder_of(cell, self._root), result))

    def _fetch(self, future: Any, cell: Cell) -> tuple[CellResult, Files] | None:
        """Return the result of a finished run, or None if it died with its worker. Dask then repeats the run."""
        # After a timeout, Future.result leaves a task behind that logs a traceback when the client closes.
        gather = partial(self._client.gather, future, errors="skip", asynchronous=True)
        try:
            fetched: tuple[CellResult, Files] | None = self._client.sync(gather, callback_timeout=_FETCH)
        except TimeoutError:
            return None
        except Exception as error:  # noqa: BLE001 - its kind depends on how the connection ends
            raise WorkerLostError(
                f"the result of {cell} did not come from {self._address}: {type(error).__name__}: {error}"
            ) from None
        return fetched

    def _failure(self, future: Any, cell: Cell) -> Exception:
        """Return the error that explains why a run has no result."""
        if future.status != "error":
            return WorkerLostError(f"the Dask scheduler at {self._address} has dropped the run of {cell}")
        error = future.exception()
        if type(error).__name__ == "KilledWorker":
            return WorkerLostError(f"workers of {self._address} died repeatedly while running {cell}; out of memory?")
        if isinstance(error, ImportError):
            return ExecutorError(f"a worker of {self._address} has no compatible Stowplan: {error}")
        if isinstance(error, Exception) and not isinstance(error, OSError | MemoryError):
            return error.with_traceback(future.traceback())
        return ExecutorError(f"a worker of {self._address} could not run {cell}: {type(error).__name__}: {error}")

    def _look(self) -> int:
        """Return how many runs the cluster has room for, and report the workers that are gone.

        Raise WorkerLostError when the last one is gone, and ExecutorError when there never was one.
        """
        now = monotonic()
        if self._workers and now - self._looked < _LOOK:
            return self._room
        self._looked = now
        try:
            threads: Mapping[str, int] = self._client.nthreads()
            busy: Mapping[str, Sequence[Any]] = self._client.processing()
        except Exception as error:  # noqa: BLE001 - its kind depends on how the connection ends
            raise WorkerLostError(f"the Dask scheduler at {self._address} is gone: {type(error).__name__}") from None
        for worker in sorted(set(self._workers) - set(threads)):
            runs = ", ".join(str(cell) for cell in self._cells(self._workers[worker]))
            again = f"; {runs} begins again elsewhere" if runs and threads else ""
            self._listener.note(f"Dask worker {worker} is gone{again}")
        self._workers = {worker: busy.get(worker, ()) for worker in threads}
        self._need_workers(now)
        self._room = sum(threads.values()) + len(threads)
        return self._room

    def _cells(self, keys: Sequence[Any]) -> list[Cell]:
        wanted = {str(key) for key in keys}
        return [cell for future, cell in self._futures.items() if str(future.key) in wanted]

    def _need_workers(self, now: float) -> None:
        if self._workers:
            self._alone_since, self._had_workers = None, True
        elif self._alone_since is None:
            self._alone_since = now
        elif now - self._alone_since > _PATIENCE:
            if not self._had_workers:
                raise ExecutorError(f"the Dask cluster at {self._address} has no workers")
            begun = ", ".join(str(cell) for cell in self._futures.values())
            raise WorkerLostError(f"the Dask cluster at {self._address} has no worker left for {begun}")


def _kept(files: Files, folder: str, result: CellResult) -> CellResult:
    """Write the files of a run."""
    try:
        FolderSink(folder, is_part=True).close()
        # The summary comes last, because it marks the run as complete.
        for name in sorted(files, key=lambda name: (name == SUMMARY_FILE, name)):
            write_result(Path(folder, name), zlib.decompress(files[name]))
    except InputError as error:
        return CellResult(FAILED, str(error))
    except OSError as error:
        return CellResult(FAILED, f"{folder}: cannot be written: {error.strerror}")
    return result


# ---- on the worker ---------------------------------------------------------------------------------------------------


def run_remotely(message: bytes, version: str, token: str) -> tuple[CellResult, Files]:
    """Run a cell in a temporary folder. Raise ImportError if the worker has another version of Stowplan."""
    if version != __version__:
        raise ImportError(f"it has version {__version__}, {version} is needed")
    loaded = pickle.loads(zlib.decompress(message))  # noqa: S301 - whoever may submit tasks may run any code anyhow
    with TemporaryDirectory(prefix="stowplan-") as scratch:
        folder = str(Path(scratch, "run"))
        try:
            result = run_cell(loaded, folder, stop=_Wanted(token).is_over)
        except Exception as error:  # noqa: BLE001 - the client raises it
            raise sendable(error) from None
        return result, _packed(Path(folder))


def _packed(folder: Path) -> Files:
    paths = sorted(path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder).as_posix(): zlib.compress(path.read_bytes(), 1) for path in paths}


class _Wanted:
    """This class polls the Dask scheduler to learn whether the run was cancelled."""

    def __init__(self, token: str) -> None:
        self._token = token
        self._asked = monotonic()
        self._over = False

    def is_over(self) -> bool:
        now = monotonic()
        if not self._over and now - self._asked >= _ASK:
            self._asked = now
            distributed = import_module("distributed")
            self._over = bool(distributed.Event(self._token).is_set())
        return self._over
