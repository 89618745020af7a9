"""Order the findings about a cluster by what is at stake, and tell the small ones apart."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings import is_broken, merged, rank, top
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM_CODES
from stowplan_autoscaling.cosim.results.findings.wording import has_trait, is_kept_anyway
from stowplan_autoscaling.questions.judge.today.merging import is_present, is_urgent
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding

from .parts import MONTHLY

CARDS: Final = 4
"""A screen has room for this many whole findings."""
_SMALL_SHARE: Final = 0.02
_RISKS: Final = Trait.RISK | Trait.RISK_OF_LOSS


def is_small(found: Finding, report: ComparisonReport) -> bool:
    """Return whether a finding is a risk that hurts nobody today, or is worth under 2% of the bill."""
    if is_broken(found):
        return False
    if found.is_possible:
        return not (found.edits or found.addition)
    bill = report.candidates[0].metrics.get(MONTHLY)
    is_cheap = bill is not None and 0 < found.cost.monthly < _SMALL_SHARE * bill.median
    return is_cheap or is_kept_anyway(found) or has_trait(found, _RISKS)


def cluster_findings(report: ComparisonReport) -> list[Finding]:
    """Return the findings by what is at stake: what is broken, the most money, other faults, and the small ones."""
    findings = report.candidates[0].findings
    major = [found for found in findings if not is_small(found, report)]
    broken = _varied([found for found in major if is_urgent(found)])
    broken.sort(key=lambda found: (not is_present(found), not found.down_workload, found.code not in SYMPTOM_CODES))
    broken = _causes_first(broken)
    costly = _by_cost([found for found in major if found.cost.monthly and not is_urgent(found)])
    others = _varied([found for found in major if not found.cost.monthly and not is_urgent(found)])
    small = _by_cost([found for found in findings if is_small(found, report)])
    # The largest amount stays on the screen, however much is broken.
    return [*broken[: CARDS - 1], *costly[:1], *broken[CARDS - 1 :], *costly[1:], *others, *small]


def _causes_first(broken: Sequence[Finding]) -> list[Finding]:
    """Return the findings with each slow scale-up before the throttling and the lost load that it causes."""
    ordered: list[Finding] = []
    for found in broken:
        effects = (place for place, earlier in enumerate(ordered) if _is_effect(earlier, found))
        ordered.insert(next(effects, len(ordered)) if found.causes_throttling else len(ordered), found)
    return ordered


def _is_effect(found: Finding, cause: Finding) -> bool:
    is_overload = found.code == "recorded-throttling" or has_trait(found, Trait.OVERLOAD)
    return is_overload and not set(found.objects).isdisjoint(cause.objects)


def _varied(findings: Sequence[Finding]) -> list[Finding]:
    """Return the gravest first, but at most two of one kind before every other kind has its place."""
    leading = top(findings, len(findings))
    places = set(map(id, leading))
    return [*leading, *sorted((found for found in findings if id(found) not in places), key=rank)]


def _by_cost(findings: Sequence[Finding]) -> list[Finding]:
    return sorted(findings, key=lambda found: (is_kept_anyway(found), -found.cost.monthly, rank(found)))


def without_risks_of_the_broken(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings without the risks of workloads that are broken already."""
    broken = {name for found in findings if is_present(found) for name in found.objects}
    kept = []
    for found in findings:
        working = tuple(name for name in found.objects if name not in broken)
        if working == found.objects or not has_trait(found, Trait.RISK):
            kept.append(found)
        elif working:
            kept.append(replace(merged([replace(found, objects=working)]), text=found.text))
    return kept


def without_small_edits(report: ComparisonReport) -> ComparisonReport:
    """Return the report of a cluster without the edits of its small findings, so that none of them is tried."""
    if len(report.candidates) != 1 or report.only:
        return report
    (cluster,) = report.candidates
    findings = tuple(
        replace(found, edits=(), fix="", action=None, text=found.message)
        if found.edits and is_small(found, report)
        else found
        for found in cluster.findings
    )
    return replace(report, candidates=(replace(cluster, findings=findings),))
