"""The rules for when the rest of the cluster matters. Each reason completes "The whole cluster runs, because..."."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, GPUS, PODS, size_of
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.queries.placement import Placement, required_terms
from stowplan_autoscaling.cosim.loading.queue_workers import queue_workers
from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.inputs.keys import REPLICATED, Key, runs_on_every_node
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.inputs.spec.timeline import LoseNode
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, number, read_rows
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .neighbours import Neighbours
from .room import NodeSet, SpareCapacity
from .timing import is_timing_edit, protected_pods, why_drains_hurt, why_drains_wait

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes

# The thresholds are chosen, and checked by `make test-small-run`.
_MOST_EXCESS: Final = np.array([0.1, 0.02])
"""Usage above the requests may grow by these shares of one node's CPU and memory."""
_MORE_USAGE: Final = 1.01
_LONGER: Final = 0.02
"""The share of the window by which the time without a spare replica may grow."""
_SYSTEM_PRIORITY: Final = 2_000_000_000
_USUAL_RESOURCES: Final = ("cpu", "memory", "ephemeral-storage")


def edited_workloads(changes: Changes) -> set[str]:
    """Return the workloads that get other pods, or another number of them."""
    return {workload for record in changes.records if record.use.is_simulated for workload in record.workloads}


def retimed_workloads(changes: Changes) -> set[str]:
    """Return the services whose probes, grace period, strategy or budget are edited."""
    return {record.workloads[0] for record in changes.records if is_timing_edit(record)}


def objections_to_simulation(loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the reasons why no change of this simulation has a small run."""
    spec = loaded.spec
    if loaded.recording is None:
        yield "no history shows what the other workloads need"
    is_scripted = spec.faults or spec.drill or spec.metrics.outages or spec.provider.stock_outs
    if is_scripted or any(pool.changes for pool in loaded.pools) or any(not entry.target for entry in spec.demand):
        yield "the Simulation has events of its own"
    if loaded.supply_faults:
        yield loaded.supply_faults[0].clause
    if spec.goals or spec.slo:
        yield "the Simulation has goals of its own"
    if spec.cluster.pod_ips is not None:
        yield "all pods share a limited number of IP addresses"
    if not loaded.is_reseedable:
        yield "a scheduler plugin, an extender or a random load may depend on it"


def objections_to_change(changes: Changes) -> Iterator[str]:
    """Yield the changed settings that are more than the number, size, load, autoscaling or timing of some pods."""
    for record in changes.records:
        moves_pods = record.use is Use.PLACEMENT or (record.use is Use.TIMING and record.action == "changed")
        is_shared = not record.workloads and (record.use is not Use.ROLLOUT or record.target.kind == "Namespace")
        if record.use.is_simulated and (moves_pods or is_shared) and not is_timing_edit(record):
            yield f"the change of {record.name} can affect other pods, or depends on them"
    if not edited_workloads(changes):
        yield "every workload would stay as the cluster has it"


def objections_to_reach(reach: Collection[str], side: Placement) -> Iterator[str]:
    """Yield the reasons why the workloads of a reach cannot run without the others."""
    placeholders = placeholders_of(side.loaded)
    # Such a gap is dropped if no pod lacked room, and in a small run none does.
    gaps = (gap for gap in side.loaded.gaps if (gap.code, gap.bears_on) == ("pods-differ", "Nothing"))
    of_unknown_rank = {name for gap in gaps for name in gap.workloads}
    for name in sorted(side.workloads.keys() & reach):
        if runs_on_every_node(name):
            yield f"{name} runs on every node"
        if name in placeholders:
            yield f"{name} holds room for other pods"
        if name in of_unknown_rank:
            yield f"the pods of {name} differ in their priority, which matters if room is short"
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
    found = {}
    for name, own in rows.items():
        seconds, pods, pending, ready, cpu_used, memory_used, cpu, memory = np.array(own).T
        used, requested = np.column_stack([cpu_used, memory_used]), np.column_stack([cpu, memory])
        found[name] = WorkloadSeries(np.diff(seconds, append=end) / end, pods, pending, ready, used, requested)
    return found


def objections_to_evictions(name: str, before: Placement, after: Placement, series: WorkloadSeries) -> Iterator[str]:
    """Yield the reasons why an edit of a service's timing may matter when its pods are evicted."""
    need = after.loaded.needs.get(name, ONE_POD)
    # A drain may evict two pods at once, unless a budget forbids that.
    left = np.clip(protected_pods(name, after, series.pods), series.ready - 2, series.ready - 1)
    is_short = (left < need.ready) | (series.used[:, CPU] / _cpu_limit(after, name) > series.ready - 1)
    if series.shares @ (is_short & (series.ready > 0)) > _LONGER:
        yield f"{name} has no spare replica, and its nodes are drained or lost"
    if name in queue_workers(after.loaded):
        yield f"{name} works off a queue, and its nodes are drained or lost"
    yield from why_drains_hurt(name, before, after, series)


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
        self._peak_growth = sum(map(self._growth, self._edited), np.zeros(4))
        self._retimed = sorted(new.keys() & retimed_workloads(changes))

    def objections_to_timing(self) -> Iterator[str]:
        """Yield the reasons why a service whose timing is edited may hold up drains, today or with the change."""
        for name in self._retimed:
            yield from why_drains_wait(name, self._after, self._new[name])
            yield from why_drains_wait(name, self._before, self._old[name])

    def objections_to_room(self) -> Iterator[str]:
        """Yield the reasons why the pods may not find the room in the cluster that they had in the small run."""
        for name in self._edited:
            if not self._after.nodes_for(name):
                yield f"{name} may run on no node that the window begins with"
            elif place := self._tight_place(self._after, name):
                yield f"the pods of {name} may not fit the room that the history shows on {place.name}"
            elif self._may_lack_nodes(name):
                yield f"the pods of {name} may need nodes of their own"

    def keeps_nodes(self, name: str) -> bool:
        """Return whether a workload's nodes are fixed, or at their minimum throughout and with room for the change."""
        side = self._after if name in self._after.workloads else self._before
        if name not in side.workloads or not side.nodes_for(name) or side.hosts[name].keys() - side.nodes.keys():
            return False
        pools = [place.pool for place in self._room.places(side.pod(name)) if place.pool]
        if not pools:
            return True
        is_at_minimum = all(len(pool.given) == pool.spec.min for pool in pools)
        is_steady = not np.ptp(self._recorded.node_counts.values)
        return is_at_minimum and is_steady and not self._tight_place(side, name, may_add_nodes=False)

    def objections_to_verdict(self, resized: Collection[str]) -> Iterator[str]:
        """Yield the reasons why the cluster may show harm that the small run cannot."""
        yield from self.objections_to_timing()
        excess = sum((_excess(self._new[name]) - _excess(self._old[name])).clip(min=0) for name in self._edited)
        neighbours = Neighbours(RecordedCluster(self._after))
        for name in self._edited:
            smallest = np.min([self._after.allocatable[node][COMPUTE] for node in self._after.nodes_for(name)], axis=0)
            if (excess > _MOST_EXCESS * smallest).any():
                yield f"{name} uses more than it requests, which its neighbours may pay for"
            is_replaced = name not in self._before.workloads or self._before.pod(name) != self._after.pod(name)
            new_pods = self._new[name].pods.max() if is_replaced else self._peak_growth[PODS]
            uses_more = (self._new[name].used.max(axis=0) > _MORE_USAGE * self._old[name].used.max(axis=0)).any()
            if (is_replaced or uses_more or name in resized or name in self._retimed) and (
                found := neighbours.overcommit(name, max(new_pods, 1))
            ):
                yield f"{found.workload} uses more {found.resource} than it requests, so {found.node} may run out of it"
            if self._is_drained(name) and self._loses_its_spare(name):
                yield f"{name} is left without a spare replica, and its nodes are drained or lost"
            if self._is_drained(name) and name in self._retimed:
                yield from objections_to_evictions(name, self._before, self._after, self._new[name])
            if victim := self._victim_of(name):
                yield f"new pods of {name} may preempt those of {victim}"

    def _growth(self, name: str) -> Floats:
        """Return how much more a workload requests at its peak than the history shows."""
        series, recorded = self._new[name], self._recorded.requested.get(name)
        gpus = size_of(self._after.pod(name))[GPUS] * series.pods.max()
        peak = np.array([*series.requested.max(axis=0), gpus, series.pods.max()])
        growth: Floats = peak if recorded is None else (peak - recorded.peak).clip(min=0)
        return growth

    def _tight_place(self, side: Placement, name: str, *, may_add_nodes: bool = True) -> NodeSet | None:
        pod = side.pod(name)
        return self._room.tight_place(pod, np.append(size_of(pod), 1), self._peak_growth, may_add_nodes=may_add_nodes)

    def _may_lack_nodes(self, name: str) -> bool:
        """Return whether pods that need nodes of their own outnumber half of the fewest that they could choose from."""
        counts = self._recorded.node_counts.values
        fewest = len(self._after.nodes_for(name)) * counts.min() / max(counts[0], 1)
        return self._needs_own_nodes(name) and bool(self._new[name].pods.max() > fewest / 2)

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
            is_short = (series.ready - at_once < need.ready) | (series.used[:, CPU] / limit > series.ready - 1)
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
            spec = self._after.workloads[workload].pod_spec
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
    containers: Sequence[Mapping[str, object]] = entries(side.workloads[name].pod_spec, "containers")
    limits = [at(container, "resources", "limits").get("cpu") for container in containers]
    requests = [at(container, "resources", "requests").get("cpu") for container in containers]
    amounts = (parse_quantity(str(limit or request or 0)) for limit, request in zip(limits, requests, strict=True))
    return (sum(amounts) / NANOS if any(limits) else 0.0) or np.inf
