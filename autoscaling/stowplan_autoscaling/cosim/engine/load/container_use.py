"""This module splits a pod's usage among its containers, for container metrics, CPU limits and OOM kills."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.contention.containers import (
    Portion,
    first_limit,
    main_container,
    portions,
    running_containers,
)
from stowplan_autoscaling.demand.contention.cpu import cpu_quota
from stowplan_autoscaling.demand.contention.qos import UNLIMITED
from stowplan_autoscaling.demand.metrics.usage import CPU, MEMORY, ContainerShare
from stowplan_scheduler.quantity import parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.inputs.spec.demand import Demand, PodCosts

    from .applications import Applications

_MOST_CACHED: Final = 4096


class Split(NamedTuple):
    """A split describes a pod's usage by container."""

    main: str
    shares: tuple[ContainerShare, ...]
    cpu_limit: int
    """A container is throttled when the whole pod uses this many millicores. The value may be UNLIMITED."""
    cpu_quota: float
    """This is `cpu_limit` in nanocores."""
    memory_limit: int
    """The container `killed` passes its limit when the whole pod uses more bytes than this, which may be UNLIMITED."""
    killed: str
    page_cache: int = 0
    """The kernel reclaims this many bytes of the pod's working set before it kills."""
    killed_need: Portion = Portion(1.0)
    """The part of the pod's memory that the container `killed` needs, without its page cache."""


class ContainerUse:
    """This class computes the splits of a run, once for all pods of a template."""

    def __init__(self, world: World, applications: Applications) -> None:
        self._applications = applications
        self._work: dict[str, list[tuple[PodCosts, float]]] = {}
        """This maps a workload to the costs of each demand entry and the entry's weight in the workload's CPU load."""
        self._page_caches: dict[tuple[str, str], int] = {}
        for demand in world.spec.demand:
            for each in demand.usage.worst_pod.containers if demand.usage else ():
                self._page_caches[str(demand.target), each.name] = each.page_cache
            if demand.costs is not None:
                self._work.setdefault(str(demand.target), []).append((demand.costs, _weight(demand, world)))
        self._cache: dict[tuple[str, int, int], tuple[object, Split]] = {}

    def of(self, pod: ClusterPod, workload: str) -> Split:
        """Return the split of a pod of this workload."""
        key = workload, id(pod.spec.containers), id(pod.spec.init_containers)
        found = self._cache.get(key)
        if found is None:
            if len(self._cache) >= _MOST_CACHED:
                self._cache.clear()
            # The spec is kept so that no other containers get these ids.
            found = self._cache[key] = pod.spec, self._split(pod, workload)
        return found[1]

    def _split(self, pod: ClusterPod, workload: str) -> Split:
        work = self._work.get(workload)
        main, cpu, memory = _of_demand(pod, work) if work else self._of_task(pod, workload)
        caches = {name: self._page_caches.get((workload, name), 0) for name in memory}
        needed = {name: Portion(share, offset - caches[name]) for name, (share, offset) in memory.items()}
        throttled, killed = first_limit(pod, CPU, cpu), first_limit(pod, MEMORY, needed)
        cpu_limit = UNLIMITED if throttled is None else max(round(throttled[0] * 1000), 1)
        return Split(
            main=main,
            shares=tuple(
                ContainerShare(name, cpu[name].share, memory[name].share, cpu[name].offset, memory[name].offset)
                for name in cpu
            ),
            cpu_limit=cpu_limit,
            cpu_quota=float(cpu_quota(np.array(cpu_limit))),
            memory_limit=UNLIMITED if killed is None else max(round(killed[0]), 1),
            killed=main if killed is None else killed[1],
            page_cache=sum(caches.values()),
            killed_need=Portion(1.0) if killed is None else needed[killed[1]],
        )

    def _of_task(self, pod: ClusterPod, workload: str) -> tuple[str, dict[str, Portion], dict[str, Portion]]:
        """Assign a Job's stated usage to its main container. If none is stated, each container uses its request."""
        task, main = self._applications.task_of(workload), main_container(pod)
        alone = {name: Portion(float(name == main)) for name in running_containers(pod)}
        cpu, memory = (
            alone if task is None or given is not None else _by_request(pod, resource) or alone
            for resource, given in ((CPU, task and task.cpu), (MEMORY, task and task.memory))
        )
        return main, cpu, memory


def _by_request(pod: ClusterPod, resource: str) -> dict[str, Portion]:
    requests = {
        name: float(parse_quantity((each.resources.requests or {}).get(resource, 0)))
        for name, each in running_containers(pod).items()
    }
    return portions(dict.fromkeys(requests, 0.0), requests) if any(requests.values()) else {}


def _weight(demand: Demand, world: World) -> float:
    """Return the core-seconds that a demand entry asks for during the run. The result is always above 0."""
    curve, service = world.simulation.loads[demand.name].curve, demand.service
    each = demand.worker.cpu_per_message if demand.worker else service.cpu_per_request if service else 0.0
    return max(each * curve.integral(0.0, world.spec.duration / SECOND) if curve else 0.0, 1e-9)


def _of_demand(
    pod: ClusterPod, work: list[tuple[PodCosts, float]]
) -> tuple[str, dict[str, Portion], dict[str, Portion]]:
    """Give sidecars their stated usage and the main container the rest, including all memory beyond the base."""
    idle, memory, weights = (dict.fromkeys(running_containers(pod), 0.0) for _ in range(3))
    mains = []
    for costs, weight in work:
        main = main_container(pod, costs.container, [each.name for each in costs.sidecars])
        mains.append((weight, main))
        parts = [(main, 1.0, costs.idle_cpu, costs.memory)]
        for each in (each for each in costs.sidecars if each.name in idle):
            parts.append((each.name, each.share, each.idle_cpu, each.memory))
            parts.append((main, -each.share, -each.idle_cpu, -each.memory))
        for name, share, cores, size in parts:
            weights[name] += share * weight
            idle[name] += cores
            memory[name] += size
    main = max(mains)[1]
    return main, portions(idle, {name: max(each, 0.0) for name, each in weights.items()}), portions(memory, {main: 1.0})
