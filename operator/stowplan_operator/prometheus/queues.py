"""Read the arrivals and the backlog of each queue that an autoscaler of the snapshot scales on."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.fitting.history import History, Series
from stowplan_autoscaling.fitting.queues.brokers import Broker, Sign, broker_of
from stowplan_autoscaling.fitting.snapshot import Object, controller_key, dig, key_of, target_key
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import (
    QUEUE_ARRIVALS,
    QUEUE_BACKLOG,
    ScalerMetric,
    annotation,
    scaler_metrics,
)

from .brokers import broker_queries, equals, sign_queries
from .client import Client
from .endpoint import PrometheusError
from .queries import Queries
from .request_lines import in_parts

_ANNOTATIONS: Final = {"arrivals": QUEUE_ARRIVALS, "backlog": QUEUE_BACKLOG}
_SIGNS_WINDOW: Final = 1800
"""Signs are looked for in the last so many seconds. CloudWatch's newest data can be a quarter of an hour old."""


class QueueReader:
    """Reads `Signal.QUEUES`. `spelled` adapts a query of kube-state-metrics to the store."""

    def __init__(self, client: Client, queries: Queries, history: History, spelled: Callable[[str], str]) -> None:
        self._client, self._queries, self._history, self._spelled = client, queries, history, spelled
        self._signs: dict[Broker, list[Series]] = {}

    def read(self, objects: Sequence[Object]) -> list[Series]:
        """Return the series of all queues. Raises PrometheusError."""
        hpas = {controller_key(value): value for value in objects if value["kind"] == "HorizontalPodAutoscaler"}
        return [series for value in objects for series in self._of_scaler(value, hpas)]

    def _of_scaler(self, scaler: Object, hpas: Mapping[Key | None, Object]) -> Iterator[Series]:
        metrics = {metric.index: metric for metric in scaler_metrics(scaler) if not metric.is_arrival_rate}
        keda_metrics = _keda_metrics(scaler, hpas.get(key_of(scaler), {})) if metrics else {}
        known = {
            index: broker_queries(metric, keda_metrics.get(f"s{index}", ""), self._queries, self._history.step)
            for index, metric in metrics.items()
        }
        annotated = [index for index, facts in known.items() if not facts] or list(known)
        for index, facts in known.items():
            is_annotated = annotated == [index] and all(annotation(scaler, key) for key in _ANNOTATIONS.values())
            found = self._annotated(scaler) if is_annotated else self._facts(facts)
            if found:
                found += self._ready_pods(scaler)
            if not is_annotated and not _is_whole(found):
                found += self._signs_of(metrics[index], keda_metrics.get(f"s{index}", ""))
            kind, namespace, name = key_of(scaler)
            owner = {"namespace": namespace, "owner_kind": kind, "owner_name": name, "index": str(index)}
            for series in found:
                broker = " ".join(text for label, text in sorted(series.labels.items()) if label != "fact")
                yield series._replace(labels={**owner, "broker": broker, "fact": series.label("fact")})

    def _signs_of(self, metric: ScalerMetric, keda_metric: str) -> list[Series]:
        """Return what Prometheus has in place of a queue's series."""
        broker, history = broker_of(metric), self._history
        if broker is None:
            return []
        if broker not in self._signs:
            signs = {Sign.SEARCHED: "vector(1)", **sign_queries(broker, self._queries, _SIGNS_WINDOW)}
            self._signs[broker] = self._client.at(_union(signs), [history.end])
        anywhere = broker_queries(metric, keda_metric, Queries({}), history.step)
        if anywhere == broker_queries(metric, keda_metric, self._queries, history.step):
            return self._signs[broker]
        outside = _union({Sign.OUTSIDE_CLUSTER: f"count({anywhere['backlog']})"})
        return self._signs[broker] + self._client.at(outside, [(history.start + history.end) // 2])

    def _annotated(self, scaler: Object) -> list[Series]:
        try:
            # The line break ends a comment in the user's query.
            return self._facts({fact: f"sum({annotation(scaler, key)}\n)" for fact, key in _ANNOTATIONS.items()})
        except PrometheusError:
            # One team's wrong query must not stop the plans of all others. The fit reports it for this workload.
            return []

    def _ready_pods(self, scaler: Object) -> list[Series]:
        kind, namespace, name = target_key(scaler)
        if kind not in {"Deployment", "StatefulSet"}:
            return []
        ready = self._queries.series(f"kube_{kind.lower()}_status_replicas_ready", equals(kind.lower(), name))
        found = self._facts({"ready": self._spelled(f"max by (namespace) ({ready})")})
        age = self._facts({"ready_age": f"time() - max(timestamp({ready}))"})
        return [series for series in found if series.label("namespace") == namespace] + age

    def _facts(self, queries: Mapping[str, str]) -> list[Series]:
        def query_of(facts: Sequence[str]) -> str:
            return _union({fact: queries[fact] for fact in facts})

        return in_parts(
            queries,
            lambda facts: self._client.is_short(query_of(facts)),
            lambda facts: self._client.over(query_of(facts), self._history.times, self._history.step),
        )


def _union(queries: Mapping[str, str]) -> str:
    return " or ".join(f'label_replace({query}, "fact", "{fact}", "", "")' for fact, query in queries.items())


def _is_whole(found: Sequence[Series]) -> bool:
    facts = {series.label("fact") for series in found}
    return bool(facts & {"backlog", "backlog_sum"} and facts & {"arrivals", "sent"})


def _keda_metrics(scaler: Object, hpa: Object) -> dict[str, str]:
    """Return the names that KEDA gave a ScaledObject's metrics, by their prefix, such as s0."""
    in_hpa = [dig(entry, "external", "metric", "name") for entry in dig(hpa, "spec", "metrics") or ()]
    names = [*(dig(scaler, "status", "externalMetricNames") or ()), *in_hpa]
    return {name.partition("-")[0]: name for name in names if isinstance(name, str)}
