"""The triggers that the API server accepts, but from which KEDA cannot build a scaler.

One such trigger stops all triggers of its object. The rules follow pkg/scaling/scalers_builder.go, and the `Validate`
methods and `deprecated` tags in pkg/scalers of KEDA 2.15 to 2.21. A release is the minor version of KEDA 2.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.demand.hpa.objects import AVERAGE_VALUE, UTILIZATION
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .objects import ScaleTrigger
from .queues import is_on
from .triggers import (
    FIRST_RELEASES,
    KAFKA,
    LATER_RABBIT_MODES,
    QUEUE_LENGTH,
    RABBIT_RATES,
    RESOURCES,
    missing_setting,
    resource_type,
    target_key,
)

NEWEST_RELEASE: Final = 21

Metadata = Mapping[str, str]


class Refusal(NamedTuple):
    """A rule by which the releases from `since` and before `until` refuse a trigger that has the `fault`."""

    scalers: tuple[str, ...]
    fault: str
    fix: str
    applies: Callable[[ScaleTrigger], object]
    since: int = 0
    until: float = math.inf
    field: str = ""
    """The field that a run cannot read either, if there is one."""


def _is_amqp(metadata: Metadata) -> bool:
    """Return whether the trigger itself shows that protocol. A host in a Secret or a variable may be HTTP."""
    protocol = metadata.get("protocol") or "auto"
    return protocol == "amqp" or (protocol == "auto" and metadata.get("host", "").startswith(("amqp://", "amqps://")))


def _is_given(metadata: Metadata, key: str) -> bool:
    return bool(metadata.get(key) or metadata.get(f"{key}FromEnv"))


def _has_amount(metadata: Metadata, key: str) -> bool:
    return metadata.get(key, "") not in {"", "0"}


def _has_target(metadata: Metadata) -> bool:
    return _has_amount(metadata, "value") or _has_amount(metadata, "queueLength")


def _has_resource_target(trigger: ScaleTrigger) -> bool:
    value = trigger.metadata.get("value", "")
    if resource_type(trigger) == UTILIZATION:
        return value.isdecimal() and int(value) > 0
    try:
        parse_quantity(value)
    except QuantityError:
        return False
    return True


def _rabbit(fault: str, fix: str, applies: Callable[[Metadata], object], key: str = "") -> Refusal:
    return Refusal(("rabbitmq",), fault, fix, lambda t: applies(t.metadata), field=f"metadata.{key}" if key else "")


def _two_types(scalers: tuple[str, ...], until: float = math.inf) -> Refusal:
    fault, fix = "both metadata.type and metricType", "remove metadata.type"
    return Refusal(scalers, fault, fix, lambda t: t.metadata.get("type") and t.metric_type, until=until)


def _removed(scalers: tuple[str, ...], key: str, since: int, fix: str) -> Refusal:
    return Refusal(scalers, f"metadata.{key}, which KEDA 2.{since} removed", fix, lambda t: t.metadata.get(key), since)


def _needs_http(key: str, is_set: Callable[[Metadata, str], bool]) -> Refusal:
    fix = f"remove {key}, or use the protocol http"
    return _rabbit(f"{key} over AMQP", fix, lambda m: is_set(m, key) and _is_amqp(m))


def _needs_topic(scalers: tuple[str, ...], key: str, since: int = 0) -> Refusal:
    def applies(trigger: ScaleTrigger) -> bool:
        return is_on(trigger.metadata, key) and not _is_given(trigger.metadata, "topic")

    return Refusal(scalers, f"{key} without a topic", f"name the topic, or remove {key}", applies, since)


def _exclusive(scalers: tuple[str, ...], key: str, other: str, since: int = 0) -> Refusal:
    fault, fix = f"both {key} and {other}", "remove one of the two"
    return Refusal(scalers, fault, fix, lambda t: is_on(t.metadata, key) and is_on(t.metadata, other), since)


_MODES: Final = (QUEUE_LENGTH, *RABBIT_RATES)
_REFUSALS: Final = (
    _rabbit(
        "queueLength beside mode or value",
        "replace queueLength by mode and value",
        lambda m: _has_amount(m, "queueLength") and (m.get("mode") or _has_amount(m, "value")),
    ),
    _rabbit(
        "value without mode", "add a mode, such as QueueLength", lambda m: _has_amount(m, "value") and not m.get("mode")
    ),
    _rabbit(
        "a protocol other than auto, amqp or http",
        "write amqp or http, which also cover TLS",
        lambda m: m.get("protocol", "").isalpha() and m["protocol"] not in {"auto", "amqp", "http"},
    ),
    _rabbit("an unknown mode", f"use {' or '.join(_MODES)}", lambda m: m.get("mode", "") not in {"", *_MODES}, "mode"),
    _rabbit("mode without value", "add a value above 0", lambda m: m.get("mode") and not _has_target(m), "value"),
    _rabbit("a rate over AMQP", "set protocol: http", lambda m: m.get("mode") in RABBIT_RATES and _is_amqp(m), "mode"),
    _rabbit(
        "a mode that came with KEDA 2.18", "run KEDA 2.18 or newer", lambda m: m.get("mode") in LATER_RABBIT_MODES
    )._replace(until=18),
    _needs_http("excludeUnacknowledged", is_on),
    _needs_http("useRegex", is_on),
    _needs_http("timeout", _has_amount)._replace(until=16),
    # Later releases end their validation early for a trigger without a mode.
    _needs_http("timeout", lambda m, key: _has_amount(m, key) and bool(m.get("mode"))),
    _needs_topic(KAFKA, "limitToPartitionsWithLag"),
    _needs_topic(("kafka",), "ensureEvenDistributionOfPartitions", 18),
    _exclusive(KAFKA, "limitToPartitionsWithLag", "allowIdleConsumers"),
    _exclusive(("kafka",), "limitToPartitionsWithLag", "ensureEvenDistributionOfPartitions", 18),
    _removed(RESOURCES, "type", 18, "replace metadata.type by metricType"),
    _two_types(RESOURCES, until=16),
    _two_types(("datadog",)),
    Refusal(
        RESOURCES,
        "no valid metricType",
        "set metricType to Utilization or AverageValue",
        lambda t: resource_type(t) not in {UTILIZATION, AVERAGE_VALUE},
        field="metricType",
    ),
    Refusal(
        RESOURCES,
        "no valid value",
        "write a percentage such as 60 for Utilization, or a quantity such as 500m for AverageValue",
        lambda t: not _has_resource_target(t),
        field="metadata.value",
    ),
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


def cannot_connect(trigger: ScaleTrigger) -> Refusal | None:
    """Return the refusal of a trigger that lacks its address or the like.

    Triggers that are written for a simulation often omit those, so this counts only for what a change adds or removes.
    """
    setting = missing_setting(trigger)
    if setting is None:
        return None
    fix = f"give the trigger its {setting.name}"
    if setting.from_authentication:
        fix += ", directly or through an authenticationRef"
    return Refusal((trigger.type,), f"no {setting.name}", fix, missing_setting)


def _lacks_target(trigger: ScaleTrigger) -> bool:
    try:
        return float(trigger.metadata.get(target_key(trigger.type, trigger.metadata) or "", "")) <= 0
    except ValueError:
        return False


NO_TARGET: Final = Refusal(
    ("prometheus", "aws-sqs-queue", "redis", "redis-cluster", "redis-sentinel", *KAFKA),
    "a threshold of 0 or less",
    "write a target above 0",
    _lacks_target,
)
"""The API server refuses an HPA with such a target. A ScaledJob has no HPA, and a formula brings its own target."""


def check_readable(triggers: Sequence[ScaleTrigger]) -> None:
    """Raise FieldError for a trigger that KEDA refuses, if a run cannot read it either."""
    for index, trigger in enumerate(triggers):
        for rule in _REFUSALS:
            if rule.field and trigger.type in rule.scalers and rule.applies(trigger):
                raise FieldError(f"spec.triggers[{index}].{rule.field}", f"the trigger has {rule.fault}; {rule.fix}")


def refusal_of(trigger: ScaleTrigger, releases: Collection[int]) -> Refusal | None:
    """Return a rule by which all of these releases refuse a trigger. Without any, every release must refuse it."""
    for rule in _REFUSALS:
        is_in_force = all(rule.since <= release < rule.until for release in releases or (0, NEWEST_RELEASE))
        if trigger.type in rule.scalers and is_in_force and rule.applies(trigger):
            return rule
    return None
