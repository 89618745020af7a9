"""Find the metrics that the autoscalers of a change read, and that no autoscaler of the cluster has recorded."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from typing import Final

from stowplan_autoscaling.demand.keda.objects import ScaleTrigger
from stowplan_autoscaling.demand.keda.refusals import Refusal, cannot_connect
from stowplan_autoscaling.demand.keda.triggers import QUEUE_LENGTH, ExternalTrigger, is_default, read_keys
from stowplan_autoscaling.demand.keda.validation import check_scaled_object, decode_scaled_object
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import (
    NEW_QUERY,
    QUEUE_ARRIVALS,
    QUEUE_BACKLOG,
    ScalerMetric,
    annotation,
    scaler_metrics,
)
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum

from .queues.brokers import broker_of, queue_of
from .snapshot import Object, dig, target_key

_QUERIES: Final = "spec.triggers.metadata.query"
_SELECTS_NO_DATA: Final = frozenset(
    "serverAddress bootstrapServers host address port awsRegion awsEndpoint username password awsAccessKeyID "
    "awsSecretAccessKey authModes enableTLS identityOwner sasl timeout tls unsafeSsl metricName "
    "offsetResetPolicy addresses hosts ports awsRoleArn saslTokenProvider version".split()
)
"""These keys of a trigger's metadata say how to connect, or do not change which series it reads."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewMetric:
    """A metric of `target` under its name in a run. `queries` has the team's PromQL by fact, and is not stored.

    `position` is its index in the autoscaler's list. `unread_field` is a field of its trigger that a run does not
    read, and that may select other data.
    """

    target: Key
    spec: ScalerMetric
    position: int
    queries: Mapping[str, str]
    is_annotated: bool
    unread_field: str
    virtual_host: str = ""
    """The virtual host that a RabbitMQ trigger names beside its address."""
    refusal: Refusal | None = None

    @property
    def owner(self) -> Key:
        """Return the owner of its series. It ignores thresholds, so that a recording serves the next question too."""
        source = checksum([queue_of(self.spec), self.virtual_host, self.queries])
        return Key("Change", self.target.namespace, f"{self.target.name}:{source}")


def with_new_metrics(stored: Object, written: Object, cluster: Sequence[Object]) -> tuple[Object, list[NewMetric]]:
    """Return an object of a change with a checksum in place of each new query, and its new metrics.

    `written` is the object before its redaction. KEDA names all `prometheus` triggers alike, so the checksum is what
    tells a new query from the recorded one.
    """
    metrics = {metric.index: metric for metric in scaler_metrics(written)}
    if not metrics or metrics.keys() != {metric.index for metric in scaler_metrics(stored)}:
        return stored, []
    target = target_key(stored)
    running = [scaler for scaler in cluster if scaler_metrics(scaler) and target_key(scaler) == target]
    recorded = {metric.name for scaler in running for metric in _as_run(scaler)}
    queries = _new_queries(stored, metrics, running, recorded)
    if queries:
        stored = deepcopy(stored)
        for index, query in queries.items():
            stored["spec"]["triggers"][index]["metadata"]["query"] = NEW_QUERY + checksum([query])
    found = []
    for as_run in _as_run(stored):
        if as_run.name in recorded:
            continue
        metric = metrics[as_run.index]
        annotated = _annotated_queries(written, metric, metrics.values(), queries.keys())
        own = {"rate": queries[metric.index]} if metric.is_arrival_rate and metric.index in queries else {}
        spec = replace(as_run, index=0, is_arrival_rate=metric.is_arrival_rate)
        if metric.type == "rabbitmq" and metric.settings.get("mode") == "MessageRate" and not annotated:
            # A run takes that rate from the simulated queue, which also gives the wait.
            spec = replace(spec, settings={**spec.settings, "mode": QUEUE_LENGTH}, is_arrival_rate=False)
        new = NewMetric(
            target=target,
            spec=spec,
            position=metric.index,
            queries=annotated or own,
            is_annotated=bool(annotated),
            unread_field=_unread_field(metric),
            virtual_host=str(metric.settings.get("vhostName") or ""),
            refusal=_refusal(written, metric),
        )
        found.append(new)
    return stored, found


def _new_queries(
    stored: Object, metrics: Mapping[int, ScalerMetric], running: Sequence[Object], recorded: Collection[str]
) -> dict[int, str]:
    """Return the queries of the `prometheus` triggers that were not recorded, by the trigger's position."""
    # A snapshot has one checksum for the queries of all triggers, so any edit makes them all new.
    old_checksums = {dig(scaler, WITHHELD, _QUERIES) for scaler in running}
    is_edited = bool(old_checksums - {None, dig(stored, WITHHELD, _QUERIES)})
    queries = {}
    for metric in _as_run(stored):
        query = str(metrics[metric.index].settings.get("query") or "redacted")
        if metric.type == "prometheus" and query != "redacted" and (is_edited or metric.name not in recorded):
            queries[metric.index] = query
    return queries


def _annotated_queries(
    scaler: Object, metric: ScalerMetric, metrics: Collection[ScalerMetric], with_query: Collection[int]
) -> dict[str, str]:
    """Return the annotated queries if they describe this metric: the one that names no source, or else the only one."""

    def names_source(other: ScalerMetric) -> bool:
        return other.index in with_query if other.is_arrival_rate else broker_of(other) is not None

    described = [other for other in metrics if not names_source(other)] or list(metrics)
    arrivals, backlog = annotation(scaler, QUEUE_ARRIVALS), annotation(scaler, QUEUE_BACKLOG)
    queries = {"rate": arrivals} if metric.is_arrival_rate else {"arrivals": arrivals, "backlog": backlog}
    return queries if described == [metric] and all(queries.values()) else {}


def _unread_field(metric: ScalerMetric) -> str:
    if not metric.type:
        return ""
    harmless = {"query", "vhostName", *read_keys(metric.type, metric.settings), *_SELECTS_NO_DATA}
    written = [str(key) for key, value in metric.settings.items() if not is_default(metric.type, key, value)]
    return min((key for key in written if key.removesuffix("FromEnv") not in harmless), default="")


def _refusal(scaler: Object, metric: ScalerMetric) -> Refusal | None:
    if not metric.type:
        return None
    reference = scaler["spec"]["triggers"][metric.index].get("authenticationRef") or {}
    return cannot_connect(ScaleTrigger(type=metric.type, metadata=dict(metric.settings), authentication_ref=reference))


def _as_run(scaler: Object) -> list[ScalerMetric]:
    """Return the metrics under their names in a run. The loader reports a ScaledObject that KEDA would refuse."""
    if scaler["kind"] != "ScaledObject":
        return scaler_metrics(scaler)
    try:
        triggers = check_scaled_object(decode_scaled_object(scaler))
    except FieldError:
        return []
    names = {trigger.index: trigger.metric for trigger in triggers if isinstance(trigger, ExternalTrigger)}
    return [replace(metric, name=names[metric.index]) for metric in scaler_metrics(scaler)]
