"""Show progress on standard error: a bar in a terminal, or occasional lines in a log."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from threading import Event
from time import monotonic
from typing import TYPE_CHECKING, Final

import click

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.questions.runs.executors.forking import HarmlessThread

if TYPE_CHECKING:
    from rich.progress import Progress

    from stowplan_autoscaling.questions.runs.executors.cell import Cell

Report = Callable[[str, int, int], None]
"""Told what is being done, how much of it is done and how much there is in all (0: not known)."""

_SILENCE: Final = 15.0
_REDRAW: Final = 0.1
_TICK: Final = 1.0
_STALLED: Final = 90.0
_CATCHING_UP: Final = 1.0
"""Within so many seconds of a step's first report, the runs that began before the step have said how far they are."""
_WARMING_UP: Final = 3.0
"""The pace of runs gives no estimate until it has been watched for so many seconds, because they begin slowly."""
_SETTLED: Final = 30.0
"""After so many seconds, the pace of a step is known well enough to advise on it."""
_LONG: Final = 300.0
"""With more seconds left, the ways to shorten a step are named."""

FASTER_READING: Final = "use a shorter --history, or record once with `stowplan snapshot --history` and use --snapshot"
FASTER_REPLAY: Final = "use a shorter --history, more cores, or a Dask cluster with --executor"
FASTER_SIMULATION: Final = "use a shorter --duration, fewer --seeds, more cores, or a Dask cluster with --executor"


def say(text: str, *, quiet: bool) -> None:
    """Print a line of progress or a warning on standard error."""
    if not quiet:
        click.echo(one_line(f"stowplan: {text}"), err=True)


@contextmanager
def progress(
    *, quiet: bool, runs: int = 0, left: Callable[[], float] = lambda: math.inf, faster: str = ""
) -> Iterator[Display]:
    """Yield the display of a command.

    A command without steps gives the number of its `runs`. `left` returns the seconds of a budget that remain.
    `faster` says how to shorten a long step.
    """
    if quiet or not sys.stderr.isatty():
        display = Display(None, runs, left, quiet=quiet, faster=faster)
        with _repeating(display.tick, _TICK):
            yield display
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    columns = (TextColumn("{task.description}", markup=False), BarColumn(), TextColumn("{task.fields[text]}"))
    # Beside rich's own thread, no worker would be forked.
    with Progress(*columns, console=Console(stderr=True), transient=True, auto_refresh=False) as bar:
        bar.add_task("preparing", total=None, text="")
        display = Display(bar, runs, left, quiet=False, faster=faster)
        with _repeating(display.tick, _TICK), _repeating(bar.refresh, _REDRAW):
            yield display


@contextmanager
def _repeating(update: Callable[[], None], period: float) -> Iterator[None]:
    """Keep a display up to date from another thread, since a slow query or a long computation reports nothing."""
    ended = Event()

    def tick() -> None:
        with suppress(OSError):
            while not ended.wait(period):
                update()

    thread = HarmlessThread(target=tick, name="progress", daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


class Display:
    """A Display is a `Report` for reading, and the listener of the runs of a comparison, a search or a drill."""

    def __init__(
        self, bar: Progress | None, runs: int, left: Callable[[], float], *, quiet: bool, faster: str = ""
    ) -> None:
        self._bar = bar
        self._faster = "" if quiet else faster
        self._status = "comparing" if runs else "loading"
        self._share = 0.0
        self._count: tuple[str, int, int] | None = None
        self._reused = 0
        self._under_way: tuple[float, float] | None = None
        """The time and the share at which a run first reported. Start-up and head starts say nothing of the pace."""
        self._first_report = 0.0
        self._left = left
        self._quiet = quiet
        self._runs = runs
        self._has_steps = not runs
        self._title = "comparing"
        self._shares: dict[Cell, float] = {}
        self._began = self._logged = self._last_progress = monotonic()
        self._drawn = 0.0
        self.seeds: Sequence[int] = ()
        """The seeds that a comparison may run, if it adds them as it needs them."""
        self.pace = 0.0
        """The latest step would take so many seconds in all, judged by how far it got. It is 0 if unknown."""

    def __call__(self, what: str, done: int, total: int) -> None:
        """Show a count. A log gets it after each 15 seconds of silence."""
        if self._count is not None:
            last_what, last_done, last_total = self._count
            if total != last_total or done < last_done or (not total and what != last_what):
                self._began = monotonic()
        self._count = what, done, total
        self._status = f"{what} ({done} of {total} done)" if total else what
        self._share = done / total if total else 0.0
        self.tick()

    def tick(self) -> None:
        """Show the time that the current step has left, or has taken if that is all that is known."""
        left, watched = self._estimate()
        timing = self._timing(left)
        if (count := self._count) is not None:
            self._draw(*count, timing)
        elif not 0 < self._share < 1:
            self._draw(self._with_budget(self._status), 0, 0, timing)
        if monotonic() - self._logged >= _SILENCE:
            self.log(f"{self._status}, {timing}")
        if self._faster and left > _LONG and watched >= _SETTLED:
            advice, self._faster = self._faster, ""
            self.note(f"this step needs about {seconds(round(left))} more; to shorten it, {advice}")

    def _estimate(self) -> tuple[float, float]:
        """Return the seconds that the current step has left, or 0 if unknown, and for how long its pace was watched."""
        since, first_share = self._under_way or (self._began, 0.0)
        watched, gained = monotonic() - since, self._share - first_share
        # A run reports nothing while its transition is priced, and the estimate would only grow.
        is_stalled = self._count is None and monotonic() - self._last_progress > _STALLED
        is_warming_up = self._under_way is not None and watched < _WARMING_UP
        if is_stalled or is_warming_up or gained <= 0:
            return 0.0, watched
        return watched / gained * (1 - self._share), watched

    def _timing(self, left: float) -> str:
        if left >= 1:
            return f"about {seconds(round(left))} left"
        return f"{seconds(round(monotonic() - self._began))} so far"

    def step(self, text: str, runs: int) -> None:
        """Announce a step and the number of its runs."""
        self._title, self._runs, self._began, self._shares = text, runs, monotonic(), {}
        self._status, self._share, self._count, self._under_way = text, 0.0, None, None
        self._reused = 0
        if runs:
            text += " (1 run)" if runs == 1 else f" ({runs} runs)"
        self._draw(self._with_budget(text), 0, 0, "")
        self.log(self._with_budget(text))

    def progress(self, cell: Cell, share: float) -> None:
        """Show how far a run has got. Without steps, a log gets a line for each run that finishes."""
        has_ended = share >= 1 > self._shares.get(cell, 0)
        is_among_first = not self._shares or monotonic() - self._began < _REDRAW
        if has_ended and is_among_first and not self._has_steps:
            # Reused runs are reported first, all at once. They took no time, so they say nothing about the pace.
            self._reused, self._began = self._reused + 1, monotonic()
        if share > self._shares.get(cell, 0):
            self._last_progress = monotonic()
        self._shares[cell] = min(share, 1.0)
        self._runs = max(self._runs, len(self._shares))
        count = f"{sum(each >= 1 for each in self._shares.values())} of {self._runs}"
        self._share = (sum(self._shares.values()) - self._reused) / max(self._runs - self._reused, 1)
        self._status = f"{self._title} ({count} runs done)"
        if self._under_way is None and share < 1:
            self._first_report = monotonic()
            self._under_way = self._first_report, self._share
        elif self._under_way is not None and monotonic() - self._first_report < _CATCHING_UP:
            self._under_way = monotonic(), self._share
        if self._share >= 1:
            self._status = f"{self._title}: evaluating the runs"
        self._advance(self._title, self._share, f"{count} runs")
        if has_ended and cell.seed in self.seeds and self._title == "comparing":
            self.log(f"{cell.candidate}: finished seed {cell.seed}")
        elif has_ended and not self._has_steps and self._title == "comparing":
            self.log(f"{cell}: finished, {count}")

    def simulated(self, name: str, duration: float, reached: float) -> None:
        """Show the virtual seconds that a single run has reached, and its speed."""
        now = monotonic()
        self._status, self._share, self._last_progress = name, reached / duration, now
        if self._bar is not None and (now - self._drawn >= _REDRAW or reached >= duration):
            self._drawn = now
            speed = reached / max(now - self._began, _REDRAW)
            self._advance(name, reached / duration, f"{seconds(reached)} of {seconds(duration)}  {speed:,.0f}x")

    def note(self, text: str) -> None:
        """Print a note above the bar. Those of a comparison report faults, so quiet mode keeps them."""
        if self._bar is None:
            say(text, quiet=self._quiet and self._has_steps)
        else:
            self._bar.console.print(one_line(f"stowplan: {text}"), markup=False, highlight=False, emoji=False)

    def show(self, text: str) -> None:
        """Print lines above the bar as they are. The caller has escaped what they quote."""
        if self._bar is None:
            click.echo(text, err=True)
        else:
            self._bar.console.print(text, markup=False, highlight=False, emoji=False, soft_wrap=True)

    def _advance(self, title: str, share: float, text: str) -> None:
        elapsed = monotonic() - self._began
        self.pace = elapsed / share if share > 0 else 0.0
        left, _ = self._estimate()
        if left >= 1:
            text += f"  ETA {seconds(round(left))}"
        self._draw(self._with_budget(title), share, 1, text)

    def _with_budget(self, text: str) -> str:
        left = self._left()
        return f"{text}, at most {seconds(max(round(left), 0))} left" if math.isfinite(left) else text

    def _draw(self, title: str, done: float, total: float, text: str) -> None:
        if self._bar is not None:
            (task,) = self._bar.task_ids
            self._bar.update(task, description=one_line(title), completed=done, total=total or None, text=text)

    def log(self, text: str) -> None:
        """Print a line of progress in a log. A terminal has only the bar, which goes away."""
        if self._bar is None:
            self._logged = monotonic()
            say(text, quiet=self._quiet)
