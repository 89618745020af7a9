"""What the report says about each workload, service, node and so on, added up row by row."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from functools import reduce
from operator import add, gt, lt, sub

from stowplan_autoscaling.inputs.keys import JOBS, Key
from stowplan_autoscaling.inputs.needs import Need

from .findings.causes.traits import Trait
from .hpa_history import HpaHistory
from .levels import Counted, Curve, Held, Lasting, Share, Values, rounded
from .missing_replicas import MissingReplicas
from .outages import Outage, split_outages
from .records import (
    AttemptRecord,
    AutoscalerSample,
    ClusterSample,
    NodeSample,
    PodRecord,
    ServiceSample,
    Waiting,
    WorkloadSample,
)
from .report import (
    AutoscalerReport,
    ClusterReport,
    LossRisk,
    NodeReport,
    ObjectiveReport,
    SchedulingReport,
    ServiceReport,
    ThrottlingReport,
    WaitingReport,
    WorkloadReport,
)
from .supply_findings import STUCK


def _share(part: float, whole: float) -> float:
    return part / whole if whole else 0.0


class WaitingTally:
    """Pods and how long they waited."""

    def __init__(self) -> None:
        self._ready = Values()
        self._sums = [0.0] * len(Waiting._fields)
        self._never = 0

    def take(self, rows: Sequence[PodRecord]) -> None:
        """Some pods. The wait of one that an autoscaler wanted begins before it was created."""
        waits = []
        for row in rows:
            if row.ready is None:
                self._never += 1
                continue
            waiting = row.waiting
            self._ready.add(row.ready - row.created + (waiting.metric + waiting.autoscaler + waiting.controller))
            waits.append(waiting)
        if waits:
            # One addition after the other: the sums do not depend on which pods came together.
            columns = zip(*waits, strict=True)
            self._sums = [reduce(add, column, total) for total, column in zip(self._sums, columns, strict=True)]

    def report(self) -> WaitingReport:
        """What they come to."""
        ready = self._ready.distribution()
        split = {
            name: rounded(_share(total, ready.count)) for name, total in zip(Waiting._fields, self._sums, strict=True)
        }
        return WaitingReport(ready=ready, split=split, never_ready=self._never)


class WorkloadTally:
    """Adds up the rows of one workload. With a `sparse_period` the caller feeds `cpu` (see `RunHeader`)."""

    def __init__(self, name: str, duration: float, sparse_period: float | None = None) -> None:
        self._name = name
        self._sparse_period = sparse_period
        self._replicas, self._ready, self._pending, self.cpu = Held(), Held(), Held(), Held()
        self._curve = Curve(duration)
        self._created = self._lacking = 0
        self._unavailable = None if Key.parse(name).kind in JOBS else Lasting(STUCK)
        """Not of Jobs: where they keep coming, some pod is always starting."""
        self.missing = MissingReplicas()
        self._complete_at = duration
        """When all its replicas had a pod last; its first sample if they never had."""
        self._counts: Counter[str] = Counter()
        self._throttled = 0.0
        self.loss_risk: LossRisk | None = None
        self.throttling: list[ThrottlingReport] = []
        self._waiting = WaitingTally()
        self.need: Need | None = None
        self.downtimes: list[Outage] = []
        """Every stretch without a ready replica, cold starts included."""

    def take(self, rows: Sequence[WorkloadSample]) -> None:
        """Samples in their order."""
        times, _, replicas, _, pending, _, ready, _, cpu, *_ = zip(*rows, strict=True)
        self._replicas.follow(times, replicas)
        self._ready.follow(times, ready)
        self._pending.follow(times, pending)
        if self._sparse_period is None:
            self.cpu.follow(times, cpu)
        self._curve.follow(times, ready)
        if self._unavailable is not None:
            shortfalls = [max(short, 0) for short in map(sub, replicas, ready)]
            self._unavailable.follow(times, shortfalls)
            self.missing.take(rows, has_shortfall=any(shortfalls))
        self._complete_at = min(self._complete_at, rows[0].seconds)
        for row in rows:
            if self._lacking <= 0 and self._sparse_period is not None:
                # The previous row held up to the sample before this one.
                self._complete_at = max(self._complete_at, row.seconds - self._sparse_period)
            self._lacking = row.replicas - row.pods
            if self._lacking <= 0:
                self._complete_at = row.seconds

    def take_pods(self, rows: Sequence[PodRecord]) -> None:
        """Pods at their end."""
        self._created += len(rows)
        self.missing.take_pods(rows)
        self._waiting.take([row for row in rows if row.has_waited(among=self._name)])

    def count(self, what: str, amount: float) -> None:
        """Something that happened to its pods."""
        if what == "throttled_core_seconds":
            self._throttled += amount
        else:
            self._counts[what] += int(amount)

    def outages(self, until: float) -> tuple[list[Outage], float]:
        """Its outages, and the seconds of its cold starts."""
        first = self.downtimes[0] if self.downtimes else None
        was_ever_ready = first is None or len(self.downtimes) > 1 or first.begin > 0
        return split_outages(self.downtimes, until, was_ever_ready=was_ever_ready)

    def report(self, until: float) -> WorkloadReport:
        """What it comes to."""
        outages, cold_start = self.outages(until)
        return WorkloadReport(
            workload=self._name,
            replicas=self._replicas.level(until),
            ready=self._ready.level(until),
            pending=self._pending.level(until),
            cpu_used=self.cpu.level(until),
            pods_created=self._created,
            never_made=max(self._lacking, 0) if until - self._complete_at >= STUCK else 0,
            unavailable_seconds=0.0 if self._unavailable is None else rounded(self._unavailable.area(until)),
            outage_seconds=rounded(sum(each.seconds(until) for each in outages)),
            outages=len(outages),
            moved_seconds=rounded(sum(each.seconds(until) for each in outages if each.has(Trait.BY_CHANCE))),
            restart_seconds=rounded(sum(each.seconds(until) for each in outages if each.is_restart(until))),
            cold_start_seconds=rounded(cold_start),
            need=self.need,
            loss_risk=self.loss_risk,
            stalled_seconds=self._counts["stalled_seconds"],
            throttled_core_seconds=rounded(self._throttled),
            throttling=tuple(self.throttling),
            oom_kills=self._counts["oom_kills"],
            evictions=self._counts["evictions"],
            waiting=self._waiting.report(),
            curve=self._curve.means(until),
        )


class ServiceTally:
    """One entry of spec.demand. Rates and latency are those since the sample before.

    `on_failed` is told the demand, the times of two samples, and the requests that failed between them.
    """

    def __init__(self, name: str, duration: float, on_failed: Callable[[str, float, float, float], None]) -> None:
        self._name = name
        self._on_failed = on_failed
        self._last: float | None = None
        self._offered = self._served = self._failed = self._latency = self._timed = 0.0
        self._worst: float | None = None
        self._age = 0.0
        self._queue = Held()
        self._curve = Curve(duration)

    def take(self, rows: Sequence[ServiceSample]) -> None:
        """Samples in their order."""
        times, _, offered, _, _, _, _, _, lengths, ages = zip(*rows, strict=True)
        # A rate is the mean since the row before.
        self._curve.follow((times[0] if self._last is None else self._last, *times[:-1]), offered)
        for row in rows:
            self._add_up(row)
        self._queue.follow(times, lengths)
        self._age = max(self._age, *ages)

    def add_backlog(self, amount: float) -> None:
        """What is in no rate, for it was there at the first sample."""
        self._offered += amount

    def _add_up(self, row: ServiceSample) -> None:
        """What the rates come to since the last sample."""
        seconds, _, offered, served, failed, _, latency, *_ = row
        length = 0.0 if self._last is None else seconds - self._last
        self._offered += offered * length
        self._served += served * length
        self._failed += failed * length
        if failed:
            self._on_failed(self._name, seconds - length, seconds, failed * length)
        if latency is not None:
            self._latency += latency * served * length
            self._timed += served * length
            self._worst = max(self._worst or 0.0, latency)
        self._last = seconds

    def report(self, until: float) -> ServiceReport:
        """What it comes to."""
        return ServiceReport(
            demand=self._name,
            offered=rounded(self._offered),
            served=rounded(self._served),
            failed=rounded(self._failed),
            latency=rounded(self._latency / self._timed) if self._timed else None,
            worst_latency=None if self._worst is None else rounded(self._worst),
            queue_length=self._queue.level(until),
            worst_queue_age=rounded(self._age),
            curve=self._curve.means(until),
        )


class ObjectiveTally:
    """One objective."""

    def __init__(self, name: str, wanted: float) -> None:
        self._name = name
        self._wanted = wanted
        self._total = self._missed = self._seconds = 0.0
        self._overdue: list[tuple[float, float]] = []
        """From when to when each pod was waiting for longer than it may."""

    def add(self, total: float, missed: float, missed_seconds: float) -> None:
        """So much more."""
        self._total += total
        self._missed += missed
        self._seconds += missed_seconds

    def take_pod(self, row: PodRecord, within: float, now: float) -> None:
        """It is to be ready `within` seconds. One that is gone before that, or too young to tell, does not count."""
        over = next(time for time in (row.ready, row.ended, now) if time is not None)
        is_late = over - row.created > within
        if is_late:
            self._overdue.append((row.created + within, over))
        if is_late or row.ready is not None:
            self.add(1, is_late, 0.0)

    def _time_overdue(self) -> float:
        """Seconds of the run in which any pod was."""
        self._overdue.sort()
        seconds = reached = 0.0
        for begin, end in self._overdue:
            seconds += max(end - max(begin, reached), 0.0)
            reached = max(reached, end)
        return seconds

    def report(self) -> ObjectiveReport:
        """What it comes to. Nothing at all is no miss."""
        share = rounded(1 - _share(self._missed, self._total))
        return ObjectiveReport(
            name=self._name,
            wanted=self._wanted,
            share=share,
            met=share >= self._wanted,
            total=rounded(self._total),
            missed=rounded(self._missed),
            missed_seconds=rounded(self._seconds + self._time_overdue()),
        )


class AutoscalerTally:
    """One HPA or scaled object."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._syncs = self._ups = self._downs = 0
        self._desired = Held()
        self._reasons: Counter[str] = Counter()
        self.history = HpaHistory()

    def take(self, rows: Sequence[AutoscalerSample]) -> None:
        """Syncs in their order."""
        self._syncs += len(rows)
        times, _, current, proposed, desired, *_, reasons = zip(*rows, strict=True)
        has_scaled = current != desired
        if has_scaled:
            self._ups += sum(map(gt, desired, current))
            self._downs += sum(map(lt, desired, current))
        history = self.history
        history.most_proposed = max(history.most_proposed, *filter(None, proposed), 0)
        history.take(rows, set(reasons), has_scaled=has_scaled)
        self._desired.follow(times, desired)
        self._reasons.update(filter(None, reasons))

    def report(self, until: float) -> AutoscalerReport:
        """What it comes to."""
        return AutoscalerReport(
            autoscaler=self._name,
            syncs=self._syncs,
            scale_ups=self._ups,
            scale_downs=self._downs,
            desired=self._desired.level(until),
            stopped_by=dict(sorted(self._reasons.items())),
        )


class SchedulingTally:
    """All attempts."""

    def __init__(self) -> None:
        self._results: Counter[str] = Counter()
        self._evaluated, self._feasible = Counted(), Counted()
        self.preemptions = 0
        self.lacked_room = False

    def take(self, rows: Sequence[AttemptRecord]) -> None:
        """Some attempts."""
        _, _, _, results, _, evaluated, feasible, _, _ = zip(*rows, strict=True)
        self._results.update(results)
        self._evaluated.add(evaluated)
        self._feasible.add([nodes for nodes, result in zip(feasible, results, strict=True) if result == "Scheduled"])

    def report(self) -> SchedulingReport:
        """What they come to."""
        return SchedulingReport(
            attempts=sum(self._results.values()),
            scheduled=self._results["Scheduled"],
            unschedulable=self._results["Unschedulable"],
            errors=self._results["Error"],
            preemptions=self.preemptions,
            lacked_room=self.lacked_room,
            evaluated=self._evaluated.counts(),
            feasible=self._feasible.counts(),
        )


class NodeTally:
    """One node."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._cpu, self._memory, self._pods = Held(), Held(), Held()
        self._last: NodeSample | None = None
        self._gone: float | None = None
        self._final: NodeReport | None = None
        """That of a node that is gone: nothing of it changes any more."""

    def take(self, row: NodeSample) -> bool:
        """A change; False for a row that says what the last one said."""
        if self._last is not None and self._last[1:] == row[1:]:
            return False
        self._last = row
        self._cpu.set(row.seconds, _share(row.cpu_requested, row.cpu_allocatable))
        self._memory.set(row.seconds, _share(row.memory_requested, row.memory_allocatable))
        self._pods.set(row.seconds, row.pods)
        self._gone = row.seconds if row.state == "Gone" else None
        self._final = None
        return True

    def report(self, until: float) -> NodeReport:
        """What it comes to, while it was there."""
        if self._final is not None:
            return self._final
        until = until if self._gone is None else self._gone
        found = NodeReport(
            node=self._name,
            cpu=self._cpu.level(until),
            memory=self._memory.level(until),
            pods=self._pods.level(until),
        )
        if self._gone is not None:
            self._final = found
        return found


class ClusterTally:
    """All nodes together."""

    def __init__(self) -> None:
        self._held = {name: Held() for name in ("nodes", "in_use", "pods", "pending")}
        self.shares = {name: Share() for name in ("cpu_requested", "cpu_used", "memory_requested", "memory_used")}

    def take(self, *rows: ClusterSample) -> None:
        """Take samples, in the order of time."""
        column = dict(zip(ClusterSample._fields, zip(*rows, strict=True), strict=True))
        for name, held in self._held.items():
            held.follow(column["seconds"], column[name])
        for name, share in self.shares.items():
            whole = column["cpu_allocatable" if name.startswith("cpu") else "memory_allocatable"]
            share.follow(column["seconds"], column[name], whole)

    def report(self, until: float, packing: Sequence[NodeReport]) -> ClusterReport:
        """What it comes to."""
        levels = {name: held.level(until) for name, held in (self._held | self.shares).items()}
        return ClusterReport(**levels, packing=tuple(packing))
