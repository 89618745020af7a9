"""Reads instance types from the JSON of the clouds' command lines and of ec2instances.info.

aws ec2 describe-instance-types | gcloud compute machine-types list --format=json | az vm list-skus | instances.json
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec
from msgspec import Struct, field

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown

from .hardware import Hardware, HardwareList, architecture_of, checked, eni_pods, gpu_traits, label_value

_USUAL_REGIONS: Final = ("us-east-1", "us-central1", "us-east")
_Part = dict[str, Any]


class _Device(Struct, rename="pascal"):
    name: str = ""
    manufacturer: str = ""
    count: int = 0
    memory_info: dict[str, int] = {}
    core_info: dict[str, int] = {}


class _Card(Struct, rename="pascal"):
    maximum_network_interfaces: int = 0
    baseline_bandwidth_in_gbps: float = 0


class _Network(Struct, rename="pascal"):
    maximum_network_interfaces: int = 0
    default_network_card_index: int = 0
    network_cards: list[_Card] = []
    ipv4_addresses_per_interface: int = 0
    encryption_in_transit_supported: bool | None = None


class _Processor(Struct, rename="pascal"):
    supported_architectures: list[str] = []
    manufacturer: str = ""
    sustained_clock_speed_in_ghz: float = 0


class _Gpus(Struct, rename="pascal"):
    gpus: list[_Device] = []
    neuron_devices: list[_Device] = []


class _Disks(Struct, rename="pascal"):
    total: int = field(name="TotalSizeInGB", default=0)
    nvme_support: str = ""


class _Cpus(Struct):
    count: int = field(name="DefaultVCpus")


class _Memory(Struct):
    size: int = field(name="SizeInMiB")


class _Aws(Struct, rename="pascal"):
    instance_type: str
    v_cpu_info: _Cpus
    memory_info: _Memory
    processor_info: _Processor = field(default_factory=_Processor)
    network_info: _Network = field(default_factory=_Network)
    gpu_info: _Gpus = field(default_factory=_Gpus)
    neuron_info: _Gpus = field(default_factory=_Gpus)
    instance_storage_info: _Disks = field(default_factory=_Disks)
    hypervisor: str = ""


class _Accelerator(Struct, rename="camel"):
    guest_accelerator_type: str = ""
    guest_accelerator_count: int = 0


class _Gcp(Struct, rename="camel"):
    name: str
    guest_cpus: int
    memory_mb: int
    architecture: str = ""
    accelerators: list[_Accelerator] = []


class _Capability(Struct):
    name: str
    value: str


class _Azure(Struct, rename="camel"):
    name: str
    resource_type: str = "virtualMachines"
    capabilities: list[_Capability] | None = None
    restrictions: list[_Part] | None = None


class _Vpc(Struct):
    max_enis: int = 0
    ips_per_eni: int = 0


class _Storage(Struct):
    devices: int | None = None
    size: float | None = None
    size_unit: str = "GB"
    nvme_ssd: bool | None = None


class _Vantage(Struct):
    instance_type: str
    memory: float
    cpus: float | str = field(name="vCPU", default=0)
    vcpu: float = 0
    pretty_name_azure: str = ""
    arch: list[str] | None = None
    physical_processor: str | None = None
    gpus: float | str | None = field(name="GPU", default=0)
    gpu_model: str | None = field(name="GPU_model", default=None)
    vpc: _Vpc | None = None
    storage: _Storage | None = None
    pricing: dict[str, _Part] = {}


def read_json_catalog(entries: Sequence[Any], source: str, region: str = "") -> HardwareList | None:
    """The types of a list; None if it has none of these formats. Raises InputError with the item and the field.

    `region`: whose prices are taken where the file has several. A type that is listed per zone or region counts once.
    """
    first = entries[0] if entries and isinstance(entries[0], dict) else {}
    notes: tuple[str, ...] = ()
    read: Callable[[Any], Hardware | None]
    if "InstanceType" in first:
        read = _aws
    elif "guestCpus" in first:
        read = _gcp
    elif "capabilities" in first or "resourceType" in first:
        read = _azure
    elif "instance_type" in first:
        chosen, notes = _region(entries, source, region)
        read = lambda entry: _vantage(entry, chosen)  # noqa: E731
    else:
        return None
    found: dict[str, Hardware] = {}
    for number, entry in enumerate(entries, start=1):
        try:
            each = read(entry)
            if each is not None:
                found.setdefault(each.name, checked(each))
        except msgspec.ValidationError as error:
            message, _, path = str(error).partition(" - at `$")
            raise InputError(f"{source}: item {number}", "", path.removesuffix("`").lstrip("."), message) from None
        except FieldError as error:
            raise InputError.of(f"{source}: item {number}", "", error) from None
    if not found:
        raise InputError(source, "", "", "lists no instance type that can be a node")
    return HardwareList(tuple(found.values()), "USD", notes)


def _aws(entry: Any) -> Hardware | None:
    each = msgspec.convert(entry, _Aws)
    network, processor, disks = each.network_info, each.processor_info, each.instance_storage_info
    architecture = architecture_of(processor.supported_architectures)
    if architecture is None:
        return None
    cards = dict(enumerate(network.network_cards))
    card = cards.get(network.default_network_card_index, _Card(network.maximum_network_interfaces))
    encrypts = network.encryption_in_transit_supported
    traits = {
        "cpu-manufacturer": label_value(processor.manufacturer),
        "cpu-sustained-clock-speed-mhz": f"{processor.sustained_clock_speed_in_ghz * 1000:.0f}".lstrip("0"),
        "network-bandwidth": f"{sum(one.baseline_bandwidth_in_gbps for one in cards.values()) * 1000:.0f}".lstrip("0"),
        "encryption-in-transit-supported": "" if encrypts is None else str(encrypts).lower(),
    }
    for gpu in each.gpu_info.gpus[:1]:
        traits |= gpu_traits(gpu.name, gpu.manufacturer)
        traits["gpu-memory"] = str(gpu.memory_info.get("SizeInMiB", ""))
    resources = {}
    for chip in each.neuron_info.neuron_devices[:1]:
        traits |= {"accelerator-name": label_value(chip.name), "accelerator-manufacturer": "aws"}
        traits["accelerator-count"] = str(chip.count)
        resources["aws.amazon.com/neuron"] = chip.count
        resources["aws.amazon.com/neuroncore"] = chip.count * chip.core_info.get("Count", 0)
    return Hardware(
        name=each.instance_type,
        cpus=each.v_cpu_info.count,
        memory=each.memory_info.size,
        architecture=architecture,
        gpus=sum(gpu.count for gpu in each.gpu_info.gpus),
        local_storage=0 if disks.nvme_support == "unsupported" else disks.total,
        pods=eni_pods(card.maximum_network_interfaces, network.ipv4_addresses_per_interface),
        resources=resources,
        traits={**{key: value for key, value in traits.items() if value}, "hypervisor": label_value(each.hypervisor)},
    )


def _gcp(entry: Any) -> Hardware:
    each = msgspec.convert(entry, _Gcp)
    gpus = [one for one in each.accelerators if one.guest_accelerator_type.startswith("nvidia")]
    return Hardware(
        name=each.name,
        cpus=each.guest_cpus,
        memory=each.memory_mb,
        cloud="gcp",
        architecture=architecture_of([each.architecture]) or "",
        gpus=sum(one.guest_accelerator_count for one in gpus),
        traits=gpu_traits(gpus[0].guest_accelerator_type) if gpus else {},
    )


def _azure(entry: Any) -> Hardware | None:
    each = msgspec.convert(entry, _Azure)
    if each.resource_type != "virtualMachines" or any(one.get("type") == "Location" for one in each.restrictions or ()):
        return None
    said = {one.name: one.value for one in each.capabilities or ()}
    gpus = int(_number(said.get("GPUs"), "GPUs"))
    return Hardware(
        name=each.name,
        cpus=_number(said.get("vCPUsAvailable") or said.get("vCPUs"), "vCPUs"),
        memory=round(_number(said.get("MemoryGB"), "MemoryGB") * 1024),
        cloud="azure",
        architecture=architecture_of([said.get("CpuArchitectureType", "")]) or "",
        gpus=gpus,
        traits={"gpu-manufacturer": "nvidia"} if gpus else {},
    )


def _vantage(entry: Any, region: str) -> Hardware | None:
    each = msgspec.convert(entry, _Vantage)
    architecture = architecture_of(each.arch or ())
    is_azure = bool(each.vcpu)
    if architecture is None or each.cpus == "N/A" or (is_azure and not each.pretty_name_azure):
        return None
    prices = each.pricing.get(region, {}).get("linux")
    prices = prices if isinstance(prices, Mapping) else {}
    spot = prices.get("spot_avg") or prices.get("spot") or prices.get("spot_min")
    count = re.match(r"\d+(?![\d/])", str(each.gpus))
    traits = gpu_traits(each.gpu_model or "")
    if maker := re.search("intel|amd|aws", (each.physical_processor or "").lower()):
        traits["cpu-manufacturer"] = maker[0]
    disks = each.storage if each.storage and each.storage.nvme_ssd else _Storage()
    return Hardware(
        name=each.pretty_name_azure.replace(" ", "_") if is_azure else each.instance_type,
        cpus=each.vcpu or _number(each.cpus, "vCPU"),
        memory=round(each.memory * 1024),
        architecture=architecture,
        gpus=int(count[0]) if count and "inferentia" not in traits.get("gpu-name", "") else 0,
        local_storage=int((disks.devices or 0) * (disks.size or 0) * (1000 if disks.size_unit == "TB" else 1)),
        pods=eni_pods(each.vpc.max_enis, each.vpc.ips_per_eni) if each.vpc else 0,
        traits=traits,
        price=_number(prices.get("ondemand"), "ondemand") or None,
        spot_price=_number(spot, "spot") or None,
    )


def _number(value: Any, name: str) -> float:
    """0 for a value that is absent."""
    try:
        number = 0.0 if value in (None, "", "N/A") else float(value)
    except (TypeError, ValueError):
        number = math.nan
    if not 0 <= number < 1e9:
        raise FieldError(name, f"{shown(value)}: must be a number, zero or more")
    return number


def _region(entries: Sequence[Any], source: str, wanted: str) -> tuple[str, tuple[str, ...]]:
    """The region whose prices are taken, and a warning if it is not the wanted one."""
    pricings = (entry.get("pricing") for entry in entries if isinstance(entry, dict))
    counts = Counter(region for pricing in pricings if isinstance(pricing, dict) for region in pricing)
    # The site calls Azure's westus2 us-west-2.
    alike = (name for name in counts if wanted.isalnum() and sorted(name.replace("-", "")) == sorted(wanted))
    found = wanted if wanted in counts else next(alike, "")
    if found or not counts:
        return found, ()
    found = next((name for name in _USUAL_REGIONS if name in counts), counts.most_common(1)[0][0])
    if not wanted and len(counts) == 1:
        return found, ()
    why = f"; it has none for {shown(wanted)}" if wanted else field_advice("; set spec.provider.region for another")
    return found, (f"{source}: the prices of region {shown(found)} are used{why}",)
