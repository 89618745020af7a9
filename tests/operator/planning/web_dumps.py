"""A dump with a workload `web` that a test shapes."""

from copy import deepcopy

from support.eks_dump import autoscaler, workload


def with_web(cluster, kind, nodes=(0, 1, 2), annotations=None, hpa=None, used="350m", **pod):
    """Return a copy of the cluster with a workload that has one pod for each entry of `nodes`."""
    cluster, web = deepcopy(cluster), workload(kind, "web", len(nodes), **pod)
    template = web["spec"]["template"]
    template["metadata"]["annotations"] = annotations or {}
    resources = template["spec"]["containers"][0]["resources"]
    resources["limits"] = {"cpu": resources["requests"]["cpu"]}
    if kind == "StatefulSet":
        cluster.add(web)
        pods = [cluster.pod(f"web-{number}", template, web) for number in range(len(nodes))]
    else:
        pods = cluster.running(web)
    for running, node in zip(pods, nodes, strict=True):
        running["spec"]["nodeName"] = cluster.nodes[node]
        running["metadata"]["annotations"] = annotations or {}
    if hpa is not None:
        cluster.add(autoscaler("web", len(nodes), used, kind))["spec"] |= hpa
    return cluster
