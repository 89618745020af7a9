"""This module defines what `tune` can set on a workload: the resources of its containers, and its HPA."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from stowplan_scheduler.objects import Container
from stowplan_scheduler.quantity import format_cpu, milli_value, parse_quantity, value

from .figures import GIB, room_price
from .rules import CPU, MEMORY


def quantity(resource: str, amount: int) -> str:
    """Write millicores or bytes exactly, in the largest unit that divides them."""
    if resource == CPU:
        return format_cpu(amount)
    units = (("Gi", 2**30), ("Mi", 2**20), ("G", 10**9), ("M", 10**6), ("Ki", 2**10), ("", 1))
    return next(f"{amount // size}{unit}" for unit, size in units if not amount % size)


class Amount(NamedTuple):
    """An amount is a request and a limit, in millicores or bytes. Zero means that it is not set."""

    request: int = 0
    limit: int = 0


class Floor(NamedTuple):
    """The millicores or bytes below which a request is not lowered, and a clause that says why."""

    amount: int = 0
    reason: str = ""


class Size(NamedTuple):
    """A size holds the CPU and memory of one container."""

    container: str
    cpu: Amount
    memory: Amount

    @classmethod
    def of(cls, container: Container) -> Size:
        """Return the size that a container has."""
        parts = (container.resources.requests or {}, container.resources.limits or {})
        cpu = Amount(*(milli_value(parse_quantity(each.get(CPU, 0))) for each in parts))
        return cls(container.name, cpu, Amount(*(value(parse_quantity(each.get(MEMORY, 0))) for each in parts)))

    def of_resource(self, resource: str) -> Amount:
        """Return its CPU or its memory."""
        return self.cpu if resource == CPU else self.memory

    @property
    def resources(self) -> Mapping[str, Mapping[str, str]]:
        """Return the requests and limits that are set, as a manifest writes them."""
        amounts = ((CPU, self.cpu), (MEMORY, self.memory))
        return {
            part: {name: quantity(name, amount[index]) for name, amount in amounts if amount[index]}
            for index, part in enumerate(("requests", "limits"))
        }


class Setting(NamedTuple):
    """A setting holds the containers' sizes, the main one first, and the HPA's target, bounds and scale-down window."""

    sizes: tuple[Size, ...]
    target: int = 0
    minimum: int = 0
    window: int = 0
    maximum: int = 0
    queue_factor: float = 1
    """The targets of a queue worker's autoscaler, as a multiple of today's."""

    @property
    def cpu(self) -> int:
        """The main container's CPU request."""
        return self.sizes[0].cpu.request

    @property
    def memory(self) -> int:
        """The main container's memory request."""
        return self.sizes[0].memory.request

    @property
    def pod_cpu(self) -> int:
        """The CPU requests of all containers."""
        return sum(each.cpu.request for each in self.sizes)

    @property
    def pod_memory(self) -> int:
        """The memory requests of all containers."""
        return sum(each.memory.request for each in self.sizes)

    @property
    def pod_price(self) -> float:
        """The `room_price` of one pod for an hour."""
        return room_price(1.0, self.pod_cpu / 1000, self.pod_memory / GIB)

    def with_size(self, size: Size) -> Setting:
        """Return the setting with another size for one container."""
        return self._replace(sizes=tuple(size if each.container == size.container else each for each in self.sizes))
