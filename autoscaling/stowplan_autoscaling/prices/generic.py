"""The built-in generic catalog: common shapes at linear prices. Every cost that rests on it is an estimate."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from .hardware import Cloud, Hardware, cloud_of

PER_CPU: Final = 0.032
PER_GIB: Final = 0.004
PER_GPU: Final = 0.75
"""USD per hour on demand. With these, 2 vCPUs and 8 GiB cost 0.096, as general-purpose types do in US regions."""
ARM_FACTOR: Final = 0.8
SPOT_DISCOUNT: Final = 0.6
GENERIC: Final = "generic-"

_SIZES: Final = (2, 4, 8, 16, 32, 48, 64, 96)
_GPU_SHAPES: Final = ((4, 1), (8, 1), (16, 1), (48, 4), (96, 8))
_AWS_RATIOS: Final = {"c": 2, "m": 4, "r": 8}
"""GiB per vCPU."""
_AZURE_RATIOS: Final = {"F": 2, "D": 4, "E": 8}
_GCP_RATIOS: Final = {"highcpu": 1, "standard": 4, "highmem": 8}
_BURSTABLE: Final = {"nano": 512, "micro": 1024, "small": 2048, "medium": 4096}
"""MiB of the sizes of t3, t3a and t4g that have two vCPUs and less than 8 GiB."""
_VISIBLE_MEMORY: Final = 0.88
"""A node reports at least this share of its type's advertised memory."""


def estimated_price(hardware: Hardware) -> float:
    """USD per hour on demand."""
    base = hardware.cpus * PER_CPU + hardware.memory / 1024 * PER_GIB
    return round(base * (ARM_FACTOR if hardware.arch == "arm64" else 1) + hardware.gpus * PER_GPU, 6)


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
            traits["size"] = _aws_size(cpus)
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
    """The usual sizes of an EC2 family such as m6i, or of a Google one such as n2."""
    aws = [f"{family}.{size}" for size in (*_BURSTABLE, *map(_aws_size, _SIZES))]
    return [*aws, *(f"{family}-{shape}-{cpus}" for shape in _GCP_RATIOS for cpus in _SIZES)]


def inferred(name: str) -> Hardware | None:
    """The shape that a name implies, for the families whose names follow a rule."""
    if found := re.fullmatch(r"([cmr])(?:[5-9]|1\d)[a-z-]*\.(\d{0,2}x)?large", name):
        cpus = 4 * int(found[2][:-1] or 1) if found[2] else 2
        memory = cpus * _AWS_RATIOS[found[1]] * 1024
    elif found := re.fullmatch(r"t(?:3|3a|4g)\.(nano|micro|small|medium|large|xlarge|2xlarge)", name):
        cpus = {"xlarge": 4, "2xlarge": 8}.get(found[1], 2)
        memory = _BURSTABLE.get(found[1], cpus * 4096)
    elif found := re.fullmatch(r"(?:e2|n2|n2d)-(highcpu|standard|highmem)-(\d{1,3})", name):
        cpus = int(found[2])
        memory = cpus * _GCP_RATIOS[found[1]] * 1024
    elif found := re.fullmatch(r"Standard_([DE])(\d{1,3})[adps]*_v[3-6]", name):
        cpus = int(found[2])
        memory = cpus * _AZURE_RATIOS[found[1]] * 1024
    else:
        return None
    return Hardware(name=name, cpus=cpus, memory=memory, cloud=cloud_of(name)) if cpus else None


def _aws_size(cpus: int) -> str:
    return {2: "large", 4: "xlarge"}.get(cpus, f"{cpus // 4}xlarge")
