"""Carries out the engine's decisions for pools in modes Scale and Kwok, and undoes what was left half-done."""

from __future__ import annotations

import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.cluster_autoscaler.cluster_state import TIMEOUT
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import (
    AddTaint,
    DeleteInstances,
    DeleteNode,
    IncreaseSize,
    LoopResult,
    RemoveTaint,
)
from stowplan_autoscaling.supply.cluster_autoscaler.node_groups import InstanceError
from stowplan_autoscaling.supply.cluster_autoscaler.scale_down.eligibility import SCALE_DOWN_DISABLED_KEY
from stowplan_autoscaling.supply.cluster_autoscaler.taints import DELETION_CANDIDATE
from stowplan_autoscaling.supply.own_pools.drains import is_protected
from stowplan_autoscaling.supply.own_pools.groups import pool_of
from stowplan_autoscaling.supply.own_pools.orchestrator import spread
from stowplan_operator.api.call import Caller
from stowplan_operator.api.errors import ApiError
from stowplan_scheduler.objects import Node

from .drain import Drain, DrainFailedError
from .engine import Engine
from .node_marks import Mark, freeing_command, mark_of, set_mark
from .providers import NotNowError, instance_id
from .report import (
    API_ERROR,
    CORDON_NOT_REMOVED,
    SCALE_DOWN_FAILED,
    SCALE_DOWN_STARTED,
    SCALE_UP_FAILED,
    SCALED_DOWN,
    SCALED_UP,
    PoolError,
    PoolEvent,
    node_count,
    pod_count,
)
from .running import RunningPool
from .view import ClusterView

log = logging.getLogger("stowplan.operator.pools")

_FAILURES: Final = (ApiError, NotNowError, PoolError)
_SHUTDOWN_TIME: Final = 15 * MINUTE
"""How long a released node stays cordoned when its pool can no longer tell whether it is really being deleted."""


class Actor:
    """Acts for all pools. `pools` is the controller's mapping by name."""

    def __init__(
        self, client: Caller, view: ClusterView, pools: Mapping[str, RunningPool], emit: Callable[[PoolEvent], None]
    ) -> None:
        self._client = client
        self._view = view
        self._pools = pools
        self._emit = emit
        self._released: dict[str, int] = {}
        self._stalled: set[str] = set()
        """UIDs of nodes to uncordon even though their pool cannot be read."""
        self.written: dict[str, Node] = {}
        """Nodes by name as this scan has written them. The view shows them only from the next scan on."""

    async def carry_out(self, engine: Engine, result: LoopResult, now: int) -> Counter[str]:
        """Returns the nodes that were added, by group.

        DecreaseTargetSize needs no case: providers list every replica as an instance, so the engine names them.
        """
        orders: dict[str, list[str]] = defaultdict(list)
        for decision in result.decisions:
            match decision:
                case IncreaseSize():
                    orders[pool_of(decision.group)] += [decision.group] * decision.amount
                case DeleteInstances():
                    await self._give_up(engine, decision, now)
                case DeleteNode():
                    await self._start_drain(engine, decision, now)
                case AddTaint() if decision.taint.key == DELETION_CANDIDATE:
                    await self._mark_candidate(engine, decision.node, Mark.UNNEEDED, now)
                case RemoveTaint() if decision.key == DELETION_CANDIDATE:
                    await self._mark_candidate(engine, decision.node, Mark.NONE, now)
        added: Counter[str] = Counter()
        for pool in self._pools.values():
            if pool.name in orders:
                why = f"for {pod_count(len(result.scale_up.triggered))}"
                added.update(await self._grow(engine, pool, orders[pool.name], why, now))
            elif groups := _order_for_minimum(engine, pool, now):
                added.update(await self._grow(engine, pool, groups, "to reach the minimum", now))
            elif late := pool.to_give_up(now):
                why = "vanished or did not start" if any(member.is_lost for member in late) else "did not start in time"
                await self._release(pool, [member.id for member in late], why)
        return added

    async def _grow(self, engine: Engine, pool: RunningPool, groups: list[str], why: str, now: int) -> list[str]:
        """Add a node for each entry of `groups`, and return the entries that got one."""
        assert pool.provider is not None
        assert pool.inventory is not None
        # The engine counts instances as gone once it gives them up, but their release may have failed.
        room = max(0, pool.state.room)
        _withdraw(engine, groups[room:], now)
        groups = groups[:room]
        if not groups:
            return []
        size, amount, pool.grew_at = pool.inventory.size, len(groups), now
        try:
            await pool.provider.grow(size, [pool.state.groups.purchases[group].offer for group in groups])
        except _FAILURES as error:
            if _is_transient(error):
                # The next scan reads whether it happened.
                _withdraw(engine, groups, now)
            else:
                for group, count in Counter(groups).items():
                    engine.autoscaler.scale_up_failed(group, count, InstanceError(message=str(error)), now)
            self._tell(pool, SCALE_UP_FAILED, f"could not add {node_count(amount)}: {error}")
            return []
        message = f"from {size} to {node_count(size + amount)} {why}"
        if amount == room:
            message += "; that is the pool's maximum"
        self._tell(pool, SCALED_UP, message, amount)
        return groups

    async def _give_up(self, engine: Engine, decision: DeleteInstances, now: int) -> None:
        """Instances that never became nodes."""
        pool, count = self._pools[pool_of(decision.group)], len(decision.instances)
        state = engine.autoscaler.cluster_state
        if state.backoff.status(decision.group, now) is None:
            state.register_failed_scale_up(decision.group, count, InstanceError(code=TIMEOUT), now)
        await self._release(pool, decision.instances, "did not start in time")

    async def _release(self, pool: RunningPool, ids: Sequence[str], why: str) -> None:
        assert pool.provider is not None
        try:
            await pool.provider.release(ids)
        except _FAILURES as error:
            log.warning("overdue instances not removed", extra={"pool": pool.name, "error": error})
        else:
            self._tell(pool, SCALE_UP_FAILED, f"gave up {node_count(len(ids))} that {why}")

    async def _mark_candidate(self, engine: Engine, name: str, mark: Mark, now: int) -> None:
        pool = self._pools[pool_of(engine.observer.observation.nodes[name].group or "")]
        if pool.stopped is None and pool.inventory is not None and pool.inventory.owns and name not in pool.leaving:
            await self._try_mark(self._view.nodes[name], pool.name, mark, now)

    async def _try_mark(self, node: Node, pool: str, mark: Mark, now: int) -> str:
        """Returns why it failed, or ""."""
        try:
            self.written[node.metadata.name] = await set_mark(self._client, self._view, node, pool, mark, now)
        except _FAILURES as error:
            log.warning("node not updated", extra={"node": node.metadata.name, "error": error})
            return str(error)
        return ""

    # ---- drains ------------------------------------------------------------------------------

    async def _start_drain(self, engine: Engine, decision: DeleteNode, now: int) -> None:
        pool, node = self._pools[pool_of(decision.group)], self._view.nodes[decision.node]
        self._stalled.discard(node.metadata.uid)
        pool.drains[decision.node] = Drain(self._client, node, decision, partial(_objection, engine, decision), now)
        failure = await self._try_mark(node, pool.name, Mark.DRAINING, now)
        if failure:
            pool.failed_drains[decision.node] = now
            self._end_drain(engine, pool, decision.node, failure, now)
        else:
            self._tell(pool, SCALE_DOWN_STARTED, f"draining node {decision.node}; pods to evict: {len(decision.evict)}")

    async def advance_drains(self, engine: Engine, now: int) -> None:
        """One step of each. A drain ends at once if its pool has stopped or the node is no longer the pool's."""
        known = engine.autoscaler.scale_down.actuator.status()
        for pool in self._pools.values():
            own = {node.metadata.uid for node in pool.nodes} if pool.drains else set()
            for name, drain in list(pool.drains.items()):
                if pool.stopped is not None and pool.stopped.reason == API_ERROR:
                    if drain.is_stalled(now):
                        self._stalled.add(drain.node.metadata.uid)
                        self._end_drain(engine, pool, name, pool.stopped.message, now)
                    continue
                if pool.stopped is not None or pool.provider is None:
                    self._end_drain(engine, pool, name, "the pool has stopped", now)
                    continue
                if name not in known.empty | known.drained:
                    self._end_drain(engine, pool, name, "the last scan failed", now)
                    continue
                try:
                    if _is_kept(self._view.nodes.get(name)):
                        raise DrainFailedError("it must not be disrupted")  # noqa: TRY301
                    if reason := engine.autoscaler.drains.why_profiles_keep(name):
                        raise DrainFailedError(reason)  # noqa: TRY301
                    if drain.node.metadata.uid not in own or await drain.step(pool.provider, now):
                        self._end_drain(engine, pool, name, "", now)
                except DrainFailedError as error:
                    pool.failed_drains[name] = now
                    self._end_drain(engine, pool, name, str(error), now)

    def _end_drain(self, engine: Engine, pool: RunningPool, name: str, failure: str, now: int) -> None:
        """After a failure `clean_up` uncordons the node."""
        drain = pool.drains.pop(name)
        engine.autoscaler.deletion_ended(name, now, deleted=not failure)
        if failure:
            self._tell(pool, SCALE_DOWN_FAILED, f"node {name} stays: {failure}")
        else:
            self._released[drain.node.metadata.uid] = now
            self._tell(pool, SCALED_DOWN, f"removed node {name}")

    # ---- leftovers ---------------------------------------------------------------------------

    async def clean_up(self, now: int) -> None:
        """Undo every mark that no drain and no deletion accounts for. Needs inventories that were just read."""
        self._released = {uid: at for uid, at in self._released.items() if at + _SHUTDOWN_TIME > now}
        self.written = {}
        unsure: set[str] = set()
        for pool in self._pools.values():
            if pool.stopped is not None and pool.stopped.reason == API_ERROR:
                unsure.add(pool.name)
            elif pool.provider is not None and pool.inventory is not None:
                try:
                    await pool.provider.undo([instance_id(each.node) for each in pool.drains.values()])
                except _FAILURES as error:
                    log.warning("deletion mark not removed", extra={"pool": pool.name, "error": error})
                    unsure.add(pool.name)
        failures: dict[str, dict[str, str]] = defaultdict(dict)
        for node in list(self._view.nodes.values()):
            name, state = mark_of(node)
            if not state:
                self._stalled.discard(node.metadata.uid)
            elif node.metadata.uid in self._stalled or (
                name not in unsure and not self._is_wanted(node, self._pools.get(name), state)
            ):
                failure = await self._try_mark(node, name, Mark.NONE, now)
                if failure and freeing_command(node):
                    failures[name][node.metadata.name] = failure
        for pool in self._pools.values():
            pool.leftover = self._leftover(failures[pool.name]) if pool.name in failures else None

    def _leftover(self, failures: Mapping[str, str]) -> PoolError:
        """Return the condition for the nodes that could not be freed. `failures` has the cause by node."""
        first = min(failures, key=lambda name: (not self._view.nodes[name].spec.unschedulable, name))
        message = (
            f"the pool cannot remove its cordon or taint from {some_of(sorted(failures))}. "
            f"Run `{freeing_command(self._view.nodes[first])}`. The cause: {failures[first]}"
        )
        return PoolError(CORDON_NOT_REMOVED, message)

    def _is_wanted(self, node: Node, pool: RunningPool | None, state: str) -> bool:
        if pool is None or pool.provider is None or pool.inventory is None:
            return node.metadata.uid in self._released
        if node.metadata.name in pool.leaving:
            return True
        if node not in pool.nodes:
            # Cluster API can delete a Machine before its Node.
            return node.metadata.uid in self._released
        return state == Mark.UNNEEDED and pool.stopped is None

    def _tell(self, pool: RunningPool, reason: str, message: str, nodes: int = 1) -> None:
        self._emit(PoolEvent(pool.name, pool.uid, reason, message, nodes))


def _order_for_minimum(engine: Engine, pool: RunningPool, now: int) -> list[str]:
    """Tell the engine of the nodes that a pool lacks for its minimum, and return the group of each."""
    if pool.provider is None or pool.definition is None or pool.inventory is None:
        return []
    table, state = engine.autoscaler.table, engine.autoscaler.cluster_state
    groups = [table.groups[group] for group in pool.state.groups.purchases]
    if not pool.state.may_grow or any(state.backoff.status(group.id, now) for group in groups):
        return []
    order: list[str] = []
    for share in spread(table, groups, min(pool.definition.spec.min - pool.inventory.size, pool.state.room)):
        state.register_scale_up(share.group, share.increase, now)
        order += [share.group.id] * share.increase
    return order


def _withdraw(engine: Engine, groups: list[str], now: int) -> None:
    """Tell the engine that one node of each entry will not come."""
    for group in groups:
        engine.autoscaler.cluster_state.register_scale_up(engine.autoscaler.table.groups[group], -1, now)


def _objection(engine: Engine, decision: DeleteNode, now: int) -> str:
    moves = engine.autoscaler.pods_to_move(decision.node, now)
    return f"a pod on it cannot be moved ({moves.reason})" if moves is not None and moves.blocking else ""


def _is_kept(node: Node | None) -> bool:
    return node is not None and (
        is_protected(node.metadata) or node.metadata.annotations.get(SCALE_DOWN_DISABLED_KEY) == "true"
    )


def _is_transient(error: Exception) -> bool:
    if isinstance(error, ApiError):
        return error.status in {0, HTTPStatus.TOO_MANY_REQUESTS} or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return isinstance(error, NotNowError)
