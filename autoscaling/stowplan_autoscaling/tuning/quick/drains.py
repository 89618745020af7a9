"""Tell from the objects alone whether draining the nodes that lower requests free would harm a workload."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.one_off_pods import usual_retries
from stowplan_autoscaling.experiment.pricing.holds import PoolHold
from stowplan_autoscaling.experiment.pricing.kept_nodes import least_nodes
from stowplan_autoscaling.experiment.pricing.placement import Placement
from stowplan_autoscaling.experiment.small_run.cutting import node_start
from stowplan_autoscaling.experiment.spare_replicas import without_spare_replica
from stowplan_autoscaling.kernel import SECOND
from stowplan_autoscaling.loading.owners import at
from stowplan_autoscaling.loading.typed import typed_object
from stowplan_autoscaling.results.outages import RESTART
from stowplan_autoscaling.spec.measures import family_of
from stowplan_autoscaling.spec.node_pools import NEVER
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT, TRUE
from stowplan_autoscaling.tuning.rules import Rules

from .estimate import autoscaled_nodes

_SHORT_RUN: Final = 30 * SECOND
"""A pod that ends this soon does so within the default grace period of its eviction."""


def evicted_workloads(placement: Placement, hold: PoolHold) -> list[str]:
    """Return the workloads of a pool whose pods its autoscaler would evict to remove a node."""
    loaded, nodes = placement.loaded, autoscaled_nodes(placement, hold)
    consolidates = any(_may_be_drained(placement, node) for node in nodes)
    if not consolidates or (len(nodes) <= least_nodes(placement, nodes) and hold.held_by("minimum").all()):
        return []
    key, value = (SAFE_TO_EVICT, "false") if loaded.spec.supply.cluster_autoscaler else (DO_NOT_DISRUPT, TRUE)
    return [name for name in hold.workloads if placement.pod(name).metadata.annotations.get(key) != value]


def _may_be_drained(placement: Placement, node: str) -> bool:
    if (autoscaler := placement.loaded.spec.supply.cluster_autoscaler) is not None:
        return autoscaler.scale_down_enabled
    disruption = placement.pool_of[node].spec.disruption
    return disruption.consolidate_after != NEVER and disruption.consolidation_policy != "WhenEmpty"


def harm_of_drains(placement: Placement, hold: PoolHold, rules: Rules) -> str:
    """Return a clause about a workload of a pool for which an eviction is more than a brief restart, or ""."""
    loaded, evicted = placement.loaded, evicted_workloads(placement, hold)
    single, not_retried = set(without_spare_replica(loaded)), _not_retried(placement)
    starts = {str(startup.target): startup.median for startup in loaded.spec.kubelet.startups}
    bounds_downtime = "downtime" in map(family_of, rules.allowed)
    for name in evicted:
        if name in single and bounds_downtime:
            return f"{name} has no spare replica, so it may be down for longer than is allowed"
        if name in single and starts.get(name, 0) + node_start(loaded.spec) > RESTART * SECOND:
            return f"{name} has no spare replica and is slow to start"
        if name in not_retried:
            return f"an evicted pod of {name} is not retried"
    return ""


def _not_retried(placement: Placement) -> set[str]:
    """Return the Jobs and one-off pods that fail when they are evicted."""
    loaded, names = placement.loaded, set()
    for task in loaded.spec.workloads.tasks:
        if (workload := placement.workloads.get(str(task.target))) and task.run_time.median > _SHORT_RUN:
            spec = at(workload.value, "spec")
            if (at(spec, "jobTemplate", "spec") or spec).get("backoffLimit") == 0:
                names.add(str(task.target))
    for template, (group, pod) in loaded.timeline.pods.items():
        retries = loaded.timeline.retries.get(template)
        if retries is None:
            retries = usual_retries(typed_object(pod))
        if not retries and at(pod.value, "spec").get("restartPolicy") != "Always":
            names.add(group)
    return names
