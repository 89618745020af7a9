"""ScaledJob (keda.sh/v1alpha1): how many Jobs a poll creates.

Follows apis/keda/v1alpha1/scaledjob_types.go, pkg/scaling/scaledjob/metrics.go and pkg/scaling/executor/scale_jobs.go
of KEDA 2.21.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

import msgspec

from stowplan_autoscaling.inputs.checks import check_count
from stowplan_autoscaling.inputs.collect import MAX_PODS
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_scheduler.objects import ApiStruct, ObjectMeta

from .fallback import TriggerReading
from .objects import DEFAULT_MAX_REPLICAS, DEFAULT_POLLING_INTERVAL, PAUSE, ScaleTrigger, is_set
from .refusals import check_readable
from .triggers import ExternalTrigger, read_triggers

JOB_LABEL: Final = "scaledjob.keda.sh/name"
_HISTORY: Final = 100


class ScalingStrategy(ApiStruct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """spec.scalingStrategy."""

    strategy: str = ""
    custom_scaling_queue_length_deduction: int = 0
    custom_scaling_running_job_percentage: str = ""
    pending_pod_conditions: tuple[str, ...] = ()
    multiple_scalers_calculation: str = ""


class ScaledJobSpec(ApiStruct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """spec; the polling interval is in seconds."""

    job_target_ref: dict[str, Any]
    triggers: tuple[ScaleTrigger, ...] = ()
    polling_interval: int = DEFAULT_POLLING_INTERVAL
    successful_jobs_history_limit: int = _HISTORY
    failed_jobs_history_limit: int = _HISTORY
    min_replica_count: int = 0
    max_replica_count: int | None = None
    scaling_strategy: ScalingStrategy = ScalingStrategy()
    rollout: dict[str, Any] = {}
    rollout_strategy: str = ""
    env_source_container_name: str = ""


class ScaledJob(ApiStruct, frozen=True, kw_only=True):
    """A ScaledJob."""

    metadata: ObjectMeta = ObjectMeta()
    spec: ScaledJobSpec

    @property
    def is_paused(self) -> bool:
        """Whether an annotation stops the scale loop."""
        return is_set(self.metadata, PAUSE)

    @property
    def least(self) -> int:
        """Jobs that run whatever the triggers say."""
        most = self.spec.max_replica_count
        return self.spec.min_replica_count if most is None else min(self.spec.min_replica_count, most)

    @property
    def most(self) -> int:
        """Jobs that the triggers may ask for on top of those."""
        least, most = self.spec.min_replica_count, self.spec.max_replica_count
        if most is None:
            return DEFAULT_MAX_REPLICAS
        return most if least > most else most - least

    def triggers(self) -> list[ExternalTrigger]:
        """Those that count: KEDA passes over cpu and memory. Raises FieldError."""
        return [each for each in read_triggers(self.spec.triggers) if isinstance(each, ExternalTrigger)]


def decode_scaled_job(manifest: Mapping[str, Any]) -> ScaledJob:
    """A ScaledJob from its manifest, checked but for its Job. Raises FieldError."""
    value = without_nulls(dict(manifest))
    try:
        scaled = msgspec.convert(value, ScaledJob)
    except msgspec.ValidationError as error:
        raise explain(error, value) from None
    spec, strategy = scaled.spec, scaled.spec.scaling_strategy
    check_readable(spec.triggers)
    if not scaled.triggers():
        raise FieldError("spec.triggers", "must have a trigger that is neither cpu nor memory")
    if spec.polling_interval < 1:
        raise FieldError("spec.pollingInterval", f"{spec.polling_interval}: must be at least 1")
    check_count("spec.minReplicaCount", spec.min_replica_count, MAX_PODS)
    check_count("spec.maxReplicaCount", spec.max_replica_count, MAX_PODS)
    check_count("spec.successfulJobsHistoryLimit", spec.successful_jobs_history_limit, 2**31)
    check_count("spec.failedJobsHistoryLimit", spec.failed_jobs_history_limit, 2**31)
    for name, text, allowed in (
        ("strategy", strategy.strategy, ("default", "custom", "accurate", "eager")),
        ("multipleScalersCalculation", strategy.multiple_scalers_calculation, ("max", "min", "avg", "sum")),
    ):
        if text and text not in allowed:
            raise FieldError(f"spec.scalingStrategy.{name}", f"{shown(text)}: must be one of {', '.join(allowed)}")
    return scaled


def jobs_to_create(
    scaled: ScaledJob, readings: Sequence[tuple[ExternalTrigger, TriggerReading]], *, running: int, pending: int
) -> int:
    """`running`: its Jobs that have not finished; `pending`: those of them whose pod does not run yet."""
    if running < scaled.least:
        return scaled.least - running
    asked = _asked(scaled, readings)
    if asked is None and not scaled.least:
        return 0
    length, wanted = (math.ceil(each) for each in asked or (0, 0))
    most, strategy, running = scaled.most, scaled.spec.scaling_strategy, running - scaled.least
    wanted = min(wanted, most)
    share = _number(strategy.custom_scaling_running_job_percentage)
    if strategy.strategy == "eager":
        allowed, length = min(most - running - pending, wanted), most
    elif strategy.strategy == "accurate":
        allowed = most - running if wanted + running - pending > most else wanted - pending
    elif strategy.strategy == "custom" and share is not None:
        allowed = min(wanted - strategy.custom_scaling_queue_length_deduction - int(running * share), most)
    else:
        allowed = wanted - running
    return max(min(length, allowed), 0)


def _asked(scaled: ScaledJob, readings: Sequence[tuple[ExternalTrigger, TriggerReading]]) -> tuple[float, float] | None:
    """The queue length and the Jobs that it is worth, of all triggers together; None if none is active."""
    found: list[tuple[float, float]] = []
    for trigger, reading in readings:
        # As upstream: each trigger after the first active one counts as active, too.
        if not reading.error and (found or reading.is_active(trigger)):
            found.append((reading.value, min(reading.value / trigger.target, scaled.most)))
    if not found:
        return None
    how = scaled.spec.scaling_strategy.multiple_scalers_calculation
    if how in {"avg", "sum"}:
        count = len(found) if how == "avg" else 1
        return sum(each[0] for each in found) / count, sum(each[1] for each in found) / count
    if how != "min":
        return max(found, key=lambda each: each[0])
    least = found[0]
    for each in found[1:]:
        if not least[0] or each[0] < least[0]:
            least = each
    return least


def _number(text: str) -> float | None:
    try:
        return float(text) if math.isfinite(float(text)) else None
    except ValueError:
        return None
