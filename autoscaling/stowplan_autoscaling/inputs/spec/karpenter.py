"""This module defines Karpenter's NodePool, NodeClaim, NodeOverlay and CapacityBuffer, and parts of node classes."""

from __future__ import annotations

import re
from typing import Annotated, Any, Final, Literal

from pydantic import AfterValidator, ConfigDict, Field, model_validator

from stowplan_autoscaling.inputs.errors import shown

from .base import FromList, Labels, Names, Part
from .cluster import Amounts, Taint
from .node_pools import Disruption, duration_of
from .values import Amount, Duration, problem

_NUMERIC: Final = ("Gt", "Lt", "Gte", "Lte")


def _duration_or_never(text: str) -> str:
    try:
        duration_of(text)
    except ValueError:
        raise problem(f"{shown(text)}: must be a duration such as 30s, 10m or 720h, or Never") from None
    return text


DurationOrNever = Annotated[str, AfterValidator(_duration_or_never)]


class Expression(Part):
    """An entry of requirements."""

    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt", "Gte", "Lte"]
    values: Names = ()
    min_values: int | None = Field(default=None, ge=1, le=50)

    @model_validator(mode="after")
    def _check(self) -> Expression:
        if self.operator == "In" and len(self.values) < (self.min_values or 1):
            raise problem(f"values: operator In needs at least {self.min_values or 1}")
        if self.operator in _NUMERIC and not (len(self.values) == 1 and self.values[0].isdecimal()):
            raise problem(f"values: operator {self.operator} needs exactly one whole number, zero or more")
        return self


class ClassRef(Part):
    """nodeClassRef; v1beta1 has apiVersion in the place of group."""

    name: str = ""
    kind: str = ""
    group: str = ""
    api_version: str = ""


class TimedTaint(Taint):
    """A taint as the Kubernetes API has it."""

    time_added: str = ""


class ClaimResources(Part):
    """What a NodeClaim's node must have room for."""

    requests: Amounts = Field(default={})


class ClaimSpec(Part):
    """The spec of a NodeClaim, and of a NodePool's template. `kubelet` is here in v1beta1 only."""

    requirements: Annotated[tuple[Expression, ...], FromList] = Field(default=(), max_length=200)
    node_class_ref: ClassRef = Field(default_factory=ClassRef)
    taints: Annotated[tuple[TimedTaint, ...], FromList] = ()
    startup_taints: Annotated[tuple[TimedTaint, ...], FromList] = ()
    expire_after: DurationOrNever = "720h"
    termination_grace_period: Duration | None = None
    resources: ClaimResources = Field(default_factory=ClaimResources)
    kubelet: dict[str, Any] | None = None


class TemplateMeta(Part):
    """What every node of the pool gets."""

    labels: Labels = Field(default={})
    annotations: dict[str, str] = Field(default={})


class Template(Part):
    """What a NodePool makes its NodeClaims from."""

    metadata: TemplateMeta = Field(default_factory=TemplateMeta)
    spec: ClaimSpec


class PoolDisruption(Disruption):
    """spec.disruption; v1beta1 has expireAfter here."""

    consolidate_after: DurationOrNever = "0s"
    expire_after: DurationOrNever = "720h"


class PoolSpec(Part):
    """The spec of a NodePool. With `replicas` it is a static pool."""

    template: Template
    disruption: PoolDisruption = Field(default_factory=PoolDisruption)
    limits: Amounts = Field(default={})
    weight: int = Field(default=0, ge=0, le=100)
    replicas: int | None = Field(default=None, ge=0, le=100_000)


class OverlaySpec(Part):
    """The spec of a NodeOverlay (karpenter.sh/v1alpha1)."""

    requirements: Annotated[tuple[Expression, ...], FromList] = Field(default=(), max_length=100)
    price: str = Field(default="", max_length=32)
    price_adjustment: str = Field(default="", max_length=32)
    capacity: Amounts = Field(default={})
    weight: int = Field(default=0, ge=0, le=10_000)

    @model_validator(mode="after")
    def _check(self) -> OverlaySpec:
        if not re.fullmatch(r"([0-9]+(\.[0-9]+)?)?", self.price):
            raise problem(f"price: {shown(self.price)}: must be a number such as 0.12")
        if not re.fullmatch(r"([+-][0-9]*\.?[0-9]+%?)?", self.price_adjustment):
            raise problem(f"priceAdjustment: {shown(self.price_adjustment)}: must have a sign, as in -0.02 or +10%")
        if self.price and self.price_adjustment:
            raise problem("at most one of price, priceAdjustment must be set")
        for name in sorted(self.capacity.keys() & {"cpu", "memory", "ephemeral-storage", "pods"}):
            raise problem(f"capacity: {name}: only extended resources are allowed")
        return self


class Reference(Part):
    """An object in the namespace of a CapacityBuffer."""

    name: str
    kind: str = "PodTemplate"
    api_group: str = ""


class BufferSpec(Part):
    """The spec of a CapacityBuffer (autoscaling.x-k8s.io)."""

    provisioning_strategy: Literal["buffer.x-k8s.io/active-capacity"] = "buffer.x-k8s.io/active-capacity"
    pod_template_ref: Reference | None = None
    scalable_ref: Reference | None = None
    replicas: int | None = Field(default=None, ge=0, le=100_000)
    percentage: int | None = Field(default=None, ge=0, le=10_000)
    limits: Amounts = Field(default={})


class _Excerpt(Part):
    """A mapping of which only some fields matter here."""

    model_config = ConfigDict(extra="ignore")


class Kubelet(_Excerpt):
    """Kubelet settings. Newer providers also take expressions as values."""

    max_pods: Any = None
    pods_per_core: int = Field(default=0, ge=0, le=10**6)
    kube_reserved: dict[str, Any] = Field(default={})
    system_reserved: dict[str, Any] = Field(default={})
    eviction_hard: dict[str, str] = Field(default={})


class Ebs(_Excerpt):
    """An EBS volume."""

    volume_size: Amount | None = None


class BlockDevice(_Excerpt):
    """An entry of blockDeviceMappings."""

    device_name: str = ""
    root_volume: bool = False
    ebs: Ebs = Field(default_factory=Ebs)


class ImageTerm(_Excerpt):
    """An entry of amiSelectorTerms."""

    alias: str = ""
    id: str = ""
    name: str = ""


class EphemeralStorage(_Excerpt):
    """The disk of an EKS Auto Mode node."""

    size: Amount | None = None


class Disk(_Excerpt):
    """An entry of a GCENodeClass's disks."""

    boot: bool = False
    size_gib: int | None = Field(default=None, ge=1, le=10**6, alias="sizeGiB")


class ClassSpec(_Excerpt):
    """The fields of EC2NodeClass, AKSNodeClass, GCENodeClass and EKS Auto Mode's NodeClass that shape a node."""

    ami_family: str = ""
    ami_selector_terms: Annotated[tuple[ImageTerm, ...], FromList] = ()
    kubelet: Kubelet = Field(default_factory=Kubelet)
    block_device_mappings: Annotated[tuple[BlockDevice, ...], FromList] = ()
    instance_store_policy: Literal["", "RAID0"] = ""
    kubelet_configuration: Kubelet | None = None
    max_pods: int | None = Field(default=None, ge=0, le=10**6)
    os_disk_size_gb: int | None = Field(default=None, ge=1, le=10**6, alias="osDiskSizeGB")
    disks: Annotated[tuple[Disk, ...], FromList] = ()
    ephemeral_storage: EphemeralStorage = Field(default_factory=EphemeralStorage)
