"""Fit the queues and replay the rates that only the autoscalers of a change read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import ARRIVALS, METRIC_KIND, QUEUE_ARRIVALS, scaler_metrics

from .autoscalers import Scaling
from .history import Floats, History, Series, on_grid
from .new_metrics import NewMetric
from .output import Output
from .queues.brokers import ANNOTATE, Sign, broker_of, queue_of, refusal_among
from .queues.series import Facts, FittedQueue, RecordedQueues, UnfittedError
from .snapshot import Object, key_of, target_key
from .workloads import Workload

_LEAST_ANSWERED: Final = 0.8
_FOLLOWS: Final = 0.9
_FOLLOWS_BETTER: Final = 0.15
"""These are correlations of a workload's CPU with the messages that were finished."""
_ASSUMED_RATE: Final = "the new metric of {} is taken from this Prometheus, as a rate that the replicas do not change"
_ASSUMED_QUEUE: Final = "the pods of {} are taken to be the only consumers of the queue that the change names"
_NARROWED: Final = (
    "the new query of {} ran with this cluster's labels, which KEDA does not add. If its server holds several "
    "clusters, put them into the query"
)
_UNCHECKED: Final = "the address and credentials of the new trigger of {} were not checked"
_BY_HAND: Final = "review the change by hand, because no history shows whose pods did the work"


class NewScalings:
    """Adds a change's metrics to those of the running autoscalers, in `scalings`."""

    def __init__(
        self,
        running: Mapping[Key, Scaling],
        objects: Sequence[Object],
        workloads: Sequence[Workload],
        history: History,
        out: Output,
    ) -> None:
        self.scalings = {key: Scaling(dict(own.replayed), list(own.queues)) for key, own in running.items()}
        self._workloads = {workload.key: workload for workload in workloads}
        self._objects, self._history, self._out = objects, history, out
        self._recorded = RecordedQueues(history)

    def add(self, new: NewMetric) -> None:
        """Add a metric, or declare the gap that says why it is not known."""
        if new.target not in self._workloads:
            return
        try:
            self._add(new, self.scalings.setdefault(new.target, Scaling()))
        except UnfittedError as error:
            reason = f"the new metric of {{}} is unknown: {error}"
            self._out.gap("new-metric-unknown", reason, error.remedy, new.target)

    def _add(self, new: NewMetric, own: Scaling) -> None:
        if new.refusal:
            raise UnfittedError(f"its trigger has {new.refusal.fault}, so KEDA cannot build it", new.refusal.fix)
        if new.unread_field:
            problem = f"its trigger has {new.unread_field}, which may select other data than this Prometheus has"
            raise UnfittedError(problem, f"if the data is the same, plan it without {new.unread_field}")
        if new.spec.is_arrival_rate:
            own.replayed[new.spec.name] = self._rate(new)
            self._out.gap("new-metric-assumed", _ASSUMED_RATE, about=new.target)
        else:
            self._add_queue(new, own.queues)
        if new.spec.type:
            self._out.gap("new-metric-assumed", _UNCHECKED, about=new.target)

    def _rate(self, new: NewMetric) -> Series:
        if not new.queries:
            remedy = f"annotate the autoscaler with {QUEUE_ARRIVALS}, as PromQL for the rate of all pods together"
            raise UnfittedError("the change does not say which series it is", remedy)
        facts = self._answers(new)
        if "series" in facts and facts["series"].values.max() > 1:
            raise UnfittedError("its query returns several series, which KEDA refuses", "sum them in the query")
        if np.isfinite(on_grid([facts["rate"]], self._history.times)).mean() < _LEAST_ANSWERED:
            problem = f"its query has a value for less than {_LEAST_ANSWERED:.0%} of the window"
            raise UnfittedError(problem, "choose a window in which its series were scraped throughout")
        if not facts["rate"].values.any():
            # `or vector(0)` hides that a query selects nothing.
            remedy = "check its names and labels in this Prometheus, or choose a window with traffic"
            raise UnfittedError("its query is 0 throughout the window", remedy)
        if Sign.NARROWED in facts:
            self._out.gap("new-metric-assumed", _NARROWED, about=new.target)
        return facts["rate"]

    def _add_queue(self, new: NewMetric, own: list[FittedQueue]) -> None:
        name = queue_of(new.spec)
        named = [queue for queue in own if name and queue_of(queue.metric) == name]
        queue = named[0] if named else self._queue(new)
        for index, known in enumerate(own):
            if _is_same(queue, known):
                own[index] = known.read_by(new.spec)
                return
        self._check_other_readers(new, queue)
        if not new.is_annotated:
            self._check_consumer(new.target, queue)
        own.append(queue)
        if (partitions := queue.trace.partitions) and partitions <= np.nanmax(queue.trace.pods):
            reason = f"the topic of {{}} is taken to keep its {partitions} partitions, so more pods than that stay idle"
            self._out.gap("new-metric-assumed", reason, about=new.target)
        self._out.gap("new-metric-assumed", _ASSUMED_QUEUE, about=new.target)

    def _queue(self, new: NewMetric) -> FittedQueue:
        if not new.queries and not broker_of(new.spec):
            problem = "its history may be a result of the old replicas, as a latency is"
            remedy = (
                f"if it is a queue, {ANNOTATE}. If it is a rate of requests, query the total of all pods, and annotate "
                f"{METRIC_KIND}: {new.position}={ARRIVALS}. Otherwise try it on a test cluster"
            )
            raise UnfittedError(problem, remedy)
        self._answers(new)
        queue = self._recorded.fit(new.owner, new.spec, self._workloads[new.target], None)
        assert queue is not None
        return queue

    def _answers(self, new: NewMetric) -> Facts:
        """Return the series of the team's own queries. Raises UnfittedError."""
        facts = self._recorded.sums_of(new.owner)
        if Sign.SEARCHED not in facts:
            remedy = "plan it with the cluster and its Prometheus, in place of the recording"
            raise UnfittedError("the recording was made without this change, and lacks its series", remedy)
        if cause := refusal_among(facts):
            raise UnfittedError(*cause)
        if not facts.keys() >= new.queries.keys():
            remedy = "try the query in this Prometheus, for this window and with this cluster's labels, if it has any"
            raise UnfittedError("its query failed or returned nothing", remedy)
        return facts

    def _check_other_readers(self, new: NewMetric, queue: FittedQueue) -> None:
        """Raise UnfittedError if another workload scales on the queue, by its name or by its series."""
        for key, scaling in self.scalings.items():
            if key != new.target and any(_is_same(queue, other) for other in scaling.queues):
                raise UnfittedError(f"{key} scales on the same queue", _BY_HAND)
        name = queue_of(new.spec)
        for scaler in self._objects if name else ():
            is_job = scaler["kind"] == "ScaledJob"
            metrics = scaler_metrics({**scaler, "kind": "ScaledObject"} if is_job else scaler)
            if name in map(queue_of, metrics):
                reader = key_of(scaler) if is_job else target_key(scaler)
                if reader != new.target:
                    raise UnfittedError(f"{reader} scales on the same queue", _BY_HAND)

    def _check_consumer(self, target: Key, queue: FittedQueue) -> None:
        """Raise UnfittedError if other pods seem to work on a queue. Without an autoscaler, only their CPU shows it."""
        history, trace = self._history, queue.trace
        ends, starts = history.times, history.times - history.rate_window
        total = np.append(0.0, np.nancumsum(trace.finished))
        finished = np.interp(ends, trace.times, total) - np.interp(starts, trace.times, total)
        finished[starts < ends[0]] = np.nan
        follows = {key: _correlation(workload.cpu, finished) for key, workload in self._workloads.items()}
        best = max(follows, key=follows.__getitem__)
        if follows[best] >= max(_FOLLOWS, follows[target] + _FOLLOWS_BETTER):
            problem = f"the CPU of {best} follows the work on its queue, and its own does not"
            raise UnfittedError(problem, f"check the queue's name; if it is right, {ANNOTATE}")


def _correlation(cpu: Floats, finished: Floats) -> float:
    is_known = np.isfinite(cpu) & np.isfinite(finished)
    cpu, finished = cpu[is_known], finished[is_known]
    if not len(cpu) or not cpu.std() or not finished.std():
        return 0.0
    return float(np.corrcoef(cpu, finished)[0, 1])


def _is_same(one: FittedQueue, other: FittedQueue) -> bool:
    backlog = one.trace.backlog
    return one is other or bool(backlog.any() and np.array_equal(backlog, other.trace.backlog))
