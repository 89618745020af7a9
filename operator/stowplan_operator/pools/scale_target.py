"""This module implements mode Scale on an object's scale subresource, and with Cluster API on its Machines.

The scale subresource cannot say which instance goes. Cluster API can: on scale-down a MachineSet first deletes the
Machines that are already being deleted, then those annotated delete-machine, by name (machineset_deletion_order.go).
Other targets are therefore only scaled up.

Replicas are always written as an absolute number, computed from a fresh read and guarded by its resourceVersion.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from http import HTTPStatus
from typing import Any, Final, NamedTuple

import msgspec

from stowplan_autoscaling.supply.pools import Offer
from stowplan_operator.api.call import MERGE_PATCH, Call, Caller, encode
from stowplan_operator.api.kinds import Resource
from stowplan_operator.api.pool_rights import scale_rights
from stowplan_operator.api.rights import Right
from stowplan_scheduler.objects import ObjectMeta, controller_of
from stowplan_scheduler.objects.meta import ApiStruct

from .definition import Definition, not_allowed
from .providers import Inventory, Member, NotNowError, selected
from .report import TARGET_NOT_FOUND, PoolError
from .settings import PoolSettings
from .view import ClusterView

CLUSTER_API: Final = "cluster.x-k8s.io"
DELETE_MACHINE: Final = f"{CLUSTER_API}/delete-machine"
_PAUSED: Final = f"{CLUSTER_API}/paused"
OUR_MARK: Final = "stowplan"
"""This is the value of the annotation. Cluster API only checks that the annotation exists."""

_WITH_MACHINES: Final = frozenset({"MachineDeployment", "MachineSet"})
_REQUESTED: Final = "requested-"
"""This prefixes the ids of replicas that have no instance yet."""

_ATTEMPTS: Final = 3


class _Named(ApiStruct, frozen=True):
    name: str = ""


class _MachineSpec(ApiStruct, frozen=True):
    provider_id: str | None = msgspec.field(default=None, name="providerID")


class _MachineStatus(ApiStruct, frozen=True):
    node_ref: _Named | None = None


class _Machine(ApiStruct, frozen=True):
    metadata: ObjectMeta
    spec: _MachineSpec = _MachineSpec()
    status: _MachineStatus = _MachineStatus()

    @property
    def id(self) -> str:
        return self.spec.provider_id or self.unregistered_id

    @property
    def unregistered_id(self) -> str:
        """Return the id until it has a node. The start-up timeout must not restart when it gets a provider ID."""
        return f"machine-{self.metadata.name}"

    @property
    def mark(self) -> str | None:
        return self.metadata.annotations.get(DELETE_MACHINE)


class _Machines(ApiStruct, frozen=True):
    items: tuple[_Machine, ...] = ()


class _Condition(ApiStruct, frozen=True):
    type: str = ""
    status: str = ""


class _TargetStatus(ApiStruct, frozen=True):
    conditions: tuple[_Condition, ...] = ()
    v1beta2: _TargetStatus | None = None

    @property
    def is_paused(self) -> bool:
        """Return the Paused condition, which also covers the Cluster's spec.paused. v1beta1 has it under v1beta2."""
        return _Condition("Paused", "True") in self.conditions or (self.v1beta2 is not None and self.v1beta2.is_paused)


class _Target(ApiStruct, frozen=True):
    metadata: ObjectMeta
    status: _TargetStatus = _TargetStatus()


class _State(NamedTuple):
    """A state is one reading of a target. `machines` are sorted by name."""

    scale: dict[str, Any]
    machines: tuple[_Machine, ...] = ()

    @property
    def replicas(self) -> int:
        return int(self.scale.get("spec", {}).get("replicas", 0))

    @property
    def live(self) -> list[_Machine]:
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


class ScaledObject:
    """This class is the provider of one pool in mode Scale."""

    def __init__(self, client: Caller, view: ClusterView, definition: Definition, settings: PoolSettings) -> None:
        assert definition.spec.target is not None
        self._client = client
        self._view = view
        self._definition = definition
        self._target = target = definition.spec.target
        self._allowed = settings.allowed_resources(target.group, target.namespace, target.name)
        self._version = target.api_version.partition("/")[2]
        self._has_machines = target.group == CLUSTER_API and target.kind in _WITH_MACHINES
        self._machines = Resource(kind="Machine", plural="machines", group=CLUSTER_API, version=self._version)
        self._resource: Resource | None = None
        self._last = _State({})

    async def rights(self) -> tuple[Right, ...]:
        """Return the RBAC permissions that the pool needs in the target's namespace."""
        resource = await self._discover()
        rights = scale_rights(resource.group, resource.plural, self._target.name, machines=self._has_machines)
        # Older Roles do not grant the target itself, and their pools keep running.
        return tuple(each for each in rights if each.subresource or each.resource != resource.plural)

    async def read(self) -> Inventory:
        """Return the inventory. It lists replicas without an instance too, so the start-up timeout applies to them."""
        state = self._last = await self._state()
        problem = ""
        if self._has_machines:
            doomed = state.doomed
            members = [self._member(each, doomed) for each in state.machines]
            keeps = state.keeps
            # In a management cluster they would all look like instances that never registered, and be deleted.
            if any(each.status.node_ref for each in state.live) and not any(each.node for each in members):
                problem = f"the nodes of {self._target} are not in this cluster"
        else:
            members = selected(self._definition, self._view)
            keeps = f"a {self._target.kind} cannot be told which node to remove"
        missing = state.replicas - sum(not each.leaving for each in members)
        members += [Member(f"{_REQUESTED}{number}") for number in range(missing)]
        is_paused = await self._is_paused()
        return Inventory(
            size=state.replicas,
            members=tuple(members),
            owns=self._has_machines,
            keeps=keeps,
            problem=problem,
            paused=f"{self._target} is paused, or its Cluster is" if is_paused else "",
            note=f"a pause would go unnoticed: the operator may not get {self._target}" if is_paused is None else "",
        )

    async def grow(self, size: int, offers: Sequence[Offer]) -> None:
        """Add replicas, and retry conflicts while the replicas are as expected: status updates cause them too."""
        for _ in range(_ATTEMPTS):
            state = _State(await self._scale())
            if state.replicas != size:
                raise NotNowError("someone else has changed the replicas")
            if await self._resize(state, size + len(offers)):
                return
        raise NotNowError("the target keeps changing")

    async def release(self, ids: Collection[str]) -> None:
        """Mark the Machines, then lower the replicas to the number of Machines that stay."""
        state = await self._state()
        live, doomed = state.live, state.doomed
        going = [each for each in live if (each.id in ids or each.unregistered_id in ids) and each.id not in doomed]
        missing = max(0, state.replicas - len(live))
        cancelled = min(missing, sum(each.startswith(_REQUESTED) for each in ids))
        if not going and not cancelled:
            return
        for machine in going:
            if machine.id not in ids or not machine.spec.provider_id:
                self._check_has_no_node(machine)
        if state.keeps or (going and missing > cancelled):
            raise NotNowError(state.keeps or "the target is still creating Machines")
        replicas = min(state.replicas, len(live) + missing - cancelled - len(doomed) - len(going))
        if replicas < self._definition.spec.min:
            raise NotNowError("the pool is at its minimum")
        await self._unmark(state, ids)
        for machine in going:
            await self._mark(machine, OUR_MARK)
        if replicas < state.replicas and not await self._resize(state, replicas):
            raise NotNowError("the target keeps changing")

    async def undo(self, releasing: Collection[str]) -> None:
        """Remove our marks for which the replicas were never lowered."""
        await self._unmark(self._last, releasing)

    def _check_has_no_node(self, machine: _Machine) -> None:
        """Refuse to give up a Machine with a node. It was not drained, and Cluster API drains only with a nodeRef."""
        nodes, named = self._view.nodes, machine.status.node_ref
        if (named and named.name in nodes) or any(node.spec.provider_id == machine.id for node in nodes.values()):
            raise NotNowError(f"Machine {machine.metadata.name} has a node, but its nodeRef or provider ID differs")

    def _member(self, machine: _Machine, doomed: Collection[str]) -> Member:
        """Return a Machine as a member. Its provider ID must match, as another cluster may have the same node names."""
        node = self._view.nodes.get(machine.status.node_ref.name) if machine.status.node_ref else None
        if node is not None and node.spec.provider_id != machine.id:
            node = None
        leaving = machine.metadata.deletion_timestamp is not None or machine.id in doomed
        return Member(machine.unregistered_id if node is None else machine.id, node, leaving)

    # ---- requests ----------------------------------------------------------------------------

    async def _discover(self) -> Resource:
        if self._resource is not None:
            return self._resource
        target = self._target
        reply = await self._client.call(Call("GET", f"/apis/{target.api_version}"))
        served = [] if reply.status == HTTPStatus.NOT_FOUND else reply.sure().json().get("resources") or []
        found = next((each for each in served if each["kind"] == target.kind and "/" not in each["name"]), None)
        if found is None:
            raise PoolError(TARGET_NOT_FOUND, f"the cluster has no kind {target.kind} in {target.api_version}")
        if found["name"] not in self._allowed:
            raise not_allowed(self._definition.spec)
        if not any(each["name"] == f"{found['name']}/scale" for each in served):
            raise PoolError(TARGET_NOT_FOUND, f"kind {target.kind} has no scale subresource")
        if found["namespaced"] != bool(target.namespace):
            need = "is required" if found["namespaced"] else "must be empty"
            raise PoolError(TARGET_NOT_FOUND, f"spec.target.namespace {need} for kind {target.kind}")
        self._resource = Resource(kind=target.kind, plural=found["name"], group=target.group, version=self._version)
        return self._resource

    async def _path(self) -> str:
        return (await self._discover()).path(self._target.name, self._target.namespace, "scale")

    async def _scale(self) -> dict[str, Any]:
        reply = await self._client.call(Call("GET", await self._path()))
        if reply.status == HTTPStatus.NOT_FOUND:
            raise PoolError(TARGET_NOT_FOUND, f"{self._target} does not exist")
        scale: dict[str, Any] = reply.sure().json()
        return scale

    async def _is_paused(self) -> bool | None:
        """Returns whether Cluster API has stopped reconciling the target, or None if RBAC does not let us know."""
        if self._target.group != CLUSTER_API:
            return False
        path = (await self._discover()).path(self._target.name, self._target.namespace)
        reply = await self._client.call(Call("GET", path))
        if reply.status == HTTPStatus.FORBIDDEN:
            return None
        target = msgspec.json.decode(reply.sure().body, type=_Target)
        return _PAUSED in target.metadata.annotations or target.status.is_paused

    async def _state(self) -> _State:
        scale = await self._scale()
        if not self._has_machines:
            return _State(scale)
        selector = scale.get("status", {}).get("selector")
        if not selector:
            # An empty selector would match every Machine of the namespace.
            raise PoolError(TARGET_NOT_FOUND, f"{self._target} has no status.selector yet: is Cluster API running?")
        path = self._machines.path(namespace=self._target.namespace)
        reply = await self._client.call(Call("GET", path, (("labelSelector", selector),)))
        machines: Iterable[_Machine] = msgspec.json.decode(reply.sure().body, type=_Machines).items
        return _State(scale, tuple(sorted(machines, key=lambda each: each.metadata.name)))

    async def _resize(self, state: _State, replicas: int) -> bool:
        """Set the replicas. Return False if the target has changed since it was read."""
        body = encode({**state.scale, "spec": {"replicas": replicas}})
        reply = await self._client.call(Call("PUT", await self._path(), body=body))
        return reply.status != HTTPStatus.CONFLICT and reply.sure().is_success

    async def _unmark(self, state: _State, but: Collection[str]) -> None:
        doomed = state.doomed
        for machine in state.live:
            if machine.mark == OUR_MARK and machine.id not in doomed and machine.id not in but:
                await self._mark(machine, None)

    async def _mark(self, machine: _Machine, value: str | None) -> None:
        meta = machine.metadata
        body = encode({"metadata": {"uid": meta.uid, "annotations": {DELETE_MACHINE: value}}})
        path = self._machines.path(meta.name, self._target.namespace)
        (await self._client.call(Call("PATCH", path, body=body, content_type=MERGE_PATCH))).sure()
