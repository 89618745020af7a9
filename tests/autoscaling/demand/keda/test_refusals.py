"""The triggers from which KEDA builds no scaler, by its release."""

import pytest

from stowplan_autoscaling.demand.keda.objects import ScaleTrigger
from stowplan_autoscaling.demand.keda.refusals import cannot_connect, refusal_of
from stowplan_autoscaling.demand.keda.triggers import is_default, is_unknown_scaler

RELEASES = range(15, 22)
LAG, EVEN = "limitToPartitionsWithLag", "ensureEvenDistributionOfPartitions"
OLD = {"type": "Utilization", "value": "60"}


def trigger_of(scaler, settings):
    metadata = dict(settings)
    return ScaleTrigger(type=scaler, metric_type=metadata.pop("metricType", ""), metadata=metadata)


@pytest.mark.parametrize(
    ("scaler", "metadata", "refusing"),
    [
        ("rabbitmq", {"value": "5"}, RELEASES),
        ("rabbitmq", {"queueLength": "5", "mode": "QueueLength"}, RELEASES),
        ("rabbitmq", {"queueLength": "5", "value": "5"}, RELEASES),
        ("rabbitmq", {"protocol": "amqp", "excludeUnacknowledged": "true"}, RELEASES),
        ("rabbitmq", {"host": "amqps://broker", "useRegex": "True"}, RELEASES),
        ("rabbitmq", {"host": "amqp://broker", "protocol": "auto", "timeout": "500"}, (15,)),
        ("rabbitmq", {"protocol": "amqp", "queueLength": "5", "timeout": "500"}, (15,)),
        ("rabbitmq", {"protocol": "amqp", "mode": "QueueLength", "value": "5", "timeout": "500"}, RELEASES),
        ("rabbitmq", {"protocol": "https"}, RELEASES),
        ("rabbitmq", {"mode": "DeliverGetRate", "value": "5"}, range(15, 18)),
        ("rabbitmq", {"mode": "Rate", "value": "5"}, RELEASES),
        ("rabbitmq", {"mode": "QueueLength"}, RELEASES),
        ("rabbitmq", {"mode": "MessageRate", "value": "5", "host": "amqp://broker"}, RELEASES),
        ("rabbitmq", {"mode": "MessageRate", "value": "5", "hostFromEnv": "HOST"}, ()),
        ("rabbitmq", {}, ()),
        ("rabbitmq", {"queueLength": "5"}, ()),
        ("rabbitmq", {"mode": "QueueLength", "value": "5", "protocol": "${PROTOCOL}"}, ()),
        ("rabbitmq", {"useRegex": "true", "excludeUnacknowledged": "true"}, ()),
        ("rabbitmq", {"hostFromEnv": "amqp_url", "useRegex": "true", "timeout": "500"}, ()),
        ("rabbitmq", {"host": "amqp://broker", "protocol": "http", "useRegex": "true"}, ()),
        ("rabbitmq", {"protocol": "amqp", "useRegex": "false"}, ()),
        ("kafka", {LAG: "true"}, RELEASES),
        ("apache-kafka", {"topic": "t", LAG: "true", "allowIdleConsumers": "true"}, RELEASES),
        ("kafka", {"topic": "t", LAG: "true", EVEN: "true"}, range(18, 22)),
        ("kafka", {EVEN: "true"}, range(18, 22)),
        ("apache-kafka", {"topic": "t", LAG: "true", EVEN: "true"}, ()),
        ("kafka", {"topicFromEnv": "TOPIC", LAG: "true", "allowIdleConsumers": "false"}, ()),
        ("memory", OLD, range(18, 22)),
        ("cpu", {"type": "", "metricType": "Utilization", "value": "60"}, ()),
        ("cpu", {**OLD, "metricType": "Utilization"}, (15, 18, 19, 20, 21)),
        ("cpu", {"value": "60"}, RELEASES),
        ("cpu", {"metricType": "Value", "value": "60"}, RELEASES),
        ("cpu", {"metricType": "Utilization", "value": "60%"}, RELEASES),
        ("memory", {"metricType": "AverageValue", "value": "1GB"}, RELEASES),
        ("memory", {"metricType": "AverageValue"}, RELEASES),
        ("memory", {"metricType": "AverageValue", "value": "1Gi"}, ()),
        ("datadog", {"type": "global", "metricType": "Value"}, RELEASES),
        ("datadog", {"type": "global"}, ()),
        ("datadog", {"metricType": "Value"}, ()),
        ("ibmmq", {"tls": "false"}, range(18, 20)),
        ("gcp-pubsub", {"subscriptionSize": "5"}, range(20, 22)),
        ("huawei-cloudeye", {"minMetricValue": "0"}, range(20, 22)),
        ("influxdb", {"authToken": "redacted"}, range(20, 22)),
        ("influxdb", {"authTokenFromEnv": "redacted"}, ()),
        ("temporal", {"selectAllActive": "false"}, (15, 16, 21)),
        ("stan", {}, range(19, 22)),
        ("azure-cosmosdb", {}, range(15, 21)),
    ],
)
def test_the_releases_that_refuse_a_trigger(scaler, metadata, refusing):
    trigger = trigger_of(scaler, metadata)
    assert [release for release in RELEASES if refusal_of(trigger, [release])] == list(refusing)
    assert bool(refusal_of(trigger, [])) == (refusing == RELEASES)


def test_of_several_operators_all_must_refuse_it():
    assert not refusal_of(trigger_of("cpu", OLD), [17, 21])
    assert refusal_of(trigger_of("cpu", OLD), [18, 21])


@pytest.mark.parametrize(
    ("scaler", "keys", "fault", "fault_with_authentication"),
    [
        ("rabbitmq", "", "no host", None),
        ("rabbitmq", "hostFromEnv", None, None),
        ("kafka", "", "no bootstrapServers", "no bootstrapServers"),
        ("apache-kafka", "bootstrapServersFromEnv", None, None),
        ("redis", "address", None, None),
        ("redis-cluster", "hostsFromEnv", "no port", None),
        ("redis-cluster", "hostsFromEnv ports", None, None),
        ("redis-sentinel-streams", "addresses", "no stream", "no stream"),
        ("prometheus", "serverAddressFromEnv", "no serverAddress", "no serverAddress"),
        ("prometheus", "serverAddress", None, None),
        ("aws-sqs-queue", "identityOwner awsRegionFromEnv", "no awsRegion", None),
        ("aws-sqs-queue", "awsRegion", "no credentials", None),
        ("aws-sqs-queue", "awsRegion awsAccessKeyIDFromEnv", None, None),
        ("cron", "", None, None),
    ],
)
def test_a_scaler_takes_each_setting_only_from_its_own_sources(scaler, keys, fault, fault_with_authentication):
    metadata = dict.fromkeys(keys.split(), "redacted")
    for reference, expected in (({}, fault), ({"name": "broker"}, fault_with_authentication)):
        refusal = cannot_connect(ScaleTrigger(type=scaler, metadata=metadata, authentication_ref=reference))
        assert (refusal and refusal.fault) == expected


def test_a_default_belongs_to_its_scaler():
    assert is_default("kafka", "excludePersistentLag", "False")
    assert not is_default("kafka", "excludePersistentLag", "true")
    assert not is_default("pulsar", "excludePersistentLag", "false")


def test_neither_a_scaler_of_keda_nor_a_typo_is_unknown():
    assert is_unknown_scaler("carrier-pigeon")
    assert not any(map(is_unknown_scaler, ["postgresql", "postgres", "azure-cosmosdb", "rabitmq", ""]))
