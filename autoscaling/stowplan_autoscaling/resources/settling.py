"""What `spec.settle` would hide: before the start of a run pods use nothing, and so nothing kills them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.contention import UNLIMITED, pod_resources

from .manifests import Manifest
from .pool_use import workload_pods
from .simulation import SimulationSpec

_MEBI: Final = 2**20


def hidden_kills(spec: SimulationSpec, objects: Sequence[Manifest]) -> Iterator[str]:
    """A warning for each workload whose pods need more memory to start than their limit."""
    starting = {str(startup.target) for startup in spec.kubelet.startups} if spec.settle else set()
    needs: dict[str, float] = {}
    for entry in spec.demand:
        costs, target = entry.web or entry.worker, str(entry.target)
        if costs is not None and target in starting:
            needs[target] = needs.get(target, 0) + costs.memory + costs.startup.memory
    for name, pod in workload_pods([each for each in objects if each.described in needs], ()):
        limit = pod_resources(pod, memory_capacity=1).memory_limit
        if limit != UNLIMITED and needs[name] > limit:
            yield (
                f"{name}: its pods need {needs[name] / _MEBI:,.0f}Mi to start and have a limit of "
                f"{limit / _MEBI:,.0f}Mi: they would be killed, but those that start during spec.settle are not"
            )
