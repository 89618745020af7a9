"""A change that is too small for the node count to show is priced by its requests. Nodes have four cores."""

import json

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.experiment.measuring import read_measures
from stowplan_autoscaling.experiment.pricing.loaded_price import price_of
from stowplan_autoscaling.experiment.pricing.placement import Placement
from support.drill_clusters import Cluster
from support.priced_clusters import NODE, candidates, grouped, monthly, plan

pytestmark = pytest.mark.slow

CONSOLIDATING = {"consolidationPolicy": "WhenEmptyOrUnderutilized"}


def filled(cluster, nodes=10):
    """Fill each node with seven pods of half a core, four of which belong to `small`."""
    return cluster.deployment("bulk", 7 * nodes - 4).deployment("small", 4)


def karpenter(**disruption):
    return filled(Cluster(10, karpenter=["on-demand"], disruption=CONSOLIDATING | disruption))


def added(folder):
    before, after = monthly(folder)
    return after - before


def test_two_more_replicas_fail_the_cost_gate_although_no_node_is_added(tmp_path):
    cluster = filled(grouped([("main", 10, 1, 20)], flags=None))
    text = plan(tmp_path, cluster, "--set=deploy/small:replicas=6", "--max-cost-increase=30", code=3)
    assert added(tmp_path) == pytest.approx(2 * 10 * NODE / 72, rel=0.01)
    assert candidates(tmp_path)[1]["pricedBy"] == "requests"
    assert "Costs 41 USD a month (2.8%) more" in text
    assert "priced by its requests" in text


def test_a_rise_within_the_tolerance_is_named_but_is_not_worse(tmp_path):
    text = plan(
        tmp_path,
        karpenter(),
        "--set=deploy/small:cpuLimit=550m",
        "--set=deploy/small:cpu=550m",
        "--fail-on=worse",
        "--max-cost-increase=20",
    )
    assert 0 < added(tmp_path) < 0.01 * monthly(tmp_path)[0]
    assert "USD a month (0.5%) more" in text


def test_a_saving_within_the_tolerance_is_a_saving(tmp_path):
    text = plan(tmp_path, karpenter().hpa("small", 4, "310m", 4), "--set=deploy/small:cpu=450m")
    assert -0.01 * monthly(tmp_path)[0] < added(tmp_path) < 0
    assert "Saves " in text


def test_a_slight_saving_does_not_turn_harm_into_a_trade_off(tmp_path):
    cluster = karpenter().hpa("small", 4, "490m", 4)
    lower = "--set=deploy/small:cpu=450m", "--set=deploy/small:cpuLimit=450m"
    plan(tmp_path, cluster, *lower, "--fail-on=worse", code=3)
    assert -0.01 * monthly(tmp_path)[0] < added(tmp_path) < 0


@pytest.mark.parametrize(("nodes", "status"), [(10, "recommended"), (40, "no difference")])
def test_a_trivial_saving_does_not_outweigh_a_side_effect(tmp_path, nodes, status):
    cluster = filled(Cluster(nodes, karpenter=["on-demand"], disruption=CONSOLIDATING), nodes)
    cluster.deployment("tiny", 2, cpu="20m").hpa("tiny", 2, "2m", 2)
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["minReplicas"] = 2
    text = plan(tmp_path, cluster, "--set=hpa/tiny:min=1", "--fail-on=worse", "--fail-on=harm")
    ranking = json.loads((tmp_path / "out/comparison.json").read_text())["verdict"]["ranking"]
    assert "Saves " in text
    assert {rank["candidate"]: rank["status"] for rank in ranking}["proposed"] == status


def test_one_more_replica_of_a_large_workload_has_a_price(tmp_path):
    cluster = grouped([("main", 10, 1, 20)], flags=None).deployment("many", 120, cpu="250m")
    plan(tmp_path, cluster, "--set=deploy/many:replicas=121", "--max-cost-increase=5", code=3)
    assert added(tmp_path) == pytest.approx(10 * NODE / 121, rel=0.01)


@pytest.mark.parametrize("replicas", [2, 6])
def test_a_group_at_its_minimum_neither_saves_nor_costs(tmp_path, replicas):
    cluster = filled(grouped([("main", 10, 10, 20)], flags=None))
    plan(tmp_path, cluster, f"--set=deploy/small:replicas={replicas}", "--max-cost-increase=0")
    assert added(tmp_path) == 0


@pytest.mark.parametrize("disruption", [{"consolidateAfter": "Never"}, {"consolidationPolicy": "WhenEmpty"}])
def test_freed_room_saves_nothing_where_no_node_can_go(tmp_path, disruption):
    plan(tmp_path, karpenter(**disruption), "--set=deploy/small:replicas=2")
    assert added(tmp_path) == 0


def test_a_large_saving_is_measured_even_where_a_small_one_would_be_none(tmp_path):
    plan(tmp_path, karpenter(consolidationPolicy="WhenEmpty"), "--set=deploy/bulk:replicas=50")
    assert candidates(tmp_path)[1]["pricedBy"] == "nodes"


def test_a_large_change_is_priced_by_its_nodes(tmp_path):
    plan(tmp_path, karpenter(), "--set=deploy/small:replicas=30")
    assert candidates(tmp_path)[1]["pricedBy"] == "nodes"
    assert added(tmp_path) == pytest.approx(3 * NODE, rel=0.05)


def test_a_small_change_that_halves_the_pods_of_a_node_is_priced_by_its_nodes(tmp_path):
    cluster = Cluster(10, karpenter=["on-demand"], disruption=CONSOLIDATING).deployment("large", 20, cpu="1950m")
    plan(tmp_path, cluster, "--set=deploy/large:cpu=2010m", "--set=deploy/large:cpuLimit=2010m")
    assert added(tmp_path) > 8 * NODE


def on_spot():
    return Cluster(10, karpenter=["spot"], disruption=CONSOLIDATING)


def with_gpus():
    """Return a group of ten nodes with four GPUs each, of which the pods request nine in ten."""
    cluster = grouped([("gpu", 10, 1, 40)], flags=None)
    for node in cluster.of("Node"):
        for amounts in ("capacity", "allocatable"):
            node["status"][amounts] = node["status"][amounts] | {"nvidia.com/gpu": "4"}
    cluster.deployment("bulk", 34).deployment("small", 4)
    for value in cluster.items:
        if value["kind"] in {"Deployment", "ReplicaSet", "Pod"}:
            spec = value["spec"].get("template", value)["spec"]
            for amounts in spec["containers"][0]["resources"].values():
                amounts["nvidia.com/gpu"] = "1"
    return cluster


@pytest.mark.parametrize(
    "cluster",
    [karpenter(), filled(on_spot()), filled(grouped([("main", 10, 1, 40)], flags=None)), with_gpus()],
    ids=["karpenter", "spot", "cluster-autoscaler", "gpus"],
)
def test_the_loaded_price_is_close_to_what_whole_runs_measure(tmp_path, cluster):
    plan(tmp_path, cluster, "--set=deploy/small:replicas=84")
    placements = map(Placement, plan_of(str(tmp_path / "out/simulation.yaml")).loaded.values())
    runs = (read_measures(str(tmp_path / f"out/runs/{name}/seed-0")) for name in ("current", "proposed"))
    price = price_of(["Deployment shop/small"], *placements, *runs)
    assert candidates(tmp_path)[1]["pricedBy"] == "nodes"
    assert 730 * price.hourly == pytest.approx(added(tmp_path), rel=0.15)
