"""Added replicas must leave a new node room for the pods that an operator runs on each node."""

import pytest

from support.drill_clusters import Cluster
from support.eks_dump import stored, template, workload
from support.priced_clusters import grouped, plan

pytestmark = pytest.mark.slow
SUPPLIES = {"karpenter": lambda: Cluster(2, karpenter=["on-demand"]), "group": lambda: grouped([("work", 2, 1, 9)])}


def with_helpers(supply, operator, kind, cpu, hosts=2):
    """Nodes of four cores, each with one pod of `web` and one of 400m for the operator."""
    cluster = SUPPLIES[supply]()
    if kind == "Deployment":
        cluster.deployment("web", 2, cpu)
    else:
        cluster.stateful_set("web", (0, 1), cpu=cpu)
    for host in cluster.nodes[:hosts]:
        if operator == "rook":
            owner = stored("CephCluster", "ceph", {}) | {"apiVersion": "ceph.rook.io/v1"}
            selector = {"kubernetes.io/hostname": host}
            helper = workload("Deployment", f"crash-{host}", 1, owner, cpu="400m", nodeSelector=selector)
            cluster.running(helper)[0]["spec"]["nodeName"] = host
        else:
            owner = stored("InstanceManager", f"manager-{host}", {}) | {"apiVersion": "longhorn.io/v1beta2"}
            cluster.pod(f"manager-{host}", template("manager", "400m"), owner, host)
    return cluster


def answer(folder, cluster, kind, code):
    change = f"--set={kind.lower()}/shop/web:replicas=6"
    return plan(folder, cluster, "-q", change, "--fail-on=harm,not-evaluated", code=code)


@pytest.mark.parametrize(
    ("supply", "operator", "kind"), [("karpenter", "rook", "Deployment"), ("group", "longhorn", "StatefulSet")]
)
def test_replicas_that_fill_a_new_node_are_not_evaluated_until_they_leave_room(tmp_path, supply, operator, kind):
    text = answer(tmp_path, with_helpers(supply, operator, kind, "1900m"), kind, code=3)
    assert text.startswith("Not evaluated")
    assert "400m cpu stays free on each node" in text.partition("Next:")[2]
    assert answer(tmp_path, with_helpers(supply, operator, kind, "1700m"), kind, code=0).startswith("No harm found")


def test_a_pod_that_only_some_nodes_have_needs_no_room_on_a_new_one(tmp_path):
    cluster = with_helpers("karpenter", "rook", "Deployment", "1900m", hosts=1)
    assert answer(tmp_path, cluster, "Deployment", code=0).startswith("No harm found")
