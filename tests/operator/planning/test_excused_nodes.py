"""Nodes that a run does not know, or does not replace, excuse no lack of room."""

import json

import pytest

from support import storage
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.priced_clusters import grouped, plan

GATE = "--fail-on=harm,not-evaluated"


def pooled():
    """Return three nodes of a NodePool, of which the pods need all."""
    return Cluster(3, karpenter=["on-demand"], limits={"cpu": 40}).deployment("web", 9, cpu="1")


@pytest.mark.parametrize(("limit", "code", "words"), [(4, 3, "lacks 5 of 9 pods"), (20, 0, "No harm found")])
def test_nodes_with_local_volumes_are_held_to_the_limit(tmp_path, limit, code, words):
    cluster = pooled()
    for number, node in enumerate(cluster.nodes):
        cluster.add(storage.volume(f"disk-{number}", node, key=storage.HOSTNAME))
    assert words in plan(tmp_path, cluster, f"--set=nodepool/default:spec.limits.cpu={limit}", GATE, code=code)


@pytest.mark.parametrize(("limit", "code", "words"), [(4, 3, "Not evaluated"), (20, 0, "No harm found")])
def test_a_node_that_the_snapshot_lacks_does_not_hide_a_lower_limit(tmp_path, limit, code, words):
    cluster = pooled()
    cluster.of("Pod")[0]["spec"]["nodeName"] = "absent"
    assert words in plan(tmp_path, cluster, f"--set=nodepool/default:spec.limits.cpu={limit}", GATE, code=code)


@pytest.mark.parametrize(("replicas", "code", "words"), [(9, 3, "he next rollout of"), (6, 0, "No harm found")])
def test_a_rollout_cannot_count_on_a_group_whose_scale_ups_fail(tmp_path, replicas, code, words):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    cluster = grouped([("main", 3, 3, 6)]).deployment("web", 3, cpu="1200m")
    cluster.of("Deployment")[-1]["spec"]["strategy"] = strategy
    data = cluster.of("ConfigMap")[0]["data"]
    status = json.loads(data["status"])
    status["nodeGroups"][0]["scaleUp"] = {"status": "Backoff"}
    data["status"] = json.dumps(status)
    assert words in plan(tmp_path, cluster, f"--set=deploy/web:replicas={replicas}", GATE, code=code)


@pytest.mark.parametrize(("nodes", "replicas", "code"), [(1, 3, 3), (1, 2, 0), (2, 7, 0)])
def test_a_rollout_needs_room_on_the_only_node_that_has_its_volume(tmp_path, nodes, replicas, code):
    cluster = Cluster(nodes, karpenter=["on-demand"], limits={"cpu": 16}).stateful_set("db", cpu="1")
    for node in cluster.of("Node"):
        node["metadata"]["labels"][storage.ZONE] = "a"
    claim, volume = storage.claim("data", "disk"), storage.volume("disk", "a", of="data", uid="data")
    claim["metadata"] |= {"namespace": "shop", "uid": "data"}
    volume["spec"]["claimRef"]["namespace"] = "shop"
    quota = stored("ResourceQuota", "cpu", {"hard": {"requests.cpu": "100"}})
    cluster.items += [storage.storage_class(), claim, volume, quota]
    cluster.deployment("wiki", 1, cpu="1", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    text = plan(tmp_path, cluster, f"--set=statefulset/db:replicas={replicas}", GATE, code=code)
    assert ("shop/wiki cannot finish a rollout" in text) == bool(code)
