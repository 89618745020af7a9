"""What keeps Karpenter's consolidation from acting is named: once, when it lasts, and only where there is something."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import Played, deployment, play
from stowplan_autoscaling.results import NodeRecord, SupplyRecord
from support.pooled_scenes import BUDGET, pooled


def reasons(played: Played) -> list[tuple[str, str, str]]:
    """(pool, reason, message) of what stopped it."""
    rows = [row for row in played.rows(SupplyRecord) if row.is_stopped and row.loop == "Consolidation"]
    return [(row.pool, row.reason, row.message) for row in rows]


def idle(folder: Path, *objects: dict[str, Any], duration: str = "12m", **pool: Any) -> Played:
    """A pod of one core, and three nodes of four, of which two are in nobody's way."""
    played = play(folder, pooled(*objects, pool={"initial": 3, **pool}, duration=duration))
    (loop,) = (each for each in played.report.loops if each.loop == "Consolidation")
    assert sum(loop.stopped_by.values()) == len(reasons(played))
    return played


def test_the_budgets_of_a_pool_are_named_once(tmp_path: Path) -> None:
    """They let no node go; those of another reason do not keep the empty ones."""
    played = idle(tmp_path / "all", deployment(), disruption={"budgets": [{"nodes": "0"}]})
    assert reasons(played) == [("general", "Budget", "the pool's disruption budgets allow no more nodes now")]
    assert {row.end for row in played.rows(NodeRecord)} == {"Running"}
    played = idle(tmp_path / "other", deployment(), disruption={"budgets": [{"nodes": "0", "reasons": ["Drifted"]}]})
    assert reasons(played) == []


def test_a_budget_that_nodes_use_up_while_they_leave_is_not_named(tmp_path: Path) -> None:
    """Ten percent of three nodes is one: the second empty one goes a minute later."""
    played = idle(tmp_path, deployment())
    assert [row.end for row in played.rows(NodeRecord)].count("Empty") == 2
    assert reasons(played) == []


def test_a_budget_of_pods_is_named_with_the_pod(tmp_path: Path) -> None:
    """Its only pod may not be evicted; the empty nodes go."""
    played = idle(tmp_path, deployment(), BUDGET)
    ((pool, reason, message),) = reasons(played)
    assert (pool, reason) == ("general", "BlockedByPod")
    assert message.endswith("may not be evicted, says PodDisruptionBudget web")
    assert "shop/web-" in message
    assert [row.end for row in played.rows(NodeRecord)].count("Empty") == 2


@pytest.mark.parametrize(("value", "is_named"), [("true", True), ("10m", True), ("1m", False)])
def test_a_pod_that_says_do_not_disrupt_is_named(value: str, is_named: bool, tmp_path: Path) -> None:
    """As long as it says so."""
    web = deployment()
    web["spec"]["template"]["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": value}
    found = reasons(idle(tmp_path, web))
    assert [(pool, reason) for pool, reason, _ in found] == [("general", "BlockedByPod")] * is_named
    assert all(message.endswith("has the annotation karpenter.sh/do-not-disrupt") for *_, message in found)


def test_consolidation_that_is_switched_off_is_named_where_there_is_a_node(tmp_path: Path) -> None:
    """A pool without nodes has nothing that could go."""
    played = idle(tmp_path / "nodes", deployment(), disruption={"consolidateAfter": "Never"})
    assert reasons(played) == [("general", "Disabled", "consolidateAfter is Never")]
    played = idle(tmp_path / "none", initial=0, disruption={"consolidateAfter": "Never"})
    assert reasons(played) == []


def test_what_has_gone_and_comes_again_is_named_again(tmp_path: Path) -> None:
    """The budget holds for five minutes, twice; in between a node goes."""
    budget = {"nodes": "0", "schedule": "*/10 * * * *", "duration": "5m"}
    played = idle(tmp_path, deployment(), duration="20m", initial=9, disruption={"budgets": [budget, {"nodes": "1"}]})
    assert [reason for _, reason, _ in reasons(played)] == ["Budget"] * 2
