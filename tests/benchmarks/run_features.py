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
    """Each service has one of latency."""
    spec["slo"] = [{"name": each["name"], "demand": each["name"], "latency": "300ms"} for each in spec["demand"]]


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
        each["web"]["startup"] = {"cpu": "400m"}
    spec["kubelet"] = {"startups": [{"target": dict(each["target"]), "median": "12s"} for each in spec["demand"]]}


def memory_metric(spec: Spec) -> None:
    """Autoscalers look at memory beside cpu."""
    for each in _objects(spec, "HorizontalPodAutoscaler"):
        target = {"type": "Utilization", "averageUtilization": 80}
        each["spec"]["metrics"].append({"type": "Resource", "resource": {"name": "memory", "target": target}})


def cluster_autoscaler(spec: Spec) -> None:
    """The other engine, with groups of the cheaper type."""
    spec["supply"] = {"clusterAutoscaler": {}}
    for pool in spec["nodePools"]:
        pool.update(instanceTypes=["c16"], max=2000)
        del pool["disruption"]


FEATURES: dict[str, Callable[[Spec], None]] = {
    "limits": limits,
    "objectives": objectives,
    "spread": spread,
    "anti-affinity": anti_affinity,
    "start-up": start_up,
    "memory-metric": memory_metric,
    "cluster-autoscaler": cluster_autoscaler,
}
