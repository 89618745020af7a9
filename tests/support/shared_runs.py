"""Simulations that several tests need, such as the unchanged example, run once for all tests marked `shares_runs`."""

import shutil
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from stowplan_autoscaling.questions.runs.executors.cell import COMPLETE, CellResult, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Done


def sharing(run, store):
    """Return an executor's `run` that keeps each finished run in `store`, and copies it when it is asked for again.

    A run is the same if its input's digest and its seed are, which is also when a results folder reuses one.
    """

    def run_or_copy(executor, cells, load, root, **options):
        for cell in cells:
            stored = store / load(cell).digest / cell.folder
            if stored.exists():
                shutil.rmtree(folder_of(cell, root), ignore_errors=True)
                shutil.copytree(stored, folder_of(cell, root))
                yield Done(cell, CellResult(COMPLETE))
                continue
            for done in run(executor, [cell], load, root, **options):
                if done.result.state == COMPLETE:
                    _keep(folder_of(cell, root), stored)
                yield done

    return run_or_copy


def _keep(folder, stored):
    """Store a run in one step, because other processes read the store, and one of them may have been faster."""
    stored.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=stored.parent) as staging, suppress(OSError):
        shutil.copytree(folder, Path(staging, "run")).rename(stored)
