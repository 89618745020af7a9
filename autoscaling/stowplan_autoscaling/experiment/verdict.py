"""From numbers to a verdict: which candidate is better on which goal, which limits are kept, and which one to take."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, Literal

from stowplan_autoscaling.spec.candidates import Goal
from stowplan_autoscaling.spec.errors import some_of

from .comparison import Band, Difference, GoalOutcome, GoalReport, MetricReport, VerdictReport
from .wording import against, amount

Bands = Mapping[str, Mapping[str, Band]]
"""By candidate, by metric."""

Differences = Mapping[tuple[str, str, str], Difference]
"""By candidate, the one it is compared with, and metric."""

_PRICED: Final = ("cost", "costPerMonth", "spotShare")
_PER_DEMAND: Final = "costPerThousand."
"""What only runs with prices have numbers for."""

_MOST_SAME: Final = 10
_MOST_TOLD: Final = 4
"""So many goals are named in a line, and so many differences each way told: there may be hundreds of services."""

Standing = Literal["better", "worse", "no difference", "baseline", "unknown"]


def goal_report(goal: Goal, names: Sequence[str], baseline: str, bands: Bands, differences: Differences) -> GoalReport:
    """All candidates on one goal."""
    limit = goal.limit_value
    outcomes = []
    for name in names:
        found = bands[name].get(goal.metric)
        values = [] if found is None else [value for value in found.values if value is not None]
        outcomes.append(
            GoalOutcome(
                candidate=name,
                value=None if found is None else found.median,
                passes=None if limit is None or found is None else _keeps(found.median, limit, goal),
                seeds_passing=0 if limit is None else sum(_keeps(value, limit, goal) for value in values),
                against=_standing(name, baseline, goal.metric, differences),
            )
        )
    return GoalReport(
        metric=goal.metric,
        limit=limit,
        tolerance=goal.tolerance,
        outcomes=tuple(outcomes),
        best=_best(goal.metric, names, bands, differences),
    )


def _keeps(value: float, limit: float, goal: Goal) -> bool:
    return value >= limit if goal.measure.better == "higher" else value <= limit


def _standing(name: str, baseline: str, metric: str, differences: Differences) -> Standing:
    if name == baseline:
        return "baseline"
    found = differences.get((name, baseline, metric))
    return "unknown" if found is None else found.outcome


def _best(metric: str, names: Sequence[str], bands: Bands, differences: Differences) -> tuple[str, ...]:
    """Those that no other candidate beats."""
    with_numbers = [name for name in names if metric in bands[name]]
    return tuple(
        name
        for name in with_numbers
        if not any(_beats(other, name, metric, differences) for other in with_numbers if other != name)
    )


def _beats(name: str, other: str, metric: str, differences: Differences) -> bool:
    found = differences.get((name, other, metric))
    return found is not None and found.outcome == "better"


# ---- the verdict -----------------------------------------------------------------------------------------------------


def verdict(
    names: Sequence[str],
    baseline: str,
    goals: Sequence[GoalReport],
    metrics: Mapping[str, MetricReport],
    differences: Differences,
    *,
    has_results: bool,
) -> VerdictReport:
    """What the goals come to. `has_results`: whether any run is finished."""
    others = [name for name in names if name != baseline]
    limited = [goal for goal in goals if goal.limit is not None]
    if all(outcome.value is None for goal in goals for outcome in goal.outcomes):
        if not has_results:
            return VerdictReport(recommended="", passes=None, summary="There are no results yet.", lines=())
        return VerdictReport(
            recommended="", passes=False if limited else None, summary=_unknown(goals, metrics), lines=()
        )
    empty = [name for name in names if all(_outcome(goal, name).value is None for goal in goals)]
    keeping = [name for name in names if all(_outcome(goal, name).passes for goal in limited)]
    recommended = _recommended(baseline, others, goals, keeping, differences)
    if empty and recommended in {"", baseline}:
        return VerdictReport(
            recommended="",
            passes=bool(keeping) or None if limited else None,
            summary=f"No verdict: {', '.join(empty)} {_have(empty)} no results.",
            lines=tuple(_line(name, baseline, goals, metrics, differences) for name in others if name not in empty),
        )
    return VerdictReport(
        recommended=recommended,
        passes=bool(keeping) if limited else None,
        summary=_summary(recommended, baseline, others, goals, keeping, metrics, differences),
        lines=tuple(_line(name, baseline, goals, metrics, differences) for name in others),
    )


def _unknown(goals: Sequence[GoalReport], metrics: Mapping[str, MetricReport]) -> str:
    """Why there is nothing to judge although runs are finished."""
    names = ", ".join(metrics[goal.metric].title for goal in goals)
    if all(goal.metric in _PRICED or goal.metric.startswith(_PER_DEMAND) for goal in goals):
        return (
            f"No verdict: {names} cannot be told, as no node has a price (spec.prices.file, or price of a node group)."
        )
    return f"No verdict: no run has a number for {names}."


def _outcome(goal: GoalReport, name: str) -> GoalOutcome:
    return next(outcome for outcome in goal.outcomes if outcome.candidate == name)


def _be(names: Sequence[str]) -> str:
    return "is" if len(names) == 1 else "are"


def _have(names: Sequence[str]) -> str:
    return "has" if len(names) == 1 else "have"


def _standings(name: str, goals: Sequence[GoalReport]) -> list[Standing]:
    """On each goal for which anybody has a number: what nobody has one for tells nothing of nobody."""
    return [
        _outcome(goal, name).against for goal in goals if any(outcome.value is not None for outcome in goal.outcomes)
    ]


def _recommended(
    baseline: str,
    others: Sequence[str],
    goals: Sequence[GoalReport],
    keeping: Sequence[str],
    differences: Differences,
) -> str:
    """The one that is better on a goal and no worse on any, as is known; of several, the one the first goal prefers."""
    # Where the baseline misses a limit, keeping all of them is what counts.
    rescues = any(_outcome(goal, baseline).passes is False for goal in goals)
    found = ""
    for name in others:
        standings = _standings(name, goals)
        improves = "better" in standings and not {"worse", "unknown"} & set(standings)
        if name in keeping and (improves or rescues) and (not found or _prefers(name, found, goals, differences)):
            found = name
    return found or (baseline if baseline in keeping else "")


def _prefers(name: str, other: str, goals: Sequence[GoalReport], differences: Differences) -> bool:
    for goal in goals:
        if _beats(name, other, goal.metric, differences):
            return True
        if _beats(other, name, goal.metric, differences):
            return False
    return False


def _summary(
    recommended: str,
    baseline: str,
    others: Sequence[str],
    goals: Sequence[GoalReport],
    keeping: Sequence[str],
    metrics: Mapping[str, MetricReport],
    differences: Differences,
) -> str:
    if not recommended and keeping:
        return f"No verdict: {baseline} has no number for a goal with a limit."
    if not recommended:
        return f"No candidate keeps all limits: {_missed([baseline, *others], goals, metrics)}."
    if not others:
        return f"{baseline} is the only candidate: there is nothing to compare it with."
    if recommended != baseline:
        better = [goal for goal in goals if _outcome(goal, recommended).against == "better"]
        gains = "; ".join(_told([differences[recommended, baseline, goal.metric] for goal in better], metrics))
        if baseline not in keeping:
            gains = f"it keeps all limits, {baseline} does not" + (f"; {gains}" if gains else "")
        return f"{recommended} is better than {baseline}: {gains}."
    if all(standing == "no difference" for name in others for standing in _standings(name, goals)):
        found = [differences.get((name, baseline, goal.metric)) for goal in goals for name in others]
        unsure = dict.fromkeys(metrics[each.metric].title for each in found if each is not None and each.is_indicative)
        if unsure:
            named = some_of(list(unsure), _MOST_SAME)
            return f"No difference shown: the seeds do not rule one out in {named}; more of them may tell."
        return f"No difference: no candidate is better or worse than {baseline} on any goal."
    traded = [name for name in others if {"better", "worse"} <= set(_standings(name, goals))]
    if traded:
        text = f"{', '.join(traded)} {_be(traded)} better on one goal and worse on another"
        return f"Keep {baseline}, or weigh up: {text}."
    half = [name for name in others if {"better", "unknown"} <= set(_standings(name, goals))]
    if half:
        text = f"{', '.join(half)} {_be(half)} better on one goal, and {_have(half)} no number for another"
        return f"Keep {baseline}: {text}."
    return f"Keep {baseline}: no candidate that keeps the limits is better on a goal."


def _missed(names: Sequence[str], goals: Sequence[GoalReport], metrics: Mapping[str, MetricReport]) -> str:
    texts = []
    for name in names:
        for goal in goals:
            outcome = _outcome(goal, name)
            if outcome.passes is False and goal.limit is not None and outcome.value is not None:
                metric = metrics[goal.metric]
                value, limit = amount(outcome.value, metric.unit), amount(goal.limit, metric.unit)
                texts.append(f"{name} has {metric.title} {value} (limit {limit})")
                break
    return "; ".join(texts) or "there are no numbers for some goals"


def _line(
    name: str,
    baseline: str,
    goals: Sequence[GoalReport],
    metrics: Mapping[str, MetricReport],
    differences: Differences,
) -> str:
    """What it is better at, then what it is worse at, then the rest."""
    found = {goal.metric: differences.get((name, baseline, goal.metric)) for goal in goals}
    texts = []
    for outcome in ("better", "worse"):
        differing = [each for each in found.values() if each is not None and each.outcome == outcome]
        texts += _told(differing, metrics, f" {outcome},")
    for word, is_open in (("no difference in", False), ("no difference shown in", True)):
        same = [
            metrics[metric].title
            for metric, each in found.items()
            if each is not None and each.outcome == "no difference" and each.is_indicative == is_open
        ]
        texts += [f"{word} {some_of(same, _MOST_SAME)}"] if same else []
    unknown = [metrics[metric].title for metric, each in found.items() if each is None]
    texts += [f"{some_of(unknown, _MOST_SAME)} unknown"] if unknown else []
    missed = [metrics[goal.metric].title for goal in goals if _outcome(goal, name).passes is False]
    texts += [f"misses the limit of {', '.join(missed)}"] if missed else []
    for goal in goals:
        kept, each = _outcome(goal, name), found[goal.metric]
        if kept.passes and each is not None and kept.seeds_passing < each.seeds:
            title = metrics[goal.metric].title
            texts.append(f"keeps the limit of {title} in only {kept.seeds_passing} of {each.seeds} seeds")
    return f"{name}: {'; '.join(texts)}."


def _told(differences: Sequence[Difference], metrics: Mapping[str, MetricReport], word: str = "") -> list[str]:
    """Differences of one outcome: the first ones with their figures, after `word`; then the names of the others."""
    texts = [
        f"{metrics[each.metric].title}{word} {against(each, metrics[each.metric])}"
        + " (indicative: too few seeds)" * each.is_indicative
        for each in differences[:_MOST_TOLD]
    ]
    others = [metrics[each.metric].title for each in differences[_MOST_TOLD:]]
    return [*texts, f"also {differences[0].outcome} in {some_of(others, _MOST_SAME)}"] if others else texts
