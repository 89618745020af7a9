"""Which workloads of a snapshot are autoscaled, and the recorded custom and external metrics that drive them."""

from __future__ import annotations

from collections.abc import Sequence

from .snapshot import Key, Object, dig, key_of


def scaled_workloads(objects: Sequence[Object]) -> set[Key]:
    """The targets of HPAs and ScaledObjects."""
    return {_target(each) for each in objects if each["kind"] in {"HorizontalPodAutoscaler", "ScaledObject"}}


def _target(scaler: Object) -> Key:
    reference = dig(scaler, "spec", "scaleTargetRef")
    return Key.of(dig(reference, "kind") or "Deployment", key_of(scaler).namespace, dig(reference, "name") or "")
