"""The harm of a change comes with its cause and a command."""

import pytest

from stowplan_autoscaling.cosim.results.findings import finding
from support.drill_clusters import Cluster
from support.priced_clusters import plan


@pytest.mark.slow
def test_harm_in_the_rebuilt_cluster_has_the_command_that_repairs_it(tmp_path):
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", 3, cpu="3")
    text = plan(tmp_path, cluster, "--set", "nodepool/default:spec.limits.cpu=4")
    assert "once pods and nodes are replaced" in text
    *_, repair = [word for word in text.split() if word.startswith("nodepool/default:")]
    assert "No harm found" in plan(tmp_path, cluster, "--set", repair)


@pytest.mark.slow
def test_a_workload_of_negative_priority_is_told_who_preempted_it(tmp_path):
    cluster = Cluster(2).deployment("web", 2, "1700m").deployment("indexer", 2, "1", priorityClassName="low")
    for pod in cluster.of("Pod"):
        if pod["metadata"]["name"].startswith("indexer"):
            pod["spec"]["priority"] = -1
    metadata = {"name": "low", "uid": "low"}
    cluster.add({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": metadata, "value": -1})
    text = plan(tmp_path, cluster, "--set", "deploy/shop/web:replicas=4")
    assert "Harm: Deployment shop/indexer would " in text
    assert "preempted" in text
    assert "PriorityClass" not in text
    assert text.count("stowplan.io/placeholder") == 1


@pytest.mark.parametrize(
    ("metric", "said"),
    [("s0-rabbitmq-mail", "Queue mail"), ("s1-aws-sqs-mail-out", "Queue mail-out"), ("cpu", "CPU")],
)
def test_a_finding_names_the_queue_behind_a_metric_of_keda(metric, said):
    found = finding("hpa-at-min", ["HorizontalPodAutoscaler shop/web"], replicas=4, metric=metric, wanted=1)
    assert found.why[0] == f"{said} asked for at most 1 replica."
    assert found.evidence["metric"] == metric
