"""Read rates.toml: the sizes and rates of common instance families, and the factors of regions."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache, cached_property, lru_cache
from importlib.resources import files
from typing import Any

from .hardware import Cloud, Hardware, cloud_of, traits_of_name


@dataclass(frozen=True, kw_only=True)
class Family:
    """A row of the table. The head of rates.toml explains its columns."""

    cloud: Cloud
    pattern: str
    group: str
    per_cpu: float
    per_gib: float
    per_gpu: float
    gpu_model: str
    gib_per_cpu: float
    nvme_per_cpu: float
    sizes: tuple[str, ...]
    pods_by_size: Mapping[str, str]
    nvme_by_size: Mapping[str, str]
    labels: Mapping[str, str]

    @cached_property
    def name(self) -> str:
        """Return the name that `family_name` gives for its types."""
        return family_name(self._shape(self.sizes[0]).name)

    @cached_property
    def shapes(self) -> dict[str, Hardware]:
        """Return its instance types by name."""
        return {shape.name: shape for shape in map(self._shape, self.sizes)}

    def _shape(self, size: str) -> Hardware:
        if "=" in size:
            label, amounts = size.split("=")
            numbers = amounts.split("/")
            cpus, gib, gpus = int(numbers[0]), float(numbers[1]), int(numbers[2]) if self.gpu_model else 0
        else:
            cpus, gib, gpus = int(size), int(size) * self.gib_per_cpu, 1 if self.gpu_model else 0
            label = aws_size(cpus) if self.cloud == "aws" else size
        traits = {"gpu-name": self.gpu_model, "gpu-manufacturer": "nvidia"} if gpus else {}
        if self.cloud == "aws":
            traits["hypervisor"] = "nitro"
            # The letter after the generation names the processor, as in m6a and m6g.
            traits["cpu-manufacturer"] = {"a": "amd", "g": "aws"}.get(self.pattern[2], "intel")
        return Hardware(
            name=self.pattern.replace("*", label),
            cpus=cpus,
            memory=round(gib * 1024),
            cloud=self.cloud,
            gpus=gpus,
            local_storage=int(self.nvme_by_size.get(label, cpus * self.nvme_per_cpu)),
            pods=int(self.pods_by_size.get(label, 0)),
            traits={**traits, **self.labels},
        )


@dataclass(frozen=True, kw_only=True)
class CloudRates:
    """A cloud's part of the table. `exceptions` has factors by region and group, and `gpus` rates by model."""

    month: str
    home: str
    factors: Mapping[str, float]
    exceptions: Mapping[str, Mapping[str, float]]
    families: tuple[Family, ...]
    gpus: Mapping[str, float]

    def region_of(self, place: str) -> str | None:
        """Return the region that a region's or a zone's name stands for, or None if the table lacks it."""
        names = (place, re.sub(r"(-?[a-z]|-\d)$", "", place))
        return next((name for name in names if name in self.factors), None)

    def factor(self, place: str, group: str = "") -> float:
        """Return how many times the home region's price a group of families costs in a region or zone."""
        region = self.region_of(place)
        if region is None:
            return 1.0
        return self.exceptions.get(region, {}).get(group, self.factors[region])


@cache
def cloud_rates() -> Mapping[Cloud, CloudRates]:
    """Return the table by cloud."""
    table = tomllib.loads(files(__package__).joinpath("rates.toml").read_text(encoding="utf-8"))
    return {cloud: _cloud_rates(cloud, part) for cloud, part in table.items()}


def family_name(instance_type: str) -> str:
    """Return a type's family, such as m6i, n2 or Ds_v5, or an empty string for a type of another cloud."""
    traits = traits_of_name(instance_type)
    family = traits.get("series") or traits.get("family", "")
    # The price of these types of Google Cloud includes local SSDs.
    return f"{family}-lssd" if family and "lssd" in instance_type else family


@lru_cache(maxsize=4096)
def family_of_type(instance_type: str) -> Family | None:
    """Return the row that prices a type. A size that no row lists, such as a custom one, gets its family's first."""
    cloud, name = cloud_of(instance_type), family_name(instance_type)
    rows = [row for row in cloud_rates()[cloud].families if row.name == name] if cloud else []
    # One series of Azure can have sizes with different GPUs, such as NV12ads_A10_v5 and NV12ads_V710_v5.
    rows = [row for row in rows if cloud != "azure" or not row.gpu_model or fnmatchcase(instance_type, row.pattern)]
    return next((row for row in rows if instance_type in row.shapes), rows[0] if rows else None)


def aws_size(cpus: int) -> str:
    """Return the name of the EC2 size with so many vCPUs."""
    return {1: "medium", 2: "large", 4: "xlarge"}.get(cpus, f"{cpus // 4}xlarge")


def _cloud_rates(cloud: Cloud, part: Mapping[str, Any]) -> CloudRates:
    _header, *rows = part["families"].splitlines()
    return CloudRates(
        month=part["month"],
        home=part["home"],
        factors=_factors(part["factors"]),
        exceptions={region: _factors(text) for region, text in part["exceptions"].items()},
        families=tuple(_family(cloud, row, part) for row in rows),
        gpus=_factors(part.get("gpus", "")),
    )


def _factors(text: str) -> dict[str, float]:
    return {name: float(factor) for name, factor in _entries(text).items()}


def _entries(text: str) -> dict[str, str]:
    """Return the values of a text such as "a,b=1 c=2" by name."""
    entries = (entry.split("=") for entry in text.split())
    return {name: value for names, value in entries for name in names.split(",")}


def _family(cloud: Cloud, row: str, part: Mapping[str, Any]) -> Family:
    pattern, group, per_cpu, per_gib, per_gpu, model, memory, nvme, *sizes = row.split()
    own_names = {group, pattern.removesuffix(".*")}

    def listed_in(table: str) -> dict[str, str]:
        texts = (text for names, text in part.get(table, {}).items() if own_names.intersection(names.split(",")))
        return _entries(" ".join(texts))

    return Family(
        cloud=cloud,
        pattern=pattern,
        group=group,
        per_cpu=float(per_cpu),
        per_gib=float(per_gib),
        per_gpu=float(per_gpu),
        gpu_model="" if model == "-" else model,
        gib_per_cpu=float(memory),
        nvme_per_cpu=float(nvme),
        sizes=tuple(sizes),
        pods_by_size=listed_in("pods"),
        nvme_by_size=listed_in("nvme"),
        labels=listed_in("labels"),
    )
