"""A world with zones, odd nodes, several workloads and profiles. Its scheduler shares no code with the pools."""

from collections import Counter
from copy import deepcopy
from dataclasses import replace
from itertools import cycle

from pool_simulation.world import AMOUNTS, READY, SECOND, SETTINGS, World
from stowplan_autoscaling.supply.own_pools.profiles import NOT_BINDING
from stowplan_operator.handlers.node_pools.engine.workers import LiveProfiles
from stowplan_operator.handlers.profiles.compiling import ProfileCompiler

ZONE, TYPE, GPU = "topology.kubernetes.io/zone", "node.kubernetes.io/instance-type", "nvidia.com/gpu"
ZONES = ["a", "b", "c"]
MINUTE, HOUR = 60, 3600
SPREAD = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
MAINTENANCE = [{"key": "maintenance", "effect": "NoSchedule"}]
UNSCHEDULABLE = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]


class UntidyWorld(World):
    """`template` has the arguments of `node` for the target's new machines."""

    def __init__(self, seed=0, zones=("a",)):
        super().__init__(seed, settings=replace(SETTINGS, scan_interval=30 * SECOND))
        self.step, self.template, self.zones = 10, {}, cycle(zones)
        self.replicas, self.required, self.spreading, self.evicted = {}, {}, set(), []
        self.profile_specs, self._scheduled_at, self._delivered = [], None, None

    def node(self, name, labels=None, amounts=None, zone=None, **spec):
        usual = {"karpenter.sh/nodepool": "pool", "kubernetes.io/hostname": name, ZONE: zone or next(self.zones)}
        node = self.add_node(name, usual | (labels or {}), **deepcopy(spec))
        node["status"] |= dict.fromkeys(("capacity", "allocatable"), AMOUNTS | (amounts or {}))
        return node

    def machine(self, used=4, **node):
        """Add an old machine of the target, with a pod of `used` cores that cannot move. Return its name."""
        name = f"first-{len(self.machines)}"
        self.launched.append(name)
        self.scale["spec"]["replicas"] += 1
        machine = {"spec": {"providerID": f"test://{name}"}, "status": {"nodeRef": {"name": name}}}
        self._add(self.machines, {"metadata": {"name": name, "annotations": {}}, **machine})
        self.node(name, **node)
        if used:
            self.workload(f"on-{name}", 1, used, nodeSelector={"kubernetes.io/hostname": name})
            self.place(f"on-{name}", name)
        return name

    def put(self, kind, name, labels=None, **fields):
        metadata = {"namespace": "" if kind == "Namespace" else "shop", "name": name, "labels": labels or {}}
        return self._add(self.others.setdefault(kind, {}), {"metadata": metadata, **fields})

    def workload(self, name, replicas, cpu=3, gpus=0, spreads=False, labels=None, annotations=None, **spec):
        selector = {"matchLabels": {"app": name}}
        requests = {"cpu": str(cpu), **({GPU: str(gpus)} if gpus else {})}
        spec["containers"] = [{"name": "app", "image": "app", "resources": {"requests": requests}}]
        if spreads:
            spec["topologySpreadConstraints"] = [SPREAD | {"labelSelector": selector}]
        metadata = {"labels": {"app": name, **(labels or {})}, "annotations": annotations or {}}
        self.put("ReplicaSet", name, spec={"selector": selector, "template": {"metadata": metadata, "spec": spec}})
        self.replicas[name] = replicas

    def place(self, app, node, **spec):
        self._new_pod(app)["spec"].update(nodeName=node, **spec)

    def profile(self, name, requires=None, spreads=False, **spec):
        config = []
        if requires:
            terms = [{"matchExpressions": [{"key": k, "operator": "In", "values": [v]} for k, v in requires.items()]}]
            affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
            config.append({"name": "NodeAffinity", "args": {"addedAffinity": affinity}})
        if spreads:
            self.spreading.add(name)
            config.append(
                {"name": "PodTopologySpread", "args": {"defaultingType": "List", "defaultConstraints": [SPREAD]}}
            )
        self.required[name] = requires or {}
        self.profile_specs.append({"schedulerName": name, "pluginConfig": config, **spec})
        rules = ProfileCompiler().compile(self.profile_specs[-1]).rules
        self.profiles = LiveProfiles({**self.profiles.rules, name: rules}, {**self.profiles.active, name: name})

    def pause(self, name):
        active = {other: other for other in self.profiles.active if other != name}
        self.profiles = LiveProfiles({**self.profiles.rules, name: NOT_BINDING}, active)

    def pending(self):
        return Counter(_app(pod) for pod in self.pods.values() if "nodeName" not in pod["spec"])

    def scale_ups(self):
        return [event.nodes for event in self.events if event.reason == "ScaledUp"]

    def _deliver(self):
        state = (self.view, self.version, len(self.pods), len(self.nodes))
        if state != self._delivered:
            self._delivered = state
            super()._deliver()

    def _register(self, name):
        self.node(name, **self.template)

    def _evict(self, name):
        self.evicted.append(_app(self.pods[name]))
        return super()._evict(name)

    def _new_pod(self, app):
        pod = deepcopy(self.others["ReplicaSet"][app]["spec"]["template"])
        uid = self.others["ReplicaSet"][app]["metadata"]["uid"]
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": app, "uid": uid, "controller": True}
        pod["metadata"] |= {"namespace": "shop", "name": f"{app}-{next(self.numbers)}", "ownerReferences": [owner]}
        return self._add(self.pods, pod | {"status": {"conditions": UNSCHEDULABLE}})

    def _run_pods(self):
        for app in (Counter(self.replicas) - Counter(map(_app, self.pods.values()))).elements():
            self._new_pod(app)
        if self.version == self._scheduled_at:
            return
        self._scheduled_at = self.version
        for pod in sorted(self.pods.values(), key=lambda pod: -pod["spec"].get("priority", 0)):
            if "nodeName" not in pod["spec"]:
                name = next((name for name in self.nodes if self._fits(pod, name)), None)
                if name is not None:
                    self.touch(pod)["spec"]["nodeName"] = name

    def _fits(self, pod, name):
        node, spec, scheduler = self.nodes[name], pod["spec"], pod["spec"].get("schedulerName")
        if self.profiles.rules.get(scheduler) == NOT_BINDING or node["status"].get("conditions") != READY:
            return False
        if any(taint["effect"] == "NoSchedule" for taint in node["spec"].get("taints", ())):
            return False
        labels = node["metadata"]["labels"]
        if not (spec.get("nodeSelector", {}) | self.required.get(scheduler, {})).items() <= labels.items():
            return False
        for resource in ("cpu", GPU):
            requests = [other["spec"]["containers"][0]["resources"]["requests"] for other in (pod, *self.pods_on(name))]
            if sum(int(amounts.get(resource, 0)) for amounts in requests) > int(
                node["status"]["allocatable"].get(resource, 0)
            ):
                return False
        if "topologySpreadConstraints" not in spec and scheduler not in self.spreading:
            return True
        by_zone = Counter()
        for other, found in self.nodes.items():
            by_zone[found["metadata"]["labels"][ZONE]] += [*map(_app, self.pods_on(other))].count(_app(pod))
        return by_zone[labels[ZONE]] == min(by_zone.values())


def _app(pod):
    return pod["metadata"]["labels"]["app"]
