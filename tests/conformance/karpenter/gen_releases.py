"""Scenarios for the differences between Karpenter's releases that the other recorded scenarios miss."""

from __future__ import annotations

import random

from conformance.karpenter.gen_volumes import TYPES, ZONE, ZONES, Json, one_of

CAPACITY_TYPE = "karpenter.sh/capacity-type"
POOL = "karpenter.sh/nodepool"
FAMILY = "karpenter.kwok.sh/instance-family"


def pool(name: str, zones: list[str], *capacity_types: str, **template: object) -> Json:
    """Return a NodePool whose nodes have the label `team`, and whose budget allows everything."""
    requirements = [one_of(ZONE, *zones), one_of(CAPACITY_TYPE, *capacity_types)]
    spec = {
        "template": {"metadata": {"labels": {"team": name}}, "spec": {"requirements": requirements, **template}},
        "disruption": {"budgets": [{"nodes": "100%"}]},
    }
    return {"metadata": {"name": name}, "spec": spec}


def required(*terms: Json) -> Json:
    """Return the part of a pod's spec that requires one of these node expressions."""
    selector = {"nodeSelectorTerms": [{"matchExpressions": [term]} for term in terms]}
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": selector}}}


def spread(draw: random.Random) -> Json:
    """Return pools of different zones, and pods that select among them and share one spread constraint."""
    pools = [pool(name, draw.sample(ZONES, draw.randint(1, 3)), "on-demand") for name in "abc"]
    for weight, node_pool in enumerate(pools, 1):
        node_pool["spec"]["weight"] = weight
    if draw.random() < 0.3:
        pools[0]["spec"]["limits"] = {"cpu": "0"}
    if draw.random() < 0.3:
        pools[2]["spec"]["template"]["spec"]["taints"] = [{"key": "own", "effect": "NoSchedule"}]
    constraint = {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
        "nodeAffinityPolicy": draw.choice(["Honor"] * 5 + ["Ignore"]),
        "nodeTaintsPolicy": draw.choice(["Honor", "Ignore"]),
    }
    key = draw.choice([POOL, "team"])
    pending = []
    for number, name in enumerate(draw.sample("abc", draw.randint(1, 2))):
        selectors = [{"nodeSelector": {key: name}}] * 3
        selectors += [{"nodeSelector": {FAMILY: "c"}}, *[required(one_of(key, "a"), one_of(key, "b"))] * 2]
        spec = {"topologySpreadConstraints": [constraint], **draw.choice(selectors)}
        workload = {"name": f"w{number}", "replicas": 6, "labels": {"app": "web"}, "spec": spec}
        pending.append({**workload, "requests": {"cpu": str(12 - number)}})
    return {"action": "provision", "nodePools": pools, "pending": pending}


def node(draw: random.Random, number: int, node_pool: str) -> Json:
    """Return an on-demand node with a few small pods, some of which cost more or less to evict."""
    pods = []
    for index in range(draw.randint(1, 4)):
        priority, owner = draw.choice([(0, "ReplicaSet")] * 4 + [(10**8, "ReplicaSet"), (-(10**8), "ReplicaSet")])
        if index and draw.random() < 0.2:
            priority, owner = 10**9, "DaemonSet"
        workload = {"name": f"w{number}x{index}", "owner": owner, "spec": {"priority": priority}}
        pods.append({**workload, "requests": {"cpu": f"{draw.randint(2, 9)}0{number}m"}})
    return {
        "name": f"n{number}",
        "nodePool": node_pool,
        "instanceType": draw.choice([name for name in TYPES if "-2x-" not in name]),
        "zone": ZONES[0],
        "capacityType": "on-demand",
        "ageSeconds": draw.randrange(600, 86_000),
        "pods": pods,
    }


def order(draw: random.Random) -> Json:
    """Return nodes at different points of their lifetime, of which the budget lets only a few go at once."""
    only = pool("a", ZONES[:1], "on-demand", expireAfter="24h")
    only["spec"]["disruption"]["budgets"] = [{"nodes": str(draw.randint(1, 3))}]
    nodes = [node(draw, number, "a") for number in range(5)]
    return {"action": "disrupt", "steps": 2, "nodePools": [only], "nodes": nodes}


def spot(draw: random.Random) -> Json:
    """Return a node that is too large, in a pool whose spot offerings are partly or wholly unavailable."""
    gone = draw.choice([{}, {}, {"zone": ZONES[0]}, {"instanceType": "c-2x-amd64-linux"}])
    return {
        "action": "disrupt",
        "nodePools": [pool("a", ZONES[: draw.randint(1, 2)], "spot", "on-demand")],
        "nodes": [node(draw, 0, "a")],
        "unavailableOfferings": [{"capacityType": "spot", **gone}],
    }


def scenarios() -> list[Json]:
    """Return the same scenarios at each call."""
    made = []
    for make, count in ((spread, 60), (order, 20), (spot, 12)):
        for number in range(count):
            name = f"release-{make.__name__}-{number}"
            made.append({"id": name, "tags": [make.__name__], "instanceTypes": TYPES, **make(random.Random(name))})
    return made
