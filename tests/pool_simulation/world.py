"""A small cluster in virtual time for the real PoolController, with faults at every request.

It answers the controller's requests, and plays scheduler, ReplicaSet, kwok and Cluster API. Safety rules are asserted
at the moment they could be broken. tests/integration/test_node_pools.py sends the same requests to a real API server.
"""

from __future__ import annotations

import asyncio
import json
import random
from copy import deepcopy
from itertools import count, product
from types import SimpleNamespace

import msgspec

from stowplan_operator.api.call import Reply
from stowplan_operator.api.store import ObjectStore
from stowplan_operator.handlers.node_pools.engine.controller import PoolController
from stowplan_operator.handlers.node_pools.engine.settings import AllowedTarget, PoolSettings
from stowplan_operator.handlers.node_pools.engine.view import KINDS, ClusterView
from stowplan_operator.handlers.node_pools.engine.workers import NO_PROFILES
from stowplan_scheduler.timestamps import format_time

SECOND = 10**9
TYPES = {each.kind: each.type for each in KINDS}
DELETE_MACHINE = "cluster.x-k8s.io/delete-machine"
DO_NOT_DISRUPT = "karpenter.sh/do-not-disrupt"
TARGET = {"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "MachineDeployment", "namespace": "fleet", "name": "md"}
SETTINGS = PoolSettings(
    kwok=True, kwok_taint=False, targets=(AllowedTarget.parse("machinedeployments.cluster.x-k8s.io/fleet/md"),)
)
AMOUNTS = {"cpu": "4", "memory": "16Gi", "pods": "110"}
PODS_PER_NODE = 4
READY = [{"type": "Ready", "status": "True"}]


class Killed(BaseException):
    """kill -9."""


def merge(target, patch):
    for key, value in patch.items():
        if value is None:
            target.pop(key, None)
        elif isinstance(value, dict):
            merge(target.setdefault(key, {}), value)
        else:
            target[key] = value


class World:
    """`fault(is_write)` returns "", or one of kill-before, kill-after, drop-request, drop-answer."""

    def __init__(self, seed=0, *, lag=0.0, settings=SETTINGS):
        self.rng, self.lag, self.settings = random.Random(seed), lag, settings
        self.fault = lambda is_write: ""
        self.now = 1_800_000_000 * SECOND
        self.numbers = count(1)
        self.version = 1
        self.nodes, self.pods, self.machines, self.pools = {}, {}, {}, {}
        self.scale = {"metadata": {"resourceVersion": "1"}, "spec": {"replicas": 0}, "status": {"selector": "a=b"}}
        self.target = {"metadata": {}}
        """The MachineDeployment; None if RBAC forbids reading it."""
        self.denied = set()
        """The resources that an access review denies, such as machinedeployments/scale."""
        self.is_cluster_api_running = True
        self.undeletable = set()
        """The Machines whose deletion does not end."""
        self.other_machines = []
        """The Machines of the target's Cluster that are not the target's."""
        self.demand = 0
        self.step = 1
        self.profiles = NO_PROFILES
        self.others = {
            "ReplicaSet": {"app": {"metadata": {"namespace": "shop", "name": "app", "resourceVersion": "1"}}}
        }
        self.boot = 25
        self.paused = None
        self.refuses_evictions = False
        self.launched, self.writes, self.events = [], [], []
        self.restart()

    # ---- for tests -----------------------------------------------------------------------------

    def pool(self, name="pool", **spec):
        """Create a pool, or change its spec."""
        defaults = {
            "machines": [{"name": "m", "capacity": AMOUNTS, "price": "0.5"}],
            "autoscaling": {"scaleDownUnneededTime": "15s", "scaleDownDelayAfterAdd": "15s"},
            "target": TARGET,
        }
        held = self.pools.setdefault(name, SimpleNamespace(name=name, uid=f"uid-{name}", generation=0, spec=defaults))
        held.generation, held.spec = held.generation + 1, held.spec | spec

    def report(self, name="pool"):
        return self.controller.reports[f"uid-{name}"]

    def add_node(self, name, labels=None, **spec):
        node = {"metadata": {"name": name, "labels": labels or {}}, "spec": {"providerID": f"test://{name}", **spec}}
        status = {"capacity": AMOUNTS, "allocatable": AMOUNTS, "conditions": READY}
        return self._add(self.nodes, {**node, "status": status})

    def pods_on(self, name):
        return [pod for pod in self.pods.values() if pod["spec"].get("nodeName") == name]

    def keep_pods(self, per_node):
        """Scale the workload down to so many pods on each node."""
        for name in self.nodes:
            for pod in self.pods_on(name)[per_node:]:
                del self.pods[pod["metadata"]["name"]]
        self.demand = len(self.pods)

    def cordoned(self):
        return sorted(name for name, node in self.nodes.items() if node["spec"].get("unschedulable"))

    def touch(self, found):
        self.version += 1
        found["metadata"]["resourceVersion"] = str(self.version)
        return found

    def restart(self):
        """A new operator, which remembers nothing."""

        async def inline(work):
            return work()

        self.view, self.stores, self.due = ClusterView(), {}, self.now
        self.controller = PoolController(self, self.view, self.settings, "system", self.events.append, inline)

    def run(self, seconds, until=lambda: False, queued=0):
        """Returns whether `until` came true."""

        async def turn():
            for _ in range(0, seconds, self.step):
                self.now += self.step * SECOND
                self._tick()
                if self.now >= self.due:
                    self._deliver()
                    try:
                        self.due = self.now + await self.controller.scan(
                            [*self.pools.values()], self.now, queued=queued, profiles=self.profiles
                        )
                    except Killed:
                        self.restart()
                if until():
                    return True
            return False

        return asyncio.run(turn())

    # ---- the rest of the cluster -----------------------------------------------------------------

    def _add(self, objects, found):
        found["metadata"] |= {"uid": f"u{next(self.numbers)}", "creationTimestamp": format_time(self.now)}
        found["born"] = self.now
        objects[found["metadata"]["name"]] = self.touch(found)
        return found

    def _tick(self):
        if self.now // SECOND % 5 == 0 and self.is_cluster_api_running:
            self._run_cluster_api()
        for node in self.nodes.values():
            if "conditions" not in node["status"] and node["born"] + self.boot * SECOND <= self.now:
                self.touch(node)["status"]["conditions"] = READY
        self._run_pods()

    def _run_pods(self):
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "app", "controller": True}
        while len(self.pods) < self.demand:
            meta = {"namespace": "shop", "name": f"pod-{next(self.numbers)}", "ownerReferences": [owner]}
            spec = {"containers": [{"name": "app", "resources": {"requests": {"cpu": "1"}}}]}
            waits = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]
            self._add(self.pods, {"metadata": meta, "spec": spec, "status": {"conditions": waits}})
            # An unschedulable pod wakes the operator.
            self.due = min(self.due, self.now)
        for pod in self.pods.values():
            if "nodeName" not in pod["spec"] and (name := next(filter(self._has_room, self.nodes), None)):
                self.touch(pod)["spec"]["nodeName"] = name

    def _has_room(self, name):
        node = self.nodes[name]
        is_open = "conditions" in node["status"] and not node["spec"].get("unschedulable")
        return is_open and len(self.pods_on(name)) < PODS_PER_NODE

    def _run_cluster_api(self):
        for name, machine in list(self.machines.items()):
            if name in self.undeletable:
                continue
            if "deletionTimestamp" in machine["metadata"]:
                del self.machines[name]
                self.nodes.pop(name, None)
            elif DELETE_MACHINE in self.marks(name):
                continue
            elif "status" not in machine and machine["born"] + self.boot * SECOND <= self.now:
                machine |= {"spec": {"providerID": f"test://{name}"}, "status": {"nodeRef": {"name": name}}}
                self._register(name)
        surplus = len(self.machines) - self.scale["spec"]["replicas"]
        for _ in range(-surplus):
            self.launched.append(f"machine-{next(self.numbers)}")
            self._add(self.machines, {"metadata": {"name": self.launched[-1], "annotations": {}}})
        live = self.machines.keys() - self.undeletable
        surplus -= len(self.undeletable)
        order = sorted(live, key=lambda name: (DELETE_MACHINE not in self.marks(name), name))
        for name in order[: max(0, surplus)]:
            assert DELETE_MACHINE in self.marks(name), f"Cluster API deletes {name}, which was not chosen"
            assert not self.pods_on(name), f"{name} is deleted with pods on it"
            self.machines[name]["metadata"]["deletionTimestamp"] = format_time(self.now)

    def _register(self, name):
        self.add_node(name, {"team": "a"})

    def marks(self, name):
        return self.machines[name]["metadata"]["annotations"]

    def _deliver(self):
        """A new operator lists; after that each watch may lag on its own."""
        for kind, objects in (*self.others.items(), ("Node", self.nodes), ("Pod", self.pods)):
            if kind not in self.stores or self.rng.random() >= self.lag:
                found = msgspec.convert(deepcopy(list(objects.values())), list[TYPES[kind]])
                changes = self.stores.setdefault(kind, ObjectStore()).replace(found, str(self.version))
                self.view.take(kind, changes, self.version)

    # ---- the API server ----------------------------------------------------------------------------

    async def call(self, call):
        is_write = call.method != "GET" and "accessreviews" not in call.path
        fault = self.fault(is_write)
        if fault not in {"kill-before", "drop-request"}:
            if is_write:
                self.writes.append((call.method, call.path))
            status, body = self._answer(
                call.method, call.path.split("/"), dict(call.query), json.loads(call.body or "0")
            )
        if fault.startswith("kill"):
            raise Killed
        return Reply(status=0, message="lost") if fault else Reply(status=status, body=json.dumps(body).encode())

    def _answer(self, method, path, query, body):
        match method, path[2:]:
            case "POST", [_, _, "selfsubjectaccessreviews"]:
                asked = body["spec"]["resourceAttributes"]
                resource = "/".join(filter(None, (asked["resource"], asked.get("subresource"))))
                return 201, {"status": {"allowed": resource not in self.denied}}
            case "GET", [*_, "configmaps", "stowplan-pools"]:
                return (404, {}) if self.paused is None else (200, {"data": {"paused": self.paused}})
            case "GET", ["v1", "pods"]:
                name = query["fieldSelector"].split(",")[0].removeprefix("spec.nodeName=")
                return 200, {"metadata": {"resourceVersion": "1"}, "items": self.pods_on(name)}
            case "POST", [*_, name, "eviction"]:
                return self._evict(name), {}
            case _, ["v1", "nodes", *name]:
                return self._node(method, name[0] if name else body["metadata"]["name"], body)
            case "GET", [*_, "machines"] if query["labelSelector"] != self.scale["status"]["selector"]:
                return 200, {"items": [*self.machines.values(), *self.other_machines]}
            case _, ["cluster.x-k8s.io", _, *rest]:
                return self._cluster_api(method, rest, body)
        raise AssertionError(f"unexpected request: {method} {path}")

    def _evict(self, name):
        if self.refuses_evictions:
            return 429
        pod = self.pods.pop(name)
        assert DO_NOT_DISRUPT not in pod["metadata"].get("annotations", {})
        assert pod["spec"]["nodeName"] in self.cordoned(), "eviction from a node that takes pods"
        return 201

    def _node(self, method, name, body):
        node = self.nodes.get(name)
        if method == "POST":
            if node is not None:
                return 409, {}
            self.launched.append(name)
            return 201, self._add(self.nodes, body)
        if node is None:
            return 404, {}
        assert method == "GET" or name in self.launched, f"{method} of {name}, which no pool owns"
        if method == "PATCH":
            if body["metadata"]["resourceVersion"] != node["metadata"]["resourceVersion"]:
                return 409, {}
            merge(node, body)
            self.touch(node)
        elif method == "DELETE":
            assert not self.pods_on(name), f"{name} is deleted with pods on it"
            del self.nodes[name]
        return 200, node

    def _cluster_api(self, method, rest, body):
        match method, rest:
            case "GET", []:
                kinds = product(("MachineDeployment", "MachinePool"), ("s", "s/scale"))
                served = [{"name": kind.lower() + end, "kind": kind, "namespaced": True} for kind, end in kinds]
                return 200, {"resources": served}
            case "GET", [*_, "machines"]:
                return 200, {"items": list(self.machines.values())}
            case "GET", [*_, "md"]:
                return (403, {}) if self.target is None else (200, self.target)
            case "PATCH", [*_, "machines", name]:
                merge(self.machines[name], body)
            case "PUT", [*_, "scale"]:
                if body["metadata"]["resourceVersion"] != self.scale["metadata"]["resourceVersion"]:
                    return 409, {}
                self.touch(self.scale)["spec"] = body["spec"]
        return 200, self.scale
