"""Clouds of which only the nodes' IDs are known, the unknown cloud, and tools that work on any cloud."""

from __future__ import annotations

from typing import Final

from .records import Cloud, Labels, Service

OTHERS: Final = (
    Cloud(name="openstack", title="OpenStack", id_prefix="openstack:"),
    Cloud(name="digitalocean", title="DigitalOcean", id_prefix="digitalocean:"),
    Cloud(name="hcloud", title="Hetzner Cloud", id_prefix="hcloud:"),
    Cloud(name="linode", title="Linode", id_prefix="linode:"),
    Cloud(name="oci", title="Oracle Cloud", id_prefix="ocid1."),
)
UNKNOWN: Final = Cloud(name="", title="an unknown cloud")
UNMANAGED: Final = Service()

OPENSHIFT_NODE: Final = "node.openshift.io/os_id"
"""OpenShift upgrades a node with this label in place, without a surge node."""
KOPS_GROUP: Final = "kops.k8s.io/instancegroup"
USUAL_SPOT_LABELS: Final = (("node.kubernetes.io/lifecycle", "spot"), ("node-lifecycle", "spot"))
"""Users give these to the spot nodes of groups that they manage themselves."""
VIRTUAL_KUBELET: Final = ("type", "virtual-kubelet")
VIRTUAL_NODE_ROLE: Final = "node-role.kubernetes.io/virtual-node"
"""The virtual nodes of Oracle Cloud have this label."""


def is_guard_pod(namespace: str, name: str, labels: Labels) -> bool:
    """Return whether a pod is one that an operator of OpenShift keeps on each control plane node, without owning it."""
    return namespace.startswith("openshift-") and "-guard-" in name and labels.get("app") == "guard"
