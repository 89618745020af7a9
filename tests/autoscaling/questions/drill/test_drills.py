"""Each drill on small clusters whose answer follows from arithmetic."""

import json
from copy import deepcopy

import pytest

from autoscaling.cosim.engine.scenes import deployment
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import Problem
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.edits import remedies
from stowplan_autoscaling.cosim.results.report import Recovery, WorkloadHarm
from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.questions.drill.answer import answer_of
from stowplan_autoscaling.questions.drill.fixes import fixes_of, with_equal_risks
from stowplan_autoscaling.questions.drill.headline import headline
from stowplan_autoscaling.questions.drill.judging import judged
from stowplan_autoscaling.questions.drill.result import worsened
from stowplan_autoscaling.questions.drill.runs import Runs, Trial
from support.admitted_pods import Teams, spread
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import autoscaler, stored, workload
from support.keda_scenes import keda, queued
from support.simulations import write

pytestmark = pytest.mark.slow

WEB = {"kind": "Deployment", "namespace": "shop", "name": "web"}


@pytest.fixture
def rehearse(tmp_path):
    def rehearse(cluster, kind, spec=None, **settings):
        runs = Runs(source=cluster.write(tmp_path, **(spec or {})), results=str(tmp_path / "out"))
        return Rehearsal(runs, Settings(kinds=[kind], **settings)).run()

    return rehearse


def causes(drill):
    return [(each.code, each.cause) for each in drill.findings]


def confirmed(drill):
    return [each.text for each in drill.fixes if each.confirmed]


def test_a_single_replica_is_down_until_its_eviction_and_a_second_one_is_confirmed(rehearse):
    drills = rehearse(Cluster().deployment("login", 1).deployment("web", 3), "zone").drills
    assert [(each.target, each.status) for each in drills] == [("a", "passed"), ("b", "degraded"), ("c", "passed")]
    (harm,) = drills[1].harms
    # The node is NotReady after 50 s, and the pod tolerates that for 300 s.
    assert (harm.workload, harm.missing, 340 < harm.down_seconds < 380) == ("Deployment shop/login", 0, True)
    assert confirmed(drills[1]) == [
        (
            f"run at least 2 replicas if the application allows it, spread over {ZONE} "
            "with maxSkew: 1, DoNotSchedule, nodeTaintsPolicy: Honor and the revision in matchLabelKeys"
        )
    ]


def test_pods_without_room_fail_a_zone_and_more_nodes_are_confirmed(rehearse):
    drills = rehearse(Cluster().deployment("web", 6, "1500m"), "zone").drills
    assert {(each.status, each.harms[0].missing, *causes(each)) for each in drills} == {
        ("failed", 2, ("drill-not-recovered", "no-room"))
    }
    assert [confirmed(each) for each in drills] == [["add 3 nodes, evenly over the zones"], [], []]


def test_a_cluster_in_one_zone_has_no_node_left(rehearse):
    (drill,) = rehearse(Cluster(1).deployment("web", 2), "zone").drills
    assert (drill.status, causes(drill)) == ("failed", [("drill-not-recovered", "no-node-left")])


def test_a_fix_that_does_not_pass_is_not_confirmed(rehearse):
    """Two replicas cannot be spread if only one zone may have them."""
    drills = rehearse(Cluster().deployment("login", 1, nodeSelector={ZONE: "b"}), "zone").drills
    assert (drills[1].status, causes(drills[1]), confirmed(drills[1])) == (
        "failed",
        [("drill-not-recovered", "no-node")],
        [],
    )


@pytest.mark.parametrize(
    ("cluster", "status", "cause"),
    [
        (Cluster().stateful_set("db"), "failed", "stuck-terminating"),
        (Cluster().bare_pod("debug"), "failed", "no-controller"),
        (Cluster().deployment("web", 1, tolerations=[{"operator": "Exists"}]), "failed", "not-evicted"),
        (Cluster().deployment("web", 1, ready_after=2400), "degraded", "single-replica"),
        # Nothing says what its operator would do.
        (Cluster().bare_pod("db-0", stored("Prometheus", "db", {})), "not evaluated", None),
    ],
)
def test_what_becomes_of_a_pod_on_a_lost_node(rehearse, cluster, status, cause):
    (drill,) = rehearse(cluster, "node", tries_fixes=False).drills
    assert (drill.target, drill.status) == (cluster.nodes[1], status)
    assert [each.cause for each in drill.findings] == [cause] * bool(cause)


def test_pods_that_were_pending_before_the_fault_are_no_harm(rehearse):
    cluster = Cluster().deployment("web", 2)
    cluster.deployment("huge", 0, "100").items[-2]["spec"]["replicas"] = 1
    report = rehearse(cluster, "node")
    assert {each.status for each in report.drills} == {"passed"}
    assert "shop/huge" in report.notes[0]


@pytest.mark.parametrize(("least", "advice"), [(2, "add a PodDisruptionBudget"), (1, "run at least 2 replicas")])
def test_a_manifest_without_replicas_has_those_that_its_hpa_keeps(rehearse, least, advice):
    cluster = Cluster(karpenter=["spot"]).deployment("web", 2).hpa("web", 2, "350m", 2)
    del cluster.of("Deployment")[0]["spec"]["replicas"]
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["minReplicas"] = least
    (drill,) = rehearse(cluster, "spot").drills
    assert confirmed(drill)[1].startswith(advice)


def test_a_spot_only_pool_fails_and_on_demand_with_a_budget_is_confirmed(rehearse):
    (drill,) = rehearse(Cluster(karpenter=["spot"]).deployment("web", 3), "spot").drills
    assert (drill.status, causes(drill)) == ("failed", [("drill-not-recovered", "spot-only")])
    assert confirmed(drill) == [
        "add on-demand to the capacity types of NodePool default",
        "add a PodDisruptionBudget of maxUnavailable: 1",
    ]


def test_falling_back_to_on_demand_costs_more(rehearse):
    cluster = Cluster(karpenter=["spot", "on-demand"]).deployment("web", 6, "1500m").budget("web", maxUnavailable=3)
    (drill,) = rehearse(cluster, "spot").drills
    assert drill.status == "passed"
    assert drill.hourly_cost_after == pytest.approx(drill.hourly_cost_before / 0.4)


@pytest.mark.parametrize(
    ("cluster", "cause", "is_confirmed"),
    [
        (Cluster().deployment("web", 2).budget("web", maxUnavailable=0), "pdb", True),
        (Cluster().deployment("web", 1).budget("web", minAvailable=1), "pdb", True),
        (
            Cluster().deployment("web", 3).budget("web", minAvailable=1).budget("too", "web", minAvailable=1),
            "pdb-overlap",
            False,
        ),
        (
            Cluster(karpenter=["on-demand"]).deployment("web", 3, annotations={"karpenter.sh/do-not-disrupt": "true"}),
            "do-not-disrupt",
            True,
        ),
        (
            Cluster(karpenter=["on-demand"], disruption={"budgets": [{"nodes": "0"}]}).deployment("web", 3),
            "disruption-budget",
            True,
        ),
        (Cluster(karpenter=["on-demand"], limits={"cpu": 8}).deployment("web", 6, "1500m"), "pool-limit", True),
    ],
)
def test_what_blocks_an_upgrade(rehearse, cluster, cause, is_confirmed):
    (drill,) = rehearse(cluster, "upgrade").drills
    assert (drill.status, drill.duration_seconds, causes(drill)) == ("failed", None, [("upgrade-blocked", cause)])
    assert bool(confirmed(drill)) == is_confirmed


@pytest.mark.parametrize("karpenter", [(), ["on-demand"]])
def test_a_budget_and_slow_pods_set_the_length_of_an_upgrade(rehearse, karpenter):
    """Each of the six evictions but the first waits for one pod's five minutes."""
    cluster = (
        Cluster(karpenter=karpenter).deployment("web", 6, "1500m", ready_after=300).budget("web", maxUnavailable=1)
    )
    (drill,) = rehearse(cluster, "upgrade").drills
    assert (drill.status, causes(drill)) == ("passed", [("upgrade-slowed", "pdb-waits")])
    assert 1500 <= drill.duration_seconds <= 2100


def test_an_upgrade_waits_for_a_scheduled_disruption_budget(rehearse):
    budgets = [{"nodes": "0", "schedule": "0 0 * * *", "duration": "1h"}]
    cluster = (
        Cluster(1, ["on-demand"], disruption={"budgets": budgets}).deployment("web", 2).budget("web", minAvailable=1)
    )
    (drill,) = rehearse(cluster, "upgrade").drills
    assert (drill.status, causes(drill)) == ("passed", [("upgrade-slowed", "disruption-budget")])
    assert 3400 < drill.duration_seconds < 3900


def test_an_upgrade_without_surge_stalls_in_a_full_cluster(rehearse):
    cluster = Cluster().deployment("web", 6, "1500m").budget("web", maxUnavailable=1)
    (drill,) = rehearse(cluster, "upgrade", max_surge="0", max_unavailable="1", tries_fixes=False).drills
    assert causes(drill) == [("upgrade-blocked", "pdb-waits"), ("drill-not-recovered", "no-room")]


def test_the_cluster_autoscalers_nodes_are_upgraded_by_surge(rehearse):
    cluster = Cluster().deployment("web", 6, "1500m").budget("web", maxUnavailable=1)
    for node in cluster.items[:3]:
        node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "web"
    (drill,) = rehearse(cluster, "upgrade", {"supply": {"clusterAutoscaler": {}}}, max_surge="100%").drills
    assert (drill.status, max(each.nodes for each in drill.timeline), drill.timeline[-1].nodes) == ("passed", 6, 3)


def busy(nodes=3, most=100, **pool):
    """Four pods of half a core serve 1.4 cores."""
    return Cluster(nodes, **pool).deployment("web", 4).hpa("web", 4, "350m", most)


def with_quota(cluster):
    cluster.add(stored("ResourceQuota", "shop", {"hard": {"pods": "6"}}))
    return cluster


@pytest.mark.parametrize(
    ("cluster", "spec", "pods", "cause"),
    [
        (busy(most=10), {}, 10, "max-replicas"),
        (with_quota(busy()), {}, 6, "quota"),
        (busy(1, karpenter=["on-demand"], limits={"cpu": 4}), {}, 8, "pool-limit"),
        (busy(), {"cluster": {"snapshot": "cluster.json", "podIPs": 7}}, 7, "pod-ips"),
    ],
)
def test_the_headroom_ends_at_the_first_ceiling(rehearse, cluster, spec, pods, cause):
    (drill,) = rehearse(cluster, "traffic", spec, tries_fixes=False).drills
    assert (drill.status, causes(drill)) == ("passed", [("drill-load-lost", cause)])
    assert 0.9 <= drill.headroom / (pods * 0.5 / 1.4) <= 1.01


def test_a_traffic_drill_says_how_much_load_is_lost_and_for_how_long(rehearse):
    """Ten pods of half a core serve 5 of 7 cores. The ramp passes that limit after 6.4 of its 10 minutes."""
    report = rehearse(busy(most=10), "traffic", {}, factor=5, tries_fixes=False)
    lost = report.drills[0].harms[0].lost_load
    assert lost.peak_share == pytest.approx(2 / 7, abs=0.01)
    assert 0.2 < lost.share < lost.peak_share
    assert lost.seconds == pytest.approx(report.drills[0].timeline[-1].seconds - 386, abs=30)
    text = markdown(answer_of(report))
    assert f"would not serve {lost.share:.0%} of its load for at least " in text
    assert f"{lost.share:.0%} (29% at the peak)" in text.replace("\\", "")


def test_keda_scales_a_worker_whose_trigger_has_no_source(tmp_path):
    """Two pods serve 2 of 5 messages a second, and one pod would serve 1."""
    trigger = {"type": "redis", "metadata": {"listName": "work"}}
    scaled = keda("ScaledObject", trigger, minReplicaCount=1, maxReplicaCount=2)
    document = queued(deployment(), scaled, rate={"constant": {"value": 0.5}})
    document["spec"]["metrics"]["sources"] = []
    runs = Runs(source=write(tmp_path, document), results=str(tmp_path / "out"))
    (drill,) = Rehearsal(runs, Settings(kinds=["traffic"], factor=10, tries_fixes=False)).run().drills
    assert causes(drill) == [("drill-load-lost", "max-replicas")]


def test_load_that_is_lost_until_an_eviction_asks_for_more_replicas(rehearse):
    """Two of three pods of half a core cannot serve 1.3 cores."""
    demand = [{"name": "web", "target": WEB, "series": {"constant": {"value": 1.3}}, "usage": {}}]
    drill = rehearse(Cluster().deployment("web", 3), "node", {"demand": demand}).drills[0]
    assert (drill.status, causes(drill)) == ("degraded", [("drill-load-lost", "too-few-left")])
    assert confirmed(drill) == ["run enough replicas to lose one node, and spread them evenly"]


def test_more_replicas_count_on_the_rules_that_admission_adds(rehearse):
    cluster, taint = Cluster().deployment("web", 3), {"key": "team", "effect": "NoSchedule"}
    racks = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "ScheduleAnyway"}
    for node in cluster.of("Node"):
        node["spec"] = {**node.get("spec", {}), "taints": [taint]}
    for pod in cluster.of("Pod"):
        pod["spec"] = pod["spec"] | {"tolerations": [taint], "topologySpreadConstraints": [racks]}
    demand = [{"name": "web", "target": WEB, "series": {"constant": {"value": 1.3}}, "usage": {}}]
    (fix,) = rehearse(cluster, "zone", {"demand": demand}).drills[0].fixes
    assert (fix.confirmed, [edit.value for edit in fix.edits]) == (True, ["5"])


def test_a_second_replica_leaves_its_spread_to_admission(rehearse):
    cluster = Teams(3, 0).deployment("login", 1).admit("login", spread("login"))
    (fix,) = (fix for drill in rehearse(cluster, "zone").drills for fix in drill.fixes)
    assert (fix.confirmed, [edit.key for edit in fix.edits]) == (True, ["replicas"])
    assert fix.text.endswith("leave their spread to admission")


def test_replicas_in_one_zone_are_spread_in_the_policy_that_sets_their_spread(rehearse):
    cluster = Teams(3, 0).deployment("web", 2).admit("web", spread("web", "ScheduleAnyway"))
    drills = rehearse(cluster.place("web", cluster.general[:1]), "zone").drills
    (fix,) = (fix for drill in drills for fix in drill.fixes)
    assert (fix.text.partition(":")[0], fix.edits) == ("in the policy that sets their spread", ())


@pytest.mark.parametrize("is_admitted", [True, False])
def test_no_fix_edits_a_rule_that_admission_sets(tmp_path, is_admitted):
    cluster = Teams(3, 0).deployment("web", 2).admit("web", spread("web", "ScheduleAnyway") if is_admitted else {})
    origins = Origins(load_simulation(cluster.write(tmp_path)))
    found = finding("replicas-not-spread", ["Deployment shop/web"], cause="zone", places="a")
    assert any(remedies(found, Problem(names=found.objects, evidence={}, origins=origins))) != is_admitted


def test_a_timeline_sets_the_replicas_and_its_later_changes_are_no_harm(rehearse, tmp_path):
    changes = [
        {"op": "scale", "at": 0, "workload": "Deployment shop/web", "replicas": 6},
        {"op": "scale", "at": 120, "workload": "Deployment shop/web", "replicas": 1},
        {"op": "loseNode", "at": 120, "node": Cluster().nodes[0]},
    ]
    (tmp_path / "day.json").write_text(json.dumps({"start": "2026-01-05T00:00:00Z", "changes": changes}))
    cluster, spec = Cluster().deployment("web", 2, "1500m"), {"timeline": {"file": "day.json"}}
    drills = rehearse(cluster, "zone", spec, tries_fixes=False).drills
    assert {(each.harms[0].replicas, each.harms[0].missing) for each in drills} == {(6, 2)}


def test_a_given_factor_beyond_the_headroom_fails(rehearse):
    (drill,) = rehearse(busy(most=5), "traffic", factor=3).drills
    assert (drill.status, 1.6 <= drill.headroom <= 1.8) == ("failed", True)
    assert [text.partition(" from")[0] for text in confirmed(drill)] == ["raise maxReplicas"]


def test_drills_hold_the_load_and_the_replicas_of_the_busiest_moment(rehearse, tmp_path):
    """At the start two pods would fit without any zone. Of the six at the peak four do, and just serve the load."""
    (tmp_path / "recorded.csv").write_text("seconds,Deployment shop/web\n0,2\n1200,6\n1800,2\n3600,2\n")
    points = [{"at": at, "value": value} for at, value in (("0s", 2), ("20m", 6), ("30m", 2))]
    demand = [{"name": "web", "target": WEB, "series": {"steps": {"points": points}}, "usage": {}}]
    cluster = Cluster().deployment("web", 2, "1500m").hpa("web", 2, "", 10)
    report = rehearse(cluster, "zone", {"demand": demand, "recording": {"file": "recorded.csv"}}, tries_fixes=False)
    assert report.start == "2026-01-05T00:20:00Z"
    assert {(each.weakened[0].replicas, each.weakened[0].missing) for each in report.drills} == {(6, 2)}


def test_a_gap_hides_no_harm_but_leaves_the_rest_not_evaluated(rehearse):
    recording = {"replayed": {"requestsPercent": 50}}
    drills = rehearse(Cluster().deployment("login", 1), "zone", {"recording": recording}).drills
    assert [each.status for each in drills] == ["not evaluated", "degraded", "not evaluated"]
    assert confirmed(drills[1]) == []


def test_a_gate_sees_a_gap_even_if_every_drill_found_harm(rehearse):
    cluster = Cluster().deployment("login", 1)
    report = rehearse(cluster, "node", {"recording": {"replayed": {"requestsPercent": 50}}}, tries_fixes=False)
    assert report.statuses() == ["degraded", "not evaluated"]


@pytest.mark.parametrize(("kind", "end", "old_nodes"), [("zone", "cut", 0), ("upgrade", "harmed", 2)])
def test_a_drill_that_did_not_finish_does_not_pass(kind, end, old_nodes):
    drill = judged(kind, "", Recovery(end=end, old_nodes=old_nodes), gaps=())
    assert (drill.status, [each.code for each in drill.gaps]) == ("not evaluated", ["drill-unfinished"])


def test_nodes_with_long_similar_names_get_runs_of_their_own():
    labels = [f"node ip-10-0-{number}-23.eu-central-1.compute.internal" for number in range(2)]
    names = {Trial(document={}, candidate={"name": "c" * 63}, label=each, changes=[{}]).name for each in labels}
    assert (len(names), max(map(len, names)) <= 63) == (2, True)


def test_a_workload_that_crashes_by_itself_is_no_harm_of_the_fault(rehearse):
    cluster = Cluster().deployment("web", 1)
    for each in cluster.items[3:]:
        spec = each["spec"] if each["kind"] == "Pod" else each["spec"]["template"]["spec"]
        spec["containers"][0]["resources"]["limits"]["memory"] = "1Gi"
    usage = {"memory": "1020Mi", "memoryGrowthPerHour": "300Mi"}
    demand = [{"name": "web", "target": WEB, "series": {"constant": {"value": 0}}, "usage": usage}]
    report = rehearse(cluster, "zone", {"demand": demand}, tries_fixes=False)
    assert (report.drills[0].status, report.drills[0].harms) == ("not evaluated", ())
    assert "shop/web" in report.notes[0]


def test_spot_nodes_outside_the_pools_are_drained_and_no_longer_paid(rehearse):
    cluster = Cluster().deployment("web", 3)
    cluster.items[0]["metadata"]["labels"]["cloud.google.com/gke-spot"] = "true"
    (drill,) = rehearse(cluster, "spot").drills
    assert (drill.status, drill.hourly_cost_after) == ("passed", pytest.approx(drill.hourly_cost_before * 2 / 2.4))
    assert next(each.seconds for each in drill.timeline if each.nodes == 2) == 30


def test_a_traffic_fault_multiplies_the_load_for_its_duration(tmp_path):
    demand = [{"name": "web", "target": WEB, "series": {"ramp": {"start": 1, "end": 2, "over": "100s"}}, "usage": {}}]
    faults = [{"at": "50s", "duration": "200s", "traffic": {"factor": 3, "ramp": "100s"}}]
    curve = (
        load_simulation(Cluster().deployment("web", 1).write(tmp_path, demand=demand, faults=faults)).loads["web"].curve
    )
    assert curve.values([0, 50, 100, 150, 249, 250]).tolist() == pytest.approx([1, 1.5, 4, 6, 6, 2])


def labelled(cluster, label="", provider=""):
    for node in cluster.items[:3]:
        node["metadata"]["labels"] |= {label: "web"} if label else {}
        node["spec"]["providerID"] = f"{provider}:///{node['metadata']['name']}" if provider else ""
    return cluster


@pytest.mark.parametrize("kind", ["node", "zone"])
@pytest.mark.parametrize(
    ("cluster", "spec", "status"),
    [
        (labelled(Cluster(), provider="aws"), {}, "degraded"),
        (Cluster(karpenter=["on-demand"]), {}, "degraded"),
        (labelled(Cluster(), "eks.amazonaws.com/nodegroup"), {"supply": {"clusterAutoscaler": {}}}, "degraded"),
        (labelled(Cluster(), provider="k3s"), {}, "failed"),
    ],
)
def test_a_stateful_set_comes_back_where_a_cloud_deletes_the_node(rehearse, kind, cluster, spec, status):
    report = rehearse(deepcopy(cluster).stateful_set("db"), kind, spec, tries_fixes=False)
    (drill,) = (each for each in report.drills if each.harms)
    assert drill.status == status
    assert ("The cloud deletes" in str(report.notes)) == (status == "degraded")
    # The node is NotReady after 50 s, and the pod garbage collector takes another 40 to 80 s.
    assert status == "failed" or 80 < drill.harms[0].down_seconds < 180


@pytest.mark.parametrize(("kind", "status"), [("node", "passed"), ("zone", "failed")])
def test_a_node_group_replaces_a_lost_instance_unless_its_zone_is_lost(rehearse, kind, status):
    cluster = labelled(Cluster(), "eks.amazonaws.com/nodegroup", "aws").deployment("web", 6, "1500m")
    assert {each.status for each in rehearse(cluster, kind, tries_fixes=False).drills} == {status}


@pytest.mark.parametrize("kind", ["node", "upgrade"])
def test_a_bare_pod_does_not_come_back_once_it_is_deleted(rehearse, kind):
    (drill,) = rehearse(labelled(Cluster(), provider="gce").bare_pod("debug"), kind).drills
    assert (drill.status, causes(drill)) == ("failed", [("drill-not-recovered", "no-controller")])


@pytest.mark.parametrize(
    ("label", "ready_after", "status"),
    [
        ("eks.amazonaws.com/nodegroup", 300, "passed"),
        ("eks.amazonaws.com/nodegroup", 1000, "failed"),
        ("kubernetes.azure.com/agentpool", 2000, "not evaluated"),
        ("cloud.google.com/gke-nodepool", 1000, "passed"),
    ],
)
def test_managed_node_groups_limit_the_time_of_a_drain(rehearse, label, ready_after, status):
    """A drain waits for one or two replacements."""
    cluster = labelled(Cluster(), label).deployment("web", 6, "1500m", ready_after).budget("web", maxUnavailable=1)
    (drill,) = rehearse(cluster, "upgrade").drills
    assert drill.status == status
    assert (("upgrade-timed-out", "pdb-waits") in causes(drill)) == (status == "failed")
    assert drill.workloads == ("Deployment shop/web",) * (status == "failed")


@pytest.mark.parametrize("name", ["web", "new"])
def test_a_change_whose_pods_never_run_passes_no_drill(rehearse, name):
    """The rollout of web stalls, so its old pods are those that would be drilled."""
    candidates = [{"name": "current"}, {"name": "big", "objects": [workload("Deployment", name, 3, cpu="5")]}]
    report = rehearse(Cluster().deployment("web", 3), "zone", {"candidates": candidates})
    assert {(each.before.status, each.status) for each in report.drills} == {("passed", "not evaluated")}
    assert f"shop/{name}" in report.drills[0].summary
    assert "is not known" in headline(report)


def test_load_that_a_frozen_autoscaler_would_serve_is_not_lost(rehearse):
    cluster = Cluster().deployment("web", 4)
    target = {"type": "AverageValue", "averageValue": "50"}
    cluster.add(autoscaler("web", 4, metric={"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": target}}))
    demand = [{"name": "web", "target": WEB, "series": {"constant": {"value": 1.4}}, "usage": {}}]
    (drill,) = rehearse(cluster, "traffic", {"demand": demand}, factor=3).drills
    assert (drill.status, drill.is_at_least, drill.fixes) == ("not evaluated", True, ())


@pytest.mark.parametrize(("ready_after", "is_worse"), [(60, False), (900, True)])
def test_much_longer_downtime_of_the_same_workload_is_worse(rehearse, ready_after, is_worse):
    slower = workload("Deployment", "login", 1)
    slower["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"] = ready_after
    candidates = [{"name": "current"}, {"name": "slower", "objects": [slower]}]
    (drill,) = rehearse(Cluster().deployment("login", 1), "upgrade", {"candidates": candidates}).drills
    assert (drill.before.status, drill.status, drill.before.is_worse) == ("degraded", "degraded", is_worse)


@pytest.mark.parametrize(("down_before", "is_worse"), [(0, True), (100, False)])
def test_only_an_outage_that_was_there_may_grow_by_a_restart(down_before, is_worse):
    def drill(down_seconds):
        harm = WorkloadHarm(workload="Deployment shop/web", replicas=3, down_seconds=down_seconds, lost_seconds=30)
        return judged("upgrade", "", Recovery(end="recovered", harms=(harm,)), gaps=())

    assert bool(worsened(drill(150), [drill(down_before)])) == is_worse


def test_a_further_fix_of_an_upgrade_covers_the_workloads_at_the_same_risk(tmp_path):
    cluster = Cluster().deployment("web", 2).deployment("lucky", 2).deployment("large", 5).deployment("safe", 2)
    loaded = load_simulation(cluster.budget("safe", maxUnavailable=1).write(tmp_path))
    harm = WorkloadHarm(workload="Deployment shop/web", replicas=2, down_seconds=5)
    drill = judged("upgrade", "", Recovery(end="recovered", harms=(harm,)), gaps=())
    (fix,) = fixes_of(with_equal_risks(drill, loaded.needs), loaded)
    assert [budget["metadata"]["name"] for budget in fix.change["objects"]] == ["web", "lucky"]


def test_another_rule_of_admission_is_not_taken_for_a_quota(rehearse):
    cluster = Cluster().deployment("web", 3)
    cluster.add(stored("LimitRange", "bounds", {"limits": [{"type": "Container", "max": {"cpu": "200m"}}]}))
    drill = rehearse(cluster, "node").drills[0]
    assert causes(drill) == [("drill-not-recovered", "not-created")]
    assert "from 200m to 500m in LimitRange shop/bounds" in confirmed(drill)[0]


@pytest.mark.parametrize(("spec", "is_at_least"), [({}, True), ({"provider": {"boot": {"median": "3m"}}}, False)])
def test_the_length_of_an_upgrade_is_a_lower_bound_while_the_boot_time_is_assumed(rehearse, spec, is_at_least):
    report = rehearse(Cluster(1).deployment("web", 2).budget("web", maxUnavailable=1), "upgrade", spec)
    assert report.drills[0].summary.startswith("takes at least") == is_at_least
    assert any("a node is drained once its replacement is ready" in note for note in report.notes)
