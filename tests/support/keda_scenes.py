"""KEDA's objects, and Simulations that have them."""

from __future__ import annotations

from typing import Any

from autoscaling.cosim.engine.scenes import scene


def keda(kind, trigger, **spec):
    metadata = {"name": "web", "namespace": "shop"}
    own = {"scaleTargetRef": {"name": "web"}} if kind == "ScaledObject" else {}
    spec = {**own, "triggers": [{"name": "queue", **trigger}], **spec}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def queued(*objects, rate, kind="Deployment", worker=None, **spec):
    target = {"kind": kind, "namespace": "shop", "name": "web"}
    demand = {"name": "work", "target": target, "series": rate, "worker": {"waitPerMessage": "1s", **(worker or {})}}
    source = {"name": "queue", "type": "External", "demand": "work", "value": "QueueLength"}
    return scene(*objects, demand=[demand], metrics={"sources": [source]}, cpu="64", **spec)


def scaled_object(name: str = "web", query: str = "rps") -> dict[str, Any]:
    """Its trigger has no name: the metric is called s0-prometheus."""
    trigger = {"type": "prometheus", "metadata": {"serverAddress": "prometheus", "query": query, "threshold": "25"}}
    return {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"scaleTargetRef": {"name": name}, "minReplicaCount": 1, "triggers": [trigger]},
    }
