"""Takes what happens in a run, passes it on to a sink, and adds it up to the report.

recorder = Recorder(RunHeader.of(loaded), sink)
recorder.row(WorkloadSample(...))            # at each sample, attempt, end of a pod ...
recorder.event(EventRecord(...))
recorder.count("oom_kills", "Deployment shop/web")
recorder.reached(seconds)                    # often; writes a checkpoint now and then
report = recorder.finish(seconds)            # or finish(seconds, stopped="interrupted")
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Literal, Self, TypeVar

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.inputs.needs import Need
from stowplan_autoscaling.inputs.prices.book import NO_PRICES, PriceBook
from stowplan_autoscaling.inputs.spec.supply import REGISTRATION_LIMIT
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.supply.stock_outs import times_without_machines
from stowplan_scheduler import __version__
from stowplan_scheduler.timestamps import format_time

from .clues import Clues
from .findings import finding, rank, sentence
from .hpa_history import HpaHistory
from .levels import Integrals, rounded
from .outages import Outage
from .records import (
    AttemptRecord,
    AutoscalerSample,
    ClusterSample,
    EventRecord,
    NodeRecord,
    NodeSample,
    PodRecord,
    PoolSample,
    Row,
    ServiceSample,
    SupplyRecord,
    WorkloadSample,
)
from .report import (
    SCHEMA,
    ContentionReport,
    Finding,
    GangReport,
    GpuNodeReport,
    InputsReport,
    JobsReport,
    LoopReport,
    LossRisk,
    Misplacement,
    ObjectiveReport,
    PoolReport,
    Recovery,
    RunReport,
    ThrottlingReport,
    WorkloadReport,
)
from .sink import ResultSink
from .supply_findings import SupplyFindings
from .supply_tallies import CostTally, LoopTally, Paid, PoolTally
from .tallies import (
    AutoscalerTally,
    ClusterTally,
    NodeTally,
    ObjectiveTally,
    SchedulingTally,
    ServiceTally,
    WaitingTally,
    WorkloadTally,
)
from .workload_findings import outage_findings, workload_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.frozen import Frozen


INTERRUPTED: Final = "interrupted"

_NANO: Final = 10**9
_CHECKPOINTS: Final = 12
"""So many checkpoints are written in a run."""

_SPARSE_CHECKPOINTS: Final = 1800.0
"""Least seconds between the checkpoints of a run with sparse rows, where a report costs more than the rows."""

_MOST_ROWS: Final = 8192
"""So many rows of a table are added up at once at most."""

_MOST_SAMPLES: Final = 256

_Named = TypeVar("_Named", WorkloadSample, ServiceSample, AutoscalerSample, PodRecord, PoolSample)

Count = Literal[
    "oom_kills",
    "evictions",
    "preempted",
    "nodes_lost",
    "jobs_failed",
    "jobs_completed",
    "throttled_core_seconds",
    "stalled_seconds",
]


class UnfinishedError(RuntimeError):
    """A run that could not reach its end: a stated bound was passed. What was finished is in `report`."""

    def __init__(self, message: str, report: RunReport) -> None:
        super().__init__(message)
        self.report = report


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingObjective:
    """An objective about the time until pods are ready, in seconds; "" is about all workloads."""

    workload: str
    within: float


@dataclass(frozen=True, slots=True, kw_only=True)
class RunHeader:
    """What is known before a run begins. `objectives`: name -> share that must hold. `duration` in seconds.

    `sold_out`: times (begin, end), in seconds, in which nobody who wants a node can have one. `registration_limit`:
    after so many seconds a machine is given up that has not become a node. `targets`: (demand, the workload that it
    loads).
    """

    inputs: InputsReport
    duration: float
    warnings: tuple[str, ...] = ()
    objectives: tuple[tuple[str, float], ...] = ()
    pending: tuple[tuple[str, PendingObjective], ...] = ()
    prices: PriceBook = NO_PRICES
    has_pools: bool = False
    frozen: Frozen | None = None
    loops: tuple[LoopReport, ...] = ()
    sold_out: tuple[tuple[float, float], ...] = ()
    registration_limit: float = REGISTRATION_LIMIT / _NANO
    targets: tuple[tuple[str, str], ...] = ()
    estimated_prices: frozenset[tuple[str, str, float]] = frozenset()
    sparse_period: float | None = None
    """Seconds between samples, if workloads get rows only at some of them. Their CPU use then comes by `cpu_used`."""
    needs: Mapping[str, Need] = field(default_factory=dict, hash=False)

    @classmethod
    def of(cls, loaded: LoadedSimulation, loops: tuple[LoopReport, ...] = ()) -> Self:
        """That of a simulation. `loops`: what is known of its control loops."""
        spec = loaded.spec
        return cls(
            inputs=InputsReport(
                name=loaded.name,
                digest=loaded.digest,
                seed=spec.seed,
                start=format_time(spec.start),
                version=__version__,
                kubernetes=spec.kubernetes.tag,
            ),
            duration=spec.duration / _NANO,
            warnings=loaded.warnings,
            frozen=loaded.frozen,
            needs={name: each for name, each in loaded.needs.items() if not each.is_plain},
            loops=loops,
            sold_out=_sold_out(loaded),
            registration_limit=spec.supply.registration_limit / _NANO,
            targets=tuple((each.name, str(each.target)) for each in spec.demand if each.target is not None),
            prices=loaded.prices,
            has_pools=bool(loaded.pools),
            estimated_prices=loaded.estimated_prices,
            sparse_period=spec.sampling.period / _NANO if spec.sampling.full_period else None,
            objectives=tuple((objective.name, objective.share) for objective in spec.slo),
            pending=tuple(
                (
                    objective.name,
                    PendingObjective(
                        workload="" if objective.target is None else str(objective.target),
                        within=objective.pending / _NANO,
                    ),
                )
                for objective in spec.slo
                if objective.pending is not None
            ),
        )


def _sold_out(loaded: LoadedSimulation) -> tuple[tuple[float, float], ...]:
    spec = loaded.spec
    if spec.supply.none is not None:
        return ()
    times = times_without_machines(loaded.pools, (*spec.provider.stock_outs, *spec.stock_outs), spec.duration)
    return tuple((begin / _NANO, end / _NANO) for begin, end in times)


class Recorder:
    """The results of one run. Rows and events must come in the order of virtual time."""

    def __init__(self, header: RunHeader, sink: ResultSink) -> None:
        self.header = header
        self._sink = sink
        duration = header.duration
        self._duration = duration
        self._every = max(duration / _CHECKPOINTS, _SPARSE_CHECKPOINTS if header.sparse_period else 0.0)
        self._cpu: list[tuple[float, Floats]] = []
        self._cpu_names: Sequence[str] = ()
        self._next = self._every
        self._now = 0.0
        self._events: Counter[str] = Counter()
        self._counts: Counter[str] = Counter()
        self._throttled = 0.0
        self._cluster = ClusterTally()
        self._nodes: dict[str, NodeTally] = {}
        self._workloads: dict[str, WorkloadTally] = {}
        self._services: dict[str, ServiceTally] = {}
        self._autoscalers: dict[str, AutoscalerTally] = {}
        self._objectives = {name: ObjectiveTally(name, share) for name, share in header.objectives}
        self._scheduling = SchedulingTally()
        self._waiting = WaitingTally()
        self._pools: dict[str, PoolTally] = {}
        self._cost = CostTally(header.prices, duration, has_pools=header.has_pools, estimates=header.estimated_prices)
        self._supply = SupplyFindings(header.sold_out, header.registration_limit)
        self.clues = Clues(dict(header.targets))
        self._loops = {about.loop: LoopTally(about) for about in header.loops}
        self._later: dict[type[Row], tuple[list[Any], Callable[[list[Any]], None]]] = {
            WorkloadSample: ([], self._take_workloads),
            ServiceSample: ([], self._take_services),
            AutoscalerSample: ([], self._take_syncs),
            AttemptRecord: ([], self._scheduling.take),
            PodRecord: ([], self._take_pods),
            ClusterSample: ([], lambda rows: self._cluster.take(*rows)),
            PoolSample: ([], self._take_pools),
        }
        """By table: rows that are still to be added up, and who does it: many at once are less work than one by one."""
        self._takers: dict[type[Row], Callable[[Any], bool | None]] = {
            NodeSample: lambda row: self._node(row.node).take(row),
            ClusterSample: self._supply.take_cluster,
            PodRecord: self._take_pod,
            NodeRecord: self._take_node,
            SupplyRecord: self._take_supply,
        }
        """By table: who looks at each row at once; False leaves it out."""
        sink.checkpoint(self.report(0.0))

    def redirect(self, header: RunHeader, sink: ResultSink) -> None:
        """Go on into another sink, as a run that differs from this one only in faults that are still to come."""
        self.header, self._sink = header, sink
        self._supply.sold_out = header.sold_out

    # ---- taking things in ------------------------------------------------------------------------------------------

    def row(self, row: Row) -> None:
        """One row of any table."""
        table = type(row)
        taker = self._takers.get(table)
        if taker is not None and taker(row) is False:
            return
        self._sink.row(row)
        later = self._later.get(table)
        if later is not None:
            rows, take = later
            rows.append(row)
            if len(rows) >= _MOST_ROWS:
                take(rows)
                rows.clear()

    def cpu_used(self, seconds: float, workloads: Sequence[str], cores: Floats) -> None:
        """Take the CPU use of all workloads at a sample, so that the report does not depend on which have a row."""
        if len(workloads) != len(self._cpu_names) or len(self._cpu) >= _MOST_SAMPLES:
            self._add_up_cpu()
        self._cpu_names = workloads
        self._cpu.append((seconds, cores))

    def _add_up_cpu(self) -> None:
        if self._cpu:
            times, cores = zip(*self._cpu, strict=True)
            for name, own in zip(self._cpu_names, np.array(cores).T, strict=True):
                self._workload(name).cpu.follow(times, own.tolist())
            self._cpu.clear()

    def _add_up(self) -> None:
        self._add_up_cpu()
        for rows, take in self._later.values():
            if rows:
                take(rows)
                rows.clear()

    def event(self, event: EventRecord) -> None:
        """One event."""
        self._events[event.reason] += 1
        if event.type == "Warning":
            self.clues.take_warning(event)
        self._sink.event(event)

    def outage(self, workload: str, outage: Outage) -> None:
        """A workload has no ready replica from now on; the caller sets the outage's end when it has one again."""
        self._workload(workload).downtimes.append(outage)

    def count(self, what: Count, workload: str = "", amount: float = 1) -> None:
        """Something that is only counted, of a workload or of nobody's."""
        if what == "throttled_core_seconds":
            self._throttled += amount
        else:
            self._counts[what] += int(amount)
        if workload and what in {"oom_kills", "evictions", "throttled_core_seconds", "stalled_seconds"}:
            self._workload(workload).count(what, amount)

    def loss_risk(self, workload: str, risk: LossRisk) -> None:
        """Record for how much of its uptime a workload depended on one node or zone."""
        self._workload(workload).loss_risk = risk

    def throttling(self, workload: str, report: ThrottlingReport) -> None:
        """Record what a CPU limit did to one container of a workload."""
        self._workload(workload).throttling.append(report)

    def backlog(self, demand: str, amount: float) -> None:
        """So much of a demand had come before its first row."""
        self._service(demand).add_backlog(amount)

    def objective(self, name: str, *, total: float, missed: float, missed_seconds: float = 0.0) -> None:
        """So many requests (or so much time) more, of which so much missed the objective."""
        self._objectives[name].add(total, missed, missed_seconds)

    def utilised(self, cluster: Integrals, pools: Mapping[str, Integrals]) -> None:
        """What nodes have had and held so far, between the rows too."""
        cluster.correct(self._cluster.shares)
        for name, integrals in pools.items():
            integrals.correct(self._pool(name).shares)

    def paid(self, node: str, paid: Paid) -> None:
        """A node is paid for from now on."""
        self._cost.begin(node, paid)

    def no_longer_paid(self, node: str, seconds: float) -> None:
        """It is so no more."""
        self._cost.end(node, seconds)

    @property
    def hourly(self) -> float:
        """What is paid per hour now."""
        return self._cost.hourly

    def cannot_take(self, pod: str, workload: str, created: float, reasons: Mapping[str, str]) -> None:
        """No pool can ever take a pod that was made at that second; `reasons` by pool."""
        self._supply.cannot_take(pod, workload, created, reasons)

    def hpa_history(self, autoscaler: str) -> HpaHistory:
        """What the syncs of an autoscaler in the last report come to."""
        return self._autoscalers[autoscaler].history

    def loop_ran(self, loop: str) -> None:
        """A control loop has looked at the cluster."""
        if loop in self._loops:
            self._loops[loop].runs += 1

    def lacked_room(self) -> None:
        """Note that a pod found no node or was evicted."""
        self._scheduling.lacked_room = True

    def preempted(self, pods: int) -> None:
        """An attempt that made room by removing pods."""
        self._scheduling.preemptions += 1
        self.count("preempted", amount=pods)

    def is_checkpoint_due(self, seconds: float) -> bool:
        """Whether `reached` will write one."""
        return seconds >= self._next

    def reached(self, seconds: float) -> None:
        """So far has virtual time come; a checkpoint is written when it is due. Call it before the last pods' rows."""
        self._now = seconds
        if self.is_checkpoint_due(seconds):
            self._next = (seconds // self._every + 1) * self._every
            self._sink.checkpoint(self.report(seconds))

    def finish(
        self,
        seconds: float,
        *,
        stopped: str = "",
        diagnose: Callable[[RunReport], Iterable[Finding]] | None = None,
        explain: Callable[[RunReport], Iterable[Finding]] | None = None,
        gangs: tuple[GangReport, ...] = (),
        recovery: Recovery | None = None,
        jobs: JobsReport | None = None,
        gpus: tuple[GpuNodeReport, ...] = (),
        misplacements: tuple[Misplacement, ...] = (),
    ) -> RunReport:
        """The end of the run, complete unless something stopped it. Tells the sink.

        `diagnose` is given the report and returns all its findings, with those that need a look at the cluster.
        `explain` returns its explanations.
        """
        report = self.report(seconds, complete=not stopped, stopped=stopped)
        report = replace(report, gangs=gangs, recovery=recovery, jobs=jobs, gpus=gpus, misplacements=misplacements)
        if diagnose is not None:
            report = _with_findings(report, diagnose(report))
        if explain is not None:
            report = replace(report, explanations=tuple(explain(report)))
        self._sink.finish(report)
        return report

    def _take_workloads(self, rows: list[WorkloadSample]) -> None:
        for name, own in _by_name(rows).items():
            self._workload(name).take(own)

    def _take_services(self, rows: list[ServiceSample]) -> None:
        for name, own in _by_name(rows).items():
            self._service(name).take(own)

    def _take_syncs(self, rows: list[AutoscalerSample]) -> None:
        for name, own in _by_name(rows).items():
            found = self._autoscalers.get(name)
            if found is None:
                found = self._autoscalers[name] = AutoscalerTally(name)
            found.take(own)
            if name in self._loops:
                self._loops[name].take_syncs(own)

    def _take_pods(self, rows: list[PodRecord]) -> None:
        self._waiting.take([row for row in rows if row.has_waited()])
        for name, own in _by_name(rows).items():
            if name:
                self._workload(name).take_pods(own)

    def _take_pools(self, rows: list[PoolSample]) -> None:
        for name, own in _by_name(rows).items():
            self._pool(name).take(*own)

    def _take_node(self, row: NodeRecord) -> None:
        self._pool(row.pool).take_node(row)
        self._supply.take_node(row)

    def _take_supply(self, row: SupplyRecord) -> None:
        self._supply.take_supply(row)
        self.clues.take_supply(row)
        if row.loop in self._loops:
            self._loops[row.loop].take(row)

    def _take_pod(self, row: PodRecord) -> None:
        self._supply.take_pod(row)
        if row.ended is not None:
            self.clues.warnings.pop(f"Pod {row.pod}", None)
        for name, objective in self.header.pending:
            if row.has_waited(among=objective.workload):
                self._objectives[name].take_pod(row, objective.within, self._now)

    def _workload(self, name: str) -> WorkloadTally:
        found = self._workloads.get(name)
        if found is None:
            found = self._workloads[name] = WorkloadTally(name, self._duration, self.header.sparse_period)
            found.need = self.header.needs.get(name)
        return found

    def _service(self, name: str) -> ServiceTally:
        found = self._services.get(name)
        if found is None:
            found = self._services[name] = ServiceTally(name, self._duration, self.clues.take_failures)
        return found

    def _node(self, name: str) -> NodeTally:
        found = self._nodes.get(name)
        if found is None:
            found = self._nodes[name] = NodeTally(name)
        return found

    def _pool(self, name: str) -> PoolTally:
        found = self._pools.get(name)
        if found is None:
            found = self._pools[name] = PoolTally(name, self._duration)
        return found

    # ---- the report ------------------------------------------------------------------------------------------------

    def report(self, seconds: float, *, complete: bool = False, stopped: str = "") -> RunReport:
        """What is known at a moment."""
        self._add_up()
        if not complete and not stopped:
            stopped = f"at {format_duration(round(seconds * 1000) * 1_000_000)} of the run"
        objectives: tuple[ObjectiveReport, ...] = tuple(tally.report() for tally in self._objectives.values())
        workloads = tuple(self._workloads[name].report(seconds) for name in sorted(self._workloads))
        autoscalers = tuple(self._autoscalers[name].report(seconds) for name in sorted(self._autoscalers))
        report = RunReport(
            schema=SCHEMA,
            complete=complete,
            stopped=stopped,
            reached=rounded(seconds),
            duration=rounded(self._duration),
            inputs=self.header.inputs,
            warnings=self.header.warnings,
            frozen=self.header.frozen,
            cluster=self._cluster.report(seconds, [self._nodes[name].report(seconds) for name in sorted(self._nodes)]),
            workloads=workloads,
            services=tuple(tally.report(seconds) for tally in self._services.values()),
            objectives=objectives,
            autoscalers=autoscalers,
            waiting=self._waiting.report(),
            scheduling=self._scheduling.report(),
            contention=ContentionReport(
                throttled_core_seconds=rounded(self._throttled),
                oom_kills=self._counts["oom_kills"],
                evictions=self._counts["evictions"],
                preempted=self._counts["preempted"],
                nodes_lost=self._counts["nodes_lost"],
                jobs_failed=self._counts["jobs_failed"],
                jobs_completed=self._counts["jobs_completed"],
            ),
            events=dict(sorted(self._events.items())),
            pools=self._pool_reports(seconds),
            cost=self._cost.report(seconds),
            loops=tuple(tally.report() for tally in self._loops.values()),
        )
        return _with_findings(report, self._findings(workloads, seconds))

    def _findings(self, workloads: Sequence[WorkloadReport], seconds: float) -> Iterator[Finding]:
        """Those that the rows and events so far show."""
        clues = self.clues
        stalled = {workload.workload for workload in workloads if workload.stalled_seconds and not workload.outages}
        pending = self._supply.findings(seconds, clues.warning_of, stalled)
        for name in sorted(self._pools):
            yield from self._pools[name].findings(seconds)
        down = [each.workload for each in workloads if each.outages]
        outages = {name: self._workloads[name].outages(seconds)[0] for name in down}
        # An outage that lasts because pods are Pending says so itself.
        told = {name for name, found in outages.items() if found[-1].end is None and found[-1].cause == "unschedulable"}
        yield from (each for each in pending if each.code != "pods-pending" or each.objects[0] not in told)
        yield from outage_findings(outages, seconds, clues.failed)
        explained = {name for found in pending for name in found.objects}
        never_stuck = {name for name, tally in self._workloads.items() if not tally.missing.was_stuck(seconds)}
        yield from workload_findings(workloads, explained | never_stuck, clues.refusal_of)
        if self._counts["jobs_failed"]:
            yield finding("jobs-failed", (), jobs=self._counts["jobs_failed"])

    def _pool_reports(self, seconds: float) -> tuple[PoolReport, ...]:
        paid = self._cost.hours(seconds)
        reports = []
        for name in sorted(self._pools):
            hours, cost = paid.get(name, (0.0, 0.0))
            reports.append(self._pools[name].report(seconds, node_hours=hours, cost=cost))
        return tuple(reports)


def _with_findings(report: RunReport, found: Iterable[Finding]) -> RunReport:
    ranked = tuple(sorted(found, key=rank))
    return replace(report, findings=tuple(map(sentence, ranked)), finding_details=ranked)


def _by_name(rows: list[_Named]) -> dict[str, list[_Named]]:
    """Rows by their second field: the workload, demand or autoscaler that they are about."""
    found: defaultdict[str, list[_Named]] = defaultdict(list)
    for row in rows:
        found[row[1]].append(row)
    return found
