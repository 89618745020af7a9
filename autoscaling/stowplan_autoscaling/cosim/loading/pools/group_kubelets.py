"""Work out what a node group's new kubelet settings leave to pods."""

from __future__ import annotations

from dataclasses import replace

from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.prices.hardware import Hardware
from stowplan_autoscaling.inputs.prices.reservations import CPU, MEMORY, PODS, NodeSettings, allocatable_of
from stowplan_autoscaling.inputs.spec.group_edits import GroupKubelet
from stowplan_autoscaling.supply.pools import MachineType, Pool
from stowplan_scheduler.quantity import NANOS, parse_quantity, quantity_text

from .instance_types import InstanceTypes


def with_kubelet(pool: Pool, kubelet: GroupKubelet, types: InstanceTypes) -> Pool:
    """Return the pool whose new nodes run a kubelet with these settings. Raises FieldError."""
    if kubelet == GroupKubelet():
        return pool
    machines = [_configured(machine, types.hardware(machine.name), kubelet) for machine in pool.types]
    for machine in machines:
        for resource in (CPU, MEMORY):
            if not parse_quantity(machine.allocatable[resource]):
                raise FieldError(
                    f"node group {pool.name}", f"the kubelet leaves no {resource} of {machine.name} to pods"
                )
    return replace(pool, types=tuple(machines))


def _configured(machine: MachineType, hardware: Hardware, kubelet: GroupKubelet) -> MachineType:
    """Return an instance type with the settings.

    A node shows only the sum of its reserves. All of it but the default eviction threshold is taken for kubeReserved,
    so another kubeReserved replaces it, and a systemReserved comes on top.
    """
    settings = NodeSettings(
        kube_reserved=kubelet.kube_reserved,
        system_reserved=kubelet.system_reserved,
        eviction_hard=kubelet.eviction_hard,
    )
    capacity = {resource: parse_quantity(amount) for resource, amount in machine.capacity.items()}
    by_default, configured = allocatable_of(hardware, capacity), allocatable_of(hardware, capacity, settings)
    allocatable = dict(machine.allocatable)
    for resource in sorted(settings.resources & capacity.keys() & allocatable.keys()):
        left = configured[resource]
        if resource not in kubelet.kube_reserved:
            left += parse_quantity(allocatable[resource]) - by_default[resource]
        allocatable[resource] = quantity_text(max(left, 0))
    pods = kubelet.max_pods or capacity[PODS] // NANOS
    if kubelet.pods_per_core:
        pods = min(pods, kubelet.pods_per_core * max(capacity[CPU] // NANOS, 1))
    limit = {PODS: str(pods)} if kubelet.max_pods or kubelet.pods_per_core else {}
    return replace(machine, capacity={**machine.capacity, **limit}, allocatable=allocatable | limit)
