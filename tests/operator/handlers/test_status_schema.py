"""A status with a field that the schema does not declare is answered with 500: all that is written must be declared."""

from __future__ import annotations

from typing import Any

import pytest

from stowplan_operator.handlers.names import NODE_POOL
from stowplan_operator.handlers.node_pools.engine.report import Figures, PoolError, PoolReport
from stowplan_operator.handlers.node_pools.status import pool_status
from stowplan_operator.handlers.observed import Health, observed
from stowplan_operator.resources.node_pool import NodePoolStatus
from stowplan_operator.resources.profile_status import SchedulerProfileStatus
from support.situations import BAD, PACK, START, Cluster, profile
from support.status_schema import check_status


def statuses() -> dict[str, dict[str, Any]]:
    """Every status of a SchedulerProfile that has another shape than the others."""
    cluster = Cluster(
        profile("good", PACK), profile("bad", BAD), profile("shadow", {"rollout": {"mode": "Shadow"}}),
        profile("edited", PACK),
    )  # fmt: skip
    cluster.settle()
    cluster.edit("edited", **BAD)
    cluster.later(60)
    cluster.step(
        cluster.reports(
            pending={name: 3 for name in cluster.objects},
            utilization={"cpu": 12, "memory": 20},
            shadow={"shadow": {"decided": 4, "wouldNotFit": 1}},
        )
    )
    cluster.step(cluster.reports(Health.SILENT, is_leading=False, detail="gone"))
    assert cluster.status("shadow")["shadow"] == {"decided": 4, "wouldNotFit": 1}
    return {name: cluster.status(name) for name in cluster.objects}


@pytest.mark.parametrize("name", ["good", "bad", "shadow", "edited"])
def test_every_field_of_a_profile_s_status_is_declared(name: str) -> None:
    status = statuses()[name]
    check_status("SchedulerProfile", status)
    SchedulerProfileStatus.model_validate(status)


@pytest.mark.parametrize("figures", [None, Figures(ready=30, cost=1.5, remove=tuple(map(str, range(30))))])
@pytest.mark.parametrize("reason", ["", "Invalid", "Paused", "Forbidden"])
def test_every_field_of_a_pool_s_status_is_declared(figures: Figures | None, reason: str) -> None:
    stopped = PoolError(reason, "why") if reason else None
    report = PoolReport(name="x", generation=2, mode="Recommend", stopped=stopped, figures=figures)
    status = pool_status(observed({}), report, START)
    check_status(NODE_POOL, status)
    assert NodePoolStatus.model_validate(status).conditions[0].status == str(not reason)
