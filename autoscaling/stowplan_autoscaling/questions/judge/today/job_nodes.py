"""Add what the history shows about the nodes of pods that run once to the findings about today."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.findings.wording import has_trait, is_kept_anyway
from stowplan_autoscaling.cosim.results.survey import read_job_nodes
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

from .merging import restated

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results import report


def job_node_findings(loaded: LoadedSimulation) -> Iterator[report.Finding]:
    """Yield the findings that the fit has stored, with their edits. One that no setting can fix is left out."""
    for stored in read_job_nodes(loaded.source):
        found = Fixes(loaded).added_to(stored)
        if found.edits:
            cost = replace(found.cost, currency=loaded.prices.currency, is_estimate=bool(loaded.estimated_prices))
            yield restated(replace(found, cost=cost), found.evidence)


def with_job_nodes(findings: Sequence[Finding], of_history: Sequence[Finding]) -> list[Finding]:
    """Return all findings, with each fault once. One about the spread pods that has no edit gets that of packing."""
    findings = list(findings)
    for found in of_history:
        if has_trait(found, Trait.TIMER):
            if not any(other.cause == found.cause and set(found.objects) <= set(other.objects) for other in findings):
                findings.append(found)
            continue
        # The history shows the same nodes as the replay does, and shows them as they were.
        findings = [other for other in findings if not ("seen" in other.evidence and _waits_for_packing(other, found))]
        if waiting := [other for other in findings if _waits_for_packing(other, found)]:
            first = max(waiting, key=lambda other: other.cost.monthly)
            packed = replace(first, edits=found.edits, fix=found.fix)
            findings[findings.index(first)] = restated(packed, {**first.evidence, "spreader": "the scheduler"})
        else:
            findings.append(found)
    return findings


def _waits_for_packing(found: Finding, spread: Finding) -> bool:
    """Return whether a finding has no edit, and is about nodes that stay until the spread pods have ended."""
    if found.edits or is_kept_anyway(found) or not has_trait(found, Trait.UNTIL_EMPTY):
        return False
    # The snapshot names single pods, and the history their groups.
    namespaces = {Key.parse(name).namespace for name in spread.involved}
    return all(key.kind not in LONG_RUNNING and key.namespace in namespaces for key in map(Key.parse, found.objects))
