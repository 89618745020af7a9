"""Makes up a typical cluster with a long tail of small workloads, and a week of its load.

At scale 1 it has 200 workloads of 1-3 replicas (15 of them StatefulSets), 10 larger fixed ones, 40 with a CPU HPA,
20 CronJobs and 7 DaemonSets: about 1,500 pods on 60 nodes in three zones, in an on-demand and a tainted spot pool.
The same seed and scale give the same cluster and the same week, whatever the window.
"""

from __future__ import annotations

import csv
import gzip
import math
import os
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from stowplan_autoscaling.questions.fitting.output import timestamp

Object = dict[str, Any]

AWS_CATALOG = "prices/aws_us_east_1.csv.gz"
MIDNIGHT = 1_767_571_200  # Monday, 2026-01-05
LONG_AGO = MIDNIGHT - 5 * 86_400
MINUTES = np.arange(8 * 1440)
MIB = 2**20
ZONES = ("us-east-1a", "us-east-1b", "us-east-1c")
ZONE, HOST, POOL = "topology.kubernetes.io/zone", "kubernetes.io/hostname", "karpenter.sh/nodepool"
TIER = "example.com/tier"
POOLS = {"general": "on-demand", "spot": "spot"}
NODE_TYPES = ("c6a.2xlarge", "m6a.2xlarge")
SIDECAR = (50, 64)
"""Millicores and MiB."""
DAEMONS = {"aws-node": (50, 64), "kube-proxy": (100, 64), "ebs-csi-node": (30, 120), "node-exporter": (20, 48),
           "fluent-bit": (50, 128), "otel-agent": (100, 192), "pod-identity": (10, 32)}  # fmt: skip
SCHEDULES = ("*/5 * * * *", "*/10 * * * *", "*/15 * * * *", "*/30 * * * *", "7 * * * *", "23 * * * *", "0 * * * *",
             "0 */6 * * *", "30 2 * * *", "0 4 * * *")  # fmt: skip


@dataclass(kw_only=True)
class Workload:
    """`cpu`, `memory`: requests of the main container in millicores and MiB. Arrays have a value for each minute."""

    kind: str
    namespace: str
    name: str
    cpu: int
    memory: int
    pool: str = "general"
    has_sidecar: bool = False
    has_limit: bool = False
    is_spread: bool = False
    has_budget: bool = False
    target: int | None = None
    least: int = 1
    cores: np.ndarray = field(default_factory=lambda: np.zeros(0))
    replicas: np.ndarray = field(default_factory=lambda: np.zeros(0))
    working_set: np.ndarray = field(default_factory=lambda: np.zeros(0))

    @property
    def containers(self) -> dict[str, tuple[float, np.ndarray]]:
        """By container: its share of the CPU, and its working set."""
        if not self.has_sidecar:
            return {"app": (1.0, self.working_set)}
        return {"app": (0.9, self.working_set), "proxy": (0.1, np.full(len(MINUTES), 40.0 * MIB))}

    @property
    def requests(self) -> np.ndarray:
        """Millicores and MiB of a pod."""
        return np.array([self.cpu, self.memory]) + np.array(SIDECAR) * self.has_sidecar


# ---- loads -----------------------------------------------------------------------------------------------------------


def noise(rng: np.random.Generator, sigma: float) -> np.ndarray:
    """Factors around 1: half from minute to minute, half in swells of a quarter of an hour."""
    swell = np.interp(MINUTES, MINUTES[::15], rng.normal(0, sigma, len(MINUTES[::15])))
    return np.exp(swell + rng.normal(0, sigma, len(MINUTES)))


def wave(rng: np.random.Generator, low: float) -> np.ndarray:
    """Between `low` and 1, with its peak in the afternoon."""
    return low + (1 - low) * (1 + np.cos((MINUTES - rng.normal(15 * 60, 75)) * 2 * np.pi / 1440)) / 2


def working_set(rng: np.random.Generator, request: int) -> np.ndarray:
    return request * MIB * np.minimum(rng.uniform(0.3, 0.7) * wave(rng, 0.9) * noise(rng, 0.01), 0.9)


def workloads(rng: np.random.Generator, scale: float) -> list[Workload]:
    counts = {"svc": 185, "db": 15, "fixed": 10, "web": 40}
    found = []
    for sort, count in counts.items():
        for number in range(max(round(count * scale), 1)):
            is_small = sort == "svc"
            each = Workload(
                kind="StatefulSet" if sort == "db" else "Deployment",
                namespace=f"team-{rng.integers(max(round(20 * scale), 1)):02d}",
                name=f"{sort}-{number:03d}",
                cpu=int(rng.choice((50, 100, 100, 200, 250, 500) if is_small else (250, 250, 500, 500, 1000))),
                memory=int(rng.choice((128, 256, 256, 512, 1024) if is_small else (512, 512, 1024, 2048))),
                pool="spot" if sort == "web" and rng.random() < 0.4 else "general",
                has_sidecar=rng.random() < 0.4,
                has_limit=rng.random() < 0.5,
                is_spread=rng.random() < (0.25 if is_small else 0.6),
            )
            if sort == "web":
                each.cpu = int(rng.choice((250, 250, 500, 500, 500, 750)))
                each.target, each.least = int(rng.choice((50, 60, 70, 70))), int(rng.choice((2, 3)))
                per_pod = each.requests[0] / 1000 * each.target / 100
                peak = float(np.clip(rng.lognormal(math.log(15), 0.75), 4, 90))
                each.cores = peak * per_pod * wave(rng, rng.uniform(0.25, 0.5)) * noise(rng, 0.04)
                lately = np.max([np.roll(each.cores, back) for back in range(5)], axis=0)
                each.replicas = np.maximum(np.ceil(lately / per_pod / 1.05), each.least)
            else:
                pods = int(rng.integers(4, 11) if sort == "fixed" else rng.choice((1, 2, 2, 3, 3)))
                used = min(rng.lognormal(math.log(0.15), 0.8), 0.8) * pods * each.cpu / 1000
                bursts = np.where(rng.random(len(MINUTES)) < 0.003, 3.0, 1.0)
                each.cores = used * wave(rng, rng.uniform(0.5, 1)) * noise(rng, 0.1) * bursts
                each.replicas = np.full(len(MINUTES), pods)
            each.has_budget = each.replicas.min() > 1 and rng.random() < (0.3 if is_small else 0.8)
            each.working_set = working_set(rng, each.memory)
            found.append(each)
    return found


def daemon_sets(rng: np.random.Generator) -> list[Workload]:
    """Their `cores` are those of one pod."""
    return [
        Workload(kind="DaemonSet", namespace="kube-system", name=name, cpu=cpu, memory=memory,
                 cores=0.3 * cpu / 1000 * noise(rng, 0.1), working_set=working_set(rng, memory))
        for name, (cpu, memory) in DAEMONS.items()
    ]  # fmt: skip


# ---- objects ---------------------------------------------------------------------------------------------------------


def made(
    version: str, kind: str, namespace: str, name: str, owner: Object | None = None, labels: Any = None, **body: Any
) -> Object:
    meta: Object = {"name": name, "uid": f"{kind}-{namespace}-{name}", "creationTimestamp": timestamp(LONG_AGO)}
    meta |= {"namespace": namespace} if namespace else {}
    meta |= {"labels": labels} if labels else {}
    if owner is not None:
        named = {"name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": True}
        meta["ownerReferences"] = [{"apiVersion": owner["apiVersion"], "kind": owner["kind"], **named}]
    return {"apiVersion": version, "kind": kind, "metadata": meta, **body}


def container(name: str, image: str, cpu: int, memory: int, *, has_limit: bool = False) -> Object:
    limits = {"memory": f"{memory}Mi", **({"cpu": f"{2 * cpu}m"} if has_limit else {})}
    return {
        "name": name,
        "image": image,
        "resources": {"requests": {"cpu": f"{cpu}m", "memory": f"{memory}Mi"}, "limits": limits},
    }


def pod_spec(each: Workload) -> Object:
    main = container("app", f"{each.name}:1", each.cpu, each.memory, has_limit=each.has_limit)
    spec: Object = {"containers": [main, container("proxy", "proxy:1", *SIDECAR)][: 1 + each.has_sidecar]}
    if each.kind == "DaemonSet":
        return spec | {
            "tolerations": [{"operator": "Exists"}],
            "priorityClassName": "system-node-critical",
            "priority": 2_000_001_000,
        }
    main["readinessProbe"] = {"httpGet": {"path": "/ready", "port": 8080}, "periodSeconds": 10}
    if each.pool == "spot":
        spec |= {"nodeSelector": {TIER: "spot"}, "tolerations": [{"key": "spot", "operator": "Exists"}]}
    if each.is_spread:
        own = {"labelSelector": {"matchLabels": {"app": each.name}}}
        when = "DoNotSchedule" if int(each.name[-3:]) % 2 else "ScheduleAnyway"
        spec["topologySpreadConstraints"] = [{"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": when, **own}]
        term = {"weight": 100, "podAffinityTerm": {"topologyKey": HOST, **own}}
        spec["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    return spec


def controller(each: Workload, hosts: list[str]) -> list[Object]:
    """The workload, what belongs to it, and a pod on each of `hosts`."""
    labels, namespace = {"app": each.name}, each.namespace
    spec: Object = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod_spec(each)},
    }
    if each.kind != "DaemonSet":
        spec["replicas"] = len(hosts)
    found = [made("apps/v1", each.kind, namespace, each.name, spec=spec)]
    if each.kind == "Deployment":
        labels = labels | {"pod-template-hash": "abc"}
        own = {"selector": {"matchLabels": labels}, "template": {**spec["template"], "metadata": {"labels": labels}}}
        found.append(made("apps/v1", "ReplicaSet", namespace, f"{each.name}-abc", found[0], labels, spec=spec | own))
    owner = found[-1]
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(LONG_AGO + 20)}
    status = {"phase": "Running", "startTime": timestamp(LONG_AGO), "conditions": [ready]}
    for number, host in enumerate(hosts):
        name = f"{owner['metadata']['name']}-{number}"
        found.append(
            made("v1", "Pod", namespace, name, owner, labels, spec=pod_spec(each) | {"nodeName": host}, status=status)
        )
    if each.has_budget:
        budget = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": each.name}}}
        found.append(made("policy/v1", "PodDisruptionBudget", namespace, each.name, spec=budget))
    return found + ([hpa(each, each.target)] if each.target else [])


def hpa(each: Workload, target: int) -> Object:
    cpu = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": target}}
    spec = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": each.name},
        "minReplicas": each.least,
        "maxReplicas": 2 * int(each.replicas.max()),
        "metrics": [{"type": "Resource", "resource": cpu}],
    }
    return made("autoscaling/v2", "HorizontalPodAutoscaler", each.namespace, each.name, spec=spec)


def cron_job(number: int) -> Object:
    pod = {"restartPolicy": "Never", "containers": [container("job", f"cron-{number}:1", 250 * (1 + number % 3), 512)]}
    job = {"spec": {"template": {"metadata": {"labels": {"app": f"cron-{number:03d}"}}, "spec": pod}}}
    spec = {"schedule": SCHEDULES[number % len(SCHEDULES)], "concurrencyPolicy": "Forbid", "jobTemplate": job}
    return made("batch/v1", "CronJob", "batch", f"cron-{number:03d}", spec=spec)


def node_pool(name: str, consolidate_after: str, cores: list[str]) -> Object:
    requirements = [
        {"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]},
        {"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]},
        {"key": "karpenter.sh/capacity-type", "operator": "In", "values": [POOLS[name]]},
        {"key": "karpenter.k8s.aws/instance-category", "operator": "In", "values": ["c", "m", "r"]},
        {"key": "karpenter.k8s.aws/instance-generation", "operator": "Gt", "values": ["2"]},
        {"key": "karpenter.k8s.aws/instance-cpu", "operator": "In", "values": cores},
    ]
    node_class = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    template = {"requirements": requirements, "nodeClassRef": node_class, "taints": taints(name)}
    disruption = {
        "consolidationPolicy": "WhenEmptyOrUnderutilized",
        "consolidateAfter": consolidate_after,
        "budgets": [{"nodes": "10%"}],
    }
    spec = {"template": {"metadata": {"labels": {TIER: name}}, "spec": template}, "disruption": disruption}
    return made("karpenter.sh/v1", "NodePool", "", name, spec=spec)


def taints(pool: str) -> list[Object]:
    return [{"key": "spot", "effect": "NoSchedule"}] if pool == "spot" else []


# ---- nodes -----------------------------------------------------------------------------------------------------------


@dataclass(kw_only=True)
class Node:
    name: str
    pool: str
    zone: str
    row: dict[str, str]
    free: np.ndarray
    apps: Counter[str] = field(default_factory=Counter)

    @property
    def group(self) -> str:
        """Its node group under the Cluster Autoscaler."""
        return f"{self.pool}-{self.row['family']}-{self.zone[-2:]}"

    def as_object(self, *, has_karpenter: bool) -> Object:
        """The Node."""
        row = self.row
        labels = {HOST: self.name, ZONE: self.zone, TIER: self.pool, "topology.kubernetes.io/region": "us-east-1"}
        labels |= {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
        labels["node.kubernetes.io/instance-type"] = row["name"]
        if has_karpenter:
            labels |= {POOL: self.pool, "karpenter.sh/capacity-type": POOLS[self.pool]}
            labels |= {"karpenter.sh/initialized": "true", "karpenter.sh/registered": "true"}
            traits = {"cpu": row["vcpus"]} | {key: row[key] for key in ("category", "family", "generation", "size")}
            labels |= {f"karpenter.k8s.aws/instance-{key}": value for key, value in traits.items()}
        else:
            labels["eks.amazonaws.com/nodegroup"] = self.group
            labels["eks.amazonaws.com/capacityType"] = POOLS[self.pool].upper().replace("-", "_")
        status = {
            "capacity": {
                "cpu": row["vcpus"],
                "memory": f"{int(int(row['memory_mib']) * 0.925)}Mi",
                "pods": row["allocatable_pods"],
            },
            "allocatable": {key: row[f"allocatable_{key}"] for key in ("cpu", "memory", "pods")},
            "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": timestamp(LONG_AGO + 25)}],
        }
        return made("v1", "Node", "", self.name, labels=labels, spec={"taints": taints(self.pool)}, status=status)


def packed(all_workloads: list[Workload], minute: int, catalog: bytes) -> tuple[list[Node], dict[str, list[str]]]:
    """First fit, largest pods first, zones in turn: about as Karpenter leaves it. Also each workload's hosts."""
    rows = [row for row in csv.DictReader(catalog.decode().splitlines()) if row["name"] in NODE_TYPES]
    nodes: list[Node] = []
    hosts: dict[str, list[str]] = defaultdict(list)
    for turn, each in enumerate(sorted(all_workloads, key=lambda each: -each.cpu)):
        need = np.array([*each.requests, 1])
        for number in range(int(each.replicas[minute])):
            zone = ZONES[(turn + number) % 3]
            fitting = [
                node for node in nodes if (node.pool, node.zone) == (each.pool, zone) and (node.free >= need).all()
            ]
            if not fitting:
                row = rows[len(nodes) % len(rows)]
                room = [
                    int(row["allocatable_cpu"][:-1]),
                    int(row["allocatable_memory"][:-2]),
                    int(row["allocatable_pods"]),
                ]
                free = np.array(room) - [*np.sum(list(DAEMONS.values()), axis=0), len(DAEMONS)]
                nodes.append(Node(name=f"node-{len(nodes):04d}", pool=each.pool, zone=zone, row=row, free=free))
                fitting = nodes[-1:]
            node = min(fitting, key=lambda node: node.apps[each.name])
            node.free -= need
            node.apps[each.name] += 1
            hosts[each.name].append(node.name)
    return nodes, hosts


# ---- the whole -------------------------------------------------------------------------------------------------------


def aws_catalog() -> bytes | None:
    """Return the AWS catalog from the folder that STOWPLAN_DATA names, or None if it is not there."""
    path = Path(os.environ.get("STOWPLAN_DATA", ""), AWS_CATALOG)
    return gzip.decompress(path.read_bytes()) if "STOWPLAN_DATA" in os.environ and path.exists() else None


def made_up_catalog() -> bytes:
    """Return twelve instance types at linear prices, for those who do not have the AWS catalog."""
    allocatable = "allocatable_cpu,allocatable_memory,allocatable_pods"
    lines = [f"name,category,family,generation,size,arch,vcpus,memory_mib,{allocatable},on_demand_usd_per_hour"]
    for category, gib in (("c", 2), ("m", 4), ("r", 8)):
        for size, cores in (("large", 2), ("xlarge", 4), ("2xlarge", 8), ("4xlarge", 16)):
            lines.append(
                f"{category}6a.{size},{category},{category}6a,6,{size},amd64,{cores},{1024 * gib * cores},"
                f"{1000 * cores - 90}m,{880 * gib * cores}Mi,{8 * cores - 6},{cores * (0.032 + 0.004 * gib):.3f}"
            )
    return "\n".join(lines).encode()


def karpenter(cores: list[str]) -> list[Object]:
    node_class = {"amiSelectorTerms": [{"alias": "al2023@latest"}]}
    pools = [node_pool(name, "1m", cores) for name in POOLS]
    return [made("karpenter.k8s.aws/v1", "EC2NodeClass", "", "default", spec=node_class), *pools]


def cluster_autoscaler_status(nodes: list[Node]) -> Object:
    """The status ConfigMap, with a node group for each pool, instance type and zone."""
    sizes = Counter(node.group for node in nodes)
    groups = "".join(
        f"- {{name: {name}, health: {{minSize: 0, maxSize: {10 + 3 * size}}}}}\n"
        for name, size in sorted(sizes.items())
    )
    return made(
        "v1", "ConfigMap", "kube-system", "cluster-autoscaler-status", data={"status": f"nodeGroups:\n{groups}"}
    )


class TypicalCluster:
    """The snapshot at the start of a window, and the loads in it. `change` raises the target of ten HPAs."""

    def __init__(
        self, *, scale: float = 1, from_hour: float = 0, hours: float = 24, seed: int = 1, cores: str = "8,16",
        autoscaler: str = "karpenter", catalog: bytes | None = None,
    ) -> None:  # fmt: skip
        self.rng = np.random.default_rng(seed)
        self.catalog = catalog or made_up_catalog()
        self.start = MIDNIGHT + round(from_hour * 3600)
        self.end = self.start + round(hours * 3600)
        services, daemons = workloads(self.rng, scale), daemon_sets(self.rng)
        self.workloads = services + daemons
        self.cron_jobs = [cron_job(number) for number in range(max(round(20 * scale), 1))]
        self.nodes, hosts = packed(services, (self.start - MIDNIGHT) // 60, self.catalog)
        hosts |= {each.name: [node.name for node in self.nodes] for each in daemons}
        has_karpenter = autoscaler == "karpenter"
        self.objects = [
            *(karpenter(cores.split(",")) if has_karpenter else [cluster_autoscaler_status(self.nodes)]),
            *(node.as_object(has_karpenter=has_karpenter) for node in self.nodes),
            *(value for each in self.workloads for value in controller(each, hosts[each.name])),
            *self.cron_jobs,
        ]
        self.change = [hpa(each, each.target + 10) for each in services if each.target][:10]
        for each in self.change:
            each["metadata"] = {key: each["metadata"][key] for key in ("namespace", "name")}
