"""What each scaler reports, with values worked out from KEDA's source."""

from __future__ import annotations

import pytest

from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.jobs import decode_scaled_job, jobs_to_create
from stowplan_autoscaling.demand.keda.objects import ScaleTrigger
from stowplan_autoscaling.demand.keda.queues import Queue, read_queue
from stowplan_autoscaling.demand.keda.triggers import read_triggers
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_scheduler.timestamps import parse_time

NEEDED = {
    "kafka": {"consumerGroup": "g"},
    "rabbitmq": {"queueName": "q"},
    "aws-sqs-queue": {"queueURLFromEnv": "URL"},
    "redis": {"listName": "l"},
    "cron": {"timezone": "Europe/Berlin", "start": "0 22 * * *", "end": "0 6 * * *", "desiredReplicas": "4"},
}


def trigger(kind, **metadata):
    return read_triggers([ScaleTrigger(type=kind, metadata={**NEEDED.get(kind, {}), **metadata})])[0]


@pytest.mark.parametrize(
    ("kind", "metadata", "value"),
    [
        ("redis", {}, 20),
        ("kafka", {}, 23),
        ("aws-sqs-queue", {}, 23),
        ("aws-sqs-queue", {"scaleOnInFlight": "false"}, 20),
        ("rabbitmq", {"host": "amqp://broker"}, 20),
        ("rabbitmq", {"hostFromEnv": "HOST"}, 20),
        ("rabbitmq", {"host": "https://broker"}, 23),
        ("rabbitmq", {"protocol": "http", "excludeUnacknowledged": "true"}, 20),
        ("rabbitmq", {"mode": "MessageRate", "value": "1"}, 8),
        ("rabbitmq", {"mode": "DeliverGetRate", "value": "1"}, 4),
        ("rabbitmq", {"mode": "PublishedToDeliveredRatio", "value": "1"}, 2),
        ("rabbitmq", {"mode": "ExpectedQueueConsumptionTime", "value": "1"}, 6.75),
        ("azure-servicebus", {}, 20),
    ],
)
def test_what_a_scaler_counts(kind, metadata, value):
    queue = Queue(waiting=20, in_flight=3, published=8, delivered=4)
    assert read_queue(trigger(kind, **metadata), queue).value == value


@pytest.mark.parametrize(
    ("metadata", "lag", "value"),
    [
        ({}, 500, 60),
        ({}, 69, 69),
        ({"allowIdleConsumers": "true"}, 500, 500),
        ({"partitionLimitation": "0,2-3"}, 500, 30),
        ({"ensureEvenDistributionOfPartitions": "true"}, 35, 60),
        ({"ensureEvenDistributionOfPartitions": "true"}, 25, 30),
    ],
)
def test_kafka_caps_the_lag_at_its_partitions(metadata, lag, value):
    """The cap divides integers, so it starts only a whole threshold above the partitions."""
    queue = Queue(waiting=lag, in_flight=0, published=0, delivered=0, partitions=6)
    assert read_queue(trigger("kafka", **metadata), queue).value == value


def test_the_defaults_of_cosmos_db_and_artemis():
    assert trigger("azure-cosmosdb").target == 100
    assert trigger("azure-cosmosdb", changeFeedLagThreshold="7").target == 7
    assert trigger("artemis-queue").activation == 10
    assert trigger("artemis-queue", activationQueueLength="0").activation == 0


def test_kafka_is_active_by_the_lag_before_the_cap():
    kafka = trigger("kafka", activationLagThreshold="100")
    assert read_queue(kafka, Queue(waiting=500, in_flight=0, published=0, delivered=0, partitions=2)).is_active(kafka)


@pytest.mark.parametrize(("time", "value"), [("20:59:59", 0), ("21:00:00", 4), ("04:59:59", 4), ("05:00:00", 0)])
def test_cron_spans_midnight_in_its_time_zone(time, value):
    assert trigger("cron").window.value(parse_time(f"2026-01-05T{time}Z")) == value


@pytest.mark.parametrize(
    ("kind", "metadata", "read"),
    [
        ("rabbitmq", {}, ("s0-rabbitmq-q", 20, 0)),
        ("cron", {}, ("s0-cron-Europe-Berlin-022xxx-06xxx", 1, 0)),
        ("azure-servicebus", {}, ("s0-azure-servicebus", 5, 0)),
        (
            "aws-cloudwatch",
            {"targetMetricValue": "2.5", "activationTargetMetricValue": "1"},
            ("s0-aws-cloudwatch", 2.5, 1),
        ),
    ],
)
def test_name_target_and_activation(kind, metadata, read):
    found = trigger(kind, **metadata)
    assert (found.metric, found.target, found.activation) == read


@pytest.mark.parametrize(
    ("kind", "metadata", "message"),
    [
        ("kafak", {"lagThreshold": "5"}, "did you mean kafka"),
        ("kafka", {"partitionLimitation": "all"}, "partitionLimitation"),
        ("cron", {"timezone": "Mars/Olympus"}, "timezone"),
        ("cron", {"start": "@daily"}, "five fields"),
        ("cron", {"end": "0 22 * * *"}, "must differ"),
        ("cron", {"desiredReplicas": "2000000000"}, "desiredReplicas"),
    ],
)
def test_what_keda_refuses(kind, metadata, message):
    with pytest.raises(FieldError, match=message):
        trigger(kind, **metadata)


def test_a_scaled_job_cannot_read_a_rate_over_amqp():
    metadata = {"queueName": "q", "mode": "MessageRate", "value": "1", "protocol": "amqp"}
    with pytest.raises(FieldError, match=r"metadata\.mode: .* set protocol: http"):
        decode_scaled_job({"spec": {"jobTargetRef": {}, "triggers": [{"type": "rabbitmq", "metadata": metadata}]}})


@pytest.mark.parametrize(
    ("spec", "length", "jobs"),
    [
        ({}, 0, 0),
        ({}, 12, 2),
        ({}, 100, 6),
        ({"minReplicaCount": 5}, 0, 1),
        ({"scalingStrategy": {"strategy": "accurate"}}, 12, 5),
        ({"scalingStrategy": {"strategy": "eager"}}, 12, 5),
        ({"scalingStrategy": {"strategy": "custom", "customScalingRunningJobPercentage": "0.5"}}, 12, 4),
    ],
)
def test_a_scaled_job_follows_its_strategy(spec, length, jobs):
    """Two messages for each Job, at most ten Jobs; four exist, one of which is pending."""
    triggers = [{"type": "redis", "metadata": {"listName": "l", "listLength": "2"}}]
    scaled = decode_scaled_job({"spec": {"jobTargetRef": {}, "maxReplicaCount": 10, "triggers": triggers, **spec}})
    assert jobs_to_create(scaled, [(scaled.triggers()[0], TriggerReading(length))], running=4, pending=1) == jobs


@pytest.mark.parametrize(("metadata", "value"), [({}, 23), ({"protocol": "amqp"}, 20), ({"host": "amqp://mq"}, 20)])
def test_an_http_host_in_a_secret_counts_unless_the_trigger_says_otherwise(metadata, value):
    queue = Queue(waiting=20, in_flight=3, published=8, delivered=4)
    assert read_queue(trigger("rabbitmq", **metadata), queue, has_http_host=True).value == value


def test_a_cpu_trigger_of_keda_2_17_has_its_type_in_the_metadata():
    assert trigger("cpu", type="Utilization", value="60").metric_type == "Utilization"
