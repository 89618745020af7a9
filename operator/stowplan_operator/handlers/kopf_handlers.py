"""The kopf handlers: one for each custom resource.

A handler only queues its object. `Term` (term.py) empties the queue and looks at all objects together, because they
depend on each other: profiles share workers, a Simulation gates a profile, and a NodePool adds nodes for its pods.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import kopf

from .names import GROUP, NODE_POOL, PLURALS, PROFILE, SIMULATION, VERSION
from .work_queue import Sighting


def register_handlers(registry: kopf.OperatorRegistry, enqueue: Callable[[Sighting], None]) -> None:
    """Add the handlers to the registry of one run of kopf. They call `enqueue` in kopf's thread."""

    @kopf.on.event(GROUP, VERSION, PLURALS[PROFILE], registry=registry)
    async def on_scheduler_profile(*, type: str | None, body: kopf.Body, **_: Any) -> None:
        """Queue a SchedulerProfile. `reconcile` (reconcile.py) decides its workers and its status."""
        enqueue(Sighting(PROFILE, dict(body), is_gone=type == "DELETED"))

    @kopf.on.event(GROUP, VERSION, PLURALS[NODE_POOL], registry=registry)
    async def on_node_pool(*, type: str | None, body: kopf.Body, **_: Any) -> None:
        """Queue a NodePool. `NodePools` (node_pools/running.py) reconciles it in a task of its own.

        Each scan calls `PoolController.scan` (node_pools/engine/controller.py), which recommends, adds or removes
        nodes.
        """
        enqueue(Sighting(NODE_POOL, dict(body), is_gone=type == "DELETED"))

    @kopf.on.event(GROUP, VERSION, PLURALS[SIMULATION], registry=registry)
    async def on_simulation(*, type: str | None, body: kopf.Body, **_: Any) -> None:
        """Queue a Simulation. `SimulationPlan` (simulations/planning.py) decides its runs and its status.

        `SimulationService` (simulations/service.py) starts and stops those runs.
        """
        enqueue(Sighting(SIMULATION, dict(body), is_gone=type == "DELETED"))
