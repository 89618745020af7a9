"""Generate clusters of 3 to 60 nodes that differ in what holds their pool, each with 40 minutes of history.

`cluster_of(number)` has the shape `SHAPES[number % len(SHAPES)]`. Its nodes have eight cores and cost 280 USD a month.
"""

import csv
import json
from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import lru_cache

import numpy as np

from benchmarks import typical_cluster as typical
from benchmarks.typical_cluster import HOST, MIB, MIDNIGHT, MINUTES, Node, Workload, made
from benchmarks.typical_history import history_of
from stowplan_autoscaling.cosim.loading.owners import template_in

GPU = "nvidia.com/gpu"
FIRST_MINUTE, WINDOW = 9 * 60, 40
_TYPE = "m6a.2xlarge"


@dataclass(frozen=True)
class Shape:
    """`nodes` is about how many the pods fill, to the share `fill`. `cpu` has the millicores that a pod may request."""

    name: str
    nodes: int
    autoscaler: str = "karpenter"
    cpu: tuple[int, ...] = (250, 500, 750, 900)
    gib_per_core: float = 2.0
    fill: float = 1.0
    swing: float = 0.6
    """The load of the autoscaled workloads rises by up to this share, and falls again."""
    daemon_cpu: int = 0
    pod_limit: int = 58
    has_many_types: bool = False
    has_gateway: bool = False
    gpu_nodes: int = 0
    cache_use: float = 0.0
    """A cache on each node uses this many times the memory that it requests."""
    above_minimum: int | None = None
    below_limit: int | None = None
    has_ties: bool = False
    """Whether there are quotas and priorities."""


SHAPES = (
    Shape("small pods", 14),
    Shape("tight packing", 12, cpu=(1400, 1700, 1950, 2600), swing=0),
    Shape("roomy fixed nodes", 6, "none", fill=0.45),
    Shape("pod limit", 5, "groups", cpu=(50, 100, 250), pod_limit=11, swing=0),
    Shape("one pod for each node", 6, fill=0.6, has_gateway=True, swing=0),
    Shape("overcommitted memory", 12, cache_use=9.2, gib_per_core=2.5, swing=0),
    Shape("held by memory", 14, cpu=(250, 350, 400), gib_per_core=8),
    Shape("group at its minimum", 8, "groups", fill=0.45, above_minimum=0, swing=0.3),
    Shape("GPU pool", 12, "groups", gpu_nodes=4),
    Shape("DaemonSets", 16, cpu=(250, 500, 750), daemon_cpu=700),
    Shape("three nodes", 3),
    Shape("steady small pods", 20, swing=0),
    Shape("many instance types", 16, has_many_types=True),
    Shape("group near its minimum", 12, "groups", fill=0.5, above_minimum=1, swing=0.3),
    Shape("limit of cores", 12, "groups", below_limit=1),
    Shape("full fixed nodes", 8, "none", fill=0.85),
    Shape("node group", 30, "groups", cpu=(500, 750, 900)),
    Shape("quotas and priorities", 14, has_ties=True),
    Shape("pool near its limit", 12, below_limit=3),
    Shape("sixty nodes", 58, cpu=(650, 750, 900), swing=0.3),
)


class VariedCluster:
    """It has the attributes of a TypicalCluster that `history_of` reads, and `objects` and `catalog` for a fit."""

    def __init__(self, shape, seed):
        self.shape, self.rng = shape, np.random.default_rng([1, seed])
        self.start, self.end = MIDNIGHT + 60 * FIRST_MINUTE, MIDNIGHT + 60 * (FIRST_MINUTE + WINDOW)
        self.catalog, self.cron_jobs = typical.made_up_catalog(), []
        self._row = next(row for row in csv.DictReader(self.catalog.decode().splitlines()) if row["name"] == _TYPE)
        self._row["allocatable_pods"] = str(shape.pod_limit)
        self._room = np.array([7910 - shape.daemon_cpu, 28_160 - 128, shape.pod_limit]) * shape.fill
        self.nodes, self._hosts = [], defaultdict(list)
        self.workloads = self._one_for_each_node()
        self.workloads += self._services()
        self._pack()
        if shape.gpu_nodes:
            self.workloads.append(self._workload("model", 1000, 4096, 4 * shape.gpu_nodes - 1, pool="spot"))
            self._hosts["model"] = [self._add_node("spot").name for _ in range(shape.gpu_nodes)] * 4
            self._hosts["model"].pop()
        if shape.daemon_cpu:
            self.workloads.append(self._workload("agent", shape.daemon_cpu, 128, 1, kind="DaemonSet"))
            self._hosts["agent"] = [node.name for node in self.nodes]
        self.objects = [*self._autoscaler(), *map(self._node_object, self.nodes), *self._policies()]
        for workload in self.workloads:
            self.objects += self._objects_of(workload)

    def _workload(self, name, cpu, memory, pods, *, kind="Deployment", memory_use=0.7, **more):
        steady = np.ones(len(MINUTES))
        return Workload(
            kind=kind, namespace=f"team-{self.rng.integers(6)}", name=name, cpu=cpu, memory=memory,
            replicas=pods * steady, cores=self.rng.uniform(0.2, 0.5) * pods * cpu / 1000 * steady,
            working_set=memory_use * memory * MIB * steady, **more,
        )  # fmt: skip

    def _one_for_each_node(self):
        shape = self.shape
        if shape.has_gateway:
            return [self._workload("gateway", 250, 512, shape.nodes)]
        return [self._workload("cache", 900, 1536, shape.nodes, memory_use=shape.cache_use)] if shape.cache_use else []

    def _services(self):
        """Return 14 workloads that fill the nodes. Unless the load is steady, the first five have an HPA."""
        shape, rng, found = self.shape, self.rng, []
        room = self._room - sum(np.array([*workload.requests, 1]) for workload in self.workloads)
        weights = rng.uniform(0.5, 1.5, 14) * np.where(np.arange(14) < 5, 2, 1)
        for number, share in enumerate(weights / weights.sum()):
            cpu = int(rng.choice(shape.cpu))
            memory = round(cpu * shape.gib_per_core * rng.uniform(0.85, 1.05))
            pods = max(round(0.95 * share * shape.nodes * (room / [cpu, memory, 1]).min()), 2)
            workload = self._workload(f"app-{number:03d}", cpu, memory, pods, has_budget=rng.random() < 0.7)
            if shape.swing and number < 5:
                self._autoscale(workload, pods)
            found.append(workload)
        return found

    def _autoscale(self, workload, pods):
        """Give a workload an HPA and a peak of load, and record the replicas that follow it."""
        rise = FIRST_MINUTE + self.rng.integers(3, 12)
        peak = np.interp(MINUTES, rise + np.array([0, 8, 12, 20]), [0, 1, 1, 0])
        wanted = (pods - 0.3) * (1 + self.shape.swing * self.rng.uniform(0.6, 1) * peak)
        workload.target, workload.least, workload.has_limit = 60, 2, True
        workload.cores = wanted * 0.6 * workload.cpu / 1000
        wishes = []
        for minute in range(FIRST_MINUTE, FIRST_MINUTE + WINDOW + 1):
            wishes.append(pods if abs(wanted[minute] / pods - 1) <= 0.1 else np.ceil(wanted[minute]))
            workload.replicas[minute] = pods = max(wishes[-5:])

    def _add_node(self, pool="general"):
        name = f"node-{len(self.nodes):04d}"
        self.nodes.append(Node(name=name, pool=pool, zone=typical.ZONES[0], row=self._row, free=self._room.copy()))
        return self.nodes[-1]

    def _pack(self):
        """Spread each workload's pods over the nodes, the largest first, and add a node where one fits nowhere."""
        for _ in range(self.shape.nodes):
            self._add_node()
        for workload in sorted(self.workloads, key=lambda workload: (workload.name.startswith("app"), -workload.cpu)):
            need = np.array([*workload.requests, 1])
            for _ in range(int(workload.replicas[FIRST_MINUTE])):
                fitting = [node for node in self.nodes if (node.free >= need).all()] or [self._add_node()]
                node = min(fitting, key=lambda node: (node.apps[workload.name], -node.free[0]))
                node.free -= need
                node.apps[workload.name] += 1
                self._hosts[workload.name].append(node.name)

    def _node_object(self, node):
        value = node.as_object(has_karpenter=self.shape.autoscaler == "karpenter")
        if self.shape.autoscaler == "none":
            del value["metadata"]["labels"]["eks.amazonaws.com/nodegroup"]
        if node.pool == "spot":
            value["status"]["capacity"][GPU] = value["status"]["allocatable"][GPU] = "4"
        return value

    def _objects_of(self, workload):
        objects = typical.controller(workload, self._hosts[workload.name])
        for spec in (template_in(value)["spec"] for value in objects if template_in(value)):
            container = spec["containers"][0]
            if workload.name == "gateway":
                term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "gateway"}}}
                spec["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
            elif workload.name == "cache":
                container["resources"]["limits"] = {}
            elif workload.name == "model":
                container["resources"]["requests"][GPU] = container["resources"]["limits"][GPU] = "1"
            elif self.shape.has_ties and workload.namespace == "team-0":
                spec |= {"priorityClassName": "high", "priority": 1000}
        return objects

    def _autoscaler(self):
        shape = self.shape
        cores = None if shape.below_limit is None else 8 * (len(self.nodes) + shape.below_limit)
        if shape.autoscaler == "karpenter":
            node_class, pool, _ = typical.karpenter(["4", "8"])
            if not shape.has_many_types:
                one_type = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": [_TYPE]}
                pool["spec"]["template"]["spec"]["requirements"].append(one_type)
            if cores:
                pool["spec"]["limits"] = {"cpu": str(cores)}
            yield from (node_class, pool)
        elif shape.autoscaler == "groups":
            groups = []
            for name, size in Counter(node.group for node in self.nodes).items():
                least = 0 if shape.above_minimum is None else size - shape.above_minimum
                groups.append({"name": name, "health": {"minSize": least, "maxSize": 10 + 3 * size}})
            status = {"status": json.dumps({"nodeGroups": groups})}
            yield made("v1", "ConfigMap", "kube-system", "cluster-autoscaler-status", data=status)
            if cores:
                own = Workload(kind="Deployment", namespace="kube-system", name="cluster-autoscaler", cpu=1, memory=1)
                for value in typical.controller(own, [self.nodes[0].name]):
                    command = ["./cluster-autoscaler", f"--cores-total=0:{cores}"]
                    template_in(value)["spec"]["containers"][0]["command"] = command
                    yield value

    def _policies(self):
        if not self.shape.has_ties:
            return
        yield made("scheduling.k8s.io/v1", "PriorityClass", "", "high", value=1000)
        peaks = Counter()
        for workload in self.workloads:
            peaks[workload.namespace] += workload.cpu * workload.replicas.max()
        for namespace, peak in peaks.items():
            hard = {"requests.cpu": f"{int(peak * self.rng.uniform(1.1, 1.6))}m"}
            yield made("v1", "ResourceQuota", namespace, "team", spec={"hard": hard})


@lru_cache(maxsize=1)
def cluster_of(number):
    """Return a cluster and its history, in which the nodes are those of the start."""
    cluster = VariedCluster(SHAPES[number % len(SHAPES)], number)
    return cluster, history_of(cluster)


def cluster_named(name):
    return cluster_of([shape.name for shape in SHAPES].index(name))
