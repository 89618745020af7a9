"""Find the autoscaled workloads of a snapshot, and fit or replay the custom and external metrics that drive them.

A queue whose arrivals were recorded is simulated. Any other metric is replayed: an AverageValue target as a total that
pods share, and a Value target as it was measured. That is right for a rate of arrival, and leaves a gap otherwise.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from stowplan_autoscaling.demand.keda.triggers import ExternalTrigger
from stowplan_autoscaling.demand.keda.validation import check_scaled_object, decode_scaled_object
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import (
    KINDS,
    METRIC_KIND,
    QUEUE_ARRIVALS,
    QUEUE_BACKLOG,
    ScalerMetric,
    annotation,
    scaler_metrics,
    stated_kind,
    stated_kinds,
)

from .history import History, Series, Signal, bridged, on_grid
from .output import Output
from .queues.brokers import Cause
from .queues.series import FittedQueue, RecordedQueues, UnfittedError
from .snapshot import Object, controller_key, dig, key_of, target_key
from .workloads import Workload

Recorded = Mapping[tuple[str, str], Mapping[str, Series]]
"""This type holds series by namespace and autoscaler, and then by metric."""

_SHARED: Final = Cause(
    "another autoscaler or trigger reads the same queue",
    "review the change by hand, because no history shows whose pods did the work",
)


@dataclass(slots=True)
class _Metric:
    """A metric under its name in a run, with what its autoscaler read, and its queue or the `cause` of its lack."""

    spec: ScalerMetric
    read: Series | None
    queue: FittedQueue | None = None
    cause: Cause | None = None


@dataclass(slots=True)
class Scaling:
    """The metrics of one workload's autoscaler: the series to replay, by name, and the queues to simulate."""

    replayed: dict[str, Series] = field(default_factory=dict)
    queues: list[FittedQueue] = field(default_factory=list)


def fit_scalers(
    objects: Sequence[Object], workloads: Sequence[Workload], history: History, out: Output
) -> dict[Key, Scaling]:
    """Return the workloads whose autoscaler has all its metrics, and declare the gaps of those that replay effects."""
    by_key, queues = {workload.key: workload for workload in workloads}, RecordedQueues(history)
    scalers = [(scaler, metrics) for scaler, metrics in _scalers(objects, history) if target_key(scaler) in by_key]
    for scaler, metrics in scalers:
        for metric in metrics:
            try:
                metric.queue = queues.fit(key_of(scaler), metric.spec, by_key[target_key(scaler)], metric.read)
            except UnfittedError as error:
                metric.cause = Cause(str(error), error.remedy)
    _drop_shared_queues([metric for _, metrics in scalers for metric in metrics])
    found = {}
    for scaler, metrics in scalers:
        if not set(stated_kinds(scaler).values()) <= set(KINDS):
            out.warn(f"{{}}: annotation {METRIC_KIND} is ignored: must be one of {', '.join(KINDS)}", key_of(scaler))
        scaling = Scaling()
        for metric in metrics:
            if metric.queue is not None:
                scaling.queues.append(metric.queue)
                continue
            if metric.read is not None:
                scaling.replayed[metric.spec.name] = metric.read
            if not metric.spec.is_arrival_rate:
                _declare_gap(scaler, metric, out, queues)
        if len(scaling.queues) + len(scaling.replayed) == len(metrics):
            found[target_key(scaler)] = scaling
    return found


def add_metrics(entry: dict[str, Any], replayed: Mapping[str, Series], history: History, out: Output) -> None:
    """Add `usage.metrics` to a demand entry."""
    times, at = history.times, history.run_times
    for name, series in replayed.items():
        values = bridged(on_grid([series], times), times, at)
        written = out.series(f"metrics/{out.name(entry['name'], name)}", at, values)
        entry["usage"].setdefault("metrics", []).append({"name": name, "series": written})


def _drop_shared_queues(metrics: Sequence[_Metric]) -> None:
    """Give up a queue that several metrics read, because the history does not show whose pods did the work."""
    readers = defaultdict(list)
    for metric in metrics:
        if metric.queue is not None and metric.queue.trace.backlog.any():
            readers[metric.queue.trace.backlog.tobytes(), metric.queue.trace.arrived.tobytes()].append(metric)
    for shared in readers.values():
        if len(shared) > 1:
            for metric in shared:
                metric.queue, metric.cause = None, _SHARED


def _declare_gap(scaler: Object, metric: _Metric, out: Output, queues: RecordedQueues) -> None:
    workload = target_key(scaler)
    if refusal := queues.refusal(key_of(scaler), metric.spec):
        problem, remedy = refusal
    elif annotation(scaler, QUEUE_ARRIVALS) or annotation(scaler, QUEUE_BACKLOG):
        problem = "the annotated queries failed or returned nothing"
        if metric.cause and queues.has(key_of(scaler), metric.spec):
            problem = metric.cause.problem
        remedy = f"check the PromQL in {QUEUE_ARRIVALS} and {QUEUE_BACKLOG}; both are needed, and describe one queue"
    elif metric.cause:
        problem, remedy = metric.cause
    elif kind := stated_kind(metric.spec, scaler):
        reason = f"{workload} scales on a {kind}, and no history shows what other replicas would make of it"
        remedy = "try its scaling on a test cluster, under load"
        if kind == "backlog":
            remedy = f"give the queue's series in the annotations {QUEUE_ARRIVALS} and {QUEUE_BACKLOG}"
        out.gap("effect-replayed", reason, remedy, workload)
        return
    else:
        reason = f"{workload} scales on {metric.spec.name}, which is not simulated and may be a backlog or a latency"
        out.gap("effect-replayed", reason, about=workload)
        return
    reason = f"the queue of {workload} is not simulated: {problem}"
    out.gap("effect-replayed", reason, remedy, workload)


def _scalers(objects: Sequence[Object], history: History) -> Iterator[tuple[Object, list[_Metric]]]:
    of_hpas = _by_scaler(history.of(Signal.HPA_METRICS), "horizontalpodautoscaler", "metric_name")
    of_keda = _by_scaler(history.of(Signal.KEDA_METRICS), "scaledObject", "metric")
    for scaler in objects:
        if scaler["kind"] == "ScaledObject":
            try:
                yield scaler, list(_trigger_metrics(scaler, of_keda, of_hpas))
            except FieldError:
                continue
        elif (
            scaler["kind"] == "HorizontalPodAutoscaler"
            and getattr(controller_key(scaler), "kind", "") != "ScaledObject"
        ):
            yield scaler, list(_hpa_metrics(scaler, of_hpas))


def _by_scaler(found: Sequence[Series], scaler: str, metric: str) -> Recorded:
    groups: dict[tuple[str, str], dict[str, Series]] = defaultdict(dict)
    for series in found:
        groups[series.label("namespace"), series.label(scaler)][series.label(metric)] = series
    return dict(groups)


def _hpa_metrics(hpa: Object, of_hpas: Recorded) -> Iterator[_Metric]:
    recorded, metrics = of_hpas.get(key_of(hpa)[1:], {}), scaler_metrics(hpa)
    uses = Counter(metric.name for metric in metrics)
    for metric in metrics:
        entry, series = hpa["spec"]["metrics"][metric.index], recorded.get(metric.name)
        source = dig(entry, "pods") or dig(entry, "object") or dig(entry, "external")
        # Two metrics with the same name differ only by their selectors, which are not recorded.
        is_usable = series is not None and uses[metric.name] == 1 and _is_as_recorded(source, series)
        yield _Metric(metric, series if is_usable else None)


def _is_as_recorded(source: Object, series: Series) -> bool:
    """Return whether the HPA measured the metric as today's target does: as a value, or as an average."""
    return bool(dig(source, "target", "type") == "Value") == (series.label("metric_target_type") == "value")


def _trigger_metrics(value: Object, of_keda: Recorded, of_hpas: Recorded) -> Iterator[_Metric]:
    """Yield the triggers. KEDA's own series win, as its HPA measures nothing at zero replicas. Raises FieldError."""
    scaled = decode_scaled_object(value)
    triggers = check_scaled_object(scaled)
    _, namespace, name = key_of(value)
    recorded = [*of_keda.get((namespace, name), {}).items(), *of_hpas.get((namespace, scaled.hpa_name), {}).items()]
    for metric in scaler_metrics(value):
        if isinstance(trigger := triggers[metric.index], ExternalTrigger):
            series = next((series for label, series in recorded if label.startswith(f"s{trigger.index}-")), None)
            yield _Metric(replace(metric, name=trigger.metric), series)
