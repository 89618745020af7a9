"""Remedies for the hard constraint that keeps a pod Pending."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.edits.field_paths import NULL
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, entries

from .remedy import REASON, Problem, Rows, Values, as_value, on_templates

_POD: Final = "spec.template.spec"
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"


def _meant_value(problem: Problem, _: Manifest) -> Values:
    return {f"{_POD}.nodeSelector.{problem.evidence['label']}": str(problem.evidence["meant"]) or '""'}


def _without_label(problem: Problem, _: Manifest) -> Values:
    return {f"{_POD}.nodeSelector.{problem.evidence['label']}": NULL}


def _tolerate(problem: Problem, workload: Manifest) -> Values:
    toleration = {field: problem.evidence[f"taint_{field}"] for field in ("key", "value", "effect")}
    others = entries(at(workload.value, "spec", "template", "spec"), "tolerations")
    return {f"{_POD}.tolerations": as_value([*others, toleration])}


def _preferred(problem: Problem, workload: Manifest) -> Values:
    field = "podAffinity" if problem.cause == "pod-affinity" else "podAntiAffinity"
    rules = at(workload.value, "spec", "template", "spec", "affinity", field)
    terms = [{"weight": 100, "podAffinityTerm": term} for term in entries(rules, _REQUIRED)]
    return {f"{_POD}.affinity.{field}": as_value({_PREFERRED: [*entries(rules, _PREFERRED), *terms]})} if terms else {}


def _schedule_anyway(_: Problem, workload: Manifest) -> Values:
    rules = entries(at(workload.value, "spec", "template", "spec"), "topologySpreadConstraints")
    return {
        f"{_POD}.topologySpreadConstraints[{index}].whenUnsatisfiable": "ScheduleAnyway"
        for index, rule in enumerate(rules)
        # The API server allows minDomains only with DoNotSchedule.
        if rule.get("whenUnsatisfiable") == "DoNotSchedule" and "minDomains" not in rule
    }


def _honor_taints(_: Problem, workload: Manifest) -> Values:
    rules = entries(at(workload.value, "spec", "template", "spec"), "topologySpreadConstraints")
    return {
        f"{_POD}.topologySpreadConstraints[{index}].nodeTaintsPolicy": "Honor"
        for index, rule in enumerate(rules)
        if rule.get("whenUnsatisfiable") == "DoNotSchedule"
    }


ROWS: Final[Rows] = {
    (REASON, "spread-taints"): on_templates(_honor_taints),
    (REASON, "selector-value"): on_templates(_meant_value),
    (REASON, "node-selector"): on_templates(_without_label),
    (REASON, "taint"): on_templates(_tolerate),
    (REASON, "anti-affinity"): on_templates(_preferred),
    (REASON, "pod-affinity"): on_templates(_preferred),
    (REASON, "spread"): on_templates(_schedule_anyway),
}
