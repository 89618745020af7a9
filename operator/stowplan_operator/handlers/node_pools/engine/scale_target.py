"""This module implements mode Scale on an object's scale subresource, and with Cluster API on its Machines.

The scale subresource cannot say which instance goes. Cluster API can: on scale-down a MachineSet first deletes the
Machines that are already being deleted, then those annotated delete-machine, by name (machineset_deletion_order.go).
Other targets are therefore only scaled up.

Replicas are always written as an absolute number, computed from a fresh read and guarded by its resourceVersion.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from http import HTTPStatus
from typing import Any, Final

import msgspec

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.pools import SPOT, Offer
from stowplan_operator.api.call import MERGE_PATCH, Call, Caller, encode
from stowplan_operator.api.kinds import NODES, Resource
from stowplan_operator.api.pool_rights import scale_rights
from stowplan_operator.api.rights import Right
from stowplan_scheduler.objects import Node

from .cluster_identity import cluster_name, has_joined, names_only_other_clusters
from .definition import Definition, not_allowed
from .lost_machines import foreign_or_lost, lost_together, nodes_lost
from .machines import CLUSTER_API, CLUSTER_NAME, DELETE_MACHINE, OUR_MARK, Machine, MachineList, Target, TargetState
from .providers import Inventory, Member, NotNowError, selected
from .report import SCALE_DOWN_FAILED, SCALE_UP_FAILED, TARGET_NOT_FOUND, PoolError
from .settings import PoolSettings
from .target_history import MOST_ATTEMPTS, MOST_UNDONE, TargetHistory
from .view import ClusterView

_WITH_MACHINES: Final = frozenset({"MachineDeployment", "MachineSet"})
_REQUESTED: Final = "requested-"
"""This prefixes the ids of replicas that have no instance yet."""

_ATTEMPTS: Final = 3


class ScaledObject:
    """The provider of one pool in mode Scale. `client` reaches the target, and `node_client` its nodes."""

    def __init__(
        self, client: Caller, node_client: Caller, view: ClusterView, definition: Definition, settings: PoolSettings
    ) -> None:
        assert definition.spec.target is not None
        self._client = client
        self._node_client = node_client
        self._view = view
        self._definition = definition
        self._target = target = definition.spec.target
        self._allowed = settings.allowed_resources(target.group, target.namespace, target.name)
        self._cluster = "the cluster of --management-kubeconfig" if settings.management_kubeconfig else "the cluster"
        self._version = target.api_version.partition("/")[2]
        self._has_machines = target.group == CLUSTER_API and target.kind in _WITH_MACHINES
        self._machines = Resource(kind="Machine", plural="machines", group=CLUSTER_API, version=self._version)
        self._resource: Resource | None = None
        self._last = TargetState({})
        self._read_at = 0
        self._is_sparing = False
        self.history = TargetHistory()

    async def rights(self) -> tuple[Right, ...]:
        """Return the RBAC permissions that the pool needs in the target's namespace."""
        resource = await self._discover()
        rights = scale_rights(resource.group, resource.plural, self._target.name, machines=self._has_machines)
        # Older Roles do not grant the target itself, and their pools keep running.
        return tuple(each for each in rights if each.subresource or each.resource != resource.plural)

    async def read(self, now: int) -> Inventory:
        """Return the inventory. It lists replicas without an instance too, so the start-up timeout applies to them."""
        state, target = await self._state(), await self._get_target()
        if state.uid != self.history.uid:
            self.history = TargetHistory(state.uid)
        if self._has_machines and (problem := await self._why_foreign(state, target)):
            # Even the marks on its Machines are another operator's.
            self._last = TargetState({})
            return Inventory(size=0, members=(), problem=problem)
        spared = await self._find_lost(state, target)
        self._last, self._read_at, self._is_sparing = state, now, bool(spared)
        self.history.note_read(now)
        self.history.orders.observe(state.replicas, now)
        self.history.removals.observe(state.replicas, now)
        if self._has_machines:
            members, keeps = self._members(state, spared, now), self._keeps(state)
        else:
            members = selected(self._definition, self._view)
            missing = state.replicas - sum(not member.leaving for member in members)
            self.history.waits.update({}, max(0, missing), now)
            members += self._requested()
            keeps = f"a {self._target.kind} cannot be told which node to remove"
        trouble = None
        if self.history.removals.must_wait(now):
            keeps = "the last ones were undone"
            trouble = PoolError(SCALE_DOWN_FAILED, f"backing off: {self._conflict('scale-downs')}")
        if spared:
            trouble = nodes_lost(spared, self._target.namespace)
        is_unreadable = target is None and self._target.group == CLUSTER_API
        return Inventory(
            size=state.replicas,
            members=tuple(members),
            owns=self._has_machines,
            keeps=keeps,
            trouble=trouble,
            paused=f"{self._target} is paused, or its Cluster is" if target is not None and target.is_paused else "",
            note=f"a pause would go unnoticed: the operator may not get {self._target}" if is_unreadable else "",
        )

    async def grow(self, size: int, offers: Sequence[Offer]) -> None:
        """Add replicas, and retry conflicts while the replicas are as expected: status updates cause them too."""
        if exhausted := self.history.replacements.exhausted:
            message = (
                f"{MOST_ATTEMPTS} new Machines in a row did not start, lost their nodes or are stuck in deletion. "
                f"Check the infrastructure provider, then repair or delete {some_of(exhausted)}"
            )
            raise PoolError(SCALE_UP_FAILED, message)
        orders = self.history.orders
        if orders.undone >= MOST_UNDONE:
            # This allows one order after the back-off.
            orders.undone -= 1
            raise PoolError(SCALE_UP_FAILED, self._conflict("scale-ups"))
        self.history.removals.forget()
        for _ in range(_ATTEMPTS):
            state = TargetState(await self._scale())
            if state.replicas != size or state.uid != self._last.uid:
                raise NotNowError("someone else has changed the replicas")
            if await self._resize(state, size + len(offers)):
                orders.placed(size + len(offers), self._read_at)
                return
        raise NotNowError("the target keeps changing")

    async def release(self, ids: Collection[str]) -> None:
        """Mark the Machines, then lower the replicas to the number of Machines that stay."""
        state = await self._state()
        if state.uid != self._last.uid:
            raise NotNowError("the target has been replaced")
        live, doomed = state.live, state.doomed
        going = [each for each in live if (each.id in ids or each.unregistered_id in ids) and each.id not in doomed]
        # The replicas of Machines that are being deleted go too, or Cluster API would keep the marked ones instead.
        held = sum(machine.metadata.name in self.history.deletions.holding for machine in state.machines)
        missing = max(0, state.replicas - len(live) - held)
        cancelled = min(missing, sum(each.startswith(_REQUESTED) for each in ids))
        if not going and not cancelled:
            return
        for machine in going:
            if machine.id not in ids or not machine.spec.provider_id:
                await self._check_has_no_node(machine)
        keeps = self._keeps(state)
        if keeps or (going and missing > cancelled):
            raise NotNowError(keeps or "the target is still creating Machines")
        replicas = min(state.replicas, len(live) + missing - cancelled - len(doomed) - len(going))
        if replicas < self._definition.spec.min:
            raise NotNowError("the pool is at its minimum")
        await self._unmark(state, ids)
        for machine in going:
            await self._mark(machine, OUR_MARK)
        self.history.orders.forget()
        if replicas < state.replicas:
            if not await self._resize(state, replicas):
                raise NotNowError("the target keeps changing")
            self.history.removals.placed(replicas, self._read_at)

    async def undo(self, releasing: Collection[str]) -> None:
        """Remove our marks for which the replicas were never lowered."""
        await self._unmark(self._last, releasing)

    def _keeps(self, state: TargetState) -> str:
        """Return why lowering the replicas might delete a Machine other than the marked one, or ""."""
        if self._is_sparing and self.history.deletions.holding:
            # If that ended just then, Cluster API would choose between its replacement and the spared Machines.
            return "a Machine is still being deleted, and Cluster API could delete a lost one in its place"
        return state.keeps

    def _conflict(self, changes: str) -> str:
        return (
            f"something else has reset the replicas of {self._target} after {MOST_UNDONE} {changes} in a row. Look for "
            "spec.replicas in Git (Argo CD, Flux), replicas in the Cluster's managed topology, or a Cluster Autoscaler"
        )

    # ---- Machines and their nodes ------------------------------------------------------------

    async def _why_foreign(self, state: TargetState, target: Target | None) -> str:
        """Return why the target seems to be another cluster's, or ""."""
        if self.history.is_ours:
            return ""
        machines, cluster = state.machines, cluster_name(target, state)
        if cluster and not has_joined(machines, self._view):
            machines += await self._list_machines(f"{CLUSTER_NAME}={cluster}")
        joined = [machine for machine in machines if machine.status.node_ref]
        if has_joined(machines, self._view) or (joined and await self._node_exists(joined[0])):
            self.history.is_ours = True
            return ""
        problem = f"the nodes of {self._target} are not in this cluster"
        if names_only_other_clusters(self._view, self._target.namespace, cluster):
            return f"{problem}: the annotations of the nodes here name another Cluster"
        if joined:
            names = {machine.metadata.name for machine in joined}
            return f"{problem}: {foreign_or_lost(names, self._target.namespace)}"
        return ""

    async def _find_lost(self, state: TargetState, target: Target | None) -> set[str]:
        """Note which Machines have lost their nodes. Return those to spare, if one of them is the target's."""
        doomed = state.doomed
        lost = [machine for machine in state.live if machine.id not in doomed and await self._is_lost(machine)]
        is_spot = self._definition.spec.capacity_types == (SPOT,)
        # Spot instances can end at any time, and their Machines would fill the pool's maximum.
        may_spare = not is_spot and any(not machine.is_terminated for machine in lost)
        if may_spare and (cluster := cluster_name(target, state)):
            own = {machine.metadata.name for machine in state.machines}
            for machine in await self._list_machines(f"{CLUSTER_NAME}={cluster}"):
                if machine.metadata.name not in own and await self._is_lost(machine):
                    lost.append(machine)
        self.history.lost = {machine.metadata.name for machine in lost}
        return lost_together(lost) if may_spare else set()

    async def _is_lost(self, machine: Machine) -> bool:
        if machine.status.node_ref is None or machine.metadata.deletion_timestamp or self._node_of(machine):
            return False
        return machine.metadata.name in self.history.lost or not await self._node_exists(machine)

    def _members(self, state: TargetState, spared: set[str], now: int) -> list[Member]:
        """Return a member for each Machine, and for each replica that waits for one."""
        history, doomed = self.history, state.doomed
        machines = {machine.metadata.name: machine for machine in state.machines}
        nodes = {name: self._node_of(machine) for name, machine in machines.items()}
        staying = {machine.metadata.name for machine in state.live if machine.id not in doomed}
        joined = [name for name, machine in machines.items() if machine.status.node_ref]
        lost = history.lost & staying

        unfilled = max(0, state.replicas - len(staying))
        history.deletions.update({name: name in joined for name in machines if name not in staying}, unfilled, now)
        holding = history.deletions.holding
        has_node = {name: node is not None for name, node in nodes.items() if name in staying or name in holding}
        history.waits.update(has_node, unfilled - len(holding), now)
        if spared:
            history.waits.hold(spared & lost, now)

        timeout = self._definition.spec.autoscaling.max_node_provision_time
        failed = lost | holding
        if self._keeps(state):
            # Late Machines cannot be given up now, so they stay beside their replacements.
            failed |= {name for name, since in history.waits.by_machine.items() if since and since + timeout < now}
        history.replacements.update({name: node is not None for name, node in nodes.items()}, failed, timeout, now)

        members = []
        for name, machine in machines.items():
            since = history.waits.by_machine.get(name)
            if since is None or name not in staying:
                members.append(Member(machine.id, nodes[name], leaving=name not in staying))
            else:
                members.append(
                    Member(
                        machine.unregistered_id,
                        is_lost=name in lost,
                        is_terminated=machine.is_terminated,
                        deadline=since + timeout,
                    )
                )
        return members + self._requested()

    def _requested(self) -> list[Member]:
        """Return a member for each replica that has no instance yet."""
        timeout = self._definition.spec.autoscaling.max_node_provision_time
        return [
            Member(f"{_REQUESTED}{self._definition.name}/{since}-{number}", deadline=since + timeout)
            for number, since in enumerate(self.history.waits.without_machine)
        ]

    def _node_of(self, machine: Machine) -> Node | None:
        """Return a Machine's node. Its provider ID must match, as another cluster may have the same node names."""
        node = self._view.nodes.get(machine.status.node_ref.name) if machine.status.node_ref else None
        return node if node is not None and node.spec.provider_id == machine.id else None

    async def _node_exists(self, machine: Machine) -> bool:
        """Ask the API server for a Machine's node, since a nodeRef can be ahead of the watch of nodes."""
        if machine.status.node_ref is None:
            return False
        reply = await self._node_client.call(Call("GET", NODES.path(machine.status.node_ref.name)))
        if reply.status == HTTPStatus.NOT_FOUND:
            return False
        return msgspec.json.decode(reply.sure().body, type=Node).spec.provider_id == machine.id

    async def _check_has_no_node(self, machine: Machine) -> None:
        """Refuse to give up a Machine with a node. It was not drained, and Cluster API drains only with a nodeRef."""
        nodes, named = self._view.nodes, machine.status.node_ref
        if (named and named.name in nodes) or any(node.spec.provider_id == machine.id for node in nodes.values()):
            raise NotNowError(f"Machine {machine.metadata.name} has a node, but its nodeRef or provider ID differs")
        if named and (machine.metadata.name not in self.history.lost or await self._node_exists(machine)):
            raise NotNowError(f"Machine {machine.metadata.name} has just got a node")

    # ---- requests ----------------------------------------------------------------------------

    async def _discover(self) -> Resource:
        if self._resource is not None:
            return self._resource
        target = self._target
        reply = await self._client.call(Call("GET", f"/apis/{target.api_version}"))
        served = [] if reply.status == HTTPStatus.NOT_FOUND else reply.sure().json().get("resources") or []
        found = next((each for each in served if each["kind"] == target.kind and "/" not in each["name"]), None)
        if found is None:
            raise PoolError(TARGET_NOT_FOUND, f"{self._cluster} has no kind {target.kind} in {target.api_version}")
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

    async def _get_target(self) -> Target | None:
        """Return the target, or None if it is not Cluster API's or RBAC does not let us read it."""
        if self._target.group != CLUSTER_API:
            return None
        path = (await self._discover()).path(self._target.name, self._target.namespace)
        reply = await self._client.call(Call("GET", path))
        if reply.status == HTTPStatus.FORBIDDEN:
            return None
        return msgspec.json.decode(reply.sure().body, type=Target)

    async def _state(self) -> TargetState:
        state = TargetState(await self._scale())
        if not self._has_machines:
            return state
        if not state.selector:
            # An empty selector would match every Machine of the namespace.
            raise PoolError(TARGET_NOT_FOUND, f"{self._target} has no status.selector yet: is Cluster API running?")
        return TargetState(state.scale, await self._list_machines(state.selector))

    async def _list_machines(self, selector: str) -> tuple[Machine, ...]:
        path = self._machines.path(namespace=self._target.namespace)
        reply = await self._client.call(Call("GET", path, (("labelSelector", selector),)))
        machines: Iterable[Machine] = msgspec.json.decode(reply.sure().body, type=MachineList).items
        return tuple(sorted(machines, key=lambda each: each.metadata.name))

    async def _resize(self, state: TargetState, replicas: int) -> bool:
        """Set the replicas. Return False if the target has changed since it was read."""
        body = encode({**state.scale, "spec": {"replicas": replicas}})
        reply = await self._client.call(Call("PUT", await self._path(), body=body))
        return reply.status != HTTPStatus.CONFLICT and reply.sure().is_success

    async def _unmark(self, state: TargetState, but: Collection[str]) -> None:
        doomed = state.doomed
        for machine in state.live:
            if machine.mark == OUR_MARK and machine.id not in doomed and machine.id not in but:
                await self._mark(machine, None)

    async def _mark(self, machine: Machine, value: str | None) -> None:
        meta = machine.metadata
        body = encode({"metadata": {"uid": meta.uid, "annotations": {DELETE_MACHINE: value}}})
        path = self._machines.path(meta.name, self._target.namespace)
        (await self._client.call(Call("PATCH", path, body=body, content_type=MERGE_PATCH))).sure()
