"""Find the answer about a change that needs no replay of the whole cluster, and estimate how long that replay takes."""

from __future__ import annotations

from collections.abc import Collection
from math import ceil
from typing import Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.edits.origins import rollouts_of
from stowplan_autoscaling.experiment import ComparisonReport, Executor, LocalExecutor, Plan
from stowplan_autoscaling.experiment.aggregation.recorded_peaks import rebuilt_at_recorded_peaks
from stowplan_autoscaling.experiment.aggregation.reviewing import review_of, without_runs
from stowplan_autoscaling.experiment.confidence.coverage import changes_of
from stowplan_autoscaling.experiment.executors.runner import Progress
from stowplan_autoscaling.experiment.small_run.running import NeedsWholeClusterError
from stowplan_autoscaling.loading.pools.group_objects import added_groups, group_names
from stowplan_autoscaling.results.review import Review
from stowplan_autoscaling.results.undo import read_undo

from .question import Question
from .quick import Gate, small_answer

# A run needs this many CPU-seconds for each simulated hour, on the faster machine of docs/contributing/benchmarks.md.
_SECONDS_PER_HOUR: Final = 0.5
_SECONDS_PER_POD_HOUR: Final = 0.003


class FirstAnswer(NamedTuple):
    """What is known before the replay. `why_whole` says why that is not enough, and is empty if it is."""

    report: ComparisonReport | None
    why_whole: str = ""


def first_answer(
    question: Question, plan: Plan, results: str, executor: Executor, progress: Progress,
    namespaces: Collection[str], *, is_shown: bool,
) -> FirstAnswer:  # fmt: skip
    """Return the answer of the static checks, the rebuilt cluster or the small run, whichever has one first.

    Unless the answer `is_shown`, no time goes into a small run that cannot be enough.
    """
    harm = _proven_harm(question, plan, progress)
    if harm is not None and not (question.quick and harm.why_whole):
        return harm
    try:
        needs_price = harm is not None or not is_shown
        return FirstAnswer(
            small_answer(question, plan, results, executor, progress, namespaces, needs_price=needs_price)
        )
    except NeedsWholeClusterError as error:
        return FirstAnswer(error.about_harm if harm is None else harm.report, str(error))


def _proven_harm(question: Question, plan: Plan, progress: Progress) -> FirstAnswer | None:
    """Return the answer about a single change if it fails a static check, or fails on the rebuilt cluster."""
    if len(plan.loaded) != 2 or question.drills is not None:
        return None
    progress.step("checking the change", 0)
    changed = changes_of(plan)
    if (review := review_of(plan, changed)) is None:
        return None
    ((name, changes),) = changed.items()
    gate = Gate(question.fail_on, question.cost_limit)
    if review.findings:
        report = _answer_of(review, plan, name)
        is_enough = gate.fails(report) or not (gate.fail_on or gate.limit)
    elif (rebuilt := rebuilt_at_recorded_peaks(plan, name, changes)) and rebuilt.hanging:
        compared = (rebuilt.rebuilt,) if rebuilt.rebuilt else ()
        report = _answer_of(replace(review, findings=tuple(rebuilt.hanging), rebuilt=compared), plan, name)
        is_enough = gate.fails(report)
    else:
        return None
    return FirstAnswer(report, "" if is_enough else "the harm fails no gate")


def _answer_of(review: Review, plan: Plan, candidate: str) -> ComparisonReport:
    review = replace(review, stage="static", undo=read_undo(plan.source))
    warnings, sides = plan.loaded[candidate].warnings, plan.loaded.values()
    report = without_runs(review, (), warnings, name=plan.name, baseline=plan.baseline, candidate=candidate)
    groups = (*group_names(plan.first.written), *added_groups(*sides))
    return replace(report, rollouts=rollouts_of(sides), node_groups=groups)


def replay_seconds(pods: int, window: float, runs: int, executor: Executor) -> float:
    """Return about how long a fast machine needs for some runs of a whole cluster, over `window` seconds each."""
    turns = ceil(runs / executor.jobs) if isinstance(executor, LocalExecutor) else 1
    return turns * window / 3600 * (_SECONDS_PER_HOUR + _SECONDS_PER_POD_HOUR * pods)
