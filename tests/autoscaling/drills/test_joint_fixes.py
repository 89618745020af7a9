"""The fixes of drills hold all at once, and name the rule that binds."""

import pytest

from stowplan_autoscaling.drills import Rehearsal, Settings, joint_trial
from stowplan_autoscaling.drills.fixes import added_nodes
from stowplan_autoscaling.drills.runs import Runs
from support.drill_clusters import ZONE, Cluster
from support.faults import play

HOST = "kubernetes.io/hostname"


def drills(folder, cluster, kind):
    runs = Runs(source=cluster.write(folder), results=str(folder / "out"))
    return Rehearsal(runs, Settings(kinds=[kind])).run().drills


def confirmed(found):
    return [fix for drill in found for fix in drill.fixes if fix.confirmed]


def two_single_replicas(cpu, web=2):
    """Two nodes of four cores, each with the only replica of one workload, and some of `web` with 1.1 cores."""
    return Cluster(2).deployment("web", web, "1100m").deployment("stats", 1, cpu).deployment("preview", 1, cpu)


def joint_runs(folder):
    return sorted(path.name for path in (folder / "out/drills").glob("current-*.yaml"))


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "web"), [("1200m", 3), ("1500m", 2)], ids=["after a loss", "in the rollout"])
def test_second_replicas_that_lack_room_together_get_another_node(tmp_path, cpu, web):
    """With both second replicas, the pods do not fit on two nodes. So they need a third, and a fourth to lose one."""
    fixes = confirmed(drills(tmp_path, two_single_replicas(cpu, web), "node"))
    assert {(fix.text, len(added_nodes(fix))) for fix in fixes if added_nodes(fix)} == {("add 2 nodes", 2)}
    assert {edit.object for fix in fixes for edit in fix.edits} == {"Deployment shop/stats", "Deployment shop/preview"}


@pytest.mark.slow
def test_fixes_that_hold_together_run_once_and_stay_as_they_are(tmp_path):
    fixes = confirmed(drills(tmp_path, two_single_replicas("200m"), "node"))
    assert (len(fixes), any(map(added_nodes, fixes))) == (2, False)
    assert joint_runs(tmp_path) == ["current-all1.yaml"]


@pytest.mark.slow
def test_fixes_that_cannot_be_mended_are_withdrawn_but_for_those_of_one_drill(tmp_path, monkeypatch):
    monkeypatch.setattr(joint_trial, "ROUNDS", 1)
    first, second = drills(tmp_path, two_single_replicas("1200m", web=3), "node")
    assert all(fix.confirmed for fix in first.fixes)
    assert not any(fix.confirmed for fix in second.fixes)
    assert all(fix.why_not.startswith("with all fixes, ") for fix in second.fixes)


@pytest.mark.slow
def test_a_single_fix_does_not_run_again(tmp_path):
    assert len(confirmed(drills(tmp_path, Cluster(2).deployment("web", 1), "node"))) == 1
    assert not joint_runs(tmp_path)


def spread_over(*keys, **spec):
    """Each node has room for only one of its pods."""
    rule = {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": {"app": "api"}}}
    rules = [{**rule, "topologyKey": key} for key in keys]
    cluster = Cluster(karpenter=["on-demand"])
    return cluster.deployment("api", 3, "3", topologySpreadConstraints=rules, **spec)


@pytest.mark.slow
def test_a_hard_spread_for_which_karpenter_asks_the_lost_zone_is_the_cause(tmp_path):
    found = drills(tmp_path, spread_over(HOST, ZONE), "zone")
    assert {harm.reason["reason"] for drill in found for harm in drill.harms} == {"spread-sold-out"}
    assert [(edit.key, edit.value) for fix in confirmed(found) for edit in fix.edits] == [
        ("spec.template.spec.topologySpreadConstraints[1].whenUnsatisfiable", "ScheduleAnyway")
    ]


def test_a_spread_is_not_blamed_if_the_pods_select_only_the_lost_zone(tmp_path):
    cluster = spread_over(ZONE, nodeSelector={ZONE: "b"})
    drill = play(tmp_path, cluster, {"zoneLost": {"zone": "b"}})
    assert drill.status == "failed"
    assert "spread" not in " ".join(drill.findings[0].why)
