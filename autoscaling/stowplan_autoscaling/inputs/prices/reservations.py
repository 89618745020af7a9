"""Capacity and allocatable of an instance type that is not running, by each cloud's formulas. Amounts in nano units.

AWS follows pkg/providers/instancetype/types.go of aws/karpenter-provider-aws; Google and Azure follow the reservations
of their Karpenter providers. Other types get kubelet's defaults.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.inputs.ecosystem.clouds.aws import PRIVATE_ADDRESS
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .hardware import Hardware

CPU: Final = "cpu"
MEMORY: Final = "memory"
PODS: Final = "pods"
STORAGE: Final = "ephemeral-storage"
MIB: Final = 2**20 * NANOS
GIB: Final = 2**30 * NANOS
BOTTLEROCKET: Final = "Bottlerocket"
WINDOWS: Final = "Windows"
SIGNALS: Final = {"memory.available": MEMORY, "nodefs.available": STORAGE}
"""Eviction signals that lower allocatable, and the resource of each."""

_MILLI: Final = NANOS // 1000
_DEFAULT_PODS: Final = 110
_VM_OVERHEAD: Final = 0.075
_DISKS: Final = {"aws": 20 * GIB, "gcp": 100 * GIB, "azure": 128 * GIB, "": 100 * GIB}
_WINDOWS_DISK: Final = 50 * GIB
_SHARED_CORES: Final = ("e2-micro", "e2-small", "e2-medium")

# Each step: its width, and the share of it that is reserved.
_CPU_STEPS: Final = ((1000, 0.06), (1000, 0.01), (2000, 0.005), (math.inf, 0.0025))
_AZURE_CPU_STEPS: Final = ((1000, 0.06), (1000, 0.04), (2000, 0.02), (math.inf, 0.01))
_MEMORY_STEPS: Final = ((4096, 0.25), (4096, 0.2), (8192, 0.1), (114_688, 0.06), (math.inf, 0.02))
_USUAL_ENI_PODS: Final = ((1, 8), (2, 29), (8, 58), (48, 234), (math.inf, 737))
"""By vCPUs: the limit of most current EC2 families, for types whose interfaces are not known."""
_WINDOWS_ADDRESSES: Final = ((4, 1), (11, 3), (17, 5), (29, 9), (35, 11), (58, 14), (234, 29), (math.inf, 49))
"""By that limit: the secondary addresses of one interface, which is all that a Windows node uses."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """What a node class says about its nodes. `family`: of the image; `disk`: the volume that kubelet uses."""

    family: str = ""
    max_pods: int | None = None
    pods_per_core: int = 0
    kube_reserved: Mapping[str, str] = field(default_factory=dict)
    system_reserved: Mapping[str, str] = field(default_factory=dict)
    eviction_hard: Mapping[str, str] = field(default_factory=dict)
    disk: int | None = None
    uses_instance_store: bool = False

    @property
    def is_windows(self) -> bool:
        """Whether the image is Windows."""
        return self.family.startswith(WINDOWS)

    @property
    def resources(self) -> frozenset[str]:
        """The resources whose allocatable amount these settings change."""
        found = {*self.kube_reserved, *self.system_reserved}
        found |= {SIGNALS[signal] for signal in self.eviction_hard if signal in SIGNALS}
        if self.max_pods is not None or self.pods_per_core or self.is_windows:
            found |= {PODS, MEMORY} if self.family == BOTTLEROCKET or self.is_windows else {PODS}
        if self.disk is not None or self.uses_instance_store or self.is_windows:
            found.add(STORAGE)
        if self.is_windows:
            found.add(PRIVATE_ADDRESS)
        return frozenset(found)


DEFAULT_SETTINGS: Final = NodeSettings()


def capacity_of(hardware: Hardware, settings: NodeSettings = DEFAULT_SETTINGS) -> dict[str, int]:
    """status.capacity of a new node."""
    memory = hardware.memory
    if hardware.cloud == "aws":
        memory -= 64 * (hardware.arch == "arm64")
        memory -= math.ceil(memory * _VM_OVERHEAD)
    disk = settings.disk or (_WINDOWS_DISK if settings.is_windows else _DISKS[hardware.cloud])
    if settings.uses_instance_store and hardware.local_storage:
        disk = hardware.local_storage * 10**9 * NANOS
    extended = dict(hardware.extended)
    if settings.is_windows and hardware.cloud == "aws":
        extended[PRIVATE_ADDRESS] = next(count for pods, count in _WINDOWS_ADDRESSES if _network_pods(hardware) <= pods)
    return {
        CPU: round(hardware.cpus * 1000) * _MILLI,
        MEMORY: max(memory, 0) * MIB,
        STORAGE: disk,
        PODS: _pods(hardware, settings) * NANOS,
        **{name: count * NANOS for name, count in extended.items()},
    }


def allocatable_of(
    hardware: Hardware, capacity: Mapping[str, int], settings: NodeSettings = DEFAULT_SETTINGS
) -> dict[str, int]:
    """status.allocatable of a node with that capacity."""
    kube = _kube_reserved(hardware, capacity, settings)
    kube.update((name, parse_quantity(amount)) for name, amount in settings.kube_reserved.items())
    eviction = {
        MEMORY: (750 if hardware.cloud == "azure" else 100) * MIB,
        STORAGE: _share(capacity.get(STORAGE, 0), 10),
    }
    for signal, threshold in settings.eviction_hard.items():
        if name := SIGNALS.get(signal):
            is_share = threshold.endswith("%")
            eviction[name] = (
                _share(capacity.get(name, 0), float(threshold[:-1]) % 100) if is_share else parse_quantity(threshold)
            )
    system = {name: parse_quantity(amount) for name, amount in settings.system_reserved.items()}
    return {
        name: max(amount - kube.get(name, 0) - system.get(name, 0) - eviction.get(name, 0), 0)
        for name, amount in capacity.items()
    }


def _share(amount: int, percent: float) -> int:
    return math.ceil(amount // NANOS / 100 * percent) * NANOS


def _network_pods(hardware: Hardware) -> int:
    if hardware.pods or hardware.cloud != "aws":
        return hardware.pods or _DEFAULT_PODS
    return next(pods for cpus, pods in _USUAL_ENI_PODS if hardware.cpus <= cpus)


def _pods(hardware: Hardware, settings: NodeSettings) -> int:
    pods = settings.max_pods
    if pods is None:
        pods = _DEFAULT_PODS if settings.is_windows else _network_pods(hardware)
    if settings.pods_per_core and settings.family != BOTTLEROCKET:
        pods = min(pods, settings.pods_per_core * math.ceil(hardware.cpus))
    return pods


def _kube_reserved(hardware: Hardware, capacity: Mapping[str, int], settings: NodeSettings) -> dict[str, int]:
    if not hardware.cloud:
        return {}
    steps = _AZURE_CPU_STEPS if hardware.cloud == "azure" else _CPU_STEPS
    cpu = sum(map(int, _stepped(capacity[CPU] // _MILLI, steps)))
    if hardware.cloud == "aws":
        by_count = settings.family == BOTTLEROCKET or settings.is_windows
        pods = capacity[PODS] // NANOS if by_count else _network_pods(hardware)
        return {CPU: cpu * _MILLI, MEMORY: (11 * pods + 255) * MIB, STORAGE: GIB}
    memory = int(sum(_stepped(hardware.memory, _MEMORY_STEPS)))
    if hardware.cloud == "azure":
        return {CPU: cpu * _MILLI, MEMORY: memory * MIB}
    disk = capacity.get(STORAGE, 0) // GIB
    return {
        CPU: (1060 if hardware.name in _SHARED_CORES else cpu) * _MILLI,
        MEMORY: (255 if hardware.memory <= 1024 else memory) * MIB,
        STORAGE: min(disk // 2, 6 + disk * 35 // 100, 100) * GIB,
    }


def _stepped(amount: float, steps: Sequence[tuple[float, float]]) -> list[float]:
    """What is reserved of each step."""
    parts = []
    for width, share in steps:
        parts.append(min(amount, width) * share)
        amount = max(amount - width, 0)
    return parts
