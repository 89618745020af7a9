"""Write the first sentences of an answer: whether the change is safe, and what it costs."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum
from math import inf
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted, money, share_of
from stowplan_autoscaling.base.text.blocks import Cell, Paragraph
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.releases import ONCE_REPLACED
from stowplan_autoscaling.cosim.results.review import FILTER, RebuiltComparison, Review, StaticFinding
from stowplan_autoscaling.inputs.keys import BATCH, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gap_codes import GAP_CODES
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.judge.checks.failures import check_prediction
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import (
    candidate_outcome,
    shrunk_at_assumed_load,
    tightened_without_usage,
)
from stowplan_autoscaling.questions.judge.verdicts.case import LEAST_SAVING
from stowplan_autoscaling.questions.judge.verdicts.later_cost import later_cost
from stowplan_autoscaling.questions.judge.verdicts.outcomes import HARMS
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import deciding_releases, is_clear
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    CostDoubt,
    Difference,
    StatedCost,
)

from . import parts
from .effect import no_effect_clause, untested_setting
from .governed import governed_outcome
from .landing import landing_sentence
from .predictions import failed_checks, measured_harms, prediction
from .profiles import no_saving_sentences, with_credited_cost
from .queues import shorter_wait_sentence
from .repairs import repair_sentence
from .restarts import bill_sentences
from .side_effects import side_effects
from .sizes import requests_sentence
from .small_changes import awaits_cost
from .waits import wait_sentence

COST_DOUBTS: Final[dict[CostDoubt, str]] = {
    "": "",
    "backtest": "within the backtest error",
    "small-saving": f"a saving of under {LEAST_SAVING:.0%} may not be real",
    "noise": "within noise",
    "few-seeds": "too few seeds to be sure",
}
_HEADLINE: Final = 150
"""So many characters fit on two lines of a terminal, wherever they wrap."""


class VerdictWord(Enum):
    """The word that the headline about a change begins with, and its badge."""

    NO_HARM = "No harm found", Cell("no harm", "good")
    CAUTION = "Caution", Cell("caution", "doubtful")
    HARM = "Harm", Cell("harm", "bad")
    NOT_EVALUATED = "Not evaluated", Cell("not evaluated", "doubtful")

    def __init__(self, word: str, badge: Cell) -> None:
        self.word, self.badge = word, badge


_COST_FOLLOWS: Final = "The cost needs the whole replay."
_IN_GENERAL: Final = {
    VerdictWord.CAUTION: "the change has a side effect that lasts",
    VerdictWord.HARM: "a workload would get less than it needs",
    VerdictWord.NOT_EVALUATED: "the effect of this change on capacity is not known",
}
"""These stand in for a clause that is too long for a headline. The blocks below it then have that clause."""


class Verdict(NamedTuple):
    """What an answer decides. The first of its `sentences` does so alone.

    `told` has the clauses that it states, so that no other block repeats them. `chosen` is the best of several changes.
    """

    sentences: Sequence[str]
    badge: Cell
    told: Sequence[str] = ()
    chosen: str = ""

    @property
    def text(self) -> str:
        """Return all its sentences."""
        return " ".join(filter(None, self.sentences))

    @property
    def paragraphs(self) -> list[Paragraph]:
        """Return the headline, which has the second sentence too if that fits, and a paragraph of the others."""
        sentences = list(filter(None, self.sentences))
        count = 2 if _fits(*sentences[:2]) else 1
        first, rest = " ".join(sentences[:count]), " ".join(sentences[count:])
        return [Paragraph(first, "headline", badge=self.badge), Paragraph(rest, is_apart=True)]


def verdict_of(report: ComparisonReport) -> Verdict:
    """Say whether one change of a real cluster is safe. Of several, or with the user's goals, say which is best."""
    subjects = [Subject(report, candidate) for candidate in report.candidates if not candidate.is_baseline]
    if report.review is not None and not report.has_own_goals and subjects:
        return _safety(subjects[0]) if len(subjects) == 1 else _of_alternatives(report, subjects)
    first, *rest = _stored(report)
    doubt = parts.poor_replay(report.backtest) if report.review else ""
    of_prices = {subject.candidate.name: [parts.price_doubt(subject.candidate)] for subject in subjects}
    rest += parts.by_candidate(of_prices)
    return Verdict([first, doubt, *rest], _recommendation(report), chosen=report.verdict.recommended)


def outcome_of(subject: Subject) -> VerdictWord:
    """Return the word of a change with its badge. A gate on harm and not-evaluated passes the first two outcomes."""
    word = candidate_outcome(subject).word
    return next(outcome for outcome in VerdictWord if outcome.word == word)


def is_open(report: ComparisonReport, name: str) -> bool:
    """Return whether harm, a gap or its status keeps a candidate from passing."""
    candidate = next(candidate for candidate in report.candidates if candidate.name == name)
    return outcome_of(Subject(report, candidate)) in {VerdictWord.HARM, VerdictWord.NOT_EVALUATED}


def outcomes_verdict(report: ComparisonReport) -> Verdict:
    """Say which alternatives do harm, which do none, and which have no verdict."""
    names: dict[VerdictWord, list[str]] = {outcome: [] for outcome in VerdictWord}
    for candidate in report.candidates:
        if not candidate.is_baseline:
            names[outcome_of(Subject(report, candidate))].append(candidate.name)
    sentences = [f"{outcome.word} at {some_of(own, 8)}." for outcome, own in names.items() if own]
    gravity = VerdictWord.HARM, VerdictWord.NOT_EVALUATED, VerdictWord.CAUTION, VerdictWord.NO_HARM
    worst = next(outcome for outcome in gravity if names[outcome])
    return Verdict([" ".join(sentences), parts.poor_replay(report.backtest)], worst.badge)


def _of_alternatives(report: ComparisonReport, subjects: Sequence[Subject]) -> Verdict:
    if awaits_cost(report):
        outcomes = outcomes_verdict(report)
        return Verdict([*outcomes.sentences, _COST_FOLLOWS], outcomes.badge)
    for best in subjects:
        if (name := best.candidate.name) == report.verdict.recommended and report.is_complete:
            outcome = outcome_of(best)
            sentences = f"{outcome.word} at {_as_best(best, subjects)}.", _effect(best), bill_sentences(best)
            return Verdict([*sentences, parts.poor_replay(report.backtest)], outcome.badge, chosen=name)
    if any(is_open(report, subject.candidate.name) for subject in subjects):
        return outcomes_verdict(report)
    idle = set(map(_untested, subjects))
    if len(idle) == 1 and (clause := idle.pop()):
        return Verdict([f"Caution: {clause}."], VerdictWord.CAUTION.badge, [clause])
    outcomes = outcomes_verdict(report)
    first, doubt = outcomes.sentences
    summary = "None is clearly better than the cluster as it is."
    if any(map(moves_pods, subjects)):
        summary = "None clearly saves, but the pods would land differently."
    elif any(map(shortens_wait, subjects)):
        summary = "None clearly saves, but new replicas could be ready sooner."
    return Verdict([first, summary, doubt], outcomes.badge)


def _as_best(best: Subject, subjects: Sequence[Subject]) -> str:
    """Name the recommended alternative, as in "a target of 70%, which is cheapest"."""
    name, setting = best.candidate.name, best.candidate.description
    if setting == f"target={name}" and name.isdigit():
        diff = best.report.review.diff_of(name) if best.report.review else ()
        is_share = any(field.path.endswith("averageUtilization") for change in diff for field in change.fields)
        name = f"a target of {name}%" if is_share else f"a target of {name}"
    elif setting.endswith(f"={name}") and " " not in setting:
        name = setting
    cost = stated_change(best)
    can_compare = cost < 0 and not any(subject.candidate.cost_choice.reason for subject in subjects)
    if can_compare and all(_shown_cost(best) <= _shown_cost(subject) for subject in subjects if not subject.has_gaps):
        return f"{name}, which is cheapest"
    return f"{name}, the best alternative"


def _shown_cost(subject: Subject) -> float:
    cost = with_credited_cost(subject.report, subject.candidate).predicted(parts.MONTHLY)
    return cost.median if cost else inf


def stated_change(subject: Subject) -> float:
    """Return the change of the monthly cost that the headline states, or 0 if it states none."""
    outcome = subject.candidate.outcome
    return outcome.cost.monthly if outcome and outcome.cost else 0.0


def shortens_wait(subject: Subject) -> bool:
    """Return whether a change passes, and clearly shortens the wait for new replicas."""
    wait = subject.candidate.wait
    if wait is None or is_open(subject.report, subject.candidate.name):
        return False
    return wait.is_clear and not wait.is_longer


def moves_pods(subject: Subject) -> bool:
    """Return whether a change passes, and clearly changes where pods land without saving money."""
    releases = subject.candidate.after_releases
    if releases is None or not releases.landings or is_open(subject.report, subject.candidate.name):
        return False
    return not releases.places_pods and stated_change(subject) >= 0


def _stored(report: ComparisonReport) -> Sequence[str]:
    return report.verdict.sentences or [report.verdict.summary]


def _fits(*sentences: str) -> bool:
    return len(" ".join(sentences)) <= _HEADLINE


def _recommendation(report: ComparisonReport) -> Cell:
    name = report.verdict.recommended
    if name in {"", report.baseline} and any(rank.status == "not evaluated" for rank in report.verdict.ranking):
        return Cell("not evaluated", "doubtful")
    if not name:
        return Cell("no recommendation", "bad")
    return Cell("no change") if name == report.baseline else Cell("recommended", "good")


def _safety(subject: Subject) -> Verdict:
    outcome, report = outcome_of(subject), subject.report
    if outcome is VerdictWord.NO_HARM:
        if report.review is not None and not subject.has_run:
            return Verdict(["No harm found.", _why_no_run(report.review, subject.candidate.name)], outcome.badge)
        return Verdict(["No harm found.", *_effects(subject), bill_sentences(subject)], outcome.badge)
    if outcome is VerdictWord.HARM:
        clause, rest = _worst_harm(subject)
    elif outcome is VerdictWord.CAUTION:
        clause = _worst_caution(subject)
        rest = (
            [*_with_cost(subject, wait_sentence(subject.candidate)), bill_sentences(subject)] if subject.has_run else []
        )
    else:
        clause = _missing(subject)
        rest = [] if clause else list(report.verdict.lines)
        if subject.has_run and subject.is_open_to_review:
            rest = [*_with_cost(subject, wait_sentence(subject.candidate)), bill_sentences(subject)]
    if not clause or not _fits(f"{outcome.word}: {clause}."):
        clause = _IN_GENERAL[outcome]
    if (doubt := parts.far_off(report.backtest)) != clause:
        rest.append(sentence(doubt))
    return Verdict([f"{outcome.word}: {clause}.", *rest], outcome.badge, [clause])


def _effects(subject: Subject) -> list[str]:
    """Return the sentences on the cost, the wait and where the pods land. The first is for the headline."""
    landing = landing_sentence(subject.candidate.after_releases) if moves_pods(subject) else ""
    sentences = _with_cost(subject, wait_sentence(subject.candidate), landing)
    return [" ".join(sentences)] if _fits(f"{VerdictWord.NO_HARM.word}.", *sentences) else sentences


def _with_cost(subject: Subject, *others: str) -> list[str]:
    """Return what the change repairs, these sentences, and the cost. That precedes them if it states an amount."""
    cost = [_effect(subject), _full_node_doubt(subject)]
    effects = [shorter_wait_sentence(subject), *others]
    if stated_change(subject) > 0 and subject.has_moved("podsWaited") and not subject.changes_autoscalers:
        effects.append(governed_outcome(subject))  # It is what the higher cost buys.
    sentences = [*cost, *effects] if stated_change(subject) else [*effects, *cost]
    return list(filter(None, [repair_sentence(subject), *sentences]))


def _full_node_doubt(subject: Subject) -> str:
    """Return what the cost assumes if the changed pods ran on a node without free CPU, or else ""."""
    if awaits_cost(subject.report):
        return ""
    starved = {name for gap in subject.report.coverage.gaps if gap.code == "node-cpu-full" for name in gap.workloads}
    changed = starved.intersection(subject.objects)
    if not changed:
        return ""
    if all(Key.parse(name).kind in BATCH for name in changed):
        return "The cost assumes the run times of a full node. With more CPU, the pods may end sooner and cost less."
    return "The cost assumes the usage on a full node. With more CPU, the pods may use more."


def _why_no_run(review: Review, name: str) -> str:
    """Return why a harmless change needed no run."""
    diff = review.diff_of(name)
    if not diff and review.diff is None:
        return "Nothing changes in the fields that a snapshot holds."
    if not diff:
        return "Nothing changes."
    if any(change.bearing == "release" for change in diff):
        return "No capacity setting changes. A release is assumed to need what the last one did."
    return "Nothing in this change affects capacity."


def _worst_caution(subject: Subject) -> str:
    """Return the clause on the worst reason for caution with a change that does no harm."""
    worst = candidate_outcome(subject).cautions[0]
    if worst == "side-effect":
        return next(effect.clause for effect in side_effects(subject) if effect.lasts)
    if worst == "unchecked":
        return next(check.reason for check in candidate_outcome(subject).checks if check.is_caution)
    if worst == "poor-replay":
        return parts.far_off(subject.report.backtest)
    if worst == "assumed-load" and (tightened := tightened_without_usage(subject)):
        return f"{named(tightened)} would get a lower limit, and the real usage is unknown"
    if worst == "assumed-load":
        return f"{named(shrunk_at_assumed_load(subject))} would have fewer replicas, and the real load is unknown"
    return _untested(subject)


def _untested(subject: Subject) -> str:
    """Return the clause for a change that no run reached, or else ""."""
    clause = no_effect_clause(subject)
    return f"{clause} in the simulation, so it is untested" if untested_setting(subject) else clause


def _worst_harm(subject: Subject) -> tuple[str, list[str]]:
    """Return who lacks what, and the sentences on the other harmed workloads and on the saving."""
    report, name = subject.report, subject.candidate.name
    harms, checks = measured_harms(report, name), failed_checks(report, name)
    how_often: tuple[str, ...] = ()
    if checks and checks[0].check == FILTER:
        clause, first = _misplacement(checks[0]), checks[0].workload
    elif harms and (harms[0].workload or not checks):
        clause, first = prediction(report, harms[0]), harms[0].workload
        if harms[0].check == "peak" and _fits(f"{VerdictWord.HARM.word}: {clause}."):
            how_often = harms[0].why
    elif checks:
        clause, first = check_prediction(checks[0]), checks[0].workload
    elif "harm" in subject.candidate.drill_statuses:
        return "a workload would fare worse in a drill than it does today", []
    else:
        return "the change is worse than the cluster as it is", list(report.verdict.lines)
    harmed = dict.fromkeys(harm.workload for harm in report.rulings_of(name, "harm"))
    others = [workload for workload in harmed if workload not in {"", first}]
    also = f"The change also harms {named(others)}." if others else ""
    return clause, [*how_often, also, _saving_despite_outages(subject)]


def _misplacement(check: StaticFinding) -> str:
    """Return the clause with the workload, and with the node and the filter if they fit into a headline."""
    node, plugin = check.evidence["node"], check.evidence["by"]
    clause = f"a pod of {check.workload} would be bound to node {node}, which the filter of {plugin} refuses"
    return clause if _fits(f"{VerdictWord.HARM.word}: {clause}.") else check_prediction(check)


def _missing(subject: Subject) -> str:
    """Return why a change has no verdict, or "" if only the lines of the ranking say that."""
    report, name = subject.report, subject.candidate.name
    if not report.is_complete:
        return "not all runs have finished"
    if any(ruling.blocks for ruling in report.rulings_of(name)):
        return f"{counted(len(report.seeds), 'run')} cannot rule out harm"
    gaps = report.coverage.gaps_of(name)
    if not gaps:
        return "a drill of the change has no verdict" if "not evaluated" in subject.candidate.drill_statuses else ""
    reason, row = gaps[0].reason, GAP_CODES.get(gaps[0].code)
    if row is not None and row.brief and not _fits(f"{VerdictWord.NOT_EVALUATED.word}: {reason}."):
        return row.brief
    return reason


def _saving_despite_outages(subject: Subject) -> str:
    """Return what a change would save if downtime is its only harm. Any other saving may come from missing pods."""
    stated = candidate_outcome(subject).cost
    if stated is None or stated.monthly >= 0 or stated.doubt == "small-saving":
        return ""
    blocking = (ruling for ruling in subject.report.rulings_of(subject.candidate.name) if ruling.blocks)
    if any(family_of(ruling.metric) != "downtime" for ruling in blocking):
        return ""
    return f"It would save {_monthly(subject, stated)}."


def _effect(subject: Subject) -> str:
    """Return the sentence on the cost or, if that stays, on what else the change does."""
    report, candidate = subject.report, subject.candidate
    if awaits_cost(report):
        return _COST_FOLLOWS
    cost = subject.difference(parts.MONTHLY)
    rebuilt = report.review.rebuilt_of(candidate.name) if report.review else None
    later = sentence(later_cost(rebuilt)) if rebuilt and rebuilt.costs_more else ""
    if candidate.cost_choice.reason:
        return parts.price_doubt(candidate)
    releases = deciding_releases(candidate)
    stated = candidate_outcome(subject).cost
    if stated is not None and stated.monthly:
        verb = "May save" if stated.doubt == "small-saving" else "Saves"
        now = f"Costs {_monthly(subject, stated)} more" if stated.monthly > 0 else f"{verb} {_monthly(subject, stated)}"
        if releases is not None:
            return f"{now}, {ONCE_REPLACED}. {later}".strip()
        return f"{now} at first. {later}" if later else f"{now}."
    if cost is not None and is_clear(candidate, cost):
        return later or "The cost is about the same."
    has_caution = outcome_of(subject) is VerdictWord.CAUTION
    if of_cost := later or (no_saving_sentences(releases, has_caution=has_caution) if releases else ""):
        return of_cost
    news = governed_outcome(subject) or requests_sentence(report, candidate) or _gains(report, candidate)
    # The requests of a side count its Pending pods, which a repair may end, and a stuck rollout adds.
    is_stuck = any("rollout" in found.evidence and found.objects[0] in subject.objects for found in candidate.findings)
    if repair_sentence(subject) or is_stuck or (subject.changes_autoscalers and wait_sentence(candidate)):
        news = ""
    if cost is not None and bill_sentences(subject) and not (rebuilt and rebuilt.has_other_cost):
        if subject.bill_overrules_control:
            of_bill = "The bill does not clearly change." if cost.median else "No saving would reach the bill."
            return f"{news} {of_bill}".strip()
        return f"{news} The change itself has no {'clear ' if cost.median else ''}effect on the cost.".strip()
    return f"{news} {_without_clear_change(cost, rebuilt)}".strip()


def _without_clear_change(cost: Difference | None, rebuilt: RebuiltComparison | None) -> str:
    """Return the sentence on a cost that the replay does not show to change."""
    if rebuilt and rebuilt.has_other_cost:
        return "It costs less once pods and nodes are replaced."
    if cost is None:
        return ""
    if (cost.backtest_error or 0.0) > LEAST_SAVING:
        # Such an error can hide a change that matters.
        return f"The cost may {'rise' if cost.median > 0 else 'fall'}. The replay is too far off to say by how much."
    return "The cost does not clearly change." if cost.median else "The cost stays the same."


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


def _monthly(subject: Subject, cost: StatedCost) -> str:
    report = subject.report
    text = f"{money(abs(cost.monthly), report.currency)} a month"
    if cost.share is not None:
        text += f" ({share_of(cost.share)})"
    if report.is_estimate:
        return f"an estimated {text}"
    return f"about {text}" if parts.cost_range(report, subject.candidate.name) else text


def cost_of(report: ComparisonReport, candidate: CandidateReport) -> Difference | None:
    """Return a candidate's difference in the monthly cost, or in node-hours if no node has a price."""
    return _difference(report, candidate, parts.MONTHLY) or _difference(report, candidate, "nodeHours")


def _difference(report: ComparisonReport, candidate: CandidateReport, metric: str) -> Difference | None:
    return next(
        (found for found in report.differences if (found.candidate, found.metric) == (candidate.name, metric)), None
    )
