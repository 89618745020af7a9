"""A dump never fails because of one object: what cannot be modelled keeps its replicas and its room."""

from __future__ import annotations

import json
from collections import Counter

import pytest

from autoscaling.cosim.engine.scenes import hpa, play
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.results import PodRecord
from support.eks_dump import PROXY, Dump, autoscaler, eks, stored, template, workload
from support.simulations import write

PODS = {"web": 5, "checkout": 3, "api": 3, "blind": 2, "mailer": 2, "spark": 2, "llm": 1, "db": 2}
PODS |= {"debug": 1, "metrics": 1, "report": 1}


def ready_pods(played):
    pods = played.run.assembly.server.all("Pod").values()
    found = Counter(pod.metadata.labels["app"] for pod in pods if pod.is_ready and pod.deleted is None)
    assert found.pop("aws-node", None) in {None, played.report.cluster.nodes.final}
    return found


def test_a_real_cluster_keeps_every_pod_while_it_is_consolidated(tmp_path):
    played = play(tmp_path, eks().simulation())
    assert ready_pods(played) == PODS
    assert played.report.cluster.nodes.final == 4
    web = [pod for pod in played.run.assembly.server.all("Pod").values() if pod.metadata.labels["app"] == "web"]
    assert {len(pod.spec.containers) for pod in web} == {2}
    assert [row.end for row in played.pods("Deployment shop/llm")] == ["Running"]
    assert [each.autoscaler for each in played.report.autoscalers] == ["shop/checkout", "shop/web"]


def test_one_summary_says_how_much_is_frozen(tmp_path):
    report = play(tmp_path, eks().simulation(duration="1s")).report
    assert {each.workload: (each.reason, each.pods) for each in report.frozen.workloads} == {
        "Deployment shop/api": ("autoscaler", 3),
        "Deployment shop/blind": ("autoscaler", 2),
        "Deployment shop/gone": ("autoscaler", 0),
        "Deployment shop/mailer": ("autoscaler", 2),
        "Deployment shop/spark": ("other-scheduler", 2),
        "Deployment shop/llm": ("resource-claims", 1),
        "Cluster shop/db": ("no-controller", 2),
        "Pod shop/debug": ("no-controller", 1),
        "CronJob shop/report": ("schedule", 1),
    }
    assert report.frozen.cpu_share == pytest.approx(14 * 0.5 / (23 * 0.5 + 5 * 0.1 + 8 * 0.05), abs=1e-6)
    assert [each for each in report.warnings if "frozen" in each] == [report.frozen.summary]
    assert "56.5% of the cluster's CPU requests" in report.frozen.summary


@pytest.mark.slow
@pytest.mark.parametrize(
    "without",
    [
        ("ReplicaSet",),
        ("Deployment", "DaemonSet", "HorizontalPodAutoscaler", "Rollout", "CronJob"),
        ("Deployment", "ReplicaSet", "StatefulSet", "Job", "ScaledObject"),
    ],
)
def test_a_dump_that_lacks_kinds_keeps_every_pod_once(tmp_path, without):
    played = play(tmp_path, eks().simulation(without, duration="10m"))
    assert ready_pods(played) == PODS
    assert any("stowplan snapshot" in each for each in played.report.warnings)


def test_demand_can_name_a_deployment_that_only_its_replica_sets_show(tmp_path):
    dump = Dump(2)
    dump.running(workload("Deployment", "web", 2))
    usage = {"name": "web", "target": {"namespace": "shop", "name": "web"}, "usage": {}}
    demand = [{**usage, "series": {"constant": {"value": 1}}}]
    document = dump.simulation(("Deployment",), "3m", demand=demand, workloads={"objects": [hpa()]})
    assert ready_pods(play(tmp_path, document)) == {"web": 4}


def test_frozen_pods_come_back_when_their_node_is_lost(tmp_path):
    dump = Dump(1)
    dump.pod("db-0", template("db"), stored("Cluster", "db", {}))
    document = dump.simulation(duration="15m")
    document["spec"]["nodePools"][0]["disruption"] = {"expireAfter": "10m"}
    played = play(tmp_path, document)
    assert [row.end for row in played.pods("Cluster shop/db")] == ["Evicted", "Running"]


def test_quotas_and_limit_ranges_do_not_refuse_pods_that_run_already(tmp_path):
    dump = Dump(1)
    dump.add(stored("LimitRange", "small", {"limits": [{"type": "Container", "max": {"cpu": "100m"}}]}))
    dump.add(stored("ResourceQuota", "full", {"hard": {"pods": "1"}}))
    dump.running(workload("Deployment", "web", 2))
    assert ready_pods(play(tmp_path, dump.simulation(duration="1m"))) == {"web": 2}


def test_replacements_get_the_requests_that_a_vpa_gave(tmp_path):
    dump = Dump(2)
    for pod in dump.running(workload("Deployment", "web", 2, cpu="100m")):
        pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1500m"
    played = play(tmp_path, dump.simulation(duration="5m"))
    assert played.report.contention.evictions == 1
    assert played.run.assembly.book.workload("Deployment shop/web").cpu == 3000


def test_a_static_run_takes_the_same_dump(tmp_path):
    path = tmp_path / "dump.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": eks().items}))
    cluster = load_cluster([str(path)])
    assert (len(cluster.nodes), len(cluster.pods)) == (8, 31)
    assert "snapshot: Node booting left out: no kubelet has reported a capacity" in cluster.warnings


# ---- the load that the dump shows


def busy(**candidate):
    dump = Dump(3)
    dump.running(workload("Deployment", "web", 9))
    dump.add(autoscaler("web", 9, "340m"))
    return dump.simulation(duration="12m", candidates=[{"name": "x", **candidate}])


LEAN = [{"target": {"namespace": "shop", "name": "web"}, "cpu": "400m"}]


@pytest.mark.parametrize(
    ("candidate", "replicas"), [({}, 9), ({"objects": [hpa(percent=90)]}, 7), ({"requests": LEAN}, 11)]
)
def test_a_workload_keeps_its_load_and_a_candidate_reacts_to_it(tmp_path, candidate, replicas):
    """3.06 cores: at 90% of 500m they need 7 pods, and at 70% of 400m 11."""
    assert play(tmp_path, busy(**candidate), "x").report.workloads[0].replicas.final == replicas


def test_the_memory_of_a_sidecar_does_not_kill_the_main_container(tmp_path):
    dump, web, scaler = Dump(1), workload("Deployment", "web", 1), autoscaler("web", 1, "300m")
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"memory": "1Gi"}
    dump.running(web)[0]["spec"]["containers"].append(PROXY)
    memory = {"type": "Resource", "resource": {"name": "memory", "current": {"averageValue": "1100Mi"}}}
    dump.add(scaler)["status"]["currentMetrics"].append(memory)
    report = play(tmp_path, dump.simulation(duration="2m")).report
    assert (report.contention.oom_kills, report.workloads[0].cpu_used.final) == (0, pytest.approx(0.3))


def test_the_status_of_autoscaling_v1_shows_the_load_too(tmp_path):
    document = busy()
    scaler = document["spec"]["cluster"]["objects"][-1]
    del scaler["spec"]["metrics"]
    scaler |= {"apiVersion": "autoscaling/v1", "status": {"currentReplicas": 9, "currentCPUUtilizationPercentage": 68}}
    assert load_simulation(write(tmp_path, document)).loads["observed.shop.web"].curve.at(0) == pytest.approx(3.06)


def test_a_candidate_cannot_save_by_an_autoscaler_that_cannot_be_modelled(tmp_path):
    metric = {"metric": {"name": "rps"}, "target": {"type": "AverageValue", "averageValue": "5"}}
    document = busy(objects=[hpa(metrics=[{"type": "Pods", "pods": metric}])])
    with pytest.raises(InputError, match="no source of type Pods"):
        load_simulation(write(tmp_path, document), candidate="x")


def test_an_autoscaler_on_a_dumped_workload_of_unknown_load_only_raises_it_to_its_minimum(tmp_path):
    dump, scaler = Dump(1), hpa()
    dump.running(workload("Deployment", "web", 2))
    scaler["spec"]["minReplicas"] = 3
    played = play(tmp_path, dump.simulation(duration="7m", candidates=[{"name": "x", "objects": [scaler]}]), "x")
    assert [row.end for row in played.rows(PodRecord)] == ["Running"] * 3
    assert any("only its minimum counts" in each for each in played.report.warnings)


def running_job():
    dump = Dump(1)
    once = template("etl", restartPolicy="Never")
    pod = dump.pod("etl-a", once, dump.add(stored("Job", "etl", {"template": once})))
    pod["metadata"]["finalizers"] = ["batch.kubernetes.io/job-tracking"]
    return dump


def test_a_running_job_keeps_its_room(tmp_path):
    played = play(tmp_path, running_job().simulation(duration="5m"))
    assert (ready_pods(played), played.report.cluster.nodes.final) == ({"etl": 1}, 1)
    assert [(each.workload, each.reason) for each in played.report.frozen.workloads] == [("Job shop/etl", "run-time")]


def test_a_running_job_ends_after_the_run_time_that_is_given(tmp_path):
    task = {"target": {"kind": "Job", "namespace": "shop", "name": "etl"}, "runTime": {"median": "1m"}}
    played = play(tmp_path, running_job().simulation(duration="5m", workloads={"tasks": [task]}))
    assert (ready_pods(played), played.report.frozen) == ({}, None)


def test_pods_of_a_replication_controller_come_back(tmp_path):
    dump = Dump(2)
    spec = {"replicas": 2, "selector": {"app": "old"}, "template": template("old")}
    owner = dump.add({**stored("ReplicationController", "old", spec), "apiVersion": "v1"})
    for number in range(2):
        dump.pod(f"old-{number}", spec["template"], owner)
    dump.add(autoscaler("old", 2, "100m", "ReplicationController"))["spec"]["scaleTargetRef"]["apiVersion"] = "v1"
    played = play(tmp_path, dump.simulation(duration="5m"))
    assert (ready_pods(played), played.report.contention.evictions) == ({"old": 2}, 1)
    assert played.report.frozen.cpu_share == 1


@pytest.mark.parametrize("surge", ["1", "many"])
def test_a_rollout_whose_surge_cannot_be_read_is_frozen(tmp_path, surge):
    dump = Dump(1)
    rollout = workload("Rollout", "web", 2)
    rollout["spec"]["strategy"] = {"canary": {"maxSurge": surge}}
    dump.running(rollout)
    played = play(tmp_path, dump.simulation(duration="1m"))
    assert (ready_pods(played), played.report.frozen.cpu_share) == ({"web": 2}, 1)


def test_a_volume_with_an_unreadable_affinity_is_left_out(tmp_path):
    dump = Dump(1)
    dump.running(workload("Deployment", "web", 1, volumes=[{"name": "a", "persistentVolumeClaim": {"claimName": "a"}}]))
    term = {"matchExpressions": [{"key": "rack", "operator": "NotIn", "values": ["row 1"]}]}
    volume = stored("PersistentVolume", "pv", {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}, None, "")
    dump.add({**volume, "apiVersion": "v1"})
    dump.add({**stored("PersistentVolumeClaim", "a", {"volumeName": "pv"}), "apiVersion": "v1"})
    played = play(tmp_path, dump.simulation(duration="1m"))
    assert ready_pods(played) == {"web": 1}
    assert any("PersistentVolume pv left out: spec.nodeAffinity" in each for each in played.report.warnings)
    assert any("pinned to the zone" in each for each in played.report.warnings)


def test_claim_templates_that_an_api_server_has_stored_are_not_refused(tmp_path):
    dump = Dump(1)
    db = dump.add(workload("StatefulSet", "db", 2))
    spec = {"accessModes": ["ReadWriteOne"], "selector": {"matchLabels": {"a": "b c"}}}
    db["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": spec}]
    dump.pod("db-0", db["spec"]["template"], db)
    played = play(tmp_path, dump.simulation(duration="1m"))
    assert ready_pods(played) == {"db": 1}
    assert any("StatefulSet shop/db left out: spec.volumeClaimTemplates" in each for each in played.report.warnings)
    assert played.report.frozen.cpu_share == 1


def test_a_replication_controller_in_a_manifest_is_a_warning(tmp_path):
    spec = {"replicas": 2, "selector": {"app": "old"}, "template": template("old")}
    manifest = {"apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "old"}, "spec": spec}
    played = play(tmp_path, Dump(1).simulation(duration="1m", workloads={"objects": [manifest]}))
    assert ready_pods(played) == {}
    assert any("creates no pods in a Simulation" in each for each in played.report.warnings)


def test_an_hpa_of_a_replication_controller_in_a_manifest_is_refused(tmp_path):
    spec = {"replicas": 2, "selector": {"app": "old"}, "template": template("old")}
    manifest = {"apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "old"}, "spec": spec}
    target = {"apiVersion": "v1", "kind": "ReplicationController", "name": "old"}
    hpa = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "old"}}
    hpa["spec"] = {"scaleTargetRef": target, "maxReplicas": 4}
    with pytest.raises(
        InputError, match=r'"ReplicationController": must be one of Deployment, StatefulSet, ReplicaSet$'
    ):
        play(tmp_path, Dump(1).simulation(duration="1m", workloads={"objects": [manifest, hpa]}))
