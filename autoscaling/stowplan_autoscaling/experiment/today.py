"""Put together the findings about today. The survey says what is so, and a run adds the causes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict, replace

from stowplan_autoscaling.results.findings import merged, rank, sentence
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.edits import Fixes
from stowplan_autoscaling.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.results.kept_charges import KeptCharges, KeptNode
from stowplan_autoscaling.results.node_map import read_node_map
from stowplan_autoscaling.results.report import FindingCost
from stowplan_autoscaling.results.survey import read_survey, read_symptoms

from .comparison import Finding
from .idle_autoscaler import is_idle_autoscaler, nodes_of_today, with_missing_scale_up
from .recorded_hpas import recorded_hpa_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.results import report

    from .measuring import Measures
    from .plan import Plan

NODE_KEPT: Final = "node-kept"
_LACKING_PODS: Final = (
    "pending",
    "no-scale-up",
    "scheduler",
    "claim",
    "not-created",
    "refused",
    "rollout",
    "volume-in-use",
)
"""A run can have these symptoms of a snapshot too, and then knows their cause."""


def findings_of_today(of_runs: Sequence[Finding], plan: Plan, runs: Mapping[int, Measures]) -> tuple[Finding, ...]:
    """Return the findings of a real cluster's baseline, given those of its runs."""
    first_run = runs[min(runs)]
    symptoms = [with_missing_scale_up(found, first_run.explanations) for found in read_symptoms(plan.whole.source)]
    kept: list[report.Finding] = []
    if len(plan.candidates) == 1:
        # No candidate has these findings, so every change would seem to fix them.
        symptoms = [*recorded_hpa_findings(plan.first), *symptoms]
        kept = list(_kept_nodes(plan, first_run))
        of_runs = list(_beside_survey(of_runs, kept, symptoms, plan))
    if not symptoms and not kept:
        return tuple(of_runs)
    fixes = Fixes(plan.first)

    def completed(found: report.Finding) -> Finding:
        fixed = fixes.added_to(found)
        return Finding(**asdict(fixed), text=sentence(fixed), seeds=plan.seeds)

    caused = {fault for found in of_runs for fault in _faults(found)}
    shown = {fault: symptom for symptom in symptoms for fault in _faults(symptom)}
    with_facts = [_with_facts(found, [shown[fault] for fault in _faults(found) if fault in shown]) for found in of_runs]
    if kept:
        with_facts = sorted([*with_facts, *map(completed, kept)], key=rank)
    return *(completed(symptom) for symptom in symptoms if caused.isdisjoint(_faults(symptom))), *with_facts


def _faults(found: report.Finding) -> list[tuple[str, str]]:
    """Return each object of a finding with what is wrong with it. Each such pair is one fault."""
    symptom = found.cause if found.code == SYMPTOM else ""
    is_held_up = found.code == "rollout-stalled" or (has_trait(found, Trait.NOT_READY) and "reason" in found.evidence)
    if found.code == "hpa-at-max" or symptom == "at-max":
        what = "is at its maximum"
    elif found.code == "recorded-oom-kills" or symptom == "crash":
        what = "crashes"
    elif symptom in _LACKING_PODS or is_held_up or has_trait(found, Trait.LACKS_NODE | Trait.WAITED | Trait.REFUSED):
        what = "lacks pods"
    elif symptom in {"autoscaler", "no-request"} or has_trait(found, Trait.NOT_SCALING):
        what = "does not scale"
    else:
        what = found.code
    return [(name, what) for name in found.objects]


def _with_facts(found: Finding, symptoms: Sequence[report.Finding]) -> Finding:
    """Return a run's finding with the real cluster's duration and count of pods, and with the workload that is down."""
    evidence = dict(found.evidence)
    for symptom in symptoms:
        is_down = "down" in symptom.evidence
        is_unready = has_trait(found, Trait.NOT_READY) and not found.cost.outage_seconds
        if is_down and (is_unready or found.code == "no-ready-pod" or has_trait(found, Trait.RECORDED)):
            evidence["down"] = symptom.evidence["down"]
        # An outage, or a count of kills, has the duration of a symptom only if no pod is spared.
        needs_all_pods = found.cost.outage_seconds or has_trait(found, Trait.RECORDED)
        if "lasted" in symptom.evidence and (is_down or not needs_all_pods):
            evidence["lasted"] = max(float(symptom.evidence["lasted"]), float(evidence.get("lasted", 0)))
        if "pods" in evidence and "pods" in symptom.evidence and has_trait(found, Trait.LACKS_NODE):
            evidence["pods"] = symptom.evidence["pods"]
    return found if evidence == found.evidence else _restated(found, evidence)


def _restated(found: Finding, evidence: dict[str, int | float | str]) -> Finding:
    stated = merged([replace(found, evidence=evidence)])
    return replace(found, **asdict(stated) | {"text": sentence(stated)})


def _kept_nodes(plan: Plan, run: Measures) -> Iterator[report.Finding]:
    """Yield a finding for each cause that keeps nodes of the survey, with their price of today."""
    nodes = [node for node in nodes_of_today(plan) if node.saving and node.blockers]
    node_map = read_node_map(Path(plan.source).parent) if nodes else None
    owners: dict[str, set[str]] = defaultdict(set)
    for pod in node_map.pods if node_map else ():
        if not pod.belongs_to_node:
            owners[pod.node].add(pod.owner)
    charges = KeptCharges()
    charges.add(KeptNode(node.name, node.saving, node.blockers, owners[node.name]) for node in nodes)
    prices = FindingCost(currency=run.currency, is_estimate=run.is_estimate)
    return charges.findings(prices, {node.name for node in nodes})


def _beside_survey(
    of_runs: Sequence[Finding], kept: Sequence[report.Finding], symptoms: Sequence[report.Finding], plan: Plan
) -> Iterator[Finding]:
    """Yield the findings of a replay that the survey neither has nor contradicts."""
    causes = {found.cause for found in kept}
    has_no_timer = any(map(is_idle_autoscaler, kept))
    # A replay takes the CPU of starting pods for load, just as their HPA did.
    warming = {name for found in symptoms if found.evidence.get("is_peak") for name in found.objects}
    has_survey = bool(read_survey(plan.source))
    explained = {found.objects[0] for found in symptoms if found.code == SYMPTOM and found.cause != "rollout"}
    for found in of_runs:
        has_cause = "reason" in found.evidence or bool(found.evidence.get("detail"))
        if found.code == "rollout-stalled" and not has_cause and found.objects[0] in explained:
            # The snapshot shows why the new pods are stuck, and the run does not.
            continue
        if found.code == NODE_KEPT and has_survey:
            if found.cause not in causes and not (has_no_timer and has_trait(found, Trait.TIMER)):
                yield _restated(found, {**found.evidence, "names": "", "seen": "replay"})
        elif not (has_trait(found, Trait.OVERLOAD) and warming.intersection(found.objects)):
            yield found
