"""Consumable capacity: how much of a device a request takes.

Follows structured/internal/incubating/consumable_capacity.go of staging/src/k8s.io/dynamic-resource-allocation of
Kubernetes v1.37.2.
"""

from __future__ import annotations

from stowplan_scheduler.objects import Quantity
from stowplan_scheduler.objects.devices import CapacityRange, Device, DeviceCapacity, ExactDeviceRequest
from stowplan_scheduler.quantity import parse_quantity


def consumption(request: ExactDeviceRequest, device: Device) -> dict[str, int] | None:
    """Nano units of every capacity of the device; None if even the unused device does not satisfy the request."""
    asked = {} if request.capacity is None else request.capacity.requests
    if not asked.keys() <= device.capacity.keys():
        return None
    taken = {}
    for name, capacity in device.capacity.items():
        amount = _rounded(asked.get(name), capacity)
        if amount is None or not 0 <= amount <= parse_quantity(capacity.value):
            return None
        taken[name] = amount
    return taken


def _rounded(asked: Quantity | None, capacity: DeviceCapacity) -> int | None:
    """The smallest amount that the policy allows; without a request its default, or else all there is."""
    policy = capacity.request_policy
    if asked is None and policy is not None and policy.default is not None:
        return parse_quantity(policy.default)
    amount = parse_quantity(capacity.value if asked is None else asked)
    if policy is None:
        return amount
    allowed: int | None = amount
    if policy.valid_range is not None:
        allowed = _in_range(amount, policy.valid_range)
    elif policy.valid_values:
        allowed = next((value for value in map(parse_quantity, policy.valid_values) if value >= amount), None)
    return None if asked is None and allowed != amount else allowed


def _in_range(amount: int, valid: CapacityRange) -> int | None:
    least, step = parse_quantity(valid.min or 0), parse_quantity(valid.step or 0)
    amount = max(amount, least)
    if step > 0:
        amount += (least - amount) % step
    return amount if valid.max is None or amount <= parse_quantity(valid.max) else None
