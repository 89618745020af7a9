"""The immutable fields and the removed API versions of the simulated kinds.

Follows the Validate…Update functions in pkg/apis of Kubernetes v1.37.2. `loading.applying` refuses a changed selector.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple


class ApiRules(NamedTuple):
    """What `kubectl apply` refuses of a kind. A path covers the fields below it."""

    immutable: tuple[str, ...] = ()
    removed_versions: tuple[str, ...] = ()


_OLD_APPS: Final = ("extensions/v1beta1", "apps/v1beta1", "apps/v1beta2")

API_RULES: Final[Mapping[str, ApiRules]] = {
    "CronJob": ApiRules(removed_versions=("batch/v1beta1",)),
    "DaemonSet": ApiRules(removed_versions=_OLD_APPS),
    "Deployment": ApiRules(removed_versions=_OLD_APPS),
    "HorizontalPodAutoscaler": ApiRules(removed_versions=("autoscaling/v2beta1", "autoscaling/v2beta2")),
    "Job": ApiRules(("spec.completionMode", "spec.podFailurePolicy", "spec.selector", "spec.template")),
    "PersistentVolumeClaim": ApiRules(
        ("spec.accessModes", "spec.selector", "spec.storageClassName", "spec.volumeMode", "spec.volumeName")
    ),
    "PodDisruptionBudget": ApiRules(removed_versions=("policy/v1beta1",)),
    "PriorityClass": ApiRules(("value", "preemptionPolicy"), ("scheduling.k8s.io/v1beta1",)),
    "ReplicaSet": ApiRules(removed_versions=_OLD_APPS),
    "ResourceQuota": ApiRules(("spec.scopes",)),
    "RuntimeClass": ApiRules(removed_versions=("node.k8s.io/v1beta1",)),
    "Service": ApiRules(("spec.clusterIP",)),
    "StatefulSet": ApiRules(("spec.podManagementPolicy", "spec.serviceName", "spec.volumeClaimTemplates"), _OLD_APPS),
    "StorageClass": ApiRules(
        ("parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"), ("storage.k8s.io/v1beta1",)
    ),
}


def immutable_field(kind: str, path: str) -> str:
    """Return the immutable field that a path is, or is inside of, or an empty text."""
    fields = API_RULES.get(kind, ApiRules()).immutable
    return next((field for field in fields if f"{path}.".startswith(f"{field}.")), "")
