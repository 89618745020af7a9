"""One scan of all pools: read what they have, let the engines decide, act, report.

Every scan starts from what the cluster shows. Only timers live in memory, and losing them delays a scale-down at worst.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from typing import Final

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import UP_IN_COOLDOWN, IncreaseSize, LoopResult
from stowplan_autoscaling.supply.cluster_autoscaler.scale_up import MAX_SIZE
from stowplan_autoscaling.supply.own_pools.groups import NodeKind, kind_of
from stowplan_operator.api.call import Call, Caller
from stowplan_operator.api.errors import ApiError
from stowplan_operator.api.kinds import Resource
from stowplan_operator.api.pool_rights import KWOK_POOLS, POOL_DRAINS
from stowplan_operator.api.reviews import may_not, review
from stowplan_operator.api.rights import Right
from stowplan_operator.resources.node_pool import KWOK, SCALE
from stowplan_scheduler.objects import Node

from . import report as words
from .acting import Actor
from .definition import define
from .engine import Engine
from .kept_nodes import kept_nodes
from .kwok import KwokNodes, has_started
from .node_marks import without_stale_cordon
from .notes import at_maximum, note_of, trouble_of
from .providers import counted
from .report import Figures, PoolError, PoolEvent, PoolReport, node_count, pod_count
from .running import PoolObject, RunningPool
from .scale_target import ScaledObject
from .settings import SWITCH, PoolSettings
from .view import ClusterView, Delta
from .workers import NO_PROFILES, Backlog, LiveProfiles

SOON: Final = 2 * SECOND
"""Time until the next scan while something is under way."""

_CONFIG_MAPS: Final = Resource(kind="ConfigMap", plural="configmaps")

Offload = Callable[[Callable[[], LoopResult]], Awaitable[LoopResult]]


class PoolController:
    """`namespace`: the operator's. `offload` runs an engine's loop, by default in a thread: it can take seconds.

    `management` reaches the targets of mode Scale, if `client` does not.
    """

    def __init__(
        self,
        client: Caller,
        view: ClusterView,
        settings: PoolSettings,
        namespace: str,
        emit: Callable[[PoolEvent], None],
        offload: Offload = asyncio.to_thread,
        management: Caller | None = None,
    ) -> None:
        self._management = management or client
        self._client = client
        self._view = view
        self._settings = settings
        self._namespace = namespace
        self._emit = emit
        self._offload = offload
        self._pools: dict[str, RunningPool] = {}
        self._engines: dict[bool, Engine] = {}
        self._behind: set[bool] = set()
        """Engines that have not had the view's last changes. After a failed scan they never will, and are replaced."""
        self._node_traits: object = None
        self._scanned_at = 0
        self._backlog = Backlog()
        self._actor = Actor(client, view, self._pools, emit)
        self.reports: dict[str, PoolReport] = {}
        """By UID."""

    async def scan(
        self, wanted: Sequence[PoolObject], now: int, *, queued: int = 0, profiles: LiveProfiles = NO_PROFILES
    ) -> int:
        """One scan of these pools, oldest first; returns the nanoseconds until the next is due.

        `queued`: pods in the queues of the scheduler workers. While some have not been tried yet, drains wait.
        """
        self._want(wanted)
        soon = min(SOON, self._settings.scan_interval)
        if self._view.is_behind:
            return soon // 4
        self._scanned_at = now
        for acts in self._behind:
            self._engines.pop(acts, None)
        deltas, self._behind = self._view.apply(), set(self._engines)
        self._follow_nodes(wanted)
        await self._read(now)
        await self._actor.clean_up(now)
        figures: dict[str, Figures] = {}
        is_busy = False
        for acts in (True, False):
            pools = [
                each
                for each in self._pools.values()
                if each.inventory and each.definition and each.definition.acts == acts
            ]
            if not pools:
                self._engines.pop(acts, None)
                continue
            engine, result = await self._decide(pools, deltas, queued, profiles, now, acts=acts)
            if acts:
                added = await self._actor.carry_out(engine, result, now)
                is_busy |= any(added.values()) or any(each.drains for each in pools)
                await self._actor.advance_drains(engine, now)
            else:
                added = Counter()
                for decision in result.decisions:
                    if isinstance(decision, IncreaseSize):
                        added[decision.group] += decision.amount
            is_busy |= result.scale_up.result == UP_IN_COOLDOWN or engine.has_new_pods(now)
            for pool in pools:
                figures[pool.name] = _figures(pool, engine, result, added)
                pool.trouble = trouble_of(pool, engine, result, now) or pool.trouble
                pool.note = note_of(pool, figures[pool.name], engine, result, drains_wait=self._backlog.delays(now))
                if not acts:
                    self._advise(pool, figures[pool.name])
        self._report(figures)
        return soon if is_busy else self._settings.scan_interval

    def stand_still(self, wanted: Sequence[PoolObject], why: PoolError) -> None:
        """Report that there can be no scan, as the cluster cannot be watched."""
        self._want(wanted)
        for pool in self._pools.values():
            pool.stopped, pool.trouble = pool.refusal or why, None
            self._stop_timers(pool)
        self._report({})

    # ---- which pools there are -----------------------------------------------------------------

    def _want(self, wanted: Sequence[PoolObject]) -> None:
        known = {pool.uid: pool for pool in self._pools.values()}
        pools = [known.get(each.uid) or RunningPool(name=each.name, uid=each.uid) for each in wanted]
        for pool, each in zip(pools, wanted, strict=True):
            if pool.generation != each.generation:
                self._define(pool, each)
        for pool in known.values():
            if pool not in pools:
                self._drop_drains(pool)
        self._pools.clear()
        self._pools.update((pool.name, pool) for pool in pools)

    def _sized_nodes(self) -> list[Node]:
        """Return the nodes that have reported their resources."""
        return [node for node in self._view.nodes.values() if node.status.allocatable]

    def _follow_nodes(self, wanted: Sequence[PoolObject]) -> None:
        """Define a pool that does not act again when the types or zones of its nodes change."""
        traits = [(node.metadata.labels, node.status.allocatable) for node in self._view.nodes.values()]
        if traits == self._node_traits:
            return
        self._node_traits = traits
        for found in wanted:
            pool = self._pools[found.name]
            if pool.provider is not None or pool.node_kinds == self._node_kinds(pool):
                continue
            last_good = pool.definition
            self._define(pool, found)
            if pool.refusal is not None and last_good is not None:
                # The last node of a type has gone, and its capacity is still known.
                pool.definition, pool.refusal = last_good, None
                pool.node_kinds = self._node_kinds(pool)

    def _node_kinds(self, pool: RunningPool) -> set[NodeKind]:
        definition = pool.definition
        return {kind_of(node) for node in self._sized_nodes() if definition is None or definition.selects(node)}

    def _define(self, pool: RunningPool, found: PoolObject) -> None:
        self._drop_drains(pool)
        pool.generation, pool.has_rights = found.generation, False
        previous = pool.provider
        pool.definition = pool.provider = pool.inventory = pool.refusal = None
        try:
            pool.definition = definition = define(
                found.name, found.uid, found.spec, self._settings, self._sized_nodes()
            )
        except PoolError as error:
            pool.refusal = error.with_traceback(None)
            return
        finally:
            pool.node_kinds = self._node_kinds(pool)
        if definition.spec.mode == KWOK:
            pool.provider = KwokNodes(self._client, self._view, definition, self._settings.max_kwok_nodes)
        elif definition.spec.mode == SCALE:
            pool.provider = ScaledObject(self._management, self._client, self._view, definition, self._settings)
            if isinstance(previous, ScaledObject):
                pool.provider.history = previous.history

    def _drop_drains(self, pool: RunningPool) -> None:
        """The next clean-up uncordons their nodes."""
        for name in pool.drains:
            if True in self._engines:
                self._engines[True].autoscaler.scale_down.actuator.ended(name)
        pool.drains.clear()

    # ---- what they have ------------------------------------------------------------------------

    async def _read(self, now: int) -> None:
        pools = list(self._pools.values())
        targets: dict[tuple[str, ...], str] = {}
        for pool in pools:
            pool.stopped, pool.trouble = pool.refusal, None
            if pool.definition is not None and pool.definition.spec.mode == SCALE:
                target = pool.definition.spec.target
                assert target is not None
                first = targets.setdefault((target.group, target.kind, target.namespace, target.name), pool.name)
                if first != pool.name:
                    self._stop(pool, PoolError(words.TARGET_CONFLICT, f"the older NodePool {first} scales {target}"))
        running = [pool for pool in pools if pool.stopped is None]
        await asyncio.gather(*(self._read_pool(pool, now) for pool in running))
        self._settle_claims(pool for pool in running if pool.provider is not None)
        self._settle_claims(pool for pool in running if pool.provider is None)
        paused = await self._switch() if running else None
        for pool in running:
            pool.stopped = pool.stopped or paused

    async def _read_pool(self, pool: RunningPool, now: int) -> None:
        assert pool.definition is not None
        if pool.provider is None:
            pool.inventory = counted(pool.definition, self._view)
            return
        try:
            if not pool.has_rights:
                await self._check_rights(pool)
            pool.inventory = await pool.provider.read(now)
            pool.trouble = pool.inventory.trouble
            if pool.inventory.problem:
                pool.stopped = PoolError(words.TARGET_NOT_FOUND, pool.inventory.problem)
            elif pool.inventory.paused:
                pool.stopped = PoolError(words.PAUSED, pool.inventory.paused)
        except ApiError as error:
            self._stop(pool, PoolError.of(error))
        except PoolError as error:
            self._stop(pool, error)
        except msgspec.DecodeError:
            self._stop(pool, PoolError(words.API_ERROR, "the target's server does not answer with Kubernetes objects"))

    def _stop(self, pool: RunningPool, why: PoolError) -> None:
        """Through a passing error the last inventory stays, or other pools would order the same nodes again."""
        pool.stopped = why
        self._stop_timers(pool)
        if why.reason != words.API_ERROR:
            self._drop_drains(pool)
            pool.inventory = None

    def _stop_timers(self, pool: RunningPool) -> None:
        """Keep the time until the pool is read again from counting toward maxNodeProvisionTime."""
        if not isinstance(pool.provider, ScaledObject):
            return
        pool.provider.history.note_unread(self._scanned_at)
        if pool.inventory is not None:
            pool.inventory = replace(pool.inventory, is_stale=True)
        if True in self._engines:
            self._engines[True].forget_scale_ups(pool.state)

    async def _check_rights(self, pool: RunningPool) -> None:
        """Before the first change, so that a missing permission cannot leave one half-done."""
        assert pool.definition is not None
        target = pool.definition.spec.target
        if isinstance(pool.provider, ScaledObject) and target is not None:
            rights = await pool.provider.rights()
            who = "the user of --management-kubeconfig" if self._settings.management_kubeconfig else "the operator"
            on_target = [right for right in rights if right not in POOL_DRAINS]
            await _require(self._management, on_target, target.namespace, who)
            await _require(self._client, [right for right in rights if right in POOL_DRAINS])
        else:
            await _require(self._client, (*POOL_DRAINS, *KWOK_POOLS))
        pool.has_rights = True

    def _settle_claims(self, pools: Iterable[RunningPool]) -> None:
        """A node counts in one pool: the oldest that provably owns it, else the oldest that selects it."""
        claimed: dict[str, str] = {}
        for pool in sorted(pools, key=lambda each: not (each.inventory and each.inventory.owns)):
            names = [node.metadata.name for node in pool.nodes]
            other = next((claimed[name] for name in names if name in claimed), None)
            if other is not None and pool.provider is not None:
                self._stop(pool, PoolError(words.TARGET_CONFLICT, f"NodePool {other} has the same nodes"))
                continue
            if other is not None and pool.inventory is not None:
                own = tuple(each for each in pool.inventory.members if each.node and each.node.key not in claimed)
                shared = node_count(len(names) - len(own))
                pool.trouble = PoolError(words.NODES_SHARED, f"{shared} left out: the older NodePool {other} has them")
                size = sum(not member.leaving for member in own)
                pool.inventory = replace(pool.inventory, size=size, members=own, is_duplicate=not own)
            claimed = dict.fromkeys(names, pool.name) | claimed

    async def _switch(self) -> PoolError | None:
        """Why all pools stand still, if they do. A typo in the value pauses them too."""
        reply = await self._client.call(Call("GET", _CONFIG_MAPS.path(SWITCH, self._namespace)))
        if reply.status == HTTPStatus.NOT_FOUND:
            return None
        if not reply.is_success:
            return PoolError.of(reply.error())
        if (reply.json().get("data") or {}).get("paused", "false").strip().lower() == "false":
            return None
        return PoolError(words.PAUSED, f"ConfigMap {self._namespace}/{SWITCH} pauses all pools")

    # ---- deciding and reporting ----------------------------------------------------------------

    async def _decide(
        self,
        pools: Sequence[RunningPool],
        deltas: Iterable[Delta],
        queued: int,
        profiles: LiveProfiles,
        now: int,
        *,
        acts: bool,
    ) -> tuple[Engine, LoopResult]:
        # Taken out while it runs: after an exception the next scan starts with a new one.
        engine = self._engines.pop(acts, None)
        if engine is None:
            engine, deltas = Engine(self._view.find_owner, acts=acts), self._view.everything()
        if acts:
            self._backlog.update(queued, engine.observer.observation, profiles, now)
        inputs = [pool.input(now, may_shrink=not self._backlog.delays(now)) for pool in pools]
        newest = {**self._view.nodes, **self._actor.written}
        nodes = {name: without_stale_cordon(node) for name, node in newest.items() if has_started(node)}
        result = await self._offload(partial(engine.run, deltas, nodes, inputs, profiles.in_cluster(self._view), now))
        self._engines[acts] = engine
        self._behind.discard(acts)
        return engine, result

    def _advise(self, pool: RunningPool, figures: Figures) -> None:
        told, pool.advice = pool.advice, figures
        if figures.add and (figures.add != told.add or (figures.unhelped and not told.unhelped)):
            why = f"for {pod_count(figures.pending)}" if figures.pending else "to reach the minimum"
            message = f"would add {node_count(figures.add)} {why}"
            if figures.unhelped:
                message += f"; {at_maximum(figures)}"
            self._emit(PoolEvent(pool.name, pool.uid, words.WOULD_SCALE_UP, message, figures.add))
        if figures.remove and figures.remove != told.remove:
            message = f"would remove {node_count(len(figures.remove))}, saving {figures.savings:.2f} per hour"
            self._emit(PoolEvent(pool.name, pool.uid, words.WOULD_SCALE_DOWN, message, len(figures.remove)))

    def _report(self, figures: Mapping[str, Figures]) -> None:
        self.reports = {
            pool.uid: PoolReport(
                name=pool.name,
                generation=pool.generation,
                mode="" if pool.definition is None else pool.definition.spec.mode,
                stopped=pool.stopped,
                trouble=pool.leftover or pool.trouble,
                figures=figures.get(pool.name),
                note=pool.note if pool.name in figures else "",
            )
            for pool in self._pools.values()
        }


async def _require(client: Caller, rights: Sequence[Right], namespace: str = "", who: str = "the operator") -> None:
    """Raise PoolError if a permission is missing, and ApiError if that cannot be found out."""
    found = await review(client, namespace, rights)
    if found.failure is not None:
        raise found.failure.error()
    if found.denied:
        missing = may_not(who, found.denied).partition(";")[0]
        raise PoolError(words.FORBIDDEN, missing.replace("the own namespace", "the target's namespace"))


def _figures(pool: RunningPool, engine: Engine, result: LoopResult, added: Counter[str]) -> Figures:
    pending, groups = engine.pending.get(pool.name, set()), pool.state.groups.purchases
    figures = pool.figures(len(pending), added, set(engine.removable))
    if pool.definition is not None and not pool.definition.acts:
        figures = replace(figures, kept=kept_nodes(pool, engine, result.scale_down, figures.remove))
    if pool.state.may_grow and any(result.scale_up.skipped.get(group) == MAX_SIZE for group in groups):
        return replace(figures, unhelped=sum(left.pod.uid in pending for left in result.scale_up.unhelped))
    return figures
