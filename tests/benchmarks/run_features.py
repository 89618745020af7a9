"""What many real clusters have and the plain documents of `run_rate.py` do not. Each changes a spec in place."""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from typing import Any

Spec = dict[str, Any]


def _objects(spec: Spec, kind: str) -> list[dict[str, Any]]:
    return [each for each in spec["workloads"]["objects"] if each["kind"] == kind]


def limits(spec: Spec) -> None:
    """Containers have limits."""
    for each in _objects(spec, "Deployment"):
        each["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "2", "memory": "1Gi"}


def objectives(spec: Spec) -> None:
    """Each service has one of latency, as far as a simulation takes them."""
    spec["slo"] = [
        {"name": each["name"], "demand": each["name"], "latency": "300ms"}
        for each in spec["demand"][:256]
        if "web" in each
    ]


def spread(spec: Spec) -> None:
    """The pods of each service must be even over the zones."""
    rule = {"maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule"}
    for each in _objects(spec, "Deployment"):
        constraint = {**rule, "labelSelector": deepcopy(each["spec"]["selector"])}
        each["spec"]["template"]["spec"]["topologySpreadConstraints"] = [constraint]


def anti_affinity(spec: Spec) -> None:
    """No two pods of a service share a node."""
    for each in _objects(spec, "Deployment"):
        term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": deepcopy(each["spec"]["selector"])}
        rule = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
        each["spec"]["template"]["spec"]["affinity"] = {"podAntiAffinity": rule}


def start_up(spec: Spec) -> None:
    """Applications compute for some twelve seconds before they are ready."""
    for each in spec["demand"]:
        (each.get("web") or each["worker"])["startup"] = {"cpu": "400m"}
    spec["kubelet"] = {"startups": [{"target": dict(each["target"]), "median": "12s"} for each in spec["demand"]]}


def memory_metric(spec: Spec) -> None:
    """Autoscalers look at memory beside cpu."""
    for each in _objects(spec, "HorizontalPodAutoscaler"):
        target = {"type": "Utilization", "averageUtilization": 80}
        each["spec"]["metrics"].append({"type": "Resource", "resource": {"name": "memory", "target": target}})


def _rates(spec: Spec, kind: str) -> None:
    sources = spec.setdefault("metrics", {}).setdefault("sources", [])
    for each, demand in zip(_objects(spec, "HorizontalPodAutoscaler"), spec["demand"][:128], strict=False):
        name = demand["name"]
        sources.append({"type": kind, "name": name, "demand": name, "value": "Rate"})
        target = {"type": "AverageValue", "averageValue": "64"}
        each["spec"]["metrics"].append({"type": kind, kind.lower(): {"metric": {"name": name}, "target": target}})


def pods_metric(spec: Spec) -> None:
    """Autoscalers look at the requests of each pod beside cpu."""
    _rates(spec, "Pods")


def external_metric(spec: Spec) -> None:
    """Autoscalers look at the requests of the load balancer beside cpu."""
    _rates(spec, "External")


def queues(spec: Spec) -> None:
    """Every other service fetches its work from a queue."""
    for each in spec["demand"][::2]:
        web = each.pop("web")
        each["worker"] = {"cpuPerMessage": web["cpuPerRequest"], "concurrency": 8, "memory": web["memory"]}


def drift(spec: Spec) -> None:
    """After five minutes all nodes are to be replaced."""
    for pool in spec["nodePools"]:
        pool["changes"] = [{"at": "5m", "labels": {"example.com/image": "2"}}]


def cluster_autoscaler(spec: Spec) -> None:
    """The other engine, with groups of the cheaper type."""
    spec["supply"] = {"clusterAutoscaler": {}}
    for pool in spec["nodePools"]:
        pool.update(instanceTypes=["c16"], max=2000)
        del pool["disruption"]
        pool.pop("changes", None)


FEATURES: dict[str, Callable[[Spec], None]] = {
    "queues": queues,
    "limits": limits,
    "objectives": objectives,
    "spread": spread,
    "anti-affinity": anti_affinity,
    "start-up": start_up,
    "memory-metric": memory_metric,
    "pods-metric": pods_metric,
    "external-metric": external_metric,
    "drift": drift,
    "cluster-autoscaler": cluster_autoscaler,
}
"""They are applied in this order."""
