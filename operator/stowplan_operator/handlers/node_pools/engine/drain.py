"""The removal of one cordoned node: wait, evict its pods, wait until they are gone, release the instance.

It is the live counterpart of supply/loops/scale_down_drain.py, with the same delays. Each step lists the node's pods
from the API server, since a cache may not show a pod that has just arrived.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.supply.cluster_autoscaler.decisions import EVICTION_HEADROOM, EVICTION_RETRY, DeleteNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.cluster_autoscaler.pods import (
    DAEMON_SET_POD,
    MIRROR,
    SAFE_TO_EVICT,
    is_expendable,
    is_long_terminating,
)
from stowplan_autoscaling.supply.own_pools.drains import is_protected
from stowplan_operator.api.call import Call, Caller
from stowplan_operator.api.decode import ObjectDecoder, UndecodableError
from stowplan_operator.api.errors import ApiError
from stowplan_operator.api.kinds import PODS
from stowplan_operator.api.pods import evict
from stowplan_scheduler.objects import Node, Pod, controller_of
from stowplan_scheduler.timestamps import parse_time

from .providers import NotNowError, Provider, instance_id
from .report import PoolError

_RELEASE_TIME: Final = 2 * MINUTE
_STALL_TIME: Final = MINUTE
_CUTOFF: Final = AutoscalingOptions().expendable_pods_priority_cutoff
_DECODER: Final = ObjectDecoder(PODS)


class DrainFailedError(Exception):
    """The node stays. The text names no pod: readers of a NodePool need not be allowed to see pods."""


class Drain:
    """`objection(now)` says why the engine would keep the node after all, or ""."""

    def __init__(
        self, client: Caller, node: Node, decision: DeleteNode, objection: Callable[[int], str], now: int
    ) -> None:
        self.node = node
        self.decision = decision
        self._client = client
        self._objection = objection
        self._planned = {each.pod.metadata.uid for each in decision.evict}
        self._evict_at = self._begins = now + decision.delay
        self._has_begun = False
        self._empty_since: int | None = None
        self._stepped_at = now

    def is_stalled(self, now: int) -> bool:
        """Whether it has had no step for too long, and has certainly not released the instance."""
        return self._empty_since is None and now > self._stepped_at + _STALL_TIME

    async def step(self, provider: Provider, now: int) -> bool:
        """Do what is due; True once the instance is released. Raises DrainFailedError."""
        self._stepped_at = now
        if now < self._begins:
            return False
        if not self._has_begun and (objection := self._objection(now)):
            raise DrainFailedError(objection)
        self._has_begun = True
        try:
            pods = await self._pods(now)
            if pods:
                await self._empty(pods, now)
                return False
            self._empty_since = self._empty_since or now
            await provider.release([instance_id(self.node)])
        except (ApiError, NotNowError, PoolError) as error:
            if now > (self._empty_since or self._begins) + _RELEASE_TIME:
                raise DrainFailedError(str(error)) from None
            return False
        return True

    async def _empty(self, pods: list[Pod], now: int) -> None:
        decision = self.decision
        running = [pod for pod in pods if pod.metadata.deletion_timestamp is None]
        for pod in running:
            if is_protected(pod.metadata) or pod.metadata.annotations.get(SAFE_TO_EVICT) == "false":
                raise DrainFailedError("a pod on it must not be disrupted")
            if pod.metadata.uid not in self._planned and not is_expendable(pod, _CUTOFF):
                raise DrainFailedError("a new pod has arrived on it")
        if running and now >= self._begins + decision.give_up:
            seconds = decision.give_up // SECOND
            raise DrainFailedError(f"evictions were refused for {seconds} s, as a PodDisruptionBudget does")
        if now >= self._begins + decision.give_up + decision.max_grace * SECOND + EVICTION_HEADROOM:
            raise DrainFailedError("an evicted pod has not terminated in time")
        if running and now >= self._evict_at:
            self._evict_at = now + EVICTION_RETRY
            await asyncio.gather(*(evict(self._client, pod.key, pod.metadata.uid) for pod in running))

    async def _pods(self, now: int) -> list[Pod]:
        """Those that must be gone before the node is."""
        selector = f"spec.nodeName={self.node.metadata.name},{PODS.field_selector}"
        reply = await self._client.call(Call("GET", PODS.path(), (("fieldSelector", selector),)))
        try:
            pods: list[Pod] = _DECODER.page(reply.sure().body, _refuse).objects
        except UndecodableError:
            raise DrainFailedError("its pods cannot be read") from None
        return [pod for pod in pods if not _goes_with_the_node(pod, now)]


def _refuse(error: UndecodableError) -> None:
    raise error


def _goes_with_the_node(pod: Pod, now: int) -> bool:
    meta, owner = pod.metadata, controller_of(pod.metadata)
    if meta.deletion_timestamp is not None and is_long_terminating(pod, parse_time(meta.deletion_timestamp), now):
        return True
    is_daemon = (owner is not None and owner.kind == "DaemonSet") or meta.annotations.get(DAEMON_SET_POD) == "true"
    return is_daemon or MIRROR in meta.annotations
