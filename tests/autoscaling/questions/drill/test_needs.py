"""What a workload needs, the state that a drill starts from, and advice that respects both."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.edits import respecting
from stowplan_autoscaling.cosim.results.report import NodeShare, WorkloadHarm
from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.needs import MIN_READY, Need
from stowplan_autoscaling.questions.answer.finding_cards import finding_card
from stowplan_autoscaling.questions.drill.advice import worse_losses
from stowplan_autoscaling.questions.drill.result import DrillResult, worsened
from stowplan_autoscaling.questions.drill.targets import critical_nodes, exposed
from stowplan_operator.planning import Inputs, drill
from support.commands import invoke
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import stored, template, workload

pytestmark = pytest.mark.slow

DB, WEB = "StatefulSet shop/db", "Deployment shop/web"


@pytest.fixture
def drills(tmp_path):
    def drills(cluster, kind, **spec):
        settings = Settings(kinds=[kind], tries_fixes=False)
        return drill(cluster.write(tmp_path, **spec), str(tmp_path / "out"), settings=settings).drills

    return drills


def change(kind, name, patch):
    target = {"kind": kind, "namespace": "shop", "name": name}
    return [{"name": "current"}, {"name": "new", "patches": [{"target": target, "patch": patch}]}]


def operated(version, kind, pods, annotations=None):
    cluster, owner = Cluster(), stored(kind, "db", {}) | {"apiVersion": version}
    for number in range(pods):
        cluster.pod(f"db-{number}", template("db"), owner)["metadata"]["annotations"] = annotations or {}
    return cluster


@pytest.mark.parametrize(
    ("replicas", "budget", "ready"),
    [
        (3, {"maxUnavailable": 1}, 2),
        (5, {"maxUnavailable": 1}, 3),
        (3, {"minAvailable": 1}, 1),
        (3, {"minAvailable": "51%"}, 2),
        (2, {"maxUnavailable": 1}, 1),
        (1, {"maxUnavailable": 1}, 1),
    ],
)
def test_only_a_stateful_set_needs_what_its_budget_asks_for_up_to_a_majority(tmp_path, replicas, budget, ready):
    cluster = Cluster().stateful_set("db", [None] * replicas).deployment("web", replicas)
    needs = load_simulation(cluster.budget("db", **budget).budget("web", **budget).write(tmp_path)).needs
    assert (needs[DB].ready, needs[WEB].ready) == (ready, 1)


def test_loosening_a_budget_does_not_lower_the_need(tmp_path):
    cluster = Cluster().stateful_set("db", [0, 1, 2]).budget("db", maxUnavailable=1)
    source = cluster.write(tmp_path, candidates=change("PodDisruptionBudget", "db", {"spec": {"maxUnavailable": 3}}))
    assert load_simulation(source, candidate="new").needs[DB].ready == 2


def test_a_wrong_annotation_is_an_error_in_a_change_and_a_warning_in_the_cluster(tmp_path):
    cluster = Cluster().deployment("web", 3, annotations={MIN_READY: "two"})
    source = cluster.write(
        tmp_path, candidates=change("Deployment", "web", {"metadata": {"annotations": {MIN_READY: "-1"}}})
    )
    assert "min-ready is ignored" in str(load_simulation(source).warnings)
    with pytest.raises(InputError, match="must be a number of replicas"):
        load_simulation(source, candidate="new")


@pytest.mark.parametrize(("mode", "singleton"), [("ReadWriteOnce", "disk"), ("ReadWriteMany", "")])
def test_one_unshared_disk_allows_no_second_replica(tmp_path, mode, singleton):
    cluster = Cluster().deployment("web", 1, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    spec = {"accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}}
    cluster.add(stored("PersistentVolumeClaim", "data", spec) | {"apiVersion": "v1"})
    assert load_simulation(cluster.write(tmp_path)).needs[WEB].singleton == singleton


def test_a_disk_that_stays_on_the_lost_node_is_no_slow_start(drills):
    cluster = Cluster().deployment("web", 1, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    disk = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}
    disk |= {
        "csi": {"driver": "disk.example.com", "volumeHandle": "data"},
        "claimRef": {"namespace": "shop", "name": "data"},
    }
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "data"}
    cluster.add(
        stored("PersistentVolume", "data", disk, namespace="", status={"phase": "Bound"}) | {"apiVersion": "v1"}
    )
    cluster.add(stored("PersistentVolumeClaim", "data", claim, status={"phase": "Bound"}) | {"apiVersion": "v1"})
    assert [found.cause for result in drills(cluster, "zone") for found in result.findings] == ["volume-attached"]


@pytest.mark.parametrize(("replicas", "stated", "status"), [(2, "2", "degraded"), (1, "0", "passed")])
def test_the_annotation_overrides_the_number(drills, replicas, stated, status):
    (found,) = drills(Cluster().deployment("web", replicas, annotations={MIN_READY: stated}), "upgrade")
    assert found.status == status


def test_sets_for_each_zone_under_one_budget_count_together(drills):
    cluster = Cluster().budget("all", selector={}, maxUnavailable=1)
    for number, zone in enumerate("abc"):
        cluster.stateful_set(f"db-{zone}", [number], nodeSelector={ZONE: zone})
    assert [(each.status, len(each.weakened)) for each in drills(cluster, "zone")] == [("passed", 1)] * 3


@pytest.mark.parametrize("budget", [{"minAvailable": 2}, {"maxUnavailable": 1}])
@pytest.mark.parametrize(("annotations", "status"), [({}, "not evaluated"), ({MIN_READY: "2"}, "passed")])
def test_an_unknown_operator_is_a_gap_that_its_remedy_closes(drills, annotations, status, budget):
    cluster = operated("example.com/v1", "Store", 3, annotations).budget("db", **budget)
    cluster.items[-1]["status"] = {"expectedPods": 3}
    (found,) = drills(cluster, "upgrade")
    assert (found.status, any(MIN_READY in each.text for each in found.gaps)) == (status, not annotations)


def test_a_lone_database_blocks_an_upgrade_and_its_budget_is_left_alone(drills):
    (found,) = drills(operated("postgresql.cnpg.io/v1", "Cluster", 1).budget("db", minAvailable=1), "upgrade")
    assert (found.status, [("enablePDB" in each.text, each.change) for each in found.fixes]) == ("failed", [(True, {})])


@pytest.mark.parametrize(("copies", "status"), [("3", "passed"), ("1", "not evaluated")])
def test_longhorn_lets_a_cordoned_node_go_unless_it_may_have_the_only_replica(tmp_path, copies, status):
    cluster = operated("longhorn.io/v1beta2", "InstanceManager", 1).budget("db", minAvailable=1)
    csi = {"driver": "driver.longhorn.io", "volumeHandle": "data", "volumeAttributes": {"numberOfReplicas": copies}}
    spec = {"csi": csi, "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]}
    cluster.add(stored("PersistentVolume", "data", spec, namespace="") | {"apiVersion": "v1"})
    cluster.write(tmp_path)
    inputs = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True)
    (found,) = drill(inputs, str(tmp_path / "out"), settings=Settings(kinds=["upgrade"])).drills
    assert found.status == status


@pytest.mark.parametrize(
    ("nodes", "stated", "status"),
    [
        ([0, 0, 1], None, "not evaluated"),
        ([0, 0, 1], "2", "failed"),
        ([0, 0, 1], "1", "passed"),
        ([0, 1, 2], None, "passed"),
        ([0, 1], None, "passed"),
    ],
)
def test_a_lost_majority_without_a_budget_is_a_gap_that_the_annotation_closes(drills, nodes, stated, status):
    cluster = Cluster().stateful_set("db", nodes)
    if stated:
        cluster.of("StatefulSet")[0]["metadata"]["annotations"] = {MIN_READY: stated}
    assert drills(cluster, "zone")[0].status == status


@pytest.mark.parametrize(
    ("zones", "owners", "spare", "status"),
    [
        ("abc", "xxx", 1, "passed"),
        ("aab", "xxx", 1, "failed"),
        ("abc", "xyz", 1, "failed"),
        ("abc", "xxx", 0, "failed"),
    ],
)
def test_an_operators_single_replicas_under_one_budget_count_together(drills, zones, owners, spare, status):
    """Rook runs each Ceph monitor as a Deployment that is tied to its node."""
    cluster = Cluster().budget("all", selector={}, maxUnavailable=spare)
    for number, (zone, owner) in enumerate(zip(zones, owners, strict=True)):
        member = workload("Deployment", f"mon-{number}", 1, nodeSelector={ZONE: zone})
        member["metadata"]["ownerReferences"] = [
            {"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster", "name": owner, "uid": owner, "controller": True}
        ]
        cluster.running(member)
        cluster.of("Pod")[-1]["spec"]["nodeName"] = cluster.nodes["abc".index(zone)]
    assert drills(cluster, "zone")[0].status == status


@pytest.mark.parametrize(
    ("app", "budget", "status"),
    [
        ("web", {"maxUnavailable": 1}, "not evaluated"),
        ("web", {"minAvailable": 2}, "passed"),
        ("task", {"maxUnavailable": 1}, "passed"),
    ],
)
def test_a_finished_job_under_a_budget_may_block_an_upgrade(drills, app, budget, status):
    cluster, task = Cluster().deployment("web", 3).budget("web", **budget), template(app, restartPolicy="Never")
    done = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
    job = cluster.add(stored("Job", "migrate", {"template": task}) | {"apiVersion": "batch/v1", "status": done})
    cluster.pod("migrate-x", task, job)["status"]["phase"] = "Succeeded"
    assert drills(cluster, "upgrade")[0].status == status


@pytest.mark.parametrize(("selected", "status"), [("other", "not evaluated"), ("db", "passed")])
def test_a_drain_takes_a_majority_for_a_moment_unless_a_budget_prevents_it(drills, selected, status):
    (found,) = drills(Cluster().stateful_set("db", [0, 0, 1]).budget(selected, maxUnavailable=1), "upgrade")
    assert found.status == status
    assert ("without downtime" in found.summary) == (status == "passed"), found.summary


def test_a_budget_that_cannot_count_its_pods_is_not_loosened(drills):
    cluster = Cluster().deployment("web", 3).budget("all", selector={}, maxUnavailable=1)
    cluster.add(workload("DaemonSet", "agent", None))
    (found,) = drills(cluster, "upgrade")
    assert (found.status, found.findings[0].cause, found.fixes[0].change) == ("failed", "pdb-uncounted", {})


def test_an_outage_is_worse_than_missing_replicas_that_left_the_workload_up():
    def failed(**fields):
        harm = WorkloadHarm(workload=WEB, replicas=3, **fields)
        return DrillResult(kind="zone", target="a", status="failed", workloads=(WEB,), harms=(harm,))

    outage = failed(missing=3, is_down=True, down_seconds=900)
    assert (worsened(outage, [failed(missing=1)]), worsened(outage, [outage])) == ((WEB,), ())


def test_nodes_may_share_a_provider_id(drills):
    cluster = Cluster(3, ["on-demand"]).deployment("web", 3).budget("web", maxUnavailable=1)
    for node in cluster.of("Node")[:2]:
        del node["metadata"]["labels"]["karpenter.sh/nodepool"]
        node["spec"]["providerID"] = "aws:///redacted"
    assert drills(cluster, "upgrade")[0].status == "passed"


def broken(pod, reason="CrashLoopBackOff", phase="Running"):
    pod["status"]["conditions"][0]["status"] = "False"
    pod["status"] |= {"phase": phase, "containerStatuses": [{"name": "app", "state": {"waiting": {"reason": reason}}}]}


@pytest.mark.parametrize(
    ("reason", "phase", "status"),
    [
        ("CrashLoopBackOff", "Running", "failed"),
        ("ImagePullBackOff", "Pending", "not evaluated"),
        ("", "Running", "passed"),
    ],
)
def test_broken_pods_block_a_drain_only_if_they_have_started(drills, reason, phase, status):
    cluster = Cluster().deployment("web", 2).budget("web", maxUnavailable=1)
    for pod in cluster.of("Pod"):
        broken(pod, reason, phase)
    assert drills(cluster, "upgrade")[0].status == status


def test_a_broken_member_leaves_no_redundancy(drills):
    cluster = Cluster().stateful_set("db", [0, 1, 2]).budget("db", maxUnavailable=1)
    broken(cluster.of("Pod")[0])
    assert [each.status for each in drills(cluster, "zone")] == ["passed", "failed", "failed"]


def test_preemption_after_a_fault_is_named(drills):
    cluster = Cluster(2).deployment("web", 1, "3").deployment("vip", 1, "3", priorityClassName="high")
    cluster.of("Pod")[1]["spec"]["priority"] = 1000
    first = drills(cluster, "node")[0].findings[0]
    assert (first.cause, first.objects, first.evidence["detail"]) == ("preempted", (WEB,), "Deployment shop/vip")


@pytest.mark.parametrize(("cpu", "worse"), [("100m", {(WEB,)}), ("2500m", set())])
def test_smaller_requests_are_drilled_after_consolidation(tmp_path, cpu, worse):
    disruption = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "0s"}
    cluster = Cluster(2, ["on-demand"], disruption=disruption).deployment("web", 2, "3")
    candidates = change("Deployment", "web", {"spec": {"template": {"spec": template("web", cpu)["spec"]}}})
    found = worse_losses(cluster.write(tmp_path, candidates=candidates), str(tmp_path / "out"), "new")
    assert {each.workloads for each in found} == worse


@pytest.mark.parametrize(("members", "is_drilled"), [(2, True), (1, False)])
def test_a_large_cluster_drills_a_majority_without_a_budget_too(tmp_path, members, is_drilled):
    loaded = load_simulation(Cluster().stateful_set("db", [0, 0, 1]).write(tmp_path))
    pods = [{f"StatefulSet shop/one-{node}-{each}": 1 for each in range(3)} for node in range(8)]
    pods += [{DB: members}, {DB: 1}, {DB: 1}]
    nodes = [NodeShare(node=str(at), zone="a", is_spot=False, cpu=1, pods=each) for at, each in enumerate(pods)]
    assert ("8" in [each.node for each in critical_nodes(nodes, loaded)]) == is_drilled


@pytest.mark.parametrize(("cause", "blocker"), [("do-not-disrupt", WEB), ("pdb", "PodDisruptionBudget shop/web")])
@pytest.mark.parametrize("ready", [0, 1])
def test_a_singleton_keeps_its_protection_unless_it_accepts_downtime(cause, blocker, ready):
    need = Need(ready=ready, singleton="strategy", budgets=("PodDisruptionBudget shop/web",))
    found = finding("upgrade-blocked", [blocker], cause=cause, nodes=1, detail="")
    assert ("maintenance window" in respecting(found, {WEB: need}).fix) == bool(ready)


def test_a_large_cluster_drills_the_node_that_holds_a_majority(tmp_path):
    loaded = load_simulation(Cluster().stateful_set("db", [0, 0, 1]).budget("db", minAvailable=2).write(tmp_path))
    pods = [{f"StatefulSet shop/one-{node}-{each}": 1 for each in range(3)} for node in range(8)] + [{DB: 2}, {DB: 1}]
    nodes = [NodeShare(node=str(at), zone="a", is_spot=False, cpu=1, pods=each) for at, each in enumerate(pods)]
    assert "8" in [each.node for each in critical_nodes(nodes, loaded)]
    assert [node for node, names in exposed(nodes, loaded.needs).items() if DB in names] == ["8"]


@pytest.mark.parametrize(("was_exposed", "worse"), [((WEB,), ()), ((), (WEB,))])
def test_a_single_replica_that_moves_to_a_drilled_node_is_no_worse(was_exposed, worse):
    harm = WorkloadHarm(workload=WEB, replicas=1, down_seconds=400)
    after = DrillResult(kind="node", status="degraded", workloads=(WEB,), harms=(harm,))
    assert worsened(after, [DrillResult(kind="node", status="passed", exposed=was_exposed)]) == worse


@pytest.mark.parametrize(
    ("need", "said"),
    [
        (Need(singleton="strategy"), "must not run at once"),
        (Need(has_data=True, manager="Prometheus shop/main"), "replication in Prometheus shop/main"),
        (Need(replicas=3, budgets=("PodDisruptionBudget shop/web",)), "have PodDisruptionBudget shop/web keep 1"),
    ],
)
def test_the_fix_for_an_eviction_suits_the_workload(need, said):
    found = finding("no-ready-pod", [WEB], cause="consolidation", seconds=9.0, outages=1, detail="")
    # A plain workload gets an edit, and no words in its place.
    assert respecting(found, {WEB: Need()}).fix == ""
    assert said in respecting(found, {WEB: need}).fix
    advice = finding_card(respecting(found, {WEB: need})).lines[-1]
    assert advice.label == ""
    assert advice.text.startswith("This may help, but was not simulated: ")


@pytest.mark.parametrize(("zones", "worse"), [("b", ()), ("ab", (WEB,))])
def test_harm_in_another_zone_is_worse_only_if_it_comes_on_top(zones, worse):
    def harmed(zone):
        harm = WorkloadHarm(workload=WEB, replicas=2, lost_seconds=20)
        return DrillResult(kind="zone", target=zone, status="degraded", workloads=(WEB,), harms=(harm,))

    assert worsened(harmed("b"), [harmed("a")], list(map(harmed, zones))) == worse


def test_a_budget_for_a_role_is_a_gap_until_a_copy_allows_the_eviction(drills):
    cluster = (
        Cluster().stateful_set("db", [0, 1]).budget("db", selector={"matchLabels": {"role": "master"}}, minAvailable=1)
    )
    cluster.of("Pod")[0]["metadata"]["labels"]["role"] = "master"
    (found,) = drills(cluster, "upgrade", candidates=change("PodDisruptionBudget", "db", {"spec": {"minAvailable": 0}}))
    assert (found.before.status, found.status) == ("not evaluated", "passed")


@pytest.mark.parametrize("has_karpenter", [True, False])
def test_an_upgrade_begins_with_the_nodes_that_a_change_leaves(drills, has_karpenter):
    cluster, spec = Cluster(3, ["on-demand"]), {}
    if not has_karpenter:
        cluster, spec = Cluster(3), {"supply": {"clusterAutoscaler": {}}}
        for node in cluster.of("Node"):
            node["metadata"]["labels"] |= {"eks.amazonaws.com/nodegroup": "web", ZONE: "a"}
    cluster.deployment("web", 3, "3").budget("web", maxUnavailable=1)
    (found,) = drills(cluster, "upgrade", candidates=change("Deployment", "web", {"spec": {"replicas": 2}}), **spec)
    assert (found.status, found.timeline[0].old_nodes, found.timeline[-1].old_nodes) == ("passed", 2, 0)


@pytest.mark.parametrize(("node", "is_down"), [(0, True), (1, False)])
def test_any_run_counts_the_time_without_a_quorum_as_downtime(tmp_path, node, is_down):
    cluster = Cluster().stateful_set("db", [0, 0, 1]).budget("db", minAvailable=2)
    source = cluster.write(tmp_path, duration="3m", faults=[{"at": "1m", "nodeLost": {"names": [cluster.nodes[node]]}}])
    report = json.loads(invoke("simulate", "-f", source, "-o", "json").stdout)
    assert report["workloads"][0]["outageSeconds"] == (120 if is_down else 0)
    assert ("needs 2 of 3" in str(report["findings"])) == is_down


@pytest.mark.parametrize(
    ("version", "kind", "status"),
    [("longhorn.io/v1beta2", "InstanceManager", "passed"), ("example.com/v1", "Store", "not evaluated")],
)
def test_an_operator_may_restart_its_pods_itself(drills, version, kind, status):
    cluster = operated(version, kind, 1).budget("db", minAvailable=1)
    cluster.of("Pod")[0]["spec"]["restartPolicy"] = "Never"
    (found,) = drills(cluster, "upgrade")
    assert (found.status, found.fixes) == (status, ())


@pytest.mark.parametrize(("app", "status"), [("web", "passed"), ("other", "failed")])
def test_a_full_node_does_not_hide_that_anti_affinity_keeps_a_replica_off_it(drills, app, status):
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": app}}}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    found = drills(Cluster(2).deployment("web", 2, "3", affinity=affinity), "zone")
    assert {drill.status for drill in found} == {status}


@pytest.mark.parametrize("broken", [0, 2])
def test_one_broken_pod_stays_unready_beside_healthy_ones_of_its_owner(drills, broken):
    cluster = Cluster().stateful_set("db", [0, 1, 2]).budget("db", maxUnavailable=1)
    cluster.of("Pod")[broken]["status"] |= {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "app", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}],
    }
    statuses = [drill.status for drill in drills(cluster, "zone")]
    assert statuses == ["passed" if zone == broken else "failed" for zone in range(3)]
