"""This module runs a request in a child process, watches its disk usage, and backs up the child's own limits."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import secrets
import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterable
from hashlib import sha256
from pathlib import Path
from tempfile import gettempdir
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.results.locking import locked
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.handlers.simulations.runner.messages import (
    EXECUTOR_UNAVAILABLE,
    LIMIT_EXCEEDED,
    MAX_DISK_BYTES,
    PROGRESS,
    RUN_FAILED,
    Outcome,
    Request,
    RunError,
    encode_request,
    out_of_memory,
    out_of_time,
)

log = logging.getLogger("stowplan.operator.simulations")

MODULE: Final = "stowplan_operator.handlers.simulations.runner"
ONE_THREAD: Final = {"OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1"}
"""numpy's BLAS library reserves memory for each thread, which would count against the limit."""

_PREFIX: Final = "stowplan-run-"
_GRACE: Final = 30.0
"""The interpreter gets this many seconds beyond the time limit to start and to exit."""
_LOOK: Final = 1.0
_STOP: Final = 3.0
_OUT_OF_MEMORY: Final = (-signal.SIGKILL, -signal.SIGABRT, -signal.SIGSEGV)
"""A process ends with these codes when it is OOM-killed, or when native code cannot allocate memory."""


def _folder_of(key: str) -> Path:
    return Path(gettempdir(), _PREFIX + sha256(key.encode()).hexdigest()[:24])


def remove_abandoned_runs(wanted: Iterable[str] = ()) -> None:
    """Remove the directories that an earlier process left, except for these keys. Those in use are locked."""
    kept = {_folder_of(key) for key in wanted}
    with contextlib.suppress(OSError):
        for folder in set(Path(gettempdir()).glob(f"{_PREFIX}*")) - kept:
            with contextlib.suppress(InputError), locked(folder):
                shutil.rmtree(folder, ignore_errors=True)


async def run_child(
    request: Request,
    max_disk: int = MAX_DISK_BYTES,
    *,
    key: str = "",
    tell: Callable[[str], None] = lambda _: None,
    keeps_files: Callable[[], bool] = lambda: False,
) -> Outcome:
    """Run a request in a child process, which is always ended. `tell` gets its progress. Raises RunError.

    Its files are removed unless `keeps_files` says otherwise at the end. A later call with the same `key` resumes them.
    """
    folder = _folder_of(key or secrets.token_hex())
    try:
        folder.mkdir(mode=0o700, exist_ok=True)
        # Its name can be foreseen, and outside a pod other users may share the temporary directory.
        if folder.is_symlink() or folder.stat().st_uid != os.geteuid():
            raise RunError(EXECUTOR_UNAVAILABLE, f"{folder}: is not the operator's own directory")
        with locked(folder):
            try:
                return await _run(request, str(folder), max_disk, tell)
            finally:
                if not keeps_files():
                    shutil.rmtree(folder, ignore_errors=True)
    except InputError as error:
        raise RunError(EXECUTOR_UNAVAILABLE, str(error)) from None
    except OSError as error:
        raise RunError(EXECUTOR_UNAVAILABLE, f"no process could be started: {error.strerror or error}") from None


async def _run(request: Request, folder: str, max_disk: int, tell: Callable[[str], None]) -> Outcome:
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", MODULE, "--parent", str(os.getpid()), "--folder", folder),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env={**os.environ, **ONE_THREAD, "TMPDIR": folder},
    )
    talking = asyncio.create_task(process.communicate(encode_request(request)))
    deadline = time.monotonic() + request.seconds + _GRACE
    try:
        while not (await asyncio.wait({talking}, timeout=_LOOK))[0]:
            if time.monotonic() > deadline:
                raise out_of_time(request.seconds)
            if line := _progress(folder):
                tell(line)
            # The kubelet evicts a pod whose emptyDir is over its limit, with the schedulers in it.
            if await asyncio.to_thread(_size, folder) > max_disk:
                advice = "raise the chart's simulations.maxDisk, simulate less, or lengthen spec.sampling.period"
                raise RunError(LIMIT_EXCEEDED, f"it wrote more than {max_disk >> 20}Mi of results: {advice}")
    finally:
        for stop in (process.terminate, process.kill):
            if not talking.done():
                with contextlib.suppress(ProcessLookupError):
                    stop()
                await asyncio.wait({talking}, timeout=_STOP)
    answer, errors = talking.result()
    with contextlib.suppress(msgspec.DecodeError):
        return msgspec.msgpack.decode(answer, type=Outcome)
    log.warning("a simulation crashed", extra={"code": process.returncode, "stderr": errors[-4000:].decode("latin-1")})
    if process.returncode in _OUT_OF_MEMORY or b"MemoryError" in errors:
        raise out_of_memory(request.memory)
    message = f"its process ended with code {process.returncode}; the operator's log has the details"
    if b"Traceback (most recent call last)" in errors:
        message += ". This is a bug in Stowplan, and no verdict"
    raise RunError(RUN_FAILED, message)


def _progress(folder: str) -> str:
    try:
        return Path(folder, PROGRESS).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def _size(folder: str) -> int:
    total = 0
    for directory, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(OSError):
                total += Path(directory, name).stat().st_size
    return total
