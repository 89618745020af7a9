"""The objects of dynamic resource allocation in an input: whether they suffice, and which devices new nodes have."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_scheduler.devices import cel
from stowplan_scheduler.devices.index import DeviceIndex
from stowplan_scheduler.devices.pools import Pool
from stowplan_scheduler.extended_resources import names_served_by
from stowplan_scheduler.objects import Node, ObjectMeta, Pod, PodResourceClaim, Quantity, key_of
from stowplan_scheduler.objects.devices import (
    ALL_DEVICES,
    EXACT_COUNT,
    CapacityRange,
    CapacityRequestPolicy,
    DeviceClass,
    DeviceSelector,
    DeviceTaintRule,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
    ResourceClaimStatus,
    ResourceClaimTemplate,
    ResourceSlice,
    ResourceSliceSpec,
)
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .errors import FieldError, shown

DeviceObject = DeviceClass | ResourceSlice | DeviceTaintRule | ResourceClaim | ResourceClaimTemplate
DEVICE_KINDS: Final = tuple(kind.__name__ for kind in DeviceObject.__args__)

MODEL: Final = "stowplan.io/instance-type"
"""Annotation of a ResourceSlice that belongs to no node: every node of that instance type gets a copy."""
TYPE_LABEL: Final = "node.kubernetes.io/instance-type"


class GivenDevices:
    """The device objects that a run begins with."""

    def __init__(self, objects: Iterable[DeviceObject]) -> None:
        given = list(objects)
        self.classes = {each.metadata.name: each for each in given if isinstance(each, DeviceClass)}
        self.slices = [each for each in given if isinstance(each, ResourceSlice)]
        self.rules = [each for each in given if isinstance(each, DeviceTaintRule)]
        self.claims = {each.key: each.spec for each in given if isinstance(each, ResourceClaim)}
        self.templates = {key_of(e.metadata): e.spec.spec for e in given if isinstance(e, ResourceClaimTemplate)}
        self.served = {name: each for each in self.classes.values() for name in names_served_by(each) if self.slices}
        """The extended resources that devices may serve."""

    def problem_of(self, namespace: str, entries: Iterable[PodResourceClaim]) -> str:
        """Why pods with these spec.resourceClaims can get no devices, whatever is free; "" if they can."""
        for entry in entries:
            kind, known, name = "ResourceClaim", self.claims, entry.resource_claim_name
            if name is None:
                kind, known, name = "ResourceClaimTemplate", self.templates, entry.resource_claim_template_name
            spec = known.get(f"{namespace}/{name}")
            if spec is None:
                return f"there is no {kind} {shown(f'{namespace}/{name}')}"
            for request in spec.devices.requests:
                if not request.options:
                    return f"{kind} {shown(name)} has a request without exactly or firstAvailable"
                for _, option in request.options:
                    if problem := self.problem_of_class(option.device_class_name) or _unusable(option.selectors):
                        return problem
        return ""

    def problem_of_class(self, name: str) -> str:
        """Why no device of a class can be allocated; "" if one can."""
        if name not in self.classes:
            return f"there is no DeviceClass {shown(name)}"
        return _unusable(self.classes[name].spec.selectors) if self.slices else "there is no ResourceSlice"

    def warnings(self, pods: Iterable[Pod]) -> Iterator[str]:
        """For a placement of these pods."""
        users = [pod for pod in pods if pod.spec.resource_claims]
        problems = Counter(self.problem_of(pod.metadata.namespace, pod.spec.resource_claims) for pod in users)
        for problem, count in problems.items():
            if problem:
                yield f"{count:,} pods with resource claims stay where they are, or pending: {problem}"
        if problems[""]:
            yield from self.simplifications()

    def simplifications(self) -> Iterator[str]:
        """Warnings about what a run leaves out of these devices."""
        devices = [device.basic or device for each in self.slices for device in each.spec.devices]
        taints = [*(taint for device in devices for taint in device.taints), *(rule.spec.taint for rule in self.rules)]
        if any(device.binding_conditions for device in devices):
            yield "devices with bindingConditions are ready at once: the time to attach them is not simulated"
        if any(taint.effect == "NoExecute" for taint in taints):
            yield "device taints with the effect NoExecute keep new pods away, but evict none"


def _unusable(selectors: Sequence[DeviceSelector]) -> str:
    try:
        for selector in selectors:
            cel.check("" if selector.cel is None else selector.cel.expression)
    except cel.MissingLibraryError as failure:
        return str(failure)
    except cel.CompileError as failure:
        return f"a device selector cannot be used: {str(failure).splitlines()[0]}"
    return ""


# ---- checks ----------------------------------------------------------------------------------------------------------


def check_devices(obj: object, *, dumped: bool) -> None:
    """Raises FieldError for what an API server refuses. Of a dump only the amounts are checked."""
    if isinstance(obj, ResourceSlice):
        _check_amounts("spec", _amounts(obj.spec))
    elif isinstance(obj, ResourceClaim):
        _check_amounts("spec", _amounts(obj.spec))
        _check_amounts("status", _amounts(obj.status))
    if dumped:
        return
    if isinstance(obj, ResourceSlice):
        spec = obj.spec
        if not spec.driver or not spec.pool.name or spec.pool.resource_slice_count < 1:
            raise FieldError("spec", "driver, pool.name and pool.resourceSliceCount must be set")
        reach = (spec.node_name, spec.node_selector, spec.all_nodes, spec.per_device_node_selection)
        if sum(map(bool, reach)) != 1 and MODEL not in obj.metadata.annotations:
            raise FieldError("spec", "one of nodeName, nodeSelector, allNodes, perDeviceNodeSelection must be set")
    elif isinstance(obj, DeviceClass):
        _check_selectors("spec", obj.spec.selectors)
    elif isinstance(obj, ResourceClaim):
        _check_claim("spec", obj.spec)
    elif isinstance(obj, ResourceClaimTemplate):
        _check_amounts("spec.spec", _amounts(obj.spec.spec))
        _check_claim("spec.spec", obj.spec.spec)


def _check_claim(path: str, spec: ResourceClaimSpec) -> None:
    for number, request in enumerate(spec.devices.requests):
        where = f"{path}.devices.requests[{number}]"
        if (request.exactly is None) == (not request.first_available):
            raise FieldError(where, "one of exactly, firstAvailable must be set")
        for rank, (_, option) in enumerate(request.options):
            _check_option(f"{where}.exactly" if request.exactly else f"{where}.firstAvailable[{rank}]", option)


def _check_option(path: str, option: ExactDeviceRequest) -> None:
    if option.allocation_mode not in {"", EXACT_COUNT, ALL_DEVICES}:
        raise FieldError(f"{path}.allocationMode", f"{shown(option.allocation_mode)}: must be ExactCount or All")
    if option.count < 0:
        raise FieldError(f"{path}.count", "must be at least 1")
    _check_selectors(path, option.selectors)


def _check_selectors(path: str, selectors: Sequence[DeviceSelector]) -> None:
    for number, selector in enumerate(selectors):
        if problem := _unusable((selector,)):
            raise FieldError(f"{path}.selectors[{number}].cel.expression", problem)


def _check_amounts(path: str, amounts: Iterable[Quantity | None]) -> None:
    for amount in amounts:
        try:
            parse_quantity(0 if amount is None else amount)
        except QuantityError:
            raise FieldError(path, f"{shown(amount)}: must be a quantity, such as 40Gi") from None


def _amounts(part: ResourceSliceSpec | ResourceClaimSpec | ResourceClaimStatus) -> Iterator[Quantity | None]:
    if isinstance(part, ResourceClaimStatus):
        for result in part.allocation.devices.results if part.allocation else ():
            yield from result.consumed_capacity.values()
    elif isinstance(part, ResourceClaimSpec):
        for _, option in (option for request in part.devices.requests for option in request.options):
            yield from option.capacity.requests.values() if option.capacity else ()
    else:
        yield from (counter.value for each in part.shared_counters for counter in each.counters.values())
        for device in (each.basic or each for each in part.devices):
            yield from (counter.value for each in device.consumes_counters for counter in each.counters.values())
            for capacity in device.capacity.values():
                policy = capacity.request_policy or CapacityRequestPolicy()
                valid = policy.valid_range or CapacityRange()
                yield from (capacity.value, policy.default, *policy.valid_values, valid.min, valid.max, valid.step)


# ---- new nodes -------------------------------------------------------------------------------------------------------


class DeviceModels:
    """The slices of a new node: those with the annotation MODEL, else those of a given node of its instance type."""

    def __init__(self, given: GivenDevices, nodes: Iterable[Node]) -> None:
        self._given = given
        self._declared: dict[str, list[ResourceSlice]] = {}
        self._own: dict[str, list[ResourceSlice]] = {}
        for each in given.slices:
            if MODEL in each.metadata.annotations:
                self._declared.setdefault(each.metadata.annotations[MODEL], []).append(each)
            elif each.spec.node_name:
                self._own.setdefault(each.spec.node_name, []).append(each)
        # The node with the most devices: others of its type may have lost some.
        by_size = sorted(nodes, key=lambda node: sum(len(s.spec.devices) for s in self._own.get(node.key, ())))
        learned = {_type_of(node): self._own[node.key] for node in by_size if node.key in self._own and _type_of(node)}
        self.by_type: Mapping[str, list[ResourceSlice]] = learned | self._declared
        self._index = DeviceIndex()
        self._nodes = {kind: Node(metadata=ObjectMeta(name=kind)) for kind in self.by_type}
        for item in (*given.rules, *(s for kind, model in self.by_type.items() for s in _copies(model, kind))):
            self._index.changed(None, item)

    def slices(self, node: Node, *, is_new: bool) -> list[ResourceSlice]:
        """The slices to create for a node. A given node that has none of its own gets only those with MODEL."""
        if not is_new and node.key in self._own:
            return []
        return _copies((self.by_type if is_new else self._declared).get(_type_of(node), ()), node.key)

    def pools(self, node: Node) -> list[Pool]:
        """The local pools that a node like this one would have."""
        model = self._nodes.get(_type_of(node))
        return [] if model is None else self._index.pools(model)

    def template(self, key: str) -> ResourceClaimSpec | None:
        """What the claims of a ResourceClaimTemplate ask for."""
        return self._given.templates.get(key)


def _type_of(node: Node) -> str:
    return node.metadata.labels.get(TYPE_LABEL, "")


def _copies(model: Sequence[ResourceSlice], node_name: str) -> list[ResourceSlice]:
    """The slices on another node. Taints are left behind: they are about the devices that have them."""
    pools = list(dict.fromkeys(each.spec.pool.name for each in model))
    return [
        ResourceSlice(
            metadata=ObjectMeta(name=f"{node_name}-devices-{number:03}"),
            spec=replace(
                each.spec,
                node_name=node_name,
                pool=replace(each.spec.pool, name=f"{node_name}/{pools.index(each.spec.pool.name)}"),
                devices=tuple(replace(one.basic or one, name=one.name, taints=()) for one in each.spec.devices),
            ),
        )
        for number, each in enumerate(model)
    ]
