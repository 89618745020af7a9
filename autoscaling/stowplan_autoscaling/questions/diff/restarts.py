"""Find the workloads and nodes that a change restarts, and repeat those restarts in the unchanged cluster."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.admission.applying import restarted
from stowplan_autoscaling.cosim.loading.changed_fields import is_running
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_autoscaling.inputs.spec.node_pools import Disruption, duration_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import Pool

    from .records import ChangeRecord

_SCALE_DOWN: Final = re.compile(r"scale-down-|scaleDown|skip-nodes-with-|skipNodesWith")


@dataclass(frozen=True, slots=True)
class Restarts:
    """The workloads that a change rolls out, the nodes that it replaces, and its new Jobs. All happen once."""

    workloads: frozenset[str]
    nodes: frozenset[str]
    jobs: frozenset[str] = frozenset()


def restarts_between(before: LoadedSimulation, after: LoadedSimulation) -> Restarts | None:
    """Return what a change restarts, or None if that is nothing, or if it deletes a pool or migrates the cluster."""
    pools = {pool.name: pool for pool in after.pools if not pool.is_deleted}
    migrates = (before.spec.supply.karpenter is None) != (after.spec.supply.karpenter is None)
    if migrates or any(pool.given and pool.name not in pools for pool in before.pools):
        return None
    running = {old.described: old for old in before.of(*ROLLING) if old.dumped and is_running(old)}
    workloads = frozenset(
        new.described
        for new in after.of(*ROLLING)
        if new.described in running and is_running(new) and new.template != running[new.described].template
    )
    kept = {node for pool in before.pools if pool.given and not _shrinks(pool, pools[pool.name]) for node in pool.given}
    nodes = frozenset(kept & (outdated_nodes(after) - outdated_nodes(before)))
    jobs = new_jobs(before, after)
    return Restarts(workloads, nodes, jobs) if workloads or nodes or jobs else None


def new_jobs(before: LoadedSimulation, after: LoadedSimulation) -> frozenset[str]:
    """Return the Jobs that a change adds. Each runs once, so it has no monthly cost."""
    return frozenset(job.described for job in after.of("Job")) - {job.described for job in before.of("Job")}


def with_new_jobs(control: LoadedSimulation, changed: LoadedSimulation) -> LoadedSimulation:
    """Return a control that also runs the Jobs which a change adds."""
    names = new_jobs(control, changed)
    if not names:
        return control
    jobs = [job for job in changed.of("Job") if job.described in names]
    digest = sha256(f"{control.digest} {[job.value for job in jobs]}".encode()).hexdigest()
    return replace(control, objects=(*control.objects, *jobs), digest=digest)


def with_equal_restarts(unchanged: LoadedSimulation, restarts: Restarts) -> LoadedSimulation:
    """Return the control: the unchanged cluster, which makes these restarts by its own strategies and budgets."""
    objects = (restarted(old) if old.described in restarts.workloads else old for old in unchanged.objects)
    pools = (replace(pool, drifted=pool.drifted | restarts.nodes.intersection(pool.given)) for pool in unchanged.pools)
    digest = sha256(f"{unchanged.digest} {sorted(restarts.workloads)} {sorted(restarts.nodes)}".encode()).hexdigest()
    return replace(unchanged, objects=tuple(objects), pools=tuple(pools), digest=digest)


def edits_scale_down(records: Iterable[ChangeRecord]) -> bool:
    """Return whether a change edits when the Cluster Autoscaler removes the nodes that are there."""
    edits = (record for record in records if record.action == "changed" and not record.workloads)
    return any(_SCALE_DOWN.search(record.leaf.path) for record in edits)


def eases_consolidation(before: LoadedSimulation, after: LoadedSimulation) -> bool:
    """Return whether a change may let Karpenter remove nodes that it keeps today."""
    today = {pool.name: pool.spec.disruption for pool in before.pools}
    return any(_removes_more(today[pool.name], pool.spec.disruption) for pool in after.pools if pool.name in today)


def _removes_more(old: Disruption, new: Disruption) -> bool:
    old_wait, new_wait = duration_of(old.consolidate_after), duration_of(new.consolidate_after)
    if new_wait is None:
        return False
    if old_wait is None or new_wait < old_wait:
        return True
    if new.consolidation_policy == "WhenEmpty":
        # This policy repacks nothing, and only a budget of zero keeps an empty node for long.
        return any(budget.nodes in {"0", "0%"} and budget not in new.budgets for budget in old.budgets)
    return new.consolidation_policy != old.consolidation_policy or new.budgets != old.budgets


def outdated_nodes(loaded: LoadedSimulation) -> set[str]:
    """Return the initial nodes that are to be replaced because their pool asks for others."""
    outdated = {name for pool in loaded.pools for name in pool.drifted}
    if loaded.spec.supply.karpenter is not None:
        for pool in loaded.pools:
            offered = {(kind.name, offer.zone, offer.capacity_type) for kind in pool.types for offer in kind.offers}
            for name, (kind, offer) in pool.given.items():
                if (kind.name, offer.zone, offer.capacity_type) not in offered:
                    outdated.add(name)
    return outdated


def _shrinks(old: Pool, new: Pool) -> bool:
    """Return whether a lower maximum removes nodes of a group, which is no replacement."""
    return new.spec.max != old.spec.max and new.spec.max is not None and new.spec.max < len(old.given)
