"""List what else a change does, and what its verdict rests on. Only what could change the decision is not folded."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import Listing
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.cost_choice import CostRule
from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.cosim.results.notes import Note, place_of
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import cost_by_seed, doubt_of, is_negligible
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import parts
from .effect import no_effect_clause, rebuilt_sentences, rollout_lines, saving_source, untested_setting
from .incidents import missed_incident_sentences
from .profiles import has_own_nodes, pending_lines, profile_lines
from .restarts import bill_sentences
from .side_effects import side_effects
from .sizes import size_doubts
from .small_changes import is_priced_by_requests, scope_sentence
from .transitions import present_cost, remaining_nodes, transition_line
from .verdict import COST_DOUBTS, Verdict, cost_of, is_open

_BY_REQUESTS: Final = "The change is priced by its requests, and may add or remove no node."
_COST_RULES: Final[dict[CostRule, str]] = {
    "clear-releases": "the nodes after rollouts with and without the profile",
    "unclear-releases": "rollouts with and without the profile, which give no clear difference",
    "small-change": "the price of the requests, because the change is small for its pool",
    "one-time-jobs": "the nodes, against a run that has the same one-time Jobs",
    "requests-grow": "the nodes, against the untouched cluster, because the requests grow",
    "smaller-saving": "the nodes, against the untouched cluster, because that gives the smaller saving",
    "no-saving": "the nodes, and counts as zero, because they cost less than a restart alone but not less than today",
    "same-restarts": "the nodes, against a run with the same restarts",
    "measured": "the nodes, against the untouched cluster",
}
_SETTLES: Final = "The simulated autoscaler changes today's nodes even without this change."
_BEHIND_HARM: Final = frozenset(
    {"released-since-peak", "sidecars", "no-autoscaler", "assumed-load", "boot-time", "measured"}
)
"""These notes say why pods find no room or are too few, so an answer about harm shows them too."""
_MOST: Final = 4
_WIDE_RANGE: Final = 0.2
"""The range of a saving over the seeds is a doubt from this share of the saving."""


def effect_blocks(report: ComparisonReport, subjects: Sequence[Subject], verdict: Verdict) -> list[Listing]:
    """Return the side effects that last, those that end, and other effects. They are folded if no change can pass."""

    def lasting(subject: Subject) -> list[str]:
        own = (effect for effect in side_effects(subject) if effect.lasts)
        return [" ".join(effect.why) if effect.clause in verdict.told else effect.text for effect in own]

    def passing(subject: Subject) -> list[str]:
        effects = sorted(side_effects(subject), key=lambda effect: -effect.downtime)
        lines = [effect.text for effect in effects if not effect.lasts]
        if not subject.has_gaps_in_runs and has_own_nodes(subject.candidate):
            lines.append(transition_line(report, subject.candidate))
        return lines

    is_folded = _none_passes(subjects) and not any(subject.is_open_to_review for subject in subjects)
    return [
        Listing("Side effects", _lines(subjects, lasting), most=2, is_folded=is_folded),
        Listing("Other effects", _lines(subjects, _other_effects), most=_MOST, is_folded=is_folded),
        Listing("Only while pods and nodes are replaced", _lines(subjects, passing), most=3, is_folded=is_folded),
    ]


def doubt_blocks(report: ComparisonReport, subjects: Sequence[Subject]) -> list[Listing]:
    """Return the list "Not certain", and a folded one of all else that the answer rests on."""
    notes = [note for note in report.notes if note.is_decisive]
    warnings = [note.sentences for note in notes if place_of(note, "change") == "answer"]
    premises = [note.sentences for note in _premises(report)]
    backtest, scope = "", scope_sentence(report) if report.seeds else ""
    if report.backtest is not None:
        # The changed workloads have their own doubts and gaps, and the error of the others does not matter here.
        backtest = parts.backtest_sentence(replace(report.backtest, workloads=()))
        if not any(gap.code == "poor-backtest" and gap.candidates for gap in report.coverage.gaps):
            # Such a gap says what differs.
            backtest = f"{backtest} {parts.difference_sentence(report.backtest)}".rstrip()
    doubts = [missed_incident_sentences(report, subjects), *_lines(subjects, _doubts)]
    if all_do_harm(subjects):
        behind_harm = [note.sentences for note in notes if note.code in _BEHIND_HARM]
        shown = [*behind_harm, *warnings, "" if report.scope.is_whole_cluster else scope]
    else:
        shown = [*doubts, "" if parts.is_close(report.backtest) else backtest, *warnings, *premises[:_MOST], scope]
        if premises[_MOST:]:
            shown.append(f"The details list {counted(len(premises) - _MOST, 'more assumption')}.")
    if report.seeds and unstated_gaps(report) and not _none_passes(subjects):
        shown.append("Some other parts of the cluster were not simulated. The details name them.")
    basis = [_runs(report), backtest, *doubts, *_lines(subjects, _basis), *premises, scope]
    rest = [line for line in dict.fromkeys(basis) if line and line not in shown]
    return [Listing("Not certain", list(filter(None, shown))), Listing("What this rests on", rest, is_folded=True)]


def _premises(report: ComparisonReport) -> list[Note]:
    notes = (note for note in report.notes if note.is_decisive and note.code != "rollouts")
    return [note for note in notes if place_of(note, "change") != "answer"]


def unstated_gaps(report: ComparisonReport) -> list[GapReport]:
    """Return the notable gaps that block no change, and that "Not certain" does not list."""
    subjects = [Subject(report, side) for side in report.candidates if not side.is_baseline]
    listed = set() if all_do_harm(subjects) else {note.code for note in _premises(report)[:_MOST]}
    gaps = report.coverage.notable_gaps
    return [gap for gap in gaps if not gap.candidates and gap.code not in listed]


def all_do_harm(subjects: Sequence[Subject]) -> bool:
    """Return whether every candidate does harm, so that its lesser effects cannot change the decision."""
    return all(subject.report.rulings_of(subject.candidate.name, "harm") for subject in subjects)


def _none_passes(subjects: Sequence[Subject]) -> bool:
    return all(is_open(subject.report, subject.candidate.name) for subject in subjects)


def _lines(subjects: Sequence[Subject], of: Callable[[Subject], Iterable[str]]) -> list[str]:
    return parts.by_candidate({subject.candidate.name: list(filter(None, of(subject))) for subject in subjects})


def _other_effects(subject: Subject) -> list[str]:
    report, candidate = subject.report, subject.candidate
    cost = cost_of(report, candidate)
    return [
        # Of several alternatives, the headline does not say why one gets a caution.
        sentence(no_effect_clause(subject)) if len(report.candidates) > 2 and untested_setting(subject) else "",
        saving_source(subject, cost) if cost and cost.outcome == "better" and has_own_nodes(candidate) else "",
        # The headline has these sentences only for one change, or for the best alternative.
        bill_sentences(subject) if len(report.candidates) > 2 and candidate.name != report.verdict.recommended else "",
        *profile_lines(candidate, cost, report.currency),
        *pending_lines(candidate.after_releases),
        *rollout_lines(report, candidate.name),
        rebuilt_sentences(report, candidate.name) if not subject.has_gaps_in_runs else "",
    ]


def _doubts(subject: Subject) -> list[str]:
    report, candidate = subject.report, subject.candidate
    if not report.seeds:
        return []
    amounts, cost = cost_by_seed(report, candidate.name), cost_of(report, candidate)
    is_wide = bool(cost and amounts and max(amounts) - min(amounts) > _WIDE_RANGE * abs(cost.median))
    return [
        (parts.cost_range(report, candidate.name) if is_wide else "") or _cost_doubt(subject),
        parts.price_doubt(candidate) if len(report.candidates) > 2 and not report.has_own_goals else "",
        _BY_REQUESTS if cost and is_priced_by_requests(candidate, cost) else "",
        _SETTLES if present_cost(report, subject.baseline) else "",
        remaining_nodes(subject.baseline, candidate) if not subject.has_gaps_in_runs else "",
        *size_doubts(report, candidate),
    ]


def _basis(subject: Subject) -> list[str]:
    report, candidate = subject.report, subject.candidate
    lines = [parts.cost_range(report, candidate.name), _cost_doubt(subject)]
    if cost_of(report, candidate) and (basis := _COST_RULES.get(candidate.cost_choice.rule)):
        lines.append(f"The difference in cost is based on {basis}.")
    rebuilt = report.review.rebuilt_of(candidate.name) if report.review else None
    if rebuilt and not rebuilt.after.missing_pods and not subject.has_gaps_in_runs:
        lines.append("Every pod still finds a node once pods and nodes are replaced.")
    return lines


def _runs(report: ComparisonReport) -> str:
    count = len(report.seeds)
    if not count:
        return ""
    if report.backtest is None:
        runs = f"{counted(count, 'run')} of {seconds(report.duration)} at the present load"
        return f"The figures are from {runs}. Without history, there is no backtest."
    return f"The figures are from {counted(count, 'replay')} of {seconds(report.duration)} from {report.start[:10]}."


def _cost_doubt(subject: Subject) -> str:
    """Return why a difference in the cost of the nodes may not be real, or "" if there is no doubt."""
    cost = cost_of(subject.report, subject.candidate)
    if not cost or not cost.median or is_negligible(cost) or is_priced_by_requests(subject.candidate, cost):
        return ""
    doubt = doubt_of(subject.report, cost)
    if doubt == "few-seeds":
        return "Runs differ by chance, and there were too few to be sure of the amount. --seeds 4 adds runs."
    return f"The difference in cost is uncertain: {COST_DOUBTS[doubt]}." if doubt else ""
