"""Read what manifests say about Kubernetes' own PodGroups. `stowplan_scheduler.native_gangs` does it for a worker."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from stowplan_autoscaling.loading.owners import at
from stowplan_scheduler.gangs import LABEL


def native_group_of(template: Mapping[str, Any]) -> str:
    """Return the name of the PodGroup of scheduling.k8s.io that a pod or template names, or an empty string."""
    return str(at(template, "spec", "schedulingGroup").get("podGroupName") or "")


def is_left_unrouted(template: Mapping[str, Any]) -> bool:
    """Return whether the routing policy leaves such a pod alone for its schedulingGroup."""
    return bool(native_group_of(template)) and not at(template, "metadata", "labels").get(LABEL)
