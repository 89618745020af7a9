"""The PodGroup of kubernetes-sigs/scheduler-plugins (scheduling.x-k8s.io/v1alpha1), and Kubernetes' own."""

from __future__ import annotations

from typing import Any

from .meta import ApiStruct, ObjectMeta
from .pod import ResourceMap


class PodGroupSpec(ApiStruct, frozen=True, kw_only=True):
    """How many pods must have a node before any of them is bound."""

    min_member: int = 0
    min_resources: ResourceMap | None = None
    schedule_timeout_seconds: int | None = None


class PodGroup(ApiStruct, frozen=True, kw_only=True):
    """A gang. Its members are the pods of its namespace that name it in the label scheduling.x-k8s.io/pod-group."""

    metadata: ObjectMeta = ObjectMeta()
    spec: PodGroupSpec = PodGroupSpec()


class NativePolicy(ApiStruct, frozen=True, kw_only=True):
    """spec.schedulingPolicy of a native PodGroup."""

    gang: dict[str, Any] | None = None


class NativePodGroupSpec(ApiStruct, frozen=True, kw_only=True):
    """The fields that ask for more than scheduling pod by pod."""

    scheduling_policy: NativePolicy = NativePolicy()
    scheduling_constraints: dict[str, Any] | None = None


class NativePodGroup(ApiStruct, frozen=True, kw_only=True):
    """A PodGroup of scheduling.k8s.io. Its members name it in spec.schedulingGroup."""

    metadata: ObjectMeta = ObjectMeta()
    spec: NativePodGroupSpec = NativePodGroupSpec()

    @property
    def is_gang(self) -> bool:
        """Whether it has a gang policy or constraints."""
        constraints = self.spec.scheduling_constraints or {}
        return self.spec.scheduling_policy.gang is not None or any(constraints.values())
