"""Simulations with a node pool, for both node autoscalers."""

from __future__ import annotations

from typing import Any

from autoscaling.cosim.engine.scenes import Played, scene
from stowplan_autoscaling.results import SupplyRecord

WEB = "Deployment shop/web"
ENGINES = ("clusterAutoscaler", "karpenter")
TYPES = [
    {"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2", "spotPrice": "0.1"},
    {"name": "m8", "capacity": {"cpu": "8", "memory": "32Gi"}, "price": "0.36"},
]
BUDGET = {
    "apiVersion": "policy/v1",
    "kind": "PodDisruptionBudget",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}},
}
"""Of its only pod, none may be evicted."""


def pooled(
    *objects: dict[str, Any],
    engine: str = "karpenter",
    settings: dict[str, Any] | None = None,
    pool: dict[str, Any] | None = None,
    **spec: Any,
) -> dict[str, Any]:
    """A scene on one pool of m4 machines that take 30 s from the request until they are ready, give or take a pass."""
    found = scene(*objects, **spec)
    found["spec"].update(
        cluster={},
        instanceTypes=TYPES,
        nodePools=[{"name": "general", "instanceTypes": ["m4"], **(pool or {})}],
        supply={engine: settings or {}},
        provider={"boot": {"median": "24s", "sigma": 0}, **spec.get("provider", {})},
    )
    return found


def supply(played: Played, *, stopped: bool = False) -> list[tuple[str, int, str]]:
    """(loop, nodes, reason) of the decisions, or of what stopped them."""
    rows = [row for row in played.rows(SupplyRecord) if row.is_stopped == stopped]
    return [(row.loop, row.nodes, row.reason) for row in rows]


TYPE = "node.kubernetes.io/instance-type"


def job(cpu: str, memory: str = "1Mi", **pod: Any) -> dict[str, Any]:
    """One pod, which runs for a minute."""
    container = {"name": "main", "image": "job:1", "resources": {"requests": {"cpu": cpu, "memory": memory}}}
    spec = {"template": {"spec": {"restartPolicy": "Never", "containers": [container], **pod}}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job", "namespace": "shop"}, "spec": spec}
