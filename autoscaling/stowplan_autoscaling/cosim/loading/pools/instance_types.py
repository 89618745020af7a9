"""This module resolves instance types and their prices, field by field.

The first source that has a field wins: the simulation (price book, then spec.instanceTypes), dumped nodes of the type,
the catalog, the built-in rates.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from statistics import median
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.node_groups import MAX_PODS, allocatable_of
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_labels, check_value
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of, is_serverless
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import ACCELERATOR
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.prices import generic, reservations
from stowplan_autoscaling.inputs.prices.book import DEFAULT_CURRENCY, PriceBook
from stowplan_autoscaling.inputs.prices.hardware import (
    GPU_RESOURCES,
    KWOK_PREFIX,
    TYPE_PREFIXES,
    Cloud,
    Hardware,
    cloud_of,
)
from stowplan_autoscaling.inputs.prices.rates import family_of_type
from stowplan_autoscaling.inputs.prices.reservations import (
    CPU,
    DEFAULT_SETTINGS,
    MEMORY,
    MIB,
    PODS,
    SIGNALS,
    NodeSettings,
)
from stowplan_autoscaling.inputs.spec.cluster import Reservations
from stowplan_autoscaling.inputs.spec.errors import near, some_of
from stowplan_autoscaling.inputs.spec.node_pools import InstanceType
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.pools import (
    ARCH_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    MIGRATED_LABEL,
    ON_DEMAND,
    OS_LABEL,
    SPOT,
    MachineType,
    Offer,
)
from stowplan_scheduler.names import REGION_LABEL, ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity, quantity_text

from .estimation import Estimation, estimated_from

Estimate = tuple[str, str, float]
"""An Estimate is the instance type, capacity type and price of an offering whose price is estimated."""

_NVIDIA: Final = "nvidia.com/gpu"
_MIG: Final = "nvidia.com/mig-"
_ADVERTISED: Final = 1.15
"""Up to this many times what nodes report, a stated memory size is the advertised size of the same hardware."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Catalog:
    """A Catalog has the types of spec.instanceTypesFile by name. `complete` ones (kwok's format) need no formulas."""

    hardware: Mapping[str, Hardware] = field(default_factory=dict)
    complete: Mapping[str, MachineType] = field(default_factory=dict)
    currency: str = ""
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeClass:
    """A NodeClass says how a pool configures an instance type. `prefix` is that of the provider's labels.

    `before` has the settings that the pool's dumped nodes were launched with, if those were different.
    """

    settings: NodeSettings = DEFAULT_SETTINGS
    before: NodeSettings | None = None
    cloud: Cloud = ""
    prefix: str = ""


class _Node(NamedTuple):
    """This is a dumped node, with amounts in nano units."""

    name: str
    labels: Mapping[str, str]
    capacity: dict[str, int]
    allocatable: dict[str, int]


class InstanceTypes:
    """This class holds a simulation's instance types. It raises FieldError for invalid spec.instanceTypes.

    `estimates` has the prices estimated so far. `left_out` has the types that a pool allows but does not buy, as they
    have no price. `inferred` has those with a built-in shape.
    """

    def __init__(self, spec: SimulationSpec, catalog: Catalog, book: PriceBook, objects: Sequence[Manifest]) -> None:
        self.book = book
        self.catalog = catalog
        self.estimates: set[Estimate] = set()
        self._places: dict[str, str] = {}
        self._place = region_of(spec, objects) or _commonest(ZONE_LABEL, objects)
        self._is_fitted = spec.recording is not None
        self.left_out: set[str] = set()
        self._discount = spec.provider.spot.discount
        self._has_provider_labels = spec.supply.cluster_autoscaler is None
        self._hardware = dict(catalog.hardware)
        self.inferred: set[str] = set()
        self._nodes: dict[str, list[_Node]] = {}
        for manifest in objects:
            name = labels_of_node(manifest).get(INSTANCE_TYPE_LABEL)
            if name and manifest.dumped and (node := _observed(manifest)):
                self._nodes.setdefault(name, []).append(node)
        self._by_name = {node.name: node for nodes in self._nodes.values() for node in nodes}
        self._own: dict[str, tuple[InstanceType, str]] = {}
        for index, each in enumerate(spec.instance_types):
            self.add(each, f"spec.instanceTypes[{index}]")

    def add(self, own: InstanceType, where: str) -> None:
        """Add a type that the user wrote. Raises FieldError."""
        if own.name in self._own:
            raise FieldError(f"{where}.name", f"{shown(own.name)}: occurs twice")
        _check_type(own, where, is_known=own.name in self)
        self._own[own.name] = own, where
        self.machine(own.name)

    def assume(self, shapes: Iterable[Hardware]) -> list[str]:
        """Add shapes of the generic catalog, unless more is known about their types, and return their names."""
        names = []
        for shape in shapes:
            names.append(shape.name)
            if shape.name not in self or shape.name in self.inferred:
                self._hardware[shape.name] = shape
                self.inferred.add(shape.name)
        return names

    def __contains__(self, name: str) -> bool:
        return any(name in source for source in (self._hardware, self._own, self._nodes, self.catalog.complete))

    @property
    def names(self) -> list[str]:
        """Return the names of the types that the simulation, the dump or the catalog has."""
        return sorted({*self.catalog.hardware, *self.catalog.complete, *self._nodes, *self._own})

    @property
    def of_karpenter(self) -> list[str]:
        """Return the types of the nodes that Karpenter has launched."""
        chosen = (node.labels for node in self._by_name.values() if MIGRATED_LABEL not in node.labels)
        return sorted({labels[INSTANCE_TYPE_LABEL] for labels in chosen if KARPENTER_POOL_LABEL in labels})

    @property
    def has_catalog(self) -> bool:
        """Return whether a catalog says which types there are."""
        return bool(self.catalog.hardware or self.catalog.complete)

    @property
    def has_own(self) -> bool:
        """Return whether the user wrote any type."""
        return bool(self._own)

    @property
    def own_label_keys(self) -> set[str]:
        """Return the keys of the labels that the user gave to types."""
        return {key for own, _ in self._own.values() for key in own.labels}

    def own(self, name: str) -> InstanceType | None:
        """Return the type as the user wrote it, or None."""
        return self._own[name][0] if name in self._own else None

    def is_in_use(self, name: str) -> bool:
        """Return whether the user wrote or runs the type, so that it can be bought even without a known price."""
        return name in self._own or name in self._nodes

    def lists_its_offers(self, name: str) -> bool:
        """Return whether a missing spot price means that the type is not sold as spot."""
        is_written = name in self._own or name in self.catalog.complete
        return is_written and name not in self._hardware and self._discount is None

    # ---- shapes ------------------------------------------------------------------------------

    def hardware(self, name: str) -> Hardware:
        """Return a type's hardware from the catalog, or else from its known capacity."""
        if name not in self._hardware or (name in self.inferred and self.is_in_use(name)):
            own, complete, node = self.own(name), self.catalog.complete.get(name), self._typical(name, (), "linux")
            capacity = node.capacity if node else _nanos(complete.capacity if complete else {})
            arch = self._architecture(name, node)
            seen = _hardware_of(
                name, capacity | _nanos(self.before_slicing(name)) | _nanos(own.capacity if own else {}), arch
            )
            listed = None if own or self.has_catalog else generic.inferred(name)
            if listed is None:
                return seen
            return replace(seen, pods=listed.pods, local_storage=listed.local_storage, traits=listed.traits)
        return self._hardware[name]

    def before_slicing(self, name: str) -> dict[str, str]:
        """Return the physical amounts of the GPU resources of which the type's dumped nodes advertise other amounts."""
        node, own = self._typical(name, (), "linux"), self.own(name)
        if node is None or (own is not None and _NVIDIA in own.capacity):
            return {}
        return _before_slicing(node, self._hardware[name].gpus if name in self._hardware else 0)

    def labels(self, name: str, node_class: NodeClass | None = None) -> dict[str, str]:
        """Return the labels that follow from the type, including its name, architecture and operating system."""
        node = self._typical(name, (), "linux")
        labels: dict[str, str] = {}
        if node_class is not None or (name in self._hardware and self._has_provider_labels):
            labels = self.hardware(name).labels(node_class.prefix if node_class else "")
        if node_class is not None and name in self.catalog.complete:
            labels.update(_kwok_labels(self.catalog.complete[name]))
        if node is not None:
            labels.update((key, value) for key, value in node.labels.items() if key.startswith(TYPE_PREFIXES))
        own, complete = self.own(name), self.catalog.complete.get(name)
        os = complete.os if complete and not own else "linux"
        if own is not None:
            labels.update(own.labels)
            os = own.os
        if node_class is not None and node_class.settings.is_windows:
            os = "windows"
        arch = self._architecture(name, node) or self.hardware(name).arch
        return {**labels, INSTANCE_TYPE_LABEL: name, ARCH_LABEL: arch, OS_LABEL: os}

    def machine(self, name: str, members: Collection[str] = (), node_class: NodeClass | None = None) -> MachineType:
        """Return the type of a new node in the pool with the nodes `members`, without offers. Raises FieldError."""
        labels = self.labels(name, node_class)
        del labels[INSTANCE_TYPE_LABEL]
        architecture, os = labels.pop(ARCH_LABEL), labels.pop(OS_LABEL)
        node = self._typical(name, members, os)
        if node is not None and node.name in members:
            os = node.labels.get(OS_LABEL, os) if os == "linux" else os
        elif node_class is None and name not in self._own and architecture == "amd64" and self._run_windows(members):
            os = "windows"
        capacity, allocatable = self._amounts(name, node, node_class, is_member=bool(node and node.name in members))
        if self._takes_gpus(name):
            host = self._gpu_host(members)
            capacity = _with_gpus(capacity, host.capacity if host else {})
            allocatable = _with_gpus(allocatable, host.allocatable if host else {})
        return MachineType(
            name=name, capacity=capacity, allocatable=allocatable, architecture=architecture, os=os, labels=labels
        )

    def peers(self, labels: Mapping[str, str]) -> set[str]:
        """Return the nodes that show the settings of a pool without nodes: those of its group, or with its GPUs."""
        if group := group_of(labels):
            return {name for name, node in self._by_name.items() if group_of(node.labels) == group}
        model = labels.get(ACCELERATOR)
        return {name for name, node in self._by_name.items() if model and node.labels.get(ACCELERATOR) == model}

    def _among(self, members: Collection[str]) -> list[_Node]:
        return [self._by_name[name] for name in sorted(members) if name in self._by_name]

    def _run_windows(self, members: Collection[str]) -> bool:
        return {node.labels.get(OS_LABEL) for node in self._among(members)} == {"windows"}

    def _takes_gpus(self, name: str) -> bool:
        """Return whether a type has only the GPUs that a node group attaches to it, as Google's N1 does."""
        family, own, listed = family_of_type(name), self.own(name), self.catalog.hardware.get(name)
        is_stated = (own and _NVIDIA in own.capacity) or (listed and listed.gpus) or name in self.catalog.complete
        return bool(family and family.per_gpu and not family.gpu_model and not is_stated)

    def _gpu_host(self, members: Collection[str]) -> _Node | None:
        """Return the member with the most attached GPUs, since the driver may not have started on others."""
        nodes = (node for node in self._among(members) if self._takes_gpus(node.labels[INSTANCE_TYPE_LABEL]))
        return max(nodes, key=lambda node: (_physical_gpus(node), _NVIDIA in node.capacity), default=None)

    def _architecture(self, name: str, node: _Node | None) -> str:
        """Return a type's architecture, or an empty string if no source states it."""
        own, complete = self.own(name), self.catalog.complete.get(name)
        if own is not None and own.architecture != "amd64":
            return own.architecture
        if node is not None and ARCH_LABEL in node.labels:
            return node.labels[ARCH_LABEL]
        if name in self._hardware:
            return self._hardware[name].arch
        if own is not None and (complete is None or _is_whole(own)):
            return own.architecture
        return complete.architecture if complete else ""

    def _typical(self, name: str, members: Collection[str], os: str) -> _Node | None:
        """Return the median node by memory, preferring the pool's own and those whose device plugins have started."""
        nodes = self._nodes.get(name)
        if nodes is None:
            return None
        alike = [node for node in nodes if node.labels.get(OS_LABEL, "linux") == os]
        nodes = [node for node in nodes if node.name in members] or alike or nodes
        counts = [sum(map(bool, node.allocatable.values())) for node in nodes]
        most = max(counts)
        nodes = [node for node, count in zip(nodes, counts, strict=True) if count == most]
        nodes.sort(key=lambda node: (node.allocatable[MEMORY], node.allocatable.get(PODS, 0), node.name))
        return nodes[(len(nodes) - 1) // 2]

    def _amounts(
        self, name: str, node: _Node | None, node_class: NodeClass | None, *, is_member: bool
    ) -> tuple[Mapping[str, str], Mapping[str, str]]:
        """Return a type's capacity and allocatable amounts."""
        own, complete = self.own(name), self.catalog.complete.get(name)
        settings = node_class.settings if node_class else DEFAULT_SETTINGS
        capacity: dict[str, int] = {}
        allocatable: dict[str, int] = {}
        if name in self._hardware:
            hardware = self._hardware[name]
            capacity = reservations.capacity_of(hardware, settings)
            allocatable = reservations.allocatable_of(hardware, capacity, settings)
            for resource in hardware.allocatable.keys() - settings.resources:
                allocatable[resource] = parse_quantity(hardware.allocatable[resource])
                capacity[resource] = max(capacity[resource], allocatable[resource])
            capacity[PODS] = allocatable[PODS]
            if own is None and node is None:
                return _texts(capacity), _texts(allocatable)
        elif complete is not None and not (own and _is_whole(own)):
            capacity, allocatable = _nanos(complete.capacity), _nanos(complete.allocatable)
        if node is not None:
            capacity, allocatable = capacity | node.capacity, allocatable | node.allocatable
        stated = own.capacity if own else {}
        whole = {PODS: MAX_PODS, **_texts(capacity), **stated}
        where = self._own[name][1] if own else "spec.cluster"
        left = allocatable_of(whole, own.reserved, where) if own else dict(whole)
        for resource in allocatable.keys() & capacity.keys() - (_reserved_resources(own.reserved) if own else set()):
            extra = parse_quantity(whole[resource]) - capacity[resource]
            if resource == MEMORY and 0 <= extra <= capacity[resource] * (_ADVERTISED - 1):
                extra = 0
            left[resource] = _text(max(allocatable[resource] + extra, 0))
        # The pool's own nodes show what its node class makes of the type, unless the class has changed since.
        before = node_class.before if node_class else None
        changed = set() if is_member and before is None else {*settings.resources, *(before or settings).resources}
        if changed and node_class is not None:
            hardware = self.hardware(name)
            hardware = replace(hardware, cloud=hardware.cloud or node_class.cloud)
            made = reservations.capacity_of(hardware, settings)
            whole |= _texts({key: made[key] for key in made if key in changed - {CPU, MEMORY, *stated}})
            computed = reservations.allocatable_of(hardware, _nanos(whole), settings)
            changed -= _reserved_resources(own.reserved) if own else set()
            left |= _texts({key: amount for key, amount in computed.items() if key in changed})
        return whole, left

    # ---- prices ------------------------------------------------------------------------------

    def price(self, name: str, zone: str, capacity_type: str) -> float | None:
        """Return the hourly price, or None if no source states it."""
        price = self.book.price(name, zone, capacity_type)
        own = self.own(name)
        for source in (own, self._hardware.get(name)):
            if price is None and source is not None:
                price = source.spot_price if capacity_type == SPOT else source.price
        if price is not None or name not in self.catalog.complete or (own and _is_whole(own)):
            return price
        offers = [offer for offer in self.catalog.complete[name].offers if offer.capacity_type == capacity_type]
        return min((offer.price for offer in [o for o in offers if o.zone in {zone, ""}] or offers), default=None)

    def estimate(self, name: str, zone: str, capacity_type: str, node: Manifest | None = None) -> float | None:
        """Estimate a missing price. `node` gives the shape of an unknown type. Without any shape, return None."""
        price = self.price(name, zone, ON_DEMAND)
        if price is None and name in self:
            shape = self.hardware(name)
            price = self._from_rates(replace(shape, gpus=0) if self._takes_gpus(name) else shape, zone)
        elif price is None:
            seen = None if node is None else _observed(node)
            if seen is None:
                return None
            capacity = seen.capacity | _nanos(_before_slicing(seen, 0))
            price = self._from_rates(_hardware_of(name, capacity, seen.labels.get(ARCH_LABEL, "")), zone, seen)
        if capacity_type == SPOT:
            price = round(price * (1 - self._spot_discount), 9)
        self.estimates.add((name, capacity_type, price))
        return price

    def with_attached_gpus(self, name: str, offer: Offer, members: Collection[str]) -> Offer:
        """Return an offer with the estimated price of the GPUs that these nodes have. A user's price includes them."""
        host = self._gpu_host(members) if self._takes_gpus(name) else None
        if host is None or not _physical_gpus(host):
            return offer
        own = self.own(name)
        stated = (self.book.price(name, offer.zone, terms) for terms in (offer.capacity_type, ON_DEMAND))
        if (own and own.price is not None) or any(price is not None for price in stated):
            return offer
        gpus = Hardware(name=name, cpus=0, memory=0, gpus=_physical_gpus(host))
        added = self._from_rates(gpus, offer.zone, host)
        if offer.capacity_type == SPOT:
            added *= 1 - self._spot_discount
        price = round(offer.price + added, 9)
        self.estimates.add((name, offer.capacity_type, price))
        return offer._replace(price=price)

    def _from_rates(self, shape: Hardware, zone: str, host: _Node | None = None) -> float:
        """Return the on-demand price by the built-in rates. `host` shows the GPU's model. Raises FieldError."""
        place = self._places.setdefault(shape.name, self._place or zone)
        if self._is_scaled(shape.name):
            return round(_list_price(shape, self._place, host) * self._per_dollar, 9)
        if self.book.rows and self.book.currency != DEFAULT_CURRENCY:
            problem = f"has no on-demand price for {shape.name or 'nodes without a type'}"
            raise FieldError("spec.prices.file", f"{problem}, and no row to estimate one in {self.book.currency} from")
        return _list_price(shape, place, host)

    def _is_scaled(self, name: str) -> bool:
        """Return whether a type's estimate follows the stated prices. Otherwise, a new type could seem to save."""
        is_new = name in self.inferred and not self.is_in_use(name)
        return (is_new or self.book.currency != DEFAULT_CURRENCY) and bool(self._ratios)

    @cached_property
    def _per_dollar(self) -> float:
        return median(ratio for _, ratio in self._ratios)

    @cached_property
    def _ratios(self) -> list[tuple[str, float]]:
        """Return types with the ratio of their stated price to the built-in one. Flat rates are the last resort."""
        offerings = {(name, zone) for name, zone, _ in self.book.rows} | {(name, "") for name in self.catalog.hardware}
        ratios = []
        for name, zone in offerings:
            price = self.price(name, zone, ON_DEMAND)
            shape = self.hardware(name) if name in self else generic.inferred(name)
            if price and shape and (dollars := _list_price(shape, self._place, self._typical(name, (), "linux"))):
                ratios.append((name, price / dollars))
        return [(name, ratio) for name, ratio in ratios if family_of_type(name)] or ratios

    def estimation(self, sold: Collection[str]) -> Estimation:
        """Return what the on-demand prices of the types `sold` rest on, as far as they were estimated."""
        places = {name: place for name, place in self._places.items() if name in sold}
        flat = {name for name in places if family_of_type(name) is None}
        scaled = set(filter(self._is_scaled, places))
        if scaled and not any(family_of_type(name) for name, _ in self._ratios):
            flat |= scaled
        return Estimation(
            places=places,
            flat=frozenset(flat),
            scaled=frozenset(scaled),
            currency=self.book.currency,
        )

    @property
    def _spot_discount(self) -> float:
        return generic.SPOT_DISCOUNT if self._discount is None else self._discount

    def warnings(self, estimation: Estimation) -> Iterator[str]:
        """Yield warnings that say what was assumed, and how to replace it."""
        yield from self.catalog.warnings
        if self.left_out:
            yield f"instance types without a price are not bought: {some_of(sorted(self.left_out))}"
        if estimation.places and self._is_fitted:
            # The answer about a cluster has a line on its estimates.
            return
        if basis := estimated_from([estimation]):
            yield f"estimated prices: costs come from {basis}; give your own with {Term.PRICES}"
        if spot := sorted({name or "nodes without a type" for name, terms, _ in self.estimates if terms == SPOT}):
            yield (
                f"estimated prices: no spot price is known for {some_of(spot)}: a discount of "
                f"{self._spot_discount * 100:g}% on the on-demand price is assumed; give spot prices with "
                f"{Term.PRICES}" + field_advice(", or set spec.provider.spot.discount")
            )


def unknown_type(name: str, types: InstanceTypes) -> str:
    """Return the message about an instance type whose shape no source has."""
    family = family_of_type(name)
    hint = near(name, sorted({*types.names, *(family.shapes if family else ())} - {name}))
    return f"instance type {name} is not known: name a catalog that has it with {Term.CATALOG}{hint}"


def region_of(spec: SimulationSpec, objects: Sequence[Manifest]) -> str:
    """Return the region that the simulation names, or else that of most nodes, or an empty string."""
    return spec.provider.region or _commonest(REGION_LABEL, objects)


def _commonest(label: str, objects: Sequence[Manifest]) -> str:
    values = Counter(filter(None, (labels_of_node(manifest).get(label) for manifest in objects)))
    return next((value for value, _ in values.most_common(1)), "")


def _observed(node: Manifest) -> _Node | None:
    """Return a dumped node's amounts, or None if it reports no CPU or memory, or is no machine."""
    status, labels = node.value.get("status") or {}, labels_of_node(node)
    allocatable = _nanos(status.get("allocatable") or status.get("capacity") or {})
    capacity = {**allocatable, **_nanos(status.get("capacity") or {})}
    if not (allocatable.get(CPU) and allocatable.get(MEMORY)) or is_serverless(labels):
        return None
    return _Node(node.name, labels, capacity, allocatable)


def _before_slicing(node: _Node, known: int) -> dict[str, str]:
    """Undo time-slicing, MPS and MIG, by the labels of the cloud or of NVIDIA's feature discovery."""

    def number(*endings: str) -> int:
        texts = (text for key, text in node.labels.items() if key.endswith(endings))
        return next((int(text) for text in texts if re.fullmatch("[0-9]{1,6}", text)), 0)

    def instances(profile: str) -> int:
        """Return how many MIG devices of a profile such as 2g.10gb one GPU has, taking it to have seven slices."""
        found = re.search(r"\b([1-7])g\b", profile)
        return 7 // int(found[1]) if found else 1

    advertised = {name: nanos // NANOS for name, nanos in node.capacity.items() if name.startswith((_NVIDIA, _MIG))}
    if not any(advertised.values()):
        return {}
    shares = number("nvidia.com/gpu.replicas", "gke-max-shared-clients-per-gpu") or 1
    # With MIG's single strategy, and on GKE, the devices are advertised and counted as if they were whole GPUs.
    slices = number("nvidia.com/gpu.slices.gi")
    profile = f"{slices}g" if slices else node.labels.get("cloud.google.com/gke-gpu-partition-size", "")
    whole = sum(amount / instances(f"{name} {profile}") for name, amount in advertised.items()) / shares
    counted = number("-gpu-count") or (0 if profile else number("nvidia.com/gpu.count"))
    count = known or counted or max(round(whole), 1)
    physical = dict.fromkeys(advertised, 0) | {_NVIDIA: count}
    return {name: str(amount) for name, amount in physical.items() if amount != advertised.get(name, 0)}


def _list_price(shape: Hardware, place: str, host: _Node | None) -> float:
    return generic.estimated_price(shape, place, host.labels.get(ACCELERATOR, "") if host else "")


def _physical_gpus(node: _Node) -> int:
    """Return the NVIDIA GPUs that a node is billed for. GKE labels a node before its driver runs."""
    count = (node.capacity | _nanos(_before_slicing(node, 0))).get(_NVIDIA, 0) // NANOS
    return count or int(ACCELERATOR in node.labels)


def _with_gpus(amounts: Mapping[str, str], of_host: Mapping[str, int]) -> dict[str, str]:
    """Return a type's amounts with the GPUs of another node in place of its own."""
    kept = {resource: amount for resource, amount in amounts.items() if not resource.startswith(_NVIDIA)}
    return kept | _texts({resource: nanos for resource, nanos in of_host.items() if resource.startswith(_NVIDIA)})


def _hardware_of(name: str, capacity: Mapping[str, int], architecture: str) -> Hardware:
    cpus = capacity[CPU] / NANOS
    return Hardware(
        name=name,
        cpus=cpus,
        memory=generic.advertised_memory(cpus, capacity[MEMORY] // MIB),
        cloud=cloud_of(name),
        architecture=architecture,
        gpus=sum(capacity.get(resource, 0) for resource in GPU_RESOURCES) // NANOS,
    )


def _kwok_labels(machine: MachineType) -> dict[str, str]:
    """Return the labels that Karpenter's kwok provider derives from a type (kwok/cloudprovider/helpers.go, v1.15.0)."""
    cpu = quantity_text(parse_quantity(machine.capacity.get("cpu", 0)))
    amount = parse_quantity(machine.capacity.get("memory", 0)) // NANOS
    units = {"Ti": 2**40, "Gi": 2**30, "Mi": 2**20, "Ki": 2**10, "": 1}
    memory = next(f"{amount // unit}{suffix}" for suffix, unit in units.items() if amount % unit == 0)
    size = re.fullmatch(r"\w+\.(nano|micro|small|medium|large|\d*xlarge|metal)", machine.name)
    family, *rest = re.split(r"[.-]", machine.name, maxsplit=1)
    values = {"cpu": cpu, "memory": memory, "size": size[1] if size else cpu, "family": family if rest else family[:1]}
    return {KWOK_PREFIX + key: value for key, value in values.items()}


def _is_whole(own: InstanceType) -> bool:
    """Return whether a type is complete by itself. It then replaces a type of kwok's format instead of adding to it."""
    return CPU in own.capacity and MEMORY in own.capacity


def _reserved_resources(reserved: Reservations) -> set[str]:
    """Return the resources for which the user has set a reservation or an eviction threshold."""
    found = {*reserved.kube, *reserved.system}
    usual = Reservations.model_fields["eviction_hard"].default
    return found | {name for signal, name in SIGNALS.items() if reserved.eviction_hard.get(signal) != usual[signal]}


def _nanos(amounts: Mapping[str, str | None]) -> dict[str, int]:
    return {name: parse_quantity(amount) for name, amount in amounts.items() if amount is not None}


def _text(nanos: int) -> str:
    return f"{nanos // MIB}Mi" if nanos and not nanos % MIB else quantity_text(nanos)


def _texts(amounts: Mapping[str, int]) -> dict[str, str]:
    return {name: _text(nanos) for name, nanos in amounts.items()}


def _check_type(each: InstanceType, where: str, *, is_known: bool) -> None:
    check_value(each.name, f"{where}.name")
    check_value(each.architecture, f"{where}.architecture")
    check_value(each.os, f"{where}.os")
    check_labels(each.labels, f"{where}.labels")
    for name in (CPU, MEMORY):
        if name not in each.capacity and not is_known:
            raise FieldError(f"{where}.capacity.{name}", "must be set: a node without it runs no pod")
    for name in (CPU, MEMORY, PODS):
        if not parse_quantity(each.capacity.get(name, MAX_PODS)):
            message = f"{shown(each.capacity[name])}: must be greater than zero: a node without it runs no pod"
            raise FieldError(f"{where}.capacity.{name}", message)
