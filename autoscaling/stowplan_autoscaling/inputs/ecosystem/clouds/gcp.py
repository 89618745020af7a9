"""Google Cloud and GKE."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE, SECOND

from .records import Cloud, KarpenterProvider, Labels, NodeClassKind, Object, Service, Upgrades

MACHINE_FAMILY: Final = "cloud.google.com/machine-family"
ACCELERATOR: Final = "cloud.google.com/gke-accelerator"
BOOT_DISK: Final = "cloud.google.com/gke-boot-disk"
DEFAULT_DISK: Final = "pd-balanced"
SSD_DISKS: Final = {"standard-rwo": DEFAULT_DISK, "premium-rwo": "pd-ssd"}
"""The types of Persistent Disk on SSDs, by the StorageClass with which GKE makes them."""
GCE_NODE_CLASS: Final = NodeClassKind(
    "GCENodeClass",
    "gcenodeclasses",
    "karpenter.k8s.gcp",
    ("v1alpha1",),
    "karpenter.k8s.gcp/instance-",
    defaults={"gpuDriverVersion": "default"},
)

_SPOT: Final = "cloud.google.com/gke-spot"
_CONFIDENTIAL: Final = "cloud.google.com/gke-confidential-nodes-instance-type"
_ONLY_HYPERDISK: Final = "only Hyperdisk"
_NO_STANDARD_DISK: Final = "no pd-standard disk"
_MOST_HYPERDISKS: Final[Mapping[str, Mapping[float, int]]] = {
    "c4": {2: 7, 4: 15, 24: 31, 48: 63},
    "c4a": {2: 7, 8: 15, 48: 31, math.inf: 63},
    "c4d": {2: 3, 4: 7, 8: 15, 96: 31, 192: 63},
    "c4n": {3: 7, 7: 15, 31: 31, 63: 63},
    "e4": {1: 3, 7: 7, 31: 15, math.inf: 31},
    "z4d": {15: 15, 63: 31, 383: 63},
    **{series: {15: 7, 27: 15, 111: 31, 223: 63} for series in ("m4", "m4n")},
    **{series: {8: 15, math.inf: 31} for series in ("n4", "n4a", "n4d")},
}
"""By series, the disks of a machine with up to so many vCPUs, as the CSI driver reports them."""
_FIXED_DISKS: Final = {
    r"e2-(micro|small|medium)|f1-micro|g1-small|c3-.+-metal": 15,
    r"e4-(micro|small|medium)": 7,
    r"e4-custom-(micro|small|medium)-.+": 3,
    r"(a4x|c4n|z4d)-.+-metal": 31,
    r"a4x-\w+-1g": 63,
    r"x4-.+": 39,
}
"""The driver's figures that do not follow from the vCPUs, by a pattern of the machine type."""


def _new_node_labels(instance_type: str, is_spot: bool) -> dict[str, str]:
    labels = {
        MACHINE_FAMILY: instance_type.partition("-")[0],
        "cloud.google.com/gke-provisioning": "spot" if is_spot else "standard",
    }
    if is_spot:
        labels[_SPOT] = "true"
    return labels


def _family(labels: Labels) -> str:
    return labels.get(MACHINE_FAMILY) or labels.get("node.kubernetes.io/instance-type", "").partition("-")[0]


def disk_class(machine_type: str) -> str:
    """Return which disks a machine type takes, in words that are the same for all series of its class."""
    if re.match("[a-z][4-9]", machine_type):
        return _ONLY_HYPERDISK
    return _NO_STANDARD_DISK if re.match("[a-z]3|g2", machine_type) else "no Hyperdisk Balanced"


def takes_ssd_disks(machine_type: str) -> bool:
    """Return whether a machine type is known to take both of the SSD_DISKS."""
    return re.fullmatch(r"(c2d?|c3d?|e2|g2|m[13]|n1|n2d?|t2[ad])-(?!.*metal).+", machine_type) is not None


def most_disks(machine_type: str) -> int | None:
    """Return how many disks a machine type takes, or None if it is not known to take fewer than the usual 127."""
    for pattern, disks in _FIXED_DISKS.items():
        if re.fullmatch(pattern, machine_type):
            return disks
    found = re.match(r"(\w+)-[a-z]+-(\d+)", machine_type)
    if found is None:
        return None
    return next((disks for cpus, disks in _MOST_HYPERDISKS.get(found[1], {}).items() if int(found[2]) <= cpus), None)


def boot_disk_for(machine_type: str, present: str = "") -> str:
    """Return the `present` type of boot disk if a machine type can boot from it, and otherwise its usual one."""
    if disk_class(machine_type) == _ONLY_HYPERDISK:
        return "hyperdisk-balanced"
    if present == "pd-standard":
        return DEFAULT_DISK if disk_class(machine_type) == _NO_STANDARD_DISK else present
    if present.startswith("hyperdisk"):
        return present if re.match("[a-z]3", machine_type) else DEFAULT_DISK
    return present or DEFAULT_DISK


def _boot_disk(labels: Labels) -> str:
    return labels.get(BOOT_DISK) or boot_disk_for(_family(labels))


def _gce_class(image: str, disk: float, labels: Labels) -> Object:
    family = "Ubuntu2404" if "Ubuntu" in image else "ContainerOptimizedOS"
    # Nodes with the default disk of 100 GiB report 98831908Ki, just under 94.3 GiB.
    size = max(math.ceil(disk * 100 / 94.3), 10) if disk else 100
    spec: Object = {
        "imageSelectorTerms": [{"family": family, "version": "latest"}],
        "disks": [{"boot": True, "category": _boot_disk(labels), "sizeGiB": size}],
    }
    if labels.get(_CONFIDENTIAL) in {"SEV", "SEV_SNP", "TDX"}:
        spec["confidentialInstanceType"] = labels[_CONFIDENTIAL]
    if (driver := labels.get("cloud.google.com/gke-gpu-driver-version")) in {"latest", "disabled"}:
        spec["gpuDriverVersion"] = driver
    return spec


def _general_purpose(nodes: Sequence[Labels]) -> list[Object]:
    """Allow the nodes' own machine series and others that take their boot disk, but no shared cores."""
    families = set(filter(None, map(_family, nodes)))
    if _CONFIDENTIAL not in nodes[0] or not families:
        is_hyperdisk = _boot_disk(nodes[0]).startswith("hyperdisk")
        families.update(("c4", "c4a", "n4") if is_hyperdisk else ("e2", "n2", "n2d", "t2a", "t2d"))
    return [
        {"key": "karpenter.k8s.gcp/instance-family", "operator": "In", "values": sorted(families)},
        {"key": "karpenter.k8s.gcp/instance-shape", "operator": "NotIn", "values": ["medium", "micro", "small"]},
    ]


def _lacks(instance_type: str, resources: Collection[str]) -> str:
    """Name what version 0.5.0 cannot launch. It knows only the predefined machine types, with their built-in GPUs."""
    if "google.com/tpu" in resources:
        return "TPUs"
    if "nvidia.com/gpu" in resources and instance_type.startswith(("n1-", "custom-")):
        return "attached GPUs"
    return "a custom machine type" if "custom-" in instance_type else ""


GKE: Final = Service(
    name="GKE",
    group_label="cloud.google.com/gke-nodepool",
    other_labels=(_SPOT, "karpenter.k8s.gcp/gcenodeclass"),
    upgrades=Upgrades(
        sequence="GKE launches a surge node before each drain, one zone at a time",
        is_by_zone=True,
        waits_for_spot=False,
        drain_limit=60 * MINUTE,
        evicts_by_force=True,
    ),
    spot_shutdown=15 * SECOND,
    autoscaler_flags={"skip-nodes-with-local-storage": "false"},
    has_group_per_zone=True,
    sets_pod_limit=True,
    new_node_labels=_new_node_labels,
    arm_taint=("kubernetes.io/arch", "arm64"),
    add_on_namespaces=re.compile(r"kube-system|(gke|gmp)-.+"),
)
GCP: Final = Cloud(
    name="gcp",
    title="Google Cloud",
    id_prefix="gce:",
    label_domains=("cloud.google.com", "gke.io", "k8s.gcp"),
    service=GKE,
    spot_labels=((_SPOT, "true"), ("cloud.google.com/gke-preemptible", "true")),
    spot_notice=30,
    notice_taint="cloud.google.com/impending-node-termination",
    karpenter=KarpenterProvider(
        node_class=GCE_NODE_CLASS,
        class_spec=_gce_class,
        general_purpose=_general_purpose,
        lacks=_lacks,
        sandboxes={("sandbox.gke.io/runtime", "gvisor"): "GKE Sandbox"},
        pod_limit_path=("kubeletConfiguration", "maxPods"),
        local_disks=re.compile(r"z\d.*|.*lssd"),
    ),
)
