"""The converters of the workload kinds for which a run has no controller."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.inputs.ecosystem.workload_kinds import ARGO_ROLLOUT

from .argo_rollouts import ArgoRollouts
from .converter import Converter, Object, TemplateRef

CONVERTERS: Final[dict[str, Converter]] = {ARGO_ROLLOUT.name: ArgoRollouts()}


def template_ref(value: Object) -> TemplateRef | None:
    """Return the object that holds the pod template of a workload without its own. Raises FieldError."""
    converter = CONVERTERS.get(value["kind"])
    return converter.template_ref(value) if converter else None
