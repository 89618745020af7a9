"""Write the first sentences of an answer: whether the change is safe, and what it costs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.answers.blocks import Cell, Paragraph
from stowplan_autoscaling.experiment.comparison import CandidateReport, ComparisonReport, Difference, Ruling
from stowplan_autoscaling.experiment.judging.case import LEAST_SAVING
from stowplan_autoscaling.experiment.judging.outcomes import COSTS, FOOTPRINT, HARMS
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.measures import family_of

from . import counted, money, parts, share_of
from .effect import has_same_runs, no_effect_sentence
from .sizes import requests_sentence
from .small_changes import is_priced_rise
from .subject import Subject
from .summary import more_evictions

FEW_SEEDS: Final = "too few seeds to be sure"
_UNJUDGED: Final = frozenset({"no results", "unknown", "pods missing", "misses a limit"})
"""The rulings alone do not explain these statuses."""
_HEADLINE: Final = 150
"""So many characters fit on two lines of a terminal, wherever they wrap."""


class Verdict(NamedTuple):
    """What an answer decides. The first of its `sentences` does so alone, and `told` has the rulings that it states."""

    sentences: Sequence[str]
    badge: Cell
    told: Sequence[Ruling] = ()

    @property
    def text(self) -> str:
        """Return all its sentences."""
        return " ".join(filter(None, self.sentences))

    @property
    def paragraphs(self) -> list[Paragraph]:
        """Return the headline, which has the second sentence too if that fits, and a paragraph of the others."""
        sentences = list(filter(None, self.sentences))
        count = 2 if len(" ".join(sentences[:2])) <= _HEADLINE else 1
        first, rest = " ".join(sentences[:count]), " ".join(sentences[count:])
        return [Paragraph(first, "headline", badge=self.badge), Paragraph(rest, is_apart=True)]


def verdict_of(report: ComparisonReport) -> Verdict:
    """Say whether one change of a real cluster is safe. Of several, or with the user's goals, say which is best."""
    verdict = _verdict(report)
    first, *rest = verdict.sentences
    # The doubt matters more than any figure, so it follows the verdict at once.
    return verdict._replace(sentences=[first, parts.poor_replay(report.backtest) if report.review else "", *rest])


def _verdict(report: ComparisonReport) -> Verdict:
    others = [candidate for candidate in report.candidates if not candidate.is_baseline]
    if report.review is not None and not report.has_own_goals:
        if len(others) == 1:
            return _safety(report, others[0])
        for best in others:
            if best.name == report.verdict.recommended and report.is_complete:
                sentences = [f"No harm found at {best.name}, the best alternative.", _effect(Subject(report, best))]
                if is_open(report, best.name):
                    sentences = [f"Best: {best.name}.", *_safety(report, best).sentences]
                return Verdict(sentences, _recommendation(report))
        if report.is_complete and any(_is_harmful(report, candidate.name) for candidate in others):
            return outcomes_verdict(report)
        if no_effect := _without_effect(report, others):
            return Verdict(["No harm found.", no_effect], _recommendation(report))
    return Verdict(report.verdict.sentences or [report.verdict.summary], _recommendation(report))


def _without_effect(report: ComparisonReport, others: list[CandidateReport]) -> str:
    """Return the sentence for alternatives of which none took effect, or "" if any did or has no verdict."""
    subjects = [Subject(report, other) for other in others]
    if not report.is_complete or any(is_open(report, other.name) for other in others):
        return ""
    sentences = set(map(no_effect_sentence, subjects))
    return sentences.pop() if len(sentences) == 1 and all(map(has_same_runs, subjects)) else ""


def outcomes_verdict(report: ComparisonReport) -> Verdict:
    """Say which alternatives do harm, which do none, and which have no verdict."""
    harmless, harmful, unevaluated, unknown = [], [], [], []
    for candidate in report.candidates:
        if candidate.is_baseline:
            continue
        if _is_harmful(report, candidate.name):
            harmful.append(candidate.name)
        elif _status(report, candidate.name) == "not evaluated":
            unevaluated.append(candidate.name)
        elif is_open(report, candidate.name):
            unknown.append(candidate.name)
        else:
            harmless.append(candidate.name)
    outcomes = {"No harm found": harmless, "Harm": harmful, "Not evaluated": unevaluated, "No verdict": unknown}
    sentences = [f"{outcome} at {some_of(names, 8)}." for outcome, names in outcomes.items() if names]
    if harmful or unevaluated:
        return Verdict(sentences, Cell("harm", "bad") if harmful else Cell("not evaluated", "doubtful"))
    return Verdict(sentences, Cell("no verdict", "doubtful") if unknown else Cell("no harm", "good"))


def is_open(report: ComparisonReport, name: str) -> bool:
    """Return whether harm, a gap or its status keeps a candidate from being called harmless."""
    has_gaps = bool(report.coverage and report.coverage.gaps_of(name))
    return has_gaps or _status(report, name) in _UNJUDGED or any(ruling.blocks for ruling in report.rulings_of(name))


def _is_harmful(report: ComparisonReport, name: str) -> bool:
    return _status(report, name) == "pods missing" or bool(report.rulings_of(name, "harm"))


def _status(report: ComparisonReport, name: str) -> str:
    return next((rank.status for rank in report.verdict.ranking if rank.candidate == name), "no results")


def _recommendation(report: ComparisonReport) -> Cell:
    name = report.verdict.recommended
    if name in {"", report.baseline} and any(rank.status == "not evaluated" for rank in report.verdict.ranking):
        return Cell("not evaluated", "doubtful")
    if not name:
        return Cell("no recommendation", "bad")
    return Cell("no change") if name == report.baseline else Cell("recommended", "good")


def _safety(report: ComparisonReport, candidate: CandidateReport) -> Verdict:
    name = candidate.name
    status, stored = _status(report, name), report.verdict.sentences or [report.verdict.summary]
    if harms := report.rulings_of(name, "harm"):
        workloads = list(dict.fromkeys(harm.workload for harm in harms if harm.workload))
        text = f"The change harms {some_of(workloads, 2)}." if workloads else "The change does harm."
        return Verdict([text, _saving_despite_outages(report, candidate)], Cell("harm", "bad"))
    if not report.is_complete:
        return Verdict(["No verdict yet."], Cell("no verdict", "doubtful"))
    if status in _UNJUDGED or (status in {"worse", "trade-off"} and not report.rulings):
        # Results of the first versions have a status, but no rulings.
        return Verdict(stored, Cell(status, "bad"))
    if any(ruling.blocks for ruling in report.rulings_of(name)):
        text = f"Undecided: {counted(len(report.seeds), 'seed')} cannot rule out harm."
        return Verdict([text], Cell("undecided", "doubtful"))
    if report.coverage and report.coverage.gaps_of(name):
        text = "Not evaluated: the effect of this change on capacity is not known."
        return Verdict([text], Cell("not evaluated", "doubtful"))
    if report.seeds and (report.review is None or report.review.stage == "runs"):
        return _harmless(report, candidate)
    return Verdict(stored, Cell("no harm", "good"))


def _saving_despite_outages(report: ComparisonReport, candidate: CandidateReport) -> str:
    """Return what a change would save if downtime is its only harm. Any other saving may come from missing pods."""
    cost = _difference(report, candidate, parts.MONTHLY)
    has_gaps = bool(report.coverage and report.coverage.gaps_of(candidate.name))
    if cost is None or cost.outcome != "better" or parts.is_negligible(cost) or has_gaps or not report.is_complete:
        return ""
    blocking = (ruling for ruling in report.rulings_of(candidate.name) if ruling.blocks)
    if any(family_of(ruling.metric) != "downtime" for ruling in blocking) or _is_small_saving(report, cost):
        return ""
    return f"It would save {_monthly(report, cost)}."


def _harmless(report: ComparisonReport, candidate: CandidateReport) -> Verdict:
    """Return the verdict with its worst side effect, and one sentence on what the change brings."""
    # A rollout that waits for room is no news, and has its own line.
    slower = {slow.message for slow in report.review.slowed if not slow.is_downtime} if report.review else set()
    rulings = rulings_to_list(report.rulings_of(candidate.name, "price"))
    subject = Subject(report, candidate)
    worst = [ruling for ruling in rulings if ruling.text not in slower and subject.is_about(ruling)][:1]
    text = "No harm found."
    if worst:
        text = f"No harm found, but it {worst[0].text}."
    elif evictions := more_evictions(_difference(report, candidate, "evictions")):
        text = f"No harm found, but it causes {evictions}."
    return Verdict([text, _effect(subject)], Cell("no harm", "good"), worst)


def _effect(subject: Subject) -> str:
    """Return the sentence on the cost or, if that stays, on what else the change does."""
    report, candidate = subject.report, subject.candidate
    cost = _difference(report, candidate, parts.MONTHLY)
    if cost is not None and (cost.outcome != "no difference" or is_priced_rise(candidate, cost)):
        if parts.is_negligible(cost):
            return "The cost is about the same."
        if cost.median > 0:
            return f"Costs {_monthly(report, cost)} more."
        return f"{'May save' if _is_small_saving(report, cost) else 'Saves'} {_monthly(report, cost)}."
    if no_effect := no_effect_sentence(subject):
        return no_effect
    for news in (subject.outcome(without="evictions"), requests_sentence(report, candidate), _gains(report, candidate)):
        if news:
            return news
    rebuilt = report.review.rebuilt_of(candidate.name) if report.review else None
    if rebuilt and rebuilt.has_other_cost:
        return "" if rebuilt.costs_more else "It costs less once pods and nodes are replaced."
    if cost is None:
        return ""
    return "The cost does not clearly change." if cost.median else "The cost stays the same."


def rulings_to_list(rulings: list[Ruling]) -> list[Ruling]:
    """Return the rulings other than on cost and replicas, which an answer gives as figures."""
    return [ruling for ruling in rulings if ruling.metric not in {*COSTS, FOOTPRINT}]


def _gains(report: ComparisonReport, candidate: CandidateReport) -> str:
    """Name the outcomes that the change improves, other than cost."""
    titles = {metric.name: metric.title for metric in report.metrics}
    outcomes = {goal.metric for goal in report.goals if family_of(goal.metric) in HARMS}
    better = [
        found.metric
        for found in report.differences
        if found.candidate == candidate.name and found.outcome == "better" and found.metric in outcomes
    ]
    # A total only repeats what its workloads say.
    totals = {family_of(metric) for metric in better if family_of(metric) != metric}
    told = [titles[metric] for metric in better if metric not in totals]
    return f"It improves {some_of(told, 2)}." if told else ""


def _monthly(report: ComparisonReport, cost: Difference) -> str:
    amounts = parts.cost_by_seed(report, cost.candidate)
    shown = parts.supported(cost.median, amounts)
    text = f"{money(abs(shown), report.currency)} a month"
    if cost.share is not None:
        text += (
            f" ({share_of(cost.share * shown / cost.median)})" if shown != cost.median else f" ({share_of(cost.share)})"
        )
    if report.is_estimate:
        return f"an estimated {text}"
    return text if shown == cost.median else f"about {text}"


def cost_of(report: ComparisonReport, candidate: CandidateReport) -> Difference | None:
    """Return a candidate's difference in the monthly cost, or in node-hours if no node has a price."""
    return _difference(report, candidate, parts.MONTHLY) or _difference(report, candidate, "nodeHours")


def cost_doubt(report: ComparisonReport, cost: Difference) -> str:
    """Return why a difference in cost may not be real, or "" if there is no doubt."""
    if cost.backtest_error is not None:
        return "within the backtest error"
    if _is_small_saving(report, cost):
        return f"a saving of under {LEAST_SAVING:.0%} may not be real"
    if cost.is_noise:
        return "within noise"
    return FEW_SEEDS if cost.is_indicative else ""


def _is_small_saving(report: ComparisonReport, cost: Difference) -> bool:
    if any(candidate.name == cost.candidate and candidate.priced_by == "requests" for candidate in report.candidates):
        return False
    return report.backtest is not None and -LEAST_SAVING < (cost.share or 0.0) < 0


def _difference(report: ComparisonReport, candidate: CandidateReport, metric: str) -> Difference | None:
    return next(
        (found for found in report.differences if (found.candidate, found.metric) == (candidate.name, metric)), None
    )
