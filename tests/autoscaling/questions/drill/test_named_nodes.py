"""The node drill of nodes that the user names, which it loses or drains."""

import pytest

from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.questions.drill.runs import Runs
from support.drill_clusters import Cluster

pytestmark = pytest.mark.slow


def drill(tmp_path, cluster, *numbers, **settings):
    runs = Runs(source=cluster.write(tmp_path), results=str(tmp_path / "out"))
    nodes = [cluster.nodes[number] for number in numbers]
    return Rehearsal(runs, Settings(kinds=["node"], nodes=nodes, **settings)).run().drills


def test_only_the_named_nodes_are_lost(tmp_path):
    cluster = Cluster().deployment("login", 1).deployment("web", 3)
    drills = drill(tmp_path, cluster, 1, 2, tries_fixes=False)
    assert [(one.kind, one.target, one.status) for one in drills] == [
        ("node", cluster.nodes[1], "degraded"),
        ("node", cluster.nodes[2], "passed"),
    ]


def test_a_drain_moves_the_pods_without_downtime(tmp_path):
    cluster = Cluster().deployment("web", 3).budget("web", maxUnavailable=1)
    (drained,) = drill(tmp_path, cluster, 1, drains=True)
    assert (drained.title, drained.status) == (f"drain {cluster.nodes[1]}", "passed")
    assert drained.summary.endswith("without downtime")


def test_a_budget_blocks_the_drain_of_its_own_node_alone_and_its_fix_is_confirmed(tmp_path):
    cluster = Cluster().deployment("web", 2).budget("web", maxUnavailable=0)
    free, blocked = drill(tmp_path, cluster, 0, 1, drains=True)
    assert (free.status, blocked.status) == ("passed", "failed")
    assert blocked.findings[0].message.startswith("the drain never ends, with 1 node left")
    assert [fix.confirmed for fix in blocked.fixes] == [True]


def test_a_drain_fails_if_the_pods_fit_nowhere_else(tmp_path):
    (drained,) = drill(tmp_path, Cluster().deployment("web", 3, "2500m"), 1, drains=True, tries_fixes=False)
    assert (drained.status, drained.harms[0].missing) == ("failed", 1)


def test_a_node_that_is_not_ready_is_not_evaluated(tmp_path):
    cluster = Cluster().deployment("web", 2)
    cluster.of("Node")[0]["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    (result,) = drill(tmp_path, cluster, 0)
    assert (result.target, result.status) == (cluster.nodes[0], "not evaluated")
