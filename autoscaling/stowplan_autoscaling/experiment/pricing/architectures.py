"""Find a saving that a run cannot show, because a pool without a catalog keeps to the architectures that it runs."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING

from stowplan_autoscaling.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.text.terms import Term

from .costing import PriceDoubt
from .placement import Placement

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation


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
