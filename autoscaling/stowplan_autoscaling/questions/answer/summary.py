"""Rank the candidates in words: which to use, with its saving and its price, and a line of evidence for each."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import amount, counted, money, share_of
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.judge.differences import against
from stowplan_autoscaling.questions.judge.verdicts.case import LEAST_SAVING
from stowplan_autoscaling.questions.judge.verdicts.outcomes import COSTS, FOOTPRINT
from stowplan_autoscaling.questions.judge.verdicts.ranking import (
    Evidence,
    Judgement,
    inconclusive,
    meets_limits,
    outcome_of,
)
from stowplan_autoscaling.questions.judge.verdicts.recommendation import Recommendation
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Difference,
    GoalReport,
    MetricReport,
    Ruling,
    VerdictReport,
)

_BILLS: Final = ("cost", "costPerMonth")
_PRICED: Final = (*_BILLS, "spotShare", "costPerThousand")
"""What only runs with prices have values for."""

_MOST_SAME: Final = 10
_MOST_TOLD: Final = 4
"""So many goals are named in a line, and so many differences each way told: there may be hundreds of services."""


def with_summary(verdict: VerdictReport, recommendation: Recommendation) -> VerdictReport:
    """Return a verdict with its summary, and with a line for each candidate that has results."""
    evidence = recommendation.evidence
    if not recommendation.ranking:
        if not recommendation.has_results:
            return replace(verdict, summary="There are no results yet.")
        return replace(verdict, summary=_unmeasured(evidence.goals, evidence.metrics))
    sentences = tuple(filter(None, _summary(recommendation)))
    left_out = {evidence.baseline, *recommendation.without_results}
    lines = tuple(_line(name, evidence) for name in evidence.names if name not in left_out)
    return replace(verdict, summary=" ".join(sentences), sentences=sentences, lines=lines)


def _summary(recommendation: Recommendation) -> list[str]:
    evidence, ranking = recommendation.evidence, recommendation.ranking
    if ranking[0].status == "recommended":
        return _use(ranking[0], evidence)
    if empty := recommendation.without_results:
        return [f"No verdict: {some_of(empty)} {'has' if len(empty) == 1 else 'have'} no results."]
    if recommendation.not_evaluated:
        return _not_evaluated(recommendation.not_evaluated[0], evidence)
    if evidence.baseline in recommendation.meeting_limits:
        return _keep([each for each in ranking if each.name != evidence.baseline], evidence)
    if recommendation.meeting_limits:
        return [f"No verdict: {evidence.baseline} has no value for a goal with a limit."]
    return _missed(ranking, evidence)


def _unmeasured(goals: Sequence[GoalReport], metrics: Mapping[str, MetricReport]) -> str:
    """Why there is nothing to judge although runs are finished."""
    names = ", ".join(metrics[goal.metric].title for goal in goals)
    if all(family_of(goal.metric) in _PRICED for goal in goals):
        return f"No verdict: {names} is unknown, as no node has a price ({Term.PRICES}, or price of a node group)."
    return f"No verdict: no run has a value for {names}."


# ---- the sentence ----------------------------------------------------------------------------------------------------


def _use(best: Judgement, evidence: Evidence) -> list[str]:
    name, baseline = best.name, evidence.baseline
    gains = _gains(best, evidence)
    if not meets_limits(baseline, evidence.goals):
        gains = f"meets all limits, which {baseline} does not" + f", and {gains}" * bool(gains)
    price = _losses(name, [*best.losses, *best.price], evidence)
    undecided = _undecided(name, evidence)
    if price or undecided:
        return [f"Use {name}: it {gains}, but {price}." if price else f"Use {name}: it {gains}.", undecided]
    is_noisy = any(each.kind == "noise" for each in evidence.decision(name).rulings)
    aside = " beyond noise" if is_noisy else ""
    evicted = _more_evictions(evidence.against_baseline(name, "evictions"))
    return [f"Use {name}: it {gains}, and no {_what(evidence)} gets worse{aside}.", evicted and f"It causes {evicted}."]


def _more_evictions(evictions: Difference | None) -> str:
    """Return a clause such as "about 9 more evictions", or "" unless there are more beyond noise."""
    if evictions is None or evictions.is_noise or evictions.median <= evictions.tolerance:
        return ""
    return f"about {counted(ceil(evictions.median), 'more eviction')}"


def _undecided(name: str, evidence: Evidence) -> str:
    """Return a further sentence about the losses that the seeds leave open, or "" if there are none."""
    found = [each for each in evidence.decision(name).rulings if each.kind == "undecided"]
    if not found:
        return ""
    seeds = evidence.differences[name, evidence.baseline, found[0].metric].seeds
    others = [evidence.metrics[each.metric].title for each in found[1:]]
    also = f" (also {some_of(others, 1)})" if others else ""
    return f"Undecided after {counted(seeds, 'seed')}: it {_possible_loss(found[0], evidence)}{also}."


def _possible_loss(ruling: Ruling, evidence: Evidence) -> str:
    """Return an undecided loss in the figures of the table, or in the ruling's means if the medians hide it."""
    metric = evidence.metrics[ruling.metric]
    before, after = (evidence.bands[name][metric.name].median for name in (evidence.baseline, ruling.candidate))
    shown = money if metric.name == "costPerMonth" else amount
    old, new = shown(before, metric.unit), shown(after, metric.unit)
    if ruling.check or (old, new) == tuple(shown(mean or 0.0, metric.unit) for mean in (ruling.before, ruling.after)):
        return ruling.text
    if old == new or (after > before) == (metric.better == "higher"):
        return f"{ruling.text} on average"
    return f"may {'raise' if after > before else 'cut'} {metric.title} from {old} to {new}"


def _side_effects(found: Judgement, evidence: Evidence) -> str:
    losses = _losses(found.name, found.price, evidence)
    return f"{found.name} also {losses}." if losses else ""


def _unsettled(found: Judgement, evidence: Evidence) -> list[str]:
    name = found.name
    if undecided := _undecided(name, evidence):
        return [f"Inconclusive: {name} {_gains(found, evidence) or 'shows no clear gain'}.", undecided]
    decision = evidence.decision(name)
    if decision.unresolved - decision.unsettled:
        doubt = f"a saving of under {LEAST_SAVING:.0%} without lower requests may not show on the cluster"
        saving = _bill(name, evidence) or "needs fewer node-hours"
        return [f"Inconclusive: {name} {saving} in the runs, but {doubt}.", f"Keep {evidence.baseline}."]
    titles = sorted(evidence.metrics[each].title for each in decision.unsettled)
    return [f"Inconclusive: the seeds cannot tell the gain of {name} in {some_of(titles)} from noise."]


def _not_evaluated(name: str, evidence: Evidence) -> list[str]:
    first, *others = evidence.coverage.gaps_of(name)
    whose = f" ({name})" * (len(evidence.names) > 2)
    more = f"Coverage lists {counted(len(others), 'more gap')}." if others else ""
    return [f"Not evaluated{whose}: {first.reason}.", sentence(first.remedy), more]


def _keep(others: Sequence[Judgement], evidence: Evidence) -> list[str]:
    """About the candidate that comes closest; one with a gain says more than one without a difference."""
    baseline = evidence.baseline
    if not others:
        return [f"{baseline} is the only candidate{_monthly(evidence)}."]
    told = [each for each in others if each.status != "no difference"]
    if not told:
        return _no_difference(others, evidence)
    first = next((each for each in told if each.status == "trade-off"), told[0])
    name, gains = first.name, _gains(first, evidence)
    if first.status == "inconclusive":
        if evidence.decision(name).suspected or not inconclusive(name, evidence):
            return [*_unsettled(first, evidence), _side_effects(first, evidence)]
        found = inconclusive(name, evidence)[0]
        metric = "cost" if found.metric in _BILLS else evidence.metrics[found.metric].title
        size, error = share_of(found.share or 0.0), share_of(found.backtest_error or 0.0)
        change = _bill(name, evidence) if found.metric in _BILLS else ""
        change = change or f"{'raises' if found.median > 0 else 'cuts'} {metric} by {size}"
        text = f"Inconclusive: {name} {change}, which is within the backtest error of {error}."
        return [text, f"Keep {baseline}.", _undecided(name, evidence), _side_effects(first, evidence)]
    objection = _objection(first, evidence)
    if first.status == "trade-off":
        return [f"Trade-off: {name} {gains}, but {objection}.", f"{baseline} remains the recommendation."]
    if gains and first.status != "pods missing":
        objection = f"{gains}, but {objection}"
    return [f"Keep {baseline}: {name} {objection}."]


def _objection(found: Judgement, evidence: Evidence) -> str:
    name = found.name
    if failed := evidence.decision(name).failed_checks:
        return failed[0].text
    if found.status == "pods missing":
        return f"leaves pods unable to run, which is no saving: it {_changes(name, found.losses, evidence)}"
    for goal in evidence.goals:
        outcome, metric = outcome_of(goal, name), evidence.metrics[goal.metric]
        if outcome.passes is False:
            value, limit = (amount(each or 0.0, metric.unit) for each in (outcome.value, goal.limit))
            return f"has {metric.title} {value} (limit {limit})"
    if found.losses:
        return _losses(name, found.losses, evidence)
    if later_cost := evidence.decision(name).later_cost:
        return later_cost.text
    unknown = [goal for goal in evidence.goals if outcome_of(goal, name).against in {"unknown", "baseline"}]
    return f"cannot be compared on {some_of([evidence.metrics[goal.metric].title for goal in unknown])}"


def _missed(ranking: Sequence[Judgement], evidence: Evidence) -> list[str]:
    first, *second = (f"{each.name} {_objection(each, evidence)}." for each in ranking[:2])
    return [
        f"No candidate meets all limits: {first}",
        *second,
        f"So do {len(ranking) - 2} more." if ranking[2:] else "",
    ]


def _no_difference(others: Sequence[Judgement], evidence: Evidence) -> list[str]:
    for other in others:
        price, undecided = _losses(other.name, other.price, evidence), _undecided(other.name, evidence)
        if price and evidence.decision(other.name).harms:
            return [f"No goal differs, but {other.name} {price}.", undecided]
        if price:
            return [f"Keep {evidence.baseline}: {other.name} shows no gain, and {price}.", undecided]
        if undecided:
            return [f"No difference shown for {other.name}.", undecided]
    found = (evidence.against_baseline(each.name, goal.metric) for goal in evidence.goals for each in others)
    metrics = [each.metric for each in found if each and each.is_indicative]
    if len(set(metrics)) > _MOST_SAME:
        # Of hundreds of services, the first three say nothing.
        metrics = [family_of(name) if family_of(name) in evidence.metrics else name for name in metrics]
    unsure = dict.fromkeys(evidence.metrics[name].title for name in metrics)
    if unsure and all(each.seeds == 1 for each in evidence.differences.values()):
        return ["No difference shown: one run is too few to tell.", f"Set {Term.SEEDS} to 4."]
    if unsure:
        return [f"No difference shown: the seeds do not rule one out in {some_of(list(unsure))}.", "Run more of them."]
    noise = [each for other in others for each in evidence.decision(other.name).rulings if each.kind == "noise"]
    if noise:
        return [f"No difference beyond noise: {noise[0].candidate} {noise[0].text}, which chance explains."]
    return [f"No difference: no candidate is better or worse than {evidence.baseline} on any {_what(evidence)}."]


def _what(evidence: Evidence) -> str:
    return "outcome" if evidence.by_outcomes else "goal"


def _monthly(evidence: Evidence) -> str:
    if evidence.monthly is None:
        return ": there is nothing to compare it with"
    cost = money(evidence.monthly, evidence.metrics["costPerMonth"].unit)
    return f": it costs {'an estimated ' * evidence.is_estimate}{cost} a month"


def _gains(found: Judgement, evidence: Evidence) -> str:
    """The saving first; replica-hours only where there is nothing else."""
    saving = _bill(found.name, evidence, "better")
    goals = [goal for goal in (*found.repairs, *found.gains) if not (saving and goal.metric in _BILLS)]
    if evidence.by_outcomes and (saving or len(goals) > 1):
        goals = [goal for goal in goals if goal.metric != FOOTPRINT]
    return " and ".join(filter(None, (saving, _changes(found.name, goals, evidence))))


def _losses(name: str, goals: Sequence[GoalReport], evidence: Evidence) -> str:
    cost = _bill(name, evidence, "worse")
    others = [goal for goal in goals if not (cost and goal.metric in (*_BILLS, FOOTPRINT))]
    return " and ".join(filter(None, (cost, _changes(name, others, evidence))))


def _bill(name: str, evidence: Evidence, outcome: str = "") -> str:
    """As in "saves 81 USD a month (9.2%)", if the cost has that outcome. A goal on cost sets the tolerance."""
    monthly = evidence.against_baseline(name, "costPerMonth")
    metric = next((goal.metric for goal in evidence.goals if goal.metric in _BILLS), "costPerMonth")
    judged = evidence.against_baseline(name, metric)
    if monthly is None or judged is None or outcome not in {"", judged.outcome}:
        return ""
    size = "an estimated " * evidence.is_estimate + money(abs(monthly.median), evidence.metrics["costPerMonth"].unit)
    share = "" if monthly.share is None else f" ({share_of(monthly.share)})"
    return f"saves {size} a month{share}" if monthly.median < 0 else f"costs {size} a month more{share}"


def _changes(name: str, goals: Sequence[GoalReport], evidence: Evidence) -> str:
    """The first family in full, by its largest member; the others by name."""
    if not goals:
        return ""
    metrics = {goal.metric: goal for goal in goals}
    with_members = {family_of(metric) for metric in metrics if family_of(metric) != metric}
    told = [goal for metric, goal in metrics.items() if metric not in with_members]
    first = [goal for goal in told if family_of(goal.metric) == family_of(goals[0].metric)]
    goal = max(first, key=lambda each: abs(evidence.differences[name, evidence.baseline, each.metric].median))
    others = [evidence.metrics[each.metric].title for each in told if each is not goal]
    also = f" (also {outcome_of(goal, name).against}: {some_of(others, 1)})" * bool(others)
    rulings = evidence.decision(name).rulings if goal.metric not in {FOOTPRINT, *COSTS} else ()
    ruled = next((each.text for each in rulings if each.metric == goal.metric), "")
    return (ruled or _change(name, goal, evidence)) + also


def _change(name: str, goal: GoalReport, evidence: Evidence) -> str:
    found, metric = evidence.differences[name, evidence.baseline, goal.metric], evidence.metrics[goal.metric]
    verb = "raises" if (found.outcome == "better") == (metric.better == "higher") else "cuts"
    if abs(found.median) <= found.tolerance:
        return f"{verb} {metric.title} in {max(found.better, found.worse)} of {found.seeds} seeds"
    if family_of(goal.metric) in {FOOTPRINT, "nodeHours", *_BILLS} and found.share is not None:
        return f"{verb} {metric.title} by {share_of(found.share)}"
    before, after = (outcome_of(goal, who).value or 0.0 for who in (evidence.baseline, name))
    if (after - before) * found.median < 0:
        # Noise in the other direction hides it in the totals.
        return f"{verb} {metric.title} by {amount(abs(found.median), metric.unit)}"
    return f"{verb} {metric.title} from {amount(before, metric.unit)} to {amount(after, metric.unit)}"


# ---- the evidence ----------------------------------------------------------------------------------------------------


def _line(name: str, evidence: Evidence) -> str:
    """What it is better at, then what it is worse at, then the rest."""
    goals, metrics = evidence.goals, evidence.metrics
    found = {goal.metric: evidence.against_baseline(name, goal.metric) for goal in goals}
    known = [each for each in found.values() if each is not None]
    texts = []
    for outcome in ("better", "worse"):
        texts += _told([each for each in known if each.outcome == outcome], metrics)
    same = [each for each in known if each.outcome == "no difference"]
    tested = [each for each in same if each.backtest_error is None]
    for words, these in (
        ("inconclusive (within the backtest error) in", [each for each in same if each not in tested]),
        ("only noise in", [each for each in tested if each.is_noise and not each.is_indicative]),
        ("no difference in", [each for each in tested if not each.is_noise and not each.is_indicative]),
        ("no difference shown in", [each for each in tested if each.is_indicative]),
    ):
        texts += [f"{words} {some_of([metrics[each.metric].title for each in these], _MOST_SAME)}"] if these else []
    unknown = [metrics[metric].title for metric, each in found.items() if each is None]
    texts += [f"{some_of(unknown, _MOST_SAME)} unknown"] if unknown else []
    for goal in goals:
        own, each, title = outcome_of(goal, name), found[goal.metric], metrics[goal.metric].title
        if own.passes is False:
            texts.append(f"misses the limit on {title}")
        elif own.passes and each is not None and own.seeds_passing < each.seeds:
            texts.append(f"meets the limit on {title} in only {own.seeds_passing} of {each.seeds} seeds")
    if any(gap.code in {"effect-replayed", "worker-speed-unknown"} for gap in evidence.coverage.gaps_of(name)):
        return f"{name}: its effect on cost and replicas is not known."
    scope = ", as far as it was simulated" * bool(evidence.coverage.gaps_of(name))
    return f"{name}{scope}: {'; '.join(texts)}."


def _told(differences: Sequence[Difference], metrics: Mapping[str, MetricReport]) -> list[str]:
    """Differences of one outcome: the first ones with their figures, then the names of the others."""
    texts = [
        f"{metrics[each.metric].title} {against(each, metrics[each.metric])}"
        + " (too few seeds to be conclusive)" * each.is_indicative
        for each in differences[:_MOST_TOLD]
    ]
    others = [metrics[each.metric].title for each in differences[_MOST_TOLD:]]
    return [*texts, f"also {differences[0].outcome} in {some_of(others, _MOST_SAME)}"] if others else texts
