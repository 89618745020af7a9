"""A dump like that of an EKS cluster with Karpenter, KEDA, Argo Rollouts, a service mesh and a few operators."""

from __future__ import annotations

from copy import deepcopy
from typing import Any

Json = dict[str, Any]

SINCE = "2026-01-04T10:00:00Z"
VERSIONS = {
    "Pod": "v1",
    "Node": "v1",
    "LimitRange": "v1",
    "ResourceQuota": "v1",
    "Job": "batch/v1",
    "CronJob": "batch/v1",
    "HorizontalPodAutoscaler": "autoscaling/v2",
    "PodDisruptionBudget": "policy/v1",
    "Rollout": "argoproj.io/v1alpha1",
    "ScaledObject": "keda.sh/v1alpha1",
    "ScaledJob": "keda.sh/v1alpha1",
    "Cluster": "postgresql.cnpg.io/v1",
    "Prometheus": "monitoring.coreos.com/v1",
}
PROXY = {"name": "istio-proxy", "image": "proxyv2:1", "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}}}


def stored(kind: str, name: str, spec: Json, owner: Json | None = None, namespace: str = "shop", **more: Any) -> Json:
    """An object as an API server returns it."""
    metadata: Json = {"name": name, "namespace": namespace, "uid": f"{kind}-{name}", "creationTimestamp": SINCE}
    if owner is not None:
        of = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
        metadata["ownerReferences"] = [{**of, "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"]}]
    return {"apiVersion": VERSIONS.get(kind, "apps/v1"), "kind": kind, "metadata": metadata, "spec": spec, **more}


def template(name: str, cpu: str = "500m", **spec: Any) -> Json:
    """With the defaults of an API server, and without the values of the environment."""
    container = {
        "name": "app",
        "image": f"example/{name}:1",
        "imagePullPolicy": "IfNotPresent",
        "env": [{"name": "MODE"}],
        "ports": [{"containerPort": 8080, "protocol": "TCP"}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 10, "failureThreshold": 3},
        "resources": {"requests": {"cpu": cpu, "memory": "1Gi"}},
        "terminationMessagePolicy": "File",
    }
    defaults = {
        "dnsPolicy": "ClusterFirst",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "terminationGracePeriodSeconds": 30,
    }
    metadata = {"creationTimestamp": None, "labels": {"app": name}}
    return {"metadata": metadata, "spec": {"containers": [container], **defaults, **spec}}


def workload(kind: str, name: str, replicas: int, owner: Json | None = None, **spec: Any) -> Json:
    found = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template(name, **spec)}
    return stored(kind, name, found, owner)


def autoscaler(name: str, replicas: int, used: str = "", kind: str = "Deployment", metric: Json | None = None) -> Json:
    """An HPA with a target of 70% CPU, whose status shows `used` per pod."""
    target = {"type": "Utilization", "averageUtilization": 70}
    spec = {
        "scaleTargetRef": {"apiVersion": VERSIONS.get(kind, "apps/v1"), "kind": kind, "name": name},
        "minReplicas": 1,
        "maxReplicas": 20,
        "metrics": [metric or {"type": "Resource", "resource": {"name": "cpu", "target": target}}],
    }
    shown = [{"type": "Resource", "resource": {"name": "cpu", "current": {"averageValue": used}}}]
    status = {"currentReplicas": replicas, "currentMetrics": shown if used else [{"type": ""}]}
    return stored("HorizontalPodAutoscaler", name, spec, status=status)


class Dump:
    """Nodes of four cores, to which pods are dealt in turn."""

    def __init__(self, nodes: int) -> None:
        self.items: list[Json] = []
        self.nodes = [f"ip-10-0-0-{number}.ec2.internal" for number in range(nodes)]
        self._pods = 0
        for name in self.nodes:
            labels = {
                "kubernetes.io/hostname": name,
                "kubernetes.io/os": "linux",
                "node.kubernetes.io/instance-type": "m5.xlarge",
                "topology.kubernetes.io/zone": "us-east-1a",
                "karpenter.sh/nodepool": "default",
                "karpenter.sh/capacity-type": "on-demand",
            }
            room = {"cpu": "4", "memory": "16Gi", "pods": "58"}
            ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": SINCE}
            node = stored("Node", name, {}, namespace="")
            node["metadata"]["labels"] = labels
            self.add({**node, "status": {"capacity": room, "allocatable": room, "conditions": [ready]}})

    def add(self, item: Json) -> Json:
        self.items.append(item)
        return item

    def pod(self, name: str, of: Json, owner: Json | None, node: str = "") -> Json:
        self._pods += 1
        spec = {**deepcopy(of["spec"]), "nodeName": node or self.nodes[self._pods % len(self.nodes)], "priority": 0}
        ready = {"type": "Ready", "status": "True", "lastTransitionTime": SINCE, "lastProbeTime": None}
        pod = stored("Pod", name, spec, owner, status={"phase": "Running", "startTime": SINCE, "conditions": [ready]})
        pod["metadata"]["labels"] = dict(of["metadata"]["labels"])
        return self.add(pod)

    def running(self, parent: Json, holder: Json | None = None) -> list[Json]:
        """Adds a Deployment or Rollout with its ReplicaSet; returns the pods."""
        self.add(parent)
        label = "rollouts-pod-template-hash" if parent["kind"] == "Rollout" else "pod-template-hash"
        of = deepcopy((holder or parent)["spec"]["template"])
        of["metadata"]["labels"][label] = "7d9c"
        name, replicas = f"{parent['metadata']['name']}-7d9c", parent["spec"]["replicas"]
        spec = {"replicas": replicas, "selector": {"matchLabels": of["metadata"]["labels"]}, "template": of}
        owner = self.add(stored("ReplicaSet", name, spec, parent))
        return [self.pod(f"{name}-{number}", of, owner) for number in range(replicas)]

    def daemons(self, name: str) -> None:
        owner = self.add(workload("DaemonSet", name, 0, cpu="50m"))
        del owner["spec"]["replicas"]
        for number, node in enumerate(self.nodes):
            self.pod(f"{name}-{number}", owner["spec"]["template"], owner, node)

    def simulation(self, without: tuple[str, ...] = (), duration: str = "20m", **spec: Any) -> Json:
        """With Karpenter, which consolidates at once."""
        kind = {"name": "m5.xlarge", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.192"}
        return {
            "apiVersion": "stowplan.io/v1alpha1",
            "kind": "Simulation",
            "metadata": {"name": "eks"},
            "spec": {
                "duration": duration,
                "cluster": {"objects": [each for each in self.items if each["kind"] not in without]},
                "instanceTypes": [kind],
                "nodePools": [{"name": "default", "instanceTypes": ["m5.xlarge"], "zones": ["us-east-1a"]}],
                "supply": {"karpenter": {}},
                **spec,
            },
        }


def eks() -> Dump:
    """Everything that a real cluster has and a hand-written one has not."""
    dump = Dump(8)
    dump.daemons("aws-node")
    for pod in dump.running(workload("Deployment", "web", 5)):
        pod["spec"]["containers"].append(PROXY)
    dump.add(autoscaler("web", 5, "410m"))
    dump.running(workload("Rollout", "checkout", 3))
    dump.add(autoscaler("checkout", 3, "340m", "Rollout"))
    dump.running(workload("Deployment", "api", 3))
    target = {"type": "AverageValue", "averageValue": "50"}
    dump.add(autoscaler("api", 3, metric={"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": target}}))
    dump.running(workload("Deployment", "blind", 2))
    dump.add(autoscaler("blind", 2))
    dump.add(autoscaler("gone", 0))
    dump.running(workload("Deployment", "mailer", 2))
    trigger = {"type": "datadog", "metadata": {"query": "sum:mail{*}", "queryValue": "7"}}
    scaled = dump.add(stored("ScaledObject", "mailer", {"scaleTargetRef": {"name": "mailer"}, "triggers": [trigger]}))
    dump.add(stored("HorizontalPodAutoscaler", "keda-hpa-mailer", autoscaler("mailer", 2)["spec"], scaled))
    dump.running(workload("Deployment", "spark", 2, schedulerName="volcano"))
    dump.running(workload("Deployment", "llm", 1, resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "a"}]))
    for number in range(2):
        pod = dump.pod(f"db-{number}", template("db"), stored("Cluster", "db", {}))
        pod["metadata"]["finalizers"] = ["cnpg.io/keep"]
    dump.pod("debug", template("debug"), None)
    metrics = dump.add(workload("StatefulSet", "metrics", 1, stored("Prometheus", "metrics", {})))
    dump.pod("metrics-0", metrics["spec"]["template"], metrics)
    once = {"template": template("report", restartPolicy="Never")}
    odd = {"schedule": "0 * * * *", "timeZone": "Mars/Olympus", "jobTemplate": {"spec": once}}
    job = dump.add(stored("Job", "report-1", once, dump.add(stored("CronJob", "report", odd))))
    dump.pod("report-1-a", once["template"], job)["metadata"]["finalizers"] = ["batch.kubernetes.io/job-tracking"]
    dump.add(stored("PodDisruptionBudget", "legacy", {"minAvailable": 1, "selector": {"matchLabels": {"a": "b c"}}}))
    dump.add(stored("Node", "booting", {}, namespace="", status={}))
    dump.add({**stored("Rollout", "kruise", {}), "apiVersion": "rollouts.kruise.io/v1beta1"})
    return dump
