"""Read from the tables of a run how a workload fared over time, in the terms of each kind of harm."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import numpy as np

from stowplan_autoscaling.cosim.results.hpa_history import FAILURES
from stowplan_autoscaling.cosim.results.records import (
    EVENTS_FILE,
    TABLES,
    AutoscalerSample,
    PodRecord,
    Row,
    ServiceSample,
    WorkloadSample,
)
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.measures import MESSAGE_WAIT, split_metric

from .measures.run_tables import Floats, Held, number, read_rows, sample_times
from .measuring import read_measures
from .storage.comparison import CurveReport

_RECENT: Final = 300.0
"""A kill counts for this many seconds, so that a chart of a whole run shows it."""
_OF_A_DEMAND: Final = ("unserved", "latency")
_KILLED: Final = frozenset({"Failed", "Evicted", "Preempted", "OOMKilled", "NodeLost"})


class _Event(msgspec.Struct):
    seconds: float
    reason: str
    object: str


@dataclass(frozen=True)
class _WorkloadInRun:
    """A workload with its autoscalers and demands, to be read at some `times`. "" stands for all workloads."""

    folder: str
    times: Floats
    workload: str
    autoscalers: Collection[str]
    demands: Collection[str]

    def ready(self) -> Floats:
        """Return the replicas that are ready."""
        return self._highest(WorkloadSample, [self.workload], float, "ready")

    def unready(self) -> Floats:
        """Return the replicas that are wanted and not ready."""
        return self._highest(WorkloadSample, [self.workload], _above, "replicas", "ready")

    def throttled(self) -> Floats:
        """Return the cores that the pods wanted and did not get."""
        return self._highest(WorkloadSample, [self.workload], float, "throttled")

    def held_back(self) -> Floats:
        """Return the replicas that the metrics called for, and that the autoscaler did not add."""
        return self._highest(AutoscalerSample, self.autoscalers, _above, "proposed", "desired")

    def blind(self) -> Floats:
        """Return 1 while an autoscaler has no metrics."""
        return self._highest(AutoscalerSample, self.autoscalers, _is_blind, "proposed", "reason")

    def failed(self) -> Floats:
        """Return the share of the demand that failed."""
        return self._highest(ServiceSample, self.demands, _share, "failed", "offered")

    def queued(self) -> Floats:
        """Return the messages or requests that wait."""
        return self._highest(ServiceSample, self.demands, number, "queue_length")

    def latency(self) -> Floats:
        """Return the mean seconds that a request takes."""
        return self._highest(ServiceSample, self.demands, number, "latency")

    def late(self) -> Floats:
        """Return the share of the requests that miss their objective."""
        return self._highest(ServiceSample, self.demands, lambda within: 1 - float(within), "within")

    def pending(self) -> Floats:
        """Return the pods without a node."""
        lives = self._pods("created", "scheduled", "ended")
        return self._count((float(created), float(placed or ended or "inf")) for _, created, placed, ended in lives)

    def killed(self) -> Floats:
        """Return the pods that have recently failed or been killed."""
        return self._recent(float(ended) for _, ended, end in self._pods("ended", "end") if ended and end in _KILLED)

    def oom_kills(self) -> Floats:
        """Return the containers that have recently run out of memory. Their pods live on, so only events tell."""
        pods = {f"Pod {name}" for (name,) in self._pods()}
        path = Path(self.folder, EVENTS_FILE)
        events = msgspec.json.Decoder(_Event).decode_lines(path.read_bytes()) if path.exists() else []
        return self._recent(event.seconds for event in events if event.reason == "OOMKilling" and event.object in pods)

    def _pods(self, *columns: str) -> Iterator[tuple[str, ...]]:
        for workload, name, *cells in read_rows(self.folder, TABLES[PodRecord], "workload", "pod", *columns):
            # Metrics count the pods without a workload as one workload in each namespace.
            if self.workload in {"", workload or f"Pod {name.partition('/')[0]}/*"}:
                yield name, *cells

    def _recent(self, moments: Iterable[float]) -> Floats:
        return self._count((moment, moment + _RECENT) for moment in moments)

    def _count(self, spans: Iterable[tuple[float, float]]) -> Floats:
        return Held.counting(spans).at(self.times)

    def _highest(self, table: type[Row], names: Collection[str], value: Callable[..., float], *columns: str) -> Floats:
        """Return the highest `value` among the named things of a table. It is 0 before a thing's first row."""
        points: dict[str, list[tuple[float, float]]] = defaultdict(lambda: [(0.0, 0.0)])
        for seconds, name, *cells in read_rows(self.folder, TABLES[table], *table._fields[:2], *columns):
            if name in names:
                points[name].append((float(seconds), value(*cells)))
        highest = np.zeros(len(self.times))
        for own in points.values():
            highest = np.maximum(highest, Held.of(own).at(self.times))
        return highest


def _above(wanted: str, present: str) -> float:
    return max(number(wanted) - number(present), 0.0)


def _is_blind(proposed: str, reason: str) -> float:
    return float(not proposed and reason.startswith(FAILURES))


def _share(part: str, whole: str) -> float:
    return min(number(part) / number(whole), 1.0) if number(whole) else 0.0


class Sign(NamedTuple):
    """A number over time in which a harm shows. In the `title`, {} stands for the workload."""

    title: str
    unit: str
    read: Callable[[_WorkloadInRun], Floats]
    direction: int = 1
    """It is -1 if less is worse."""


_READY: Final = Sign("Ready replicas of {}", "pods", _WorkloadInRun.ready, direction=-1)
_UNREADY: Final = Sign("Replicas of {} that are not ready", "pods", _WorkloadInRun.unready)
_HELD_BACK: Final = Sign("Replicas that {} needs and its autoscaler does not add", "pods", _WorkloadInRun.held_back)
_BLIND: Final = Sign("Time in which the autoscaler of {} has no metrics", "share", _WorkloadInRun.blind)
_PENDING: Final = Sign("Pending pods of {}", "pods", _WorkloadInRun.pending)
_FAILED: Final = Sign("Load of {} that is not served", "share", _WorkloadInRun.failed)
_QUEUED: Final = Sign("Backlog of {}", "", _WorkloadInRun.queued)
_LATENCY: Final = Sign("Latency of {}", "s", _WorkloadInRun.latency)
_LATE: Final = Sign("Requests of {} that miss their objective", "share", _WorkloadInRun.late)
_THROTTLED: Final = Sign("CPU that {} wants and does not get", "cores", _WorkloadInRun.throttled)
_KILLS: Final = Sign("Pods of {} that failed or were killed in the last 5 minutes", "pods", _WorkloadInRun.killed)
_OOM_KILLS: Final = Sign("OOM kills of {} in the last 5 minutes", "kills", _WorkloadInRun.oom_kills)

SIGNS: Final = {
    "unserved": (_FAILED, _QUEUED),
    "downtime": (_UNREADY, _READY),
    "notRunning": (_UNREADY, _PENDING),
    "autoscalerFailing": (_BLIND, _READY),
    "oomKills": (_OOM_KILLS,),
    "podsKilled": (_KILLS,),
    "jobSlowdown": (_THROTTLED,),
    "workRepeated": (_KILLS,),
    "throttledShare": (_THROTTLED,),
    "throttleDelay": (_THROTTLED,),
    "sloMisses": (_LATE, _FAILED, _QUEUED, _PENDING),
    "slo": (_LATE, _FAILED, _QUEUED, _UNREADY, _PENDING),
    "latency": (_LATENCY,),
    "capacityWait": (_HELD_BACK, _QUEUED, _READY, _PENDING),
    MESSAGE_WAIT: (_QUEUED, _READY),
    "jobsFailed": (_KILLS, _PENDING),
    "jobsCompleted": (_PENDING, _KILLS),
}
"""Where each family of metrics may show, the most direct sign first."""


class Reading(NamedTuple):
    """A sign in the run of the baseline, and in that of a candidate. Both have the same times."""

    sign: Sign
    workload: str
    before: Held
    after: Held

    @property
    def excess(self) -> Held:
        """Return by how much the candidate is worse."""
        return Held(self.before.times, self.sign.direction * (self.after.values - self.before.values))

    def curves(self, duration: float) -> Iterator[CurveReport]:
        """Yield the curve of the baseline, and that of the candidate. One seed has no band."""
        title = self.sign.title.format(Key.parse(self.workload).path or "the cluster")
        for means in (self.before.curve(duration), self.after.curve(duration)):
            yield CurveReport(name="harm", title=title, unit=self.sign.unit, median=means, low=means, high=means)


def readings_of(metric: str, workload: str, baseline: str, candidate: str) -> list[Reading]:
    """Return the sign that shows a harm, and the workload's ready replicas. It is empty if no sign is worse.

    `baseline` and `candidate` are the folders of two runs. Raises DamagedTableError.
    """
    family, member = split_metric(metric)
    times = sample_times(baseline)
    demand = member if family in _OF_A_DEMAND else ""
    runs = [_workload_in_run(folder, times, workload, demand) for folder in (baseline, candidate)]
    has_replicas = Key.parse(workload).kind in LONG_RUNNING

    def read(sign: Sign) -> Reading:
        return Reading(sign, workload, *(Held(times, sign.read(run)) for run in runs))

    signs = [sign for sign in SIGNS.get(family, ()) if has_replicas or sign not in {_READY, _UNREADY}]
    for reading in map(read, signs):
        if reading.excess.values.sum() > 0:
            return [reading, read(_READY)] if has_replicas and reading.sign != _READY else [reading]
    return []


def _workload_in_run(folder: str, times: Floats, workload: str, demand: str) -> _WorkloadInRun:
    """Runs of earlier releases do not say whose an autoscaler or a demand is, and so have fewer signs."""
    autoscalers: list[str] = []
    demands: list[str] = []
    if (measures := read_measures(folder)) is not None:
        autoscalers = [name for name, target in measures.autoscaler_targets.items() if workload in {"", target}]
        demands = [name for name, target in measures.demand_targets.items() if workload in {"", target}]
    return _WorkloadInRun(folder, times, workload, autoscalers, [demand] if demand else demands)
