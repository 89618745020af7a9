"""The Kubernetes release of a snapshot."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from stowplan_scheduler.versions import KubernetesVersion

from .snapshot import Object, dig


def cluster_version(objects: Sequence[Object]) -> KubernetesVersion | None:
    """Return the release of the newest kubelet, which the control plane has at least, or None if no node names one."""
    versions = []
    for node in objects:
        if node["kind"] == "Node":
            with suppress(ValueError):
                versions.append(KubernetesVersion.parse(str(dig(node, "status", "nodeInfo", "kubeletVersion"))))
    return max(versions, default=None)
