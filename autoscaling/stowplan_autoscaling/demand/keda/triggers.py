"""Triggers: what a scaler makes of its metadata. The name of the metric, its target, and when it counts as active.

The scalers below are modelled one by one (see `queues.py` and `cron.py`); of any other type, only the target and the
activation threshold are read. Addresses and credentials are not. A cpu or memory trigger has no say in activation: the
HPA alone looks at it.

Follows pkg/scalers/{prometheus,rabbitmq,kafka,aws_sqs_queue,redis,cpu_memory}_scaler.go and scaler.go of KEDA 2.21.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from itertools import chain
from typing import Final, NamedTuple
from urllib.parse import quote_plus

from msgspec.structs import replace

from stowplan_autoscaling.demand.hpa.objects import AVERAGE_VALUE, VALUE
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.scaler_metrics import NEW_QUERY

from .cron import Window, label_of, window_of
from .objects import ScaledObject, ScaleTrigger


@dataclass(frozen=True, slots=True, kw_only=True)
class ExternalTrigger:
    """A trigger whose value comes from outside of the cluster's resource metrics."""

    index: int
    type: str
    name: str
    metric: str
    """The name of the external metric: s<index>-<what the scaler calls it>."""
    target: float
    """Per replica (AverageValue) or altogether (Value)."""
    activation: float
    """Active above it."""
    metric_type: str = AVERAGE_VALUE
    cached: bool = False
    """The HPA gets the value of the last poll instead of a fresh one."""
    metadata: Mapping[str, str] = field(default_factory=dict, compare=False)
    window: Window | None = field(default=None, compare=False)
    """Of a cron trigger, which reads the clock instead of a source."""

    def source_among(self, names: Container[str]) -> str:
        """Which of some sources it reads: the one with its name, else that of its metric, which may not be there."""
        return self.name if self.name in names else self.metric


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceTrigger:
    """A cpu or memory trigger; `container`: of one container only."""

    index: int
    resource: str
    metric_type: str
    value: str
    container: str = ""


Trigger = ExternalTrigger | ResourceTrigger


class Setting(NamedTuple):
    """Something that a scaler needs to connect, and that a run does not read. Any of the `keys` gives it."""

    name: str
    keys: tuple[str, ...]
    from_env: bool = True
    from_authentication: bool = True


@dataclass(frozen=True, slots=True)
class _Scaler:
    """How a scaler reads its metadata."""

    label: Callable[[Mapping[str, str]], str]
    needs: tuple[str, ...]
    target: tuple[str, ...]  # the first that is there
    activation: str
    default: float | None = None  # of the target; None: must be given
    whole: bool = True  # whether amounts are integers
    options: tuple[str, ...] = ()
    """The other keys that are read, here or in `queues.py`."""
    connection: tuple[Setting, ...] = ()
    defaults: Mapping[str, str] = field(default_factory=dict)
    """The defaults of the keys that are not read."""


def _named(metadata: Mapping[str, str], name: str) -> str:
    """A value, or else the name of the environment variable that holds it."""
    return metadata.get(name) or metadata.get(f"{name}FromEnv", "")


def _prometheus_label(metadata: Mapping[str, str]) -> str:
    """Return KEDA's name of the metric. That of a change's new query has its checksum, to tell it from the old."""
    query = metadata["query"]
    return f"prometheus-{query.removeprefix(NEW_QUERY)}" if query.startswith(NEW_QUERY) else "prometheus"


KAFKA: Final = ("kafka", "apache-kafka")
QUEUE_LENGTH: Final = "QueueLength"

_KAFKA: Final = _Scaler(
    lambda m: f"kafka-{_named(m, 'topic')}" if _named(m, "topic") else f"kafka-{_named(m, 'consumerGroup')}-topics",
    ("consumerGroup",),
    ("lagThreshold",),
    "activationLagThreshold",
    10,
    options=(
        "topic",
        "partitionLimitation",
        "allowIdleConsumers",
        "ensureEvenDistributionOfPartitions",
        "limitToPartitionsWithLag",
    ),
    connection=(Setting("bootstrapServers", ("bootstrapServers",), from_authentication=False),),
    defaults={
        "excludePersistentLag": "false",
        "scaleToZeroOnInvalidOffset": "false",
        "fullMetadata": "true",
        "unsafeSsl": "false",
    },
)
_REDIS: Final = _Scaler(
    lambda m: f"redis-{m['listName']}",
    ("listName",),
    ("listLength",),
    "activationListLength",
    5,
    connection=(
        Setting("address", ("address", "addresses", "host", "hosts")),
        Setting("port", ("address", "addresses", "port", "ports")),
    ),
    defaults={"databaseIndex": "0", "enableTLS": "false", "unsafeSsl": "false"},
)


def _redis_streams(scaler: str) -> _Scaler:
    targets = ("lagCount", "pendingEntriesCount", "streamLength")
    connection = (*_REDIS.connection, Setting("stream", ("stream",), from_env=False, from_authentication=False))
    return _Scaler(
        lambda _: scaler, (), targets, "activationLagCount", 5, connection=connection, defaults=_REDIS.defaults
    )


_SCALERS: Final[Mapping[str, _Scaler]] = {
    "prometheus": _Scaler(
        _prometheus_label,
        ("query",),
        ("threshold",),
        "activationThreshold",
        whole=False,
        options=("ignoreNullValues",),
        connection=(Setting("serverAddress", ("serverAddress",), from_env=False, from_authentication=False),),
        defaults={"unsafeSsl": "false"},
    ),
    "rabbitmq": _Scaler(
        lambda m: f"rabbitmq-{quote_plus(m['queueName'])}",
        ("queueName",),
        ("value", "queueLength"),
        "activationValue",
        20,
        whole=False,
        options=("mode", "protocol", "host", "excludeUnacknowledged"),
        connection=(Setting("host", ("host",)),),
        defaults={"useRegex": "false", "pageSize": "100", "operation": "sum", "unsafeSsl": "false"},
    ),
    "aws-sqs-queue": _Scaler(
        lambda m: f"aws-sqs-{_named(m, 'queueURL').rstrip('/').rpartition('/')[2]}",
        ("queueURL",),
        ("queueLength",),
        "activationQueueLength",
        5,
        options=("scaleOnInFlight",),
        connection=(
            Setting("awsRegion", ("awsRegion",), from_env=False),
            Setting("credentials", ("awsAccessKeyID", "identityOwner")),
        ),
        defaults={"scaleOnDelayed": "false", "identityOwner": "pod"},
    ),
    "cron": _Scaler(label_of, ("timezone", "start", "end", "desiredReplicas"), ("",), "", 1),
    **dict.fromkeys(KAFKA, _KAFKA),
    **dict.fromkeys(("redis", "redis-cluster", "redis-sentinel"), _REDIS),
    **{name: _redis_streams(name) for name in ("redis-streams", "redis-cluster-streams", "redis-sentinel-streams")},
}
_FROM_ENV: Final = ("consumerGroup", "queueURL")
LATER_RABBIT_MODES: Final = ("DeliverGetRate", "PublishedToDeliveredRatio", "ExpectedQueueConsumptionTime")
RABBIT_RATES: Final = ("MessageRate", *LATER_RABBIT_MODES)

# What the other scalers call their target, and its default where there is one: schema/generated/scalers-schema.json.
_TARGETS: Final = (
    "targetValue", "threshold", "targetMetricValue", "targetQueryValue", "queryValue", "queueLength", "messageCount",
    "lagThreshold", "targetQueueSize", "shardCount", "blobCount", "unprocessedEventThreshold", "queueDepth",
    "targetPipelinesQueueLength", "targetWorkflowQueueLength", "targetObjectCount", "objectCount", "thresholdValue",
    "depthThreshold", "msgBacklogThreshold", "subscriptionSize", "lagCount", "pendingEntriesCount", "streamLength",
    "messageCountTarget", "messageSpoolUsageTarget", "messageReceiveRateTarget", "aggregatedClientTxByteRateTarget",
    "aggregatedClientAverageTxByteRateTarget", "aggregatedClientTxMsgRateTarget",
    "aggregatedClientAverageTxMsgRateTarget", "changeFeedLagThreshold", "value",
)  # fmt: skip
_DEFAULTS: Final[Mapping[float, tuple[str, ...]]] = {
    # An external scaler names its target over gRPC: without one in the metadata, the source counts replicas.
    1: ("azure-pipelines", "github-runner", "forgejo-runner", "selenium-grid", "external", "external-push"),
    2: ("aws-dynamodb-streams", "aws-kinesis-stream", "openstack-swift"),
    5: ("azure-blob", "azure-queue", "azure-servicebus", "gcp-spanner", "gcp-stackdriver", "temporal"),
    10: ("activemq", "artemis-queue", "gcp-pubsub", "liiklus", "nats-jetstream", "nsq", "pulsar"),
    20: ("ibmmq",),
    64: ("azure-eventhub",),
    100: ("azure-cosmosdb", "gcp-cloudtasks", "gcp-storage", "graphite"),
}  # fmt: skip
_ACTIVATIONS: Final = {"artemis-queue": 10}
RESOURCES: Final = ("cpu", "memory")
_ADDED: Final = {
    16: "beanstalkd",
    17: "nsq temporal",
    18: "forgejo-runner solace-direct-messaging solarwinds splunk-observability sumologic",
    19: "kubernetes-resource",
    20: "elastic-forecast opensearch",
    21: "azure-cosmosdb clickhouse gcp-spanner",
}
FIRST_RELEASES: Final = {scaler: minor for minor, scalers in _ADDED.items() for scaler in scalers.split()}
"""The minor version of the first release with each scaler that KEDA 2.15 lacks."""
_OTHERS: Final = (
    "arangodb aws-cloudwatch aws-dynamodb azure-app-insights azure-data-explorer azure-log-analytics azure-monitor "
    "cassandra couchdb datadog dynatrace elasticsearch etcd external-mock huawei-cloudeye influxdb kubernetes-workload "
    "loki metrics-api mongodb mssql mysql new-relic openstack-metric postgresql predictkube solace-event-queue solr "
    "splunk stan"
)
_TYPES: Final = (*_SCALERS, *RESOURCES, *chain(*_DEFAULTS.values()), *FIRST_RELEASES, *_OTHERS.split())
_DASHES: Final = str.maketrans(dict.fromkeys("/.:%()", "-"))
_RANGE: Final = re.compile(r"\s*([0-9]{1,9})(?:-([0-9]{1,9}))?\s*")


def triggers_of(scaled_object: ScaledObject) -> tuple[Trigger, ...]:
    """The triggers as their scalers read them. Raises FieldError."""
    triggers, modifiers = scaled_object.spec.triggers, scaled_object.modifiers
    if modifiers is None:
        return read_triggers(triggers)
    # The sources of a formula need no target of their own, and are measured as its result is.
    return read_triggers(
        [
            each
            if each.type in RESOURCES
            else replace(
                each,
                metric_type=VALUE if modifiers.metric_type == VALUE else AVERAGE_VALUE,
                metadata=each.metadata if each.type in _SCALERS else _with_target(each.metadata),
            )
            for each in triggers
        ]
    )


def _with_target(metadata: Mapping[str, str]) -> dict[str, str]:
    return {name: text for name, text in metadata.items() if name not in _TARGETS} | {"targetValue": "1"}


def read_triggers(triggers: Sequence[ScaleTrigger]) -> tuple[Trigger, ...]:
    """The same of spec.triggers. Raises FieldError."""
    return tuple(
        _resource(trigger, index) if trigger.type in RESOURCES else _external(trigger, index)
        for index, trigger in enumerate(triggers)
    )


def _external(trigger: ScaleTrigger, index: int) -> ExternalTrigger:
    path = f"spec.triggers[{index}]"
    scaler = _SCALERS.get(trigger.type) or _other_scaler(trigger, path)
    if trigger.metric_type not in {"", AVERAGE_VALUE, VALUE}:
        raise FieldError(f"{path}.metricType", f"{shown(trigger.metric_type)}: must be AverageValue or Value")
    metadata = trigger.metadata
    for name in scaler.needs:
        if not (_named(metadata, name) if name in _FROM_ENV else metadata.get(name)):
            raise FieldError(f"{path}.metadata.{name}", "is required")
    if trigger.type in KAFKA and limited_partitions(metadata) == 0:
        message = f"{shown(metadata['partitionLimitation'])}: must be partitions and ranges, as in 1,2,10-20"
        raise FieldError(f"{path}.metadata.partitionLimitation", message)
    target = next((name for name in scaler.target if metadata.get(name)), scaler.target[0])
    return ExternalTrigger(
        index=index,
        type=trigger.type,
        name=trigger.name,
        metric=f"s{index}-{scaler.label(metadata).translate(_DASHES)}",
        target=_number(metadata, target, scaler, path, scaler.default),
        activation=_number(metadata, scaler.activation, scaler, path, _ACTIVATIONS.get(trigger.type, 0)),
        metric_type=trigger.metric_type or AVERAGE_VALUE,
        cached=trigger.use_cached_metrics,
        metadata=metadata,
        window=window_of(metadata, f"{path}.metadata") if trigger.type == "cron" else None,
    )


def _other_scaler(trigger: ScaleTrigger, path: str) -> _Scaler:
    """One that reports the value of its source as it is. Its metric is named after its type."""
    default = next((amount for amount, types in _DEFAULTS.items() if trigger.type in types), None)
    if trigger.type not in _TYPES and (meant := _similar_types(trigger.type)):
        raise FieldError(f"{path}.type", f"{shown(trigger.type)}: is not a KEDA scaler; did you mean {meant[0]}?")
    if not trigger.type or (default is None and not any(map(trigger.metadata.get, _TARGETS))):
        message = "must be a scaler of KEDA with its target in the metadata, such as targetValue or threshold"
        raise FieldError(f"{path}.type", f"{shown(trigger.type)}: {message}")
    return _Scaler(lambda _: trigger.type, (), _TARGETS, _activation_key(trigger.metadata), default, whole=False)


def _similar_types(scaler: str) -> list[str]:
    return get_close_matches(scaler, _TYPES, n=1, cutoff=0.8)


def is_unknown_scaler(scaler: str) -> bool:
    """Return whether a trigger's type is neither one of KEDA's, nor a near miss of one."""
    return bool(scaler) and scaler not in _TYPES and not _similar_types(scaler)


def target_key(scaler: str, metadata: Mapping[str, str]) -> str | None:
    """Return the key of a trigger's metadata that holds its target, or None if that is not known."""
    keys = _SCALERS[scaler].target if scaler in _SCALERS else _TARGETS
    default = keys[0] if len(keys) == 1 else None
    return next((key for key in keys if metadata.get(key)), default) or None


def read_keys(scaler: str, metadata: Mapping[str, str]) -> set[str]:
    """Return the keys of a trigger's metadata that a run reads."""
    if scaler in RESOURCES:
        return {"type", "value", "containerName"}
    if scaler in _SCALERS:
        known = _SCALERS[scaler]
        return {*known.needs, *known.target, known.activation, *known.options}
    keys = {target_key(scaler, metadata) or "", _activation_key(metadata)}
    return keys | {"queueLengthStrategy"} if scaler == "azure-queue" else keys


def is_default(scaler: str, key: str, value: object) -> bool:
    """Return whether a key that a run does not read is empty or has its default, and so counts as absent."""
    defaults = _SCALERS[scaler].defaults if scaler in _SCALERS else {}
    return value is None or str(value).lower() in {"", defaults.get(key)}


def missing_setting(trigger: ScaleTrigger) -> Setting | None:
    """Return what a trigger needs to connect, and has neither in its metadata nor in a variable or authentication."""
    written = {key for key, value in trigger.metadata.items() if not is_default(trigger.type, key, value)}
    for setting in _SCALERS[trigger.type].connection if trigger.type in _SCALERS else ():
        is_written = any(key in written or (setting.from_env and f"{key}FromEnv" in written) for key in setting.keys)
        if not is_written and not (setting.from_authentication and trigger.authentication_ref):
            return setting
    return None


def _activation_key(metadata: Mapping[str, str]) -> str:
    return min((str(name) for name in metadata if str(name).startswith("activation")), default="")


def is_http(metadata: Mapping[str, str], *, has_http_host: bool = False) -> bool:
    """Return whether a rabbitmq trigger asks the management API.

    A host in a Secret is AMQP, unless an option needs HTTP or `has_http_host` says otherwise.
    """
    protocol = metadata.get("protocol") or "auto"
    if protocol != "auto":
        return protocol == "http"
    if "://" in metadata.get("host", ""):
        return metadata["host"].startswith("http")
    return has_http_host or metadata.get("mode") in RABBIT_RATES or metadata.get("useRegex", "").lower() == "true"


def limited_partitions(metadata: Mapping[str, str]) -> int | None:
    """How many partitions a kafka trigger is limited to; None for all of them, 0 for a list that does not parse."""
    if not metadata.get("partitionLimitation", "").strip():
        return None
    ranges = [_RANGE.fullmatch(each) for each in metadata["partitionLimitation"].split(",")]
    return sum(max(int(each[2] or each[1]) - int(each[1]) + 1, 0) for each in ranges if each) if all(ranges) else 0


def _number(metadata: Mapping[str, str], name: str, scaler: _Scaler, path: str, default: float | None) -> float:
    text = metadata.get(name, "")
    if not text:
        if default is None:
            raise FieldError(f"{path}.metadata.{name}", "is required")
        return default
    try:
        value = int(text) if scaler.whole else float(text)
    except ValueError:
        kind = "an integer" if scaler.whole else "a number"
        raise FieldError(f"{path}.metadata.{name}", f"{shown(text)}: must be {kind}") from None
    if not math.isfinite(value):
        raise FieldError(f"{path}.metadata.{name}", f"{shown(text)}: must be finite")
    if name in scaler.target and value <= 0:
        raise FieldError(f"{path}.metadata.{name}", f"{shown(text)}: must be greater than 0")
    return value


def resource_type(trigger: ScaleTrigger) -> str:
    """Return the metric type of a cpu or memory trigger. Where KEDA accepts both fields, metadata.type wins."""
    return trigger.metadata.get("type") or trigger.metric_type


def _resource(trigger: ScaleTrigger, index: int) -> ResourceTrigger:
    return ResourceTrigger(
        index=index,
        resource=trigger.type,
        metric_type=resource_type(trigger),
        value=trigger.metadata.get("value", ""),
        container=trigger.metadata.get("containerName", ""),
    )


def milli(value: float) -> int:
    """A trigger's value in milli units; what is negative or no number counts as 0 (quantityFromFloat64)."""
    if not math.isfinite(value) or value < 0:
        return 0
    return int(f"{value:.3f}".replace(".", ""))
