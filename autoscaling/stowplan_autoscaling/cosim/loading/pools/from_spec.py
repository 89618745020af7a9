"""From spec.nodePools to pools with their instance types and prices, and what can be wrong with them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.node_groups import GROUP_LABEL
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_labels, check_taints, check_value
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of_group
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.prices.generic import GENERIC, generic_types, inferred
from stowplan_autoscaling.inputs.prices.hardware import cloud_of
from stowplan_autoscaling.inputs.spec.base import duplicate
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.node_pools import NodePool, duration_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import ON_DEMAND, MachineType, Offer, Pool
from stowplan_scheduler.quantity import parse_quantity

from .group_edits import edit_of, is_edited, is_outdated, with_outdated_nodes
from .group_kubelets import with_kubelet
from .instance_types import InstanceTypes, NodeClass, unknown_type
from .members import completed, members_of, offering_of, outlived_labels

KARPENTER_ZONE: Final = "zone-a"
"""Of machines of a pool without zones: Karpenter knows no machine without one."""

_DURATIONS: Final = ("consolidate_after", "expire_after")


def pools_of(spec: SimulationSpec, types: InstanceTypes, objects: Sequence[Manifest] = ()) -> tuple[Pool, ...]:
    """The pools of spec.nodePools. Raises FieldError."""
    names = [group.name for group in spec.cluster.node_groups]
    found: list[Pool] = []
    for index, pool in enumerate(spec.node_pools):
        field = f"spec.nodePools[{index}]"
        if pool.name in names:
            raise FieldError(f"{field}.name", f"{shown(pool.name)}: occurs twice among node groups and pools")
        names.append(pool.name)
        found.append(pool_of(pool, spec, types, objects, field))
    return tuple(found)


def pool_of(
    pool: NodePool, spec: SimulationSpec, types: InstanceTypes, objects: Sequence[Manifest], field: str
) -> Pool:
    """One pool with the nodes that name it and with its changes. `field` is its path. Raises FieldError."""
    members = members_of(pool.name, objects)
    is_removed = is_edited(pool.name, spec) or any(map(is_outdated, members.values()))
    if pool.max == 0 and not is_removed:
        raise FieldError(f"{field}.max", "0: the pool can never have a node")
    _check_engine(pool, spec, field)
    _check_durations(pool, field)
    of_types = {key for name in types.names for key in types.labels(name)} if members else set()
    of_types.update(outlived_labels(members.values(), _chosen(pool, types, field)))
    made = _pool(completed(pool, members.values(), of_types), spec, types, members, field)
    before, changes = made.spec, []
    for index, change in enumerate(pool.changes):
        before = before.model_copy(update=change.fields)
        changes.append((change.at, _pool(before, spec, types, members, f"{field}.changes[{index}]")))
    made = replace(made, given=given_nodes(made, members, types), changes=tuple(changes))
    if edit_of(pool.name, spec).add and len(pool.zones) > 1:
        made = replace(made, has_group_per_zone=service_of_group(pool.labels).has_group_per_zone)
    _check_limits(made, field)
    made = with_outdated_nodes(made, list(members.values()))
    return with_kubelet(made, edit_of(pool.name, spec).kubelet, types)


def _pool(pool: NodePool, spec: SimulationSpec, types: InstanceTypes, members: Collection[str], field: str) -> Pool:
    """The pool as it is between two changes."""
    _check_places(pool, field)
    check_labels(pool.labels, f"{field}.labels")
    check_taints(pool.taints, f"{field}.taints")
    check_taints(pool.startup_taints, f"{field}.startupTaints")
    zones = pool.zones or ((KARPENTER_ZONE,) if spec.supply.karpenter is not None else ("",))
    names = _chosen(pool, types, field)
    machines = machines_of(pool, names, zones, types, members, wanted=pool.instance_types)
    if spec.supply.cluster_autoscaler is not None and len(machines) > 1:
        message = f"{len(machines)} types: the Cluster Autoscaler needs identical nodes in a pool: give it one"
        raise FieldError(f"{field}.instanceTypes", message)
    return Pool(spec=pool, types=machines)


def _chosen(pool: NodePool, types: InstanceTypes, field: str) -> list[str]:
    known, names = types.names, set()
    for index, pattern in enumerate(pool.instance_types):
        matching = [name for name in known if fnmatchcase(name, pattern)] or [pattern] * (pattern in types)
        if not matching and pattern.startswith(GENERIC):
            matching = types.assume(each for each in generic_types("") if fnmatchcase(each.name, pattern))
        if not matching and cloud_of(pattern) and not (types.catalog.hardware or types.catalog.complete):
            shape = inferred(pattern)
            if shape is None:
                raise FieldError(f"{field}.instanceTypes[{index}]", unknown_type(pattern, types))
            matching = types.assume([shape])
        if not matching:
            raise FieldError(
                f"{field}.instanceTypes[{index}]", f"no instance type {shown(pattern)}{near(pattern, known)}"
            )
        names.update(matching)
    return sorted(names)


def machines_of(
    pool: NodePool,
    names: Sequence[str],
    zones: Sequence[str],
    types: InstanceTypes,
    members: Collection[str],
    *,
    wanted: Collection[str] = (),
    node_class: NodeClass | None = None,
) -> tuple[MachineType, ...]:
    """The types with what the pool can buy of each. `wanted`: those that the pool names one by one.

    Estimates must not compete with real prices: beside types that have a price, one that has none is left out, unless
    it is wanted or in use.
    """
    places = [(zone, terms) for zone in zones for terms in pool.capacity_types]
    prices = {name: {place: types.price(name, *place) for place in places} for name in names}
    unpriced = {
        name
        for name in names
        if all(price is None for price in prices[name].values())
        and all(types.price(name, zone, ON_DEMAND) is None for zone in zones)
    }
    left_out = {name for name in unpriced if name not in wanted and not types.is_in_use(name)}
    if len(unpriced) == len(names):
        left_out = set()
    types.left_out.update(left_out)
    machines, members = [], members or types.peers(pool.labels)
    for name in names:
        if name in left_out:
            continue
        # A zone without a price of its own gets the highest of the other zones.
        known = sorted((price, terms) for (_, terms), price in prices[name].items() if price is not None)
        stated = {terms: price for price, terms in known}
        is_closed = bool(stated) and node_class is None and types.lists_its_offers(name)
        offers = []
        for (zone, terms), price in prices[name].items():
            if price is None and not is_closed:
                price = stated[terms] if terms in stated else types.estimate(name, zone, terms)
            if price is not None:
                offers.append(types.with_attached_gpus(name, Offer(zone, terms, price), members))
        machines.append(replace(types.machine(name, members, node_class), offers=tuple(offers)))
    return tuple(machines)


def given_nodes(
    pool: Pool, members: Mapping[str, Manifest], types: InstanceTypes, node_class: NodeClass | None = None
) -> dict[str, tuple[MachineType, Offer]]:
    """The members whose type and price are known."""
    found: dict[str, tuple[MachineType, Offer]] = {}
    machines: dict[str, MachineType] = {}
    for node in members.values():
        name, zone, terms = offering_of(labels_of_node(node))
        zone = zone or pool.cheapest()[1].zone
        price = _price_of_node(node, types, name, zone, terms) if name in types else None
        if price is not None:
            if name not in machines:
                machines[name] = types.machine(name, members, node_class)
            found[node.name] = machines[name], Offer(zone, terms, price)
    return found


def node_offers(spec: SimulationSpec, types: InstanceTypes, objects: Sequence[Manifest]) -> dict[str, Offer]:
    """What the nodes among the objects are bought as, by name; those without a price are left out.

    The price is that of the node's group, or that of the instance type, zone and terms which its labels name.
    """
    of_groups = {group.name: group.price for group in spec.cluster.node_groups}
    found: dict[str, Offer] = {}
    nodes = [node for node in objects if node.kind == "Node"]
    real = {_hardware_of(node): node for node in nodes if node.dumped}
    for node in nodes:
        labels = labels_of_node(node)
        name, zone, terms = offering_of(labels)
        price = of_groups.get(labels.get(GROUP_LABEL, ""))
        if price is None:
            # A copy of a real node, such as one that a drill adds, is priced like that node.
            model = node if node.dumped else real.get(_hardware_of(node), node)
            price = _price_of_node(model, types, name, zone, terms)
        if price is not None:
            found[node.name] = Offer(zone, terms, price)
    return found


def _hardware_of(node: Manifest) -> tuple[str, ...]:
    """Return a node's instance type, CPU, memory and GPUs."""
    name, _, _ = offering_of(labels_of_node(node))
    capacity = at(node.value, "status", "capacity")
    return name, str(capacity.get("cpu")), str(capacity.get("memory")), str(capacity.get("nvidia.com/gpu"))


def _price_of_node(node: Manifest, types: InstanceTypes, name: str, zone: str, terms: str) -> float | None:
    """Real nodes and real instance types always cost something; a node that the user made up may be free."""
    price = types.price(name, zone, terms)
    if price is None and (node.dumped or name in types.catalog.hardware):
        price = types.estimate(name, zone, terms, node)
    return None if price is None else types.with_attached_gpus(name, Offer(zone, terms, price), [node.name]).price


# ---- checks --------------------------------------------------------------------------------------------------------


def _check_engine(pool: NodePool, spec: SimulationSpec, field: str) -> None:
    if spec.supply.karpenter is not None and pool.min:
        raise FieldError(f"{field}.min", f"{pool.min}: Karpenter has no minimum: set initial and a disruption budget")
    if pool.changes and spec.supply.karpenter is None:
        raise FieldError(f"{field}.changes", "require Karpenter: only it replaces drifted nodes")
    if spec.supply.cluster_autoscaler is None:
        return
    if len(pool.capacity_types) > 1:
        raise FieldError(f"{field}.capacityTypes", "the Cluster Autoscaler takes one per pool")
    if pool.limits:
        raise FieldError(f"{field}.limits", "are a Karpenter setting: give the Cluster Autoscaler a max")


def _check_limits(pool: Pool, field: str) -> None:
    """With initial nodes such limits make sense: they keep the pool from getting others."""
    beyond = [
        [
            f"{machine.name} has {name} {machine.capacity[name]}, the limit is {limit}"
            for name, limit in pool.spec.limits.items()
            if parse_quantity(machine.capacity.get(name, 0)) > parse_quantity(limit)
        ]
        for machine in pool.all_types
    ]
    if all(beyond) and not (pool.spec.first_count or pool.given):
        raise FieldError(f"{field}.limits", f"the pool can never have a node: {beyond[0][0]}")


def _check_durations(pool: NodePool, field: str) -> None:
    for name in _DURATIONS:
        text = getattr(pool.disruption, name)
        try:
            duration_of(text)
        except ValueError:
            words = name.split("_")
            camel = words[0] + "".join(word.title() for word in words[1:])
            message = f"{shown(text)}: must be a duration such as 30s, 10m or 720h, or Never"
            raise FieldError(f"{field}.disruption.{camel}", message) from None


def _check_places(pool: NodePool, field: str) -> None:
    for index, zone in enumerate(pool.zones):
        if not zone:
            raise FieldError(f"{field}.zones[{index}]", "must not be empty")
        check_value(zone, f"{field}.zones[{index}]")
    for names, part in ((pool.zones, "zones"), (pool.capacity_types, "capacityTypes")):
        twice = duplicate(names)
        if twice is not None:
            raise FieldError(f"{field}.{part}[{twice}]", f"{shown(names[twice])}: occurs twice")


def check_stock_outs(spec: SimulationSpec, pools: Sequence[Pool], types: InstanceTypes) -> None:
    """A stock-out of what nobody could have would say nothing. Raises FieldError."""
    names = [pool.spec.name for pool in pools]
    for index, each in enumerate(spec.provider.stock_outs):
        field = f"spec.provider.stockOuts[{index}]"
        known = sorted({*types.names, *(machine.name for pool in pools for machine in pool.types)})
        _need(each.pool, names, f"{field}.pool", "pool")
        _need(each.instance_type, known, f"{field}.instanceType", "instance type")
        offers = [
            offer
            for pool in pools
            if each.pool in {"", pool.spec.name}
            for machine in pool.all_types
            if each.instance_type in {"", machine.name}
            for offer in machine.offers
        ]
        if not offers:
            message = f"{shown(each.instance_type)}: this instance type is not used by {_those(each.pool)}"
            raise FieldError(f"{field}.instanceType", message)
        zones = sorted({offer.zone for offer in offers if offer.zone})
        if each.zone and not zones:
            raise FieldError(f"{field}.zone", f"{shown(each.zone)}: instances of {_those(each.pool)} have no zones")
        _need(each.zone, zones, f"{field}.zone", "zone")
        terms = {offer.capacity_type for offer in offers if each.zone in {"", offer.zone}}
        if each.capacity_type is not None and each.capacity_type not in terms:
            message = f"{each.capacity_type}: this capacity type is not used by {_those(each.pool)}"
            raise FieldError(f"{field}.capacityType", message)


def _those(pool: str) -> str:
    return f"pool {pool}" if pool else "any pool"


def _need(name: str, known: Sequence[str], field: str, what: str) -> None:
    if name and name not in known:
        raise FieldError(field, f"no {what} {shown(name)}{near(name, known)}")
