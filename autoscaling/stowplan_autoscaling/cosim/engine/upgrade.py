"""Plays an upgrade fault, which replaces every ready node.

Karpenter's nodes drift, and its disruption loop replaces them under the NodePool's budgets. The others go through a
rolling upgrade, pool by pool: launch a replacement, wait until it is ready, drain the old node, remove it. `Upgrades`
has what a managed service does differently. Where the service would give up, that is noted and the upgrade goes on.
"""

from __future__ import annotations

import dataclasses
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cluster.drain import RETRY, Drain
from stowplan_autoscaling.cluster.eviction import budgets_of, is_free
from stowplan_autoscaling.cluster.int_or_percent import scaled_value
from stowplan_autoscaling.cluster.kubelet.kubelets import EVICTED
from stowplan_autoscaling.cluster.kubelet.termination import grace_period
from stowplan_autoscaling.cluster.objects.nodes import Node
from stowplan_autoscaling.cosim.loading.pools.drain_timeouts import drain_timeouts
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of, is_serverless, service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.other import OPENSHIFT_NODE, is_guard_pod
from stowplan_autoscaling.inputs.ecosystem.clouds.records import Service
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_autoscaling.supply.loops.node_taints import add_taint, set_unschedulable
from stowplan_autoscaling.supply.machines import REPLACEMENT
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, SPOT
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import NodeSpec, ObjectMeta, Taint
from stowplan_scheduler.tolerations import NO_SCHEDULE, is_tolerated

from .observers.node_pools import pool_name, state_of
from .observers.pods import DONE

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.inputs.spec.faults import Upgrade
    from stowplan_autoscaling.supply.loops.base import SupplyLoop
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import MachineType, Offer
    from stowplan_autoscaling.supply.provider import Provider

    from .observers.pods import PodBook, PodLife
    from .world import World

UPGRADED: Final = "Upgraded"
_CORDON: Final = Taint(key="node.kubernetes.io/unschedulable", effect=NO_SCHEDULE)

Steps = Iterator[Callable[[], bool]]
"""A sequence of steps is a generator that yields each condition that it waits for."""


def is_working(node: Node) -> bool:
    """Return whether a node is ready and is an instance, unlike Fargate's and virtual kubelets."""
    return state_of(node) != "NotReady" and not is_serverless(node.metadata.labels)


def start_up(world: World) -> int:
    """Return the time until the replacement of a node outside the pools is ready."""
    provider = world.spec.provider
    return provider.request + provider.boot.median + provider.initialization


def add_replacement(world: World, node: Node) -> None:
    """Create a ready node like this one, which is outside the pools."""
    name = f"{node.metadata.name}-{world.server.version}"
    copy = Node(
        metadata=ObjectMeta(name=name, labels={**node.metadata.labels, HOSTNAME_LABEL: name}),
        spec=NodeSpec(taints=node.spec.taints, unschedulable=node.spec.unschedulable),
        status=replace(node.status, images=()),
    )
    world.server.create("Node", copy)


def _pool_of(node: Node) -> str:
    labels = node.metadata.labels
    return group_of(labels) or pool_name(labels)


def _zone_of(node: Node) -> str:
    return node.metadata.labels.get(ZONE_LABEL, "")


def _grouped(nodes: Sequence[Node], key: Callable[[Node], str]) -> list[list[Node]]:
    groups: dict[str, list[Node]] = defaultdict(list)
    for node in nodes:
        groups[key(node)].append(node)
    return [groups[name] for name in sorted(groups)]


def _blocked_guards(world: World) -> set[str]:
    """Return the keys of OpenShift's guard pods whose budget refuses their eviction now."""
    return {
        pod.key
        for pod in world.server.all("Pod").values()
        if is_guard_pod(pod.metadata.namespace, pod.metadata.name, pod.metadata.labels)
        for budget in budgets_of(world.server, pod)
        if budget.status.expected_pods and budget.status.disruptions_allowed < 1 and not is_free(pod, budget)
    }


class NodeUpgrade:
    """This class runs one upgrade. `old` holds the nodes still to be replaced; `progressed` is the last step's time."""

    def __init__(self, world: World, book: PodBook, kubelets: Kubelets, provider: Provider | None) -> None:
        self._world = world
        self._book = book
        self._kubelets = kubelets
        self._provider = provider
        self._machines: dict[str, Machine] = {} if provider is None else provider.machines
        nodes = world.server.all("Node")
        order = sorted(nodes, key=lambda name: (pool_name(nodes[name].metadata.labels), name))
        self.old = dict.fromkeys(name for name in order if is_working(nodes[name]))
        self._is_rolling = False
        self._replacements: dict[str, bool] = {}
        """This says, by old node, whether the replacement that was launched for it is ready."""
        self._slots = 0
        self._drifted: dict[str, str] = {}
        """This has the NodePool of each old node that Karpenter replaces."""
        self._drain_timeouts = drain_timeouts(world.simulation.written)
        self._blocked_guards = _blocked_guards(world)
        """Other guards are not evicted, since their operator would bring each back before the next drain."""
        self.sequences: set[str] = set()
        """These clauses say how the nodes are replaced."""
        self._evicted: set[str] = set()
        self.progressed = world.kernel.now
        self.overdue: set[str] = set()
        """A finished drain exceeded the time limit of these managed services."""
        self.forced: dict[str, str] = {}
        """Pods of these workloads were deleted at the time limit of a drain. Each has that limit in words."""
        self.may_return: set[str] = set()
        """These workloads tolerate the cordon of a node that has to become empty."""
        self.returned: set[str] = set()
        """Pods of these workloads were scheduled to such a node during its drain."""
        self.timed_drains = 0
        """This counts the drains under way that end by force at the latest."""

    @property
    def is_done(self) -> bool:
        """Return whether all nodes have been replaced."""
        return not self.old and not self._is_rolling

    def must_evict(self, life: PodLife) -> bool:
        """Return whether the drain of a pod's node has to evict it."""
        return not life.is_own or life.key in self._blocked_guards

    def start(self, spec: Upgrade, loop: SupplyLoop | None) -> None:
        """Begin to replace the nodes."""
        self._world.server.observe(self._node_changed, "Node")
        self._book.listeners.append(self._pod_changed)
        self._world.event("UpgradeStarted", "Cluster", f"{len(self.old)} nodes are to be replaced")
        if isinstance(loop, KarpenterLoop):
            self._listen_to(loop)
        rolled: list[Node] = []
        for name in self.old:
            if isinstance(loop, KarpenterLoop) and name in self._machines:
                self._drifted[name] = self._machines[name].pool.name
                self.sequences.add("Karpenter replaces drifted nodes as fast as its budgets allow")
                loop.outdate(name)
            else:
                rolled.append(self._world.server.get("Node", name))
        self._follow(self._roll(rolled, spec))

    def _listen_to(self, loop: KarpenterLoop) -> None:
        earlier = loop.on_forced

        def on_forced(pod: ClusterPod, pool: str) -> None:
            earlier(pod, pool)
            self._forced_by_karpenter(pod, pool)

        loop.on_forced = on_forced

    def _node_changed(self, kind: str, old: Any, new: Any) -> None:
        if new is None and old.metadata.name in self.old:
            undrained = self._tolerating(self._lives_on(old.metadata.name))
            self._world.recorder.clues.undrained |= dict.fromkeys(undrained, "tolerates-cordon")
            self._replaced(old.metadata.name)

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if new is None and old is not None and life.node in self._drifted and self._was_cut_short(old):
            self._forced_by_karpenter(old, self._drifted[life.node])
        if life.end == EVICTED and life.node in self.old and life.uid not in self._evicted:
            self._evicted.add(life.uid)
            self.progressed = self._world.kernel.now

    def _was_cut_short(self, pod: ClusterPod) -> bool:
        """Return whether a pod got less than its grace period, and needed all of that to stop."""
        given, own = pod.metadata.deletion_grace_period_seconds, pod.spec.termination_grace_period_seconds
        is_shortened = bool(given) and grace_period(given) < grace_period(own)
        return is_shortened and pod.deleted is not None and self._world.kernel.now >= pod.deleted

    def _forced_by_karpenter(self, pod: ClusterPod, pool: str) -> None:
        if pod.spec.node_name in self._drifted:
            workload = self._book.name_of(pod) or f"Pod {pod.key}"
            self.forced[workload] = f"the terminationGracePeriod of NodePool {pool}'s NodeClaims"
            self._world.recorder.clues.undrained[workload] = "evicted-by-force"

    def _replaced(self, name: str) -> None:
        self.old.pop(name, None)
        self.progressed = self._world.kernel.now

    def _follow(self, steps: Steps, is_met: Callable[[], bool] = lambda: True) -> None:
        kernel = self._world.kernel
        while is_met():
            kernel.disturb()
            following = next(steps, None)
            if following is None:
                return
            is_met = following
        kernel.later(kernel.now + SECOND, lambda: self._follow(steps, is_met), periodic=True)

    def _after(self, delay: int) -> Callable[[], bool]:
        until = self._world.kernel.now + delay
        return lambda: self._world.kernel.now >= until

    # ---- the rolling upgrade -----------------------------------------------------------------

    def _roll(self, nodes: Sequence[Node], spec: Upgrade) -> Steps:
        self._is_rolling = True
        for pool in _grouped(nodes, _pool_of):
            service = service_of(pool[0].metadata.labels)
            surge, unavailable = (
                scaled_value(text if "%" in text else int(text), len(pool), round_up=True)
                for text in (spec.max_surge or "1", spec.max_unavailable)
            )
            if spec.max_surge is None and OPENSHIFT_NODE in pool[0].metadata.labels:
                surge, unavailable = 0, max(unavailable, 1)
            self.sequences.add(service.upgrades.sequence if surge else "a node is drained and then restarted")
            for batch in _grouped(pool, _zone_of) if service.upgrades.is_by_zone else [pool]:
                yield from self._roll_batch(batch, service, surge, unavailable)
        self._is_rolling = False

    def _roll_batch(self, nodes: Sequence[Node], service: Service, surge: int, unavailable: int) -> Steps:
        waiting, spares = deque(nodes), 0
        if surge and service.upgrades.spares_per_zone:
            zones = _grouped(nodes, _zone_of)
            waiting = deque(node for turn in zip_longest(*zones) for node in turn if node is not None)
            surge, unavailable = surge + unavailable, 0
            spares = max(service.upgrades.spares_per_zone * len(zones), surge)
            for node in list(waiting)[:spares]:
                self._follow(self._surge(node))
            yield lambda: all(self._replacements.values())
            if service.upgrades.outdated_taint:
                key, value = service.upgrades.outdated_taint
                for node in nodes:
                    add_taint(self._world.server, node.metadata.name, Taint(key=key, value=value, effect=NO_SCHEDULE))
        for slot in range(min(surge + unavailable, len(nodes))):
            self._slots += 1
            self._follow(self._replace_nodes(waiting, service, has_surge=slot < surge, keeps_spares=spares > 0))
        yield lambda: not self._slots and all(self._replacements.values())

    def _replace_nodes(self, waiting: deque[Node], service: Service, *, has_surge: bool, keeps_spares: bool) -> Steps:
        while waiting:
            node = waiting.popleft()
            if node.metadata.name in self.old:
                yield from self._replace(node, service, has_surge=has_surge)
            following = next((each for each in waiting if each.metadata.name not in self._replacements), None)
            if keeps_spares and following is not None:
                self._follow(self._surge(following))
        self._slots -= 1
        self.progressed = self._world.kernel.now

    def _surge(self, node: Node) -> Steps:
        """Launch the replacement of an old node, unless that was done before."""
        name = node.metadata.name
        if name not in self._replacements:
            self._replacements[name] = False
            if name in self.old:
                yield from self._launch(node, self._machines.get(name))
            self._replacements[name] = True

    def _replace(self, node: Node, service: Service, *, has_surge: bool) -> Steps:
        name = node.metadata.name
        server, machine = self._world.server, self._machines.get(name)
        is_spot = offering_of(node.metadata.labels).capacity_type == SPOT
        is_drained = service.upgrades.drains_spot or not is_spot
        has_surge = has_surge and is_drained
        if has_surge:
            self._follow(self._surge(node))
            if service.upgrades.waits_for_spot or not is_spot:
                yield lambda: self._replacements[name]
        if is_drained:
            yield from self._drain(name, self._with_drain_timeout(name, service))
        else:
            set_unschedulable(server, name, unschedulable=True)
            yield self._after(self._world.spec.provider.spot.notice)
            self._delete_pods(name, "spot-upgrade")
        yield self._after(service.upgrades.pause)
        if self._provider is not None and machine is not None:
            self._provider.terminate(name, UPGRADED)
            yield lambda: name not in self.old
            if not has_surge:
                yield from self._launch(node, machine)
        elif not has_surge:
            yield self._after(self._world.spec.provider.shutdown + start_up(self._world))
            set_unschedulable(server, name, unschedulable=node.spec.unschedulable)
            self._replaced(name)
        elif name in self.old:
            self._kubelets.stop_node(name)
            server.remove("Node", name)

    def _launch(self, node: Node, machine: Machine | None) -> Steps:
        """Launch a node like this one, and wait until it is ready."""
        if self._provider is None or machine is None:
            yield self._after(start_up(self._world))
            add_replacement(self._world, node)
            return
        new = self._provider.request(machine.pool, *self._successor(machine), REPLACEMENT)
        yield lambda: not new.is_coming
        if new.ready is None:
            yield self._after(MINUTE)
            yield from self._launch(node, machine)

    def _successor(self, machine: Machine) -> tuple[MachineType, Offer]:
        """Return what is bought in the place of an instance."""
        return machine.type, machine.offer

    # ---- drains ------------------------------------------------------------------------------

    def _with_drain_timeout(self, name: str, service: Service) -> Service:
        """Return the service with the drain timeout that Cluster API has for a node, or for the rest of its group."""
        peers = self._machines[name].pool.given if name in self._machines else ()
        timeout = next(filter(None, map(self._drain_timeouts.get, (name, *peers))), None)
        if timeout is None or service.upgrades.drain_limit is not None:
            return service
        upgrades = dataclasses.replace(service.upgrades, drain_limit=timeout, evicts_by_force=True)
        return Service(name="Cluster API", upgrades=upgrades)

    def _drain(self, name: str, service: Service) -> Steps:
        """Drain a node. A drain that ends with an error, such as two budgets for one pod, starts again."""
        world, pods = self._world, self._world.server.all("Pod")
        world.recorder.clues.drained_for[name] = "upgrade"
        began = world.kernel.now

        def is_late() -> bool:
            limit = service.upgrades.drain_limit
            return limit is not None and world.kernel.now - began >= limit

        def is_cut_short() -> bool:
            return service.upgrades.evicts_by_force and is_late()

        if service.upgrades.needs_empty_node:
            self.may_return.update(self._tolerating(self._lives_on(name)))
        self.timed_drains += service.upgrades.evicts_by_force
        while name in self.old and not is_cut_short():
            drain = Drain(world.kernel, world.server, name)
            drain.start([pods[life.key] for life in self._lives_on(name)])
            yield lambda drain=drain: drain.finished is not None or is_cut_short()  # type: ignore[misc]
            if drain.failures:
                yield self._after(MINUTE)
            elif (
                service.upgrades.needs_empty_node and not is_late() and (back := self._tolerating(self._lives_on(name)))
            ):
                self.returned.update(back)
                yield self._after(RETRY)
            else:
                break
        self.timed_drains -= service.upgrades.evicts_by_force
        if is_cut_short():
            limit = f"{service.name}'s drain timeout of {seconds((service.upgrades.drain_limit or 0) / SECOND)}"
            self.forced |= dict.fromkeys(sorted(self._delete_pods(name, "evicted-by-force")), limit)
        elif is_late():
            self.overdue.add(service.name)

    def _delete_pods(self, node: str, cause: str) -> set[str]:
        """Delete the pods of a node whatever their budgets say, and return their workloads."""
        workloads = set()
        for life in self._lives_on(node):
            workload = f"Pod {life.key}" if life.workload is None else life.workload.name
            workloads.add(workload)
            self._world.recorder.clues.undrained[workload] = cause
            life.end = life.end or EVICTED
            self._world.server.delete("Pod", life.key, grace=0)
        self.progressed = self._world.kernel.now
        return workloads

    def _lives_on(self, node: str) -> list[PodLife]:
        return [life for life in self._book.lives.values() if life.node == node and self.must_evict(life)]

    def _tolerating(self, lives: Sequence[PodLife]) -> list[str]:
        """Return the workloads of those pods that can be scheduled to a cordoned node."""
        pods = self._world.server.all("Pod")
        return [
            life.workload.name
            for life in lives
            if life.workload is not None and life.state != DONE
            if is_tolerated(_CORDON, pods[life.key].spec.tolerations)
        ]
