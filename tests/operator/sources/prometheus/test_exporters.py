"""Exporters in their default and documented configurations, in a real Prometheus: what is read, and the remedy."""

import numpy as np
import pytest

from stowplan_autoscaling.inputs.scaler_metrics import scaler_metrics
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.questions.fitting.queues.series import RecordedQueues, UnfittedError
from stowplan_autoscaling.questions.fitting.snapshot import key_of
from stowplan_autoscaling.questions.fitting.workloads import Workload
from stowplan_operator.sources.prometheus.client import Client
from stowplan_operator.sources.prometheus.endpoint import Credentials, direct_endpoint
from stowplan_operator.sources.prometheus.queries import Queries
from stowplan_operator.sources.prometheus.queues import QueueReader
from support.prometheus import serving
from support.queues import fluid_queue, scaled_object
from support.recorded_cluster import START, RecordedCluster

pytestmark = pytest.mark.slow

CLUSTER = RecordedCluster(1800)
TRACE = fluid_queue(CLUSTER.times, np.where((CLUSTER.times >= 300) & (CLUSTER.times < 780), 12, 3), 4, 2)
BACKLOG, PUBLISHED = TRACE.backlog, np.append(0, TRACE.arrived.cumsum())
READY = np.maximum(BACKLOG - 40, 0)
MAIL = {"queue": "mail", "vhost": "/"}
RABBITMQ = ("rabbitmq", {"queueName": "mail"})
KAFKA = ("kafka", {"consumerGroup": "mailers", "topic": "mail.out"})
SQS = ("aws-sqs-queue", {"queueURL": "https://sqs.example/1/mail.fifo"})


def by_minute(values):
    return lambda times: np.interp(times // 60 * 60 + 30, CLUSTER.times, values)


def rabbitmq_default(add):
    add("rabbitmq_queue_messages", BACKLOG)
    add("rabbitmq_queue_messages_published_total", PUBLISHED)


def rabbitmq_operator(add):
    rabbitmq_default(add)
    add("rabbitmq_detailed_queue_messages", BACKLOG, **MAIL)
    add("rabbitmq_detailed_queue_messages_ready", READY, **MAIL)


def rabbitmq_detailed(add):
    rabbitmq_operator(add)
    add("rabbitmq_detailed_queue_exchange_messages_published_total", PUBLISHED, queue="mail", queue_vhost="/")


def rabbitmq_without_total(add):
    add("rabbitmq_queue_messages_ready", READY, **MAIL)
    add("rabbitmq_queue_messages_unacked", BACKLOG - READY, **MAIL)
    add("rabbitmq_queue_messages_published_total", PUBLISHED, queue="mail", queue_vhost="/", channel="a")


def rabbitmq_only_ready(add):
    add("rabbitmq_queue_messages_ready", READY, **MAIL)


def kafka_exporter(add):
    for topic in ("mail.out", "sms"):
        for partition in "0123":
            add("kafka_consumergroup_lag", BACKLOG / 4, consumergroup="mailers", topic=topic, partition=partition)
            add("kafka_topic_partition_current_offset", PUBLISHED / 4, topic=topic, partition=partition)


def kminion(add):
    add("kminion_kafka_consumer_group_topic_lag", BACKLOG, group_id="mailers", topic_name="mail.out")


def yace_example(add):
    add("aws_sqs_approximate_number_of_messages_visible_sum", by_minute(READY), dimension_QueueName="mail.fifo")
    in_flight = by_minute(BACKLOG - READY)
    add("aws_sqs_approximate_number_of_messages_not_visible_sum", in_flight, dimension_QueueName="mail.fifo")
    add(
        "aws_sqs_number_of_messages_sent_sum",
        by_minute(np.append(TRACE.arrived, 90) * 2),
        dimension_QueueName="mail.fifo",
    )


def cloudwatch_example(add):
    add("aws_sqs_approximate_number_of_messages_visible_average", by_minute(READY), queue_name="mail.fifo")
    add("aws_sqs_number_of_messages_sent_average", 1, queue_name="mail.fifo")


EXPORTERS = (
    rabbitmq_default, rabbitmq_operator, rabbitmq_detailed, rabbitmq_without_total, kafka_exporter, kminion,
    yace_example, cloudwatch_example, rabbitmq_only_ready,
)  # fmt: skip


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    """Each configuration is a cluster of its own in one store."""
    folder, cluster = tmp_path_factory.mktemp("exporters"), RecordedCluster(1800)
    for exporter in EXPORTERS:
        cluster.labels = {"cluster": exporter.__name__}
        exporter(cluster.series)
    with (
        serving(cluster.write(folder)[1], folder / "prometheus") as url,
        Client(direct_endpoint(url, Credentials())) as opened,
    ):
        yield opened


def fitted(client, exporter, kind, metadata, keda_metric=""):
    scaler = scaled_object("mailer", {"type": kind, "metadata": metadata})
    scaler["status"] = {"externalMetricNames": [keda_metric]}
    signals = {}
    history = History(start=START, end=START + 1800, step=30, coarse_step=30, rate_window=90, signals=signals)
    signals[Signal.QUEUES] = QueueReader(client, Queries({"cluster": exporter.__name__}), history, str).read([scaler])
    pods, usage = np.full(len(history.times), 4.0), {"cpu_by_container": {}, "memory": {}, "peak_memory": {}}
    workload = Workload(key=key_of(scaler), value={}, pods=pods, replicas=pods, cpu=pods, **usage)
    return RecordedQueues(history).fit(key_of(scaler), scaler_metrics(scaler)[0], workload, None)


@pytest.mark.parametrize(
    ("exporter", "trigger", "speed", "prefetch"),
    [
        (rabbitmq_detailed, RABBITMQ, 2, 10),
        (rabbitmq_without_total, RABBITMQ, 2, 10),
        (kafka_exporter, KAFKA, 2, 0),
        (kafka_exporter, ("apache-kafka", {"consumerGroup": "mailers", "topic": "mail.out, sms"}), 4, 0),
        (kafka_exporter, ("kafka", {"consumerGroupFromEnv": "GROUP", "topic": "sms"}), 2, 0),
        (kafka_exporter, ("kafka", {"consumerGroupFromEnv": "GROUP"}, "s0-kafka-mailers-topics"), 4, 0),
        (kafka_exporter, ("kafka", {"consumerGroup": "mailers", "topicFromEnv": "T"}, "s0-kafka-mail-out"), 2, 0),
        (yace_example, SQS, 2, 10),
        (yace_example, ("aws-sqs-queue", {"queueURLFromEnv": "URL"}, "s0-aws-sqs-mail-fifo"), 2, 10),
    ],
)
def test_what_can_be_read_gives_the_true_speed(client, exporter, trigger, speed, prefetch):
    queue = fitted(client, exporter, *trigger)
    assert (queue.speed.per_pod, queue.prefetch) == (pytest.approx(speed, rel=0.05), prefetch)


@pytest.mark.parametrize(
    ("exporter", "trigger", "problem", "remedy"),
    [
        (rabbitmq_default, RABBITMQ, "only as totals", "/metrics/per-object"),
        (rabbitmq_operator, RABBITMQ, "not the messages that arrived", "family queue_exchange_metrics"),
        (rabbitmq_detailed, ("rabbitmq", {"queueName": "sms"}), "only for other queues", "the queue's name"),
        (rabbitmq_detailed, ("rabbitmq", {"queueName": "m.*", "useRegex": "true"}), "useRegex", "each queue a trigger"),
        (rabbitmq_only_ready, RABBITMQ, "only its ready messages", "messages_unacked"),
        (kminion, RABBITMQ, "lack the labels of --cluster-label", "add those labels"),
        (kminion, KAFKA, "kminion", "annotate"),
        (kafka_exporter, ("kafka", {"consumerGroup": "billing"}), "only for other queues", "--group.filter"),
        (kafka_exporter, ("aws-sqs-queue", {"queueURL": "sms"}), "no series of SQS", "NumberOfMessagesSent (Sum)"),
        (cloudwatch_example, SQS, "does not count messages", "the statistic Sum"),
        (yace_example, ("aws-sqs-queue", {"queueURLFromEnv": "URL"}), "queueURLFromEnv", "state queueURL"),
    ],
)
def test_a_remedy_names_what_is_there_and_the_setting_that_helps(client, exporter, trigger, problem, remedy):
    with pytest.raises(UnfittedError, match=problem) as raised:
        fitted(client, exporter, *trigger)
    assert remedy in raised.value.remedy
