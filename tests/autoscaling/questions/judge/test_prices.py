"""The nodes set the price of a change, and its requests do only in a fluid pool. Nodes have four cores."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.answer.parts import cost_range
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from stowplan_autoscaling.questions.judge.pricing.by_requests import RequestPrice
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.plan.reporting import report_of
from stowplan_autoscaling.questions.runs.measuring import read_measures
from stowplan_operator.planning.gate import cost_objections
from support.drill_clusters import Cluster
from support.priced_clusters import NODE, candidates, grouped, monthly, plan

pytestmark = pytest.mark.slow

CONSOLIDATING = {"consolidationPolicy": "WhenEmptyOrUnderutilized"}


def filled(cluster, nodes=10):
    """Fill each node with seven pods of half a core, four of which belong to `small`."""
    return cluster.deployment("bulk", 7 * nodes - 4).deployment("small", 4)


def karpenter(**disruption):
    return filled(Cluster(10, karpenter=["on-demand"], disruption=CONSOLIDATING | disruption))


def full_group():
    """Return a fluid group of ten nodes that has room for two more pods."""
    return grouped([("main", 10, 1, 20)], flags=None).deployment("bulk", 74).deployment("small", 4)


def with_gateways(nodes):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "gateway"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    cluster = Cluster(nodes, karpenter=["on-demand"], disruption=CONSOLIDATING)
    return filled(cluster.deployment("gateway", nodes, cpu="10m", affinity=apart), nodes - 2)


def added(folder):
    before, after = monthly(folder)
    return after - before


def assert_table_has_todays_cost(folder):
    current, proposed = candidates(folder)
    shares = {share["name"]: share["monthly"] for share in current["allocation"]["byWorkload"]}
    (row,) = proposed["workloads"]
    assert row["before"]["monthly"] == pytest.approx(shares[row["workload"]], rel=0.01)


def test_two_more_replicas_fail_the_cost_gate_although_no_node_is_added(tmp_path):
    text = plan(tmp_path, full_group(), "--set=deploy/small:replicas=6", "--max-cost-increase=30", code=3)
    assert added(tmp_path) == pytest.approx(2 * 10 * NODE / 80, rel=0.01)
    assert candidates(tmp_path)[1]["pricedBy"] == "requests"
    assert "Costs 36 USD a month (2.5%) more" in text
    assert "priced by its requests" in text
    before, after = monthly(tmp_path)
    assert f"USD a month {before:,.0f} {after:,.0f} " in text
    assert_table_has_todays_cost(tmp_path)


def test_a_rise_within_the_tolerance_is_named_but_is_not_worse(tmp_path):
    cluster = full_group().deployment("tiny", 1, cpu="200m")
    text = plan(tmp_path, cluster, "--set=deploy/tiny:replicas=2", "--fail-on=worse", "--max-cost-increase=20")
    assert "USD a month (0.5%) more" in text


@pytest.mark.parametrize(("replicas", "seeds", "nodes"), [(6, 2, 0), (7, 2, 1), (7, 1, 1)])
def test_nodes_that_are_certain_overrule_the_requests(tmp_path, replicas, seeds, nodes):
    options = f"--set=deploy/small:replicas={replicas}", f"--seeds={seeds}", "--max-cost-increase=100"
    plan(tmp_path, full_group(), *options, code=3 if nodes else 0)
    assert added(tmp_path) == pytest.approx(nodes * NODE)


@pytest.mark.parametrize(
    ("edit", "nodes"), [("gateway:replicas=13", 1), ("gateway:replicas=11", -1), ("small:replicas=5", 0)]
)
def test_a_pool_with_one_gateway_on_each_node_is_priced_by_its_nodes(tmp_path, edit, nodes):
    text = plan(
        tmp_path, with_gateways(12), f"--set=deploy/{edit}", "--max-cost-increase=10", code=3 if nodes > 0 else 0
    )
    assert added(tmp_path) == pytest.approx(nodes * NODE)
    total = {1: "1,898", -1: "1,606", 0: "1,752"}[nodes]
    assert f"USD a month 1,752 {total} " in text
    assert_table_has_todays_cost(tmp_path)


@pytest.mark.parametrize(("when", "basis"), [("DoNotSchedule", "nodes"), ("ScheduleAnyway", "requests")])
def test_more_pods_that_must_be_spread_over_the_nodes_are_priced_by_nodes(tmp_path, when, basis):
    spread = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": when}
    spread["labelSelector"] = {"matchLabels": {"app": "tiny"}}
    cluster = full_group().deployment("tiny", 1, cpu="200m", topologySpreadConstraints=[spread])
    plan(tmp_path, cluster, "--set=deploy/tiny:replicas=2")
    assert candidates(tmp_path)[1]["pricedBy"] == basis


def test_only_the_resource_that_holds_a_pool_of_one_type_has_a_price(tmp_path):
    cluster = Cluster(10, karpenter=["on-demand"], disruption=CONSOLIDATING)
    cluster.deployment("bulk", 152, cpu="100m").deployment("small", 4, cpu="200m")
    plan(tmp_path, cluster, "--set=deploy/small:cpu=100m")
    assert candidates(tmp_path)[1]["pricedBy"] == "requests"
    assert added(tmp_path) == 0


@pytest.mark.parametrize(
    ("replicas", "memory", "basis"), [(4, "1200Mi", "nodes"), (5, "1400Mi", "nodes"), (5, "1050Mi", "requests")]
)
def test_an_idle_resource_adds_little_to_a_price_by_requests(tmp_path, replicas, memory, basis):
    """CPU holds the pool, which may also launch a type with half the memory. Today, four pods request 1Gi each."""
    cluster = karpenter()
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["requirements"][0]["values"].append("c5.xlarge")
    catalog = tmp_path / "choice.csv"
    catalog.write_text("name,vcpus,memory_mib,arch,price\nm5.xlarge,4,16384,amd64,0.2\nc5.xlarge,4,8192,amd64,0.2\n")
    edits = f"--set=deploy/small:replicas={replicas}", f"--set=deploy/small:memory={memory}"
    plan(tmp_path, cluster, *edits, "--catalog", catalog)
    assert candidates(tmp_path)[1]["pricedBy"] == basis


@pytest.mark.parametrize(("limit", "objections"), [(30, 1), (50, 0)])
def test_noise_excuses_no_rise_in_a_pool_that_is_not_fluid(tmp_path, limit, objections):
    plan(
        tmp_path,
        filled(Cluster(5, karpenter=["on-demand"], disruption=CONSOLIDATING), 5),
        "--set=deploy/small:replicas=6",
        "--seeds=2",
    )
    asked = plan_of(str(tmp_path / "out/simulation.yaml"))
    runs = {cell: read_measures(str(tmp_path / "out" / cell.folder)) for cell in asked.cells}
    for cell, run in runs.items():
        if (cell.candidate, cell.seed) in {("current", 0), ("proposed", 1)}:
            run.values["costPerMonth"] += NODE
    report = report_of(asked, runs)
    assert len(cost_objections(report, limit, is_percent=False)) == objections
    assert "between -146 USD and 146 USD" in cost_range(report, "proposed").replace("\N{MINUS SIGN}", "-")


def test_two_lucky_seeds_do_not_turn_more_replicas_into_a_saving(tmp_path):
    plan(tmp_path, full_group(), "--set=deploy/small:replicas=6", "--seeds=2")
    asked = plan_of(str(tmp_path / "out/simulation.yaml"))
    runs = {cell: read_measures(str(tmp_path / "out" / cell.folder)) for cell in asked.cells}
    for cell, run in runs.items():
        if cell.candidate == "current":
            run.values["costPerMonth"] += 0.05 * (1 + cell.seed) * NODE
    report = report_of(asked, runs)
    assert report.candidates[1].priced_by == "requests"
    assert cost_objections(report, 30, is_percent=False)


def test_room_that_no_pod_fits_is_no_saving_unless_a_seed_shows_it(tmp_path):
    plan(tmp_path, karpenter().hpa("small", 4, "310m", 4), "--set=deploy/small:cpu=450m", "--seeds=2")
    asked = plan_of(str(tmp_path / "out/simulation.yaml"))
    runs = {cell: read_measures(str(tmp_path / "out" / cell.folder)) for cell in asked.cells}
    for cell, run in runs.items():
        run.values["costPerMonth"] = (9 + cell.seed) * NODE
    assert report_of(asked, runs).candidates[1].priced_by == "nodes"
    for cell, run in runs.items():
        if cell.candidate == "proposed":
            run.values["costPerMonth"] = 9 * NODE
    assert report_of(asked, runs).candidates[1].priced_by == "requests"
    for cell, run in runs.items():
        if cell.candidate == "proposed":
            run.values["costPerMonth"] = (9.3 + cell.seed) * NODE
    assert cost_objections(report_of(asked, runs), 0.1 * NODE, is_percent=False)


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
    cluster.deployment("tiny", 2, cpu="50m").hpa("tiny", 2, "2m", 2)
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["minReplicas"] = 2
    plan(tmp_path, cluster, "--set=hpa/tiny:min=1", "--no-peak", "--fail-on=worse", "--fail-on=harm")
    ranking = json.loads((tmp_path / "out/comparison.json").read_text())["verdict"]["ranking"]
    assert added(tmp_path) < 0
    assert {rank["candidate"]: rank["status"] for rank in ranking}["proposed"] == status


def test_one_more_replica_of_a_large_workload_has_a_price(tmp_path):
    cluster = grouped([("main", 10, 1, 20)], flags=None).deployment("many", 150, cpu="250m")
    plan(tmp_path, cluster, "--set=deploy/many:replicas=151", "--max-cost-increase=5", code=3)
    assert added(tmp_path) == pytest.approx(10 * NODE / 151, rel=0.01)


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


@pytest.mark.parametrize(("limit", "is_below"), [("2Gi", True), ("3584Mi", False)])
def test_a_memory_limit_that_falls_below_the_heap_is_not_evaluated(tmp_path, limit, is_below):
    cluster = Cluster(3).deployment("java", 2)
    for template in filter(None, map(template_in, cluster.items)):
        container = template["spec"]["containers"][0]
        container["env"] = [{"name": "JAVA_TOOL_OPTIONS", "value": "-Xmx3g"}]
        container["resources"]["limits"]["memory"] = "4Gi"
    text = plan(tmp_path, cluster, f"--set=deploy/java:memoryLimit={limit}")
    assert ("the heap now reaches the memory limit" in text.lower()) == is_below
    assert text.count("limits.memory of app") == 1


def on_spot():
    return Cluster(10, karpenter=["spot"], disruption=CONSOLIDATING)


@pytest.mark.parametrize(
    "cluster",
    [karpenter(), filled(on_spot()), filled(grouped([("main", 10, 1, 40)], flags=None))],
    ids=["karpenter", "spot", "cluster-autoscaler"],
)
def test_the_price_by_requests_is_close_to_what_whole_runs_measure(tmp_path, cluster):
    plan(tmp_path, cluster, "--set=deploy/small:replicas=84")
    asked = plan_of(str(tmp_path / "out/simulation.yaml"))
    sides = (RecordedCluster(Placement(loaded)) for loaded in asked.loaded.values())
    runs = tuple(read_measures(str(tmp_path / f"out/runs/{name}/seed-0")) for name in ("current", "proposed"))
    price = RequestPrice(*sides, changes_of(asked)["proposed"], [runs])
    assert candidates(tmp_path)[1]["pricedBy"] == "nodes"
    assert price.monthly[0] == pytest.approx(added(tmp_path), rel=0.15)
