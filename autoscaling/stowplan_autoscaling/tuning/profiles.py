"""Credit a scheduler profile with what it saves after releases, and not with the restart that moves pods to it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from stowplan_autoscaling.diff.scheduling import scheduling_change
from stowplan_autoscaling.experiment.release_runs import Rehearser, Replay, needs_rehearsal

from .trials import Run, Trials


class Credit(NamedTuple):
    """What a change saves during the searched history, and what speaks against it."""

    saving: float
    objection: str = ""


def credit_of(before: Run, after: Run, trials: Trials, stop: Callable[[], bool]) -> Credit | None:
    """Return the credit of the change between two runs, or None if `stop` cut its rehearsal short."""
    replayed = before.searched.cost - after.searched.cost
    old, new = (Replay(run.loaded, run.folder, run.measures) for run in (before, after))
    change = scheduling_change(before.loaded, after.loaded)
    if change is None or not needs_rehearsal(change, old, new):
        return Credit(replayed)
    root = str(Path(trials.source).parent)
    rehearser = Rehearser(root=root, executor=trials.executor, stop=stop, progress=trials.progress)
    rehearsal = rehearser.rehearse(change, [(old, new)])
    if rehearsal is None:
        return None
    if harm := next(rehearsal.harms(), None):
        return Credit(0.0, harm.message)
    if rehearsal.effect.obstacle:
        return Credit(0.0, "its saving is not known, because the rollouts could not be rehearsed")
    credited = rehearsal.credited(
        after.measures, before.measures, after.loaded.spec.duration / 1e9, replay_saves=replayed > 0
    )
    return Credit(before.measures.values["cost"] - credited.values["cost"])
