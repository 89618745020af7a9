"""A drill claims only what ran."""

import pytest

from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.questions.drill.headline import headline
from stowplan_operator.planning import drill
from stowplan_operator.planning.gate import tripped
from support.broken_dumps import failing
from support.drill_clusters import Cluster
from support.eks_dump import stored


def drilled(cluster, folder, kind, change=None, **settings):
    candidates = [{"name": "current"}]
    if change:
        candidates.append({"name": "new", "objects": [change]})
    source = cluster.write(folder, candidates=candidates)
    return drill(source, str(folder / "out"), settings=Settings(kinds=[kind], **settings))


def with_control_plane(*numbers):
    cluster = Cluster(4).deployment("web", 4)
    for number in numbers:
        cluster.of("Node")[number]["metadata"]["labels"]["node-role.kubernetes.io/control-plane"] = ""
    return cluster


def crashing():
    cluster = Cluster().deployment("web", 3)
    for pod in cluster.of("Pod"):
        pod["status"] = failing()
    return cluster


@pytest.mark.parametrize(
    ("members", "zones"), [((0, 1, 3), ["a"]), ((0, 1), ["a", "b"]), ((0, 1, 2), []), ((0,), ["a"])]
)
def test_losing_half_of_the_control_plane_nodes_does_not_pass(tmp_path, members, zones):
    report = drilled(with_control_plane(*members), tmp_path, "zone")
    assert [result.target for result in report.drills if result.status != "passed"] == zones
    assert ("control plane would be down" in headline(report)) == bool(zones)


@pytest.mark.parametrize("kind", ["node", "upgrade"])
def test_a_drill_of_workloads_that_were_all_down_does_not_pass(tmp_path, kind):
    assert set(drilled(crashing(), tmp_path, kind).statuses()) == {"not evaluated"}


def test_one_healthy_workload_makes_the_drill_a_test(tmp_path):
    cluster = crashing().deployment("api", 3)
    report = drilled(cluster, tmp_path, "node", nodes=cluster.nodes[:1])
    assert headline(report) == "The cluster survives the loss of node ip-10-0-0-0."


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [with_control_plane(0, 1, 3), crashing()])
def test_neither_gap_blocks_a_change_if_the_cluster_has_it_today(tmp_path, cluster):
    report = drilled(cluster, tmp_path, "zone", stored("ResourceQuota", "pods", {"hard": {"pods": "50"}}))
    assert any(result.gaps for result in report.drills)
    assert not tripped(report.statuses(), ["harm", "worse", "not-evaluated"])


def test_a_fix_is_confirmed_for_its_own_workload_while_another_stays_down(tmp_path):
    cluster = Cluster().deployment("web", 1).bare_pod("debug")
    cluster.of("Pod")[-1]["spec"]["nodeName"] = cluster.nodes[1]
    [result] = drilled(cluster, tmp_path, "node", nodes=cluster.nodes[1:2]).drills
    [fix] = [fix for fix in result.fixes if fix.confirmed]
    assert (fix.objects, fix.remaining) == (("Deployment shop/web",), "Pod shop/debug would still stay down")


@pytest.mark.slow
def test_a_drill_that_passes_writes_no_patch(tmp_path):
    report = drilled(Cluster().deployment("web", 3).hpa("web", 3, "300m", 4), tmp_path, "traffic")
    assert report.statuses() == ["passed"]
    assert report.drills[0].findings
    assert not report.patches


def test_a_pod_whose_owner_is_no_controller_is_not_said_to_stay_down(tmp_path):
    cluster = Cluster().bare_pod("catalog", stored("Cluster", "catalog", {}))
    cluster.of("Pod")[0]["metadata"]["ownerReferences"][0]["controller"] = False
    [result] = drilled(cluster, tmp_path, "node").drills
    assert (result.status, [gap.code for gap in result.gaps]) == ("not evaluated", ["operator-unknown"])


def test_a_drill_that_fails_still_fails_on_the_only_control_plane_node(tmp_path):
    cluster = with_control_plane(1).bare_pod("debug")
    report = drilled(cluster, tmp_path, "node", nodes=cluster.nodes[:2])
    found = [(result.status, result.loses_control_plane) for result in report.drills]
    assert found == [("passed", False), ("failed", True)]


@pytest.mark.parametrize(("cpu", "is_named"), [("3", True), ("1", False)])
def test_the_assumed_boot_time_is_named_if_a_pod_needs_a_new_node(tmp_path, cpu, is_named):
    cluster = Cluster(2, karpenter=["on-demand"]).deployment("web", 2, cpu=cpu)
    report = drilled(cluster, tmp_path, "node", nodes=cluster.nodes[:1])
    shown = [note.text for note in report.note_details if note.is_decisive]
    assert any("spec.provider.boot.median" in text for text in shown) == is_named
