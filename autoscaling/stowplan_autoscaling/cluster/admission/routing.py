"""The new pods that deploy/kustomize/namespace-profiles/policy.yaml gives to the profile of their namespace."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.native_gangs import is_left_unrouted
from stowplan_scheduler.objects import Pod

PROFILE_LABEL: Final = "stowplan.io/profile"
OPT_OUT_LABEL: Final = "stowplan.io/route"
CRITICAL_CLASSES: Final = ("system-node-critical", "system-cluster-critical")


def is_routable(pod: ClusterPod) -> bool:
    """Return whether the policy sets the pod's schedulerName. A pod of the snapshot was admitted before the run."""
    return (
        not pod.created
        and not pod.spec.node_name
        and pod.spec.scheduler_name in {"", DEFAULT_SCHEDULER_NAME}
        and not is_exempt(pod)
    )


def is_exempt(pod: Pod) -> bool:
    """Return whether the policy leaves such a pod to kube-scheduler in any namespace."""
    return (
        pod.spec.priority_class_name in CRITICAL_CLASSES
        or pod.metadata.labels.get(OPT_OUT_LABEL) == "false"
        or is_left_unrouted(pod)
        or any(owner.kind == "DaemonSet" for owner in pod.metadata.owner_references)
    )
