"""Choose instance types from the table of rates for a Karpenter NodePool that has no catalog.

The real Karpenter has passed over the families that a pool allows and does not run, for reasons that no snapshot
shows. Offering them at their price would invent a saving, so they are a last resort for pods that fit no other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.inputs.prices.generic import inferred, names_in_family
from stowplan_autoscaling.inputs.prices.hardware import Cloud
from stowplan_autoscaling.inputs.prices.rates import Family, cloud_rates, family_name, family_of_type
from stowplan_autoscaling.supply.pools import MachineType, Pool

from .instance_types import InstanceTypes

Filter = Callable[[Iterable[str]], list[str]]
"""A function that returns those of some instance types that a pool's requirements allow."""

_LAST_RESORT: Final = 100
_BESIDE_GPUS: Final = 4
"""The factor in a pool that has GPU types. It is low enough that a pod with one GPU gets no node with eight."""


class OpenPool:
    """The built-in types that one pool may get."""

    def __init__(self, cloud: Cloud, types: InstanceTypes, allowed: Filter) -> None:
        self._types = types
        self._allowed = allowed
        self._guessed: list[str] = []
        self._groups: dict[str, list[Family]] = {}
        for family in cloud_rates()[cloud].families:
            self._groups.setdefault(family.group, []).append(family)

    def choose(self, own: Sequence[str], allowed_before: Filter | None) -> list[str]:
        """Return the preferred types of a pool that runs or names `own`. `allowed_before` is set if it has changed."""
        names = self._siblings(own)
        for unknown in sorted({family_name(name) for name in own if family_of_type(name) is None}):
            names += self._types.assume(filter(None, map(inferred, names_in_family(unknown))))
        names = self._allowed([*own, *names])
        if running := {family_name(name) for name in names if self._types.is_in_use(name)}:
            # A named family that the table lacks has a guessed price, and may not even exist.
            guessed = [name for name in names if family_of_type(name) is None and family_name(name) not in running]
            self._guessed = allowed_before(guessed) if allowed_before else guessed
            names = [name for name in names if name not in self._guessed]
        if not names:
            more = list(self._widely_sold(with_gpus=False)) or list(self._widely_sold(with_gpus=True))
            names = self._allowed(self._types.names)
        elif allowed_before is not None:
            keeps_only_gpus = all(map(self._has_gpus, names)) and not all(map(self._has_gpus, own))
            more = list(self._widely_sold(with_gpus=False, passed_over=None if keeps_only_gpus else allowed_before))
        else:
            more = []
        return names + [name for group in more for name in group]

    def of_other_pools(self) -> list[str]:
        """Return the types that a pool without nodes takes over. GPU nodes alone show no choice for other pods."""
        names = [name for name in self._types.of_karpenter if self._allowed([name, *self._siblings([name])])]
        if all(map(self._has_gpus, names)) and any(self._widely_sold(with_gpus=False)):
            return []
        return names

    def with_last_resort(self, pool: Pool, machines: Callable[[Sequence[str]], tuple[MachineType, ...]]) -> Pool:
        """Return the pool with all other types that it allows, from the table and from the cluster's nodes."""
        names = {name for families in self._groups.values() for name in self._names(families)}
        names.update(self._types.names, self._guessed)
        others = machines(self._allowed(names - {machine.name for machine in pool.types}))
        factor = _BESIDE_GPUS if any(self._has_gpus(machine.name) for machine in pool.types) else _LAST_RESORT
        # The smallest types cost so little that no factor alone keeps a small pod on the pool's own.
        floor = min(map(_price, pool.types))
        factors = {machine.name: float(factor) for machine in others}
        for machine in others:
            if _price(machine) and not self._has_gpus(machine.name):
                factors[machine.name] += floor / _price(machine)
        return replace(pool, types=(*pool.types, *others), last_resort=factors)

    def _siblings(self, names: Iterable[str]) -> list[str]:
        """Return all types of the table's groups that have one of these."""
        groups = {family.group for family in map(family_of_type, names) if family is not None}
        groups |= {group.removesuffix("-flex") for group in groups}
        return self._names(family for group in self._groups if group in groups for family in self._groups[group])

    def _has_gpus(self, name: str) -> bool:
        return self._types.hardware(name).gpus > 0

    def _widely_sold(self, *, with_gpus: bool, passed_over: Filter | None = None) -> Iterator[list[str]]:
        """Yield the allowed types of the table's first group that has any, for each architecture and GPU model."""
        served = set()
        for families in self._groups.values():
            sample = next(iter(families[0].shapes.values()))
            kind = sample.arch, families[0].gpu_model
            if kind in served or bool(sample.gpus) != with_gpus:
                continue
            names = self._names(families)
            if (allowed := self._allowed(names)) and not (passed_over and passed_over(names)):
                served.add(kind)
                yield allowed

    def _names(self, families: Iterable[Family]) -> list[str]:
        return self._types.assume(shape for family in families for shape in family.shapes.values())


def _price(machine: MachineType) -> float:
    return max(offer.price for offer in machine.offers)
