"""Tell from the objects alone whether draining the nodes that lower requests free would harm a workload."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.engine.one_off_pods import usual_retries
from stowplan_autoscaling.cosim.loading.owners import at, job_spec_in
from stowplan_autoscaling.cosim.loading.queries.amounts import PODS
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.inputs.spec.node_pools import NEVER
from stowplan_autoscaling.questions.judge.pricing.holds import PoolHold, pool_holds
from stowplan_autoscaling.questions.judge.pricing.kept_nodes import least_nodes
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.today.spare_replicas import without_spare_replica
from stowplan_autoscaling.questions.plan.small_run.cutting import node_start
from stowplan_autoscaling.questions.runs.measures.pool_use import is_autoscaled
from stowplan_autoscaling.questions.tune.rules import Rules
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE
from stowplan_autoscaling.supply.pools import Pool

from .estimate import autoscaled_nodes

_SHORT_RUN: Final = 30 * SECOND
"""A pod that ends this soon does so within the default grace period of its eviction."""


def evicted_workloads(placement: Placement, hold: PoolHold) -> list[str]:
    """Return the workloads of a pool whose pods its autoscaler would evict to remove a node."""
    nodes = autoscaled_nodes(placement, hold)
    consolidates = any(_drains(placement, placement.pool_of[node]) for node in nodes)
    if not consolidates or (len(nodes) <= least_nodes(placement, nodes) and hold.held_by("minimum").all()):
        return []
    return _evictable(placement, hold.workloads)


def harmful_drains(cluster: RecordedCluster, rules: Rules) -> dict[str, str]:
    """Return the harm of draining the nodes that a workload's lower requests would free, by workload."""
    placement = cluster.placement
    harms: dict[str, str] = {}
    for hold in pool_holds(cluster):
        if harm := _harm_of_evicting(placement, evicted_workloads(placement, hold), rules):
            nodes = set(hold.nodes)
            harms |= {name: harm for name in placement.workloads if not nodes.isdisjoint(placement.nodes_for(name))}
    for names in _users_of_empty_pools(cluster):
        if harm := _harm_of_evicting(placement, _evictable(placement, names), rules):
            harms |= dict.fromkeys(names, harm)
    return harms


def _users_of_empty_pools(cluster: RecordedCluster) -> Iterator[list[str]]:
    """Yield the workloads whose later pods may run in it, for each pool that begins without nodes and drains some."""
    placement = cluster.placement
    empty = [pool for pool in placement.loaded.pools if not pool.given and is_autoscaled(pool, placement.loaded)]
    users: dict[str, list[str]] = {pool.name: [] for pool in empty if _drains(placement, pool)}
    if not users:
        return
    for name, requested in cluster.requested.items():
        if placement.hosts[name].total() < max(requested.peak[PODS], 1):
            for pool in placement.pools(name):
                if pool.name in users:
                    users[pool.name].append(name)
    yield from users.values()


def _protection(placement: Placement) -> tuple[str, str]:
    """Return the annotation with which the node autoscaler does not evict a pod."""
    has_groups = placement.loaded.spec.supply.cluster_autoscaler is not None
    return (SAFE_TO_EVICT, "false") if has_groups else (DO_NOT_DISRUPT, TRUE)


def _evictable(placement: Placement, names: Iterable[str]) -> list[str]:
    key, value = _protection(placement)
    return [name for name in names if placement.pod(name).metadata.annotations.get(key) != value]


def _drains(placement: Placement, pool: Pool) -> bool:
    if (autoscaler := placement.loaded.spec.supply.cluster_autoscaler) is not None:
        return autoscaler.scale_down_enabled
    disruption = pool.spec.disruption
    return disruption.consolidate_after != NEVER and disruption.consolidation_policy != "WhenEmpty"


def _harm_of_evicting(placement: Placement, evicted: Iterable[str], rules: Rules) -> str:
    """Return a clause about a workload for which an eviction is more than a brief restart, or ""."""
    loaded = placement.loaded
    single, not_retried = set(without_spare_replica(loaded)), _not_retried(placement)
    starts = {str(startup.target): startup.median for startup in loaded.spec.kubelet.startups}
    bounds_downtime = "downtime" in map(family_of, rules.allowed)
    for name in evicted:
        if name in single and bounds_downtime:
            return f"{name} has no spare replica, so it may be down for longer than is allowed"
        if name in single and starts.get(name, 0) + node_start(loaded.spec) > RESTART * SECOND:
            return f"{name} has no spare replica and is slow to start"
        if name in not_retried:
            key, value = _protection(placement)
            return f'an evicted pod of {name} is not retried. Annotate its pods with {key}: "{value}"'
    return ""


def _not_retried(placement: Placement) -> set[str]:
    """Return the Jobs and one-off pods that fail when they are evicted."""
    loaded, names = placement.loaded, set()
    for task in loaded.spec.workloads.tasks:
        workload = placement.workloads.get(str(task.target))
        if workload and task.run_time.median > _SHORT_RUN and job_spec_in(workload.value).get("backoffLimit") == 0:
            names.add(str(task.target))
    for template, (group, pod) in loaded.timeline.pods.items():
        retries = loaded.timeline.retries.get(template)
        if retries is None:
            retries = usual_retries(typed_object(pod))
        if not retries and at(pod.value, "spec").get("restartPolicy") != "Always":
            names.add(group)
    return names
