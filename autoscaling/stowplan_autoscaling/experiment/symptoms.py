"""Add the symptoms of the real cluster to the findings of its run, so that each fault has one finding."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec.structs import asdict, replace

from stowplan_autoscaling.results.findings import merged, sentence
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.edits import Fixes
from stowplan_autoscaling.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.results.findings.wording import all_codes, has_trait
from stowplan_autoscaling.results.survey import read_symptoms

from .comparison import Finding
from .recorded_hpas import recorded_hpa_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.results import report

    from .plan import Plan


def with_symptoms(findings: Sequence[Finding], plan: Plan) -> tuple[Finding, ...]:
    """Return the baseline's findings with the real cluster's figures, after the symptoms that none of them explains."""
    symptoms = list(read_symptoms(plan.whole.source))
    if len(plan.candidates) == 1:
        # No candidate has these findings, so every change would seem to fix them.
        symptoms = [*recorded_hpa_findings(plan.first), *symptoms]
    if not symptoms:
        return tuple(findings)
    fixes, known, added = Fixes(plan.first), list(findings), 0
    for symptom in symptoms:
        if any(_explains(found, symptom) for found in known):
            known = [_with_figures(found, symptom) if _explains(found, symptom) else found for found in known]
        else:
            fixed = fixes.added_to(symptom)
            known.insert(added, Finding(**asdict(fixed), text=sentence(fixed), seeds=plan.seeds))
            added += 1
    return tuple(known)


def _explains(found: Finding, symptom: report.Finding) -> bool:
    """Return whether a finding reports the same fault as a symptom, with its reason."""
    if set(found.objects).isdisjoint(symptom.objects):
        return False
    if symptom.code != SYMPTOM:
        return found.code == symptom.code
    kinds = all_codes()[SYMPTOM].cause_named(symptom.cause).explained_by
    return any(has_trait(found, kind) if isinstance(kind, Trait) else found.code == kind for kind in kinds)


def _with_figures(found: Finding, symptom: report.Finding) -> Finding:
    """Return a finding with how long its fault has lasted in the real cluster, and with the workload that is down."""
    evidence = dict(found.evidence)
    is_down = "down" in symptom.evidence
    if is_down and has_trait(found, Trait.RECORDED):
        evidence["down"] = symptom.evidence["down"]
    # An outage, or a count of kills, has the duration of a symptom only if no pod is spared.
    needs_all_pods = found.cost.outage_seconds or has_trait(found, Trait.RECORDED)
    if "lasted" in symptom.evidence and (is_down or not needs_all_pods):
        evidence["lasted"] = max(float(symptom.evidence["lasted"]), float(evidence.get("lasted", 0)))
    if evidence == found.evidence:
        return found
    stated = merged([replace(found, evidence=evidence)])
    return replace(stated, text=sentence(stated))
