"""This module implements scalingModifiers: a formula's composite metric replaces those of all external triggers.

It follows pkg/scaling/modifiers/formula.go and getScaledObjectState in pkg/scaling/scale_handler.go of KEDA 2.21.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.demand.hpa.objects import AVERAGE_VALUE, VALUE
from stowplan_autoscaling.inputs.errors import FieldError, shown

from .fallback import Measured
from .formula import Formula, parse_formula
from .objects import ScaledObject, ScalingModifiers
from .triggers import ExternalTrigger, Trigger

COMPOSITE: Final = "composite-metric"

_FIELD: Final = "spec.advanced.scalingModifiers"


def check_modifiers(modifiers: ScalingModifiers, triggers: Sequence[Trigger]) -> None:
    """Raise FieldError for modifiers that KEDA would refuse, and for a formula that is not simulated."""
    if not modifiers.formula:
        raise FieldError(f"{_FIELD}.formula", "is required")
    if not _number(modifiers.target) > 0:
        raise FieldError(f"{_FIELD}.target", f"{shown(modifiers.target)}: must be a number greater than 0")
    if math.isnan(_number(modifiers.activation_target or "0")):
        raise FieldError(f"{_FIELD}.activationTarget", f"{shown(modifiers.activation_target)}: must be a number")
    if modifiers.metric_type not in {"", AVERAGE_VALUE, VALUE}:
        raise FieldError(f"{_FIELD}.metricType", f"{shown(modifiers.metric_type)}: must be AverageValue or Value")
    _formula(modifiers, triggers)


def composite_of(modifiers: ScalingModifiers) -> ExternalTrigger:
    """Returns the composite metric as the HPA sees it."""
    return ExternalTrigger(
        index=0,
        type="",
        name="",
        metric=COMPOSITE,
        target=float(modifiers.target),
        activation=float(modifiers.activation_target or 0),
        metric_type=modifiers.metric_type or AVERAGE_VALUE,
    )


def composed(scaled_object: ScaledObject, triggers: Sequence[Trigger], measured: Mapping[str, Measured]) -> Measured:
    """Returns the composite metric, given what the triggers measured by metric."""
    modifiers, fallback = scaled_object.modifiers, scaled_object.spec.fallback
    assert modifiers is not None
    if error := next((each.error for each in measured.values() if each.error), ""):
        return Measured(error=error)
    value = next((each.value for each in measured.values() if each.fallback), None)
    is_fallback = value is not None
    if value is None:
        amounts = {each.name: measured[each.metric].value for each in triggers if isinstance(each, ExternalTrigger)}
        try:
            result = _formula(modifiers, triggers)({k: None if v is None else v / 1000 for k, v in amounts.items()})
            result = float(fallback.replicas * float(modifiers.target) if result is None and fallback else result)
        except TypeError:
            return Measured(error="error trying to run custom formula")
        except (ValueError, OverflowError):
            result = 0.0
        # A result that is negative, infinite or NaN asks for no replica.
        value = int(result * 1000) if 0 < result * 1000 < 2**63 else 0
    return Measured(value=value, fallback=is_fallback, active=value / 1000 > float(modifiers.activation_target or 0))


def _formula(modifiers: ScalingModifiers, triggers: Sequence[Trigger]) -> Formula:
    names = tuple(each.name for each in triggers if isinstance(each, ExternalTrigger) and each.name)
    return parse_formula(modifiers.formula, names)


def _number(text: str) -> float:
    """Parse a number, and return NaN if the text is not a finite number."""
    try:
        return float(text) if abs(float(text)) < 2**53 else math.nan
    except ValueError:
        return math.nan
