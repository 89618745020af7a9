"""Who decides about nodes, and the pools: times that must follow each other, and settings without effect."""

from __future__ import annotations

from collections.abc import Iterator

from stowplan_autoscaling.cosim.loading.known import at_least, within
from stowplan_autoscaling.inputs.spec.node_pools import Disruption, NodePool
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.supply import SupplySpec


def check_supply(spec: SimulationSpec) -> Iterator[str]:
    """Yields warnings. Raises FieldError."""
    boot, karpenter = spec.provider.boot, spec.supply.karpenter
    if boot.maximum is not None:
        at_least(boot.maximum, boot.minimum, "spec.provider.boot.maximum", "minimum")
    if karpenter is not None:
        field = "spec.supply.karpenter.batchMaxDuration"
        at_least(karpenter.batch_max_duration, karpenter.batch_idle_duration, field, "batchIdleDuration")
    for index, pool in enumerate(spec.node_pools):
        before = 0
        for number, change in enumerate(pool.changes):
            field = f"spec.nodePools[{index}].changes[{number}].at"
            within(change.at, spec, field)
            at_least(change.at, before, field, "that of the change before")
            before = change.at
        yield from _without_effect(pool, spec.supply, f"spec.nodePools[{index}]")
    if not spec.node_pools and spec.supply.none is None:
        name = "karpenter" if karpenter is not None else "clusterAutoscaler"
        yield f"spec.supply.{name}: has no effect: there are no spec.nodePools"


def _without_effect(pool: NodePool, supply: SupplySpec, field: str) -> Iterator[str]:
    """Settings of the engine that does not decide; where nobody does, none of them is anybody's."""
    if supply.karpenter is not None and pool.priority:
        yield f"{field}.priority: is a Cluster Autoscaler setting: Karpenter ignores it"
    if supply.karpenter is not None and pool.autoscaling is not None:
        yield f"{field}.autoscaling: is a Cluster Autoscaler setting: Karpenter ignores it"
    if supply.cluster_autoscaler is None:
        return
    if pool.priority and "priority" not in supply.cluster_autoscaler.expander:
        yield f"{field}.priority: has no effect without priority in spec.supply.clusterAutoscaler.expander"
    if pool.weight:
        yield f"{field}.weight: is a Karpenter setting: the Cluster Autoscaler ignores it"
    untouched = Disruption()
    for name, about in Disruption.model_fields.items():
        is_used = pool.autoscaling is not None and name in {"budgets", "consolidate_after", "consolidation_policy"}
        if not is_used and getattr(pool.disruption, name) != getattr(untouched, name):
            yield f"{field}.disruption.{about.alias}: is a Karpenter setting: the Cluster Autoscaler ignores it"
