"""What the converter of a workload kind provides."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from enum import Enum
from typing import Any, ClassVar, Final, NamedTuple

from stowplan_autoscaling.inputs.shapes import Shape

Object = Mapping[str, Any]

TWIN_SUFFIX: Final = "-deployment"
"""A Deployment gets this if a converted workload takes its name, as happens to the target of a workloadRef."""


class Effect(Enum):
    """An Effect says what a run makes of a field."""

    PODS = "simulated: it decides which pods run"
    ROLLOUT = "simulated: it decides how a rollout goes"
    AS_RECORDED = "a change of it is not simulated"
    NONE = "it affects neither where nor how many pods run"


class TemplateRef(NamedTuple):
    """The object that holds a workload's pod template. With `is_scaled_down`, the workload takes it to no replicas."""

    kind: str
    name: str
    is_scaled_down: bool


class Converter(ABC):
    """A Converter turns a workload that owns ReplicaSets into the Deployment that it runs as.

    The methods that read an object raise FieldError.
    """

    effects: ClassVar[Mapping[str, Effect]] = {}
    """This has the fields of spec that differ from a Deployment's, by their path without list indexes."""
    kept: ClassVar[Shape] = {}
    """Snapshots store these fields of spec, besides those of a Deployment."""
    kept_status: ClassVar[Shape] = {}

    @abstractmethod
    def deployment_of(self, workload: Object, referenced: Object | None) -> dict[str, Any]:
        """Return the Deployment. `referenced` is the object that `template_ref` names, if there is one."""

    @abstractmethod
    def check(self, workload: Object) -> None:
        """Refuse what the API server would."""

    def template_ref(self, workload: Object) -> TemplateRef | None:
        """Return where the workload takes its pod template from, or None if it has its own."""
        return None
