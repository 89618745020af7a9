"""`plan` and `drill` answer for any objects that an API server can hold."""

import json
import re
from random import Random

import pytest

from support.commands import invoke
from support.eks_dump import SINCE, stored
from support.sweeps import EXHAUSTIVE
from support.workload_kinds import CLUSTERS, KINDS, NAME

OPTIONAL = {
    "status", "conditions", "startTime", "lastTransitionTime", "lastHeartbeatTime", "currentMetrics", "allocatable",
    "ownerReferences", "controller", "annotations", "readinessProbe", "ports", "limits", "priority", "nodeName",
    "minAvailable", "maxUnavailable", "completions", "disruption", "claimRef", "volumeName", "nodeAffinity", "data",
}  # fmt: skip
OPTIONAL_BY_KIND = {
    "Node": {"labels", "topology.kubernetes.io/zone", "node.kubernetes.io/instance-type", "kubernetes.io/hostname"},
    "Pod": {"labels", "resources", "requests", "cpu", "memory"},
    "Deployment": {"resources", "requests", "cpu", "memory"},
    "DaemonSet": {"resources"},
    "Job": {"resources"},
    "Rollout": {"replicas", "strategy"},
    "PodDisruptionBudget": {"selector", "matchLabels"},
    "ResourceQuota": {"hard"},
}
REFERENCES = {"nodeName", "claimName", "volumeName", "schedulerName", "karpenter.sh/nodepool"}


def fields_named(value, names):
    """Yield each mapping in a value with each of these keys that it has."""
    if isinstance(value, list):
        for item in value:
            yield from fields_named(item, names)
    elif isinstance(value, dict):
        yield from ((value, name) for name in value if name in names)
        yield from fields_named(list(value.values()), names)


def give_owner(item, items, random):
    owner = random.choice([*items, stored("Cluster", "gone", {}), stored("Deployment", "gone", {})])
    [reference] = stored("Pod", "", {}, owner)["metadata"]["ownerReferences"]
    if random.random() < 0.75:
        item["metadata"]["ownerReferences"] = [reference]
    else:
        item["metadata"].setdefault("ownerReferences", []).insert(0, reference | {"controller": False})


def drop_fields(item, items, random):
    for parent, name in list(fields_named(item, OPTIONAL | OPTIONAL_BY_KIND.get(item["kind"], set()))):
        is_of_condition = name == "status" and parent is not item
        if random.random() < 0.25 and not is_of_condition:
            del parent[name]


def begin_deletion(item, items, random):
    finalizer = random.choice(["foregroundDeletion", "orphan", "example.com/keep"])
    item["metadata"] |= {"deletionTimestamp": SINCE, "deletionGracePeriodSeconds": 0, "finalizers": [finalizer]}


def break_reference(item, items, random):
    if references := list(fields_named(item, REFERENCES)):
        parent, name = random.choice(references)
        parent[name] = "gone"


def remove(item, items, random):
    items.remove(item)


def create_again(item, items, random):
    item["metadata"]["uid"] += "-again"


VARIATIONS = (give_owner, give_owner, drop_fields, drop_fields, begin_deletion, break_reference, remove, create_again)


def varied_cluster(random):
    cluster = random.choice(list(CLUSTERS.values()))()
    random.choice(list(KINDS.values()))(cluster, random.randint(1, 3))
    cluster.deployment("web", 1).budget(NAME, **random.choice([{"minAvailable": 1}, {"maxUnavailable": "50%"}]))
    cluster.add(stored("ResourceQuota", "compute", {"hard": {"pods": "20"}}))
    # The builders share parts between objects.
    cluster.items = json.loads(json.dumps(cluster.items))
    for vary in random.choices(VARIATIONS, k=6):
        # The first node stays as it is, since a snapshot without nodes is refused.
        vary(random.choice(cluster.items[1:]), cluster.items, random)
    return cluster


def assert_answer(*arguments):
    result = invoke(*arguments, "--snapshot", "cluster.json", "--no-prometheus", "--seeds", 1, "-j1", "--no-report")
    assert result.stdout.strip()
    assert not re.search(r"\wError\b|\{\w+\}|\bnan\b", result.output), result.output


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1000 if EXHAUSTIVE else 18))
def test_plan_and_drill_answer(tmp_path, monkeypatch, seed):
    monkeypatch.chdir(tmp_path)
    random = Random(seed)
    cluster = varied_cluster(random)
    cluster.write(tmp_path)
    assert_answer("plan", "--details" if seed % 20 == 0 else "--no-replay")
    one_node = ["--node", cluster.nodes[0]]
    drills = [[*one_node, "--no-confirm"], [*one_node, "--drain"], ["zone"], ["upgrade"]]
    assert_answer("drill", *random.choices(drills, weights=[10, 4, 1, 1])[0])


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "CronJob"])
def test_a_workload_may_own_its_budget(tmp_path, monkeypatch, kind):
    monkeypatch.chdir(tmp_path)
    cluster = CLUSTERS["fixed"]()
    spec = {"selector": {"matchLabels": {"app": NAME}}, "minAvailable": 1}
    cluster.add(stored("PodDisruptionBudget", NAME, spec, KINDS[kind](cluster, 2)))
    cluster.write(tmp_path)
    assert_answer("plan", "--no-replay")
