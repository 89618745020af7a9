"""Histories of clusters that scale on custom metrics, and whose nodes come and go."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measures.shortfalls import read_replicas
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container, hpa


def replayed(cluster, folder):
    """The fitted simulation, and the directory of its run."""
    with (
        serving(cluster.write(folder)[1], folder / "prometheus") as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        history = read_history(client, START, START + cluster.length)
    loaded = load_simulation(write_directory(str(folder / "out"), fit(cluster.objects, history, None, Settings())))
    assert run_cell(loaded, str(folder / "run")).state == "complete"
    return loaded, str(folder / "run")


def test_custom_and_external_metrics_drive_their_own_autoscaler(tmp_path):
    cluster = RecordedCluster(900)
    cluster.node("node-0", cpu=32)
    target = {"type": "AverageValue", "averageValue": "10"}
    ingress = {"describedObject": {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "name": "shop"}}
    latency = {"describedObject": {"apiVersion": "v1", "kind": "Service", "name": "shop"}}
    # All read a metric of the same name, and each has its own values.
    for name, kind, more, replicas in (
        ("by-pods", "Pods", {}, 5),
        ("by-object", "Object", ingress, 6),
        ("by-external", "External", {}, 7),
        ("by-latency", "Object", latency | {"target": {"type": "Value", "value": "10"}}, 9),
        ("by-unknown", "External", {"metric": {"name": "other"}}, 9),
    ):
        cluster.workload(name, [Life()] * 2, 0.1)
        source = {"metric": {"name": "load"}, "target": target, **more}
        cluster.add(hpa(name, metrics=[{"type": kind, kind.lower(): source}]))
        labels = {"namespace": NAMESPACE, "horizontalpodautoscaler": name}
        cluster.series("kube_horizontalpodautoscaler_status_current_replicas", 2, **labels)
        labels |= {"metric_name": "load", "metric_target_type": "value" if "target" in more else "average"}
        averages = np.where(cluster.times > 300, 5 * replicas, 10)
        cluster.series("kube_horizontalpodautoscaler_status_target_metric", averages, **labels)
    for name, length in (("mail", 30), ("video", 40)):
        cluster.workload(name, [Life(deleted=-400)], 0)
        trigger = {"type": "prometheus", "metadata": {"query": name, "threshold": "10", "serverAddress": "http://p"}}
        spec = {"scaleTargetRef": {"name": name}, "triggers": [trigger]}
        meta = {"name": name, "namespace": NAMESPACE}
        cluster.add({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": meta, "spec": spec})
        labels = {"namespace": "keda", "exported_namespace": NAMESPACE, "scaledObject": name, "metric": "s0-prometheus"}
        cluster.series("keda_scaler_metrics_value", np.where(cluster.times > 300, length, 0), **labels)
    loaded, run = replayed(cluster, tmp_path)
    moments = np.array([240.0, 885.0])
    replicas = {name.partition("/")[2]: each.wanted.at(moments).tolist() for name, each in read_replicas(run).items()}
    assert replicas == {
        "by-pods": [2, 5],
        "by-object": [2, 6],
        "by-external": [2, 7],
        "by-latency": [2, 60],
        "by-unknown": [2, 2],
        "mail": [0, 3],
        "video": [0, 4],
    }
    assert [each.workload for each in loaded.frozen.workloads] == ["Deployment shop/by-unknown"]


@pytest.mark.slow
def test_the_run_begins_with_the_nodes_of_the_start_and_reproduces_their_hours(tmp_path):
    """Six pods on three nodes; the load falls to a third, and returns when two of those nodes are gone."""
    cluster = RecordedCluster(3600)
    pool = {"karpenter.sh/nodepool": "main", "karpenter.sh/capacity-type": "on-demand"}
    pool |= {"karpenter.sh/initialized": "true", "karpenter.sh/registered": "true"}
    cluster.node("kept", 4, labels=pool)
    cluster.node("gone-1", 4, gone=1260)
    cluster.node("gone-2", 4, gone=1290)
    cluster.node("new", 4, created=2760, labels=pool)
    lives = [Life(node="kept")] * 2 + [Life(deleted=1215)] * 4 + [Life(2730, 2790, node="new")] * 2
    load = lambda at: np.select([at < 900, at < 2700], [6.1, 2.0], 4.1)  # noqa: E731
    cluster.workload("web", lives, load, containers=[container(cpu="1500m")])
    cluster.add(hpa("web"))
    requirements = [{"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["size-4"]}]
    requirements.append({"key": "karpenter.sh/capacity-type", "operator": "In", "values": ["on-demand"]})
    reference = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    spec = {"template": {"spec": {"requirements": requirements, "nodeClassRef": reference}}}
    # An eviction during the scale-down would hold the HPA for another five minutes, which this history does not have.
    spec["disruption"] = {"consolidateAfter": "30s"}
    cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "main"}, "spec": spec})
    offering = {"instance_type": "size-4", "capacity_type": "on-demand", "zone": "a"}
    cluster.series("karpenter_cloudprovider_instance_type_offering_price_estimate", 0.2, **offering)
    for name, value in (("cpu_cores", 4), ("memory_bytes", 2**34)):
        cluster.series(f"karpenter_cloudprovider_instance_type_{name}", value, instance_type="size-4")
    for condition, seconds in (("Launched", 3), ("Registered", 33), ("Initialized", 43)):
        for part, value in (("sum", 2 * seconds), ("count", 2)):
            name = f"operator_nodeclaim_status_condition_transition_seconds_{part}"
            cluster.series(name, value, type=condition, status="Unknown")
    loaded, run = replayed(cluster, tmp_path)
    assert sorted(each.name for each in loaded.of("Node")) == ["gone-2", "kept", "new"]
    provider = loaded.spec.provider
    assert [each / 1e9 for each in (provider.request, provider.boot.median, provider.initialization)] == [3, 30, 10]
    totals = {each.name: each for each in backtest_of(loaded, [run]).totals}
    assert totals["cost"].recorded == pytest.approx(0.2 * totals["nodeHours"].recorded, rel=1e-4)
    # Backfilled series have no staleness markers, and must still end with their last sample.
    assert totals["nodeHours"].recorded * 3600 == pytest.approx(3600 + 1260 + 1290 + 840, abs=1)
    assert [each.error for each in totals.values()] == pytest.approx([0, 0, 0], abs=0.05)
