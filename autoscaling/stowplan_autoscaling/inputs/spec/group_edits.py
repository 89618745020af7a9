"""Changes to the node groups and the Cluster Autoscaler that a snapshot shows."""

from __future__ import annotations

import re
from typing import Annotated, ClassVar, Final

from pydantic import field_validator, model_validator

from stowplan_autoscaling.inputs.errors import shown
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .base import FromList, GrownPart, Labels, Names, Part, option, parts
from .cluster import Amounts, Taint
from .node_pools import CapacityType
from .values import problem

_PERCENT: Final = re.compile(r"[0-9]{1,2}(\.[0-9]+)?%")


class GroupKubelet(Part):
    """Kubelet settings of a node group, named as in a KubeletConfiguration. Those that are left out stay."""

    max_pods: int | None = option(None, "Most pods on a node.", ge=1, le=100_000)
    pods_per_core: int | None = option(None, "Most pods for each core, if that is less.", ge=1, le=100_000)
    kube_reserved: Amounts = option({}, "Reserved for Kubernetes daemons, by resource.", max_length=16)
    system_reserved: Amounts = option({}, "Reserved for the operating system, by resource.", max_length=16)
    eviction_hard: dict[str, str] = option({}, "Eviction thresholds: amounts or shares by signal.", max_length=16)

    @field_validator("eviction_hard")
    @classmethod
    def _check_thresholds(cls, thresholds: dict[str, str]) -> dict[str, str]:
        for threshold in thresholds.values():
            if not (_PERCENT.fullmatch(threshold) or _is_amount(threshold)):
                raise problem(f"{shown(threshold)}: must be a quantity such as 100Mi, or a percentage such as 5%")
        return thresholds


def _is_amount(text: str) -> bool:
    try:
        return parse_quantity(text) >= 0
    except QuantityError:
        return False


class GroupEdit(GrownPart):
    """New settings of one node group. Those that are left out stay as they are."""

    LATER: ClassVar[tuple[str, ...]] = ("kubelet", "add", "zones", "labels", "taints")

    min: int | None = option(None, "Minimum number of nodes. Missing nodes are added at the start.", ge=0, le=100_000)
    max: int | None = option(
        None, "Maximum number of nodes. Surplus nodes are drained, so 0 removes the group.", ge=0, le=100_000
    )
    instance_type: str = option("", "Instance type. Nodes of other types are replaced.", max_length=63)
    capacity_type: CapacityType | None = option(None, "on-demand or spot. Other nodes are replaced.")
    kubelet: GroupKubelet = option({}, "The kubelet's reserves and pod limit. All nodes are replaced.")
    add: bool = option(False, "Adds the group to the cluster. It then needs instanceType and max.")
    zones: Names = parts("Zones of an added group. Empty: those of the other groups.", max_length=16)
    labels: Labels = option({}, "Labels of an added group's nodes, beside the provider's.", max_length=64)
    taints: Annotated[tuple[Taint, ...], FromList] = parts("Taints of an added group's nodes.", max_length=32)

    @model_validator(mode="after")
    def _check(self) -> GroupEdit:
        if not self.add and (self.zones or self.labels or self.taints):
            raise problem("zones, labels and taints can be set only for a group that is added")
        if self.add and not (self.instance_type and self.max):
            raise problem("a group that is added needs an instance type, and a maximum of at least 1")
        if self.add and (self.min or 0) > (self.max or 0):
            raise problem(f"the minimum, {self.min}, would be above the maximum, {self.max}")
        return self


class GroupEdits(Part):
    """Changes to the node groups and the Cluster Autoscaler of spec.cluster.snapshot."""

    groups: dict[str, GroupEdit] = option({}, "By the name that results give the group.", max_length=1000)
    flags: dict[str, str] = option({}, "Flags of the Cluster Autoscaler, without their dashes.", max_length=100)
