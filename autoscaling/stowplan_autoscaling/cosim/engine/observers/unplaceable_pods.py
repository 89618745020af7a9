"""This module finds the pods that no node pool can run on any instance, at their first failed scheduling attempt."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_scheduler.objects import Pod, PodSpec

    from .pods import PodLife


class Misfits:
    """This class finds unplaceable pods if nodes are autoscaled. Pods of a workload with equal specs share a result."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._pools = world.simulation.pools
        self._served = given_devices(world.simulation.objects).served
        self._known: dict[str, tuple[PodSpec, dict[str, str]]] = {}
        """This maps a workload to the spec last checked and each pool's problem with it, or {} if a pool fits."""

    def look(self, life: PodLife, pod: Pod) -> None:
        """Check a pod after a failed attempt. DaemonSet pods are skipped, since they never cause a scale-up."""
        if life.attempts > 1 or life.is_own:
            return
        workload = "" if life.workload is None else life.workload.name
        reasons = self._reasons(workload, pod)
        if reasons:
            created = self._world.since_start(life.created)
            self._world.recorder.cannot_take(life.key, workload, created, reasons)

    def _reasons(self, workload: str, pod: Pod) -> dict[str, str]:
        known = self._known.get(workload)
        if known is not None and known[0] == pod.spec:
            return known[1]
        reasons: dict[str, str] = {}
        for pool in self._pools:
            problem = problem_of(pod, pool, self._served)
            if not problem:
                reasons = {}
                break
            reasons[pool.name] = problem
        self._known[workload] = (pod.spec, reasons)
        return reasons
