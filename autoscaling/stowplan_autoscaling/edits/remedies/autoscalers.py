"""Remedies that edit an HPA or a ScaledObject."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.loading.manifests import Manifest

from .remedy import ANY, Problem, Rows, Values, on_objects

_KINDS: Final = ("HorizontalPodAutoscaler", "ScaledObject")


def _higher_maximum(problem: Problem, _: Manifest) -> Values:
    return {"max": str(problem.evidence["wanted"])}


def _lower_minimum(problem: Problem, _: Manifest) -> Values:
    return {"min": str(max(int(problem.evidence["wanted"]), 2))}


def _reachable_target(problem: Problem, _: Manifest) -> Values:
    return {f"target@{problem.evidence['metric']}": str(problem.evidence["reachable"])}


def _longer_window(problem: Problem, autoscaler: Manifest) -> Values:
    parent = "spec.advanced.horizontalPodAutoscalerConfig" if autoscaler.kind == "ScaledObject" else "spec"
    return {f"{parent}.behavior.scaleDown.stabilizationWindowSeconds": str(problem.evidence.get("seconds", 300))}


ROWS: Final[Rows] = {
    ("hpa-at-max", "load"): on_objects(_KINDS, _higher_maximum),
    ("hpa-at-min", ANY): on_objects(_KINDS, _lower_minimum),
    ("hpa-flapping", "short-window"): on_objects(_KINDS, _longer_window),
    ("setting-without-effect", "cooldown"): on_objects(_KINDS, _longer_window),
    ("setting-without-effect", "target-above-limit"): on_objects(["HorizontalPodAutoscaler"], _reachable_target),
}
