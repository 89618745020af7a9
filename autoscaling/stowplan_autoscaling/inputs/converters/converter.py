"""What the converter of a workload kind provides."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from enum import Enum
from typing import Any, ClassVar, Final, NamedTuple

from stowplan_autoscaling.inputs.shapes import Shape

Object = Mapping[str, Any]

NEEDS: Final = "rolloutNeeds"
"""This key of a stored workload's status has the result of `Converter.needs`."""
TWIN_SUFFIX: Final = "-deployment"
"""A Deployment gets this if a converted workload takes its name, as happens to the target of a workloadRef."""


class Effect(Enum):
    """An Effect says what a run makes of a field."""

    PODS = "simulated: it decides which pods run"
    ROLLOUT = "simulated: it decides how a rollout goes"
    AS_RECORDED = "simulated as the cluster has it, or named by `left_out`, or only a matter of time; a change is a gap"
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

    def paused_beside(self, workload: Object) -> str:
        """Return the revision that has all replicas while a paused rollout runs another beside it, or else ""."""
        return ""

    def needs(self, workload: Object) -> Object | None:
        """Return what a snapshot must know of the fields that it withholds, without their text."""
        return None

    def left_out(self, workload: Object) -> list[str]:
        """Return what the workload's rollouts need room for and the Deployment's do not, as noun phrases."""
        return []
