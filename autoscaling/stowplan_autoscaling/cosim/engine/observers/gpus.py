"""Measure who holds the GPUs of a run, how many are stranded, and which pods wait although enough are free."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost, GpuNodeReport
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.inputs.managed_schedulers.provider import packs
from stowplan_scheduler.config.plugin_args import NodeResourcesFitArgs
from stowplan_scheduler.quantity import parse_quantity, value
from stowplan_scheduler.resources import fit_request
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import is_tolerated

from .job_pods import group_of
from .node_pools import allocatable_of, state_of
from .pods import PENDING, NodeCount

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.world import World

    from .pods import PodBook, PodLife

_CHECK_SECONDS: Final = 60.0


@dataclass(slots=True)
class _GpuNode:
    """A node with GPUs. `node` is None once it is gone. The integrals are in GPU-seconds, up to `since`."""

    node: Node | None = None
    gpus: int = 0
    cpu: int = 0
    memory: int = 0
    holders: dict[str, PodLife] = field(default_factory=dict)
    stranded: int = 0
    since: float = 0.0
    allocatable_seconds: float = 0.0
    stranded_seconds: float = 0.0
    requested_seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))

    @property
    def free(self) -> int:
        return max(self.gpus - sum(life.gpus for life in self.holders.values()), 0)

    def advance(self, seconds: float) -> None:
        length = max(seconds - self.since, 0.0)
        self.since += length
        if self.node is not None:
            self.allocatable_seconds += self.gpus * length
            self.stranded_seconds += self.stranded * length
            for life in self.holders.values():
                self.requested_seconds[group_of(life)] += life.gpus * length


@dataclass(slots=True)
class _LargePod:
    """A pod that needs several GPUs. For `seconds` it waited while up to `free` were scattered over its nodes."""

    life: PodLife
    pod: ClusterPod
    resource: str
    suits: dict[str, bool] = field(default_factory=dict)
    seconds: float = 0.0
    free: int = 0


class Gpus:
    """An observer of the nodes that advertise GPUs as extended resources."""

    def __init__(self, world: World, book: PodBook) -> None:
        self._world, self._book = world, book
        self._nodes: dict[str, _GpuNode] = {}
        self._shapes: set[tuple[int, int, int]] = set()
        """The GPUs, millicores and bytes that the GPU pods so far have requested."""
        self._pending: dict[str, _LargePod] = {}
        self._delayed: dict[str, _LargePod] = {}
        self._checked = 0.0
        world.server.observe(self._node_changed, "Node")
        book.listeners.append(self._pod_changed)

    def _node_changed(self, kind: str, old: Node | None, new: Node | None) -> None:
        if old is not None and (known := self._nodes.get(old.metadata.name)) is not None:
            known.advance(self._world.seconds)
            known.node = None
        if new is None:
            return
        amounts = new.status.allocatable or {}
        if gpus := sum(value(parse_quantity(amount)) for name, amount in amounts.items() if is_gpu(name)):
            known = self._nodes.setdefault(new.metadata.name, _GpuNode())
            known.advance(self._world.seconds)
            known.node, known.gpus = new, gpus
            known.cpu, known.memory, _ = allocatable_of(new)
            for large in self._pending.values():
                large.suits.pop(new.metadata.name, None)

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if life.gpus:
            self._shapes.add((life.gpus, life.cpu, life.memory))
            if life.state != PENDING:
                self._pending.pop(life.key, None)
            elif old is None and new is not None and life.gpus > 1:
                self._pending[life.key] = _LargePod(life, new, min(filter(is_gpu, fit_request(new).scalar)))
        node = self._nodes.get(life.node)
        if node is None:
            return
        node.advance(self._world.seconds)
        if life.holds and life.gpus:
            node.holders[life.key] = life
        else:
            node.holders.pop(life.key, None)
        node.stranded = self._stranded(node, self._book.nodes[life.node])

    def _stranded(self, node: _GpuNode, requested: NodeCount) -> int:
        """Return the free GPUs of a node on which none of the GPU pods so far would fit."""
        free, cpu, memory = node.free, node.cpu - requested.cpu, node.memory - requested.memory
        for wanted_gpus, wanted_cpu, wanted_memory in self._shapes:
            if wanted_gpus <= free and wanted_cpu <= cpu and wanted_memory <= memory:
                return 0
        return free if self._shapes else 0

    def sampled(self, seconds: float) -> None:
        """Check once a minute which Pending pods would fit if the free GPUs were on one node."""
        length = seconds - self._checked
        if length < _CHECK_SECONDS:
            return
        self._checked = seconds
        if not self._pending:
            return
        free = {name: node.free for name, node in self._nodes.items() if node.node is not None and node.free}
        for large in self._pending.values():
            life = large.life
            usable = [count for name, count in free.items() if self._suits(large, name)]
            if life.failed is not None and max(usable, default=0) < life.gpus <= sum(usable):
                large.seconds += min(length, seconds - self._world.since_start(life.created))
                large.free = max(large.free, sum(usable))
                if large.seconds > RESTART:
                    self._delayed[life.uid] = large

    def _suits(self, large: _LargePod, name: str) -> bool:
        """Return whether a node could take the pod if it were empty."""
        if name not in large.suits:
            known, life = self._nodes[name], large.life
            is_large_enough = life.gpus <= known.gpus and life.cpu <= known.cpu and life.memory <= known.memory
            large.suits[name] = is_large_enough and known.node is not None and _admits(known.node, large)
        return large.suits[name]

    def report(self) -> tuple[GpuNodeReport, ...]:
        """Return the GPU-seconds of each node so far."""
        for node in self._nodes.values():
            node.advance(self._world.seconds)
        return tuple(
            GpuNodeReport(
                node=name,
                gpus=node.gpus,
                allocatable_seconds=rounded(node.allocatable_seconds),
                stranded_seconds=rounded(node.stranded_seconds),
                requested_seconds={group: rounded(held) for group, held in sorted(node.requested_seconds.items())},
            )
            for name, node in sorted(self._nodes.items())
        )

    def findings(self) -> Iterator[Finding]:
        """Yield one finding if any pod waited for longer than a node takes to start, while enough GPUs were free."""
        delayed = self._delayed.values()
        if not delayed:
            return
        worst = max(delayed, key=lambda large: large.seconds)
        yield finding(
            "gpus-fragmented",
            sorted({group_of(large.life) for large in delayed}),
            FindingCost(waiting_seconds=sum(large.seconds for large in delayed)),
            cause="packed" if self._is_packed(worst) else "spread",
            pods=len(delayed),
            longest=worst.seconds,
            gpus=worst.life.gpus,
            free=worst.free,
            resource=worst.resource,
            scheduler=worst.pod.spec.scheduler_name,
        )

    def _is_packed(self, large: _LargePod) -> bool:
        """Return whether the pod's scheduler profile already prefers the nodes whose GPUs are most in use."""
        for profile in self._world.simulation.scheduler.profiles:
            if profile.scheduler_name != large.pod.spec.scheduler_name:
                continue
            for plugin in profile.plugin_config:
                if isinstance(plugin.args, NodeResourcesFitArgs) and (strategy := plugin.args.scoring_strategy):
                    return packs(strategy) and any(resource.name == large.resource for resource in strategy.resources)
        return False


def _admits(node: Node, large: _LargePod) -> bool:
    spec = large.pod.spec
    if state_of(node) != "Ready" or large.resource not in (node.status.allocatable or {}):
        return False
    for taint in node.spec.taints:
        if taint.effect != "PreferNoSchedule" and not is_tolerated(taint, spec.tolerations):
            return False
    affinity = None if spec.affinity is None else spec.affinity.node_affinity
    return required_node_affinity_matches(spec.node_selector, affinity, node.metadata.labels, node.metadata.name)
