"""With an edit that changes nothing, every pod that runs today returns to its node's successor."""

from collections import Counter

import numpy as np
import pytest

from stowplan_autoscaling.cosim.engine.rehearsals.rebuilt import RebuiltCluster
from stowplan_autoscaling.cosim.engine.rehearsals.stripping import stripped
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from support.drill_clusters import Cluster
from support.eks_dump import workload
from support.priced_clusters import grouped
from support.varied_clusters import SHAPES, VariedCluster


def assert_every_pod_returns(folder, cluster):
    loaded = load_simulation(cluster.write(folder, recording={}))
    replicas = {
        name: found.replicas for name, found in Releases(loaded, {}).workloads.items() if found.kind != "DaemonSet"
    }
    start = stripped(loaded, [pool.name for pool in loaded.pools], loaded)
    assert start.replaced_nodes == {name for pool in loaded.pools for name in pool.given}
    rebuilt = RebuiltCluster(start, replicas, replicas)
    rebuilt.rebuild()

    owners = Owners(loaded.objects)
    running = [pod for pod in loaded.of("Pod") if at(pod.value, "spec").get("nodeName")]
    today = Counter((owners.top(pod), pod.value["spec"]["nodeName"]) for pod in running)
    book = rebuilt._assembly.book
    placed = Counter((book.name_of(pod), pod.spec.node_name) for pod in rebuilt._server.all("Pod").values())
    assert today
    assert not today - placed
    assert rebuilt._server.all("Node").keys() == {node.name for node in loaded.of("Node")}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(len(SHAPES)), ids=[shape.name for shape in SHAPES])
def test_on_every_shape_of_cluster(tmp_path, seed):
    cluster = Cluster(0)
    cluster.items = VariedCluster(SHAPES[seed], seed).objects
    assert_every_pod_returns(tmp_path, cluster)


@pytest.mark.parametrize("seed", range(8))
def test_on_a_pool_that_is_97_percent_full_and_at_its_cap(tmp_path, seed):
    """Some nodes are larger than the typical one, are cordoned, or have a label by hand that their pods select."""
    rng = np.random.default_rng(seed)
    count = int(rng.integers(3, 9))
    if seed % 2:
        cluster = grouped([("main", count, 1, count)])
    else:
        cluster = Cluster(count, karpenter=["on-demand"], limits={"cpu": 4 * count})
    for node in cluster.of("Node"):
        name, room = node["metadata"]["name"], int(rng.choice([3700, 3800, 3920]))
        node["status"]["allocatable"] = {**node["status"]["allocatable"], "cpu": f"{room}m"}
        node["metadata"]["labels"]["rack"] = name
        node.setdefault("spec", {})["unschedulable"] = bool(rng.random() < 0.3)
        for number, share in enumerate(rng.dirichlet([4, 4, 4])):
            owner = workload("StatefulSet", f"{name}-{number}", 1, cpu=f"{int(0.97 * room * share)}m")
            template = owner["spec"]["template"]
            if rng.random() < 0.3:
                template["spec"]["nodeSelector"] = {"rack": name}
            cluster.pod(f"{name}-{number}-0", template, cluster.add(owner), name)
    assert_every_pod_returns(tmp_path, cluster)
