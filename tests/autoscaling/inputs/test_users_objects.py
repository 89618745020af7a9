"""Static runs and the objects that charts bring: Rollouts, autoscalers, Helm hooks."""

from __future__ import annotations

import pytest
import yaml

from autoscaling.cosim.engine.scenes import deployment, hpa, node, rollout, scene
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.load import load_cluster
from support.simulations import write


def static(folder, *objects):
    path = folder / "cluster.yaml"
    path.write_text(yaml.safe_dump_all([node("n1"), *objects]))
    return load_cluster([str(path)])


def with_minimum(least, kind="Deployment"):
    scaler = hpa(most=max(least, 10))
    scaler["spec"]["minReplicas"], scaler["spec"]["scaleTargetRef"]["kind"] = least, kind
    return scaler


def keda(least):
    trigger = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": least, "maxReplicaCount": least}
    return {**hpa(), "apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "spec": {**spec, "triggers": [trigger]}}


@pytest.mark.parametrize(("replicas", "pods"), [(None, 3), (1, 3), (5, 5), (12, 10), (0, 0)])
def test_an_hpa_bounds_the_replicas(tmp_path, replicas, pods):
    assert len(static(tmp_path, with_minimum(3), deployment(replicas=replicas)).pods) == pods


def test_a_scaled_object_wakes_its_target(tmp_path):
    assert len(static(tmp_path, deployment(replicas=0), keda(2)).pods) == 2


@pytest.mark.parametrize("scaler", [with_minimum(2_000_000_000), keda(2_000_000_000)])
def test_a_minimum_has_the_limit_of_replicas(tmp_path, scaler):
    message = r"spec\.minReplica(s|Count): .*2,000,000"
    with pytest.raises(InputError, match=message):
        static(tmp_path, deployment(), scaler)
    with pytest.raises(InputError, match=message):
        load_simulation(write(tmp_path, scene(deployment(), scaler)))


def test_a_rollout_makes_pods(tmp_path):
    assert len(static(tmp_path, rollout(**deployment()["spec"]), with_minimum(3, "Rollout")).pods) == 3
    ref = {"kind": "Deployment", "name": "web"}
    assert len(static(tmp_path, rollout(workloadRef=ref), deployment()).pods) == 3
    assert len(static(tmp_path, rollout(workloadRef={**ref, "scaleDown": "onsuccess"}), deployment()).pods) == 2


@pytest.mark.parametrize(
    ("hook", "pods"), [("test", 0), ("test-success", 0), ("pre-delete", 0), ("post-install, test", 1)]
)
def test_hooks_that_no_install_runs_are_left_out(tmp_path, hook, pods):
    metadata = {"name": "probe", "annotations": {"helm.sh/hook": hook}}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": deployment()["spec"]["template"]["spec"]}
    cluster, loaded = static(tmp_path, pod), load_simulation(write(tmp_path, scene(pod)))
    assert len(cluster.pods) == len(loaded.of("Pod")) == pods
    assert len(cluster.warnings) == len(loaded.warnings) == 1 - pods
