"""The kinds in a snapshot, in the order in which they are listed."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS


@dataclass(frozen=True, slots=True)
class ListedKind:
    """One list request. `versions` are tried in order. `name` restricts the list to objects of that name."""

    kind: str
    plural: str
    group: str = ""
    versions: tuple[str, ...] = ("v1",)
    name: str = ""

    @property
    def resource(self) -> str:
        """The name that kubectl and RBAC rules use."""
        resource = f"{self.plural}.{self.group}" if self.group else self.plural
        return f"{resource}/{self.name}" if self.name else resource

    def api_version(self, version: str) -> str:
        """The apiVersion of its objects."""
        return f"{self.group}/{version}" if self.group else version

    def path(self, version: str, namespace: str = "") -> str:
        """The path of the list, across all namespaces unless one is given."""
        scope = f"namespaces/{namespace}/" if namespace else ""
        return f"/{'apis' if self.group else 'api'}/{self.api_version(version)}/{scope}{self.plural}"


_STORAGE: Final = "storage.k8s.io"
_DEVICES: Final = ("v1", "v1beta2")
_KARPENTER: Final = ("v1", "v1beta1")
_CLUSTER_API: Final = ("v1beta2", "v1beta1")
_ALPHA: Final = ("v1alpha1",)

KINDS: Final = (
    # The lists are not one atomic read. Objects come before what they refer to, so a pod's node, owner and claim are
    # present even if they were created while the snapshot was being taken.
    ListedKind("Pod", "pods"),
    ListedKind("Node", "nodes"),
    ListedKind("HorizontalPodAutoscaler", "horizontalpodautoscalers", "autoscaling", ("v2",)),
    ListedKind("ScaledObject", "scaledobjects", "keda.sh", _ALPHA),
    ListedKind("ReplicaSet", "replicasets", "apps"),
    ListedKind("Deployment", "deployments", "apps"),
    ListedKind("Rollout", "rollouts", "argoproj.io", _ALPHA),
    ListedKind("StatefulSet", "statefulsets", "apps"),
    ListedKind("DaemonSet", "daemonsets", "apps"),
    ListedKind("ReplicationController", "replicationcontrollers"),
    ListedKind("Job", "jobs", "batch"),
    ListedKind("CronJob", "cronjobs", "batch"),
    ListedKind("ScaledJob", "scaledjobs", "keda.sh", _ALPHA),
    ListedKind("PodDisruptionBudget", "poddisruptionbudgets", "policy"),
    ListedKind("PodGroup", "podgroups", "scheduling.x-k8s.io", _ALPHA),
    ListedKind("Service", "services"),
    ListedKind("ResourceQuota", "resourcequotas"),
    ListedKind("LimitRange", "limitranges"),
    ListedKind("PersistentVolumeClaim", "persistentvolumeclaims"),
    ListedKind("VolumeAttachment", "volumeattachments", _STORAGE),
    ListedKind("PersistentVolume", "persistentvolumes"),
    ListedKind("CSIStorageCapacity", "csistoragecapacities", _STORAGE),
    ListedKind("StorageClass", "storageclasses", _STORAGE),
    ListedKind("CSINode", "csinodes", _STORAGE),
    ListedKind("CSIDriver", "csidrivers", _STORAGE),
    ListedKind("ResourceClaim", "resourceclaims", "resource.k8s.io", _DEVICES),
    ListedKind("ResourceClaimTemplate", "resourceclaimtemplates", "resource.k8s.io", _DEVICES),
    ListedKind("DeviceTaintRule", "devicetaintrules", "resource.k8s.io", _DEVICES),
    ListedKind("ResourceSlice", "resourceslices", "resource.k8s.io", _DEVICES),
    ListedKind("DeviceClass", "deviceclasses", "resource.k8s.io", _DEVICES),
    ListedKind("Namespace", "namespaces"),
    ListedKind("PriorityClass", "priorityclasses", "scheduling.k8s.io"),
    ListedKind("NodeClaim", "nodeclaims", "karpenter.sh", _KARPENTER),
    ListedKind("NodePool", "nodepools", "karpenter.sh", _KARPENTER),
    ListedKind("EC2NodeClass", "ec2nodeclasses", "karpenter.k8s.aws", _KARPENTER),
    ListedKind("MachineSet", "machinesets", "cluster.x-k8s.io", _CLUSTER_API),
    ListedKind("MachineDeployment", "machinedeployments", "cluster.x-k8s.io", _CLUSTER_API),
    ListedKind("MachinePool", "machinepools", "cluster.x-k8s.io", _CLUSTER_API),
    ListedKind("ConfigMap", "configmaps", name=AUTOSCALER_STATUS),
    ListedKind("ConfigMap", "configmaps", name=AUTOSCALER_PRIORITIES),
    ListedKind("SchedulerProfile", "schedulerprofiles", "stowplan.io", _ALPHA),
)
