"""A changed LimitRange also resizes the pods that have no template in the cluster."""

import json

import pytest

from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored, template
from support.priced_clusters import plan
from support.prometheus import serving
from support.recorded_cluster import Life, RecordedCluster

NOTE = {"kubernetes.io/limit-ranger": "LimitRanger plugin set: cpu request for container app"}


def limit_range(cpu):
    spec = {"limits": [{"type": "Container", "defaultRequest": {"cpu": cpu}}]}
    return {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "one", "namespace": "shop"}, "spec": spec}


def change_to(folder, cpu):
    (folder / "limits.json").write_text(json.dumps(limit_range(cpu)))
    return "-f", folder / "limits.json"


@pytest.mark.slow
@pytest.mark.parametrize(("annotations", "cpu", "word"), [(NOTE, "9", "Harm"), (NOTE, "1", "No"), ({}, "9", "No")])
def test_the_successor_of_a_running_pod_gets_the_new_default(tmp_path, annotations, cpu, word):
    cluster = Cluster(1)
    cluster.bare_pod("runner")
    pod = cluster.of("Pod")[-1]
    pod["metadata"]["annotations"] = annotations
    pod["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "500m"}}
    cluster.items.append(limit_range("500m"))
    assert plan(tmp_path, cluster, *change_to(tmp_path, cpu), "-q").startswith(word)


@pytest.mark.slow
def test_a_cron_job_that_is_not_due_gets_the_new_default(tmp_path):
    cluster, pod = Cluster(1), template("report", restartPolicy="Never")
    pod["spec"]["containers"][0]["resources"] = {}
    cluster.add(stored("CronJob", "report", {"schedule": "0 3 1 6 *", "jobTemplate": {"spec": {"template": pod}}}))
    cluster.items.append(limit_range("500m"))
    assert plan(tmp_path, cluster, *change_to(tmp_path, "9"), "-q").startswith("Harm")


@pytest.mark.slow
def test_recorded_pods_get_the_new_default(tmp_path):
    cluster = RecordedCluster(900)
    cluster.node("node")
    cluster.workload("web", [Life(node="node")], 0.1)
    cluster.job("build", 100, 100)
    cluster.add(limit_range("1"))
    objects, history = cluster.write(tmp_path)
    recording = tmp_path / "day.stowplan"
    with serving(history, tmp_path / "prometheus") as url:
        invoke("snapshot", recording, "--snapshot", objects, "--prometheus-url", url, *cluster.window)

    def answer(cpu, *options, code=0):
        inputs = "--snapshot", recording, "--results", tmp_path / "out", *change_to(tmp_path, cpu)
        return invoke("plan", *inputs, "--quick", "--seeds=1", "-j1", "--no-report", *options, code=code).stdout

    assert answer("9").startswith("Harm")
    assert answer("2", "--fail-on=harm,not-evaluated").startswith("No harm found")
    assert "lowers capacity" in answer("800m", "--fail-on=harm,not-evaluated", code=3)
