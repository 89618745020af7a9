"""The triggers that the API server accepts, but from which KEDA cannot build a scaler.

One such trigger stops all triggers of its object. The rules follow pkg/scaling/scalers_builder.go, and the `Validate`
methods and `deprecated` tags in pkg/scalers of KEDA 2.15 to 2.21. A release is the minor version of KEDA 2.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from .queues import is_on
from .triggers import FIRST_RELEASES, KAFKA, LATER_RABBIT_MODES

NEWEST_RELEASE: Final = 21

Metadata = Mapping[str, str]


class Refusal(NamedTuple):
    """A rule by which the releases from `since` and before `until` refuse a trigger that has the `fault`."""

    scalers: tuple[str, ...]
    fault: str
    fix: str
    applies: Callable[[Metadata], object]
    since: int = 0
    until: float = math.inf


def _is_amqp(metadata: Metadata) -> bool:
    """Return whether the trigger itself shows that protocol. A host in a Secret or a variable may be HTTP."""
    protocol = metadata.get("protocol") or "auto"
    return protocol == "amqp" or (protocol == "auto" and metadata.get("host", "").startswith(("amqp://", "amqps://")))


def _has_amount(metadata: Metadata, key: str) -> bool:
    return metadata.get(key, "") not in {"", "0"}


def _removed(scalers: tuple[str, ...], key: str, since: int, fix: str) -> Refusal:
    return Refusal(scalers, f"metadata.{key}, which KEDA 2.{since} removed", fix, lambda m: m.get(key), since)


def _needs_http(key: str, is_set: Callable[[Metadata, str], bool]) -> Refusal:
    fix = f"remove {key}, or use the protocol http"
    return Refusal(("rabbitmq",), f"{key} over AMQP", fix, lambda m: is_set(m, key) and _is_amqp(m))


def _needs_topic(scalers: tuple[str, ...], key: str, since: int = 0) -> Refusal:
    def applies(metadata: Metadata) -> bool:
        return is_on(metadata, key) and not (metadata.get("topic") or metadata.get("topicFromEnv"))

    return Refusal(scalers, f"{key} without a topic", f"name the topic, or remove {key}", applies, since)


def _exclusive(scalers: tuple[str, ...], key: str, other: str, since: int = 0) -> Refusal:
    fault = f"both {key} and {other}"
    return Refusal(scalers, fault, "remove one of the two", lambda m: is_on(m, key) and is_on(m, other), since)


_REFUSALS: Final = (
    Refusal(
        ("rabbitmq",),
        "queueLength beside mode or value",
        "replace queueLength by mode and value",
        lambda m: _has_amount(m, "queueLength") and (m.get("mode") or _has_amount(m, "value")),
    ),
    Refusal(
        ("rabbitmq",),
        "value without mode",
        "add a mode, such as QueueLength",
        lambda m: _has_amount(m, "value") and not m.get("mode"),
    ),
    Refusal(
        ("rabbitmq",),
        "a protocol other than auto, amqp or http",
        "write amqp or http, which also cover TLS",
        lambda m: m.get("protocol", "").isalpha() and m["protocol"] not in {"auto", "amqp", "http"},
    ),
    Refusal(
        ("rabbitmq",),
        "a mode that came with KEDA 2.18",
        "run KEDA 2.18 or newer",
        lambda m: m.get("mode") in LATER_RABBIT_MODES,
        until=18,
    ),
    _needs_http("excludeUnacknowledged", is_on),
    _needs_http("useRegex", is_on),
    _needs_http("timeout", _has_amount),
    _needs_topic(KAFKA, "limitToPartitionsWithLag"),
    _needs_topic(("kafka",), "ensureEvenDistributionOfPartitions", 18),
    _exclusive(KAFKA, "limitToPartitionsWithLag", "allowIdleConsumers"),
    _exclusive(("kafka",), "limitToPartitionsWithLag", "ensureEvenDistributionOfPartitions", 18),
    _removed(("cpu", "memory"), "type", 18, "replace metadata.type by metricType"),
    _removed(("ibmmq",), "tls", 18, "replace tls by unsafeSsl")._replace(until=20),
    _removed(("gcp-pubsub",), "subscriptionSize", 20, "replace subscriptionSize by mode and value"),
    _removed(("huawei-cloudeye",), "minMetricValue", 20, "replace minMetricValue by activationTargetMetricValue"),
    _removed(("influxdb",), "authToken", 20, "move authToken to a TriggerAuthentication"),
    *(_removed(("temporal",), key, 21, f"remove {key}") for key in ("buildId", "selectAllActive", "selectUnversioned")),
    Refusal(("stan",), "a type that KEDA 2.19 removed", "use nats-jetstream", lambda _: True, since=19),
    *(
        Refusal((scaler,), f"a type that came with KEDA 2.{first}", "upgrade KEDA first", lambda _: True, until=first)
        for scaler, first in FIRST_RELEASES.items()
    ),
)


def refusal_of(scaler: str, metadata: Metadata, releases: Collection[int]) -> Refusal | None:
    """Return a rule by which all of these releases refuse a trigger. Without any, every release must refuse it."""
    for rule in _REFUSALS:
        is_in_force = all(rule.since <= release < rule.until for release in releases or (0, NEWEST_RELEASE))
        if scaler in rule.scalers and is_in_force and rule.applies(metadata):
            return rule
    return None
