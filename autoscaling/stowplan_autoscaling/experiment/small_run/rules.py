"""The rules for when the rest of the cluster matters. Each reason completes "The whole cluster runs, because..."."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.experiment.placeholders import placeholders_of
from stowplan_autoscaling.experiment.pricing.placement import Placement, amounts_of, required_terms, size_of
from stowplan_autoscaling.experiment.pricing.pool_use import is_autoscaled, runs_on_every_node
from stowplan_autoscaling.experiment.run_tables import Floats, number, read_rows
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.loading.fields import Use
from stowplan_autoscaling.loading.owners import at, entries, template_of
from stowplan_autoscaling.loading.queue_workers import queue_workers
from stowplan_autoscaling.spec.timeline import LoseNode
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .room import SpareCapacity

if TYPE_CHECKING:
    from stowplan_autoscaling.changes.effects import Changes
    from stowplan_autoscaling.experiment.pricing.recorded import RecordedCluster
    from stowplan_autoscaling.loading.load import LoadedSimulation

_LARGE_POD: Final = 1 / 3
"""Pods above this share of a node decide the number of nodes by how they pack, and not by their requests."""
_MOST_EXCESS: Final = np.array([0.1, 0.02])
"""Usage above the requests may grow by these shares of one node's CPU and memory."""
_LONGER: Final = 0.02
"""The share of the window by which the time without a spare replica may grow."""
_SYSTEM_PRIORITY: Final = 2_000_000_000
_USUAL_RESOURCES: Final = ("cpu", "memory", "ephemeral-storage")


def edited_workloads(changes: Changes) -> set[str]:
    """Return the workloads that get other pods, or another number of them."""
    return {workload for record in changes.records if record.use.is_simulated for workload in record.workloads}


def objections_to_simulation(loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the reasons why no change of this simulation has a small run."""
    spec = loaded.spec
    if loaded.recording is None:
        yield "no history shows what the other workloads need"
    is_scripted = spec.faults or spec.drill or spec.metrics.outages or spec.provider.stock_outs
    if is_scripted or any(pool.changes for pool in loaded.pools) or any(not entry.target for entry in spec.demand):
        yield "the Simulation has events of its own"
    if spec.goals or spec.slo:
        yield "the Simulation has goals of its own"
    if spec.cluster.pod_ips is not None:
        yield "all pods share a limited number of IP addresses"
    if not loaded.is_reseedable:
        yield "a scheduler plugin, an extender or a random load may depend on it"


def objections_to_change(changes: Changes) -> Iterator[str]:
    """Yield the changed settings that are more than the number, size, load or autoscaling of some pods."""
    for record in changes.records:
        moves_pods = record.use is Use.PLACEMENT or (record.use is Use.TIMING and record.action == "changed")
        is_shared = not record.workloads and (record.use is not Use.ROLLOUT or record.target.kind == "Namespace")
        if record.use.is_simulated and (moves_pods or is_shared):
            yield f"the change of {record.name} can affect other pods, or depends on them"
    if not edited_workloads(changes):
        yield "the change edits no workload"


def objections_to_reach(reach: Collection[str], side: Placement) -> Iterator[str]:
    """Yield the reasons why the workloads of a reach cannot run without the others."""
    placeholders = placeholders_of(side.loaded)
    for name in sorted(side.workloads.keys() & reach):
        if runs_on_every_node(name):
            yield f"{name} runs on every node"
        if name in placeholders:
            yield f"{name} holds room for other pods"
        if any(
            term.get("topologyKey") == HOSTNAME_LABEL for term in required_terms(side.workloads[name], "podAffinity")
        ):
            yield f"{name} needs room on the nodes of particular pods"


class WorkloadSeries(NamedTuple):
    """A workload over one run. Each value holds for its share of it. `used` and `requested` are cores and bytes."""

    shares: Floats
    pods: Floats
    pending: Floats
    ready: Floats
    used: Floats
    requested: Floats


def read_series(folder: str, end: float, workloads: Collection[str]) -> dict[str, WorkloadSeries]:
    """Return the series of each of the workloads in a run of `end` seconds."""
    columns = "seconds", "pods", "pending", "ready", "cpu_used", "memory_used", "cpu_requested", "memory_requested"
    rows = {name: [[0.0] * len(columns)] for name in workloads}
    for name, *cells in read_rows(folder, "series/workloads.csv", "workload", *columns):
        if name in rows:
            rows[name].append(list(map(number, cells)))
    tables = {name: np.array(own).T for name, own in rows.items()}
    return {
        name: WorkloadSeries(
            np.diff(table[0], append=end) / end, table[1], table[2], table[3], table[4:6].T, table[6:8].T
        )
        for name, table in tables.items()
    }


class RunRules:
    """The rules that need the small run of one candidate. `old` and `new` have the edited workloads."""

    def __init__(
        self,
        recorded: RecordedCluster,
        after: Placement,
        changes: Changes,
        old: Mapping[str, WorkloadSeries],
        new: Mapping[str, WorkloadSeries],
    ) -> None:
        self._recorded, self._before, self._after, self._changes = recorded, recorded.placement, after, changes
        self._old, self._new = old, new
        self._room = SpareCapacity(recorded)
        self._edited = sorted(new.keys() & after.workloads.keys())

    def of_room(self) -> Iterator[str]:
        """Yield the reasons why the figures of the small run, or its price, may not be those of the cluster."""
        growth = np.sum([self._growth(name) for name in self._edited] or [np.zeros(4)], axis=0)
        for name in self._edited:
            pod, size = self._after.pod(name), np.append(size_of(self._after.pod(name)), 1)
            nodes = self._room.nodes_for(pod)
            if not nodes:
                yield f"{name} may run on no node that the window begins with"
                continue
            if place := self._room.tight_place(pod, size, growth):
                yield f"the pods of {name} may not fit the room that the history shows on {place.name}"
            yield from self._at_minimum(name, size, growth)
            node = np.median([amounts_of(node.status.allocatable) for node in nodes], axis=0)
            if not size[2] and (size[:2] > _LARGE_POD * node[:2]).any():
                yield f"the pods of {name} are so large that their packing decides the cost"
            fewest = len(nodes) * self._recorded.node_counts.values.min() / max(self._recorded.node_counts.values[0], 1)
            if self._needs_own_nodes(name) and self._new[name].pods.max() > fewest / 2:
                yield f"the pods of {name} may need nodes of their own"

    def of_harm(self) -> Iterator[str]:
        """Yield the reasons why the cluster may show harm that the small run cannot."""
        excess = sum((_excess(self._new[name]) - _excess(self._old[name])).clip(min=0) for name in self._edited)
        for name in self._edited:
            nodes = self._room.nodes_for(self._after.pod(name))
            smallest = np.min([amounts_of(node.status.allocatable)[:2] for node in nodes], axis=0)
            if (excess > _MOST_EXCESS * smallest).any():
                yield f"{name} uses more than it requests, which its neighbours may pay for"
            if self._is_drained(name) and self._loses_its_spare(name):
                yield f"{name} is left without a spare replica, and its nodes are drained or lost"
            if victim := self._victim_of(name):
                yield f"new pods of {name} may preempt those of {victim}"

    def _growth(self, name: str) -> Floats:
        """Return how much more a workload requests at its peak than the history shows."""
        series, recorded = self._new[name], self._recorded.requested.get(name)
        gpus = size_of(self._after.pod(name))[2] * series.pods.max()
        peak = np.array([*series.requested.max(axis=0), gpus, series.pods.max()])
        growth: Floats = peak if recorded is None else (peak - recorded.peak).clip(min=0)
        return growth

    def _at_minimum(self, name: str, size: Floats, growth: Floats) -> Iterator[str]:
        """Yield a reason if a workload's pools begin at their minimum, and may leave it."""
        pools = [pool for pool in self._after.pools(name) if is_autoscaled(pool, self._after.loaded)]
        if pools and not any(use.elastic for use in self._after.uses(name, self._recorded.uses)):
            stays = np.ptp(self._recorded.node_counts.values) == 0
            if not stays or self._room.tight_place(self._after.pod(name), size, growth, may_add_nodes=False):
                yield f"the pools of {name} are at their minimum only for a part of the window, or may leave it"

    def _needs_own_nodes(self, name: str) -> bool:
        """Return whether something other than CPU, memory and GPUs may limit a workload's pods on a node."""
        pod = self._after.pod(name)
        requests = pod_requests(pod, use_status=False, pod_level=True)
        return bool(
            required_terms(self._after.workloads[name], "podAntiAffinity")
            or pod.spec.resource_claims
            or any(port.host_port for container in pod.spec.containers for port in container.ports)
            or any(resource not in _USUAL_RESOURCES and not is_gpu(resource) for resource in requests)
        )

    def _is_drained(self, name: str) -> bool:
        loses_nodes = any(isinstance(change, LoseNode) for change in self._after.loaded.timeline.changes)
        return loses_nodes or any(place.pool for place in self._room.places(self._after.pod(name)))

    def _loses_its_spare(self, name: str) -> bool:
        """Return whether a service is more often one eviction away from an outage, or from its CPU limit."""
        is_exposed = name in self._changes.exposed
        # A message only waits while a worker restarts.
        is_worker = name in queue_workers(self._after.loaded)
        if Key.parse(name).kind not in REPLICATED or (is_worker and not is_exposed):
            return False
        need = self._after.loaded.needs.get(name, ONE_POD)
        # Without a budget, a drain may evict two pods at once.
        at_once = 2 if is_exposed and not need.budgets else 1

        def share_without_spare(series: WorkloadSeries, side: Placement) -> float:
            limit = np.inf if is_worker or name not in side.workloads else _cpu_limit(side, name)
            is_short = (series.ready - at_once < need.ready) | (series.used[:, 0] / limit > series.ready - 1)
            return float(series.shares @ (is_short & (series.ready > 0)))

        def share_of_last_pod(series: WorkloadSeries) -> float:
            return float(series.shares @ ((series.ready > 0) & (series.ready <= need.ready)))

        old, new = self._old[name], self._new[name]
        return (
            share_without_spare(new, self._after) > share_without_spare(old, self._before) + _LONGER
            or share_of_last_pod(new) > share_of_last_pod(old) + _LONGER
        )

    def _victim_of(self, name: str) -> str:
        """Return a workload of lower priority on the same nodes. The scheduler preempts before a node can come."""
        classes = {manifest.name: manifest.value for manifest in self._after.loaded.of("PriorityClass")}
        default = min((value.get("value") or 0 for value in classes.values() if value.get("globalDefault")), default=0)

        def priority(workload: str) -> int:
            spec = at(template_of(self._after.workloads[workload]), "spec")
            class_name = spec.get("priorityClassName") or ""
            if class_name in classes:
                return int(classes[class_name].get("value") or 0)
            return int(spec.get("priority") or (_SYSTEM_PRIORITY if class_name.startswith("system-") else default))

        own, placeholders = priority(name), placeholders_of(self._after.loaded)
        lower = (other for other in self._after.workloads if priority(other) < own and other not in placeholders)
        places = list(self._room.places(self._after.pod(name)))
        return next((other for other in lower if any(place.takes(self._after.pod(other)) for place in places)), "")


def _excess(series: WorkloadSeries) -> Floats:
    """Return the most cores and bytes that a workload used above its requests."""
    excess: Floats = (series.used - series.requested).max(axis=0)
    return excess


def _cpu_limit(side: Placement, name: str) -> float:
    """Return the cores that a pod can use. A container without a limit beside a limited one counts with its request."""
    containers: Sequence[Mapping[str, object]] = entries(at(template_of(side.workloads[name]), "spec"), "containers")
    limits = [at(container, "resources", "limits").get("cpu") for container in containers]
    requests = [at(container, "resources", "requests").get("cpu") for container in containers]
    amounts = (parse_quantity(str(limit or request or 0)) for limit, request in zip(limits, requests, strict=True))
    return (sum(amounts) / NANOS if any(limits) else 0.0) or np.inf
