"""The fixes of drills hold all at once, and name the rule that binds."""

import pytest

from stowplan_autoscaling.questions.drill import joint_trial, runs
from stowplan_autoscaling.questions.drill.fix_trials import has_only_local_fixes, patches_disagree
from stowplan_autoscaling.questions.drill.fixes import added_nodes
from stowplan_autoscaling.questions.drill.rehearsal import Rehearsal
from stowplan_autoscaling.questions.drill.result import DrillResult, Fix
from stowplan_autoscaling.questions.drill.settings import Settings
from support.drill_clusters import ZONE, Cluster
from support.faults import play

HOST = "kubernetes.io/hostname"


def drills(folder, cluster, kind):
    trials = runs.Runs(source=cluster.write(folder), results=str(folder / "out"))
    return Rehearsal(trials, Settings(kinds=[kind])).run().drills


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
def test_fixes_that_hold_together_settle_once_and_stay_as_they_are(tmp_path, monkeypatch):
    settled, settle = [], runs.SettledDrill
    monkeypatch.setattr(runs, "SettledDrill", lambda *arguments: settled.append(1) or settle(*arguments))
    fixes = confirmed(drills(tmp_path, two_single_replicas("200m"), "node"))
    assert (len(fixes), any(map(added_nodes, fixes))) == (2, False)
    assert joint_runs(tmp_path) == ["current-all-node.yaml"]
    assert len(settled) == (2 if runs.CAN_FORK else 0), "once without the fixes, and once with all of them"


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "conflicts"), [("2500m", True), ("200m", False)], ids=["conflict", "no conflict"])
def test_trying_fixes_at_once_gives_the_results_of_separate_trials(tmp_path, monkeypatch, cpu, conflicts):
    """A node holds one pod of 2.5 cores. Four nodes can lose one with either second replica, but not with both."""
    cluster = Cluster(4).deployment("stats", 1, cpu).deployment("preview", 1, cpu)
    at_once = drills(tmp_path, cluster, "node")
    assert "current-all-node.yaml" in joint_runs(tmp_path)
    assert any((tmp_path / "out/drills/runs").glob("current-before-*")) == conflicts
    assert {fix.text for fix in confirmed(at_once) if added_nodes(fix)} == ({"add 1 node"} if conflicts else set())
    monkeypatch.setattr(Rehearsal, "_passed_at_once", lambda *_: {})
    assert drills(tmp_path, cluster, "node") == at_once


@pytest.mark.slow
def test_the_cluster_with_all_fixes_loses_each_zone_once(tmp_path):
    cluster = Cluster(6).deployment("stats", 1).deployment("preview", 1)
    assert len(confirmed(drills(tmp_path, cluster, "zone"))) == 2
    with_fixes = sorted(path.name for path in (tmp_path / "out/drills/runs").glob("*-fix1"))
    assert with_fixes == [f"current-all-zone-{label}-fix1" for label in ("calm", "zone-a", "zone-b", "zone-c")]


def fixed_by(*patches, **change):
    entries = [{"target": target, "patch": patch} for target, patch in patches]
    fix = Fix(text="edit it", objects=("Deployment shop/web",), change={"patches": entries, "objects": [], **change})
    return DrillResult(kind="node", status="degraded", fixes=(fix,))


def test_fixes_that_could_help_or_undo_each_other_are_tried_separately():
    web = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    two, three = (fixed_by((web, {"spec": {"replicas": count}})) for count in (2, 3))
    assert has_only_local_fixes(two)
    assert not has_only_local_fixes(fixed_by(({"kind": "NodePool", "namespace": "", "name": "default"}, {})))
    assert not has_only_local_fixes(fixed_by(objects=[{"kind": "Node"}]))
    assert not has_only_local_fixes(fixed_by(spec={"nodePools": []}))
    assert (patches_disagree([two, two]), patches_disagree([two, three])) == (False, True)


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
