"""Price quick advice: by its requests where they set a price, or else by one whole run of a small cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.queries.amounts import PODS
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.gaps import NODES, applies
from stowplan_autoscaling.questions.answer.parts import MONTHLY
from stowplan_autoscaling.questions.judge.confidence.coverage import common_gaps
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.tune.checks import Compared, Harm
from stowplan_autoscaling.questions.tune.cluster import has_autoscaler, unknown_autoscaler
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_autoscaling.questions.tune.subjects import doubt_about_nodes
from stowplan_autoscaling.questions.tune.trials import Run, Trial, Trials
from stowplan_autoscaling.questions.tune.validation import SAME_COST

from .effects import Effect, changes_in, cluster_with
from .estimate import saving_by_requests

MOST_PODS: Final = 330
"""A cluster with more pods than this, on average, takes too long to run for a quick answer."""
_LONGEST_RUN: Final = 7200


class Saving(NamedTuple):
    """What advice saves in an hour, and as a share of the cost. Without a figure, `hourly` is None.

    `run_seconds` is the length of the runs that measured it, or 0 if the requests set the price. `doubt` says why no
    run could give a figure, and `harms` are what got worse in the run.
    """

    hourly: float | None = None
    share: float = 0.0
    run_seconds: float = 0.0
    doubt: str = ""
    harms: Sequence[Harm] = ()


def saving_of(
    trials: Trials, plan: Plan, cluster: RecordedCluster, effects: Mapping[str, Effect], rules: Rules, budget: Budget
) -> Saving:
    """Return the saving of checked advice. Raises RunFailedError, InputError, and what the executor raises."""
    today = trials.today
    if not has_autoscaler(today):
        return Saving(doubt=unknown_autoscaler(today))
    if gap := next((gap for gap in common_gaps(today) if applies(gap, NODES)), None):
        return Saving(doubt=gap.reason)
    changed = {name: effect for name, effect in effects.items() if effect.is_change}
    if not changed:
        return Saving()
    before = cluster_with(cluster, (effect.undone() for effect in effects.values()))
    hourly = saving_by_requests(before, cluster_with(before, changed.values()), changed)
    if hourly is not None:
        return Saving(hourly, hourly / cluster.hourly if cluster.hourly else 0.0)
    if sum(requested.mean[PODS] for requested in cluster.requested.values()) > MOST_PODS:
        return Saving()
    seconds = _LONGEST_RUN if today.spec.duration / 1e9 > _LONGEST_RUN else None
    sides = [Trial((), seconds), Trial(changes_in(changed), seconds)]
    old, new = trials.run("pricing the advice", sides, budget.stop())
    return Saving() if old is None or new is None else _measured(old, new, plan, rules)


def _measured(old: Run, new: Run, plan: Plan, rules: Rules) -> Saving:
    found = Compared(replace(plan, rehearses=False), [old], [new], rules).harms()
    if harms := [harm for harm in found if not harm.is_undecided]:
        harmed = f" for {harms[0].workload}" if harms[0].workload else ""
        return Saving(doubt=f"one run of the advice showed harm{harmed} ({harms[0].text})", harms=harms)
    # Where settings were edited during the history, a run with today's is not meant to match the recording.
    if not old.loaded.timeline.edits and (doubt := doubt_about_nodes(old, old)):
        return Saving(doubt=doubt)
    before, after = (run.measures.values.get(MONTHLY, 0.0) for run in (old, new))
    if not before:
        return Saving(doubt="the nodes have no prices")
    share, length = 1 - after / before, old.loaded.spec.duration / 1e9
    if abs(share) <= SAME_COST:
        return Saving(0.0, 0.0, length)
    return Saving((before - after) / HOURS_PER_MONTH, share, length)
