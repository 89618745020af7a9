"""Carries the machine's calls to extenders, with the pod as the API server has it."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence

import msgspec

from stowplan_operator.api import pods
from stowplan_operator.api.call import Caller
from stowplan_operator.net import UrlRules
from stowplan_operator.net.extenders import NO_REPLY, ExtenderClient, is_unverified
from stowplan_operator.net.fetch import LONGEST_TIMEOUT
from stowplan_scheduler.config import Extender
from stowplan_scheduler.extender import Verb
from stowplan_scheduler.objects import Pod

from .bindings import NOT_LEADING
from .metrics import WorkerMetrics
from .requests import NOT_SENT, UNKNOWN, Answer, CallExtender

log = logging.getLogger("stowplan.worker")


class ExtenderCalls:
    """Those of one worker."""

    def __init__(self, api: Caller, rules: UrlRules, metrics: WorkerMetrics) -> None:
        self._api = api
        self._metrics = metrics
        self._client = ExtenderClient(rules)
        self._last_read: tuple[Pod, bytes] | None = None
        """The calls of one cycle share one read."""

    def configure(self, extenders: Sequence[Extender]) -> None:
        """Raises ConfigurationError; nothing has changed then."""
        self._client.configure(extenders)
        for extender in extenders:
            about = {"extender": extender.url_prefix}
            if extender.url_prefix.lower().startswith("https:") and is_unverified(extender):
                log.warning("the extender's certificate is not verified; give a CA in tlsConfig", extra=about)
            if extender.http_timeout > LONGEST_TIMEOUT * 1e9:
                log.warning("httpTimeout is limited to %gs", LONGEST_TIMEOUT, extra=about)

    async def carry(self, request: CallExtender, may_write: Callable[[], bool]) -> Answer:
        """Make the call. Every verb counts as a write: extenders such as HAMi's reserve a device in filter."""
        call = request.call
        whole_pod = None if call.verb is Verb.BIND else await self._whole(call.pod)
        if not may_write():
            return Answer(id=request.id, status=NOT_SENT, message=NOT_LEADING)
        began = time.monotonic()
        status, outcome = await self._client.post(call, whole_pod)
        result = "no_reply" if status == NO_REPLY else "success" if outcome.is_done else "error"
        self._metrics.count("stowplan_extender_calls_total", call.verb.value, result)
        self._metrics.time("stowplan_extender_call_duration_seconds", time.monotonic() - began, call.verb.value)
        status = UNKNOWN if status == NO_REPLY else status
        return Answer(id=request.id, status=status, message=outcome.message, outcome=outcome)

    async def close(self) -> None:
        """Close all connections."""
        await self._client.close()

    async def _whole(self, pod: Pod) -> bytes | None:
        """The cache keeps only the fields that plugins read, and an extender may read any. None if the read fails."""
        if self._last_read is not None and self._last_read[0] is pod:
            return self._last_read[1]
        reply = await pods.read(self._api, pod.key)
        try:
            if not reply.is_success or pods.pod_in(reply).metadata.uid != pod.metadata.uid:
                return None
        except msgspec.MsgspecError:
            return None
        self._last_read = pod, reply.body
        return reply.body
