"""A small recorded cluster, and what `tune` takes stock of in it."""

from copy import deepcopy

from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_operator.sources.snapshot.redaction import redact
from support.recorded_cluster import START, Life, RecordedCluster, container
from support.tuning import prepared, simulation

MI, GI = 2**20, 2**30
WEB = "Deployment shop/web"


def cluster_of(fields):
    """One pod, Guaranteed unless `fields` has resources, which took 40 s to become ready."""
    cluster, size = RecordedCluster(1800), {"cpu": "1500m", "memory": "6Gi"}
    cluster.node("node-0")
    app = {**container(), "resources": {"requests": size, "limits": size}, **fields}
    cluster.workload("web", [Life(-3600, -3560)], 0.1, containers=[app])
    running = {"running": {"startedAt": timestamp(START - 3600)}}
    cluster.objects[-1]["status"]["containerStatuses"] = [{"name": "app", "state": running}]
    return cluster


def inventory_of(folder, cluster, demand=(), **rules):
    cluster.objects = [redact(deepcopy(each)) for each in cluster.objects]
    cluster.write(folder)
    return prepared(folder, simulation([], list(demand), cluster={"snapshot": "cluster.json"}), **rules).inventory
