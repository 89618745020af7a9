"""The fields of Cluster API's objects that a pool reads."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import msgspec

from stowplan_scheduler.objects import ObjectMeta, controller_of
from stowplan_scheduler.objects.meta import ApiStruct

CLUSTER_API: Final = "cluster.x-k8s.io"
CLUSTER_NAME: Final = f"{CLUSTER_API}/cluster-name"
DELETE_MACHINE: Final = f"{CLUSTER_API}/delete-machine"
_PAUSED: Final = f"{CLUSTER_API}/paused"
OUR_MARK: Final = "stowplan"
"""This is the value of the annotation. Cluster API only checks that the annotation exists."""


class _Named(ApiStruct, frozen=True):
    name: str = ""


class _MachineSpec(ApiStruct, frozen=True):
    provider_id: str | None = msgspec.field(default=None, name="providerID")


class _Condition(ApiStruct, frozen=True):
    type: str = ""
    status: str = ""
    reason: str = ""


class _MachineStatus(ApiStruct, frozen=True):
    node_ref: _Named | None = None
    conditions: tuple[_Condition, ...] = ()


class Machine(ApiStruct, frozen=True):
    """A Machine. It keeps its nodeRef after its node is gone."""

    metadata: ObjectMeta
    spec: _MachineSpec = _MachineSpec()
    status: _MachineStatus = _MachineStatus()

    @property
    def id(self) -> str:
        """Return the id by which the engine knows its node."""
        return self.spec.provider_id or self.unregistered_id

    @property
    def unregistered_id(self) -> str:
        """Return the id until it has a node."""
        return f"machine-{self.metadata.namespace}/{self.metadata.name}"

    @property
    def is_terminated(self) -> bool:
        """Return whether its provider has seen the instance end. Only the provider for AWS reports that.

        "Not found" is no proof, since providers also say so after a failed request.
        """
        return _Condition("InfrastructureReady", "False", "InstanceTerminated") in self.status.conditions

    @property
    def mark(self) -> str | None:
        """Return the value of its delete-machine annotation."""
        return self.metadata.annotations.get(DELETE_MACHINE)


class MachineList(ApiStruct, frozen=True):
    """The answer to a list request."""

    items: tuple[Machine, ...] = ()


class _TargetStatus(ApiStruct, frozen=True):
    conditions: tuple[_Condition, ...] = ()
    v1beta2: _TargetStatus | None = None

    @property
    def is_paused(self) -> bool:
        """Return the Paused condition, which also covers the Cluster's spec.paused. v1beta1 has it under v1beta2."""
        is_set = any((condition.type, condition.status) == ("Paused", "True") for condition in self.conditions)
        return is_set or (self.v1beta2 is not None and self.v1beta2.is_paused)


class _TargetSpec(ApiStruct, frozen=True):
    cluster_name: str = ""


class Target(ApiStruct, frozen=True):
    """A MachineDeployment, or another scalable object of Cluster API."""

    metadata: ObjectMeta
    spec: _TargetSpec = _TargetSpec()
    status: _TargetStatus = _TargetStatus()

    @property
    def is_paused(self) -> bool:
        """Return whether Cluster API has stopped reconciling it."""
        return _PAUSED in self.metadata.annotations or self.status.is_paused


class TargetState(NamedTuple):
    """A state is one reading of a target. `machines` are sorted by name."""

    scale: dict[str, Any]
    machines: tuple[Machine, ...] = ()

    @property
    def uid(self) -> str:
        """Return the UID of the target."""
        return str(self.scale.get("metadata", {}).get("uid", ""))

    @property
    def selector(self) -> str:
        """Return the label selector of its Machines."""
        return str(self.scale.get("status", {}).get("selector") or "")

    @property
    def replicas(self) -> int:
        """Return spec.replicas."""
        return int(self.scale.get("spec", {}).get("replicas", 0))

    @property
    def live(self) -> list[Machine]:
        """Return the Machines that are not being deleted."""
        return [each for each in self.machines if each.metadata.deletion_timestamp is None]

    @property
    def doomed(self) -> set[str]:
        """Return the ids of the marked Machines that Cluster API will delete to get down to the replicas."""
        live = self.live
        return {
            each.id for each in [each for each in live if each.mark is not None][: max(0, len(live) - self.replicas)]
        }

    @property
    def keeps(self) -> str:
        """Return why lowering the replicas might delete a Machine other than the marked one, or ""."""
        live = self.live
        if len({owner.uid for each in live if (owner := controller_of(each.metadata))}) > 1:
            return "the target is rolling out"
        if any(each.mark not in {None, OUR_MARK} for each in live):
            return f"someone else has annotated a Machine with {DELETE_MACHINE}"
        return ""
