"""What the figures of a run count, and what they leave out: nodes, money, shares, pods that waited."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.scenes import daemon_set, deployment, node, play, scene
from autoscaling.cosim.test_supply import pooled
from stowplan_autoscaling.results import ClusterSample, PodRecord

TYPE = "node.kubernetes.io/instance-type"


def job(cpu: str, memory: str = "1Mi", **pod: Any) -> dict[str, Any]:
    """One pod, which runs for a minute."""
    container = {"name": "main", "image": "job:1", "resources": {"requests": {"cpu": cpu, "memory": memory}}}
    spec = {"template": {"spec": {"restartPolicy": "Never", "containers": [container], **pod}}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job", "namespace": "shop"}, "spec": spec}


def test_nodes_that_are_given_as_objects_cost_what_their_type_does(tmp_path: Path) -> None:
    """An hour of an m4 at 0.2, of one on spot at 0.1, and of a node of which nobody knows the price."""
    nodes = node("a", {TYPE: "m4"}), node("b", {TYPE: "m4", "eks.amazonaws.com/capacityType": "SPOT"}), node("c")
    report = play(tmp_path, pooled(deployment(), *nodes, duration="1h")).report
    assert report.cost is not None
    assert (report.cost.by_capacity_type, report.cost.node_hours) == ({"on-demand": 0.2, "spot": 0.1}, 3)
    (warning,) = report.warnings
    assert 'nodes without a price, which count as free: "c"' in warning


def test_the_cost_per_hour_has_the_commitments_in_it(tmp_path: Path) -> None:
    """Three machines at 0.1 are paid for, of which one runs; and two other nodes at 1 and 2."""
    (tmp_path / "prices.csv").write_text("instanceType,price,committed,committedPrice\nm4,0.2,3,0.1\n")
    document = pooled(engine="none", pool={"initial": 1}, prices={"file": "prices.csv"}, duration="1h")
    groups = [{"name": f"g{price}", "count": 1, "capacity": {"cpu": "1"}, "price": price} for price in "12"]
    document["spec"]["cluster"] = {"nodeGroups": groups}
    played = play(tmp_path, document)
    assert played.report.cost is not None
    assert {row.cost for row in played.rows(ClusterSample)} == {played.report.cost.total} == {3.3}


@pytest.mark.parametrize("zones", [("", "a"), ("a", "")])
def test_the_order_of_commitments_does_not_change_the_bill(tmp_path: Path, zones: tuple[str, str]) -> None:
    """That for any zone is left for the machine in b."""
    rows = "".join(f"m4,{zone},1,1,0.5\n" for zone in zones)
    (tmp_path / "prices.csv").write_text(f"instanceType,zone,price,committed,committedPrice\n{rows}")
    document = pooled(engine="none", pool={"initial": 2, "zones": ["a", "b"]}, prices={"file": "prices.csv"})
    assert play(tmp_path, document).rows(ClusterSample)[-1].cost == 1


@pytest.mark.parametrize(("terms", "warnings"), [("", 1), ("on-demand", 0), ("spot", 0)])
def test_a_price_for_any_terms_that_spot_machines_get_is_a_warning(tmp_path: Path, terms: str, warnings: int) -> None:
    (tmp_path / "prices.csv").write_text(f"instanceType,capacityType,price\nm4,{terms},0.18\n")
    document = pooled(deployment(), pool={"capacityTypes": ["spot"]}, prices={"file": "prices.csv"})
    assert sum("capacityType" in each for each in play(tmp_path, document).report.warnings) == warnings


def test_what_came_up_before_the_run_did_not_wait_in_it(tmp_path: Path) -> None:
    slo = [{"name": "starts", "pending": "5s"}]
    report = play(tmp_path, pooled(deployment(replicas=3), settle="5m", slo=slo)).report
    assert (report.waiting.ready.count, report.workloads[0].waiting.ready.count) == (0, 0)
    assert (report.objectives[0].total, report.pools[0].started) == (0, 0)


def test_daemons_wait_only_in_their_own_figures(tmp_path: Path) -> None:
    """They come with their node: the more nodes, the shorter all waiting would look."""
    slo = [{"name": "starts", "pending": "5s"}]
    report = play(tmp_path, pooled(deployment(), daemon_set(), slo=slo)).report
    assert [each.waiting.ready.count for each in report.workloads] == [1, 1]
    assert (report.waiting.ready.count, report.objectives[0].total) == (1, 1)


def test_a_daemon_that_goes_with_its_node_is_no_eviction(tmp_path: Path) -> None:
    """Only the Cluster Autoscaler evicts it."""
    small = {"requests": {"cpu": "100m"}}
    objects = deployment(replicas=2, resources=small), daemon_set(resources=small)
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", pool={"initial": 2}, duration="30m"))
    assert [row.end for row in played.rows(PodRecord)].count("Evicted") == 2
    assert played.report.contention.evictions == 1


def test_time_without_nodes_does_not_thin_out_their_use(tmp_path: Path) -> None:
    """A machine is full for a minute, and goes about a minute later."""
    report = play(tmp_path, pooled(job("4"), duration="1h", sampling={"period": "1s"})).report
    seconds = report.cluster.nodes.mean * 3600
    assert seconds < 180
    assert report.cluster.cpu_requested.mean == pytest.approx(61 / seconds, abs=0.02)
    assert report.pools[0].cpu_requested.mean == pytest.approx(61 / seconds, abs=0.05)


def test_a_node_that_takes_no_more_pods_strands_what_it_has_left(tmp_path: Path) -> None:
    document = scene(deployment(replicas=4), settle="1m")
    document["spec"]["cluster"]["nodeGroups"][0]["capacity"]["pods"] = "4"
    assert play(tmp_path, document).report.pools[0].cpu_stranded.mean == 0.75


@pytest.mark.parametrize(("replicas", "least"), [(4, 0.0), (20, 0.7)])
def test_a_small_pod_that_is_rare_or_gone_is_not_typical(tmp_path: Path, replicas: int, least: float) -> None:
    """Memory is full at a quarter of the cores, but for a pod as small as the Job's."""
    nodes: dict[str, Any] = {"cpu": str(4 * replicas), "memory": f"{replicas}.5Gi"}
    document = scene(deployment(replicas=replicas), job("10m"), settle="10s", **nodes)
    stranded = play(tmp_path, document).report.pools[0].cpu_stranded
    assert (round(stranded.minimum, 1), stranded.final) == (least, 0.75)


@pytest.mark.parametrize("latency", ["0s", "2s"])
def test_one_preemption_of_three_pods_counts_as_that(tmp_path: Path, latency: str) -> None:
    template = {"spec": job("3", priorityClassName="system-cluster-critical")["spec"]}
    urgent = {**job("3"), "kind": "CronJob", "spec": {"schedule": "2 * * * *", "jobTemplate": template}}
    document = scene(deployment(replicas=4), urgent, cpu="4", controllers={"watchLatency": latency})
    report = play(tmp_path, document).report
    assert (report.scheduling.preemptions, report.contention.preempted) == (1, 3)
