"""What each scaler reports of a queue. They differ in whether messages in flight count, and in their caps.

Follows GetMetricsAndActivity in pkg/scalers/{kafka,rabbitmq,aws_sqs_queue,azure_queue,redis}_scaler.go of KEDA 2.21.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from .fallback import TriggerReading
from .triggers import KAFKA, QUEUE_LENGTH, ExternalTrigger, is_http, limited_partitions

_TRUE: Final = frozenset({"1", "t", "T", "true", "TRUE", "True"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Queue:
    """A queue at one moment: messages that wait and that are being worked on, and rates per second."""

    waiting: float
    in_flight: float
    published: float
    delivered: float
    partitions: int | None = None


def read_queue(trigger: ExternalTrigger, queue: Queue, *, has_http_host: bool = False) -> TriggerReading:
    """The value and the activity that a trigger's scaler makes of the queue."""
    counts = counts_in_flight(trigger.type, trigger.metadata, has_http_host=has_http_host)
    # Brokers count whole messages: a worker that is busy now and then does not keep a trigger active.
    messages = queue.waiting + (round(queue.in_flight) if counts else 0)
    if trigger.type in KAFKA:
        return _kafka(trigger, messages, queue.partitions)
    if trigger.type == "rabbitmq":
        return _rabbitmq(trigger, messages, queue)
    return TriggerReading(messages)


def is_on(metadata: Mapping[str, str], name: str, *, default: bool = False) -> bool:
    """Return a boolean setting of a trigger, as Go parses it."""
    return metadata[name] in _TRUE if metadata.get(name) else default


def counts_in_flight(scaler: str, metadata: Mapping[str, str], *, has_http_host: bool = False) -> bool:
    """Return whether a scaler counts messages in flight. `has_http_host` describes RabbitMQ's host in a Secret."""
    match scaler:
        case "aws-sqs-queue":
            return is_on(metadata, "scaleOnInFlight", default=True)
        case "azure-queue":
            return metadata.get("queueLengthStrategy", "").lower() != "visibleonly"
        case "rabbitmq":
            # AMQP reports ready messages only; the management API adds the unacknowledged ones.
            return is_http(metadata, has_http_host=has_http_host) and not is_on(metadata, "excludeUnacknowledged")
        case _:
            # An offset is committed after its message is done.
            return scaler in KAFKA


def _kafka(trigger: ExternalTrigger, lag: float, partitions: int | None) -> TriggerReading:
    """The lag is taken to be spread evenly over the partitions. Activity goes by the lag before it is capped."""
    metadata, threshold = trigger.metadata, trigger.target
    if (limited := limited_partitions(metadata)) is not None:
        lag, partitions = lag * min(limited / (partitions or limited), 1), min(limited, partitions or limited)
    active = lag > trigger.activation
    is_even, by_lag = is_on(metadata, "ensureEvenDistributionOfPartitions"), is_on(metadata, "limitToPartitionsWithLag")
    if partitions is None or (is_on(metadata, "allowIdleConsumers") and not (is_even or by_lag)):
        return TriggerReading(lag, active=active)
    bound = min(partitions, math.ceil(lag)) if by_lag else partitions
    if is_even:
        small = [each for each in range(1, math.isqrt(partitions) + 1) if not partitions % each]
        factors = [*small, *(partitions // each for each in small)]
        lag = threshold * min((each for each in factors if each * threshold >= lag), default=partitions)
    return TriggerReading(bound * threshold if lag // threshold > bound else lag, active=active)


def _rabbitmq(trigger: ExternalTrigger, messages: float, queue: Queue) -> TriggerReading:
    published, delivered, least = queue.published, queue.delivered, trigger.activation
    match trigger.metadata.get("mode") or QUEUE_LENGTH:
        case "MessageRate":
            return TriggerReading(published, active=max(published, messages) > least)
        case "DeliverGetRate":
            return TriggerReading(delivered)
        case "PublishedToDeliveredRatio" if published and not delivered:
            return TriggerReading(least, active=True)
        case "PublishedToDeliveredRatio":
            return TriggerReading(published / delivered if published else 0.0)
        case "ExpectedQueueConsumptionTime" if messages and not delivered:
            return TriggerReading(least, active=True)
        case "ExpectedQueueConsumptionTime":
            return TriggerReading((published - delivered + messages) / delivered if messages else 0.0)
        case _:
            return TriggerReading(messages)


def ignores_null(trigger: ExternalTrigger) -> bool:
    """Whether a query without a result counts as 0 rather than as a failure, as it does by default."""
    return trigger.type == "prometheus" and is_on(trigger.metadata, "ignoreNullValues", default=True)
