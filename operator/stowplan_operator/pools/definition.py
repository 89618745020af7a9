"""From a NodePool's spec to a pool in the engine's terms, checked as `stowplan simulate` checks it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

import msgspec
from pydantic import ValidationError

from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.pools.from_spec import pools_of
from stowplan_autoscaling.loading.pools.instance_types import Catalog, InstanceTypes
from stowplan_autoscaling.loading.pools.own import KWOK_KEY as KWOK_KEY  # noqa: PLC0414 - also imported from here
from stowplan_autoscaling.loading.validation.node_labels import check_labels
from stowplan_autoscaling.prices import NO_PRICES
from stowplan_autoscaling.spec.cluster import Taint
from stowplan_autoscaling.spec.errors import field_error
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import NodeGroup
from stowplan_autoscaling.supply.loops.autoscaler_setup import node_group_of
from stowplan_autoscaling.supply.loops.pool_rules import group_options, may_leave, removes
from stowplan_autoscaling.supply.pools import (
    CAPACITY_TYPE_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    POOL_LABEL,
    MachineType,
    Pool,
)
from stowplan_operator.resources.envelope import API_VERSION
from stowplan_operator.resources.node_pool import KIND, KWOK, RECOMMEND, SCALE, NodePool, NodePoolSpec, as_simulated
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Node
from stowplan_scheduler.quantity import parse_quantity

from .report import INVALID, MODE_NOT_ALLOWED, TARGET_NOT_ALLOWED, PoolError
from .settings import PoolSettings

_DEFAULT_MAX: Final = 1000
_TRUSTED_DOMAINS: Final = ("node-role.kubernetes.io", "node-restriction.kubernetes.io")
"""Labels that clusters rely on because a node cannot give them to itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Definition:
    """One generation of a valid NodePool. `groups`: the engine's node group for each instance type, by its name."""

    uid: str
    spec: NodePoolSpec
    pool: Pool
    groups: Mapping[str, NodeGroup]

    @property
    def name(self) -> str:
        """The NodePool's name."""
        return self.pool.name

    @property
    def acts(self) -> bool:
        """Whether it changes the cluster."""
        return self.spec.mode != RECOMMEND

    @property
    def startup_taints(self) -> set[str]:
        """Their keys. Fake nodes get none: nothing would remove them."""
        return set() if self.spec.mode == KWOK else {taint.key for taint in self.spec.startup_taints}

    def selects(self, node: Node) -> bool:
        """Whether spec.nodeSelector, or its default, matches."""
        labels = node.metadata.labels
        if self.spec.node_selector:
            return self.spec.node_selector.items() <= labels.items()
        return (labels.get(POOL_LABEL) or labels.get(KARPENTER_POOL_LABEL)) == self.name

    def type_of(self, node: Node | None) -> MachineType:
        """The instance type that the node's label names; the first one otherwise."""
        name = None if node is None else node.metadata.labels.get(INSTANCE_TYPE_LABEL)
        return next((each for each in self.pool.types if each.name == name), self.pool.types[0])

    def price_of(self, node: Node) -> float:
        """Per hour, of the offer closest to the node's labels."""
        labels = node.metadata.labels
        terms, zone = labels.get(CAPACITY_TYPE_LABEL), labels.get(ZONE_LABEL)
        return max(self.type_of(node).offers, key=lambda each: (each.capacity_type == terms, each.zone == zone)).price

    def room(self, kind: MachineType, sizes: Mapping[str, int]) -> int:
        """How many more nodes of a type fit within max and limits; negative above them. `sizes`: nodes by type."""
        room = (_DEFAULT_MAX if self.spec.max is None else self.spec.max) - sum(sizes.values())
        for resource, limit in self.spec.limits.items():
            amounts = {each.name: parse_quantity(each.capacity.get(resource, 0)) for each in self.pool.types}
            if resource == "nodes":
                amounts = dict.fromkeys(amounts, parse_quantity(1))
            if amounts[kind.name]:
                used = sum(amounts[name] * count for name, count in sizes.items())
                room = min(room, (parse_quantity(limit) - used) // amounts[kind.name])
        return room

    def allows(self, reason: str) -> bool:
        """Whether the consolidation policy ever removes a node for this reason."""
        return removes(self.spec.disruption, reason)

    def budget(self, reason: str, nodes: int, now: int) -> int:
        """How many of its nodes may be leaving at once for this reason."""
        return may_leave(self.spec.disruption, reason, nodes, now)


def define(
    name: str, uid: str, spec: Mapping[str, Any], settings: PoolSettings, nodes: Iterable[Node] = ()
) -> Definition:
    """Raises PoolError if the spec is invalid or asks for more than the settings allow."""
    try:
        parsed, pool = checked(name, spec, nodes)
    except FieldError as error:
        raise PoolError(INVALID, f"{error.field}: {error.message}") from None
    _check_allowed(parsed, settings)
    if parsed.mode == KWOK and settings.kwok_taint and not any(_is_kwok_taint(each) for each in parsed.taints):
        taints = (*parsed.taints, Taint(key=KWOK_KEY, value="fake", effect="NoSchedule"))
        pool = replace(pool, spec=pool.spec.model_copy(update={"taints": taints}))
    return Definition(
        uid=uid,
        spec=parsed,
        pool=pool,
        groups={kind.name: _group(pool, kind, parsed) for kind in pool.types},
    )


def checked(name: str, spec: Mapping[str, Any], nodes: Iterable[Node] = ()) -> tuple[NodePoolSpec, Pool]:
    """The spec, and the pool with its instance types and prices. Raises FieldError."""
    try:
        resource = NodePool.model_validate(
            {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name}, "spec": spec}
        )
        simulated = as_simulated(resource)
    except ValidationError as error:
        raise field_error(error, NodePool) from None
    parsed = resource.spec
    _check_mode(parsed)
    samples = _sample_nodes(parsed, nodes)
    # Without a simulated autoscaler: min (Cluster Autoscaler) and limits (Karpenter) are both supported here.
    alone = SimulationSpec.model_validate({"duration": "1h", "cluster": {}, "supply": {"none": {}}}).model_copy(
        update={"provider": parsed.provider, "node_pools": (simulated,), "instance_types": parsed.machines}
    )
    try:
        (pool,) = pools_of(alone, InstanceTypes(alone, Catalog(), NO_PRICES, samples))
    except FieldError as error:
        raise FieldError(_own_field(error.field), error.message) from None
    for kind in pool.types:
        if not kind.offers:
            raise FieldError("spec.machines", f"{shown(kind.name)}: has no price for spec.capacityTypes")
    return parsed, pool


def _sample_nodes(spec: NodePoolSpec, nodes: Iterable[Node]) -> list[Manifest]:
    """Return a node of each type whose CPU or memory the pool omits, if possible one that it selects.

    Raises FieldError for a pool that changes nodes: it was Invalid before, and an upgrade must not start it.
    """
    ordered = sorted(nodes, key=lambda node: (spec.node_selector.items() <= node.metadata.labels.items(), node.key))
    by_type = {node.metadata.labels.get(INSTANCE_TYPE_LABEL): node for node in ordered}
    samples = []
    for index, machine in enumerate(spec.machines):
        missing = [resource for resource in ("cpu", "memory") if resource not in machine.capacity]
        if not missing:
            continue
        field, node = f"spec.machines[{index}].capacity.{missing[0]}", by_type.get(machine.name)
        if node is None:
            raise FieldError(field, f"must be set: no node has the label {INSTANCE_TYPE_LABEL}={machine.name}")
        if spec.mode != RECOMMEND:
            capacity = {**node.status.allocatable, **node.status.capacity}
            line = f"capacity: {{cpu: {capacity.get('cpu')}, memory: {capacity.get('memory')}}}"
            raise FieldError(field, f"must be set in mode {spec.mode}. Node {node.key} has `{line}`")
        value = msgspec.to_builtins(node)
        samples.append(
            Manifest(kind="Node", api_version="v1", namespace="", name=node.key, value=value, place="", dumped=True)
        )
    return samples


def _own_field(field: str) -> str:
    """The NodePool's field for one of the simulation around it."""
    if field.startswith("spec.nodePools[0].instanceTypes"):
        return "spec.machines"
    return field.replace("spec.nodePools[0]", "spec", 1).replace("spec.instanceTypes", "spec.machines", 1)


def _check_mode(spec: NodePoolSpec) -> None:
    check_labels(spec.node_selector, "spec.nodeSelector")
    if spec.mode == RECOMMEND:
        return
    for field, values in (("machines", spec.machines), ("capacityTypes", spec.capacity_types)):
        if len(values) > 1:
            raise FieldError(f"spec.{field}", f"mode {spec.mode} takes exactly one: use one pool for each")
    if spec.mode == SCALE and spec.target is None:
        raise FieldError("spec.target", "is required in mode Scale")
    if spec.mode != KWOK:
        return
    for field, labels in (("spec.labels", spec.labels), ("spec.machines[0].labels", spec.machines[0].labels)):
        for key in labels:
            if key.partition("/")[0].endswith(_TRUSTED_DOMAINS):
                raise FieldError(field, f"{shown(key)}: fake nodes cannot have role or node-restriction labels")


def _check_allowed(spec: NodePoolSpec, settings: PoolSettings) -> None:
    if spec.mode == KWOK and not settings.kwok:
        raise PoolError(MODE_NOT_ALLOWED, "mode Kwok needs the chart's pools.kwok.enabled (--allow-kwok-pools)")
    target = spec.target
    if spec.mode == SCALE and target and not settings.allowed_resources(target.group, target.namespace, target.name):
        raise not_allowed(spec)


def not_allowed(spec: NodePoolSpec) -> PoolError:
    """The error for a target that the admin has not allowed."""
    message = f"{spec.target} is not listed in the chart's pools.scaleTargets (--allow-scale-target)"
    return PoolError(TARGET_NOT_ALLOWED, message)


def _is_kwok_taint(taint: Taint) -> bool:
    return (taint.key, taint.effect) == (KWOK_KEY, "NoSchedule")


def _group(pool: Pool, kind: MachineType, spec: NodePoolSpec) -> NodeGroup:
    offers = tuple(sorted(kind.offers, key=lambda each: each.price))
    group = node_group_of(replace(pool, types=(replace(kind, offers=offers),)))
    template, own = group.template, spec.autoscaling
    labels = {**template.metadata.labels, **({} if spec.mode == KWOK else spec.node_selector)}
    return replace(
        group,
        id=f"{pool.name}/{kind.name}",
        template=msgspec.structs.replace(template, metadata=msgspec.structs.replace(template.metadata, labels=labels)),
        options=group_options(own),
    )
