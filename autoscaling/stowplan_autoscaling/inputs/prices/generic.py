"""Estimate the shapes and prices of instance types, from the table of rates or else from flat rates."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from .hardware import Cloud, Hardware, cloud_of
from .rates import aws_size, cloud_rates, family_of_type

PER_CPU: Final = 0.032
PER_GIB: Final = 0.004
PER_GPU: Final = 0.75
"""The flat rates, in USD an hour. With these, 2 vCPUs and 8 GiB cost 0.096, as general-purpose types do in the US."""
ARM_FACTOR: Final = 0.8
SPOT_DISCOUNT: Final = 0.6
GENERIC: Final = "generic-"

_SIZES: Final = (2, 4, 8, 16, 32, 48, 64, 96)
_GPU_SHAPES: Final = ((4, 1), (8, 1), (16, 1), (48, 4), (96, 8))
_AWS_RATIOS: Final = {"c": 2, "m": 4, "r": 8}
"""GiB per vCPU."""
_AZURE_RATIOS: Final = {"F": 2, "D": 4, "E": 8}
_VISIBLE_MEMORY: Final = 0.88
"""A node reports at least this share of its type's advertised memory."""
_LEAST_MEMORY: Final = 0.75
"""A node whose memory is further than this ratio from that of its type is priced by its own shape."""


def estimated_price(hardware: Hardware, place: str = "", attached_gpu: str = "") -> float:
    """Return USD per hour on demand, in a region or zone. Without a known one, it is the cloud's usual US region."""
    family = family_of_type(hardware.name)
    if family is None:
        base = hardware.cpus * PER_CPU + hardware.memory / 1024 * PER_GIB
        price = base * (ARM_FACTOR if hardware.arch == "arm64" else 1) + hardware.gpus * PER_GPU
    else:
        # Azure bills a size with constrained vCPUs, such as E16-4s_v5, as the whole size.
        sold = family.shapes.get(re.sub(r"(?<=\d)-\d+", "", hardware.name))
        if sold is not None and sold.memory * _LEAST_MEMORY <= hardware.memory <= sold.memory / _LEAST_MEMORY:
            # A node reports less memory than is paid for, and no GPU until its driver runs.
            hardware = replace(sold, gpus=sold.gpus or hardware.gpus)
        per_gpu = family.per_gpu
        if not family.gpu_model:
            per_gpu = cloud_rates()[family.cloud].gpus.get(attached_gpu.removesuffix("-vws"), per_gpu or PER_GPU)
        price = hardware.cpus * family.per_cpu + hardware.memory / 1024 * family.per_gib + hardware.gpus * per_gpu
    if cloud := cloud_of(hardware.name):
        price *= cloud_rates()[cloud].factor(place, family.group if family else "")
    return round(price, 6)


def advertised_memory(cpus: float, reported: int) -> int:
    """The MiB that a node is sold with, from those that it reports: the kernel and the hypervisor take some."""
    sizes = (round(cpus * ratio * 1024) for ratio in (0.5, 1, 2, 4, 8, 16))
    return next((size for size in sizes if size * _VISIBLE_MEMORY <= reported <= size), reported)


def generic_types(cloud: Cloud) -> Iterator[Hardware]:
    """Compute-optimized, general-purpose, memory-optimized and GPU shapes, with that cloud's reservations."""

    def shape(category: str, family: str, cpus: int, ratio: int, arch: str, gpus: int = 0) -> Hardware:
        name = f"{GENERIC}{category}{'-arm' * (arch == 'arm64')}"
        traits = {"family": family} if cloud == "azure" else {"category": category, "family": name}
        if cloud == "aws":
            traits["size"] = aws_size(cpus)
        if gpus:
            traits["gpu-manufacturer"] = "nvidia"
        memory = cpus * ratio * 1024
        return Hardware(
            name=f"{name}-{cpus}", cpus=cpus, memory=memory, cloud=cloud, architecture=arch, gpus=gpus, traits=traits
        )

    for arch in ("amd64", "arm64"):
        for (category, ratio), family in zip(_AWS_RATIOS.items(), _AZURE_RATIOS, strict=True):
            yield from (shape(category, family, cpus, ratio, arch) for cpus in _SIZES)
    yield from (shape("g", "N", cpus, 4, "amd64", gpus) for cpus, gpus in _GPU_SHAPES)


def names_in_family(family: str) -> list[str]:
    """Return the types of a family such as m6i, n2 or Ds_v5. One that the table lacks gets the usual sizes of EC2."""
    rows = [row for rates in cloud_rates().values() for row in rates.families if row.name == family]
    return [name for row in rows for name in row.shapes] or [f"{family}.{aws_size(cpus)}" for cpus in _SIZES]


def inferred(name: str) -> Hardware | None:
    """Return a type's shape from the table. A rare or new variant of a regular series has the shape of its name."""
    family = family_of_type(name)
    if family is not None and name in family.shapes:
        return family.shapes[name]
    if found := re.fullmatch(r"([cmr])(?:[5-9]|1\d)[a-z-]*\.(\d{0,2}x)?large", name):
        cpus = 4 * int(found[2][:-1] or 1) if found[2] else 2
        memory = cpus * _AWS_RATIOS[found[1]] * 1024
    elif found := re.fullmatch(r"Standard_([DE])(\d{1,3})[adps]*_v[3-9]", name):
        cpus = int(found[2])
        memory = cpus * _AZURE_RATIOS[found[1]] * 1024
    elif found := re.fullmatch(r"[a-z]\d[a-z]?-custom-(\d{1,3})-([1-9]\d{2,6})", name):
        cpus, memory = int(found[1]), int(found[2])
    else:
        return None
    return Hardware(name=name, cpus=cpus, memory=memory, cloud=cloud_of(name)) if cpus else None
