"""Find the nodes that a history shows as spare beside pods that run once, whatever the snapshot caught.

Such pods keep more nodes than they fill if the scheduler spreads them, and the autoscaler may not move them. Their
nodes also stand empty if the next pods come before the autoscaler's timer ends. Only a run tells what an edit saves.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from statistics import fmean
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.queries.amounts import amounts_of, size_of
from stowplan_autoscaling.cosim.loading.queries.packing import (
    asks_for_own_node,
    is_packable,
    keeps_empty_nodes,
    removal_timer,
)
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key, runs_on_every_node
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.questions.fitting.history import Floats, History
from stowplan_autoscaling.questions.fitting.jobs.one_off_pods import OneOffPods
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.ledger.holders import as_amounts
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_MOMENTS: Final = 199
"""The history is read at this many moments. A prime number keeps them out of step with the schedules of CronJobs."""
_LEAST_NODES: Final = 0.5
_LEAST_SPREAD: Final = 0.15
_LEAST_EMPTY: Final = 0.25
"""A finding needs half a node on average, and this share of its pools. Every timer leaves some nodes empty."""


class _Pod(NamedTuple):
    """A pod that ran once on a node of a pool. Times are Unix times."""

    workload: str
    node: str
    began: float
    ended: float
    run: PodRun


class JobNodes:
    """The recorded nodes of the autoscaled pools, and the pods that ran once on them. `loaded` is the snapshot."""

    def __init__(
        self, history: History, nodes: Sequence[RecordedNode], one_offs: OneOffPods, loaded: LoadedSimulation
    ) -> None:
        self._history = history
        self._one_offs = one_offs
        self._loaded = loaded
        pools = {name: pool for pool in loaded.pools for name in pool.given}
        self._nodes = {node.name: node for node in nodes if node.like in pools}
        self._pool_of = {name: pools[node.like] for name, node in self._nodes.items()}
        self._moments = np.linspace(history.start, history.end, _MOMENTS, endpoint=False)

    def findings(self, runs: Sequence[PodRun], owners: Owners) -> Iterator[Finding]:
        """Yield at most one finding for each cause. The pools in which one workload ran are examined together."""
        pods = []
        pools_of: dict[str, set[str]] = defaultdict(set)
        for run in runs:
            if run.began is not None and run.node in self._nodes:
                workload = str(self._one_offs.workloads.get(run.pod) or owners.top(run.owner))
                pods.append(_Pod(workload, run.node, run.began, run.ended if run.is_over else np.inf, run))
                pools_of[workload].add(self._pool_of[run.node].name)
        by_cause: dict[str, list[Finding]] = defaultdict(list)
        for pools in sorted({tuple(sorted(names)) for names in pools_of.values()}, key=lambda own: (-len(own), own)):
            for found in self._of_pools(pools, [pod for pod in pods if self._pool_of[pod.node].name in pools]):
                if all(set(other.objects).isdisjoint(found.objects) for other in by_cause[found.cause]):
                    by_cause[found.cause].append(found)
        return map(_together, by_cause.values())

    def _of_pools(self, names: Sequence[str], pods: Sequence[_Pod]) -> Iterator[Finding]:
        nodes = [node for name, node in self._nodes.items() if self._pool_of[name].name in names]
        pools = list({self._pool_of[node.name].name: self._pool_of[node.name] for node in nodes}.values())
        steps = np.searchsorted(self._history.run_times, self._moments, side="right") - 1
        there = np.array([node.there[steps] > 0 for node in nodes])
        size = float(there.sum(axis=0).mean())
        minimum = sum(pool.spec.min for pool in pools)
        timer = removal_timer(pools[0], self._loaded)

        def is_enough(spare: Floats, share: float) -> bool:
            return float(spare.mean()) >= max(_LEAST_NODES, share * size)

        def kept(cause: str, spare: Floats, of: Sequence[_Pod], detail: str = "") -> Finding:
            price = fmean(node.price or 0.0 for node in nodes) * HOURS_PER_MONTH
            cost = FindingCost(monthly=float(spare.mean()) * price)
            workloads = [name for name, _ in Counter(pod.workload for pod in of).most_common()]
            found = finding(
                "node-kept", [f"NodePool {name}" for name in names], cost, cause=cause, detail=detail,
                nodes=int(np.ceil(spare.max())), names="", is_mean=1, jobs=workloads[0],
            )  # fmt: skip
            return replace(found, involved=tuple(sorted(workloads)))

        # Most pools end here, before their other workloads are read.
        recently_used = self._sums(nodes, pods, after=timer.seconds) > 0
        if not is_enough((recently_used & there).sum(axis=0), _LEAST_SPREAD):
            return
        if any(keeps_empty_nodes(pool, self._placement) for pool in pools):
            return
        may_go = recently_used & there & (self._sums(nodes, pods, after=timer.shorter) == 0)
        may_go[[node.like in self._services for node in nodes]] = False
        empty = np.minimum(may_go.sum(axis=0), there.sum(axis=0) - minimum).clip(min=0)
        if is_enough(empty, _LEAST_EMPTY):
            yield kept(timer.cause, empty, pods, format_duration(round(timer.seconds * 1e9)))
        packable = self._packable(pods)
        if packable and is_enough(spread := self._spread(nodes, pods, packable, minimum), _LEAST_SPREAD):
            yield kept("pods-spread", spread, packable)

    def _packable(self, pods: Sequence[_Pod]) -> list[_Pod]:
        """Return the pods that stay where the scheduler has spread them."""
        templates: dict[str, Object] = {each.described: each.template for each in self._loaded.of("CronJob", "Job")}
        templates |= {template.workload: template.pod for template in self._one_offs.templates.values()}
        # Only the snapshot's pods show their host ports.
        for own in self._loaded.of("Pod"):
            workload = self._one_offs.workloads.get(Key("Pod", own.namespace, own.name))
            if workload is not None and asks_for_own_node(own.pod_spec):
                templates.pop(str(workload), None)
        sorts = {(pod.workload, self._pool_of[pod.node].name): pod for pod in pods if pod.workload in templates}
        chosen = {
            sort
            for sort, pod in sorts.items()
            if is_packable(templates[pod.workload], pod.run.owner.kind, self._pool_of[pod.node], self._loaded)
        }
        return [pod for pod in pods if (pod.workload, self._pool_of[pod.node].name) in chosen]

    def _spread(
        self, nodes: Sequence[RecordedNode], pods: Sequence[_Pod], packable: Sequence[_Pod], minimum: int
    ) -> Floats:
        """Return at each moment how many more nodes the `packable` pods held than all pods needed."""
        shares = [self._share(as_amounts(pod.run.requests | {"pods": 1.0}), pod.node) for pod in pods]
        services = sum(self._services.get(node.name, 0.0) for node in nodes)
        needed = np.ceil((self._sums(nodes, pods, shares).sum(axis=0) + services).round(6)).clip(min=minimum)
        # The last pods of a wave are on nodes that the wave needed, so each pod stands for the peak of its life.
        # Nothing is known about the time before the history.
        firsts, ends = self._places(packable)
        peaks = [
            needed[first:end].max(initial=0.0) if pod.began >= self._history.start else len(nodes)
            for pod, first, end in zip(packable, firsts, ends, strict=True)
        ]
        counts = self._sums(nodes, packable)
        usual_peak = self._sums(nodes, packable, peaks).sum(axis=0) / counts.sum(axis=0).clip(min=1)
        spread: Floats = ((counts > 0).sum(axis=0) - np.maximum(needed, usual_peak)).clip(min=0)
        return spread

    def _places(self, pods: Sequence[_Pod], after: float = 0.0) -> tuple[list[int], list[int]]:
        """Return the index of the first moment of each pod, and of the first one that is so long `after` its end."""
        firsts = np.searchsorted(self._moments, [pod.began for pod in pods])
        return firsts.tolist(), np.searchsorted(self._moments, [pod.ended + after for pod in pods]).tolist()

    def _sums(
        self,
        nodes: Sequence[RecordedNode],
        pods: Sequence[_Pod],
        amounts: Sequence[float] | float = 1.0,
        after: float = 0.0,
    ) -> Floats:
        """Return the sum of the pods' amounts for each node and moment. A pod still counts so long `after` its end."""
        row_of = {node.name: row for row, node in enumerate(nodes)}
        rows = [row_of[pod.node] for pod in pods]
        firsts, ends = self._places(pods, after)
        steps = np.zeros((len(nodes), _MOMENTS + 1))
        np.add.at(steps, (rows, firsts), amounts)
        np.subtract.at(steps, (rows, ends), amounts)
        return steps.cumsum(axis=1)[:, :-1]

    def _share(self, pod: Floats, node: str) -> float:
        """Return the share of a node that a pod takes. It is a half if two such pods fit, however much is left."""
        is_asked = pod > 0
        return 1 / max(float(np.floor((self._rooms[node][is_asked] / pod[is_asked]).min() + 1e-9)), 1.0)

    @cached_property
    def _placement(self) -> Placement:
        return Placement(self._loaded)

    @cached_property
    def _rooms(self) -> Mapping[str, Floats]:
        """Return what each node offers beside its DaemonSets."""
        daemons = self._requests(of_daemons=True)
        rooms = {}
        for name, node in self._nodes.items():
            machine = node.machine or self._pool_of[name].given[node.like][0]
            rooms[name] = amounts_of(machine.allocatable) - daemons.get(node.like, 0.0)
        return rooms

    @cached_property
    def _services(self) -> Mapping[str, float]:
        """Return the share that long-running pods take of each node that has any in the snapshot."""
        requests = self._requests(of_daemons=False)
        return {
            node: float((requests[node] / self._rooms[node].clip(min=1e-9)).max().clip(max=1))
            for node in self._nodes
            if node in requests
        }

    def _requests(self, *, of_daemons: bool) -> dict[str, Floats]:
        requests: dict[str, Floats] = {}
        for name in self._placement.workloads:
            hosts = self._placement.hosts[name]
            if hosts and Key.parse(name).kind in LONG_RUNNING and runs_on_every_node(name) == of_daemons:
                size = np.append(size_of(self._placement.pod(name)), 1)
                for node, count in hosts.items():
                    requests[node] = requests.get(node, 0.0) + count * size
        return requests


def _together(findings: Sequence[Finding]) -> Finding:
    """Return the findings of one cause in different pools as one."""
    first = max(findings, key=lambda found: found.cost.monthly)
    evidence = first.evidence | {"nodes": sum(int(found.evidence["nodes"]) for found in findings)}
    cost = FindingCost(monthly=sum(found.cost.monthly for found in findings))
    pools = [pool for found in findings for pool in found.objects]
    involved = sorted({name for found in findings for name in found.involved})
    return replace(finding(first.code, pools, cost, cause=first.cause, **evidence), involved=tuple(involved))
