"""Warn of the features that the labels of nodes show, and that no run models."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import entries
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import is_karpenter
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import AUTO_MODE

_GPU_SHARES: Final = ("nvidia.com/gpu.replicas", "cloud.google.com/gke-max-shared-clients-per-gpu")
_AKS_KARPENTER: Final = "karpenter.azure.com/sku-name"


def unmodelled_features(objects: Sequence[Manifest]) -> Iterator[str]:
    """Yield a warning for shared GPUs, and one for a Karpenter that the provider runs."""
    nodes = [labels_of_node(node) for node in objects if node.kind == "Node"]
    if any(labels.get(key, "1") not in {"0", "1"} for labels in nodes for key in _GPU_SHARES):
        yield "pods share GPUs, and the run does not model that they slow each other down"
    if any(AUTO_MODE in labels.items() or _AKS_KARPENTER in labels for labels in nodes):
        specs = (workload.pod_spec for workload in objects if workload.kind == "Deployment")
        if not any(is_karpenter(container) for spec in specs for container in entries(spec, "containers")):
            yield "the provider runs Karpenter and hides its settings, so the defaults are assumed"
