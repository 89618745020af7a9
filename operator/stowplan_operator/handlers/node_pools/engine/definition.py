"""From a NodePool's spec to a pool in the engine's terms, checked as `stowplan simulate` checks it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from pydantic import ValidationError

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.pools.from_spec import pools_of
from stowplan_autoscaling.cosim.loading.pools.instance_types import Catalog, InstanceTypes
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_key, check_labels, check_value
from stowplan_autoscaling.inputs.decode import field_path
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.prices.book import NO_PRICES
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.errors import field_error
from stowplan_autoscaling.inputs.spec.node_pools import InstanceType
from stowplan_autoscaling.supply.loops.pool_rules import may_leave, removes
from stowplan_autoscaling.supply.own_pools.pool import PoolState
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, KWOK_KEY, Operation, Pool
from stowplan_operator.resources.envelope import API_VERSION
from stowplan_operator.resources.node_pool import KIND, KWOK, RECOMMEND, SCALE, NodePool, NodePoolSpec, as_simulated
from stowplan_scheduler.objects import Node

from .from_nodes import completed, selects, with_usable_offers
from .prices import NO_AUTOSCALER, NodePrices, manifest_of
from .report import INVALID, MODE_NOT_ALLOWED, TARGET_NOT_ALLOWED, PoolError
from .settings import PoolSettings

_ANY_MACHINE: Final = InstanceType(name="any", capacity={"cpu": "1", "memory": "1Gi"})
"""This stands in while the other fields of a pool without machines and nodes are checked."""
_TRUSTED_DOMAINS: Final = ("node-role.kubernetes.io", "node-restriction.kubernetes.io")
"""Labels that clusters rely on because a node cannot give them to itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Definition:
    """One generation of a valid NodePool. `state` is what the engine has learnt about it."""

    uid: str
    spec: NodePoolSpec
    pool: Pool
    state: PoolState
    prices: NodePrices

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
        return selects(self.name, self.spec, node)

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
    nodes = list(nodes)
    try:
        parsed, pool, types = _resolved(name, spec, nodes)
    except FieldError as error:
        raise PoolError(INVALID, f"{error.field}: {error.message}") from None
    _check_allowed(parsed, settings)
    if parsed.mode == KWOK and settings.kwok_taint and not any(_is_kwok_taint(each) for each in parsed.taints):
        taints = (*parsed.taints, Taint(key=KWOK_KEY, value="fake", effect="NoSchedule"))
        pool = replace(pool, spec=pool.spec.model_copy(update={"taints": taints}))
    prices = NodePrices(parsed, types)
    if parsed.mode == RECOMMEND:
        pool = with_usable_offers(pool, parsed, nodes, prices)
    selector = {} if parsed.mode == KWOK else parsed.node_selector
    pool = replace(
        pool,
        spec=pool.spec.model_copy(update={"autoscaling": parsed.autoscaling}),
        operation=Operation(mode=parsed.mode, limits=parsed.limits, labels={**parsed.labels, **selector}),
    )
    return Definition(uid=uid, spec=parsed, pool=pool, state=PoolState(pool), prices=prices)


def checked(name: str, spec: Mapping[str, Any], nodes: Iterable[Node] = ()) -> tuple[NodePoolSpec, Pool]:
    """The spec, and the pool with its instance types and prices. Raises FieldError."""
    parsed, pool, _ = _resolved(name, spec, list(nodes))
    return parsed, pool


def _resolved(name: str, spec: Mapping[str, Any], nodes: list[Node]) -> tuple[NodePoolSpec, Pool, InstanceTypes]:
    try:
        resource = NodePool.model_validate(
            {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name}, "spec": spec}
        )
        full = completed(name, resource.spec, nodes)
        machines = full.machines or (_ANY_MACHINE,)
        simulated = as_simulated(resource.model_copy(update={"spec": full.model_copy(update={"machines": machines})}))
    except ValidationError as error:
        raise field_error(error, NodePool) from None
    parsed = resource.spec
    _check_mode(parsed)
    samples = _sample_nodes(name, full, nodes)
    # Without a simulated autoscaler: min (Cluster Autoscaler) and limits (Karpenter) are both supported here.
    alone = NO_AUTOSCALER.model_copy(
        update={"provider": parsed.provider, "node_pools": (simulated,), "instance_types": machines}
    )
    try:
        types = InstanceTypes(alone, Catalog(), NO_PRICES, samples)
        (pool,) = pools_of(alone, types)
    except FieldError as error:
        raise FieldError(_own_field(error.field), error.message) from None
    for kind in pool.types:
        if not kind.offers:
            raise FieldError("spec.machines", f"{shown(kind.name)}: has no price for spec.capacityTypes")
    return parsed, pool if full.machines else replace(pool, types=()), types


def _sample_nodes(name: str, spec: NodePoolSpec, nodes: Iterable[Node]) -> list[Manifest]:
    """Return a node of each type whose CPU or memory the pool omits, if possible one that it selects.

    Raises FieldError for a pool that changes nodes: it was Invalid before, and an upgrade must not start it.
    """
    ordered = sorted(nodes, key=lambda node: (selects(name, spec, node), node.key))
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
        samples.append(manifest_of(node))
    return samples


def _own_field(field: str) -> str:
    """The NodePool's field for one of the simulation around it."""
    if field.startswith("spec.nodePools[0].instanceTypes"):
        return "spec.machines"
    return field.replace("spec.nodePools[0]", "spec", 1).replace("spec.instanceTypes", "spec.machines", 1)


def _check_mode(spec: NodePoolSpec) -> None:
    if spec.mode == RECOMMEND:
        for key, value in spec.node_selector.items():
            check_key(key, "spec.nodeSelector")
            check_value(value, field_path("spec.nodeSelector", key))
        return
    # A stored pool with such a selector is Invalid, and an upgrade must not start it.
    check_labels(spec.node_selector, "spec.nodeSelector")
    if not spec.machines:
        raise FieldError("spec.machines", f"is required in mode {spec.mode}")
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
