"""Services that launch nodes of their own choice for Pending pods, and the labels that show them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from .clouds.gcp import GKE


class Provisioner(NamedTuple):
    """A service whose nodes have `label`, with a value that begins with `prefix`."""

    name: str
    label: str
    prefix: str = ""


PROVISIONERS: Final = (
    Provisioner("GKE's node auto-provisioning", GKE.group_label, "nap-"),
    Provisioner("CAST AI", "provisioner.cast.ai/managed-by"),
    Provisioner("Spot Ocean", "spotinst.io/node-lifecycle"),
)


def provisioner_of(labels: Mapping[str, str]) -> str:
    """Return the name of the service that launched a node, or "" if none of them did."""
    for name, label, prefix in PROVISIONERS:
        if label in labels and labels[label].startswith(prefix):
            return name
    return ""
