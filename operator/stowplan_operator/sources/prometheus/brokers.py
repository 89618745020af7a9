"""Build the PromQL for the queue behind a KEDA trigger or an HPA's metric. `Signal.QUEUES` explains the facts.

The series are those of RabbitMQ's Prometheus plugin, kbudde/rabbitmq_exporter, danielqsj/kafka_exporter,
prometheus/cloudwatch_exporter and yet-another-cloudwatch-exporter (YACE).
"""

from __future__ import annotations

import json
import re
from typing import Final

from stowplan_autoscaling.inputs.scaler_metrics import ScalerMetric
from stowplan_autoscaling.questions.fitting.queues.brokers import (
    Broker,
    Sign,
    broker_of,
    stated_name,
    unsupported_setting,
)

from .queries import Queries

_RABBITMQ_PREFIXES: Final = ("rabbitmq_queue", "rabbitmq_detailed_queue")
_LAG: Final = "kafka_consumergroup_lag"
_SQS_LABELS: Final = ("queue_name", "dimension_QueueName", "dimension_queue_name")
_VISIBLE: Final = "approximate_number_of_messages_visible"
_NOT_VISIBLE: Final = "approximate_number_of_messages_not_visible"
_SENT: Final = "number_of_messages_sent"
_SIGNS: Final[dict[Broker, dict[Sign, list[tuple[str, ...]]]]] = {
    Broker.RABBITMQ: {
        Sign.OTHER_QUEUES: [(f"{prefix}_messages_ready", 'queue!=""') for prefix in _RABBITMQ_PREFIXES],
        Sign.TOTALS: [("rabbitmq_queue_messages",), ("rabbitmq_queue_messages_ready",)],
    },
    Broker.KAFKA: {
        Sign.OTHER_QUEUES: [(_LAG,)],
        Sign.TOTALS: [(f"{_LAG}_sum",)],
        Sign.OTHER_EXPORTER: [
            ("kminion_kafka_consumer_group_topic_lag",),
            ("kminion_kafka_consumer_group_topic_partition_lag",),
            ("burrow_kafka_consumer_partition_lag",),
            ("kafka_burrow_partition_lag",),
            ("kafka_consumergroup_group_lag",),
        ],
    },
    Broker.SQS: {
        Sign.OTHER_QUEUES: [(f"aws_sqs_{_VISIBLE}_{statistic}",) for statistic in ("average", "maximum", "sum")],
        Sign.SENT_WITHOUT_SUM: [(f"aws_sqs_{_SENT}_{statistic}",) for statistic in ("average", "maximum")],
    },
}
"""The series that show each sign, as a name and its matchers."""


def equals(label: str, value: str) -> str:
    """Return a matcher for exactly this value. PromQL strings are Go's, and JSON's escapes are a subset of those."""
    return f"{label}={json.dumps(value, ensure_ascii=False)}"


def _matches(label: str, pattern: str) -> str:
    return f"{label}=~{json.dumps(pattern, ensure_ascii=False)}"


def _pattern_in(keda_metric: str, scaler: str) -> str:
    """Return a pattern for the name in one of KEDA's metrics, such as s0-aws-sqs-mail, or "" if it has none."""
    found = re.fullmatch(rf"s\d+-{scaler}-([\w-]+)", keda_metric, re.ASCII)
    # KEDA writes a dash for each dot, as in the name of a FIFO queue.
    return found[1].replace("-", "[-.]") if found else ""


def _rabbitmq(name: str, queries: Queries, step: int) -> dict[str, str]:
    broker = "namespace, vhost"

    def selectors(suffix: str) -> list[str]:
        return [queries.series(f"{prefix}_{suffix}", equals("queue", name)) for prefix in _RABBITMQ_PREFIXES]

    def gauge(suffix: str, function: str = "") -> str:
        return "(" + " or ".join(f"max by ({broker}) ({function}({series}))" for series in selectors(suffix)) + ")"

    def published(series: str, by: str) -> str:
        now, before, earlier = (
            f'max by ({broker}, exchange, {by}) (label_replace({vector}, "vhost", "$1", "queue_vhost", "(.+)"))'
            for vector in (series, f"{series} offset {step}s", f"max_over_time({series}[1h] offset {step}s)")
        )
        # rate() would spread a burst, and miss all that a new channel published before its first scrape.
        return f"sum by ({broker}) (({now} - ({before} or {earlier})) >= 0 or {now}) / {step}"

    by_node = [published(series, "instance") for series in selectors("exchange_messages_published_total")]
    by_channel = [published(series, "channel") for series in selectors("messages_published_total")]
    total, ready, unacked = gauge("messages"), gauge("messages_ready"), gauge("messages_unacked")
    return {
        "backlog": f"{total} or {ready} + {unacked}",
        "waiting": f"{ready} or {total} - {unacked}",
        "arrivals": " or ".join([*by_node, *by_channel]),
        "age": f"time() - ({gauge('messages', 'timestamp')} or {gauge('messages_ready', 'timestamp')})",
    }


def _kafka(metric: ScalerMetric, group: str, keda_metric: str, queries: Queries, step: int) -> dict[str, str]:
    groups = [equals("consumergroup", group)] if group else []
    topics = []
    named = _pattern_in(keda_metric, "kafka")
    if stated := str(metric.settings.get("topic") or ""):
        topics = [_matches("topic", "|".join(re.escape(topic.strip()) for topic in stated.split(",")))]
    elif named and metric.settings.get("topicFromEnv"):
        topics = [_matches("topic", named)]
    elif named and not group:
        groups = [_matches("consumergroup", named.removesuffix("[-.]topics"))]
    if not groups and not topics:
        return {}
    # Without a group, each one that reads the topic is recorded, and the fit takes the one that KEDA read.
    broker = "namespace, consumergroup"
    lag = queries.series(_LAG, *groups, *topics)
    offset = queries.series("kafka_topic_partition_current_offset", *topics)
    by = "by (namespace, topic, partition)"

    def of_read_topics(by_topic: str) -> str:
        return f"sum by ({broker}) (group by ({broker}, topic) ({lag}) * on (namespace, topic) group_left {by_topic})"

    produced = f"clamp_min(max {by} ({offset}) - max {by} ({offset} offset {step}s), 0)"
    return {
        # The lag is -1 in a partition for which the group has committed no offset.
        "backlog": f"sum by ({broker}) (clamp_min(max by ({broker}, topic, partition) ({lag}), 0))",
        "arrivals": of_read_topics(f"sum by (namespace, topic) ({produced})") + f" / {step}",
        "partitions": of_read_topics(f"count by (namespace, topic) (max {by} ({offset}))"),
        "age": f"time() - max by ({broker}) (timestamp({lag}))",
    }


def _sqs(url: str, keda_metric: str, queries: Queries) -> dict[str, str]:
    if name := url.rstrip("/").rpartition("/")[2]:
        matchers = [equals(label, name) for label in _SQS_LABELS]
    elif pattern := _pattern_in(keda_metric, "aws-sqs"):
        matchers = [_matches(label, pattern) for label in _SQS_LABELS]
    else:
        return {}

    def gauge(suffix: str, *statistics: str) -> str:
        return " or ".join(
            f"max by (account_id, region) ({queries.series(f'aws_sqs_{suffix}_{statistic}', matcher)})"
            for statistic in statistics
            for matcher in matchers
        )

    facts = {"sent": gauge(_SENT, "sum")}
    for suffix, statistics in (("", ("average", "maximum")), ("_sum", ("sum",))):
        visible, in_flight = gauge(_VISIBLE, *statistics), gauge(_NOT_VISIBLE, *statistics)
        facts[f"backlog{suffix}"] = f"({visible}) + ({in_flight}) or {visible}"
        facts[f"waiting{suffix}"] = visible
    return facts


def broker_queries(metric: ScalerMetric, keda_metric: str, queries: Queries, step: int) -> dict[str, str]:
    """Return a query for each fact about the metric's queue, or none if it does not name a known broker's queue.

    `keda_metric` is the trigger's metric in KEDA's HPA. It holds a name that the trigger takes from the environment.
    """
    broker = broker_of(metric)
    if broker is None or unsupported_setting(metric, broker):
        return {}
    name = stated_name(metric, broker)
    match broker:
        case Broker.RABBITMQ:
            return _rabbitmq(name, queries, step) if name else {}
        case Broker.KAFKA:
            return _kafka(metric, name, keda_metric, queries, step)
        case Broker.SQS:
            return _sqs(name, keda_metric, queries)


def sign_queries(broker: Broker, queries: Queries, window: int) -> dict[str, str]:
    """Return a query for each sign of the broker's exporters. Its result is empty unless the sign is there."""
    return {
        sign: " or ".join(queries.has(name, window, *matchers) for name, *matchers in series)
        for sign, series in _SIGNS[broker].items()
    }
