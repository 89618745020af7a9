"""Carry what the usual peak has shown into the comparison of the window."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.results.findings import identity

if TYPE_CHECKING:
    from stowplan_autoscaling.results.notes import Note
    from stowplan_autoscaling.results.review import Review, StaticFinding
    from stowplan_autoscaling.results.usual_peak import UsualPeak
    from stowplan_autoscaling.spec.recording import Gap

    from .comparison import CandidateReport, ComparisonReport, Finding, Ruling


@dataclass(slots=True)
class PeakFindings:
    """The harm and the gaps at the usual peak. The mappings are by candidate."""

    summary: UsualPeak | None = None
    rulings: list[Ruling] = field(default_factory=list)
    checks: list[StaticFinding] = field(default_factory=list)
    causes: dict[str, list[Finding]] = field(default_factory=dict)
    gaps: dict[str, list[Gap]] = field(default_factory=dict)
    notes: list[Note] = field(default_factory=list)

    @property
    def has_harm(self) -> bool:
        """Whether any candidate does harm at a peak."""
        return bool(self.checks) or any(ruling.kind == "harm" for ruling in self.rulings)

    def with_checks(self, review: Review) -> Review:
        """Return a review with the checks that fail at a peak, in place of the same ones of the window."""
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
        return replace(candidate, findings=(*causes.values(), *others))
