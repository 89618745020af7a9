"""`plan --only node/NAME` and `pod/NAMESPACE/NAME`, and `--by namespace`."""

import pytest

from support.drill_clusters import ZONE, Cluster
from support.priced_clusters import candidates, plan

pytestmark = pytest.mark.slow

NODE = "ip-10-0-0-1.ec2.internal"


def test_a_node_says_why_it_stays_and_lists_its_pods(tmp_path):
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", 3)
    text = plan(tmp_path, cluster, "--no-replay", f"--only=node/{NODE}")
    assert f"Node {NODE} could go, but stays because consolidationPolicy is WhenEmpty in NodePool default." in text
    assert "shop/web-7d9c-0 500m" in text
    assert "web-7d9c-1" not in text
    assert "Two nodes are not needed, but stay" in text


def test_a_pod_says_where_else_it_fits(tmp_path):
    cluster = Cluster().deployment("web", 1, nodeSelector={ZONE: "b"}).deployment("free", 1)
    text = plan(tmp_path, cluster, "--no-replay", "--only=pod/shop/web-7d9c-0", "--only=pod/shop/free-7d9c-0")
    assert (
        f"Pod shop/web-7d9c-0 is on node {NODE}. It fits on 0 of the 2 other ready nodes "
        "(2 node(s) didn't match Pod's node affinity/selector)."
    ) in text
    assert "It fits on 2 of the 2 other ready nodes." in text


def test_a_pending_pod_says_what_rejects_it(tmp_path):
    cluster = Cluster().deployment("big", 1, "9")
    (pod,) = cluster.of("Pod")
    del pod["spec"]["nodeName"]
    pod["status"] = {"phase": "Pending"}
    text = plan(tmp_path, cluster, "--no-replay", "--only=pod/shop/big-7d9c-0")
    assert "Pod shop/big-7d9c-0 is Pending. It fits on 0 of the 3 ready nodes (3 Insufficient cpu)." in text


def test_a_pending_pod_that_passes_the_filters_is_not_said_to_fit(tmp_path):
    cluster = Cluster().deployment("batch", 1, schedulerName="volcano").deployment("db", 1)
    for pod in cluster.of("Pod"):
        del pod["spec"]["nodeName"]
        pod["status"] = {"phase": "Pending"}
    text = plan(tmp_path, cluster, "--no-replay", "--only=pod/shop/batch-7d9c-0", "--only=pod/shop/db-7d9c-0")
    assert "Pod shop/batch-7d9c-0 is Pending. It asks for the scheduler volcano" in text
    assert (
        "Pod shop/db-7d9c-0 is Pending. "
        "The simulated filters accept 3 of the 3 ready nodes, so they do not explain the wait."
    ) in text
    assert "It fits" not in text


def test_a_pool_that_its_pod_slots_hold_names_the_limit(tmp_path):
    cluster = Cluster().deployment("web", 6, "10m")
    for node in cluster.of("Node"):
        node["status"]["allocatable"]["pods"] = "2"
    text = plan(tmp_path, cluster, "--no-replay", "--details")
    assert "3 3 pod slots 0 ###" in text
    assert "the limit of pods per node" in text


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--only=node/ip-10-0-0-1"], f"did you mean {NODE}?"),
        (["--only=pod/web-7d9c-0"], "did you mean shop/web-7d9c-0?"),
        ([f"--only=node/{NODE}", "--set=deploy/web:replicas=2"], "asks about the cluster as it is"),
    ],
)
def test_an_object_that_cannot_be_looked_up_is_one_error(tmp_path, options, said):
    assert said in plan(tmp_path, Cluster().deployment("web", 1), *options, code=2)


def test_costs_can_be_grouped_by_namespace_which_is_no_label(tmp_path):
    text = plan(tmp_path, Cluster().deployment("web", 3), "--no-replay", "--by=namespace", "--details")
    assert [share["name"] for share in candidates(tmp_path)[0]["allocation"]["byLabel"]] == ["shop", "(unallocated)"]
    assert text.count("Cost by namespace") == 1
