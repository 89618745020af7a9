"""Tell what a change takes away from workloads. Whether such a change is safe depends on their busiest days."""

from __future__ import annotations

from functools import cached_property
from math import inf
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cluster.controllers.deployment.arithmetic import max_surge
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.queries.amounts import PODS, amounts_of
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import BATCH, REPLICATED, Key, runs_on_every_node

from .bounds import Quota, Room, most_capacity, parallel_pods, pool_bounds, quota_bounds
from .scaling import Scaling

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.diff.records import ChangeRecord
    from stowplan_autoscaling.supply.pools import Pool

_TARGETS: Final = (
    "spec.metrics",
    "spec.triggers",
    "spec.targetCPUUtilizationPercentage",
    "spec.advanced.scalingModifiers",
)
_COUNTS: Final = (".desiredReplicas", ".parallelism", ".minReplicaCount", ".maxReplicaCount")
_UNCOUNTED: Final = ("jobs.batch", "storage", "persistentvolumeclaims")
"""More pods may need more of these, and no estimate says how much."""
_ROUNDING: Final = 1e-9
_SAME_CAPACITY: Final = 0.9
"""Other machines are no cut if they leave a pool this share of its cores, memory and GPUs."""


def cuts_of(before: LoadedSimulation, after: LoadedSimulation, changes: Changes) -> Cuts:
    """Return what a change cuts. The result is false if that is nothing."""
    return Cuts(Scaling(before), Scaling(after), changes)


class Cuts:
    """What one candidate lowers or removes, and its growth that may take the room of others."""

    def __init__(self, today: Scaling, after: Scaling, changes: Changes) -> None:
        self.today, self.after, self.changes = today, after, changes

    def __bool__(self) -> bool:
        return bool(self.workloads or self.quotas or self.pools or self.crowding)

    @cached_property
    def takes_away(self) -> bool:
        """Whether a workload gets less, or a lower bound may hold back pods whose number varies. Growth is neither."""
        if self._losing(self.changes.capped, *self.changes.reduced.values()):
            return True
        if not self.quotas and not self.pools:
            return False
        room, names = Room(self.after.placement), self.after.placement.workloads
        for quota, bound in self.quotas.items():
            sharers = [name for name in names if Key.parse(name).namespace == quota.namespace]
            is_counted = not quota.resource.endswith(_UNCOUNTED)
            if self._may_exceed({name: room.charged(name, quota) if is_counted else inf for name in sharers}, bound):
                return True
        sharers = [name for name in sorted(self._in_cut_pools) if name in names and not runs_on_every_node(name)]
        return self._may_exceed({name: room.share(room.size(name), room.places(name)) for name in sharers}, 1)

    def _may_exceed(self, of_one_pod: dict[str, float], bound: float) -> bool:
        """Return whether workloads whose pods each take so much of a bound may need more than it on another day."""
        sharers = [name for name, amount in of_one_pod.items() if amount and _most_pods(self.after, name)]
        most = sum(_most_pods(self.after, name) * of_one_pod[name] for name in sharers)
        return self._vary(sharers) and bool(most > bound + _ROUNDING)

    @cached_property
    def workloads(self) -> set[str]:
        """The workloads with a lower request, limit or number of replicas, a higher target, or no more autoscaler."""
        return self.workloads_losing(*self.changes.tightened, *self.changes.reduced)

    def workloads_losing(self, *resources: str) -> set[str]:
        """Return the workloads that lose replicas or some of these resources."""
        lowered = self.changes.tightened, self.changes.reduced
        return self._losing(*(names.get(resource, set()) for names in lowered for resource in resources))

    def _losing(self, *resized: set[str]) -> set[str]:
        """Return the workloads that lose replicas or are among the `resized`, unless they stop."""
        changes = self.changes
        found = changes.shrunk.union(*resized)
        found.update(name for record in changes.records if _scales_less(record) for name in record.workloads)
        kept = self.today.placement.workloads.keys() & self.after.placement.workloads.keys()
        for name in kept.intersection(changes.workloads):
            has_fewer = np.less(_replica_range(self.after, name), _replica_range(self.today, name)).any()
            is_unscaled = self.today.is_autoscaled(name) and not self.after.is_autoscaled(name)
            if has_fewer or is_unscaled:
                found.add(name)
        # No load makes a difference to a workload that is meant to stop.
        return (found & kept) - set(changes.stopped)

    @cached_property
    def quotas(self) -> dict[Quota, float]:
        """The lower or first quotas of namespaces that have workloads."""
        old, new = quota_bounds(self.today.loaded), quota_bounds(self.after.loaded)
        used = {workload.namespace for workload in self.today.placement.workloads.values()}
        used.update(quota.namespace for quota in old)
        return {key: bound for key, bound in new.items() if bound < old.get(key, inf) and key.namespace in used}

    @cached_property
    def pools(self) -> set[str]:
        """The pools that are removed, get a lower or first bound, or get machines that hold less at that bound."""
        after, found = {pool.name: pool for pool in self.after.loaded.pools}, set()
        for old in self.today.loaded.pools:
            new, bounds = after.get(old.name), pool_bounds(self.today.loaded, old)
            if new is None or new.spec.min < old.spec.min:
                found.add(old.name)
            elif any(bound < bounds.get(name, inf) for name, bound in pool_bounds(self.after.loaded, new).items()):
                found.add(old.name)
        return found | {name for name, pool in after.items() if self._has_smaller_machines(pool)}

    def _has_smaller_machines(self, pool: Pool) -> bool:
        old = next((known for known in self.today.loaded.pools if known.name == pool.name), None)
        running = [machine for machine, _ in pool.given.values()]
        if old is None:
            # Without an autoscaler, a group is a pool only on the side that edits it.
            replaced = running if pool.drifted else []
            had = sum((amounts_of(machine.capacity)[:PODS] for machine in replaced), np.zeros(PODS))
        elif {machine.name for machine in old.types} <= {machine.name for machine in pool.types}:
            return False
        else:
            # An open pool loses nothing with the types that it never bought, such as those with GPUs.
            names = {machine.name for machine in running}
            used = [machine for machine in old.types if machine.name in names]
            had = most_capacity(self.today.loaded, old, used or old.preferred_types)
        return bool((most_capacity(self.after.loaded, pool, pool.types) < _SAME_CAPACITY * had).any())

    @cached_property
    def crowding(self) -> set[str]:
        """The workloads that grow, and would not fit a quota or the nodes with their neighbours at their maxima."""
        today, after = self.today.placement, self.after.placement
        old_room, room = Room(today), Room(after)
        most = {name: _replica_range(self.after, name)[1] for name in after.workloads}
        growing = {
            name
            for name in most.keys() & self.changes.workloads
            if name not in today.workloads
            or (most[name] * room.size(name) > _replica_range(self.today, name)[1] * old_room.size(name)).any()
        }
        if not growing:
            return set()
        found: set[str] = set()
        for quota, bound in quota_bounds(after.loaded).items():
            sharers = [name for name in most if Key.parse(name).namespace == quota.namespace]
            if sum(most[name] * room.charged(name, quota) for name in sharers) > bound and self._vary(sharers):
                found |= growing.intersection(sharers)
        places = {name: room.places(name) for name in most if not runs_on_every_node(name)}
        shares = {name: most[name] * room.share(room.size(name), own) for name, own in places.items()}
        for name in growing:
            own = room.places(name)
            sharers = [other for other in places if places[other] & own]
            if sum(shares[other] for other in sharers) > 1 and self._vary(sharers):
                found.add(name)
        return found

    @property
    def affected(self) -> set[str]:
        """The workloads that are cut themselves, that crowd others, or that share a lowered quota or pool."""
        placement, namespaces = self.today.placement, {quota.namespace for quota in self.quotas}
        found = self.workloads | self.crowding
        found.update(name for name in placement.workloads if Key.parse(name).namespace in namespaces)
        return found | self._in_cut_pools

    @property
    def _in_cut_pools(self) -> set[str]:
        known = self.today.placement.workloads
        fixed = self.pools - {pool.name for pool in self.today.loaded.pools}
        found = {name for pool in fixed for name in self.after.workloads_in(pool) if name in known}
        return found.union(*map(self.today.workloads_in, self.pools))

    def _vary(self, workloads: list[str]) -> bool:
        """Return whether some workloads may have more pods on another day."""
        return any(name in self.after.bounds or Key.parse(name).kind in BATCH for name in workloads)


def _replica_range(side: Scaling, name: str) -> tuple[int, int]:
    """Return the fewest and the most pods that a workload's settings allow."""
    workload = side.placement.workloads[name]
    if bounds := side.bounds.get(name):
        return bounds.least, bounds.most or bounds.least
    if workload.kind in REPLICATED:
        return workload.replicas, workload.replicas
    return 0, len(side.placement.nodes_for(name)) if runs_on_every_node(name) else parallel_pods(workload)


def _most_pods(side: Scaling, name: str) -> float:
    """Return the pods of a workload at its maximum, during a rollout. Jobs have none, unless they cannot overlap."""
    workload, (_, most) = side.placement.workloads[name], _replica_range(side, name)
    if Key.parse(name).kind in BATCH:
        spec = at(workload.value, "spec")
        if spec.get("suspend"):
            return 0
        return most if spec.get("concurrencyPolicy") in {"Forbid", "Replace"} else inf
    if workload.kind != "Deployment":
        return most
    deployment = typed_object(workload)
    return most + max_surge(replace(deployment, spec=replace(deployment.spec, replicas=most)))


def _scales_less(record: ChangeRecord) -> bool:
    """Return whether a field lowers a number of pods, or raises, replaces or removes an autoscaler's target."""
    leaf = record.leaf
    if record.action != "changed" or not record.use.is_simulated or leaf.old is None:
        return False
    if leaf.path.startswith("spec.triggers") and _keeps_triggers(record):
        return False
    if leaf.path.endswith(_COUNTS):
        return is_lower(leaf.new, leaf.old)
    return leaf.path.startswith(_TARGETS) and is_lower(leaf.old, leaf.new)


def _keeps_triggers(record: ChangeRecord) -> bool:
    """Return whether each trigger stays as it is. They are compared by position, so a new one shifts the others."""
    old, new = (entries(at(side.value, "spec"), "triggers") for side in (record.versions[0], record.versions[-1]))
    return all(trigger in new for trigger in old)
