"""Keep the child processes of runs below the container's memory limit.

With cgroup v2, the kubelet has the kernel kill a whole container when one of its processes runs out of memory.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from stowplan_autoscaling.base.free_memory import free_in_cgroups
from stowplan_operator.handlers.simulations.runner.messages import LIMIT_EXCEEDED, RunError

from .settings import MIN_MEMORY

_HEADROOM: Final = 192 << 20
"""This stays free for code in the page cache, and for the operator and its workers to grow."""


class ChildMemory:
    """The memory that the container can spare, shared out among the runs in progress."""

    def __init__(self) -> None:
        self._free: int | None = None
        self._reserved = 0
        self._released = asyncio.Event()

    @asynccontextmanager
    async def reserved(self, wanted: int) -> AsyncIterator[int]:
        """Yield a run's limit: what it wants, or all that the container can spare. Raises RunError if that is too low.

        A run waits for the memory of other runs, because LimitExceeded is final and must not depend on them.
        """
        while self._reserved and self._available(wanted) < wanted:
            self._released.clear()
            await self._released.wait()
        if not self._reserved:
            # A running child would count twice: with its usage and with its reservation.
            self._free = free_in_cgroups()
        granted = self._available(wanted)
        if granted < MIN_MEMORY:
            raise RunError(
                LIMIT_EXCEEDED,
                f"the operator's container can spare {max(granted, 0) >> 20}Mi of memory, and a run needs at least "
                f"{MIN_MEMORY >> 20}Mi: raise the container's limit with the chart's operator.resources.limits.memory",
            )
        self._reserved += granted
        try:
            yield granted
        finally:
            self._reserved -= granted
            self._released.set()

    def _available(self, wanted: int) -> int:
        return wanted if self._free is None else min(wanted, self._free - _HEADROOM - self._reserved)
