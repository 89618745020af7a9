"""Add a running workload of any kind to a small dump."""

from copy import deepcopy

from support.drill_clusters import ZONE, Cluster
from support.eks_dump import autoscaler, stored, template, workload
from support.priced_clusters import grouped

NAME = "orders"
CLUSTERS = {
    "fixed": lambda: Cluster(2),
    "karpenter": lambda: Cluster(2, karpenter=["on-demand"]),
    "node-group": lambda: grouped([("work", 2, 1, 4)]),
}


def _replicated(cluster, replicas, kind="Deployment", **pod):
    top = workload(kind, NAME, replicas, **pod)
    if kind == "Rollout":
        top["spec"]["strategy"] = {"canary": {}}
    cluster.running(top)
    return top


def _with_hpa(cluster, replicas):
    cluster.add(autoscaler(NAME, replicas, "300m"))
    return _replicated(cluster, replicas)


def _with_keda(cluster, replicas):
    trigger = {"type": "rabbitmq", "metadata": {"queueName": NAME, "mode": "QueueLength", "value": "20"}}
    scaled = cluster.add(stored("ScaledObject", NAME, {"scaleTargetRef": {"name": NAME}, "triggers": [trigger]}))
    cluster.add(stored("HorizontalPodAutoscaler", f"keda-hpa-{NAME}", autoscaler(NAME, replicas)["spec"], scaled))
    return _replicated(cluster, replicas)


def _disk(cluster, claim, node):
    """Add a bound claim in the zone of a node, and return the volumes of a pod that mounts it."""
    zone = {"key": ZONE, "operator": "In", "values": [node["metadata"]["labels"][ZONE]]}
    volume = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "claimRef": {"namespace": "shop", "name": claim},
        "csi": {"driver": "ebs.csi.aws.com", "volumeHandle": claim},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}},
    }
    bound = {"apiVersion": "v1", "status": {"phase": "Bound"}}
    cluster.add(stored("PersistentVolume", claim, volume, namespace="") | deepcopy(bound))
    cluster.add(stored("PersistentVolumeClaim", claim, _claim() | {"volumeName": claim}) | bound)
    return [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]


def _claim():
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}


def _with_disk(cluster, replicas):
    top = _replicated(cluster, 1, volumes=_disk(cluster, "data", cluster.of("Node")[0]))
    cluster.of("Pod")[-1]["spec"]["nodeName"] = cluster.nodes[0]
    return top


def _stateful_set(cluster, replicas, owner=None):
    top = cluster.add(workload("StatefulSet", NAME, replicas, owner))
    top["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": _claim()}]
    for number in range(replicas):
        node = cluster.of("Node")[number % 2]
        pod = cluster.pod(f"{NAME}-{number}", top["spec"]["template"], top, node["metadata"]["name"])
        pod["spec"]["volumes"] = _disk(cluster, f"data-{NAME}-{number}", node)
    return top


def _replica_set(cluster, replicas):
    top = cluster.add(workload("ReplicaSet", NAME, replicas))
    for number in range(replicas):
        cluster.pod(f"{NAME}-{number}", top["spec"]["template"], top)
    return top


def _daemon_set(cluster, replicas):
    cluster.daemons(NAME)
    return cluster.of("DaemonSet")[-1]


def _job(cluster, replicas, owner=None):
    spec = {"parallelism": replicas, "completions": 6, "template": template(NAME, restartPolicy="Never")}
    top = cluster.add(stored("Job", NAME, spec, owner, status={"active": replicas}))
    for number in range(replicas):
        cluster.pod(f"{NAME}-{number}", spec["template"], top)
    return top


def _cron_job(cluster, replicas):
    top = cluster.add(stored("CronJob", NAME, {"schedule": "0 * * * *"}))
    top["spec"]["jobTemplate"] = {"spec": deepcopy(_job(cluster, replicas, top)["spec"])}
    return top


KINDS = {
    "StatefulSet": _stateful_set,
    "Deployment": _replicated,
    "with an HPA": _with_hpa,
    "with KEDA": _with_keda,
    "with a disk": _with_disk,
    "of an operator": lambda cluster, replicas: _stateful_set(cluster, replicas, stored("Prometheus", NAME, {})),
    "Rollout": lambda cluster, replicas: _replicated(cluster, replicas, "Rollout"),
    "ReplicaSet": _replica_set,
    "DaemonSet": _daemon_set,
    "Job": _job,
    "CronJob": _cron_job,
    "Pod": lambda cluster, replicas: cluster.pod(NAME, template(NAME), None),
}
"""Each function adds the workload `orders` with its pods, and returns the object that a team edits."""
