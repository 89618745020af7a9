"""Node groups with the labels that EKS, AKS and GKE set, and what `--migrate` writes for them."""

import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.migration import CLASSES_FILE, POOLS_FILE
from stowplan_autoscaling.questions.fitting.migration.candidate import migrated
from stowplan_autoscaling.questions.fitting.output import DATA, Output
from support.drill_clusters import Cluster
from support.faults import labelled

OWN = {"team": "web", "node.kubernetes.io/lifecycle": "normal"}
LABELS = {
    "aws": {
        "eks.amazonaws.com/nodegroup": "Web_1",
        "k8s.io/cloud-provider-aws": "7f",
        "node-role.kubernetes.io/web": "",
    },
    "azure": {
        "agentpool": "web",
        "storageprofile": "managed",
        "storagetier": "Premium_LRS",
        "accelerator": "nvidia",
        "kubernetes.azure.com/agentpool": "web",
        "kubernetes.azure.com/mode": "user",
        "kubernetes.azure.com/role": "agent",
    },
    "gcp": {"cloud.google.com/gke-nodepool": "web", "cloud.google.com/gke-boot-disk": "pd-balanced"},
}


def node_group(cloud, image="Linux", disk="200Gi", nodes=3):
    cluster = labelled(Cluster(nodes), LABELS[cloud] | OWN)
    for node in cluster.items:
        node["status"]["capacity"]["ephemeral-storage"] = disk
        node["status"]["nodeInfo"] = {"osImage": image}
    return cluster


def migrate(folder, cluster, proposed=()):
    """Return the NodePool, its node class and spec.recording."""
    out = Output()
    migrated(cluster.items, load_simulation(cluster.write(folder)), proposed, out)
    return *(yaml.safe_load(out.files.get(f"{DATA}/{name}", "")) for name in (POOLS_FILE, CLASSES_FILE)), out.recording


def without_requests(cluster):
    for value in cluster.items:
        spec = value.get("spec", {})
        for container in spec.get("template", {}).get("spec", spec).get("containers", ()):
            container["resources"]["requests"].pop("memory", None)
    return cluster


def protected(cluster, name):
    """Give do-not-disrupt to the pods of a workload, and to its template."""
    for value in cluster.items:
        metadata = value.get("spec", {}).get("template", value)["metadata"]
        if metadata.get("labels", {}).get("app") == name:
            metadata["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    return cluster
