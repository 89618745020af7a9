"""Poll for what no worker reports: pods that nobody schedules, and namespace labels that name no profile."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Callable
from typing import Final

from stowplan_operator.api.call import Call
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.errors import ApiError
from stowplan_operator.api.event_series import EventRecord, ObjectReference
from stowplan_operator.api.events import EventWriter
from stowplan_operator.worker.profile_work import PROFILE_LABEL

from .metrics import OperatorMetrics
from .transitions import WARNING

log = logging.getLogger("stowplan.operator")

PERIOD_SECONDS: Final = 10.0
_REPEAT_SECONDS: Final = 1800.0
"""An event is repeated this often, because the API server deletes it after an hour."""
_FROM_CACHE: Final = ("resourceVersion", "0")
_TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"


class Survey:
    """The polling of one term. `pending` has pods by schedulerName, and `changed` is called when it changes."""

    def __init__(
        self, client: ApiClient, events: EventWriter, metrics: OperatorMetrics, changed: Callable[[], None]
    ) -> None:
        self._client = client
        self._events = events
        self._missing = metrics.missing_profiles
        self._orphaned = metrics.orphaned_pods
        self._deleted: set[str] = set()
        self._changed = changed
        self._unserved: frozenset[str] = frozenset()
        self._profiles: set[str] | None = None
        self._warned_at: dict[tuple[str, str], float] = {}
        self.pending: dict[str, int] = {}

    def want(self, unserved: frozenset[str], profiles: set[str], deleted: set[str]) -> None:
        """Set the schedulerNames of unserved and of deleted profiles, and the names of the profiles that exist."""
        self._unserved, self._profiles, self._deleted = unserved | deleted, profiles, deleted
        self.pending = {name: count for name, count in self.pending.items() if name in self._unserved}

    async def run(self) -> None:
        """Poll until cancelled. A failure is logged once, and leaves the last findings."""
        has_failed = False
        try:
            while True:
                await asyncio.sleep(PERIOD_SECONDS)
                try:
                    await self._count_pods()
                    await self._check_labels()
                except (ApiError, ValueError) as error:
                    if not has_failed:
                        log.warning("pending pods or namespaces could not be listed", extra={"error": error})
                    has_failed = True
                else:
                    has_failed = False
        finally:
            self._missing.clear()
            self._orphaned.clear()

    async def _count_pods(self) -> None:
        for name in sorted(self._unserved):
            selector = f"spec.nodeName=,spec.schedulerName={name},status.phase=Pending"
            # A row without its object is small, and there may be many thousands.
            query = (("fieldSelector", selector), ("includeObject", "None"), _FROM_CACHE)
            reply = await self._client.call(Call("GET", "/api/v1/pods", query, accept=_TABLE))
            count = len(reply.sure().json().get("rows") or ())
            if self.pending.get(name) != count:
                if name in self._deleted and not self.pending.get(name) and count:
                    log.warning("pending pods name a deleted profile", extra={"schedulerName": name, "pods": count})
                self.pending[name] = count
                self._changed()
        self._orphaned.clear()
        for name in self._deleted:
            self._orphaned.labels(name).set(self.pending.get(name, 0))

    async def _check_labels(self) -> None:
        if self._profiles is None:
            return
        query = (("labelSelector", PROFILE_LABEL), _FROM_CACHE)
        namespaces = (await self._client.call(Call("GET", "/api/v1/namespaces", query))).sure().json().get("items")
        before, self._warned_at = self._warned_at, {}
        self._missing.clear()
        for metadata in (each["metadata"] for each in namespaces or ()):
            name, profile = metadata["name"], metadata["labels"][PROFILE_LABEL]
            if not profile or profile in self._profiles:
                continue
            self._missing.labels(name, profile).set(1)
            warned_at = before.get((name, profile), -math.inf)
            if time.monotonic() - warned_at >= _REPEAT_SECONDS:
                warned_at = time.monotonic()
                self._warn(name, metadata["uid"], profile)
            self._warned_at[name, profile] = warned_at

    def _warn(self, namespace: str, uid: str, profile: str) -> None:
        note = f"the label {PROFILE_LABEL}={profile} names no SchedulerProfile, so new pods keep their schedulerName"
        log.warning("a namespace label names no profile", extra={"object": f"Namespace {namespace}", "why": note})
        about = ObjectReference(api_version="v1", kind="Namespace", name=namespace, uid=uid)
        self._events.emit(
            EventRecord(regarding=about, type=WARNING, reason="ProfileNotFound", action="Check", note=note)
        )
