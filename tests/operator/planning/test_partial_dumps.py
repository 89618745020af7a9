"""Dumps of kubectl: what they lack, and the controller manager that they show."""

import msgspec
import pytest

from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.engine.initial import adopted
from stowplan_autoscaling.cosim.loading.manager_flags import manager_settings
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.fitting import Settings, fit
from stowplan_operator.planning import prepared
from support.pull_requests import workload
from support.queues import scaled_object

SYNC = "--horizontal-pod-autoscaler-sync-period"


def manager(*flags):
    container = {"name": "kube-controller-manager", "image": "manager", "command": ["kube-controller-manager", *flags]}
    metadata = {"name": "kube-controller-manager-a", "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}


def test_a_dump_without_nodes_is_refused_with_the_command_that_adds_them():
    with pytest.raises(InputError, match=r"^all\.yaml: has no nodes.*kubectl get nodes"):
        fit([workload()], None, None, Settings(source="all.yaml"))


def test_the_flags_of_the_controller_manager_reach_the_run(write, tmp_path):
    flags = f"{SYNC}=1m0s", "--node-monitor-grace-period", "20s", "--large-cluster-size-threshold=9", "--token=hunter2"
    inputs, results, _ = write([manager(*flags)], [], [])
    with prepared(inputs, results) as written:
        controllers = plan_of(written.source).first.spec.controllers
    assert (controllers.hpa.sync_period, controllers.node_lifecycle.monitor_grace_period) == (60 * 10**9, 20 * 10**9)
    assert controllers.node_lifecycle.large_cluster_threshold == 9
    assert "hunter2" not in (tmp_path / results / "data/cluster.json").read_text()


def test_flags_that_differ_or_cannot_be_simulated_are_named():
    settings, warnings = manager_settings([manager(f"{SYNC}=0s"), manager(f"{SYNC}=5s")])
    assert settings == {}
    assert "different flags" in warnings[0]
    assert f"{SYNC}=0s" in warnings[1]


def test_an_autoscaler_that_is_left_out_gets_a_remedy_that_can_work(write):
    template = put(workload()["spec"]["template"], ("spec", "restartPolicy"), "Never")
    queue = {"type": "azure-queue", "metadata": {"queueName": "files"}}
    job = scaled_object("convert", queue, jobTargetRef={"template": template}) | {"kind": "ScaledJob"}
    broken = put(
        scaled_object("web", {"type": "redis", "metadata": {"listLength": "5"}}), ("metadata", "namespace"), "default"
    )
    del job["spec"]["scaleTargetRef"]
    inputs, results, _ = write([job, workload(), broken], [], [])
    with prepared(inputs, results) as written:
        remedies = {frozen.object: frozen.remedy for frozen in plan_of(written.source).first.frozen.workloads}
    assert "write a Simulation" in remedies["ScaledJob shop/convert"]
    assert "correct the autoscaler" in remedies["ScaledObject default/web"]


@pytest.mark.parametrize("older", [False, True])
def test_a_scaled_object_without_its_hpa_gets_the_command_that_adds_the_usage(write, older):
    metadata = {"value": "60"}
    trigger = {"metadata": metadata | {"type": "Utilization"}} if older else {"metricType": "Utilization"}
    scaler = scaled_object("web", {"type": "cpu", "metadata": metadata, **trigger}, minReplicaCount=1)
    inputs, results, _ = write([workload(cpu="1"), put(scaler, ("metadata", "namespace"), "default")], [], [])
    with prepared(inputs, results) as written:
        (frozen,) = plan_of(written.source).first.frozen.workloads
    assert "kubectl get hpa" in frozen.remedy


@pytest.mark.parametrize(("phase", "started"), [("Running", 60 * 10**9), ("Pending", None)])
def test_a_running_pod_has_started_although_its_start_time_was_trimmed(phase, started):
    metadata = {"name": "web", "creationTimestamp": "1970-01-01T00:01:00Z"}
    value = {"metadata": metadata, "spec": {"nodeName": "a", "containers": []}, "status": {"phase": phase}}
    assert adopted(msgspec.convert(value, ClusterPod), value).started == started
