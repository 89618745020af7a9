"""Name what a snapshot shows to be billed, and the price of an instance type does not include."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless, service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import AUTO_MODE
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import NodeGap, new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

_LICENSED: Final = re.compile(r"Windows|Red Hat Enterprise Linux|SUSE Linux Enterprise")
"""The OS images that are paid for."""
_OPENSHIFT_IMAGE: Final = "Red Hat Enterprise Linux CoreOS"
"""This image has no licence of its own: it comes with OpenShift."""
_LOAD_BALANCER: Final = {"service.kubernetes.io/load-balancer-cleanup", "service.k8s.aws/resources"}
"""A Service with a load balancer has one of these finalizers. Snapshots do not keep its type."""


def surcharges_of(node: Manifest) -> list[str]:
    """Return what a real node costs beyond its instance type. Any other object has no surcharge."""
    if node.kind != "Node" or not node.dumped or is_serverless(labels := labels_of_node(node)):
        return []
    charges, image = [], str(at(node.value, "status", "nodeInfo").get("osImage"))
    if labels.get("kubernetes.io/os") == "windows":
        charges.append("the Windows licence")
    elif image.startswith(_OPENSHIFT_IMAGE):
        charges.append("the OpenShift subscription")
    elif system := _LICENSED.search(image):
        charges.append(f"the {system[0]} licence")
    if AUTO_MODE in labels.items():
        charges.append("the fee of EKS Auto Mode")
    return charges


def cost_gaps(objects: Sequence[Manifest], priced: Collection[str]) -> Iterator[Gap]:
    """Yield a gap for each part of the bill for compute that a run leaves out. `priced` are the nodes with a price."""
    nodes = [node for node in objects if node.kind == "Node" and node.dumped]
    charged: defaultdict[str, list[str]] = defaultdict(list)
    for node in nodes:
        for charge in surcharges_of(node):
            charged[charge].append(node.name)
    for charge, names in sorted(charged.items()):
        count = f"{len(names):,} of {len(nodes):,} nodes"
        gap = new_gap("cost-incomplete", f"the cost leaves out {charge} for {count}, unless your prices include it")
        yield NodeGap(**dict(gap), nodes=tuple(names))
    if virtual := [node for node in nodes if node.name not in priced and is_serverless(labels_of_node(node))]:
        owners, names = Owners(objects), [node.name for node in virtual]
        users = {owners.top(user) for user in objects if any(_is_meant_for(user, node) for node in virtual)}
        workloads = sorted(name for name in users if owners.objects[name].kind != "DaemonSet")
        yield new_gap(
            "cost-incomplete",
            f"the cost leaves out the pods on virtual nodes ({some_of(names, 2)}), which are billed one by one",
            remedy="compare their replicas and requests",
            workloads=workloads,
            bears_on="Nodes" if workloads else "Nothing",
        )


def _is_meant_for(manifest: Manifest, node: Manifest) -> bool:
    """Return whether a pod runs on a node, or a template may use it and names each of its taints."""
    spec = manifest.pod_spec
    if not spec or spec.get("nodeName"):
        return spec.get("nodeName") == node.name
    taints = {taint.get("key") for taint in entries(at(node.value, "spec"), "taints")}
    tolerated = {toleration.get("key") for toleration in entries(spec, "tolerations")}
    return taints <= tolerated and at(spec, "nodeSelector").items() <= labels_of_node(node).items()


def other_charges(objects: Sequence[Manifest]) -> list[str]:
    """Return the things other than nodes that a real cluster has, and that a cloud bills for."""
    charges = set()
    for manifest in objects:
        if not manifest.dumped:
            continue
        if manifest.kind == "Node" and (service := service_of(labels_of_node(manifest)).name):
            charges.add(f"the {service} control plane")
        elif manifest.kind in {"PersistentVolume", "PersistentVolumeClaim"}:
            charges.add("volumes")
        elif not _LOAD_BALANCER.isdisjoint(at(manifest.value, "metadata").get("finalizers") or ()):
            charges.add("load balancers")
    return sorted(charges, reverse=True)
