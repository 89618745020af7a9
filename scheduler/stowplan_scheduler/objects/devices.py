"""The kinds of dynamic resource allocation: classes, slices, taint rules, claims and their templates.

Types follow staging/src/k8s.io/api/resource/v1 of Kubernetes v1.37.2, without the fields of gates that are off by
default.
"""

from __future__ import annotations

import builtins
from typing import Any, Final

import msgspec

from .meta import ApiStruct, ObjectMeta, key_of
from .pod import NodeSelector, Quantity

EXACT_COUNT: Final = "ExactCount"
ALL_DEVICES: Final = "All"
MAX_CLAIM_DEVICES: Final = 32
MAX_CLAIM_CONSUMERS: Final = 256
CLAIM_FINALIZER: Final = "resource.kubernetes.io/delete-protection"
EXTENDED_RESOURCE_CLAIM: Final = "resource.kubernetes.io/extended-resource-claim"
"""The annotation of a claim that a scheduler made for the extended resources of a pod."""


class CELDeviceSelector(ApiStruct, frozen=True, kw_only=True):
    """A CEL expression about the variable `device`."""

    expression: str = ""


class DeviceSelector(ApiStruct, frozen=True, kw_only=True):
    """One condition on devices."""

    cel: CELDeviceSelector | None = None


class DeviceConfiguration(ApiStruct, frozen=True, kw_only=True):
    """Parameters for a driver, passed on as they are. Only those of an allocation have a `source`."""

    source: str = ""
    requests: tuple[str, ...] = ()
    opaque: dict[str, Any] | None = None


class DeviceClassSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a device class: which devices belong to it, and the extended resource that they may serve."""

    extended_resource_name: str | None = None
    selectors: tuple[DeviceSelector, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()


class DeviceClass(ApiStruct, frozen=True, kw_only=True):
    """A device class."""

    metadata: ObjectMeta = ObjectMeta()
    spec: DeviceClassSpec = DeviceClassSpec()


# ---- what drivers offer ----------------------------------------------------------------------------------------------


class DeviceAttribute(ApiStruct, frozen=True, kw_only=True):
    """One of the fields is set."""

    int: builtins.int | None = None
    bool: builtins.bool | None = None
    string: str | None = None
    version: str | None = None


class CapacityRange(ApiStruct, frozen=True, kw_only=True):
    """requestPolicy.validRange."""

    min: Quantity | None = None
    max: Quantity | None = None
    step: Quantity | None = None


class CapacityRequestPolicy(ApiStruct, frozen=True, kw_only=True):
    """The amounts in which a capacity of a shared device is handed out."""

    default: Quantity | None = None
    valid_values: tuple[Quantity, ...] = ()
    valid_range: CapacityRange | None = None


class DeviceCapacity(ApiStruct, frozen=True, kw_only=True):
    """One capacity of a device."""

    value: Quantity = "0"
    request_policy: CapacityRequestPolicy | None = None


class DeviceCounter(ApiStruct, frozen=True, kw_only=True):
    """An amount of a counter set."""

    value: Quantity = "0"


class CounterSet(ApiStruct, frozen=True, kw_only=True):
    """What the partitions of one physical device draw on."""

    name: str = ""
    counters: dict[str, DeviceCounter] = {}


class CounterConsumption(ApiStruct, frozen=True, kw_only=True):
    """What a device takes of a counter set while it is allocated."""

    counter_set: str = ""
    counters: dict[str, DeviceCounter] = {}


class DeviceTaint(ApiStruct, frozen=True, kw_only=True):
    """A taint of a device."""

    key: str = ""
    value: str = ""
    effect: str = ""


class Device(ApiStruct, frozen=True, kw_only=True):
    """A device of a slice. `basic`: where v1beta1 has all fields but the name."""

    name: str = ""
    attributes: dict[str, DeviceAttribute] = {}
    capacity: dict[str, DeviceCapacity] = {}
    consumes_counters: tuple[CounterConsumption, ...] = ()
    node_name: str | None = None
    node_selector: NodeSelector | None = None
    all_nodes: bool = False
    taints: tuple[DeviceTaint, ...] = ()
    binds_to_node: bool = False
    binding_conditions: tuple[str, ...] = ()
    binding_failure_conditions: tuple[str, ...] = ()
    allow_multiple_allocations: bool = False
    basic: Device | None = None


class ResourcePool(ApiStruct, frozen=True, kw_only=True):
    """The pool of a slice. It is complete when all slices of its newest generation are there."""

    name: str = ""
    generation: int = 0
    resource_slice_count: int = 0


class ResourceSliceSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a resource slice: devices or counter sets, and the nodes that can reach them."""

    driver: str = ""
    node_name: str | None = None
    pool: ResourcePool = ResourcePool()
    node_selector: NodeSelector | None = None
    all_nodes: bool = False
    per_device_node_selection: bool = False
    devices: tuple[Device, ...] = ()
    shared_counters: tuple[CounterSet, ...] = ()


class ResourceSlice(ApiStruct, frozen=True, kw_only=True):
    """A resource slice."""

    metadata: ObjectMeta = ObjectMeta()
    spec: ResourceSliceSpec = ResourceSliceSpec()


class DeviceTaintSelector(ApiStruct, frozen=True, kw_only=True):
    """The devices of a taint rule; an absent field matches all."""

    driver: str | None = None
    pool: str | None = None
    device: str | None = None


class DeviceTaintRuleSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a taint rule; without a selector it taints nothing."""

    device_selector: DeviceTaintSelector | None = None
    taint: DeviceTaint = DeviceTaint()


class DeviceTaintRule(ApiStruct, frozen=True, kw_only=True):
    """A taint that an administrator puts on devices."""

    metadata: ObjectMeta = ObjectMeta()
    spec: DeviceTaintRuleSpec = DeviceTaintRuleSpec()


# ---- what pods ask for -----------------------------------------------------------------------------------------------


class DeviceToleration(ApiStruct, frozen=True, kw_only=True):
    """A toleration of a request."""

    key: str = ""
    operator: str = ""
    value: str = ""
    effect: str = ""
    toleration_seconds: int | None = None


class CapacityRequirements(ApiStruct, frozen=True, kw_only=True):
    """What a request needs of each device."""

    requests: dict[str, Quantity] = {}


class ExactDeviceRequest(ApiStruct, frozen=True, kw_only=True):
    """`exactly` of a request, or with a `name` one entry of its `firstAvailable`. A `count` of 0 means 1."""

    name: str = ""
    device_class_name: str = ""
    selectors: tuple[DeviceSelector, ...] = ()
    allocation_mode: str = EXACT_COUNT
    count: int = 0
    admin_access: bool = False
    tolerations: tuple[DeviceToleration, ...] = ()
    capacity: CapacityRequirements | None = None


class DeviceRequest(ApiStruct, frozen=True, kw_only=True):
    """A request of a claim."""

    name: str = ""
    exactly: ExactDeviceRequest | None = None
    first_available: tuple[ExactDeviceRequest, ...] = ()

    @property
    def options(self) -> list[tuple[str, ExactDeviceRequest]]:
        """The ways to satisfy it, the preferred one first, under the names that an allocation gives them."""
        if self.exactly is not None:
            return [(self.name, self.exactly)]
        return [(f"{self.name}/{each.name}", each) for each in self.first_available]


class DeviceConstraint(ApiStruct, frozen=True, kw_only=True):
    """An attribute in which the devices of some requests (none: all) must agree, or must differ."""

    requests: tuple[str, ...] = ()
    match_attribute: str | None = None
    distinct_attribute: str | None = None


class DeviceClaim(ApiStruct, frozen=True, kw_only=True):
    """spec.devices of a claim."""

    requests: tuple[DeviceRequest, ...] = ()
    constraints: tuple[DeviceConstraint, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()


class ResourceClaimSpec(ApiStruct, frozen=True, kw_only=True):
    """spec of a claim."""

    devices: DeviceClaim = DeviceClaim()


class AllocatedDevice(ApiStruct, frozen=True, kw_only=True):
    """One device of an allocation. With a `share_id` the claim has only `consumed_capacity` of it."""

    request: str = ""
    driver: str = ""
    pool: str = ""
    device: str = ""
    admin_access: bool = False
    tolerations: tuple[DeviceToleration, ...] = ()
    binding_conditions: tuple[str, ...] = ()
    binding_failure_conditions: tuple[str, ...] = ()
    share_id: str | None = msgspec.field(default=None, name="shareID")
    consumed_capacity: dict[str, Quantity] = {}


class AllocatedDevices(ApiStruct, frozen=True, kw_only=True):
    """status.allocation.devices."""

    results: tuple[AllocatedDevice, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()


class AllocationResult(ApiStruct, frozen=True, kw_only=True):
    """The devices of a claim, and the nodes that can reach them (None: all)."""

    devices: AllocatedDevices = AllocatedDevices()
    node_selector: NodeSelector | None = None
    allocation_timestamp: str | None = None


class ClaimConsumer(ApiStruct, frozen=True, kw_only=True):
    """status.reservedFor[]."""

    api_group: str = ""
    resource: str = ""
    name: str = ""
    uid: str = ""


class DeviceCondition(ApiStruct, frozen=True, kw_only=True):
    """A condition that a driver reports for an allocated device."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""


class AllocatedDeviceStatus(ApiStruct, frozen=True, kw_only=True):
    """status.devices[]."""

    driver: str = ""
    pool: str = ""
    device: str = ""
    conditions: tuple[DeviceCondition, ...] = ()


class ResourceClaimStatus(ApiStruct, frozen=True, kw_only=True):
    """status of a claim."""

    allocation: AllocationResult | None = None
    reserved_for: tuple[ClaimConsumer, ...] = ()
    devices: tuple[AllocatedDeviceStatus, ...] = ()


class ResourceClaim(ApiStruct, frozen=True, kw_only=True):
    """A resource claim."""

    metadata: ObjectMeta = ObjectMeta()
    spec: ResourceClaimSpec = ResourceClaimSpec()
    status: ResourceClaimStatus = ResourceClaimStatus()

    @property
    def key(self) -> str:
        """namespace/name."""
        return key_of(self.metadata)

    def is_reserved_for(self, uid: str) -> bool:
        """Whether the pod of this UID may use it."""
        return any(consumer.uid == uid for consumer in self.status.reserved_for)


class ResourceClaimTemplateSpec(ApiStruct, frozen=True, kw_only=True):
    """What the claims of a template are like."""

    metadata: ObjectMeta = ObjectMeta()
    spec: ResourceClaimSpec = ResourceClaimSpec()


class ResourceClaimTemplate(ApiStruct, frozen=True, kw_only=True):
    """A template from which a controller makes one claim for each pod. A scheduler does not read it."""

    metadata: ObjectMeta = ObjectMeta()
    spec: ResourceClaimTemplateSpec = ResourceClaimTemplateSpec()
