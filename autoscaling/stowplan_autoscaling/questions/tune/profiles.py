"""Credit a scheduler profile with what it saves after releases, and not with the restart that moves pods to it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from stowplan_autoscaling.questions.diff.restarts import restarts_between
from stowplan_autoscaling.questions.diff.scheduling import scheduling_change
from stowplan_autoscaling.questions.judge.pricing.costing import Evidence, choose_cost
from stowplan_autoscaling.questions.plan.control_runs import ControlRunner
from stowplan_autoscaling.questions.plan.release_runs import Rehearser, Replay, needs_rehearsal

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
    control = old.measures
    needs_replay = rehearsal.moves_jobs or not change.is_whole_change
    if needs_replay and (restarts := restarts_between(before.loaded, after.loaded)):
        runner = ControlRunner(root=root, executor=trials.executor, stop=stop, progress=trials.progress)
        controls = runner.run(after.loaded.candidate, restarts, [(old, new)])
        if controls is None:
            return None
        control = controls.get(control.seed, control)
    hours = after.loaded.spec.duration / 3600e9
    evidence = Evidence(
        untouched=[old.measures],
        changed=[new.measures],
        control=[control],
        hours=hours,
        metric="cost",
        rehearsal=rehearsal,
    )
    costing = choose_cost(evidence)
    return Credit(costing.reference(old.measures).values["cost"] - costing.priced(new.measures).values["cost"])
