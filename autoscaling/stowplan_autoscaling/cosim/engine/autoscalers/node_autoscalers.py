"""This module creates the node autoscaler that the simulation asks for, and records its decisions."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.autoscalers.node_autoscaler_settings import autoscaling_options
from stowplan_autoscaling.cosim.loading.pools.failing_pools import is_autoscaler_stopped
from stowplan_autoscaling.cosim.loading.pools.karpenter_flags import karpenter_image
from stowplan_autoscaling.cosim.loading.schedulers.assigning import profile_names, scheduler_name
from stowplan_autoscaling.cosim.results.records import SupplyRecord
from stowplan_autoscaling.supply.own_pools.profiles import NOT_BINDING, ProfileRules, Profiles
from stowplan_autoscaling.supply.refusals import Refusal

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.informers import Informers
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.observers.node_pools import NodePools
    from stowplan_autoscaling.cosim.engine.storage import StorageSystem
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.loops.base import SupplyLoop
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.provider import Provider
    from stowplan_scheduler.framework.cluster import Stores


class SupplyJournal:
    """This class records a node autoscaler's actions and obstacles as result rows, once the run has begun."""

    def __init__(self, world: World, pools: NodePools) -> None:
        self._world = world
        self._pools = pools

    def ran(self, loop: str) -> None:
        """Count one iteration of a loop."""
        if self._world.has_begun:
            self._world.recorder.loop_ran(loop)

    def decided(self, loop: str, pool: str, nodes: int, pods: int, reason: str, message: str = "") -> None:
        """Record that a loop has acted."""
        self._row(loop, pool, nodes, pods, reason, message, is_stopped=False)

    def stopped(self, loop: str, pool: str, pods: int, reason: str, message: str = "") -> None:
        """Record that a loop cannot act."""
        self._row(loop, pool, 0, pods, reason, message, is_stopped=True)

    def refused(self, pod: str, refusal: Refusal) -> None:
        """Remember why a loop launches no node for a pod."""
        self._world.recorder.clues.unhelped[pod] = refusal

    def changed(self, pool: str, message: str) -> None:
        """Record that a pool requests different instances from now on."""
        self._world.event("NodePoolChanged", f"NodePool {pool}", message)

    def disrupted(self, machine: Machine) -> None:
        """Note that the disruption of an instance has begun or has been cancelled."""
        self._pools.machine_disrupted()

    def _row(self, loop: str, pool: str, nodes: int, pods: int, reason: str, message: str, *, is_stopped: bool) -> None:
        row = SupplyRecord(self._world.seconds, loop, pool, nodes, pods, reason, is_stopped, message)
        if self._world.has_begun:
            self._world.recorder.row(row)
        elif is_stopped:
            # A loop gives each reason once, and this one may still hold when the run begins.
            self._world.recorder.clues.take_supply(row)


def _disrupts_from(world: World) -> int:
    """Return when a node autoscaler may first remove a node."""
    drill = world.spec.drill
    removes_at_once = drill is None or drill.scale_down_for
    return world.start if removes_at_once and not is_autoscaler_stopped(world.simulation) else nodes_kept_until(world)


def nodes_kept_until(world: World) -> int:
    """Return until when a drill keeps its nodes: its first fault, or with Karpenter its first upgrade."""
    spec = world.spec
    if is_autoscaler_stopped(world.simulation):
        return world.start + spec.duration + 1
    faults = [fault for fault in spec.faults if fault.upgrade is not None or spec.supply.karpenter is None]
    return world.start + min((fault.at for fault in faults), default=spec.duration + 1)


def _pause_later(world: World, pause: Callable[[int], None]) -> None:
    """Pause the removal of nodes at the end of a drill's scaleDownFor."""
    drill = world.spec.drill
    if drill is not None and drill.scale_down_for:
        world.kernel.later(world.start + drill.scale_down_for, lambda: pause(nodes_kept_until(world)))


def _profiles_of(simulation: LoadedSimulation) -> Profiles:
    """Return the profiles that the operator would know. It cannot read the configuration of kube-scheduler."""
    paused = [name for name in simulation.paused_schedulers if name not in profile_names(simulation.scheduler)]
    rules = dict.fromkeys([*paused, *simulation.unscheduled.values()], NOT_BINDING)
    written = {(found.kind, found.key): scheduler_name(found.template) for found in simulation.written}
    for profile in simulation.profiles.values():
        if profile.scheduler_name not in simulation.kube_scheduler_names:
            rules[profile.scheduler_name] = ProfileRules.of(profile)
    return Profiles(rules, simulation.routes, {owner: name for owner, name in written.items() if name in paused})


def make_loop(
    world: World,
    informers: Informers,
    provider: Provider,
    stores: Stores,
    local_volumes: Callable[[ClusterPod], tuple[str, ...]],
    pools: NodePools,
    storage: StorageSystem | None = None,
) -> SupplyLoop | None:
    """Return the node autoscaler's loop, or None if the pools keep their initial nodes."""
    spec, journal = world.spec.supply, SupplyJournal(world, pools)
    if spec.cluster_autoscaler is not None:
        from stowplan_autoscaling.supply.loops.autoscaler_loop import AutoscalerLoop
        from stowplan_autoscaling.supply.own_pools.loop import OwnPoolLoop

        has_own_pools = any(pool.operation is not None for pool in world.simulation.pools)
        autoscaler = (OwnPoolLoop if has_own_pools else AutoscalerLoop)(
            world.kernel,
            world.server,
            informers,
            provider,
            world.simulation.pools,
            autoscaling_options(spec.cluster_autoscaler),
            stores,
            start=_disrupts_from(world),
            has_handler=spec.cluster_autoscaler.termination_handler,
            log=journal,
            rng=world.streams.generator("supply/expander"),
            local_volumes=local_volumes,
            # A volume stays in the zone of its first pod: nodes that are empty only because the workloads are still
            # coming up must not be avoided.
            soft_taints_from=0 if storage is None else world.start,
        )
        if isinstance(autoscaler, OwnPoolLoop):
            autoscaler.autoscaler.set_profiles(_profiles_of(world.simulation))
        _pause_later(world, autoscaler.keep_nodes_until)
        return autoscaler
    if spec.karpenter is not None:
        from stowplan_autoscaling.supply.karpenter.releases import rules_of_image
        from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop

        karpenter = KarpenterLoop(
            world.kernel,
            world.server,
            informers,
            provider,
            world.simulation.pools,
            spec.karpenter,
            start=_disrupts_from(world),
            log=journal,
            attach_limits=None if storage is None else storage.limits,
            rules=rules_of_image(karpenter_image(world.simulation.written)),
        )
        _pause_later(world, karpenter.keep_nodes_until)
        return karpenter
    return None
