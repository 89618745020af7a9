"""What whole runs say of a supply that does not come: one sentence each, with its figures."""

from __future__ import annotations

from pathlib import Path

import pytest

from autoscaling.cosim.engine.scenes import deployment, play
from support.pooled_scenes import ENGINES, pooled


@pytest.mark.parametrize("engine", ENGINES)
def test_a_total_stock_out_is_a_finding(engine: str, tmp_path: Path) -> None:
    """Four minutes in which nothing can be had, and two pods that wait; with another zone there is none."""
    out = {"stockOuts": [{"at": "0s", "duration": "4m", "zone": "a"}]}
    simulation = pooled(deployment(replicas=2), engine=engine, pool={"zones": ["a"]}, duration="12m", provider=out)
    (finding,) = play(tmp_path / "one", simulation).report.findings
    assert finding == (
        "no node pool could launch an instance for 4 min, first at 0 s into the run; up to 2 pods waited, for 4 min"
    )
    simulation["spec"]["nodePools"][0]["zones"] = ["a", "b"]
    assert play(tmp_path / "two", simulation).report.findings == ()


@pytest.mark.parametrize("engine", ENGINES)
def test_a_pool_whose_machines_never_register_is_a_finding(engine: str, tmp_path: Path) -> None:
    """The second machine is asked for after a quarter of an hour, and is still on its way at the end."""
    played = play(tmp_path, pooled(deployment(), engine=engine, duration="20m", provider={"failures": 1}))
    assert played.codes == ["no-ready-pod", "nodes-never-register"]
    waited = {"clusterAutoscaler": "19.8 min", "karpenter": "19.9 min"}[engine]
    assert played.report.finding_details[1].message == (
        f"NodePool general launched 1 instance that did not register within 15 min; it got no new node for {waited}; "
        "up to 1 pod waited"
    )


def test_the_cluster_autoscaler_gives_machines_up_after_its_own_limit(tmp_path: Path) -> None:
    """Two minutes, and again after a pause of one; its loop says so as Karpenter's does."""
    settings = {"maxNodeProvisionTime": "2m", "initialNodeGroupBackoffDuration": "1m"}
    simulation = pooled(
        deployment(), engine="clusterAutoscaler", settings=settings, duration="7m", provider={"failures": 1}
    )  # fmt: skip
    played = play(tmp_path, simulation)
    report = played.report
    assert played.found("nodes-never-register")[0].evidence["limit"] == 120
    (up, _) = report.loops
    assert up.stopped_by["NeverRegistered"] == report.pools[0].failed > 1


def test_nodes_that_expire_as_soon_as_they_come_are_a_finding(tmp_path: Path) -> None:
    """After a minute, or before there is a node at all; once in a quarter of an hour is none."""
    for after, is_found in (("0s", True), ("1m", True), ("15m", False)):
        pool = {"initial": 1, "disruption": {"expireAfter": after}}
        played = play(tmp_path / after, pooled(deployment(), pool=pool, duration="30m"))
        assert ("nodes-expire-early" in played.codes) == is_found


@pytest.mark.parametrize("engine", ENGINES)
def test_pods_that_no_pool_can_take_are_a_finding(engine: str, tmp_path: Path) -> None:
    """Six cores on machines of four; the pod of one core that came along runs."""
    big = deployment("big", replicas=2, resources={"requests": {"cpu": "6"}})
    played = play(tmp_path, pooled(big, deployment(), engine=engine, duration="10m"))
    assert played.codes == ["no-ready-pod", "no-pool-fits"]
    assert played.report.finding_details[1].message == (
        "no node pool can run the pods of Deployment shop/big; 2 pods waited "
        "for up to 10 min; no type of NodePool general holds a pod (it requests 6 cpu, and the largest has 4)"
    )


def test_pods_that_nodes_of_no_pool_take_are_no_finding(tmp_path: Path) -> None:
    """A node of sixteen cores is there for them."""
    big = deployment("big", replicas=2, resources={"requests": {"cpu": "6"}})
    simulation = pooled(big, duration="5m")
    group = {"name": "fixed", "count": 1, "capacity": {"cpu": "16", "memory": "64Gi"}}
    simulation["spec"]["cluster"] = {"nodeGroups": [group]}
    assert play(tmp_path, simulation).report.findings == ()


def test_where_nobody_buys_nodes_nothing_is_said_about_what_could_be_bought(tmp_path: Path) -> None:
    """Pools without an engine are but nodes."""
    big = deployment("big", replicas=2, resources={"requests": {"cpu": "6"}})
    out = {"stockOuts": [{"at": "0s"}]}
    simulation = pooled(big, engine="none", pool={"initial": 1}, duration="5m", provider=out)
    assert play(tmp_path, simulation).codes == ["no-ready-pod"]
