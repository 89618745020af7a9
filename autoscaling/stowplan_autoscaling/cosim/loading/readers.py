"""Ask the type that a kind is decoded into whether it has a field. No run can have used a field that it lacks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final, get_args, get_origin

import msgspec

from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscalerSpec
from stowplan_autoscaling.demand.keda.jobs import ScaledJobSpec
from stowplan_autoscaling.demand.keda.objects import ScaledObjectSpec
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.decode import KINDS
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.spec.karpenter import BufferSpec, ClassSpec, OverlaySpec, PoolSpec

from .schema.kinds import ObjectKind
from .typed import TYPES

_SPEC_TYPES: Final[Mapping[tuple[str, str], type[Any]]] = {
    ("autoscaling", "HorizontalPodAutoscaler"): HorizontalPodAutoscalerSpec,
    ("autoscaling.x-k8s.io", "CapacityBuffer"): BufferSpec,
    ("karpenter.sh", "NodeOverlay"): OverlaySpec,
    ("karpenter.sh", "NodePool"): PoolSpec,
    ("keda.sh", "ScaledJob"): ScaledJobSpec,
    ("keda.sh", "ScaledObject"): ScaledObjectSpec,
    **{(kind.group, kind.name): ClassSpec for kind, _ in node_classes()},
}
"""The readers of these kinds decode the spec alone."""


def is_kept(row: ObjectKind, keys: Sequence[str]) -> bool:
    """Return whether the reader of a kind keeps the field at a path. A mapping with free keys keeps all of them."""
    if keys[:2] == ("spec", "jobTargetRef"):
        return _has_field(TYPES["Job"], ("spec", *keys[2:]))
    if row.key in _SPEC_TYPES:
        return keys[0] != "spec" or _has_field(_SPEC_TYPES[row.key], keys[1:])
    if row.kind == "PodTemplate":
        return keys[0] != "template" or _has_field(TYPES["Pod"], keys[1:])
    if row.kind in CONVERTERS:
        # Its converter declares what it makes of the fields outside the template.
        return keys[:2] != ("spec", "template") or _has_field(TYPES["Deployment"], keys)
    if row.kind in TYPES:
        return _has_field(TYPES[row.kind], keys)
    # Stowplan's own kinds refuse a field that they lack, and the rules of the others name each field.
    return row.kind not in KINDS or _has_field(KINDS[row.kind].type, keys)


def _has_field(reader: Any, keys: Sequence[str]) -> bool:
    for key in keys:
        members = _members_of(reader)
        if members is None:
            return True
        if key not in members:
            return False
        reader = members[key]
    return True


@cache
def _members_of(reader: Any) -> Mapping[str, Any] | None:
    """Return the types of the fields, also of a list's items, or None for a value or a mapping with free keys."""
    origin = get_origin(reader)
    if origin is dict:
        return None
    if origin is not None:
        # An optional value, a list, or an annotated type.
        inner = (argument for argument in get_args(reader) if isinstance(argument, type) or get_origin(argument))
        return next((members for members in map(_members_of, inner) if members is not None), None)
    if hasattr(reader, "__struct_fields__"):
        return {field.encode_name: field.type for field in msgspec.structs.fields(reader)}
    if hasattr(reader, "model_fields"):
        return {field.alias or name: field.annotation for name, field in reader.model_fields.items()}
    return None
