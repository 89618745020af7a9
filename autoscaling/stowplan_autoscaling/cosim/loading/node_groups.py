"""Nodes of a group: capacity, what pods can have of it, labels and taints, as kubelet would register them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from stowplan_autoscaling.cluster.kubelet.allocatable import allocatable
from stowplan_autoscaling.inputs.decode import field_path
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.cluster import NodeGroup, Reservations
from stowplan_autoscaling.supply.pools import ARCH_LABEL, INSTANCE_TYPE_LABEL, OS_LABEL, platform_labels
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import QuantityError, parse_quantity

GROUP_LABEL: Final = "stowplan.io/node-group"
MAX_PODS: Final = "110"
"""kubelet's --max-pods."""

_SIGNALS: Final = (
    "memory.available", "nodefs.available", "nodefs.inodesFree", "imagefs.available", "imagefs.inodesFree",
    "containerfs.available", "containerfs.inodesFree", "allocatableMemory.available", "pid.available",
)  # fmt: skip
_PERCENT: Final = re.compile(r"(100|[0-9]{1,2}(\.[0-9]+)?)%")


def node_names(group: NodeGroup) -> list[str]:
    """The names of a group's nodes, in order."""
    prefix = group.name_prefix or f"{group.name}-"
    return [f"{prefix}{number}" for number in range(1, group.count + 1)]


def nodes_of(group: NodeGroup, field: str) -> Iterator[dict[str, Any]]:
    """The nodes as objects of the API. `field` is the path of the group. Raises FieldError."""
    capacity = {"pods": MAX_PODS, **group.capacity}
    allocatable = allocatable_of(capacity, group.reserved, field)
    taints = [taint.model_dump(exclude_defaults=True) for taint in group.taints]
    for index, name in enumerate(node_names(group)):
        yield {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name, "labels": _labels(group, name, index)},
            "spec": {"taints": taints} if taints else {},
            "status": {
                "capacity": capacity,
                "allocatable": allocatable,
                "conditions": [{"type": "Ready", "status": "True"}],
            },
        }


def _labels(group: NodeGroup, name: str, index: int) -> dict[str, str]:
    labels = {
        **platform_labels(group.labels.get(ARCH_LABEL, "amd64"), group.labels.get(OS_LABEL, "linux")),
        "kubernetes.io/hostname": name,
        GROUP_LABEL: group.name,
    }
    if group.instance_type:
        labels[INSTANCE_TYPE_LABEL] = group.instance_type
    if group.zones:
        labels[ZONE_LABEL] = group.zones[index % len(group.zones)]
    return {**labels, **group.labels}


def allocatable_of(capacity: dict[str, str], reserved: Reservations, field: str) -> dict[str, str]:
    """What pods can have of a capacity. `field` is the path of what has both. Raises FieldError."""
    _check_capacity(capacity, f"{field}.capacity")
    _check_eviction(reserved.eviction_hard, f"{field}.reserved.evictionHard")
    try:
        left = allocatable(
            capacity,
            kube_reserved=reserved.kube,
            system_reserved=reserved.system,
            eviction_hard=reserved.eviction_hard,
        )
    except (QuantityError, ValueError) as error:
        raise FieldError(f"{field}.reserved", str(error)) from None
    for name in ("cpu", "memory"):
        if name in left and parse_quantity(capacity[name]) and not parse_quantity(left[name]):
            raise FieldError(f"{field}.reserved", f"leaves no {name} of {capacity[name]} to pods")
    return left


def _check_capacity(capacity: Mapping[str, str], field: str) -> None:
    """Sums over all nodes must be numbers of 64 bits, in thousandths too."""
    for name, amount in capacity.items():
        if not name:
            raise FieldError(field, "the name of a resource must not be empty")
        most = "1M" if name == "cpu" else "1Pi"
        if parse_quantity(amount) > parse_quantity(most):
            raise FieldError(field_path(field, name), f"{shown(amount)}: must be at most {most}")


def _check_eviction(thresholds: Mapping[str, str], field: str) -> None:
    """As kubelet reads --eviction-hard (pkg/kubelet/eviction/helpers.go, ParseThresholdConfig)."""
    for signal, threshold in thresholds.items():
        if signal not in _SIGNALS:
            raise FieldError(field, f"{shown(signal)}: must be one of {', '.join(_SIGNALS)}")
        if _PERCENT.fullmatch(threshold):
            continue
        try:
            amount = parse_quantity(threshold)
        except QuantityError:
            amount = 0
        if amount <= 0:
            message = "must be a quantity above zero such as 100Mi, or a percentage such as 5%"
            raise FieldError(field_path(field, signal), f"{shown(threshold)}: {message}")
