"""Decide what a candidate comes to: the word of its headline, its stated cost, and what the gates read."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateOutcome,
    CautionKind,
    ComparisonReport,
    OutcomeWord,
    Rank,
    SideEffectReport,
)

from .needed_checks import checks_of
from .no_effect import no_effect
from .side_effects import side_effects_of
from .stated_cost import gated_rises, stated_cost
from .subject import Subject

POOR_BACKTEST: Final = 0.1
_LIMITS: Final = (".resources.limits.cpu", ".resources.limits.memory")
_FEWER: Final = 0.95
_UNJUDGED: Final = frozenset({"no results", "unknown", "not evaluated"})


def with_outcomes(report: ComparisonReport) -> ComparisonReport:
    """Return a comparison in which each candidate but the baseline has its outcome."""
    candidates = tuple(
        candidate if candidate.is_baseline else replace(candidate, outcome=_decided(Subject(report, candidate)))
        for candidate in report.candidates
    )
    return replace(report, candidates=candidates)


def candidate_outcome(subject: Subject) -> CandidateOutcome:
    """Return a candidate's outcome, or decide it if the comparison is not concluded yet."""
    return subject.candidate.outcome or _decided(subject)


def _decided(subject: Subject) -> CandidateOutcome:
    """Return the outcome that follows from a candidate's rulings, differences and gaps."""
    name = subject.candidate.name
    ranks = (rank for rank in subject.report.verdict.ranking if rank.candidate == name)
    rank = next(ranks, Rank(candidate=name, status="no results"))
    side_effects, checks = side_effects_of(subject), checks_of(subject)
    word = _objection(subject, rank)
    cautions: tuple[CautionKind, ...] = ()
    if word is None:
        cautions = tuple(_cautions(subject, side_effects, checks))
        word = "Caution" if cautions else "No harm found"
    return CandidateOutcome(
        word=word,
        cost=stated_cost(subject),
        side_effects=side_effects,
        cautions=cautions,
        gated_statuses=tuple(dict.fromkeys(_gated_statuses(subject, rank))),
        gated_rises=tuple(gated_rises(subject)),
        checks=checks,
    )


def _objection(subject: Subject, rank: Rank) -> OutcomeWord | None:
    """Return the word for a change that does not pass, or None for one that does."""
    report, status = subject.report, rank.status
    # A loss in one of the user's goals gives a status, but no ruling.
    is_bad = status in {"pods missing", "misses a limit"} or (status in {"worse", "trade-off"} and not report.rulings)
    if (is_bad and report.is_complete) or report.rulings_of(rank.candidate, "harm"):
        return "Harm"
    if "harm" in subject.candidate.drill_statuses:
        return "Harm"
    if "not evaluated" in subject.candidate.drill_statuses:
        return "Not evaluated"
    is_undecided = any(ruling.blocks for ruling in report.rulings_of(rank.candidate))
    if subject.has_gaps or is_undecided or status in _UNJUDGED or not report.is_complete:
        return "Not evaluated"
    return None


def _cautions(
    subject: Subject, side_effects: Sequence[SideEffectReport], checks: Sequence[CheckReport]
) -> Iterator[CautionKind]:
    if any(effect.lasts for effect in side_effects):
        yield "side-effect"
    if subject.has_run and (shrunk_at_assumed_load(subject) or tightened_without_usage(subject)):
        yield "assumed-load"
    if any(check.is_caution for check in checks):
        yield "unchecked"
    if not subject.has_run:
        return
    backtest = subject.report.backtest
    if backtest is not None and is_poor(backtest):
        yield "poor-replay"
    if no_effect(subject) is not None:
        yield "no-effect"


def shrunk_at_assumed_load(subject: Subject) -> list[str]:
    """Return the workloads that have fewer replicas in runs whose load is assumed, and so cannot show a shortage."""
    if not any(note.code == "assumed-load" for note in subject.report.notes):
        return []
    effects = subject.candidate.workloads
    return [effect.workload for effect in effects if 0 < effect.after.replicas < _FEWER * effect.before.replicas]


def tightened_without_usage(subject: Subject) -> list[str]:
    """Return the workloads of manifests alone that get a lower limit."""
    report = subject.report
    if report.review is None or not any(note.code == "manifests-alone" for note in report.notes):
        return []
    tightened: list[str] = []
    for change in report.review.diff_of(subject.candidate.name):
        # A container that is added whole had no higher limit.
        limits = [field for field in change.fields if field.path.endswith(_LIMITS) and not field.subtree.endswith("]")]
        if change.action == "changed" and any(is_lower(limit.new, limit.old) for limit in limits):
            tightened += change.workloads
    return tightened


def _gated_statuses(subject: Subject, rank: Rank) -> Iterator[str]:
    """Yield the statuses that a gate holds against a candidate.

    A loss within the backtest error counts as a loss, and harm that the seeds cannot rule out counts as harm. A gap
    counts even where harm was found, because a gate that accepts this harm does not know the rest.
    """
    yield rank.status
    yield rank.face_value or rank.status
    if any(ruling.blocks for ruling in subject.report.rulings_of(rank.candidate)):
        yield "harm"
    if subject.has_gaps:
        yield "not-evaluated"


def is_poor(backtest: Backtest) -> bool:
    """Return whether a total of the backtest is so far off that the reader must be told."""
    return any(abs(each.error or 0.0) > POOR_BACKTEST for each in backtest.decisive_totals)
