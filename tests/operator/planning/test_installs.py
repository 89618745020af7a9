"""Plans of whole charts, which bring schedulers, unknown kinds and pods without requests."""

import pytest
import yaml

from support.eks_dump import workload
from support.priced_clusters import grouped, plan

pytestmark = pytest.mark.slow

CONFIGURATION = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "leaderElection": {"resourceName": "user-scheduler-lock", "resourceNamespace": "shop"},
    "profiles": [{"schedulerName": "user-scheduler"}],
}
CONFIG_MAP = {
    "apiVersion": "v1",
    "kind": "ConfigMap",
    "metadata": {"name": "user-scheduler", "namespace": "shop"},
    "data": {"config.yaml": yaml.safe_dump(CONFIGURATION)},
}
TRIED = "Workloads are given schedulerName: user-scheduler"


def deployment(name, **pod):
    value = workload("Deployment", name, 1)
    value["metadata"] = {"name": name, "namespace": "shop"}
    value["spec"]["template"]["spec"] |= pod
    return value


def install(folder, objects, *options):
    (folder / "chart.yaml").write_text(yaml.safe_dump_all(objects))
    cluster = grouped([("work", 1, 1, 5)]).deployment("web", 2)
    return plan(folder, cluster, "-f", folder / "chart.yaml", "--details", *options)


def scheduler():
    return [CONFIG_MAP, deployment("scheduler", volumes=[{"name": "config", "configMap": {"name": "user-scheduler"}}])]


def test_the_scheduler_of_an_application_takes_no_other_pods(tmp_path):
    """JupyterHub names its scheduler only in the pods that it creates later."""
    text = install(tmp_path, [*scheduler(), deployment("hub")])
    assert TRIED not in text
    assert "Try it on others with --scheduler-for" in text
    assert "leaderElection" not in text


def test_the_scheduler_of_an_application_can_be_tried(tmp_path):
    assert TRIED in install(tmp_path, [*scheduler(), deployment("hub")], "--scheduler-for", "shop/web")


def test_a_second_scheduler_alone_is_tried(tmp_path):
    assert TRIED in install(tmp_path, scheduler())


def test_what_is_not_simulated_is_not_called_free(tmp_path):
    metadata = {"name": "linux", "namespace": "shop"}
    runners = {"apiVersion": "actions.github.com/v1alpha1", "kind": "AutoscalingRunnerSet", "metadata": metadata}
    text = install(tmp_path, [runners | {"spec": {"minRunners": 20}}])
    assert "Not evaluated" in text
    assert "With the change" not in text
    assert "change nothing" not in text


def test_new_pods_without_requests_are_an_assumption(tmp_path):
    bare = [{"name": "app", "image": "app"}]
    sidecar = {"name": "proxy", "image": "proxy", "restartPolicy": "Always", "resources": {"requests": {"cpu": "1"}}}
    meshed = deployment("meshed", containers=bare, initContainers=[sidecar])
    text = install(tmp_path, [deployment("server", containers=bare), meshed, deployment("cache")])
    assert "The new pods of Deployment shop/server have no requests" in text.partition("Not certain")[2]
