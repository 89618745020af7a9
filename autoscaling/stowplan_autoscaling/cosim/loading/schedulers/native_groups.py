"""Read what manifests say about Kubernetes' own PodGroups. `stowplan_scheduler.native_gangs` does it for a worker."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from stowplan_autoscaling.cosim.loading.owners import at, job_spec_in
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import is_basic_group
from stowplan_scheduler.gangs import LABEL


def native_group_of(template: Mapping[str, Any]) -> str:
    """Return the name of the PodGroup of scheduling.k8s.io that a pod or template names, or an empty string."""
    return str(at(template, "spec", "schedulingGroup").get("podGroupName") or "")


def is_left_unrouted(template: Mapping[str, Any]) -> bool:
    """Return whether the routing policy leaves such a pod alone for its schedulingGroup."""
    return bool(native_group_of(template)) and not at(template, "metadata", "labels").get(LABEL)


def asks_for_native_gang(workload: Mapping[str, Any]) -> bool:
    """Return whether the Job controller would make a gang of a workload's Jobs, by their spec.scheduling."""
    scheduling = at(job_spec_in(workload), "scheduling")
    return bool(scheduling) and not is_basic_group({"spec": scheduling})
