"""Price a change by its requests, at the price with overhead: a pool's cost over the requests of its workloads."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, GPUS, MEMORY, amounts_of
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.prices.shares import RATES
from stowplan_autoscaling.questions.diff.restarts import new_jobs
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.measures.pool_use import PoolUse, is_autoscaled
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_scheduler.resources import pod_requests

from .fluidity import LEAST_NODES, may_get_own_nodes, share_held_by_requests, title_of, why_not_fluid
from .holds import PoolHold, pool_holds

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.supply.pools import Pool

    from .recorded import RecordedCluster

_SMALL_SHARE: Final = 0.05
"""If a pool's requests move by more than this share, the packing changes and its node count can show the change."""
_JITTER: Final = 0.01
"""Surge pods and an HPA's jitter move a workload's requests by up to this share."""
_OTHER_RATIO: Final = 1.15
"""An instance type is another choice if its ratio of memory to CPU differs from today's by this factor."""
_OF_IDLE_RESOURCE: Final = 0.15
"""A resource that does not hold a pool may add at most this share to a price, which is the accuracy of that price."""
_LEAST_SURE: Final = 0.25
"""A saving is claimed only if whole nodes give at least this share of it. `make test-small-run` checks the choice."""
_MANY_NODES: Final = 30
"""In a cluster of this many nodes, whole runs differ by more than half a node by chance."""
_FEW_PODS: Final = 0.1
"""Room that at most this share of a pool's pods fit is likely to stay empty."""


@dataclass(frozen=True, slots=True)
class PoolChange:
    """A pool before and after a change. `shares` has the part of each resized workload that runs in it."""

    before: PoolHold
    after: PoolHold
    shares: Mapping[str, float]


class RequestPrice:
    """What a change of workloads does to the requests of their pools. `seeds` pairs the runs before and after it."""

    def __init__(
        self, before: RecordedCluster, after: RecordedCluster, changes: Changes,
        seeds: Sequence[tuple[Measures, Measures]],
    ) -> None:  # fmt: skip
        self._before, self._after, self._seeds = before, after, seeds
        self._scaled_by_hand = _edited_at(changes, "spec.replicas")
        self.new_jobs = new_jobs(before.placement.loaded, after.placement.loaded)
        self.rolled_out = _edited_at(changes, "spec.template")
        growth = {name: np.array([self._growth(name, *runs) for runs in seeds]) for name in changes.workloads}
        self.growth = {name: table for name, table in growth.items() if table.any() or self._has_other_pods(name)}
        """The cores, bytes, GPUs and pods that each resized workload gains, with a row for each seed."""

    def moves(self, direction: float) -> bool:
        """Return whether some request moves in the direction of a number's sign, or may do so."""
        return any((direction * table.mean(axis=0) > 0).any() or not table.any() for table in self.growth.values())

    @cached_property
    def pools(self) -> list[PoolChange]:
        """Return the pools of the resized workloads."""
        if not self.growth:
            return []
        old, new = self._seeds[0]
        before, after = (
            pool_holds(side, old.footprints | {name: _footprint(run, name) for name in self.growth})
            for side, run in ((self._before, old), (self._after, new))
        )
        later = {node: hold for hold in after for node in hold.nodes}
        pairs = [(hold, later.get(hold.nodes[0], hold)) for hold in before]
        shares: list[dict[str, float]] = [{} for _ in pairs]
        for name in self.growth:
            pods = [
                sum(side.workloads[name].number.mean() for side in pair if name in side.workloads) for pair in pairs
            ]
            for index in np.flatnonzero(pods):
                shares[index][name] = float(pods[index] / sum(pods))
        return [PoolChange(*pair, own) for pair, own in zip(pairs, shares, strict=True) if own]

    @cached_property
    def is_slight(self) -> bool:
        """Return whether the price is too small for the nodes of whole runs to show."""
        nodes = self._before.mean_nodes
        if nodes < _MANY_NODES:
            return False
        # An idle resource has no price, but a whole node's worth more of it can still spoil the packing.
        if any((self._growth_in(pool) > pool.before.offered[COMPUTE]).any() for pool in self.pools):
            return False
        half_a_node = HOURS_PER_MONTH * self._before.hourly / nodes / 2
        return sum(abs(float(self._monthly(pool).mean())) for pool in self.pools) < half_a_node

    def objections(self) -> Iterator[str]:
        """Yield a clause for each reason why the requests cannot set the price."""
        for pool in self.pools:
            yield from filter(None, (why_not_fluid(side, pool.shares) for side in (pool.before, pool.after)))
            growth = self._growth_in(pool)
            requested = np.zeros(2)
            for pods in pool.before.workloads.values():
                requested += pods.size * pods.number.mean()
            if np.any(np.abs(growth) > _SMALL_SHARE * requested) and not self.is_slight:
                yield f"the requests of {title_of(pool.before)} move by more than {_SMALL_SHARE:.0%}"
            if self._is_priced_by_idle_resource(pool, growth, requested) and not self.is_slight:
                yield f"the change is mostly of a resource that does not hold {title_of(pool.before)}"
            if self._monthly(pool).mean() < 0 and pool.after.held_by("kept").any():
                yield f"a rule against scale-down may keep the room that is freed in {title_of(pool.before)}"
            scaled = {node for own in self._autoscaled(pool.before) for node in own.given}
            for name in pool.shares:
                allowed = scaled.intersection(self._side_with(name).placement.nodes_for(name))
                if len(allowed) < min(LEAST_NODES, len(scaled)):
                    yield f"{name} may run on only a few nodes, whose cost moves in steps"
                grows = name in pool.after.workloads and (self.growth[name].mean(axis=0) > 0).any()
                if grows and may_get_own_nodes(self._after.placement, pool.after, name):
                    yield f"the pods of {name} are kept apart, so they may need nodes of their own"
        for name, growth in self.growth.items():
            if growth[:, GPUS].any() or not any(name in pool.shares for pool in self.pools):
                yield f"{name} may need other nodes than those that the window begins with"

    def doubts_about_saving(self) -> Iterator[str]:
        """Yield a clause for each reason why the freed requests may remove no node."""
        rise = self.monthly.mean()
        if rise >= 0:
            return
        _, most = self.in_whole_nodes()
        if most > _LEAST_SURE * rise:
            yield "the pool rarely scales up or down in the window, so the lower requests may remove no node"
        for name in self.leaving_gaps():
            yield f"the room that each pod of {name} frees may be too small for another pod"

    @property
    def is_held_by_requests(self) -> bool:
        """Return whether CPU or memory holds one of the pools for most of the window."""
        return any(share_held_by_requests(pool.after) > 0.5 for pool in self.pools)

    @cached_property
    def monthly(self) -> Floats:
        """Return what the change adds to the cost of a month, by seed."""
        return sum(map(self._monthly, self.pools), np.zeros(len(self._seeds)))

    def in_whole_nodes(self) -> tuple[float, float]:
        """Return the least and the most that a month costs more if nodes come whole, however full the last one is.

        Under a steady load, half a node of requests costs nothing or one node. The more nodes the load adds and
        removes anyway, the closer both bounds are to the price.
        """
        least = most = 0.0
        for pool in self.pools:
            needed = pool.before.needed
            if pool.before.held_by("kept").any():
                # A node that a peak has added may stay.
                needed = np.maximum.accumulate(needed)
            uses = [use for use in self._seeds[0][0].pools or () if use.pool in pool.before.pools]
            node = HOURS_PER_MONTH * sum(use.hourly for use in uses) / max(float(needed.mean()), 1.0)
            smooth = np.interp(np.linspace(0, 1, 3000), np.linspace(0, 1, len(needed)), needed)
            added = float(self._monthly(pool).mean()) / node if node else 0.0
            # The extremes are where a sample is just below or just above a whole number of nodes.
            levels = smooth - np.concatenate([needed - 1e-9, needed + 1e-9])[:, None]
            steps = (np.ceil(levels + added) - np.ceil(levels)).mean(axis=1)
            least += node * min(float(steps.min()), added)
            most += node * max(float(steps.max()), added)
            if added > 0 or (added == 0 and self.moves(1)):
                # The gaps between pods may cost one more node, until the load next adds or removes one.
                most += node / (1 + float(np.abs(np.diff(needed)).sum()))
        return least, most

    def leaving_gaps(self) -> Iterator[str]:
        """Yield the workloads whose pods shrink, in what holds their pool, by too little to let another pod in."""
        for pool in self.pools:
            sizes = np.array([pods.size for pods in pool.after.workloads.values()]).reshape(-1, 2)
            numbers = np.array([pods.number.mean() for pods in pool.after.workloads.values()])
            for name in filter(self._is_on_both_sides, pool.shares):
                freed = (self._before.requested[name].pod - self._after.requested[name].pod)[COMPUTE]
                is_gap = (freed > 0) & (numbers @ (sizes <= freed) <= _FEW_PODS * numbers.sum())
                if is_gap[_holding(pool.after)].any():
                    yield name

    def _is_priced_by_idle_resource(self, pool: PoolChange, growth: Floats, requested: Floats) -> bool:
        """Return whether CPU or memory would add to the price although the other one holds the pool.

        With a choice of instance types, `_monthly` prices both. But the autoscaler need not make use of that choice.
        """
        is_holding = _holding(pool.after)
        if not is_holding.any() or not requested.all() or not self._can_choose_ratio(pool.before, is_holding):
            return False
        together = float(growth @ RATES / (requested @ RATES))
        by_holders = (growth / requested)[is_holding] * np.sign(together)
        return bool(abs(together) > (1 + _OF_IDLE_RESOURCE) * by_holders.max())

    def _growth_in(self, pool: PoolChange) -> Floats:
        """Return the cores and bytes that the change adds to the requests of a pool."""
        growth = np.zeros(2)
        for name, share in pool.shares.items():
            growth += share * self.growth[name].mean(axis=0)[COMPUTE]
        return growth

    def _autoscaled(self, hold: PoolHold) -> list[Pool]:
        loaded = self._before.placement.loaded
        return [pool for pool in loaded.pools if pool.name in hold.pools and is_autoscaled(pool, loaded)]

    def _side_with(self, name: str) -> RecordedCluster:
        return self._after if name in self._after.requested else self._before

    def _is_on_both_sides(self, name: str) -> bool:
        return name in self._before.requested and name in self._after.requested

    def _has_other_pods(self, name: str) -> bool:
        """Return whether the pods request anything else, or peak at a higher number, which no mean need show."""
        if not self._is_on_both_sides(name):
            return False
        old, new = (
            pod_requests(side.placement.pod(name), use_status=False, pod_level=True)
            for side in (self._before, self._after)
        )
        peaks = [[_footprint(run, name).peak_replicas for run in runs] for runs in self._seeds]
        return old != new or all(after > before for before, after in peaks)

    def _growth(self, name: str, old: Measures, new: Measures) -> Floats:
        before, after = _footprint(old, name), _footprint(new, name)
        growth: Floats = _amounts(after) - _amounts(before)
        if name in self._scaled_by_hand or not self._is_on_both_sides(name):
            return growth
        resized: Floats = self._after.requested[name].pod - self._before.requested[name].pod
        is_fixed = Key.parse(name).kind in REPLICATED and not before.ready and not after.ready
        if is_fixed and name in self.rolled_out:
            # The means of the run include the rollout, which is paid once.
            return resized * before.pods
        return np.where((resized != 0) | (np.abs(growth) > _JITTER * _amounts(before)), growth, 0.0)

    def _monthly(self, pool: PoolChange) -> Floats:
        """Return what the change adds to a month of one pool, by seed."""
        is_holding = _holding(pool.after)
        held = share_held_by_requests(pool.after)
        if not is_holding.any():
            return np.zeros(len(self._seeds))
        has_choice = self._can_choose_ratio(pool.before, is_holding)
        prices = []
        for seed, (old, new) in enumerate(self._seeds):
            # This is the price if CPU alone set the size of the pool, and if memory did.
            alone, together = np.zeros(2), 0.0
            for name, share in pool.shares.items():
                if name in self.new_jobs:
                    continue
                growth = share * self.growth[name][seed, COMPUTE]
                # The larger of the two clusters shows what the requests need.
                uses = self._uses(name, pool.before, new if growth @ RATES > 0 else old)
                requested = sum((np.array([use.cpu, use.memory]) for use in uses), np.zeros(2))
                weighted = growth * sum(use.hourly for use in uses)
                alone += np.divide(weighted, requested, out=np.zeros(2), where=requested > 0)
                together += float(weighted @ RATES / (requested @ RATES)) if requested.any() else 0.0
            hourly = together if has_choice else float(alone[is_holding].max())
            prices.append(hourly * held if hourly < 0 else hourly)
        return HOURS_PER_MONTH * np.array(prices)

    def _uses(self, name: str, hold: PoolHold, run: Measures) -> list[PoolUse]:
        """Return the parts of a pool whose price a workload pays: those of the capacity types that it runs on."""
        placement = self._side_with(name).placement
        uses = [use for use in run.pools or () if use.pool in hold.pools]
        nodes = [node for node in placement.hosts[name] or placement.nodes_for(name) if node in placement.pool_of]
        bought_as = {placement.pool_of[node].given[node][1].capacity_type for node in nodes}
        return [use for use in uses if use.capacity_type in bought_as] or uses

    def _can_choose_ratio(self, hold: PoolHold, is_holding: NDArray[np.bool_]) -> bool:
        """Return whether the autoscaler has a type with more of what holds the pool, for as much of the other."""
        placement = self._before.placement
        sizes = [amounts_of(machine.allocatable) for pool in self._autoscaled(hold) for machine in pool.preferred_types]
        today = np.sum([placement.allocatable[node] for node in hold.nodes], axis=0)
        for size in sizes:
            memory, cpu = size[MEMORY] * today[CPU], size[CPU] * today[MEMORY]
            if (is_holding[MEMORY] and memory > _OTHER_RATIO * cpu) or (
                is_holding[CPU] and cpu > _OTHER_RATIO * memory
            ):
                return True
        return False


def _holding(hold: PoolHold) -> NDArray[np.bool_]:
    """Return whether CPU, and whether memory, holds a pool for at least half of the window."""
    return np.array([hold.held_by("cpu").mean(), hold.held_by("memory").mean()]) >= 0.5


def _edited_at(changes: Changes, path: str) -> set[str]:
    return {name for record in changes.records if record.leaf.path.startswith(path) for name in record.workloads}


def _footprint(run: Measures, workload: str) -> Footprint:
    return run.footprints.get(workload, Footprint())


def _amounts(footprint: Footprint) -> Floats:
    return np.array([footprint.cpu_requested, footprint.memory_requested, footprint.gpus_requested, footprint.pods])
