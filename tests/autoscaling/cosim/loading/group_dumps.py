"""Dumps of clusters with the Cluster Autoscaler's node groups."""

import json

import yaml

from stowplan_autoscaling.resources import load_simulation
from support.simulations import write

EKS, GKE = "eks.amazonaws.com/nodegroup", "cloud.google.com/gke-nodepool"
UUID = "a2c5f3d1-7b1e-4c55-9d0e-3f6a1b2c4d5e"
MIG = "https://www.googleapis.com/compute/v1/projects/p/zones/{0}/instanceGroups/gke-prod-web-{1}-grp"
AMOUNTS = {"cpu": "4", "memory": "16Gi", "pods": "58"}


def node(name, labels, zone="a", taints=(), annotations=None):
    labels = {**labels, "node.kubernetes.io/instance-type": "m5.xlarge", "topology.kubernetes.io/zone": zone}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "uid": name, "labels": labels, "annotations": annotations or {}},
        "spec": {"taints": list(taints)},
        "status": {"capacity": AMOUNTS, "allocatable": AMOUNTS, "conditions": [{"type": "Ready", "status": "True"}]},
    }


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "uid": name}, "data": data}


def status(groups):
    entries = [{"name": name, "health": {"minSize": low, "maxSize": high}} for name, (low, high) in groups.items()]
    return config_map("cluster-autoscaler-status", status=yaml.safe_dump({"nodeGroups": entries}))


def load(folder, items, **spec):
    (folder / "dump.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    types = [{"name": "m5.xlarge", "capacity": AMOUNTS, "price": "0.2", "spotPrice": "0.1"}]
    spec = {"duration": "30m", "cluster": {"snapshot": "dump.json"}, "instanceTypes": types, **spec}
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "dump"}}
    return load_simulation(write(folder, {**head, "spec": spec}))


def sizes(loaded):
    return {pool.name: (pool.spec.min, pool.spec.max, len(pool.given)) for pool in loaded.pools}
