"""This module models where Karpenter's view of an instance type differs from its node: sliced GPUs and NodeOverlays.

An overlay changes Karpenter's decisions, but not the bill. The rules follow pkg/controllers/nodeoverlay and
AdjustedPrice of pkg/cloudprovider/types.go in Karpenter core.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.karpenter import OverlaySpec
from stowplan_autoscaling.supply.karpenter.requirement import Requirement
from stowplan_autoscaling.supply.pools import MachineType, Offer, Pool
from stowplan_scheduler.quantity import parse_quantity, quantity_text

from .instance_types import InstanceTypes

_Target = tuple[str, str, Offer | str]
"""A target is a pool, an instance type, and either one of its offers or one of its resources."""


def as_karpenter_sees(
    pools: Sequence[Pool], overlays: Mapping[str, OverlaySpec], types: InstanceTypes, warnings: list[str]
) -> tuple[Pool, ...]:
    """Return the pools with the prices and amounts that Karpenter assumes. `overlays` are by name."""
    winners: dict[_Target, OverlaySpec] = {}
    for name, overlay in sorted(overlays.items(), key=lambda each: (each[1].weight, each[0]), reverse=True):
        targets = list(_targets(overlay, pools))
        if not targets:
            warnings.append(f"NodeOverlay {name} has no effect: it changes no instance type of any pool")
        elif any(each in winners and winners[each].weight == overlay.weight for each in targets):
            warnings.append(f"NodeOverlay {name} has no effect: it conflicts with another one of the same weight")
        else:
            winners = dict.fromkeys(targets, overlay) | winners
    return tuple(_seen(pool, winners, types, warnings) for pool in pools)


def _targets(overlay: OverlaySpec, pools: Sequence[Pool]) -> Iterator[_Target]:
    wanted = [Requirement.of(each.key, each.operator, each.values) for each in overlay.requirements]
    for pool in pools:
        for machine in pool.all_types:
            for offer in machine.offers:
                labels = pool.labels(machine, offer)
                if all(each.has(labels[each.key]) if each.key in labels else each.tolerates_absence for each in wanted):
                    yield from ((pool.name, machine.name, resource) for resource in overlay.capacity)
                    if overlay.price or overlay.price_adjustment:
                        yield pool.name, machine.name, offer


def _seen(pool: Pool, winners: Mapping[_Target, OverlaySpec], types: InstanceTypes, warnings: list[str]) -> Pool:
    prices, added = dict(pool.assumed_prices), dict[str, dict[str, str]]()
    for (owner, name, what), overlay in winners.items():
        if owner == pool.name and isinstance(what, str):
            added.setdefault(name, {})[what] = overlay.capacity[what]
        elif owner == pool.name and isinstance(what, Offer):
            prices[name, what] = _price(prices.get((name, what), what.price), overlay)
    physical = {each.name: found for each in pool.all_types if (found := types.before_slicing(each.name))}
    if unknown := [name for name, amounts in physical.items() if not amounts.keys() & added.get(name, {})]:
        warnings.append(
            f"NodePool {pool.name}: the GPUs of {some_of(unknown)} are sliced, but Karpenter plans new nodes by their "
            "physical GPUs. State the slices in the capacity of a NodeOverlay"
        )

    def equipped(machine: MachineType) -> MachineType:
        """Add an overlay's capacity, assuming a device plugin advertises it, unless dumped nodes show real slices."""
        sliced = physical.get(machine.name, ())
        more = {key: amount for key, amount in added.get(machine.name, {}).items() if key not in sliced}
        if not more:
            return machine
        pages = sum(
            parse_quantity(amount) - parse_quantity(machine.capacity.get(key, 0))
            for key, amount in more.items()
            if key.startswith("hugepages-")
        )
        left = {**machine.allocatable, **more}
        left["memory"] = quantity_text(max(parse_quantity(left["memory"]) - pages, 0))
        return replace(machine, capacity={**machine.capacity, **more}, allocatable=left)

    return replace(
        pool,
        types=tuple(map(equipped, pool.types)),
        given={node: (equipped(machine), offer) for node, (machine, offer) in pool.given.items()},
        assumed_prices=prices,
        assumed_amounts={name: amounts | added.get(name, {}) for name, amounts in physical.items()},
    )


def _price(price: float, overlay: OverlaySpec) -> float:
    change = overlay.price_adjustment
    if not change:
        return float(overlay.price)
    return max(price * (1 + float(change[:-1]) / 100) if change.endswith("%") else price + float(change), 0.0)
