"""This module is the entry point of the process of one run.

    # A child reads the request on stdin, and writes the outcome to stdout.
    python -m stowplan_operator.handlers.simulations.runner --parent PID --folder DIR
    # A Job sends the outcome to the request's callback.
    python -m stowplan_operator.handlers.simulations.runner --request FILE

Without --folder it works in a new directory under TMPDIR. It limits its own time and memory before it reads the
Simulation.
"""

from __future__ import annotations

import argparse
import contextlib
import resource
import signal
import sys
import time
import urllib.request
from collections.abc import Callable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from stowplan_operator.garbage import relax_collector
from stowplan_operator.tether import tether_to

from .messages import PROGRESS, RUN_FAILED, Outcome, Request, RunError, decode_request, out_of_memory, out_of_time
from .progress import Tracker

_SEND_ATTEMPTS: Final = 5
_NO_MEMORY: Final = ("failed to map segment", "can't start new thread", "Cannot allocate memory")
"""These texts show a memory limit in errors other than MemoryError."""


class _OutOfTime(BaseException):
    """The time limit was reached. This is not an Exception, so that no `except Exception` on the way catches it."""


def _on_alarm(*_: object) -> None:
    raise _OutOfTime


def run_limited(request: Request, folder: Path | None, tell: Callable[[str], None]) -> Outcome:
    """Run the request within its time and memory limits, and return its outcome, also if it is refused or fails."""
    _, ceiling = resource.getrlimit(resource.RLIMIT_DATA)
    signal.signal(signal.SIGALRM, _on_alarm)
    with TemporaryDirectory(prefix="stowplan-") as temporary:
        try:
            try:
                signal.setitimer(signal.ITIMER_REAL, request.seconds)
                resource.setrlimit(resource.RLIMIT_DATA, (request.memory, ceiling))
                from .running import run_request

                relax_collector()
                return run_request(request, Path(folder or temporary, "simulation"), Tracker(tell))
            finally:
                resource.setrlimit(resource.RLIMIT_DATA, (ceiling, ceiling))
                signal.setitimer(signal.ITIMER_REAL, 0)
        except RunError as error:
            return error.outcome
        except _OutOfTime:
            return out_of_time(request.seconds).outcome
        except Exception as error:
            # Python raises SystemError if it has no memory left to pass a MemoryError on.
            if isinstance(error, MemoryError | SystemError) or any(text in str(error) for text in _NO_MEMORY):
                return out_of_memory(request.memory).outcome
            from stowplan_scheduler.framework.blame import plugin_error

            if of_plugin := plugin_error(error):
                return RunError(RUN_FAILED, str(of_plugin)).outcome
            raise


def _put(url: str, body: bytes, timeout: float) -> None:
    """Send something to the operator's pod, bypassing any proxy. Raises OSError."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.open(urllib.request.Request(url, body, method="PUT"), timeout=timeout).close()  # noqa: S310 - ours


def _send_progress(callback: str, line: str) -> None:
    with contextlib.suppress(OSError):
        _put(f"{callback}/{PROGRESS}", line.encode(), timeout=2)


def _write_progress(folder: Path | None, line: str) -> None:
    if folder is not None:
        with contextlib.suppress(OSError):
            (folder / PROGRESS).write_text(line, encoding="utf-8")


def _send(url: str, body: bytes) -> None:
    """Send the outcome, with retries. Raises OSError."""
    for attempt in range(1, _SEND_ATTEMPTS + 1):
        try:
            _put(url, body, timeout=30)
        except OSError:
            if attempt == _SEND_ATTEMPTS:
                raise
            time.sleep(attempt)
        else:
            return


def main() -> None:
    """Run one request. Exit code 0 means that the outcome was delivered, whatever it says."""
    parser = argparse.ArgumentParser(prog="python -m stowplan_operator.handlers.simulations.runner")
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--parent", type=int)
    source.add_argument("--request", type=Path)
    parser.add_argument("--folder", type=Path)
    arguments = parser.parse_args()
    # SIGTERM must exit through the `finally` clauses, which cancel runs on a Dask cluster.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    if arguments.request is not None:
        request = decode_request(arguments.request.read_bytes())
        outcome = run_limited(request, arguments.folder, partial(_send_progress, request.callback))
        _send(request.callback, msgspec.msgpack.encode(outcome))
        return
    tether_to(arguments.parent)
    # Schedulers may share the pod: the OOM killer must take this process first.
    with contextlib.suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    request = decode_request(sys.stdin.buffer.read())
    with contextlib.redirect_stdout(sys.stderr):
        outcome = run_limited(request, arguments.folder, partial(_write_progress, arguments.folder))
    sys.stdout.buffer.write(msgspec.msgpack.encode(outcome))


if __name__ == "__main__":
    main()
