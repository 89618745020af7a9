"""Say why the series of a broker's queue were not found, and which setting supplies them."""

from __future__ import annotations

import re
from collections.abc import Collection
from enum import Enum, StrEnum
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.scaler_metrics import QUEUE_ARRIVALS, QUEUE_BACKLOG, ScalerMetric

ANNOTATE: Final = f"annotate the autoscaler with {QUEUE_ARRIVALS} and {QUEUE_BACKLOG}"


class Broker(Enum):
    """A broker whose exporters' series are known."""

    RABBITMQ = "RabbitMQ"
    KAFKA = "Kafka"
    SQS = "SQS"


class Sign(StrEnum):
    """What Prometheus has in place of a queue's series. Recordings store these values as facts of `Signal.QUEUES`."""

    SEARCHED = "searched"
    OUTSIDE_CLUSTER = "outside_cluster"
    OTHER_QUEUES = "other_queues"
    TOTALS = "totals"
    OTHER_EXPORTER = "other_exporter"
    SENT_WITHOUT_SUM = "sent_without_sum"
    MALFORMED = "malformed"
    TOO_LARGE = "too_large"
    TOO_SLOW = "too_slow"
    TOO_FINE = "too_fine"
    TOO_LONG = "too_long"
    UNCONFINED = "unconfined"
    OTHER_CLUSTER = "other_cluster"
    TOO_MANY = "too_many"
    OTHER_HOST = "other_host"
    NARROWED = "narrowed"
    NOT_PER_SECOND = "not_per_second"
    NOT_ALLOWED = "not_allowed"


class Cause(NamedTuple):
    """A clause that says why a queue is not simulated, and the step that helps."""

    problem: str
    remedy: str


_REFUSALS: Final = {
    Sign.NOT_ALLOWED: Cause(
        "the operator runs a new or changed query only with the chart's simulations.live.allowNewQueries "
        "(--simulation-allow-new-queries)",
        "have that set and run this Simulation again, or check the change with `stowplan plan`",
    ),
    Sign.MALFORMED: Cause("its query is not valid PromQL", "try the query in this Prometheus, and correct it"),
    Sign.TOO_LARGE: Cause(
        "Prometheus refused its query, or its answer was too large",
        "try the query in this Prometheus, and let it select fewer series",
    ),
    Sign.TOO_SLOW: Cause("its query timed out", "let it select fewer series, or use a recording rule"),
    Sign.TOO_FINE: Cause(
        "its subquery has so many steps that it could overload Prometheus",
        "give the subquery a step of 1s or more, and at most 11,000 steps",
    ),
    Sign.TOO_LONG: Cause(
        "its query has over 500 characters, so it cannot be confined to this cluster",
        "shorten it, or use a recording rule",
    ),
    Sign.UNCONFINED: Cause(
        "its query cannot be confined to this cluster", "write it without info(), and without `or` between matchers"
    ),
    Sign.OTHER_CLUSTER: Cause("its query names another cluster", "remove that label from the query"),
    Sign.OTHER_HOST: Cause("Prometheus has its queue only in other virtual hosts", "check the trigger's vhostName"),
    Sign.TOO_MANY: Cause("the change has over twenty queries", "split the change"),
    Sign.NOT_PER_SECOND: Cause(
        "its query for the arrivals is a count, and not a rate per second",
        f"use rate() in {QUEUE_ARRIVALS}, without a factor above 1",
    ),
}
TRIGGER_TYPES: Final = {
    "rabbitmq": Broker.RABBITMQ,
    "kafka": Broker.KAFKA,
    "apache-kafka": Broker.KAFKA,
    "aws-sqs-queue": Broker.SQS,
}
_HPA_METRICS: Final = {
    Broker.RABBITMQ: r"rabbitmq_(detailed_)?queue_messages(_ready)?",
    Broker.KAFKA: r"kafka_consumergroup_lag(_sum)?",
    Broker.SQS: r"aws_sqs_approximate_number_of_messages_visible_(average|maximum|sum)",
}
_NAME_KEYS: Final = {
    Broker.RABBITMQ: ("queueName", "queue"),
    Broker.KAFKA: ("consumerGroup", "consumergroup"),
    Broker.SQS: ("queueURL", "queue_name", "dimension_QueueName", "dimension_queue_name"),
}
_ARRIVALS_FAMILY: Final = "queue_exchange_metrics (channel_queue_exchange_metrics in RabbitMQ 3)"
_PER_QUEUE: Final = (
    f"scrape /metrics/detailed with the families queue_coarse_metrics and {_ARRIVALS_FAMILY}, "
    "or scrape /metrics/per-object"
)
_NO_EXPORTER: Final = {
    Broker.RABBITMQ: f"enable the plugin rabbitmq_prometheus, and {_PER_QUEUE}",
    Broker.KAFKA: "scrape danielqsj/kafka_exporter",
    Broker.SQS: "export ApproximateNumberOfMessagesVisible and ApproximateNumberOfMessagesNotVisible (Average) and "
    "NumberOfMessagesSent (Sum) with YACE or cloudwatch_exporter",
}
_OTHER_QUEUES: Final = {
    Broker.RABBITMQ: "check the queue's name, and that its broker and virtual host are scraped",
    Broker.KAFKA: "check the exporter's --group.filter and --topic.filter, and that the group has committed an offset",
    Broker.SQS: "check the exporter's regions, searchTags or aws_dimension_select. YACE finds only tagged queues",
}
_ONLY_TOTALS: Final = {
    Broker.RABBITMQ: Cause("Prometheus has RabbitMQ's series only as totals over all queues", _PER_QUEUE),
    Broker.KAFKA: Cause(
        "Prometheus has the lag only as kafka_consumergroup_lag_sum",
        "keep kafka_consumergroup_lag and kafka_topic_partition_current_offset in the scrape of kafka_exporter",
    ),
}
_NO_ARRIVALS: Final = {
    Broker.RABBITMQ: f"scrape /metrics/detailed with the family {_ARRIVALS_FAMILY} too, and keep its series "
    "*_messages_published_total. They exist only once a message is published",
    Broker.KAFKA: "keep kafka_topic_partition_current_offset in the scrape of kafka_exporter",
    Broker.SQS: "export NumberOfMessagesSent with the statistic Sum",
}


def broker_of(metric: ScalerMetric) -> Broker | None:
    """Return the broker whose queue a trigger or an HPA's metric reads, or None if it is not a known one."""
    if metric.type:
        return TRIGGER_TYPES.get(metric.type)
    return next((broker for broker, names in _HPA_METRICS.items() if re.fullmatch(names, metric.name)), None)


def stated_name(metric: ScalerMetric, broker: Broker) -> str:
    """Return the queue, its URL or the consumer group as the autoscaler states it, or "" if it does not."""
    return next((str(metric.settings[key]) for key in _NAME_KEYS[broker] if metric.settings.get(key)), "")


def queue_of(metric: ScalerMetric) -> tuple[str, str, str] | None:
    """Return what tells the queue of a metric from others, or None if it names none."""
    broker = broker_of(metric)
    if broker is None or unsupported_setting(metric, broker) or not (name := stated_name(metric, broker)):
        return None
    if broker is Broker.SQS:
        name = name.rstrip("/").rpartition("/")[2]
    return broker.value, name, str(metric.settings.get("topic") or "")


def refusal_among(facts: Collection[str]) -> Cause | None:
    """Return why a query from a change gave no series, if one of the recorded facts says so."""
    return next((cause for sign, cause in _REFUSALS.items() if sign in facts), None)


def unsupported_setting(metric: ScalerMetric, broker: Broker) -> Cause | None:
    """Return the cause if the autoscaler's own settings do not select one whole queue."""
    settings = metric.settings
    if str(settings.get("useRegex")).lower() == "true":
        return Cause(
            "its trigger has useRegex, and may read several queues", f"give each queue a trigger, or {ANNOTATE}"
        )
    if broker is Broker.RABBITMQ and settings.get("mode") not in {None, "", "QueueLength"}:
        return Cause("its trigger has a mode other than QueueLength", ANNOTATE)
    if settings.get("partitionLimitation"):
        return Cause("its trigger has partitionLimitation", f"{ANNOTATE}, for those partitions")
    if not metric.type and not stated_name(metric, broker):
        label = _NAME_KEYS[broker][1]
        return Cause("its metric's selector names no queue", f"select one with {label} in matchLabels, or {ANNOTATE}")
    return None


def missing_series(metric: ScalerMetric, broker: Broker, facts: Collection[str]) -> Cause:
    """Return why a queue lacks its backlog or its arrivals. `facts` are those that were recorded for the metric."""
    if "backlog" in facts:
        problem = "its backlog was recorded, but not the messages that arrived"
        if Sign.SENT_WITHOUT_SUM in facts:
            problem = "Prometheus has NumberOfMessagesSent only with a statistic that does not count messages"
        return Cause(problem, _NO_ARRIVALS[broker])
    if broker is Broker.RABBITMQ and "waiting" in facts:
        return Cause(
            "Prometheus has only its ready messages",
            "keep its series *_messages or *_messages_unacked in the scrape too, and *_messages_published_total",
        )
    if cause := unsupported_setting(metric, broker):
        return cause
    if Sign.SEARCHED not in facts:
        return Cause("the recording has no series of it", "record again with this version of `stowplan snapshot`")
    if Sign.OTHER_QUEUES in facts and not stated_name(metric, broker):
        key = _NAME_KEYS[broker][0]
        return Cause(f"its trigger has {key}FromEnv, whose value is not read", f"state {key} in it, or {ANNOTATE}")
    if Sign.OTHER_QUEUES in facts:
        return Cause(f"Prometheus has {broker.value}'s series only for other queues", _OTHER_QUEUES[broker])
    if Sign.TOTALS in facts:
        return _ONLY_TOTALS[broker]
    if Sign.OTHER_EXPORTER in facts:
        return Cause("the series of kminion, Burrow and kafka-lag-exporter are not read by default", ANNOTATE)
    if Sign.OUTSIDE_CLUSTER in facts:
        problem = f"the series of a queue of that name lack the labels of {Term.CLUSTER_LABEL}"
        return Cause(problem, f"add those labels to them, or {ANNOTATE}")
    return Cause(f"Prometheus has no series of {broker.value}'s queues", f"{_NO_EXPORTER[broker]}; or {ANNOTATE}")
