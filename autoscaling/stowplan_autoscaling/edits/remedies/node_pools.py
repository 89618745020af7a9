"""Remedies that edit a Karpenter NodePool."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Final

from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, entries
from stowplan_autoscaling.spec.values import parse_duration
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL

from .remedy import ANY, Problem, Row, Rows, Values, as_value, in_drills, on_objects


def _on_pools(values: Callable[[Manifest], Values]) -> Row:
    return on_objects(
        ["NodePool"], lambda _, pool: values(pool) if pool.api_version.startswith("karpenter.sh/") else {}
    )


def _open_budgets(pool: Manifest) -> Values:
    return {
        f"spec.disruption.budgets[{index}].nodes": "10%"
        for index, budget in enumerate(entries(at(pool.value, "spec", "disruption"), "budgets"))
        if budget.get("nodes") in {"0", "0%"} and budget.get("reasons") != ["Drifted"]
    }


def _allow_drift(_: Problem, pool: Manifest) -> Values:
    """Exempt drift from the budgets of 0 nodes. Their schedules and the other budgets stay."""
    budgets = []
    for budget in entries(at(pool.value, "spec", "disruption"), "budgets"):
        reasons = [reason for reason in budget.get("reasons") or ("Empty", "Underutilized") if reason != "Drifted"]
        if budget.get("nodes") not in {"0", "0%"}:
            budgets.append(budget)
        elif reasons:
            budgets.append({**budget, "reasons": reasons})
    return {"spec.disruption.budgets": as_value([*budgets, {"nodes": "1", "reasons": ["Drifted"]}])}


def _consolidate_after(pool: Manifest) -> float:
    text = at(pool.value, "spec", "disruption").get("consolidateAfter") or "0s"
    return inf if text == "Never" else parse_duration(text)


def _consolidate_sooner(pool: Manifest) -> Values:
    return {"consolidateAfter": "1m"} if _consolidate_after(pool) > parse_duration("1m") else {}


def _consolidate_later(pool: Manifest) -> Values:
    return {"consolidateAfter": "30m"} if _consolidate_after(pool) < parse_duration("30m") else {}


def _without_type(problem: Problem, pool: Manifest) -> Values:
    rules = entries(at(pool.value, "spec", "template", "spec"), "requirements")
    rule = {"key": INSTANCE_TYPE_LABEL, "operator": "NotIn", "values": [problem.evidence["type"]]}
    return {"spec.template.spec.requirements": as_value([*rules, rule])} if rules else {}


ROWS: Final[Rows] = {
    ("node-oversized", ANY): on_objects(["NodePool"], _without_type),
    ("node-kept", "when-empty"): _on_pools(lambda _: {"consolidationPolicy": "WhenEmptyOrUnderutilized"}),
    ("node-kept", "consolidation-disabled"): _on_pools(lambda _: {"consolidateAfter": "5m"}),
    ("node-kept", "consolidate-after"): _on_pools(_consolidate_sooner),
    ("node-kept", "disruption-budget"): _on_pools(_open_budgets),
    (ANY, "disruption-budget"): in_drills(
        on_objects(
            ["NodePool"],
            _allow_drift,
            "limit the budget of 0 nodes to Empty and Underutilized, and allow 1 for Drifted",
        )
    ),
    ("node-churn", ANY): _on_pools(_consolidate_later),
    ("nodes-expire-early", ANY): _on_pools(lambda _: {"spec.template.spec.expireAfter": "720h"}),
}
