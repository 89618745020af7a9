"""The reasons of Events and statuses that matter, as the controllers' sources spell them."""

from __future__ import annotations

from enum import IntEnum
from typing import Final


class Weight(IntEnum):
    """How much a message adds to the state that a finding already gives."""

    REPEATS_STATE = 0
    SIDE_EFFECT = 1
    EXPLAINS = 2
    ROOT_CAUSE = 3


KILLING: Final = "Killing"
"""The kubelet restarts a container, and names the probe or hook that failed. It also stops deleted pods so."""
FAILED_KILL_POD: Final = "FailedKillPod"
FAILED_CREATE: Final = "FailedCreate"
SCALE_UP_FAILED: Final = "ScaleUpFailed"
FAILED_SCALE_UP: Final = "FailedScaleUp"
UNHEALTHY: Final = "Unhealthy"
FAILED_SCHEDULING: Final = "FailedScheduling"
NOT_TRIGGER_SCALE_UP: Final = "NotTriggerScaleUp"

OF_SCALE_DOWN: Final = frozenset(
    {
        # Karpenter
        "DisruptionBlocked",
        "Unconsolidatable",
        "FailedDraining",
        # The Cluster Autoscaler
        "ScaleDownFailed",
    }
)

OF_PENDING_PODS: Final = frozenset(
    {
        # kube-scheduler, whose FailedScheduling Karpenter also writes
        FAILED_SCHEDULING,
        "Unschedulable",
        "SchedulerError",
        "SchedulingGated",
        "BindingConditionsPending",
        # The Cluster Autoscaler
        NOT_TRIGGER_SCALE_UP,
        "TriggeredScaleUp",
        FAILED_SCALE_UP,
        # Karpenter
        "Nominated",
    }
)
"""These are out of date once the pod has a node."""

OF_STARTING_PODS: Final = frozenset(
    {"FailedAttachVolume", "FailedMount", "FailedMapVolume", "FailedCreatePodSandBox", "NetworkNotReady"}
)
"""These are out of date once the pod runs."""

SCALE_DOWN: Final = "ScaleDown"
TAINT_EVICTION: Final = "TaintManagerEviction"
OF_EVICTIONS: Final = frozenset({"Evicted", "EvictedByVPA", "Preempted", "Preempting", SCALE_DOWN, TAINT_EVICTION})
"""The kubelet, a node autoscaler, a taint, the VPA's updater or the scheduler has ended a pod."""

OF_RUNTIME: Final = frozenset({"StartError", "ContainerCannotRun"})
"""The container never ran, so the message of its terminated state is the runtime's, and not its own output."""

NORMAL_BUT_TELLING: Final = frozenset(
    {
        *OF_EVICTIONS,
        *OF_PENDING_PODS,
        *OF_SCALE_DOWN,
        KILLING,
        # The kubelet's BackOff is Normal for an image, and a Warning for a crash.
        "BackOff",
        # The controller of PersistentVolumes
        "FailedBinding",
        "ExternalProvisioning",
        # The controllers of PodDisruptionBudgets and CronJobs
        "NoPods",
        "JobAlreadyActive",
    }
)
"""Events of type Normal are kept only with these reasons."""

ROUTINE: Final = ("Scheduled", "Pulling", "Pulled", "Created", "Started", "SuccessfulCreate", "SuccessfulDelete")
"""Most Events have these reasons. The API server is asked to leave them out."""

WITH_MANY_TEXTS: Final = frozenset({"Failed", UNHEALTHY, SCALE_UP_FAILED})
"""These have several messages at one time: one for each probe or node group, or for each step of an image's pull."""

_WEIGHTS: Final = {
    Weight.REPEATS_STATE: (
        "BackOff",
        "CrashLoopBackOff",
        "NodeNotReady",
        "MinimumReplicasUnavailable",
        "ProgressDeadlineExceeded",
        "TooManyReplicas",
        "KubeletHasDiskPressure",
        "KubeletHasInsufficientMemory",
        "KubeletHasInsufficientPID",
    ),
    Weight.SIDE_EFFECT: (
        "ImagePullBackOff",
        KILLING,
        "DNSConfigForming",
        "FailedToRetrieveImagePullSecret",
        "ProbeWarning",
        "ReadinessGatesNotReady",
        "EvictionThresholdMet",
        "FailedComputeMetricsReplicas",
        "TriggeredScaleUp",
        "Nominated",
    ),
    Weight.ROOT_CAUSE: (
        *OF_RUNTIME,
        *OF_EVICTIONS,
        "ProvisioningFailed",
        NOT_TRIGGER_SCALE_UP,
        FAILED_SCALE_UP,
        "FailedToScaleUpGroup",
        "ScaleUpTimedOut",
        SCALE_UP_FAILED,
        "InsufficientCapacityError",
    ),
}
_WEIGHT_OF: Final = {reason: weight for weight, reasons in _WEIGHTS.items() for reason in reasons}


def weight_of(reason: str) -> Weight:
    """Return the weight of a reason. One that is not known may well explain the fault."""
    return _WEIGHT_OF.get(reason, Weight.EXPLAINS)
