"""Microsoft Azure and AKS."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE

from .records import Cloud, KarpenterProvider, Labels, NodeClassKind, Object, Service, Upgrades

AKS_NODE_CLASS: Final = NodeClassKind(
    "AKSNodeClass",
    "aksnodeclasses",
    "karpenter.azure.com",
    ("v1beta1", "v1alpha2"),
    "karpenter.azure.com/sku-",
    defaults={
        "imageFamily": "Ubuntu",
        "osDiskSizeGB": 128,
        "gpu": {"mode": "Driver"},
        "kubelet": {
            "containerLogMaxFiles": 5,
            "containerLogMaxSize": "50Mi",
            "cpuCFSQuota": True,
            "cpuCFSQuotaPeriod": "100ms",
            "cpuManagerPolicy": "none",
            "topologyManagerPolicy": "none",
        },
    },
    updated_in_place=("tags",),
    completed_only=("gpu", "kubelet"),
)

STANDARD_CLASSES: Final = ("default", "managed", "managed-csi")
"""These StorageClasses of AKS make Standard SSDs, which every size takes."""

_SPOT: Final = ("kubernetes.azure.com/scalesetpriority", "spot")
_FEWER_DISKS: Final = {
    "B12ms": 16,
    "E20s_v6": 48,
    "E20ds_v6": 48,
    "E20s_v7": 48,
    "E20ds_v7": 48,
    "NC24ads_A100_v4": 8,
    "NC48ads_A100_v4": 16,
    "NC40ads_H100_v5": 8,
    "NV6ads_A10_v5": 4,
    "NV12ads_A10_v5": 8,
    "NV18ads_A10_v5": 16,
}


def lacks_premium_storage(size: str) -> bool:
    """Return whether a size takes no Premium SSD. In these families, its name then lacks the letter s."""
    return re.fullmatch(r"Standard_[ADEF]\d+[a-rt-z]*(_v\d)?", size) is not None


def most_disks(size: str) -> int | None:
    """Return how many data disks a size takes, or None for a name that is not one of Azure's sizes."""
    if found := re.fullmatch(r"Standard_DS?(1?)([1-5])_v2", size):
        # These sizes are numbered in turn. Each has twice the vCPUs of the last, D11 has two, and a vCPU takes four.
        return min((8 if found[1] else 4) << (int(found[2]) - 1), 64)
    found = re.match(r"Standard_[A-Z]+(\d+)", size)
    if found is None:
        return None
    cpus = int(found[1])
    if re.fullmatch(r"Standard_[DE][\d-]+([b-z]*_v6|[a-z]*_v7)", size):
        usual = min(max(3 * cpus, 8), 64)
    else:
        usual = min(2 * cpus, 32)
    return _FEWER_DISKS.get(size.removeprefix("Standard_"), usual)


def _new_node_labels(_instance_type: str, is_spot: bool) -> dict[str, str]:
    return dict([_SPOT]) if is_spot else {}


def _aks_class(image: str, disk: float, labels: Labels) -> Object:
    system = labels.get("kubernetes.azure.com/os-sku") or image
    spec: Object = {"imageFamily": "AzureLinux" if re.search("Azure ?Linux|Mariner", system) else "Ubuntu"}
    if labels.get("kubernetes.azure.com/fips_enabled") == "true":
        spec["fipsMode"] = "FIPS"
    if labels.get("kubernetes.azure.com/artifactstreaming-enabled") == "true":
        spec["artifactStreaming"] = {"enabled": True}
    if disk:
        # Ubuntu nodes with a disk of 128 GB report 129886128Ki, just under 124 GiB.
        spec["osDiskSizeGB"] = min(max(math.ceil(disk * 128 / 124), 30), 2048)
    return spec


def _general_purpose(_nodes: Sequence[Labels]) -> list[Object]:
    return [{"key": "karpenter.azure.com/sku-family", "operator": "In", "values": ["D", "E", "F"]}]


AKS: Final = Service(
    name="AKS",
    group_label="kubernetes.azure.com/agentpool",
    upgrades=Upgrades(drains_spot=False, drain_limit=30 * MINUTE),
    autoscaler_flags={"skip-nodes-with-local-storage": "false", "expander": "random"},
    sets_pod_limit=True,
    new_node_labels=_new_node_labels,
    spot_taint=_SPOT,
    system_label=("kubernetes.azure.com/mode", "system"),
    add_on_namespaces=re.compile(r"(kube|gatekeeper|calico|app-routing)-system|tigera-operator|aks-.+"),
)
AZURE: Final = Cloud(
    name="azure",
    title="Azure",
    id_prefix="azure:",
    label_domains=("azure.com",),
    service=AKS,
    other_group_labels=("agentpool",),
    spot_labels=(_SPOT,),
    spot_notice=30,
    karpenter=KarpenterProvider(
        node_class=AKS_NODE_CLASS,
        class_spec=_aks_class,
        pod_limit_path=("maxPods",),
        general_purpose=_general_purpose,
        sandboxes={
            ("kubernetes.azure.com/kata-vm-isolation", "true"): "pod sandboxing",
            ("kubernetes.azure.com/kata-mshv-vm-isolation", "true"): "pod sandboxing",
        },
        local_disks=re.compile(r"Standard_L\d.*"),
        restricted=re.compile(
            r"agentpool|storageprofile|storagetier|accelerator"
            r"|(?!kubernetes\.azure\.com/(mode|scalesetpriority|priority|fips_enabled|os-sku|cluster|sku-cpu|sku-memory"
            r"|ebpf-dataplane|ebpf-host-routing|network-policy|hostedvm)$)[^/]*kubernetes\.azure\.com/.*"
        ),
        class_comment="# A class with fipsMode needs node auto-provisioning. Self-hosted Karpenter lacks its images.\n",
    ),
)
