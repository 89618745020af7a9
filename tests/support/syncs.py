"""Manifests that refer to each other, and commits of them, for the tests of what a sync takes away."""

import json
from copy import deepcopy

from support.eks_dump import stored, workload


def manifest(kind, name, version="v1", namespace="shop", annotations=None, **body):
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    if annotations:
        metadata["annotations"] = annotations
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **body}


def in_git(live):
    """Return an object of a cluster as its team has written it."""
    metadata = {key: live["metadata"][key] for key in ("name", "namespace") if live["metadata"].get(key)}
    return deepcopy({key: part for key, part in live.items() if key != "status"} | {"metadata": metadata})


def reading(kind="Deployment", replicas=2, volume=None, **container):
    """Return a workload `web` that mounts a volume, and whose container has further fields."""
    web = in_git(workload(kind, "web", replicas))
    pod = web["spec"]["template"]["spec"]
    pod["containers"][0] |= container
    if volume is not None:
        pod["volumes"] = [{"name": "files", **volume}]
        pod["containers"][0].setdefault("volumeMounts", [{"name": "files", "mountPath": "/files"}])
    return web


def bound_claim(name, policy="Delete", **metadata):
    """Return a claim of the cluster and its volume."""
    size = {"storage": "1Gi"}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "volumeName": f"pv-{name}"}
    claim = stored("PersistentVolumeClaim", name, spec, status={"phase": "Bound"}) | {"apiVersion": "v1"}
    claim["metadata"] |= metadata
    of_volume = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": size,
        "persistentVolumeReclaimPolicy": policy,
        "claimRef": {"namespace": "shop", "name": name},
        "csi": {"driver": "ebs.csi.aws.com", "volumeHandle": name},
    }
    volume = stored("PersistentVolume", f"pv-{name}", of_volume, namespace="", status={"phase": "Bound"})
    return [claim, volume | {"apiVersion": "v1"}]


def webhooks(service="guard", groups=("",), resources=("pods",), **more):
    rule = {"apiGroups": list(groups), "apiVersions": ["*"], "operations": ["CREATE"], "resources": list(resources)}
    webhook = {
        "name": "guard.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "clientConfig": {"service": {"namespace": "shop", "name": service}},
        "rules": [rule],
        **more,
    }
    return manifest(
        "ValidatingWebhookConfiguration", "guard", "admissionregistration.k8s.io/v1", "", webhooks=[webhook]
    )


def commit(folder, old, new):
    """Write both sides of a commit, and return the options of `plan` for it."""
    for name, objects in (("old.json", old), ("new.json", new)):
        (folder / name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return "--base", folder / "old.json", "-f", folder / "new.json"
