"""Follow the runs of one request: report how far they are, and free the memory of each one that ends."""

from __future__ import annotations

import gc
import math
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.executors.cell import Cell

PERIOD_SECONDS: Final = 10.0
"""The least time between two reports, because each one becomes a status update."""


class Tracker:
    """A listener that passes lines such as "proposed: zone, 1/3 runs, 45%" to `tell`."""

    def __init__(self, tell: Callable[[str], None], clock: Callable[[], float] = time.monotonic) -> None:
        self._tell = tell
        self._clock = clock
        self._told_at = -math.inf
        self._step = ""
        self._runs = 0
        self._shares: dict[Cell, float] = {}

    def step(self, text: str, runs: int) -> None:
        """Begin a step with this many runs."""
        self._step, self._runs, self._shares = text, runs, {}
        gc.collect()
        self._report()

    def progress(self, cell: Cell, share: float) -> None:
        """Record the share of a run that is done."""
        self._shares[cell] = min(max(share, 0.0), 1.0)
        if share == 1:
            # A simulated cluster is full of reference cycles, and the relaxed collector would let many pile up.
            gc.collect()
        self._report()

    def note(self, text: str) -> None:
        """Ignore a note of the executor."""

    def _report(self) -> None:
        now = self._clock()
        if not self._runs:
            # Such steps are few, and nothing else would be reported until they end.
            self._tell(self._step)
        elif now - self._told_at >= PERIOD_SECONDS:
            self._told_at = now
            finished = sum(share == 1 for share in self._shares.values())
            self._tell(f"{self._step}, {finished}/{self._runs} runs, {sum(self._shares.values()) / self._runs:.0%}")
