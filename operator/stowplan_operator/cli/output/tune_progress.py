"""This module shows a search's progress on standard error: a bar in a terminal, otherwise a line for each step."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING

from stowplan_autoscaling.one_line import one_line

from .progress import Report, progress, say

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment import Cell

_PARTS = 1000


@contextmanager
def tune_progress(left: Callable[[], float], *, quiet: bool) -> Iterator[_Steps]:
    """Yield the progress of a search. `left` returns the seconds of the budget that remain."""
    with progress(quiet=quiet) as bar:
        yield _Steps(left, bar, partial(say, quiet=quiet))


def _clock(seconds: float) -> str:
    return "{}:{:02d}".format(*divmod(max(round(seconds), 0), 60))


class _Steps:
    def __init__(self, left: Callable[[], float], bar: Report | None, note: Callable[[str], None]) -> None:
        self._left = left
        self._bar = bar
        self._note = note
        self._text = ""
        self._runs = 0
        self._began = 0.0
        self._shares: dict[int, float] = {}
        self.pace = 0.0
        """The latest step would take so many seconds in all, judged by how far it got. It is 0 if unknown."""

    def step(self, text: str, runs: int) -> None:
        """Announce a step and the number of its runs."""
        self._text = one_line(text) + f" ({runs} run{'s' * (runs > 1)})" * bool(runs)
        self._runs, self._began, self._shares = runs, monotonic(), {}
        if self._bar is not None:
            self._bar(self._line(), 0, 0)
        else:
            self.note(self._line())

    def progress(self, cell: Cell, share: float) -> None:
        """Show how far a run has got, and when the step will end."""
        self._shares[cell.number] = min(share, 1.0)
        done = sum(self._shares.values()) / self._runs
        self.pace = (monotonic() - self._began) / done if done > 0 else 0.0
        if self._bar is not None and self.pace:
            self._bar(f"{self._line()}, step ETA {_clock(self.pace * (1 - done))}", round(done * _PARTS), _PARTS)

    def note(self, text: str) -> None:
        """Print a warning."""
        self._note(text)

    def _line(self) -> str:
        left = self._left()
        return f"{self._text}, at most {_clock(left)} left" if math.isfinite(left) else self._text
