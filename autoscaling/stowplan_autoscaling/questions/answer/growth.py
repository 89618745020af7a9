"""Word the answer for candidates that multiply the load: how far it can grow, and what stops it first."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from stowplan_autoscaling.base.text.blocks import Block, FindingCard, FindingList, Paragraph
from stowplan_autoscaling.cosim.loading.changed_fields import LOAD
from stowplan_autoscaling.cosim.results.findings import identity, rank
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Finding

from . import parts
from .harm_cards import of_candidates
from .verdict import Verdict, is_open, outcomes_verdict


def growth_verdict(report: ComparisonReport) -> Verdict | None:
    """Say which loads the cluster takes, if the alternatives differ in their load. None of them is advice."""
    loads = {candidate.name: _loads(report, candidate) for candidate in report.candidates if not candidate.is_baseline}
    if len(set(loads.values())) < 2 or not report.is_complete:
        return None
    return outcomes_verdict(report)


def first_limits(report: ComparisonReport, harmful: Mapping[str, Sequence[Finding]]) -> dict[str, Finding | None]:
    """Return the limit that each candidate with another load meets first, or None for one that meets none.

    `harmful` has each candidate's findings that explain harm. A limit that harms nobody does not stop the growth.
    Nor does one that a workload meets only because the run lacks the nodes that its provider would create.
    """
    baseline = next(candidate for candidate in report.candidates if candidate.is_baseline)
    today = {
        identity(finding): _extent(finding) for finding in baseline.findings if has_trait(finding, Trait.LIMITS_GROWTH)
    }
    limits = {}
    for candidate in report.candidates:
        if candidate.is_baseline or not candidate.runs or not _loads(report, candidate):
            continue
        gaps = report.coverage.gaps_of(candidate.name)
        unplaced = {name for gap in gaps if gap.code == "node-not-simulated" for name in gap.workloads}
        met = [
            finding
            for finding in sorted(candidate.findings, key=rank)
            if has_trait(finding, Trait.LIMITS_GROWTH)
            and _extent(finding) > today.get(identity(finding), ())
            and (unplaced.isdisjoint(finding.objects) or finding in harmful[candidate.name])
        ]
        causes = [finding for finding in met if not has_trait(finding, Trait.KNOCK_ON)] or met
        harming = [finding for finding in causes if finding in harmful[candidate.name]]
        # The limit that the lowest load meets is the one that holds for longest.
        limits[candidate.name] = max(harming or causes, key=_extent, default=None)
    return limits


def limit_blocks(
    report: ComparisonReport, limits: dict[str, Finding | None], cards: dict[str, list[FindingCard]]
) -> list[Block]:
    """Return the card of the first limit of each candidate, and a line for those that meet none."""
    names = [candidate.name for candidate in report.candidates if not candidate.is_baseline]
    free = {name for name, limit in limits.items() if limit is None and not is_open(report, name)}
    lines = {name: ["The run met no new limit."] if name in free else [] for name in names}
    return [
        *(Paragraph(line, is_apart=True) for line in parts.by_candidate(lines)),
        FindingList(of_candidates(cards), title="First limit"),
    ]


def multiplies_load(report: ComparisonReport, candidate: CandidateReport) -> bool:
    """Return whether a candidate has another load than the recorded one."""
    return bool(_loads(report, candidate))


def _loads(report: ComparisonReport, candidate: CandidateReport) -> frozenset[tuple[str, str | None]]:
    diff = report.review.diff_of(candidate.name) if report.review else ()
    return frozenset((change.described, field.new) for change in diff for field in change.fields if field.path == LOAD)


def _extent(finding: Finding) -> tuple[float, ...]:
    """Return for how long a limit held, and then how much it held back."""
    evidence, cost = finding.evidence, finding.cost
    seconds = evidence.get("seconds") or evidence.get("longest") or 0
    return float(seconds), cost.unserved, cost.waiting_seconds, float(evidence.get("wanted") or 0)
