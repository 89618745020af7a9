"""Run the cells that a results folder lacks. Comparisons, tuning and drills all run their candidates this way."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Protocol, runtime_checkable

from stowplan_autoscaling.questions.runs.measuring import Measures, read_measures

from .cell import COMPLETE, FAILED, Cell, finished, folder_of, run_cell
from .executor import Done, Executor, Listener, Load


class RunFailedError(RuntimeError):
    """A run could not be finished. The message says why."""


@runtime_checkable
class Progress(Listener, Protocol):
    """A Progress is a Listener that is also told what the next runs are for."""

    def step(self, text: str, runs: int) -> None:
        """Announce a step and the number of its runs."""


class InProcess:
    """An executor that runs the cells one by one in this process, and so within its limits."""

    def run(
        self, cells: Sequence[Cell], load: Load, root: str, *, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        """Run the cells, as `Executor.run` describes."""
        for cell in cells:
            if stop():
                return
            progress = partial(listener.progress, cell)
            yield Done(cell, run_cell(load(cell), folder_of(cell, root), progress=progress, stop=stop))


@dataclass(slots=True)
class Runner:
    """The runs under the folder `root`. `found` collects the measures of the finished ones."""

    root: str
    load: Load
    stop: Callable[[], bool]
    found: dict[Cell, Measures] = field(default_factory=dict)

    def missing(self, cells: Sequence[Cell]) -> list[Cell]:
        """Return the cells that have to run, after adding those that are stored with the same input to `found`."""
        for cell in cells:
            folder = folder_of(cell, self.root)
            if cell not in self.found and Path(folder).exists() and (measures := finished(folder, self.load(cell))):
                self.found[cell] = measures
        return [cell for cell in cells if cell not in self.found]

    def run(self, cells: Sequence[Cell], executor: Executor, listener: Listener) -> Generator[Done, None, None]:
        """Yield each cell as it ends. Raises OSError, and what the executor raises."""
        with closing(executor.run(cells, self.load, self.root, stop=self.stop, listener=listener)) as done:
            for each in done:
                if each.result.state == COMPLETE:
                    self.found[each.cell] = self._measured(each.cell)
                    listener.progress(each.cell, 1.0)
                yield each

    def step(self, what: str, cells: Sequence[Cell], executor: Executor, progress: Progress) -> None:
        """Run the cells as one named step, unless it is time to stop. Raises RunFailedError at the first failure."""
        if not cells or self.stop():
            return
        progress.step(what, len(cells))
        with closing(self.run(cells, executor, progress)) as done:
            for cell, result in done:
                if result.state == FAILED or (result.state != COMPLETE and not self.stop()):
                    raise RunFailedError(f"{what}: {cell}: {result.message}")

    def _measured(self, cell: Cell) -> Measures:
        measures = read_measures(folder_of(cell, self.root))
        if measures is None:
            raise OSError(f"{folder_of(cell, self.root)}: its measures cannot be read")
        return measures
