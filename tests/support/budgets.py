"""A PodDisruptionBudget in a virtual cluster, with a status of the test's choice."""

from __future__ import annotations

from msgspec.structs import replace

from autoscaling.cluster.small_world import World
from stowplan_autoscaling.cluster.objects.policy import (
    PodDisruptionBudget,
    PodDisruptionBudgetSpec,
    PodDisruptionBudgetStatus,
)
from stowplan_scheduler.objects import LabelSelector, ObjectMeta

WEB = LabelSelector(match_labels={"app": "web"})


def add_budget(world: World, name: str = "guard", policy: str | None = None, **status: int) -> None:
    """A budget over app=web with a status, as its controller would have left it."""
    spec = PodDisruptionBudgetSpec(selector=WEB, max_unavailable=1, unhealthy_pod_eviction_policy=policy)
    stored = world.server.create(
        "PodDisruptionBudget", PodDisruptionBudget(metadata=ObjectMeta(name=name, namespace="default"), spec=spec)
    )
    new = PodDisruptionBudgetStatus(**{"observed_generation": 1, "expected_pods": 4, **status})  # type: ignore[arg-type]
    world.server.update_status("PodDisruptionBudget", replace(stored, status=new))


def guard(world: World) -> PodDisruptionBudget:
    found: PodDisruptionBudget = world.server.get("PodDisruptionBudget", "default/guard")
    return found
