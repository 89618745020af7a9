"""This module has the table of the kinds that a simulation reads.

One row decides what a snapshot lists, what RBAC grants for it (`make crds` writes the rules), which fields are stored,
and which reader gets the object. Of a kind without a row, only the name is stored.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum
from functools import lru_cache
from typing import Any, Final

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES, AUTOSCALER_STATUS, CILIUM
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.managed_schedulers.aks import storable_raw_config
from stowplan_autoscaling.inputs.shapes import OTHERS, WITHHELD, Keep, Shape, everything, fields

from . import kept_fields as kept
from .kept_fields import CONDITIONS, METADATA, STATUS, object_of

FLAG_CHECKSUM: Final = re.compile(r"spec\.template\.spec\.containers\.(flags|(args|command|env\.value)\.(?P<flag>.+))")
"""These paths in `withheld` are no fields. They tell the flags of a node autoscaler apart (see `flag_checksums`)."""


class Role(Enum):
    """A Role says which reader gets the objects of a kind."""

    SCHEDULER = "the virtual cluster, after the checks of `inputs.collect`"
    CLUSTER = "the virtual cluster or one of its controllers; the object has a namespace"
    POOL = "`PoolObjects`"
    SETTING = "`ClusterSettings`"
    WEBHOOK = "`pod_webhooks`"
    ADMISSION = "the checks of what a pod refers to"
    PROFILE = "the operator package, which makes a scheduler configuration of it"


@dataclass(frozen=True, slots=True)
class ObjectKind:
    """This is one row of the table. `versions` are tried in order, and `name` lists only objects of that name."""

    kind: str
    plural: str
    group: str = ""
    versions: tuple[str, ...] = ("v1",)
    _: KW_ONLY
    name: str = ""
    role: Role = Role.SCHEDULER
    kept: Shape = field(default_factory=object_of, compare=False)
    is_optional: bool = False
    """Whether the operator's live runs go on without the permission to list it, which an older role lacks."""

    @property
    def key(self) -> tuple[str, str]:
        """Return the API group and the kind."""
        return self.group, self.kind

    @property
    def resource(self) -> str:
        """Return the resource name that kubectl and RBAC rules use."""
        resource = f"{self.plural}.{self.group}" if self.group else self.plural
        return f"{resource}/{self.name}" if self.name else resource

    def api_version(self, version: str) -> str:
        """Returns the apiVersion of its objects."""
        return f"{self.group}/{version}" if self.group else version

    def path(self, version: str, namespace: str = "") -> str:
        """Returns the path of the list, across all namespaces unless one is given."""
        scope = f"namespaces/{namespace}/" if namespace else ""
        return f"/{'apis' if self.group else 'api'}/{self.api_version(version)}/{scope}{self.plural}"


_ALPHA: Final = ("v1alpha1",)
_STORAGE: Final = "storage.k8s.io"
_DEVICES: Final = ("resource.k8s.io", ("v1", "v1beta2"))
_KARPENTER: Final = ("v1", "v1beta1")
_CLUSTER_API: Final = ("cluster.x-k8s.io", ("v1beta2", "v1beta1"))

WEBHOOK_KINDS: Final = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
_PLAIN: Final = object_of("spec", status=STATUS)
"""This shape is for a kind whose spec has only amounts, selectors and references."""
_WORKLOAD: Final = object_of(spec=kept.WORKLOAD, status=STATUS)
_MACHINE: Final = fields(spec=fields("nodeDrainTimeout", deletion=fields("nodeDrainTimeoutSeconds")))
_MACHINES: Final = object_of(spec=fields("replicas", template=_MACHINE), status=fields("replicas readyReplicas"))
_NODE_CLASS: Final = object_of(
    spec=kept.NODE_CLASS,
    status=fields(subnets=fields("zone zoneID"), capacityReservations=fields("instanceType availabilityZone state")),
)


def _workload(kind: str, role: Role = Role.SCHEDULER, shape: Shape = _WORKLOAD) -> ObjectKind:
    record = traits_of(kind)
    return ObjectKind(kind, record.plural, record.group, (record.version,), role=role, kept=shape)


KINDS: Final = (
    # The lists are not one atomic read. Objects come before what they refer to, so a pod's node, owner and claim are
    # present even if they were created while the snapshot was being taken.
    ObjectKind("Pod", "pods", kept=object_of(spec=kept.POD_SPEC, status=kept.POD_STATUS)),
    ObjectKind("Node", "nodes", kept=_PLAIN),
    ObjectKind(
        "HorizontalPodAutoscaler",
        "horizontalpodautoscalers",
        "autoscaling",
        ("v2", "v1"),
        role=Role.CLUSTER,
        kept=_PLAIN,
    ),
    ObjectKind(
        "ScaledObject",
        "scaledobjects",
        "keda.sh",
        _ALPHA,
        role=Role.CLUSTER,
        kept=object_of(spec=everything(triggers=kept.TRIGGER), status=STATUS),
    ),
    ObjectKind(
        "VerticalPodAutoscaler",
        "verticalpodautoscalers",
        "autoscaling.k8s.io",
        ("v1", "v1beta2"),
        role=Role.CLUSTER,
        kept=_PLAIN,
    ),
    _workload("ReplicaSet"),
    _workload("Deployment"),
    *(
        _workload(kind, Role.CLUSTER, object_of(spec={**kept.WORKLOAD, **converter.kept}, status=converter.kept_status))
        for kind, converter in CONVERTERS.items()
    ),
    _workload("StatefulSet"),
    _workload("DaemonSet"),
    _workload("ReplicationController"),
    _workload("Job", shape=object_of(spec=kept.JOB, status=STATUS)),
    _workload("CronJob", Role.CLUSTER, object_of(spec=kept.CRON_JOB, status=STATUS)),
    _workload(
        "ScaledJob",
        Role.CLUSTER,
        object_of(spec=everything(triggers=kept.TRIGGER, jobTargetRef=kept.JOB), status=STATUS),
    ),
    ObjectKind("PodDisruptionBudget", "poddisruptionbudgets", "policy", kept=_PLAIN),
    ObjectKind("PodGroup", "podgroups", "scheduling.x-k8s.io", _ALPHA, kept=_PLAIN),
    ObjectKind(
        "PodGroup",
        "podgroups",
        "scheduling.k8s.io",
        ("v1beta1",),
        is_optional=True,
        role=Role.SETTING,
        kept=object_of(spec=fields("schedulingPolicy schedulingConstraints")),
    ),
    *(
        ObjectKind(
            kind,
            f"{kind.lower()}s",
            "admissionregistration.k8s.io",
            role=Role.WEBHOOK,
            kept=object_of(webhooks=kept.WEBHOOK),
        )
        for kind in WEBHOOK_KINDS
    ),
    ObjectKind("Service", "services", kept=object_of(spec=fields("selector ports clusterIP"))),
    ObjectKind(
        "ServiceAccount",
        "serviceaccounts",
        is_optional=True,
        role=Role.ADMISSION,
        kept=object_of(
            metadata=fields("name namespace uid", **{OTHERS: Keep.NOTHING}),
            secrets=Keep.NOTHING,
            imagePullSecrets=Keep.NOTHING,
        ),
    ),
    ObjectKind(
        "RuntimeClass",
        "runtimeclasses",
        "node.k8s.io",
        is_optional=True,
        role=Role.ADMISSION,
        kept=object_of("overhead scheduling"),
    ),
    ObjectKind("ResourceQuota", "resourcequotas", role=Role.CLUSTER, kept=_PLAIN),
    ObjectKind("LimitRange", "limitranges", role=Role.CLUSTER, kept=_PLAIN),
    ObjectKind("PersistentVolumeClaim", "persistentvolumeclaims", kept=kept.CLAIM),
    ObjectKind(
        "VolumeAttachment",
        "volumeattachments",
        _STORAGE,
        kept=object_of(
            spec=fields("attacher nodeName", source=fields("persistentVolumeName")), status=fields("attached")
        ),
    ),
    ObjectKind("PersistentVolume", "persistentvolumes", kept=object_of(spec=kept.PERSISTENT_VOLUME, status=STATUS)),
    ObjectKind(
        "CSIStorageCapacity",
        "csistoragecapacities",
        _STORAGE,
        kept=object_of("nodeTopology storageClassName capacity maximumVolumeSize"),
    ),
    ObjectKind(
        "StorageClass",
        "storageclasses",
        _STORAGE,
        kept=object_of("provisioner volumeBindingMode allowedTopologies reclaimPolicy allowVolumeExpansion"),
    ),
    ObjectKind("CSINode", "csinodes", _STORAGE, kept=_PLAIN),
    ObjectKind("CSIDriver", "csidrivers", _STORAGE, kept=_PLAIN),
    ObjectKind(
        "ResourceClaim",
        "resourceclaims",
        *_DEVICES,
        kept=object_of(spec=kept.DEVICE_CLAIM, status=kept.DEVICE_CLAIM_STATUS),
    ),
    ObjectKind(
        "ResourceClaimTemplate",
        "resourceclaimtemplates",
        *_DEVICES,
        kept=object_of(spec=fields(metadata=METADATA, spec=kept.DEVICE_CLAIM)),
    ),
    ObjectKind("DeviceTaintRule", "devicetaintrules", *_DEVICES, kept=_PLAIN),
    ObjectKind("ResourceSlice", "resourceslices", *_DEVICES, kept=_PLAIN),
    ObjectKind(
        "DeviceClass", "deviceclasses", *_DEVICES, kept=object_of(spec=fields("selectors extendedResourceName"))
    ),
    ObjectKind("Namespace", "namespaces", kept=_PLAIN),
    ObjectKind(
        "PriorityClass",
        "priorityclasses",
        "scheduling.k8s.io",
        kept=object_of("value globalDefault preemptionPolicy", description=Keep.NOTHING),
    ),
    ObjectKind("NodeClaim", "nodeclaims", "karpenter.sh", _KARPENTER, role=Role.POOL, kept=_PLAIN),
    ObjectKind(
        "NodePool",
        "nodepools",
        "karpenter.sh",
        _KARPENTER,
        role=Role.POOL,
        kept=object_of(spec=everything(template=everything(metadata=METADATA)), status=STATUS),
    ),
    *(
        ObjectKind(kind.name, kind.plural, kind.group, kind.versions, role=Role.POOL, kept=_NODE_CLASS)
        for kind, _ in node_classes()
    ),
    ObjectKind("NodePool", "nodepools", "stowplan.io", _ALPHA, role=Role.POOL, kept=_PLAIN),
    ObjectKind("NodeOverlay", "nodeoverlays", "karpenter.sh", _ALPHA, role=Role.POOL, kept=_PLAIN),
    ObjectKind(
        "CapacityBuffer",
        "capacitybuffers",
        "autoscaling.x-k8s.io",
        ("v1beta1", "v1alpha1"),
        role=Role.POOL,
        kept=_PLAIN,
    ),
    ObjectKind("PodTemplate", "podtemplates", role=Role.POOL, kept=object_of(template=kept.TEMPLATE)),
    ObjectKind(
        "ComputeClass", "computeclasses", "cloud.google.com", role=Role.POOL, kept=object_of(spec=kept.COMPUTE_CLASS)
    ),
    ObjectKind("MachineSet", "machinesets", "machine.openshift.io", ("v1beta1",), role=Role.SETTING, kept=_MACHINES),
    ObjectKind("MachineSet", "machinesets", *_CLUSTER_API, role=Role.SETTING, kept=_MACHINES),
    ObjectKind("MachineDeployment", "machinedeployments", *_CLUSTER_API, role=Role.SETTING, kept=_MACHINES),
    ObjectKind("MachinePool", "machinepools", *_CLUSTER_API, role=Role.SETTING, kept=_MACHINES),
    ObjectKind("ConfigMap", "configmaps", name=AUTOSCALER_STATUS, role=Role.SETTING, kept=object_of("data")),
    ObjectKind("ConfigMap", "configmaps", name=AUTOSCALER_PRIORITIES, role=Role.SETTING, kept=object_of("data")),
    ObjectKind("ConfigMap", "configmaps", name=CILIUM, role=Role.SETTING, kept=object_of(data=kept.CILIUM)),
    ObjectKind(
        "SchedulerConfiguration",
        "schedulerconfigurations",
        "aks.azure.com",
        _ALPHA,
        is_optional=True,
        role=Role.SETTING,
        kept=object_of(spec=everything(rawConfig=lambda _, text: storable_raw_config(text), extenders=Keep.NOTHING)),
    ),
    ObjectKind(
        "Scheduler", "schedulers", "config.openshift.io", is_optional=True, role=Role.SETTING, kept=object_of("spec")
    ),
    ObjectKind(
        "SchedulerProfile",
        "schedulerprofiles",
        "stowplan.io",
        _ALPHA,
        role=Role.PROFILE,
        kept=object_of(spec=kept.SCHEDULER, status=fields(conditions=CONDITIONS)),
    ),
)

EVENTS: Final = ObjectKind("Event", "events", is_optional=True)
"""No run reads Events. A snapshot keeps a few, for findings to quote (see `fitting.events`)."""
ADMISSION_POLICIES: Final = ObjectKind(
    "MutatingAdmissionPolicy",
    "mutatingadmissionpolicies",
    "admissionregistration.k8s.io",
    ("v1", "v1beta1"),
    is_optional=True,
)
"""A snapshot keeps only whether the policy for the label stowplan.io/profile is among these."""
LISTED_KINDS: Final = (*KINDS, EVENTS, ADMISSION_POLICIES)
"""A snapshot lists these kinds, and the shipped roles allow that."""


def is_event(value: Mapping[str, Any]) -> bool:
    """Return whether an object is an Event of core/v1 or of events.k8s.io."""
    if value.get("kind") != EVENTS.kind:
        return False
    return str(value.get("apiVersion") or "").rpartition("/")[0] in {"", "events.k8s.io"}


@lru_cache(maxsize=1024)
def kind_of(kind: str, api_version: str) -> ObjectKind | None:
    """Returns the row of a kind. A namesake from another project, such as Knative's Service, has none.

    Kubernetes' own kinds also match under a wrong or an old group, so that their readers can say what is wrong.
    """
    group = api_version.rpartition("/")[0]
    rows = [row for row in KINDS if row.kind == kind]
    exact = next((row for row in rows if row.group == group), None)
    return exact or (rows[0] if rows and "." not in group else None)


def check_spelling(kind: str, api_version: str, source: str) -> None:
    """Raise InputError if a kind is one of its API group's in the wrong case, which the API server would refuse."""
    group = api_version.rpartition("/")[0]
    for row in KINDS:
        if row.group == group and row.kind != kind and row.kind.lower() == kind.lower():
            raise InputError(source, "", "kind", f"{shown(kind)}: must be spelled {row.kind}")


def withheld_changes(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Returns the paths of the withheld fields that differ between two stored versions of an object."""
    old, new = (each if isinstance(each := value.get(WITHHELD), dict) else {} for value in (before, after))
    return sorted(str(path) for path in old.keys() | new.keys() if old.get(path) != new.get(path))
