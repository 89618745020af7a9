"""Find a saving that a run cannot show, because a pool without a catalog prefers the families that it runs."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from statistics import fmean
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import unmatched_groups
from stowplan_autoscaling.cosim.loading.queries.amounts import GPUS, amounts_of, size_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.inputs.spec.errors import some_of

from .costing import Evidence, PriceDoubt

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import MachineType, Pool


def freed_architecture(before: LoadedSimulation, after: LoadedSimulation, changed: Iterable[str]) -> PriceDoubt | None:
    """Return a doubt if one of the changed workloads may newly use an architecture that a pool has passed over."""
    for pool in after.pools:
        used = {machine.architecture for machine in pool.preferred_types}
        others = replace(pool, types=tuple(machine for machine in pool.types if machine.architecture not in used))
        if not others.types:
            continue
        old, new = Placement(before), Placement(after)
        for name in sorted(old.workloads.keys() & new.workloads.keys() & set(changed)):
            old_pod, new_pod = old.pod(name), new.pod(name)
            if old_pod != new_pod and problem_of(old_pod, others) and not problem_of(new_pod, others):
                reason = f"{name} may now use {others.types[0].architecture}, which NodePool {pool.name} does not run"
                return PriceDoubt(reason, f"name a catalog with {Term.CATALOG} to see what that saves")
    return None


def unscaled_nodes(before: LoadedSimulation, after: LoadedSimulation) -> PriceDoubt | None:
    """Return a doubt if pods are placed otherwise, and the real autoscaler may remove nodes that no run does."""
    if before.spec.recording is None or before.scheduler == after.scheduler:
        return None
    groups = unmatched_groups(before.objects, before.written)
    if not groups:
        return None
    reason = f"no node names the autoscaler's group {some_of(groups, 2)}, so no run removes a node of it"
    return PriceDoubt(reason, f"label the nodes of {groups[0]} with node-group={groups[0]}, and plan again")


def cheaper_gpus(after: LoadedSimulation, changed: Iterable[str], evidence: Evidence) -> PriceDoubt | None:
    """Return a doubt if a change adds large GPU nodes for pods that a last resort would run for a fraction of that."""
    for pool in after.pools:
        bought = [machine for machine in pool.preferred_types if _is_added(machine, evidence)]
        paid = max((_gpu_rank(machine, pool) for machine in bought), default=0.0)
        if not paid or not pool.last_resort:
            continue
        others = (machine for machine in pool.types if machine.name in pool.last_resort)
        cheaper = replace(pool, types=tuple(machine for machine in others if 0 < _gpu_rank(machine, pool) < paid))
        placement = Placement(after)
        for name in sorted(placement.workloads.keys() & set(changed)):
            if size_of(placement.pod(name))[GPUS] and not problem_of(placement.pod(name), cheaper):
                reason = f"{name} also fits much cheaper GPUs than those that NodePool {pool.name} runs"
                return PriceDoubt(reason, f"name a catalog with {Term.CATALOG}")
    return None


def _is_added(machine: MachineType, evidence: Evidence) -> bool:
    """Return whether the change pays for one more node of a type during most of a run."""
    old, new = (
        fmean([run.cost_by_instance_type.get(machine.name, 0.0) for run in runs] or [0.0])
        for runs in (evidence.untouched, evidence.changed)
    )
    return any(new - old > offer.price * evidence.hours / 2 for offer in machine.offers)


def _gpu_rank(machine: MachineType, pool: Pool) -> float:
    """Return the price by which a pool ranks a type, for each GPU, or 0 if it has none."""
    gpus = float(amounts_of(machine.capacity)[GPUS])
    return pool.weighted(machine, max(offer.price for offer in machine.offers)) / gpus if gpus else 0.0
