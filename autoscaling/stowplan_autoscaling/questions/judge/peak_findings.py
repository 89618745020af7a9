"""Carry what the usual peak has shown into the comparison of the window."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings import identity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.checks import CheckReport
    from stowplan_autoscaling.cosim.results.notes import Note
    from stowplan_autoscaling.cosim.results.review import Review, StaticFinding
    from stowplan_autoscaling.cosim.results.usual_peak import PeakCoverage, ReplayedPeak, UsualPeak
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.runs.storage.comparison import (
        CandidateReport,
        ComparisonReport,
        Finding,
        Ruling,
    )

_Item = TypeVar("_Item")


class PeakHarm(NamedTuple):
    """What would happen to a workload, as a clause, under the load of the Unix time `at`."""

    candidate: str
    workload: str
    clause: str
    at: int


@dataclass(slots=True)
class PeakFindings:
    """The harm and the gaps at the usual peak. The mappings are by candidate."""

    summary: UsualPeak | None = None
    rulings: list[Ruling] = field(default_factory=list)
    checks: list[StaticFinding] = field(default_factory=list)
    causes: dict[str, list[Finding]] = field(default_factory=dict)
    gaps: dict[str, list[Gap]] = field(default_factory=dict)
    notes: list[Note] = field(default_factory=list)
    harms: list[PeakHarm] = field(default_factory=list)
    milder_gaps: dict[str, list[Gap]] = field(default_factory=dict)
    """The gaps of the window whose place one of `gaps` takes."""
    records: dict[str, list[CheckReport]] = field(default_factory=dict)
    """How the check of the peak ended, and the checks that only its load needs."""
    judged_jobs: dict[str, list[str]] = field(default_factory=dict)
    """The CronJobs that were judged by their earlier runs, so that the window needs no usage of theirs."""
    replayed: dict[str, list[ReplayedPeak]] = field(default_factory=dict)
    effective: set[str] = field(default_factory=set)
    coverage: dict[str, PeakCoverage] = field(default_factory=dict)
    is_of_cluster: bool = False
    """Whether the two weeks of the whole cluster were needed and read."""

    def add(self, other: PeakFindings) -> None:
        """Add the findings of another run, without those that are known."""
        _extend(self.rulings, other.rulings)
        _extend(self.checks, other.checks)
        _extend(self.notes, other.notes)
        _extend(self.harms, other.harms)
        _extend_each(self.causes, other.causes)
        _extend_each(self.milder_gaps, other.milder_gaps)
        _extend_each(self.records, other.records)
        _extend_each(self.judged_jobs, other.judged_jobs)
        _extend_each(self.replayed, other.replayed)
        for name, gaps in other.gaps.items():
            known = {(gap.code, gap.workloads) for gap in self.gaps.setdefault(name, [])}
            self.gaps[name] += [gap for gap in gaps if (gap.code, gap.workloads) not in known]
        self.effective |= other.effective
        self.coverage |= other.coverage
        self.is_of_cluster |= other.is_of_cluster

    def without_harm(self, candidates: Iterable[str]) -> list[str]:
        """Return those of some candidates for which no harm is proven."""
        harmful = {ruling.candidate for ruling in self.rulings if ruling.kind == "harm"}
        harmful.update(check.candidate for check in self.checks)
        return [name for name in candidates if name not in harmful]

    @property
    def has_harm(self) -> bool:
        """Whether any candidate does harm at a peak."""
        return bool(self.checks) or any(ruling.kind == "harm" for ruling in self.rulings)

    def with_checks(self, review: Review) -> Review:
        """Return a review with the checks that fail at a peak, in place of the same ones of the window."""
        for name, checks in self.records.items():
            review = review.with_checks(name, *checks)
        failed = {(check.candidate, check.workload, check.check) for check in self.checks}
        others = [check for check in review.findings if (check.candidate, check.workload, check.check) not in failed]
        return replace(review, findings=(*self.checks, *others))

    def stated_in(self, report: ComparisonReport) -> ComparisonReport:
        """Return a comparison with the peaks, their notes, and the causes of their harm."""
        texts = [note.text for note in self.notes]
        return replace(
            report,
            usual_peak=self.summary,
            candidates=tuple(self._with_causes(candidate, report.seeds) for candidate in report.candidates),
            notes=(*self.notes, *report.notes),
            assumptions=(*texts, *report.assumptions),
            premises=(*(note.text for note in self.notes if note.is_decisive), *report.premises),
        )

    def _with_causes(self, candidate: CandidateReport, seeds: tuple[int, ...]) -> CandidateReport:
        """Put each cause at a peak in the place of the same one in the window, whose fix would be too small."""
        causes = {identity(cause): replace(cause, seeds=seeds) for cause in self.causes.get(candidate.name, ())}
        others = [found for found in candidate.findings if not found.code or identity(found) not in causes]
        return replace(candidate, findings=(*causes.values(), *others), peak=self.coverage.get(candidate.name))


def _extend(items: list[_Item], more: Iterable[_Item]) -> None:
    for item in more:
        if item not in items:
            items.append(item)


def _extend_each(items: dict[str, list[_Item]], more: Mapping[str, list[_Item]]) -> None:
    for name, own in more.items():
        _extend(items.setdefault(name, []), own)
