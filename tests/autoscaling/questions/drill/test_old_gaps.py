"""A drill that the unchanged cluster cannot decide blocks only the edits that it could be wrong about."""

import pytest

from stowplan_autoscaling.drills import Settings
from stowplan_operator.planning import drill
from stowplan_operator.planning.gate import tripped
from support.drill_clusters import Cluster
from support.eks_dump import stored, workload

MORE_WEB = workload("Deployment", "web", 4, cpu="500m")


def is_blocked(cluster, folder, change, kind="zone", **spec):
    candidates = [{"name": "current"}, {"name": "new", **change}]
    source = cluster.write(folder, candidates=candidates, **spec)
    report = drill(source, str(folder / "out"), settings=Settings(kinds=[kind], tries_fixes=False))
    assert "not evaluated" in [result.status for result in report.drills]
    return bool(tripped(report.statuses(), ["worse", "not-evaluated"]))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changed", "blocks"),
    [
        pytest.param(MORE_WEB, False, id="another workload"),
        pytest.param(workload("StatefulSet", "db", 4), True, id="the same workload"),
        pytest.param(workload("StatefulSet", "cache", 4), True, id="a new workload with the same gap"),
    ],
)
def test_a_majority_in_one_zone_blocks_only_related_edits(tmp_path, changed, blocks):
    cluster = Cluster().deployment("web", 3).stateful_set("db", [0, 0, 1])
    assert is_blocked(cluster, tmp_path, {"objects": [changed]}) == blocks


@pytest.mark.slow
def test_load_that_was_not_replayed_blocks_any_change_of_capacity(tmp_path):
    cluster = Cluster().deployment("web", 3)
    assert is_blocked(cluster, tmp_path, {"objects": [MORE_WEB]}, recording={"replayed": {"requestsPercent": 50}})


def packing(profile):
    plugin = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": profile, "pluginConfig": [plugin]}],
    }
    return {"spec": {"schedulerProfiles": {"configuration": configuration}}}


@pytest.mark.slow
@pytest.mark.parametrize(("profile", "blocks"), [("default-scheduler", True), ("another", False)])
def test_a_pod_whose_replacement_is_not_simulated_blocks_only_edits_of_its_own_scheduler(tmp_path, profile, blocks):
    cluster = Cluster().deployment("web", 3).bare_pod("db-0", stored("Prometheus", "db", {}))
    assert is_blocked(cluster, tmp_path, packing(profile)) == blocks


@pytest.mark.slow
def test_a_majority_in_one_zone_does_not_block_an_edit_of_its_scheduler(tmp_path):
    cluster = Cluster().deployment("web", 3).stateful_set("db", [0, 0, 1])
    assert not is_blocked(cluster, tmp_path, packing("default-scheduler"))


@pytest.mark.slow
def test_a_traffic_drill_without_load_blocks_a_change_that_is_not_simulated(tmp_path):
    unknown = {"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}, "spec": {"size": 1}}
    assert is_blocked(Cluster().deployment("web", 3), tmp_path, {"objects": [unknown]}, kind="traffic")
