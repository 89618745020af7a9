"""Small clusters on which one scheduler configuration moves the pods, by arithmetic and not by chance."""

from support.drill_clusters import ZONE, Cluster
from support.eks_dump import template

GPU = "nvidia.com/gpu"


def configuration(**profile):
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return {**head, "profiles": [{"schedulerName": "default-scheduler", **profile}]}


def with_args(plugin, **args):
    return configuration(pluginConfig=[{"name": plugin, "args": args}])


def default_spread():
    """Zone a has four empty nodes, and the one node each of b and c is half full. Six replicas favor zone a."""
    cluster = Cluster(6).deployment("gateway", 6, cpu="100m")
    for node, zone in zip(cluster.of("Node"), "aaaabc", strict=True):
        node["metadata"]["labels"][ZONE] = zone
        if zone != "a":
            store = cluster.pod(f"store-{zone}", template("store", "2"), None, node["metadata"]["name"])
            store["spec"]["containers"][0]["resources"]["requests"]["memory"] = "8Gi"
    constraint = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"}
    return cluster, with_args("PodTopologySpread", defaultingType="List", defaultConstraints=[constraint])


def packed_gpus():
    """Seven pods of one GPU run on four nodes of four GPUs, and would fit on two."""
    cluster = Cluster(4)
    for node in cluster.of("Node"):
        node["status"]["allocatable"][GPU] = "4"
    for number in range(7):
        cluster.deployment(f"model-{number}", 1, cpu="250m")
    for item in cluster.items[4:]:
        for amounts in item["spec"].get("template", item)["spec"]["containers"][0]["resources"].values():
            amounts[GPU] = "1"
    resources = [{"name": "cpu", "weight": 1}, {"name": "memory", "weight": 1}, {"name": GPU, "weight": 5}]
    return cluster, with_args("NodeResourcesFit", scoringStrategy={"type": "MostAllocated", "resources": resources})


def no_image_locality():
    """Two of four nodes hold the large images of twelve pods, and so attract all of them."""
    cluster = Cluster(4)
    names = [f"app-{number}" for number in range(12)]
    for name in names:
        cluster.deployment(name, 1, cpu="400m")
    for node in cluster.of("Node")[:2]:
        node["status"]["images"] = [{"names": [f"example/{name}:1"], "sizeBytes": 1_800_000_000} for name in names]
    for number, pod in enumerate(cluster.of("Pod")):
        pod["spec"]["nodeName"] = cluster.nodes[number % 2]
    return cluster, configuration(plugins={"score": {"disabled": [{"name": "ImageLocality"}]}})
