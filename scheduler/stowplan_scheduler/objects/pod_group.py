"""The PodGroup of kubernetes-sigs/scheduler-plugins (scheduling.x-k8s.io/v1alpha1)."""

from __future__ import annotations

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
