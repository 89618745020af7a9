"""Run cells in processes of this machine."""

from __future__ import annotations

import os
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from copy import copy
from math import ceil
from typing import TYPE_CHECKING, Final, Self

from stowplan_autoscaling.base.free_memory import cpu_limit, free_memory
from stowplan_autoscaling.base.kernel import MINUTE

from .cell import Cell
from .executor import Done, Executor, Listener, Load
from .run_queue import RunQueue, runs_of
from .worker import Prepare

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_PROCESS_BYTES: Final = 150 << 20
_OBJECT_BYTES: Final = 40 << 10
_WORKLOAD_HOUR_BYTES: Final = 16 << 10
_EVENT_BYTES: Final = 4 << 10
"""What a worker holds for itself, for each object, for an hour of one workload's load, and for each recorded event."""


def usable_cores() -> int:
    """Cores that this process may use."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    limit = cpu_limit()
    return cores if limit is None else min(cores, ceil(limit))


def _run_bytes(loaded: LoadedSimulation) -> int:
    """Return a generous estimate of the memory of a process that runs a simulation."""
    workload_hours = len(loaded.loads) * loaded.spec.duration // (60 * MINUTE)
    return (
        _PROCESS_BYTES
        + _OBJECT_BYTES * len(loaded.objects)
        + _WORKLOAD_HOUR_BYTES * workload_hours
        + _EVENT_BYTES * len(loaded.timeline.changes)
    )


class LocalExecutor:
    """At most `jobs` runs at once. `prepare` is called once in each process before its first run.

    Without `jobs`, there is one for each core, as far as the free memory allows.
    """

    def __init__(self, jobs: int | None = None, prepare: Prepare | None = None) -> None:
        self.jobs = usable_cores() if jobs is None else jobs
        self._is_default = jobs is None
        self._prepare = prepare
        self.queue: RunQueue | None = None
        """The queue that the calls of `run` share. Without one, each call has its own."""

    @contextmanager
    def with_queue(self, root: str, typical: LoadedSimulation) -> Iterator[Self]:
        """Yield a copy that has a queue. See `queued`."""
        sharing = copy(self)
        sharing.queue = queue = RunQueue(self.jobs, self._prepare, root, _run_bytes(typical))
        queue.remove_leftovers()
        try:
            yield sharing
        finally:
            queue.close()
            queue.remove_leftovers()

    def jobs_for(self, loaded: LoadedSimulation) -> int:
        """Return how many runs of this size may start now."""
        if not self._is_default:
            return self.jobs
        free = free_memory() if self.queue is None else self.queue.memory()
        return self.jobs if free is None else max(1, min(self.jobs, free // _run_bytes(loaded)))

    def run(
        self, cells: Sequence[Cell], load: Load, root: str, *, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        """As Executor has it."""
        jobs, wanted = self.jobs, min(self.jobs, len(cells))
        if wanted > 1 and self._is_default and (jobs := self.jobs_for(load(cells[0]))) < wanted:
            listener.note(f"the free memory allows {jobs} of {wanted} runs at a time; --jobs overrides this")
        with nullcontext(self.queue) if self.queue else closing(RunQueue(jobs, self._prepare, root)) as queue:
            yield from queue.run(runs_of(cells, load, root), jobs, stop, listener)


def queued(executor: Executor, root: str, typical: LoadedSimulation) -> AbstractContextManager[Executor]:
    """Return a context in which all calls of a local executor share one queue. Its runs end with that context.

    `root` is a claimed results directory, and `typical` has the size of the expected runs.
    """
    if isinstance(executor, LocalExecutor) and executor.queue is None:
        return executor.with_queue(root, typical)
    return nullcontext(executor)


def queue_of(executor: Executor) -> RunQueue | None:
    """Return the queue of an executor that `queued` has given, or None if it runs only what is certain."""
    return executor.queue if isinstance(executor, LocalExecutor) else None
