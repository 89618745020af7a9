"""From the series of a busy hour to the timeline, with a real store."""

import json

import numpy as np
import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container, hpa

POOL = {
    "karpenter.sh/nodepool": "main",
    "karpenter.sh/capacity-type": "spot",
    "node.kubernetes.io/instance-type": "m5.xlarge",
}
POOL |= {"karpenter.sh/initialized": "true", "karpenter.sh/registered": "true"}


def one_off(cluster, name, begin, end, *, kind="", owner="", node="node-0", uid="1", **requests):
    """A pod of which there are only the series that every monitoring stack keeps."""
    labels = {"since": begin, "until": end, "namespace": NAMESPACE, "pod": name}
    owned = {"owner_kind": kind, "owner_name": owner} if kind else {}
    cluster.series("kube_pod_owner", 1, uid=uid, **labels, **owned)
    for resource, amount in ({"cpu": 2} | requests).items():
        cluster.series(
            "kube_pod_container_resource_requests", amount, container="c", resource=resource, uid=uid, **labels
        )
    labels |= {"container": "c", "node": node, "id": uid}
    cluster.series("container_cpu_usage_seconds_total", (cluster.times - begin) * 1.5, **labels)
    cluster.series("container_memory_working_set_bytes", 2**28, **labels)


def add_workloads(cluster):
    cluster.workload("web", [Life()] * 4, 0.5)
    cluster.add(hpa("web"))
    scaler = {"namespace": NAMESPACE, "horizontalpodautoscaler": "web"}
    cluster.series("kube_horizontalpodautoscaler_spec_max_replicas", np.where(cluster.times < 1000, 9, 60), **scaler)
    cluster.workload("by-hand", [Life(), Life(1000, 1010)], 0.2)
    cluster.workload("preview", [Life(deleted=2000)], 0.2)
    labels = {"namespace": NAMESPACE, "pod": "preview-abc-0", "container": "app", "resource": "cpu"}
    cluster.series("kube_pod_container_resource_requests", 0.5, until=2000, **labels)
    cluster.objects = [each for each in cluster.objects if "preview" not in each["metadata"]["name"]]
    cluster.workload("woken", [Life(1000, 1010), Life(1060, 1070), Life(3000, 3010)], 0.6)
    cluster.add(hpa("woken"))
    cluster.workload("db", [Life()], 0.2, kind="StatefulSet")
    for revision, span in (("a", {"until": 1500}), ("b", {"since": 1500})):
        labels = {"namespace": NAMESPACE, "statefulset": "db", "revision": revision}
        cluster.series("kube_statefulset_status_update_revision", 1, **span, **labels)


def add_pods(cluster):
    one_off(cluster, "train-x1", 300, 900, node="gpu-0", nvidia_com_gpu=1)
    for uid, begin in (("1", 300), ("2", 2100)):
        one_off(cluster, "driver", begin, begin + 600, kind="SparkApplication", owner="etl", uid=uid)
    one_off(cluster, "build-1-a", 600, 1200, kind="Job", owner="build-1")
    one_off(cluster, "build-2-a", 3300, 9999, kind="Job", owner="build-2")
    spec = {
        "template": {
            "spec": {
                "restartPolicy": "Never",
                "nodeSelector": {"kubernetes.io/arch": "amd64"},
                "containers": [container("c")],
            }
        }
    }
    cluster.add(
        {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": "build-2", "namespace": NAMESPACE},
            "spec": spec,
        },
        3290,
    )
    cron = {"schedule": "30 * * * *", "jobTemplate": {"spec": spec}}
    cluster.add(
        {
            "apiVersion": "batch/v1",
            "kind": "CronJob",
            "metadata": {"name": "report", "namespace": NAMESPACE},
            "spec": cron,
        }
    )
    meta = {"name": "late", "namespace": NAMESPACE}
    cluster.add({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": cron}, 2000)
    meta = {"name": "afterwards", "namespace": NAMESPACE}
    cluster.add({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec["template"]["spec"]}, 4000)
    one_off(cluster, "report-29460030-a", 1800, 2280, kind="Job", owner="report-29460030")


def add_nodes(cluster):
    cluster.node("node-0")
    cluster.node("gpu-0", labels={"eks.amazonaws.com/nodegroup": "gpu"})
    cluster.objects[-1]["spec"]["taints"] = [{"key": "nvidia.com/gpu", "effect": "NoSchedule"}]
    cluster.objects[-1]["status"]["allocatable"]["nvidia.com/gpu"] = "1"
    cluster.node("spot-0", 4, labels=POOL)
    reference = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    spec = {"template": {"spec": {"requirements": [], "nodeClassRef": reference}}}
    cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "main"}, "spec": spec})
    for node, key, since, until in (
        ("node-0", "node.kubernetes.io/unreachable", 2400, 2700),
        ("reclaimed", "aws-node-termination-handler/spot-itn", 600, 720),
        ("drained", "karpenter.sh/disrupted", 900, 1200),
        ("drained", "node.kubernetes.io/unreachable", 1110, 1200),
    ):
        cluster.series("kube_node_spec_taint", 1, since, until, node=node, key=key)
    for node, gone in (("reclaimed", 720), ("drained", 1200), ("emptied", 1500), ("vanished", 3000)):
        cluster.node(node, 4, gone=gone)
    one_off(cluster, "victim", 2700, 3000, node="vanished")
    cluster.series("karpenter_nodeclaims_disrupted_total", 1, 1800, nodepool="other", reason="spot_interrupted")


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def fitted(request, tmp_path_factory):
    cluster, folder = RecordedCluster(3600), tmp_path_factory.mktemp("busy")
    for add in (add_nodes, add_workloads, add_pods):
        add(cluster)
    with (
        serving(cluster.write(folder)[1], folder / "store", request.param) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        files = fit(cluster.objects, read_history(client, START, START + 3600), None, Settings())
    loaded = load_simulation(write_directory(str(folder / "out"), files))
    return yaml.safe_load(files["simulation.yaml"])["spec"], json.loads(files["data/timeline.json"]), loaded


def changes(fitted, op, *fields):
    return [tuple(each.get(name) for name in fields) for each in fitted[1]["changes"] if each["op"] == op]


def about(value, seconds=60):
    return pytest.approx(value, abs=seconds)


def test_scaling_deletion_deploys_and_edits_are_found_at_their_times(fitted):
    assert sorted(changes(fitted, "scale", "workload", "at", "replicas")) == [
        ("CronJob shop/late", 0, 0),
        ("CronJob shop/late", 2000, 1),
        ("Deployment shop/by-hand", 0, 1),
        ("Deployment shop/by-hand", about(1000), 2),
        ("Deployment shop/preview", 0, 1),
        ("Deployment shop/preview", about(2000, 90), 0),
        ("Deployment shop/woken", 0, 0),
        ("Deployment shop/woken", about(1000), 2),
    ]
    assert changes(fitted, "rollout", "workload", "at") == [("StatefulSet shop/db", about(1500))]
    assert changes(fitted, "edit", "at", "patch") == [
        (0, {"spec": {"maxReplicas": 9}}),
        (0, {"spec": {"replicas": 4}}),
        (about(1000, 150), {"spec": {}}),
    ]
    assert any(
        "shop/web at 2026-01-05T08:1" in each and "maxReplicas 9 to 60" in each
        for each in fitted[0]["recording"]["warnings"]
    )


def test_candidates_begin_with_the_replicas_that_todays_settings_give(fitted):
    """Half a core is 1.4 pods at 70% of 500m. The recorded four would stay for a stabilization window."""
    assert next(each.value for each in fitted[2].of("Deployment") if each.name == "web")["spec"]["replicas"] == 2


def test_load_starts_with_the_replicas_and_at_its_full_level(fitted):
    """An HPA that first sees a part of the load scales down, and one that sees a backlog overshoots."""
    load = fitted[2].loads["shop.woken"].curve
    # VictoriaMetrics computes the first rate of a new pod over a shorter time.
    assert (load.at(960), load.at(1065)) == (0, pytest.approx(0.66, abs=0.1))


def test_pods_arrive_as_recorded_without_any_series_about_jobs(fitted):
    """The CronJob's pod is not among them, as its controller creates it. A running Job is no unserved demand."""
    assert sorted(changes(fitted, "pod", "template", "at", "seconds", "cpu")) == [
        ("build", about(600), about(600), 1.5),
        ("build", about(3300), about(600), 1.5),
        ("etl", about(300), about(600), 1.5),
        ("etl", about(2100), about(600), 1.5),
        ("train", about(300), about(600), 1.5),
        ("victim", about(2700), about(300), 1.5),
    ]
    spec = fitted[0]
    assert [(each["target"]["name"], each["runTime"]["median"][:2]) for each in spec["workloads"]["tasks"]] == [
        ("report", "7m")
    ]
    assert [each for each in spec["demand"] if "jobs" in each] == []
    assert spec["recording"]["replayed"] == {"cpuPercent": 100, "requestsPercent": 100}


def test_the_run_begins_without_what_came_later(fitted):
    assert {each.name for each in fitted[2].objects}.isdisjoint({"afterwards", "build-2"})


def test_selectors_and_tolerations_come_from_a_sibling_or_from_the_node(fitted):
    build, train = (fitted[1]["templates"][name]["pod"]["spec"] for name in ("build", "train"))
    assert build["nodeSelector"] == {"kubernetes.io/arch": "amd64"}
    assert train["nodeSelector"] == {"eks.amazonaws.com/nodegroup": "gpu"}
    assert train["tolerations"] == [{"key": "nvidia.com/gpu", "operator": "Exists"}]
    assert train["containers"][0]["resources"] == {"requests": {"cpu": "2", "nvidia.com/gpu": "1"}}


def test_lost_nodes_are_told_from_those_that_an_autoscaler_removed(fitted):
    assert changes(fitted, "loseNode", "node", "at", "pool", "spot", "seconds") == [
        ("reclaimed", about(600), "main", True, None),
        ("", about(1800), "other", True, None),
        ("node-0", about(2350), None, None, about(380)),
        ("vanished", about(3000), "main", True, None),
    ]
    hours = (3600 + 720 + 1200 + 1500 + 3000) / 3600
    assert float(fitted[0]["provider"]["spot"]["interruptionsPerHour"]) == pytest.approx(3 / hours, rel=0.15)
