"""An executor that runs simulations in the test's own process."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from pathlib import Path

from stowplan_autoscaling.experiment import (
    Cell,
    Done,
)
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.executors.executor import Listener, Load


class InProcess:
    """An executor without processes; counts what it runs. `before` is called with each cell before it runs."""

    def __init__(self, before: Callable[[Cell], None] | None = None) -> None:
        self.ran: list[str] = []
        self._before = before

    def run(
        self, cells: Sequence[Cell], load: Load, root: str, *, stop: Callable[[], bool], listener: Listener
    ) -> Generator[Done, None, None]:
        for cell in cells:
            if stop():
                return
            self.ran.append(str(cell))
            if self._before is not None:
                self._before(cell)
            yield Done(cell, run_cell(load(cell), str(Path(root, cell.folder)), stop=stop))
