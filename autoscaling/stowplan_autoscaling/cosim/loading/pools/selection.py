"""Which instance types and zones the requirements of a Karpenter NodePool allow."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import GCP, MACHINE_FAMILY
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.prices import generic
from stowplan_autoscaling.inputs.prices.hardware import TYPE_PREFIXES, cloud_of
from stowplan_autoscaling.inputs.prices.rates import cloud_rates, family_name, family_of_type
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.karpenter.labels import ARCH, INSTANCE_TYPE, OS, ZONE
from stowplan_autoscaling.supply.karpenter.requirement import Requirement, exists
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.pools import ON_DEMAND, Pool

from .instance_types import InstanceTypes, NodeClass, unknown_type
from .open_pools import OpenPool

ZONE_ID: Final = "topology.k8s.aws/zone-id"
_DEFAULT_ZONES: Final = ("zone-a", "zone-b", "zone-c")
_OPTIONAL: Final = ("-gpu-count", "-gpu-name", "-gpu-manufacturer", "-local-nvme", "-accelerator-")
"""A type without such a label has no such device. If it lacks any other label, its value is just not known."""
FAMILY_LABELS: Final = ("/instance-family", "/sku-series", MACHINE_FAMILY)
_OFFERED_BY_A_BOOK: Final = re.compile(
    r"[cmr]([5-9]|1\d)[a-z-]*\.(\d*x)?large|t(3|3a|4g)\.\w+"
    r"|(e2|n2|n2d)-(highcpu|standard|highmem)-\d+|Standard_[DE]\d+[adps]*_v[3-6]"
)
"""A row of a price book is enough to offer these types. Answers at stated prices must not change as the table grows."""

Labels = Mapping[str, str]


def satisfies(labels: Labels, requirement: Requirement) -> bool:
    """Whether a node with these labels meets a requirement; it does if nobody knows the label of its type."""
    value = labels.get(requirement.key)
    if value is not None:
        return requirement.has(value)
    return requirement.tolerates_absence or _is_unknown(requirement.key, labels)


def _is_unknown(key: str, labels: Labels) -> bool:
    """For a label that the type does not have."""
    if not key.startswith(TYPE_PREFIXES):
        return False
    if "-gpu-" in key:
        return any(each.endswith("-gpu-count") for each in labels)
    return not any(part in key for part in _OPTIONAL)


def unchecked_labels(requirements: Sequence[Requirement], pool: Pool, types: InstanceTypes) -> dict[str, str]:
    """Return the built-in types that a pool is only assumed to allow, each with a required label that is not known."""
    running = [machine for machine in pool.types if machine.name not in types.inferred]

    def is_shown(requirement: Requirement, name: str) -> bool:
        """Return whether a node of the family or a sibling shows it. An amount, such as bandwidth, grows with size."""
        for peer in running:
            value = peer.labels.get(requirement.key)
            if value is None or _group_of(peer.name) != _group_of(name):
                continue
            is_minimum = requirement.complement and requirement.lte is None
            if not value.isdecimal() or (is_minimum and types.hardware(name).cpus >= types.hardware(peer.name).cpus):
                return True
        return False

    return {
        machine.name: requirement.key
        for machine in pool.types
        if machine.name in types.inferred
        for requirement in requirements
        if requirement.key not in machine.labels and _is_unknown(requirement.key, machine.labels)
        if requirement._replace(min_values=None) != exists(requirement.key) and not is_shown(requirement, machine.name)
    }


def _group_of(name: str) -> str:
    family = family_of_type(name)
    return family.group if family else family_name(name)


def is_about_types(key: str, types: InstanceTypes) -> bool:
    """Whether the instance type decides the label."""
    return key in {INSTANCE_TYPE, ARCH, OS} or key.startswith(TYPE_PREFIXES) or key in types.own_label_keys


def allowed_types(
    requirements: Sequence[Requirement],
    types: InstanceTypes,
    node_class: NodeClass,
    warnings: list[str],
    running: Collection[str],
    before: Sequence[Sequence[Requirement]],
) -> tuple[dict[str, Labels], OpenPool | None]:
    """Return the types that meet requirements about types, with their labels. Raises FieldError if there is none.

    Without a catalog, built-in types fill in: always where no price is known, so that all prices are of one kind,
    and otherwise only if nothing else is allowed. A catalog of only the types in use says nothing against other types.
    `running` has the types of the pool's nodes, and `before` the requirements of each pool whose choice they show.
    The second value is set if the table of rates filled in.
    """

    def allowed(wanted: Sequence[Requirement], names: Iterable[str]) -> list[str]:
        return list(_meeting(wanted, names, types, node_class))

    def allowed_before(names: Iterable[str]) -> list[str]:
        candidates = list(names)
        return [name for earlier in before for name in allowed(earlier, candidates)]

    known, open_pool = types.names, None
    if not types.has_catalog:
        is_priced = bool(types.book.rows) or any(types.price(name, "", ON_DEMAND) is not None for name in known)
        named = types.assume(filter(None, map(generic.inferred, _named(requirements))))
        in_book = [row.instance_type for row in types.book.rows if _OFFERED_BY_A_BOOK.fullmatch(row.instance_type)]
        known += named + types.assume(filter(None, map(generic.inferred, in_book)))
        found = _meeting(requirements, known, types, node_class)
        if not found or not (is_priced or types.has_own):
            cloud = max(map(cloud_of, running or found), default=node_class.cloud)
            if cloud in cloud_rates():
                open_pool = OpenPool(cloud, types, partial(allowed, requirements))
                own = [name for name in (*running, *_named(requirements)) if name in types]
                for earlier in before:
                    own += types.assume(filter(None, map(generic.inferred, _named(earlier))))
                if not running:
                    own += open_pool.of_other_pools()
                known = open_pool.choose(own, None if requirements in before else allowed_before) or known
            else:
                shapes = {_shape(types, name) for name in found}
                names = types.assume(generic.generic_types(node_class.cloud))
                known += [name for name in names if _shape(types, name) not in shapes]
    elif all(map(types.is_in_use, known)):
        known += types.assume(filter(None, map(generic.inferred, _named(requirements))))
    found = _meeting(requirements, known, types, node_class)
    if not found:
        raise FieldError("", _why_none(requirements, [*known, *types.inferred], types, node_class))
    if types.inferred.isdisjoint(found) and not (types.has_catalog or types.has_own):
        warnings.append(f"there is no catalog, so it can only buy {some_of(list(found))}; name one with {Term.CATALOG}")
    real = [labels for name, labels in found.items() if name not in types.inferred]
    for key in (each.key for each in requirements):
        if count := sum(key not in labels and _is_unknown(key, labels) for labels in real):
            warnings.append(f"{key} is unknown for {count:,} instance types, so that requirement does not exclude them")
    return found, open_pool


def _shape(types: InstanceTypes, name: str) -> tuple[float, int, str, int]:
    hardware = types.hardware(name)
    return hardware.cpus, hardware.memory, hardware.arch, hardware.gpus


def _named(requirements: Iterable[Requirement]) -> Iterator[str]:
    for each in requirements:
        for value in () if each.complement else sorted(each.values):
            if each.key == INSTANCE_TYPE or each.key.endswith("/sku-name"):
                yield value
            elif each.key.endswith(FAMILY_LABELS):
                yield from _in_family(each.key, value)


def _in_family(label: str, family: str) -> list[str]:
    """Return the types of a family in the cloud of a label. AWS and Google Cloud both have families such as c4."""
    clouds = {kind.type_prefix: cloud.name for kind, cloud in node_classes()} | {MACHINE_FAMILY: GCP.name}
    own = next((name for prefix, name in clouds.items() if label.startswith(prefix)), "")
    return [name for name in generic.names_in_family(family) if not own or cloud_of(name) in {own, ""}]


def _meeting(
    requirements: Sequence[Requirement], names: Iterable[str], types: InstanceTypes, node_class: NodeClass
) -> dict[str, Labels]:
    candidates = ((name, types.labels(name, node_class)) for name in sorted(set(names)))
    return {
        name: labels
        for name, labels in candidates
        if all(satisfies(labels, each) for each in requirements) and (labels[OS], labels[ARCH]) != ("windows", "arm64")
    }


def _why_none(
    requirements: Sequence[Requirement], names: Sequence[str], types: InstanceTypes, node_class: NodeClass
) -> str:
    """Names the first requirement that leaves no type."""
    counts = range(1, len(requirements) + 1)
    last = next((count for count in counts if not _meeting(requirements[:count], names, types, node_class)), 0)
    if last and requirements[last - 1].key == INSTANCE_TYPE:
        wanted = list(_named([requirements[last - 1]]))
        if wanted and set(wanted).isdisjoint(names):
            return unknown_type(wanted[0], types)
    for named in (requirement for requirement in requirements if requirement.key == INSTANCE_TYPE):
        if known := sorted(set(_named([named])).intersection(names)):
            for other in requirements:
                if not _meeting([other], known, types, node_class):
                    return f"its requirement on {other.key} rules out {some_of(known)}: change that requirement too"
    about = f": none is left after the one on {requirements[last - 1].key}" if last else ""
    return f"no known instance type meets its requirements{about}; name a catalog that has one with {Term.CATALOG}"


def allowed_zones(
    requirements: Requirements,
    subnets: Mapping[str, str],
    types: InstanceTypes,
    objects: Sequence[Manifest],
    reserved: Iterable[str] = (),
) -> tuple[str, ...]:
    """The zones that a pool buys in. `subnets`: zone IDs by zone, of its node class. Raises FieldError.

    `reserved`: the zones of the node class's capacity reservations.
    """
    wanted, wanted_ids = requirements.get(ZONE), requirements.get(ZONE_ID)
    nodes = [labels for labels in map(labels_of_node, objects) if labels.get(ZONE)]
    ids = {**{labels[ZONE]: labels.get(ZONE_ID, "") for labels in nodes}, **subnets}
    ids = dict.fromkeys(reserved, "") | ids
    zones = set(subnets) or (set(ids) if wanted.complement else set(wanted.values))
    zones = zones or {each.zone for each in types.book.rows if each.zone}
    zones = zones or {offer.zone for each in types.catalog.complete.values() for offer in each.offers if offer.zone}
    if not zones:
        named = sorted({zone for each in objects for zone in _zones_in(each.value)})
        zones = {*named, *_DEFAULT_ZONES[len(named) :]}
    found = sorted(zone for zone in zones if wanted.has(zone) and (not ids.get(zone) or wanted_ids.has(ids[zone])))
    if not found:
        raise FieldError("", f"its requirements allow none of the zones {some_of(sorted(zones), 6)}")
    return tuple(found)


def _zones_in(value: Any) -> Iterator[str]:
    """Those that an object's selectors name."""
    if isinstance(value, dict):
        if isinstance(value.get(ZONE), str):
            yield value[ZONE]
        if value.get("key") == ZONE and value.get("operator", "In") == "In":
            yield from (each for each in value.get("values") or () if isinstance(each, str))
        value = list(value.values())
    for each in value if isinstance(value, list) else ():
        yield from _zones_in(each)
