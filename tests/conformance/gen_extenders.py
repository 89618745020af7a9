"""Seeded `run` scenarios with extenders, and the extenders themselves.

A scenario is one of `gen.py` plus one to three extenders. Their replies depend only on the request and on how often
that pod has been asked about, so upstream (over loopback HTTP) and Stowplan get the same replies as long as they send
the same requests.
"""

from __future__ import annotations

import json
import random
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path

SHARE = "example.com/share"
GROUPS = (
    "resources,limits-and-zero,init-containers,images,taints,node-selector,preferred-node-affinity,pod-anti-affinity,"
    "preferred-pod-affinity,spread-hard,spread-soft,default-spread,config-strategy,config-weights,config-disabled,"
    "config-ignored-resources,run-node-add,run-node-delete,run-node-update,run-pod-delete,run-backoff,run-sampling,"
    "run-profiles"
)
"""Without matchFields: upstream visits those nodes in the order of a map."""


def scenarios(seed, count, base_url):
    """`count` scenarios whose extenders are at `base_url`/ID/INDEX."""
    command = [sys.executable, str(Path(__file__).with_name("gen.py")), "run", "--seed", str(seed)]
    found = []
    for number, features in (
        (count // 2, ["--features", GROUPS]),
        (count - count // 2, ["--features", "preemption,pdb,run-preempt"]),
    ):
        made = subprocess.run([*command, "--count", str(number), *features], check=True, stdout=subprocess.PIPE)
        found += map(json.loads, made.stdout.splitlines())
    for number, scenario in enumerate(found):
        # With a grace period, upstream's preemptor races with the update of its victim: extenders listen to updates.
        scenario.pop("gracePeriodSeconds", None)
        scenario["id"] = f"x-{seed}-{number}"
        _add_extenders(scenario, random.Random(scenario["id"]), f"{base_url}/{scenario['id']}")
    return found


def _add_extenders(scenario, rng, url):
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config = scenario["config"] = scenario["config"] or head
    extenders = config["extenders"] = []
    for index in range(rng.choice([1, 1, 2, 3])):
        verbs = [verb for verb in ("filter", "prioritize", "preempt") if rng.random() < 0.7]
        extenders.append(
            {
                "urlPrefix": f"{url}/{index}" + rng.choice(["", "/"]),
                **{f"{verb}Verb": verb for verb in verbs},
                "weight": rng.choice([1, 2, 5]),
                "nodeCacheCapable": rng.random() < 0.5,
                "ignorable": rng.random() < 0.4,
            }
        )
    if rng.random() < 0.5:
        rng.choice(extenders)["bindVerb"] = "bind"
    if rng.random() < 0.15 and not config.get("profiles"):
        config["profiles"] = [{"plugins": {"score": {"disabled": [{"name": "*"}]}}}]
    if rng.random() < 0.4:
        rng.choice(extenders)["managedResources"] = [{"name": SHARE, "ignoredByScheduler": rng.random() < 0.7}]
        _ask_for_shares(scenario, rng)


def _ask_for_shares(scenario, rng):
    def all_of(kind, listed):
        stepped = [step["object"] for step in scenario["steps"] if step["kind"] == kind and step["op"] != "delete"]
        return [*scenario["objects"].get(listed, ()), *stepped]

    salt = rng.random()
    for node in all_of("Node", "nodes"):
        if random.Random(f"{salt}{node['metadata']['name']}").random() < 0.5:
            node["status"]["allocatable"][SHARE] = "3"
    for pod in all_of("Pod", "pods"):
        own = random.Random(f"{salt}{pod['metadata']['name']}")
        if own.random() < 0.5:
            container = own.choice(pod["spec"]["containers"] + pod["spec"].get("initContainers", []))
            container.setdefault("resources", {}).setdefault("limits", {})[SHARE] = "1"


class Extenders:
    """All extenders of all scenarios. `requests` has a summary of each request by (scenario, extender, verb)."""

    def __init__(self):
        self.requests = defaultdict(list)
        self._asked = Counter()

    def reply(self, path, body):
        """(HTTP status, body) for a POST to /ID/INDEX/VERB."""
        scenario, index, verb = path.strip("/").split("/")
        args = json.loads(body)
        pod = args["PodName"] if verb == "bind" else args["Pod"]["metadata"]["name"]
        self.requests[scenario, index, verb].append((pod, sorted(args), _summary(verb, args)))
        self._asked[path, pod] += 1
        rng = random.Random(f"{path}/{pod}/{self._asked[path, pod]}")
        luck = rng.random()
        if luck < 0.03:
            return rng.choice([404, 500, 204]), b""
        if luck < 0.06:
            return 200, rng.choice([b"", b"<html>", b'"text"', b'{"Error": 1, "NodeNameToMetaVictims": []}'])
        value = {"filter": _filter, "prioritize": _prioritize, "preempt": _preempt, "bind": _bind}[verb](args, rng)
        if isinstance(value, dict) and rng.random() < 0.2:
            value = {key.lower(): item for key, item in value.items()}
        return 200, json.dumps(value).encode() + rng.choice([b"", b"\n", b" and more"])


def _names(args):
    return args["NodeNames"] or [node["metadata"]["name"] for node in args["Nodes"]["items"]]


def _victims(args):
    """{node: (UIDs, violations)}, in order of name."""
    listed = args["NodeNameToMetaVictims"] or args["NodeNameToVictims"]
    return {
        node: ([pod.get("UID") or pod["metadata"]["uid"] for pod in victims["Pods"]], victims["NumPDBViolations"])
        for node, victims in sorted(listed.items())
    }


def _summary(verb, args):
    if verb == "bind":
        return args
    absent = [key for key in sorted(args) if args[key] is None]
    return absent, _victims(args) if verb == "preempt" else _names(args)


def _filter(args, rng):
    names, luck = _names(args), rng.random()
    if luck < 0.04:
        return {"Error": "the inventory is not ready"}
    if luck < 0.07:
        return rng.choice([None, {}])
    keep = rng.choice([0, 0.5, 0.8, 1, 1])
    kept = [name for name in names if rng.random() < keep]
    if rng.random() < 0.3:
        rng.shuffle(kept)
    dropped = [name for name in names if name not in kept] + ["nowhere"] * (rng.random() < 0.1)
    reply = {
        "FailedNodes": {name: rng.choice(["no share left", "too hot"]) for name in dropped if rng.random() < 0.7},
        "FailedAndUnresolvableNodes": {name: "no card" for name in dropped if rng.random() < 0.3},
    }
    if args["NodeNames"] is not None:
        return {**reply, "NodeNames": kept + ["nowhere"] * (luck > 0.96)}
    nodes = {node["metadata"]["name"]: node for node in args["Nodes"]["items"]}
    # Names from an extender that is not nodeCacheCapable are ignored.
    return {**reply, "NodeNames": kept} if luck > 0.96 else {**reply, "Nodes": {"items": [nodes[n] for n in kept]}}


def _prioritize(args, rng):
    names, top = _names(args), rng.choice([0, 1, 3, 10, 1000])
    hosts = [name for name in names if rng.random() < 0.8] + rng.choice([[], [], ["nowhere"], names[:1]])
    return [{"Host": host, "Score": rng.randint(-top // 10, top)} for host in hosts] if rng.random() < 0.9 else []


def _preempt(args, rng):
    keep, luck = rng.choice([0, 0.5, 1, 1]), rng.random()
    kept = {}
    for node, (uids, violations) in _victims(args).items():
        if rng.random() < keep:
            chosen = uids[::-1] if rng.random() < 0.3 else uids[: rng.choice([1, 99, 99])]
            kept[node] = {"Pods": [{"UID": uid} for uid in chosen], "NumPDBViolations": rng.choice([violations, 1])}
    if kept and luck < 0.15:
        kept[min(kept)]["Pods"] = rng.choice([[], [{"UID": "nobody"}]])
    elif luck > 0.95:
        kept["nowhere"] = {"Pods": [{"UID": "nobody"}]}
    return {"NodeNameToMetaVictims": kept}


def _bind(args, rng):
    return {"Error": "the card is taken"} if rng.random() < 0.15 else rng.choice([{}, {"Error": ""}, None])
