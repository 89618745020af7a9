"""Run a few queries at a time."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Final, TypeVar

AT_ONCE: Final = 3
"""Prometheus runs 20 queries at a time by default, and needs most of them for rules and dashboards."""

_Result = TypeVar("_Result")


@contextmanager
def overlapping(calls: Iterable[Callable[[], _Result]]) -> Iterator[Iterator[_Result]]:
    """Yield the results of the calls in their order. No further call begins once the block is left.

    The threads are daemons, unlike those of a ThreadPoolExecutor, so Ctrl-C does not wait for a slow server.
    """
    jobs = [(call, Future[_Result]()) for call in calls]
    waiting = iter(jobs)

    def work() -> None:
        for call, future in waiting:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(call())
                except BaseException as error:  # noqa: BLE001 - the caller's thread raises it
                    future.set_exception(error)
                    return

    for _ in range(AT_ONCE):
        threading.Thread(target=work, daemon=True).start()
    try:
        yield (future.result() for _, future in jobs)
    finally:
        for _, future in jobs:
            future.cancel()
