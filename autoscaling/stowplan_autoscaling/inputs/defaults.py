"""The values that apply where a manifest leaves a field out, by kind and by path without list items.

They follow pkg/apis/*/defaults.go of Kubernetes, and apis/keda/v1alpha1 and pkg/scaling/executor of KEDA.
A default may be a function, which derives it from the mapping that holds the field.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from stowplan_autoscaling.inputs.ecosystem.workload_kinds import simulated_kind, traits_of

from .leaves import Leaf, Object

HPA_DEFAULTS: Final = {"minReplicas": 1}
KEDA_DEFAULTS: Final = {"minReplicaCount": 0, "maxReplicaCount": 100, "pollingInterval": 30, "cooldownPeriod": 300}
SPEC_DEFAULTS: Final = {"replicas": 1, **HPA_DEFAULTS, **KEDA_DEFAULTS}
"""Each of these counts and periods has the same default in every kind that has it."""
HPA_CPU_TARGET: Final = 80
"""An HPA without metrics aims at this utilization."""

_UNSET: Final = (None, "")
_BY_PERCENT: Final = {"type": "Percent", "value": 100, "periodSeconds": 15}
_BY_PODS: Final = {"type": "Pods", "value": 4, "periodSeconds": 15}
_ON_CPU: Final = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": HPA_CPU_TARGET}}


def _under(prefix: str, defaults: Mapping[str, object]) -> dict[str, object]:
    return {f"{prefix}.{path}": default for path, default in defaults.items()}


def _backoff_limit(job: Object) -> int:
    return 6 if job.get("backoffLimitPerIndex") is None else 2**31 - 1


def _metric_type(trigger: Object) -> str | None:
    return None if trigger.get("type") in ("cpu", "memory") else "AverageValue"


_OF_PODS: Final[Mapping[str, tuple[object, ...]]] = {
    "spec.dnsPolicy": ("ClusterFirst",),
    "spec.hostNetwork": (False,),
    "spec.restartPolicy": ("Always",),
    "spec.schedulerName": ("default-scheduler",),
    "spec.terminationGracePeriodSeconds": (30,),
    ".imagePullPolicy": ("IfNotPresent", "Always"),
    ".terminationMessagePath": ("/dev/termination-log",),
    ".terminationMessagePolicy": ("File",),
    ".ports.protocol": ("TCP",),
    ".httpGet.scheme": ("HTTP",),
    "Probe.failureThreshold": (3,),
    "Probe.initialDelaySeconds": (0,),
    "Probe.periodSeconds": (10,),
    "Probe.successThreshold": (1,),
    "Probe.timeoutSeconds": (1,),
    ".defaultMode": (420,),
    ".volumeMode": ("Filesystem",),
}
"""The fields of a pod's spec go by the end of their path. The pull policy depends on the image, so both count."""
_OF_JOBS: Final = {"backoffLimit": _backoff_limit, "completionMode": "NonIndexed", "suspend": False}
_OF_ROLLOUTS: Final = {"spec.minReadySeconds": 0, "spec.revisionHistoryLimit": 10}
_OF_UPDATES: Final = {"type": "RollingUpdate", "rollingUpdate.maxUnavailable": 1}

SERVED_DEFAULTS: Final[Mapping[str, Mapping[str, object]]] = {
    "HorizontalPodAutoscaler": {
        **_under("spec", HPA_DEFAULTS),
        "spec.metrics": [{"type": "Resource", "resource": _ON_CPU}],
        "spec.behavior.scaleUp": {
            "stabilizationWindowSeconds": 0,
            "selectPolicy": "Max",
            "policies": [_BY_PODS, _BY_PERCENT],
        },
        "spec.behavior.scaleDown": {"selectPolicy": "Max", "policies": [_BY_PERCENT]},
    },
    "PersistentVolume": {"spec.persistentVolumeReclaimPolicy": "Retain", "spec.volumeMode": "Filesystem"},
    "PersistentVolumeClaim": {"spec.volumeMode": "Filesystem"},
    "PriorityClass": {"preemptionPolicy": "PreemptLowerPriority"},
    "Service": {
        "spec.allocateLoadBalancerNodePorts": True,
        "spec.externalTrafficPolicy": "Cluster",
        "spec.internalTrafficPolicy": "Cluster",
        "spec.ports.protocol": "TCP",
        "spec.ports.targetPort": lambda port: port.get("port"),
        "spec.sessionAffinity": "None",
        "spec.type": "ClusterIP",
    },
    "StorageClass": {"reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"},
}
"""This part of the table is for the built-in kinds without pods. The API server writes it into their objects."""
_BY_KIND: Final[Mapping[str, Mapping[str, object]]] = {
    **SERVED_DEFAULTS,
    "CronJob": {
        **_under("spec.jobTemplate.spec", _OF_JOBS),
        "spec.concurrencyPolicy": "Allow",
        "spec.failedJobsHistoryLimit": 1,
        "spec.successfulJobsHistoryLimit": 3,
        "spec.suspend": False,
    },
    "DaemonSet": _OF_ROLLOUTS | _under("spec.updateStrategy", _OF_UPDATES | {"rollingUpdate.maxSurge": 0}),
    "Deployment": {
        **_OF_ROLLOUTS,
        "spec.progressDeadlineSeconds": 600,
        "spec.strategy.type": "RollingUpdate",
        "spec.strategy.rollingUpdate.maxSurge": "25%",
        "spec.strategy.rollingUpdate.maxUnavailable": "25%",
    },
    "Job": _under("spec", _OF_JOBS),
    "ReplicaSet": {"spec.minReadySeconds": 0},
    "ReplicationController": {"spec.minReadySeconds": 0},
    # KEDA deletes the Jobs after any edit of the spec, so only what the CRD fills in counts as a default.
    "ScaledJob": {
        "spec.jobTargetRef.template.spec.containers.ports.protocol": "TCP",
        "spec.jobTargetRef.template.spec.initContainers.ports.protocol": "TCP",
    },
    "ScaledObject": {
        **_under("spec", KEDA_DEFAULTS),
        "spec.advanced.restoreToOriginalReplicaCount": False,
        "spec.fallback.behavior": "static",
        "spec.initialCooldownPeriod": 0,
        "spec.scaleTargetRef.apiVersion": "apps/v1",
        "spec.scaleTargetRef.kind": "Deployment",
        "spec.triggers.metricType": _metric_type,
        "spec.triggers.useCachedMetrics": False,
    },
    "StatefulSet": {
        **_OF_ROLLOUTS,
        **_under("spec.updateStrategy", _OF_UPDATES | {"rollingUpdate.partition": 0}),
        **_under("spec.persistentVolumeClaimRetentionPolicy", {"whenDeleted": "Retain", "whenScaled": "Retain"}),
        "spec.podManagementPolicy": "OrderedReady",
        "spec.volumeClaimTemplates.spec.volumeMode": "Filesystem",
    },
}
"""spec.replicas is not listed: a manifest without it keeps the replicas that the workload has."""


def states_default(kind: str, leaf: Leaf) -> bool:
    """Return whether one version leaves a field out, and the other gives it the value that applies anyway."""
    if leaf.old not in _UNSET and leaf.new not in _UNSET:
        return False
    given = leaf.new if leaf.old in _UNSET else leaf.old
    default = _BY_KIND.get(simulated_kind(kind), {}).get(leaf.path)
    if callable(default):
        without_field = [holder for holder in leaf.holders if holder.get(leaf.keys[-1]) in _UNSET]
        return any(given == default(holder) for holder in without_field or leaf.holders)
    if default is not None:
        return bool(given == default)
    pod_spec = (*traits_of(kind).template_path, "spec")
    is_of_pod = kind in ("Pod", "PodTemplate") or leaf.keys[: len(pod_spec)] == pod_spec
    if kind == "ScaledJob" or not is_of_pod:
        return False
    return any(leaf.path.endswith(end) and given in values for end, values in _OF_PODS.items())
