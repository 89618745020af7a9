"""What holds a pool follows from its objects, without a run. Nodes have four cores, 16 GiB and 58 pod slots."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.judge.pricing.fluidity import why_not_fluid
from stowplan_autoscaling.questions.judge.pricing.holds import Constraint, pool_holds
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from support.drill_clusters import Cluster
from support.priced_clusters import grouped
from support.varied_clusters import GPU, cluster_named


def holds(folder, objects, footprints=None):
    loaded = load_simulation(write_directory(str(folder), fit(objects, None, None, Settings())))
    return pool_holds(RecordedCluster(Placement(loaded)), footprints)


def pool(**disruption):
    return Cluster(
        4, karpenter=["on-demand"], disruption={"consolidationPolicy": "WhenEmptyOrUnderutilized"} | disruption
    )


def with_host_port(cluster):
    for template in filter(None, map(template_in, cluster.items)):
        template["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 80}]
    return cluster


@pytest.mark.parametrize(
    ("cluster", "holder", "nodes"),
    [
        (pool().deployment("web", 28), ("cpu", ""), 3.5),
        (pool().deployment("web", 40, cpu="10m"), ("memory", ""), 2.5),
        (with_host_port(pool().deployment("web", 2).deployment("api", 1)), ("host-port", "80"), 3),
        (pool().deployment("web", 3).budget("web", maxUnavailable=0), ("kept", "pdb"), 3),
        (pool().deployment("web", 4).budget("web", maxUnavailable=1), ("cpu", ""), 0.5),
        (
            pool().deployment("web", 2, annotations={"karpenter.sh/do-not-disrupt": "true"}),
            ("kept", "do-not-disrupt"),
            2,
        ),
        (pool(consolidationPolicy="WhenEmpty").deployment("web", 3), ("kept", "when-empty"), 3),
        (pool(budgets=[{"nodes": "0"}]).deployment("web", 3), ("kept", "disruption-budget"), 4),
        (grouped([("main", 4, 1, 9)]).deployment("web", 20), ("kept", "utilization-threshold"), 4),
        (grouped([("one", 2, 1, 9), ("two", 2, 2, 9)]).deployment("web", 4), ("minimum", ""), 3),
        (grouped([("main", 4, 0, 9)], flags=["--cores-total=10:99"]).deployment("web", 4), ("minimum", ""), 3),
        (Cluster(4).deployment("web", 4), ("fixed", ""), 4),
    ],
)
def test_the_largest_constraint_holds_the_pool(tmp_path, cluster, holder, nodes):
    (hold,) = holds(tmp_path, cluster.items)
    assert hold.holders == [holder]
    assert hold.needed == pytest.approx(nodes)


def test_the_replicas_of_a_run_replace_those_of_the_snapshot(tmp_path):
    run = {"Deployment shop/web": Footprint(pods=16, ready=(8,) * 30 + (24,) * 30)}
    (hold,) = holds(tmp_path, pool().deployment("web", 8).items, run)
    assert hold.forced[Constraint("cpu")][[0, -1]] == pytest.approx([1, 3])


def test_a_node_offers_what_its_daemon_sets_leave(tmp_path):
    (hold,) = holds(tmp_path, cluster_named("DaemonSets")[0].objects)
    assert hold.offered[[0, 3]] == pytest.approx([7.91 - 0.7, 57])
    assert why_not_fluid(hold) == ""


@pytest.mark.parametrize(
    ("shape", "reason"),
    [
        ("tight packing", "their packing"),
        ("pod limit", "limit of pods"),
        ("three nodes", "fewer than 10"),
        ("GPU pool", GPU),
    ],
)
def test_a_pool_that_is_not_fluid_says_why(tmp_path, shape, reason):
    assert reason in why_not_fluid(holds(tmp_path, cluster_named(shape)[0].objects)[-1])
