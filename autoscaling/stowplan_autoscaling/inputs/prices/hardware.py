"""An instance type as a cloud describes it, and the labels that Karpenter's providers derive from that."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS, node_classes
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import ACCELERATOR, MACHINE_FAMILY
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_scheduler.names import label_value_errors

Cloud = str
"""The `name` of a record of `ecosystem.clouds`."""

KWOK_PREFIX: Final = "karpenter.kwok.sh/instance-"
TYPE_PREFIXES: Final = (*(kind.type_prefix for kind, _ in node_classes()), MACHINE_FAMILY, KWOK_PREFIX)
"""Labels that start with one of these describe the instance type."""

_PREFIXES: Final = {cloud.name: cloud.karpenter.node_class.type_prefix for cloud in CLOUDS if cloud.karpenter}
_AWS_NAME: Final = re.compile(r"(?P<family>([a-z]+)(?:-\d+tb)?(\d+)([a-z0-9-]*))\.(?P<size>[a-z0-9-]+)")
_GCP_NAME: Final = re.compile(
    r"(([a-z]+)(\d)[a-z]?)-(standard|highmem|highcpu|[a-z]+mem|[a-z]+gpu|custom|micro|small|medium)(-.+)?"
)
_AZURE_NAME: Final = re.compile(r"(?:Standard|Basic)_([A-Z])([A-Z]*)\d+(?:-\d+)?([a-z]*)(?:_.+?)??(?:_v(\d+))?")
_ARCHITECTURES: Final = {"x86_64": "amd64", "x86-64": "amd64", "x64": "amd64", "aarch64": "arm64"}
_GCP_ARM: Final = ("t2a", "c4a", "n4a", "a4x")
_GPU_RESOURCES: Final = {
    "": "nvidia.com/gpu",
    "nvidia": "nvidia.com/gpu",
    "amd": "amd.com/gpu",
    "habana": "habana.ai/gaudi",
}
GPU_RESOURCES: Final = frozenset(_GPU_RESOURCES.values())


@dataclass(frozen=True, slots=True, kw_only=True)
class Hardware:
    """An instance type before a kubelet runs on it. Zero, None and empty values mean "not known".

    `memory`: the advertised size in MiB. `local_storage`: NVMe instance storage in GB. `pods`: the limit that follows
    from its network interfaces. `allocatable`: amounts that the catalog states. `resources`: extended resources other
    than GPUs. `traits`: well-known labels without the provider's prefix, such as hypervisor. Prices are per hour.
    """

    name: str
    cpus: float
    memory: int
    cloud: Cloud = ""
    architecture: str = ""
    gpus: int = 0
    local_storage: int = 0
    pods: int = 0
    allocatable: Mapping[str, str] = field(default_factory=dict)
    resources: Mapping[str, int] = field(default_factory=dict)
    traits: Mapping[str, str] = field(default_factory=dict)
    price: float | None = None
    spot_price: float | None = None

    @property
    def arch(self) -> str:
        """The label kubernetes.io/arch: as stated, or else what the name implies."""
        return self.architecture or ("arm64" if is_arm(self.name) else "amd64")

    @property
    def extended(self) -> dict[str, int]:
        """Extended resources, GPUs included."""
        resource = _GPU_RESOURCES.get(self.traits.get("gpu-manufacturer", ""))
        return {**self.resources, resource: self.gpus} if self.gpus and resource else dict(self.resources)

    def labels(self, prefix: str = "") -> dict[str, str]:
        """The provider's well-known labels. `prefix` replaces the one of the type's own cloud."""
        prefix = prefix or _PREFIXES.get(self.cloud, "")
        if not prefix:
            return {}
        traits = {"cpu": f"{self.cpus:g}", "memory": str(self.memory), **traits_of_name(self.name), **self.traits}
        if self.gpus:
            traits["gpu-count"] = str(self.gpus)
        if self.local_storage:
            traits["local-nvme"] = str(self.local_storage)
        labels = {prefix + key: value for key, value in traits.items()}
        if self.cloud == "gcp" and "family" in traits:
            labels[MACHINE_FAMILY] = traits["family"]
        if self.cloud == "gcp" and traits.get("gpu-name", "").startswith("nvidia-"):
            labels[ACCELERATOR] = traits["gpu-name"]
        return labels


class HardwareList(NamedTuple):
    """What a catalog file holds. `currency`: of its prices; empty if it does not say."""

    types: tuple[Hardware, ...]
    currency: str = ""
    warnings: tuple[str, ...] = ()


def checked(hardware: Hardware) -> Hardware:
    """A type of a catalog, with the cloud that its name implies. Raises FieldError."""
    for error in label_value_errors(hardware.name) if hardware.name else ["must be set"]:
        raise FieldError("name", f"{shown(hardware.name)}: {error}")
    if not 0.001 <= hardware.cpus <= 100_000:
        raise FieldError("cpus", f"{hardware.name}: the number of vCPUs must be above zero and at most 100,000")
    if not 1 <= hardware.memory <= 2**30:
        raise FieldError("memory", f"{hardware.name}: the memory must be from 1 MiB to 1 PiB")
    if not all(0 <= count <= 10**6 for count in (hardware.gpus, hardware.pods, hardware.local_storage)):
        raise FieldError("", f"{hardware.name}: GPUs, pods and GB of local storage must be from 0 to 1,000,000")
    return hardware if hardware.cloud else replace(hardware, cloud=cloud_of(hardware.name))


def architecture_of(names: Iterable[str]) -> str | None:
    """The label kubernetes.io/arch for a catalog's names: empty without any, None for Macs and 32-bit processors."""
    said = [name.lower() for name in names if name]
    found = (_ARCHITECTURES.get(name, name) for name in said if name != "i386" and not name.endswith("_mac"))
    return next(map(label_value, found), None) if said else ""


def gpu_traits(name: str, manufacturer: str = "") -> dict[str, str]:
    """The labels of a GPU model such as "NVIDIA T4 Tensor Core"."""
    name = label_value(name)
    maker = label_value(manufacturer) or next((each for each in _GPU_RESOURCES if each and name.startswith(each)), "")
    name = re.sub(rf"^({maker}-)?(tesla-)?|-tensor-core$", "", name)
    return {key: value for key, value in (("gpu-name", name), ("gpu-manufacturer", maker)) if value}


def cloud_of(name: str) -> Cloud:
    """The cloud that names its instance types like this."""
    if _AWS_NAME.fullmatch(name):
        return "aws"
    if _GCP_NAME.fullmatch(name):
        return "gcp"
    return "azure" if _AZURE_NAME.fullmatch(name) else ""


def eni_pods(interfaces: int, addresses: int) -> int:
    """The pod limit of the Amazon VPC CNI; 0 if either number is not known."""
    return interfaces * (addresses - 1) + 2 if interfaces and addresses else 0


def label_value(text: str) -> str:
    """A vendor's name for something as a label value: "Radeon Pro V520" is radeon-pro-v520."""
    return re.sub(r"[^a-z0-9.]+", "-", text.lower())[:63].strip("-.")


def traits_of_name(name: str) -> dict[str, str]:
    """Return what the name of an instance type says about it, such as its family and generation."""
    if aws := _AWS_NAME.fullmatch(name):
        flex = "true" if "-flex" in aws["family"] else "false"
        return {"category": aws[2], "generation": aws[3], "capability-flex": flex, **aws.groupdict()}
    if gcp := _GCP_NAME.fullmatch(name):
        return {"family": gcp[1], "category": gcp[2], "generation": gcp[3], "shape": gcp[4]}
    if azure := _AZURE_NAME.fullmatch(name):
        version = azure[4] or "1"
        series = f"{azure[1]}{azure[2]}{azure[3]}" + (f"_v{version}" if azure[4] else "")
        return {"name": name, "family": azure[1], "series": series, "version": version}
    return {}


def is_arm(name: str) -> bool:
    """Return whether the name of an instance type implies an Arm processor."""
    if aws := _AWS_NAME.fullmatch(name):
        return aws["family"] == "a1" or aws[4].startswith("g")
    if azure := _AZURE_NAME.fullmatch(name):
        return "p" in azure[3]
    return name.startswith(_GCP_ARM)
