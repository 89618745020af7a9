"""Give a Cluster Autoscaler whose flags are hidden the timers that its history showed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from stowplan_autoscaling.inputs.spec.recording import Timing
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec

TIMER_FLAGS: Final[Mapping[Timing, str]] = {
    "UnneededTime": "scale-down-unneeded-time",
    "DelayAfterAdd": "scale-down-delay-after-add",
}


def with_timers(own: ClusterAutoscalerSpec, measured: Mapping[Timing, int]) -> ClusterAutoscalerSpec:
    """Return the settings with measured nanoseconds in the place of their defaults.

    Those fields stay unset, so that a flag overrides them, and no list of changes shows them.
    """
    fields = {flag.replace("-", "_"): measured[timing] for timing, flag in TIMER_FLAGS.items() if timing in measured}
    stated = {name: getattr(own, name) for name in own.model_fields_set}
    return own.model_construct(set(stated), **(dict(own) | fields | stated))
