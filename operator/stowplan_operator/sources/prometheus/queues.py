"""Read the arrivals and the backlog of each queue that an autoscaler of the snapshot or a change scales on."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.inputs.keys import SERVICES, Key
from stowplan_autoscaling.inputs.scaler_metrics import (
    QUEUE_ARRIVALS,
    QUEUE_BACKLOG,
    ScalerMetric,
    annotation,
    scaler_metrics,
)
from stowplan_autoscaling.questions.fitting.history import History, Series
from stowplan_autoscaling.questions.fitting.new_metrics import NewMetric
from stowplan_autoscaling.questions.fitting.queues.brokers import Broker, Sign, broker_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, dig, key_of, target_key

from .brokers import broker_queries, equals, sign_queries
from .client import Client
from .queries import Queries
from .request_lines import in_parts
from .team_queries import ChangeQueries, TeamQueries

_ANNOTATIONS: Final = {"arrivals": QUEUE_ARRIVALS, "backlog": QUEUE_BACKLOG}
_SIGNS_WINDOW: Final = 1800
"""Signs are looked for in the last so many seconds. CloudWatch's newest data can be a quarter of an hour old."""


class QueueReader:
    """Reads `Signal.QUEUES`. `spelled` adapts a query of kube-state-metrics to the store."""

    def __init__(
        self,
        client: Client,
        queries: Queries,
        history: History,
        spelled: Callable[[str], str],
        change: ChangeQueries | None = None,
    ) -> None:
        self._client, self._queries, self._history, self._spelled = client, queries, history, spelled
        self._signs: dict[Broker, list[Series]] = {}
        self._new_metrics = change.new_metrics if change else ()
        self._teams = TeamQueries(self._facts, queries.labels, history.end, change)

    def read(self, objects: Sequence[Object]) -> list[Series]:
        """Return the series of all queues, and of the metrics that only a change reads. Raises PrometheusError."""
        hpas = {controller_key(value): value for value in objects if value["kind"] == "HorizontalPodAutoscaler"}
        found = [series for value in objects for series in self._of_scaler(value, hpas)]
        # Alternatives that differ only by a threshold have one owner.
        for owner, new in {new.owner: new for new in self._new_metrics}.items():
            found += _owned(self._of_new_metric(new), owner, 0)
        return found

    def _of_new_metric(self, new: NewMetric) -> list[Series]:
        searched = self._teams.sign(Sign.SEARCHED)
        if new.unread_field or (new.spec.is_arrival_rate and not new.queries):
            return []
        if new.is_annotated:
            found = self._teams.of_annotations(new.queries)
        elif new.queries:
            found = self._teams.of_trigger(new.queries)
        else:
            found = self._facts(broker_queries(new.spec, "", self._queries, self._history.step))
            if found and new.virtual_host:
                found = [series for series in found if series.label("vhost") == new.virtual_host]
                if not found:
                    return searched + self._teams.sign(Sign.OTHER_HOST)
            if not _is_whole(found):
                return found + self._signs_of(new.spec, "")
        return searched + found + (self._ready_pods(new.target) if _is_whole(found) else [])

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
            written = {fact: annotation(scaler, key) for fact, key in _ANNOTATIONS.items()}
            found = self._teams.of_annotations(written) if is_annotated else self._facts(facts)
            if found:
                found += self._ready_pods(target_key(scaler))
            if not is_annotated and not _is_whole(found):
                found += self._signs_of(metrics[index], keda_metrics.get(f"s{index}", ""))
            yield from _owned(found, key_of(scaler), index)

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

    def _ready_pods(self, target: Key) -> list[Series]:
        kind, namespace, name = target
        if kind not in SERVICES:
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


def _owned(found: Sequence[Series], scaler: Key, index: int) -> Iterator[Series]:
    owner = {"namespace": scaler.namespace, "owner_kind": scaler.kind, "owner_name": scaler.name, "index": str(index)}
    for series in found:
        broker = " ".join(text for label, text in sorted(series.labels.items()) if label != "fact")
        yield series._replace(labels={**owner, "broker": broker, "fact": series.label("fact")})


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
