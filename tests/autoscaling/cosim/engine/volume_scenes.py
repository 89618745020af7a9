"""Storage objects and workloads with claims, as manifests."""

from __future__ import annotations

from autoscaling.cosim.engine.scenes import deployment, node

ZONE = "topology.kubernetes.io/zone"
EBS = "ebs.csi.aws.com"
EBS_ZONE = "topology.ebs.csi.aws.com/zone"
STEADY = {"provision": "1500ms", "attach": "10s", "detach": "20s", "sigma": 0}
"""spec.volumes without randomness, and with times that are easy to tell apart."""


def zonal_node(name, zone, **labels):
    return node(name, {ZONE: zone, "kubernetes.io/hostname": name, **labels})


def claim_spec(class_name="disk", mode="ReadWriteOnce", size="1Gi", **more):
    spec = {"accessModes": [mode], "resources": {"requests": {"storage": size}}, **more}
    return spec if class_name is None else {**spec, "storageClassName": class_name}


def claim(name="data", *args, **more):
    metadata = {"name": name, "namespace": "shop"}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata,
        "spec": claim_spec(*args, **more),
    }


def storage_class(name="disk", provisioner=EBS, mode="WaitForFirstConsumer", *, default=False, **more):
    annotations = {"storageclass.kubernetes.io/is-default-class": "true"} if default else {}
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name, "annotations": annotations},
        "provisioner": provisioner,
        "volumeBindingMode": mode,
        **more,
    }


def volume(name, where, class_name="disk", size="1Gi", **source):
    """`where`: the labels of the nodes that reach it."""
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": size},
        "storageClassName": class_name,
        **(source or {"csi": {"driver": EBS, "volumeHandle": name}}),
    }
    if where:
        expressions = [{"key": key, "operator": "In", "values": [value]} for key, value in where.items()]
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": expressions}]}}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}


def csi_node(name, count):
    spec = {"drivers": [{"name": EBS, "nodeID": name, "allocatable": {"count": count}}]}
    return {"apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": {"name": name}, "spec": spec}


def small(name="web", replicas=1):
    return deployment(name, replicas, resources={"requests": {"cpu": "100m"}})


def mounting(workload, name="data"):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    workload["spec"]["template"]["spec"]["volumes"] = volumes
    return workload


def stateful_set(replicas=1, class_name="disk", **more):
    found = small("db", replicas)
    templates = [{"metadata": {"name": "data"}, "spec": claim_spec(class_name)}]
    found["spec"].update(serviceName="db", podManagementPolicy="Parallel", volumeClaimTemplates=templates, **more)
    return {**found, "kind": "StatefulSet"}
