"""Pools and machines in Karpenter's terms, and the offerings that are known to be out of stock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.spec.node_pools import duration_of
from stowplan_autoscaling.supply.karpenter.amounts import nano_amounts
from stowplan_autoscaling.supply.karpenter.instance_types import InstanceType, Offering, TypeTable
from stowplan_autoscaling.supply.karpenter.labels import (
    ARCH,
    CAPACITY_TYPE,
    INSTANCE_TYPE,
    NODE_POOL,
    OS,
    WELL_KNOWN,
    ZONE,
)
from stowplan_autoscaling.supply.karpenter.node_pools import Budget, Disruption, NodePool
from stowplan_autoscaling.supply.karpenter.options import Options
from stowplan_autoscaling.supply.karpenter.requirement import Requirement, one_of
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.karpenter.scheduler import Catalogue, Engine
from stowplan_autoscaling.supply.pools import POOL_LABEL, RESERVED, MachineType, Offer, Pool
from stowplan_scheduler.selectors import DOES_NOT_EXIST

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.supply import KarpenterSpec
    from stowplan_autoscaling.supply.karpenter.releases import CoreRules
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_scheduler.objects import Pod

BLACKLISTED: Final = 3 * MINUTE
"""For so long an offering that was out of stock, or of which a spot machine was taken back, is not asked for (the AWS
provider's unavailable offerings cache)."""


def options_of(spec: KarpenterSpec, pools: Sequence[Pool], rules: CoreRules) -> Options:
    """The settings. Labels of machine types can be selected on although no pool mentions them."""
    own = {key for pool in pools for machine in pool.all_types for key in machine.labels}
    return Options(
        ignore_preferences=spec.preference_policy == "Ignore",
        min_values_policy=spec.min_values_policy,
        spot_to_spot=spec.spot_to_spot_consolidation,
        batch_idle=spec.batch_idle_duration,
        batch_max=spec.batch_max_duration,
        well_known=WELL_KNOWN | own,
        rules=rules,
    )


def node_pool_of(pool: Pool, *, names_types: bool = False) -> NodePool:
    """A pool as a NodePool. A maximum of nodes is a limit.

    `names_types`: its requirements say which types it takes, of more that the provider offers it.
    """
    spec = pool.spec
    names = (one_of(INSTANCE_TYPE, *(machine.name for machine in pool.types)),) if names_types else ()
    limits = nano_amounts(spec.limits)
    if spec.max is not None and pool.replicas is None:
        most = spec.max * 10**9
        limits["nodes"] = min(most, limits.get("nodes", most))
    disruption = spec.disruption
    offers = [offer for machine in pool.types for offer in machine.offers]
    return NodePool(
        name=pool.name,
        requirements=(
            one_of(ZONE, *sorted({offer.zone for offer in offers})),
            one_of(CAPACITY_TYPE, *sorted({offer.capacity_type for offer in offers})),
            *names,
            *pool.requirements,
        ),
        weight=spec.weight,
        replicas=pool.replicas,
        labels={POOL_LABEL: pool.name, **spec.labels},
        taints=pool.taints,
        startup_taints=pool.startup_taints,
        limits=limits or None,
        disruption=Disruption(
            policy=disruption.consolidation_policy,
            consolidate_after=duration_of(disruption.consolidate_after),
            budgets=tuple(
                Budget(
                    nodes=each.nodes,
                    reasons=each.reasons or None,
                    schedule=each.schedule or None,
                    duration=each.duration,
                )
                for each in disruption.budgets
            ),
        ),
        expire_after=duration_of(disruption.expire_after),
        termination_grace_period=disruption.termination_grace_period,
    )


class Shelf:
    """What can be had, as far as is known: the catalogue is rebuilt when that changes."""

    def __init__(self, engine: Engine, pools: Sequence[Pool], node_pools: Mapping[str, NodePool]) -> None:
        self._engine = engine
        self._pools = pools
        self._node_pools = node_pools
        self._until: dict[tuple[str, str, Offer], int] = {}
        self._reservations = Counter[tuple[str, str]]()
        for pool in pools:
            self._reservations.update(pool.reserved)
        self._full: set[tuple[str, str]] = set()
        self._daemons: tuple[Pod, ...] = ()
        self._catalogue: Catalogue | None = None

    def set_daemons(self, pods: Sequence[Pod]) -> None:
        """A pod of each DaemonSet."""
        self._daemons = tuple(pods)
        self._catalogue = None

    def forget(self) -> None:
        """A node pool has changed."""
        self._catalogue = None

    def mark(self, pools: Iterable[str], machine: str, offer: Offer, now: int) -> None:
        """An offering is not to be had for these pools."""
        for pool in pools:
            self._until[pool, machine, offer] = now + BLACKLISTED
        self._catalogue = None

    def count_reserved(self, machines: Iterable[Machine]) -> None:
        """Note which reservations these machines use up."""
        if not self._reservations:
            return
        used = Counter((each.type.name, each.offer.zone) for each in machines if each.offer.capacity_type == RESERVED)
        full = {place for place, size in self._reservations.items() if used[place] >= size}
        if full != self._full:
            self._full, self._catalogue = full, None

    def is_used_up(self, machine: str, offer: Offer) -> bool:
        """Return whether the offer is a reservation without a free instance."""
        return offer.capacity_type == RESERVED and (machine, offer.zone) in self._full

    def catalogue(self, now: int) -> Catalogue:
        """What can be had now."""
        over = [key for key, until in self._until.items() if until <= now] if self._until else ()
        for key in over:
            del self._until[key]
        if self._catalogue is None or over:
            tables = {pool.name: self._table(pool) for pool in self._pools}
            engine = self._engine
            self._catalogue = Catalogue(
                [*self._node_pools.values()], tables, self._daemons, engine.options, engine.axis
            )
        return self._catalogue

    def _table(self, pool: Pool) -> TypeTable:
        given = {NODE_POOL, ZONE, CAPACITY_TYPE, *self._node_pools[pool.name].labels}
        open_keys = sorted(self._engine.options.well_known - given)
        return self._engine.table([self._type(pool, machine, open_keys) for machine in pool.all_types])

    def _type(self, pool: Pool, machine: MachineType, open_keys: Sequence[str]) -> InstanceType:
        """`open_keys`: labels that Karpenter takes a machine to get, unless its type says that it will not."""
        offerings = tuple(
            Offering(
                offer.zone,
                offer.capacity_type,
                pool.weighted(machine, pool.assumed_prices.get((machine.name, offer), offer.price)),
                available=(pool.name, machine.name, offer) not in self._until
                and not self.is_used_up(machine.name, offer),
            )
            for offer in machine.offers
        )
        labels = {INSTANCE_TYPE: machine.name, ARCH: machine.architecture, OS: machine.os, **machine.labels}
        assumed = pool.assumed_amounts.get(machine.name, {})
        capacity, allocatable = (nano_amounts({**each, **assumed}) for each in (machine.capacity, machine.allocatable))
        return InstanceType(
            name=machine.name,
            requirements=Requirements.of(
                [
                    *(one_of(key, value) for key, value in labels.items()),
                    *(Requirement.of(key, DOES_NOT_EXIST) for key in open_keys if key not in labels),
                    one_of(ZONE, *sorted({offer.zone for offer in offerings})),
                    one_of(CAPACITY_TYPE, *sorted({offer.capacity_type for offer in offerings})),
                ]
            ),
            offerings=offerings,
            capacity=capacity,
            overhead={name: nanos - allocatable.get(name, 0) for name, nanos in capacity.items()},
        )
