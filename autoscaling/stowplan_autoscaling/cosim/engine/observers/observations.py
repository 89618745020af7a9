"""This module writes result rows: one per pod, and periodic samples of workloads, services, nodes and the cluster."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import Rest
from stowplan_autoscaling.cluster.pods import FAILED, SUCCEEDED, ClusterPod
from stowplan_autoscaling.cosim.engine.ahead.loads import LoadsAhead, summed
from stowplan_autoscaling.cosim.engine.autoscalers.metrics_engine import in_flight
from stowplan_autoscaling.cosim.engine.load.usage_table import Floats
from stowplan_autoscaling.cosim.results.records import (
    ClusterSample,
    NodeSample,
    PodRecord,
    PoolSample,
    Row,
    ServiceSample,
    WorkloadSample,
)
from stowplan_autoscaling.demand.contention.memory import OOM_KILLED
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless

from .node_pools import READY_STATES, NodePools, Room, allocatable_of, state_of
from .pods import PENDING, READY, STARTING, TERMINATING, PodBook, PodLife, Workload
from .row_selection import RowSelection, Totals
from .slos import Objectives
from .utilisation import Utilisation
from .waiting import waiting_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cluster.kubelet.timeline import PodTimeline
    from stowplan_autoscaling.cluster.objects.nodes import Node
    from stowplan_autoscaling.cosim.engine.ahead.outlook import Outlook
    from stowplan_autoscaling.cosim.engine.arrivals import JobStream
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.load.workload_load import Entry
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.load.fleet_response import Traffic

_TRACE: Final = 1e-3
"""A number of requests this small is a rounding residue."""


class _RowAhead:
    """The row of a pool or of the cluster during an outlook. `cpu` and `memory` are its usage by load update."""

    def __init__(self, row: PoolSample | ClusterSample, cpu: Floats, memory: Floats) -> None:
        self._type, self._cells = type(row), list(row)
        self._cpu_column, self._memory_column = row._fields.index("cpu_used"), row._fields.index("memory_used")
        self._cpu, self._memory = cpu.tolist(), memory.astype(np.int64).tolist()

    def at(self, update: int, seconds: float) -> Row:
        cells = self._cells
        cells[0], cells[self._cpu_column], cells[self._memory_column] = seconds, self._cpu[update], self._memory[update]
        return self._type._make(cells)


class Observations:
    """This class takes the samples of a run. It calls `on_sample` with the time in seconds at every sample."""

    def __init__(
        self,
        world: World,
        book: PodBook,
        loads: LoadEngine,
        kubelets: Kubelets,
        streams: dict[str, JobStream],
        pools: NodePools,
        on_sample: Callable[[float], None],
    ) -> None:
        self._world = world
        self._book = book
        self._loads = loads
        self._kubelets = kubelets
        self._streams = streams
        self._pools = pools
        self._on_sample = on_sample
        self.after_sample: Callable[[], None] | None = None
        self._cpu_ahead: Floats = np.zeros((0, 0))
        """These are the cores used during an outlook, by load update and workload."""
        self._rows_ahead: list[_RowAhead] = []
        self._ticks = 0
        self._totals: dict[str, tuple[float, Totals]] = {}
        """This maps each demand to the time of its last row and its totals at that time."""
        self._selection = RowSelection(world, loads) if world.spec.sampling.full_period else None
        self._last = 0.0
        self._sampled_at = -1
        self._rows: list[Row] = []
        """These are the rows of the last sample that was measured."""
        self.skipping = Rest(world.kernel, redo=self.measure)
        self._objectives = Objectives(world, loads)
        self._utilisation = Utilisation(world, book, loads)
        self._latencies: defaultdict[str, _Latency] = defaultdict(_Latency)
        self._nodes: dict[str, tuple[str, Room]] = {}
        """This maps each existing node to its state, its pods' requests and its allocatable resources."""
        self._whole = [0] * len(Room._fields)
        """This is the sum of the `Room` values of all existing nodes."""
        self._ready_nodes = 0
        book.on_ended = self.pod_ended

    def start(self) -> None:
        """Schedule the first sample, which is taken at the start."""
        self._world.kernel.later(self._world.kernel.now, self._tick)

    def _tick(self) -> None:
        """Take a sample and schedule the next on a fixed grid, so that delays do not shift later samples."""
        world, steady = self._world, self._loads.steady
        if (outlook := self._loads.outlook) is not None and outlook.passes():
            self._sample_ahead(outlook)
        elif self.skipping.skips():
            self._loads.look_unless_steady()
            seconds = round(world.seconds, 6)
            self._record_rows([tuple.__new__(type(row), (seconds, *row[1:])) for row in self._rows], seconds)
        else:
            before = self._sampled_at
            self.sample(is_last=False)
            # Rates are means since the previous sample, so they repeat only if loads were steady then too.
            if steady.rest.holds and before >= steady.since:
                self._begin_skipping(steady.rest.until)
            elif self.after_sample is not None:
                self.after_sample()
        self._ticks += 1
        world.kernel.later(world.start + self._ticks * world.spec.sampling.period, self._tick, periodic=True)

    def _begin_skipping(self, until: int) -> None:
        """Skip later samples, which repeat this one's rows, unless it has rows that the next would leave out."""
        if self._selection is None:
            self.skipping.begin(until)
        elif self._selection.is_quiet:
            self.skipping.begin(min(until, self._selection.next_full))

    # ---- outlooks ----------------------------------------------------------------------------

    def look_ahead(self, table: LoadsAhead) -> None:
        """Prepare the samples of an outlook, which differ from the one just taken only in the CPU and memory used."""
        self._cpu_ahead = summed(table.cpu, self._loads.roster.workload[table.rows], len(self._book.workloads))
        *pools, cluster = (row for row in self._rows if isinstance(row, PoolSample | ClusterSample))
        numbers = self._pools.numbers_of(table.rows)
        cpu, memory = summed(table.cpu, numbers, len(pools)), summed(table.memory, numbers, len(pools))
        self._rows_ahead = [
            *map(_RowAhead, pools, cpu.T, memory.T),
            _RowAhead(cluster, self._cpu_ahead.sum(axis=1), table.memory.sum(axis=1)),
        ]

    def _sample_ahead(self, outlook: Outlook) -> None:
        """Take a sample from the outlook. A full sample, with rows for workloads and demands, is still measured."""
        world = self._world
        update = outlook.sampled = outlook.passed
        if self._selection is None or world.kernel.now >= self._selection.next_full:
            outlook.apply(update)
            self.sample(is_last=False)
        else:
            seconds = round(world.seconds, 6)
            world.recorder.cpu_used(seconds, list(self._book.workloads), self._cpu_ahead[update])
            self._record_rows([row.at(update, seconds) for row in self._rows_ahead], seconds)

    # ---- samples -----------------------------------------------------------------------------

    def sample(self, *, is_last: bool = True) -> None:
        """Record a sample. The last one of a run has a row for everything."""
        self.measure(is_last=is_last)
        self._record_rows(self._rows, self._last)

    def _record_rows(self, rows: list[Row], seconds: float) -> None:
        record = self._world.recorder.row
        for row in rows:
            record(row)
        self._on_sample(seconds)

    def measure(self, *, is_last: bool = False) -> None:
        """Build the rows for the current time, and pass the integrals so far to the recorder."""
        seconds = round(self._world.seconds, 6)
        self._loads.look()
        self._rows = []
        cpu, memory, throttled = self._used()
        workloads, demands = list(self._book.workloads.values()), list(self._loads.entries)
        names = list(self._book.workloads)
        if self._selection is not None:
            self._selection.begin(is_last=is_last)
            self._world.recorder.cpu_used(seconds, names, cpu)
            workloads = self._selection.workloads(workloads, throttled)
            demands, troubled = self._selection.demands()
            self._rows += self._rows_left_out(troubled)
        used = list(zip(cpu.tolist(), memory.tolist(), throttled.tolist(), strict=True))
        for workload in workloads:
            self._sample_workload(workload, seconds, *used[workload.number])
        for number, amount in self._loads.used.throttled.items():
            self._world.recorder.count("throttled_core_seconds", names[number], amount)
        self._loads.used.throttled.clear()
        if demands:
            self._loads.measure()
        for name in demands:
            self._sample_service(name, self._loads.entries[name], seconds)
        for name, stream in self._streams.items():
            self._sample_jobs(name, stream, seconds)
        self._sample_nodes(seconds)
        self._rows += self._pools.rows(seconds)
        self._sample_cluster(seconds, float(cpu.sum()), float(memory.sum()))
        self._utilisation.tell()
        self._last, self._sampled_at = seconds, self._world.kernel.now

    def _used(self) -> tuple[Floats, Floats, Floats]:
        """Return the used cores, used bytes and throttled cores, by workload number."""
        roster, count = self._loads.roster, len(self._book.workloads)
        rows = roster.rows
        number = roster.workload[rows]
        cpu: Floats = np.bincount(number, weights=roster.division.granted[rows], minlength=count).astype(np.float64)
        memory: Floats = np.bincount(number, weights=roster.memory[rows], minlength=count).astype(np.float64)
        throttled: Floats = np.bincount(number, weights=roster.division.throttled[rows], minlength=count).astype(
            np.float64
        )
        return cpu, memory, throttled

    def _sample_workload(self, workload: Workload, seconds: float, cpu: float, memory: float, throttled: float) -> None:
        states, active = workload.states, workload.active
        self._rows.append(
            WorkloadSample(
                seconds,
                workload.name,
                active if workload.replicas is None else workload.replicas,
                active,
                states[PENDING],
                states[STARTING],
                states[READY],
                states[TERMINATING],
                cpu,
                workload.cpu / 1000,
                round(memory),
                workload.memory,
                throttled,
            )
        )

    def _sample_service(self, name: str, entry: Entry, seconds: float) -> None:
        """Add a demand's row. Rates are means since the previous sample, so rows add up to what the run served."""
        model = entry.model
        if isinstance(model, Service):
            offered, served, failed = self._rates(name, (model.arrived, model.served, model.dropped))
            traffic, waiting = model.traffic, model.waiting
            # Recorded usage has no requests, and so no response times.
            latency = None if entry.demand.usage else self._latencies[name].since_before(model, traffic)
            flight = in_flight(traffic.rate, traffic.mean, waiting)
            within = self._objectives.within(name, model)
            row = ServiceSample(seconds, name, offered, served, failed, flight, latency, within, waiting, 0.0)
        else:
            offered, served, failed = self._rates(name, (model.arrived, model.served, 0.0))
            found = model.sample()
            row = ServiceSample(
                seconds, name, offered, served, failed, found.in_hand, None, 1.0, found.length, found.age
            )
        self._rows.append(row)

    def _rows_left_out(self, totals: Mapping[str, Totals]) -> list[Row]:
        """Return rows of the previous sample for those demands that had none. They were fully served then."""
        return [
            ServiceSample(self._last, name, *self._rates(name, each, self._last), 0.0, None, 1.0, 0.0, 0.0)
            for name, each in totals.items()
            if name in self._totals and self._totals[name][0] < self._last
        ]

    def _rates(self, name: str, totals: Totals, seconds: float | None = None) -> Totals:
        """Return the mean rates from the demand's last row up to `seconds`, by default up to now."""
        seconds = self._world.seconds if seconds is None else seconds
        if name not in self._totals:
            self._world.recorder.backlog(name, totals[0] - totals[1] - totals[2])
        since, (offered, served, failed) = self._totals.get(name, (seconds, totals))
        self._totals[name] = round(seconds, 6), totals
        length = seconds - since
        if not length:
            return 0.0, 0.0, 0.0
        return (
            max(totals[0] - offered, 0.0) / length,
            max(totals[1] - served, 0.0) / length,
            max(totals[2] - failed, 0.0) / length,
        )

    def _sample_jobs(self, name: str, stream: JobStream, seconds: float) -> None:
        offered, served, failed = self._rates(name, (stream.arrived, stream.completed, stream.failed))
        states = self._book.workload(stream.workload).states
        under_way = stream.arrived - stream.completed - stream.failed
        row = ServiceSample(seconds, name, offered, served, failed, under_way, None, 1.0, states[PENDING], 0.0)
        self._rows.append(row)

    def _sample_nodes(self, seconds: float) -> None:
        book, nodes = self._book, self._world.server.all("Node")
        for name in book.changed_nodes:
            node: Node | None = nodes.get(name)
            count = book.nodes.get(name)
            pods, cpu, memory = (0, 0, 0) if count is None else (count.pods, count.cpu, count.memory)
            if node is None:
                row = NodeSample(seconds, name, "Gone", pods, cpu / 1000, 0.0, memory, 0)
                room = Room(pods, cpu, memory, 0, 0, 0)
            elif is_serverless(node.metadata.labels):
                # Whatever it reports, it is as large as its pods, and counts in no share of capacity.
                row = NodeSample(seconds, name, state_of(node), pods, cpu / 1000, cpu / 1000, memory, memory)
                room = Room(pods, 0, 0, 0, 0, 0)
            else:
                has_cpu, has_memory, has_pods = allocatable_of(node)
                row = NodeSample(seconds, name, state_of(node), pods, cpu / 1000, has_cpu / 1000, memory, has_memory)
                room = Room(pods, cpu, memory, has_cpu, has_memory, has_pods)
            self._rows.append(row)
            self._pools.node_changed(name, node, row.state, room)
            self._add_up(name, row.state, room)
        book.changed_nodes.clear()

    def _add_up(self, name: str, state: str, room: Room) -> None:
        """Update the cluster totals for a node whose state or resources have changed. A deleted node adds nothing."""
        before = self._nodes.pop(name, None)
        if before is not None:
            self._ready_nodes -= before[0] in READY_STATES
            self._whole = [whole - amount for whole, amount in zip(self._whole, before[1], strict=True)]
        if state != "Gone":
            self._nodes[name] = state, room
            self._ready_nodes += state in READY_STATES
            self._whole = [whole + amount for whole, amount in zip(self._whole, room, strict=True)]

    def _sample_cluster(self, seconds: float, cpu: float, memory: float) -> None:
        book = self._book
        # The totals leave out the requests of pods that have no node or whose node is gone.
        _, cpu_requested, memory_requested, has_cpu, has_memory, _ = self._whole
        self._rows.append(
            ClusterSample(
                seconds,
                len(self._world.server.all("Node")),
                self._ready_nodes,
                book.in_use,
                book.active,
                book.pending,
                cpu,
                cpu_requested / 1000,
                has_cpu / 1000,
                round(memory),
                memory_requested,
                has_memory,
                self._world.recorder.hourly,
            )
        )

    # ---- pods --------------------------------------------------------------------------------

    def pod_ended(self, life: PodLife, pod: ClusterPod) -> None:
        """Record the row of a pod that is gone."""
        if not self._world.has_begun:
            return
        self._record(life, pod, ended=self._world.seconds)

    def rest(self) -> None:
        """Record the rows of the pods that exist at the end, and the rows that an early end would leave out."""
        for row in () if self._selection is None else self._rows_left_out(self._selection.latest()):
            self._world.recorder.row(row)
        pods = self._world.server.all("Pod")
        for key, life in self._book.lives.items():
            self._record(life, pods[key], ended=None)
        self._pools.rest()

    def _record(self, life: PodLife, pod: ClusterPod, *, ended: float | None) -> None:
        world = self._world
        timeline = self._kubelets.timelines.get(life.key)
        if timeline is not None and timeline.uid != life.uid:
            timeline = None
        finished = None if timeline is None else timeline.finished
        if pod.is_terminal and finished is not None:
            ended = world.since_start(finished)
        now = world.kernel.now if ended is None else world.time_of(ended)
        started = None if timeline is None else timeline.started
        world.recorder.row(
            PodRecord(
                life.key,
                "" if life.workload is None else life.workload.name,
                life.node,
                world.since_start(life.created),
                None if life.bound is None else world.since_start(life.bound),
                None if started is None else world.since_start(started),
                None if life.ready is None else world.since_start(life.ready),
                ended,
                _end_of(life, pod, timeline, is_gone=ended is not None),
                life.attempts,
                life.restarts,
                waiting_of(life, timeline, max(now, life.created)),
                life.cpu / 1000,
                life.memory,
                life.gpus,
            )
        )


class _Latency:
    """This class computes the mean response time of a service between two rows.

    Requests that the fleet has not timed met no backlog, at about the load of the last row without a backlog. They are
    assumed to take as long as the requests of that row.
    """

    __slots__ = ("_easy", "_served", "_spent", "_timed")

    def __init__(self) -> None:
        self._easy: float | None = None
        self._served = self._timed = self._spent = 0.0

    def since_before(self, model: Service, traffic: Traffic) -> float | None:
        """Return the mean response time since the last row, in seconds, or None if nothing was served."""
        now = traffic.mean if traffic.is_easy and traffic.rate else None
        # If no row without a backlog has had requests, they take as long as a request on an idle pod.
        easy = self._easy or now or model.model.cpu_per_request + model.model.wait_per_request
        served, (timed, spent) = model.served, model.timed
        requests = served - self._served
        seconds = spent - self._spent + easy * max(requests - (timed - self._timed), 0.0)
        self._easy, self._served, self._timed, self._spent = now or self._easy, served, timed, spent
        return seconds / requests if requests > _TRACE else None


def _end_of(life: PodLife, pod: ClusterPod, timeline: PodTimeline | None, *, is_gone: bool) -> str:
    if life.end:
        return life.end
    if timeline is not None and timeline.finished is not None:
        if timeline.deleted is not None and timeline.deleted <= timeline.finished:
            # Containers that exit cleanly on deletion leave the pod in phase Succeeded.
            return "Deleted"
        if pod.status.phase == FAILED and timeline.reason == OOM_KILLED:
            return OOM_KILLED
    if pod.status.phase in {SUCCEEDED, FAILED}:
        return pod.status.phase
    if is_gone:
        return "Deleted"
    return "Running" if pod.status.phase == "Running" else "Pending"
