"""Cluster API's own controllers and webhooks on a real control plane, with kwok nodes as instances.

Only the infrastructure provider is ours: `Fleet.provision` does what Cluster API's contract asks of one.
"""

from __future__ import annotations

import json
from base64 import b64encode
from typing import Final

import yaml

from integration.cluster_api import API_VERSION, DEPLOYMENT_NAME, FLEET
from integration.control_plane import HOST, ControlPlane, free_ports
from integration.kube_api import Manifest, sure
from integration.kubectl import Kubectl
from integration.operator_bench import until
from integration.pool_bench import PoolBench
from live.peers import Certificate, Peers

CLUSTER: Final = "own"
_GROUP: Final = "infrastructure.cluster.x-k8s.io"
_PROVIDER: Final = f"{_GROUP}/v1beta2"
_CLUSTER_NAME: Final = {"cluster.x-k8s.io/cluster-name": CLUSTER}


def _head(api_version: str, kind: str, name: str, **meta) -> Manifest:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"namespace": FLEET, "name": name, **meta}}


def _reference(kind: str, name: str) -> Manifest:
    return {"apiGroup": _GROUP, "kind": kind, "name": name}


class Fleet:
    """The Cluster and its MachineDeployments. `broken`: the MachineDeployments whose instances never become nodes."""

    def __init__(self, bench: PoolBench, plane: ControlPlane, peers: Peers, serving: Certificate) -> None:
        """Run Cluster API on `plane`, for the nodes of `bench`."""
        self.plane, self.kubectl = plane, Kubectl(plane)
        self._api, self._workload_api = plane.api, bench.api
        self.broken: set[str] = set()
        for kind in ("KwokControlPlane", "KwokMachine", "KwokMachineTemplate"):
            self._define(kind)
        (port,) = free_ports(1)
        files = peers.start_cluster_api(port, serving)
        for configuration in yaml.safe_load_all((files / "webhook/manifests.yaml").read_text(encoding="utf-8")):
            for hook in configuration["webhooks"]:
                url = f"https://{HOST}:{port}{hook['clientConfig']['service']['path']}"
                hook["clientConfig"] = {"url": url, "caBundle": serving.bundle}
            self.kubectl("create", "--filename", "-", stdin=json.dumps(configuration))
        self._create_cluster(bench)

    def close(self) -> None:
        self._api.close()

    def _define(self, kind: str) -> None:
        plural = f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        version = {"name": "v1beta2", "served": True, "storage": True, "schema": schema}
        meta = {"name": f"{plural}.{_GROUP}", "labels": {API_VERSION: "v1beta2"}}
        spec = {"group": _GROUP, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        head = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": meta}
        sure(self._api.create({**head, "spec": {**spec, "versions": [version]}}))
        until(lambda: self._api.request("GET", f"/apis/{_PROVIDER}/{plural}").is_success, f"{kind} is served")

    def _create_cluster(self, bench: PoolBench) -> None:
        """Its control plane is managed, as on EKS, so it needs no control plane Machines."""
        create, plane = self._api.create, bench.plane
        sure(create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": FLEET}}))
        kubeconfig = json.loads(plane.kubeconfig.read_text(encoding="utf-8"))
        authority = b64encode(plane.certificate.read_bytes()).decode()
        kubeconfig["clusters"][0]["cluster"] = {
            "server": f"https://{HOST}:{plane.port}",
            "certificate-authority-data": authority,
        }
        secret = _head("v1", "Secret", f"{CLUSTER}-kubeconfig", labels=_CLUSTER_NAME)
        sure(create({**secret, "stringData": {"value": json.dumps(kubeconfig)}}))
        status = {"initialization": {"controlPlaneInitialized": True}, "externalManagedControlPlane": True}
        sure(create({**_head(_PROVIDER, "KwokControlPlane", CLUSTER), "spec": {}, "status": status}))
        spec = {
            "controlPlaneRef": _reference("KwokControlPlane", CLUSTER),
            "controlPlaneEndpoint": {"host": HOST, "port": plane.port},
        }
        sure(create({**_head(API_VERSION, "Cluster", CLUSTER), "spec": spec}))
        sure(create({**_head(_PROVIDER, "KwokControlPlane", "neighbour"), "spec": {}}))
        spec = {"controlPlaneRef": _reference("KwokControlPlane", "neighbour")}
        sure(create({**_head(API_VERSION, "Cluster", "neighbour"), "spec": spec}))
        for name in ("first", "second"):
            sure(create({**_head(_PROVIDER, "KwokMachineTemplate", name), "spec": {"template": {"spec": {}}}}))

    def apply(self, name: str, replicas: int | None = 0, annotations=None, cluster: str = CLUSTER) -> None:
        """A MachineDeployment whose nodes have 4 cores and the label team=NAME. It deletes its newest Machine first."""
        machine = {
            "clusterName": cluster,
            "bootstrap": {"dataSecretName": "none"},
            "infrastructureRef": _reference("KwokMachineTemplate", "first"),
        }
        spec = {
            "clusterName": cluster,
            "deletion": {"order": "Newest"},
            "selector": {},
            "template": {"spec": machine},
        }
        if replicas is not None:
            spec["replicas"] = replicas
        manifest = {**_head(API_VERSION, "MachineDeployment", name, annotations=annotations or {}), "spec": spec}
        self.kubectl("apply", "--filename", "-", stdin=json.dumps(manifest))

    def roll_out(self, name: str) -> None:
        """Give it another template, so that Cluster API replaces its Machines."""
        change = {"spec": {"template": {"spec": {"infrastructureRef": {"name": "second"}}}}}
        sure(self._api.patch(_head(API_VERSION, "MachineDeployment", name), change))

    def replicas(self, name: str) -> int:
        return sure(self._api.read(_head(API_VERSION, "MachineDeployment", name)))["spec"]["replicas"]

    def machines(self, name: str) -> list[Manifest]:
        found = self._api.all(API_VERSION, "Machine", FLEET)
        return [each for each in found if each["metadata"]["labels"][DEPLOYMENT_NAME] == name]

    def live_machines(self, *names: str) -> set[str]:
        """Return the names of these MachineDeployments' Machines that are not being deleted."""
        found = [machine["metadata"] for name in names for machine in self.machines(name)]
        return {meta["name"] for meta in found if "deletionTimestamp" not in meta}

    def provision(self) -> None:
        """Start an instance for each new KwokMachine."""
        for instance in self._api.all(_PROVIDER, "KwokMachine", FLEET):
            name, team = instance["metadata"]["name"], instance["metadata"]["labels"][DEPLOYMENT_NAME]
            if "status" in instance or team in self.broken:
                continue
            spec, amounts = {"providerID": f"kwok://{name}"}, {"cpu": "4", "memory": "16Gi", "pods": "110"}
            self._api.patch(instance, {"spec": spec, "status": {"initialization": {"provisioned": True}}})
            meta = {"name": name, "labels": {"team": team}, "annotations": {"kwok.x-k8s.io/node": "fake"}}
            # A kubelet that Cluster API bootstraps registers with this taint.
            taints = [{"key": "node.cluster.x-k8s.io/uninitialized", "effect": "NoSchedule"}]
            node = {"apiVersion": "v1", "kind": "Node", "metadata": meta, "spec": {**spec, "taints": taints}}
            sure(self._workload_api.create({**node, "status": {"capacity": amounts, "allocatable": amounts}}))
