"""Within which bounds the loops of the supply say that they stay."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.resources import load_simulation
from support.simulations import small, write

MACHINE = {"name": "m", "capacity": {"cpu": 4, "memory": "16Gi"}, "price": "0.2"}


def maximum(folder: Path, engine: str, pools: list[dict[str, Any]], **settings: Any) -> str:
    """Of the loop that makes nodes, in a cluster with three nodes of no pool."""
    simulation = small()
    simulation["spec"]["cluster"] = {"nodeGroups": [{"name": "g", "count": 3, "capacity": MACHINE["capacity"]}]}
    simulation["spec"]["instanceTypes"] = [MACHINE]
    simulation["spec"]["supply"] = {engine: settings}
    simulation["spec"]["nodePools"] = [{"instanceTypes": ["m"], **pool} for pool in pools]
    found = loop_reports(load_simulation(write(folder, simulation)))
    return next(each.maximum for each in found if each.loop in {"ScaleUp", "Provisioning"})


@pytest.mark.parametrize(
    ("pools", "total", "text"),
    [
        ([{"name": "a", "max": 10}, {"name": "b", "max": 5}], 0, "15 nodes"),
        ([{"name": "a", "max": 10}, {"name": "b"}], 0, "1010 nodes"),
        ([{"name": "a", "max": 10}], 13, "10 nodes"),
        ([{"name": "a", "max": 10}], 12, "12 nodes (maxNodesTotal, 3 of them of no pool)"),
    ],
)
def test_the_cluster_autoscaler_names_the_limit_that_binds(
    pools: list[dict[str, Any]], total: int, text: str, tmp_path: Path
) -> None:
    """A group without a maximum has 1,000 nodes at most."""
    assert maximum(tmp_path, "clusterAutoscaler", pools, maxNodesTotal=total) == text


@pytest.mark.parametrize(
    ("pools", "text"),
    [
        ([{"name": "a", "max": 10}, {"name": "b", "max": 5}], "15 nodes"),
        ([{"name": "a", "max": 10, "limits": {"cpu": "8"}}], "10 nodes; limits of a: cpu 8"),
        ([{"name": "a", "limits": {"cpu": "8", "memory": "32Gi"}}], "limits of a: cpu 8, memory 32Gi"),
        ([{"name": "a"}, {"name": "b"}], "no limit"),
        (
            [{"name": "a", "max": 10}, {"name": "b", "limits": {"cpu": "8"}}, {"name": "c"}],
            "10 nodes of a; limits of b: cpu 8; no limit of c",
        ),
    ],
)
def test_karpenter_names_the_limits_of_its_pools(pools: list[dict[str, Any]], text: str, tmp_path: Path) -> None:
    assert maximum(tmp_path, "karpenter", pools) == text
