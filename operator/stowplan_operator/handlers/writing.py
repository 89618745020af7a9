"""Writes status where it differs from what is there, and the events that tell of it."""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from stowplan_operator.api.apply import apply_status
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.errors import ApiError, ConflictError, NotFoundError
from stowplan_operator.api.event_series import EventRecord, ObjectReference
from stowplan_operator.api.events import EventWriter

from .listing import OURS
from .names import API_VERSION, STATUS_MANAGER
from .objects import Objects
from .reconcile import StatusWrite
from .refused_status import is_refusal, refusal_warning, replacements
from .transitions import Happening
from .write_budget import WriteBudget

log = logging.getLogger("stowplan.operator")

_UNDECLARED: Final = re.compile(r"\.status\.([\w.]+): field not declared in schema")


class StatusWriter:
    """Applies status, and has `objects` know what came of it. `clock`: seconds, monotonic."""

    def __init__(
        self,
        client: ApiClient,
        events: EventWriter,
        objects: Objects,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._client = client
        self._events = events
        self._objects = objects
        self._clock = clock
        self._budget = WriteBudget()
        self._held_back: set[str] = set()
        """UIDs of objects of which that was said: once is enough."""
        self._undeclared: set[tuple[str, str]] = set()
        """The kinds and fields about which the log has said that the CRD lacks them."""

    async def write(self, write: StatusWrite) -> float:
        """Apply one status, and tell what there is to tell about it; 0, or the seconds that it has to wait.

        Raises ApiError if it may be tried again later.
        """
        wait = self._budget.spend(write.uid, self._clock())
        if wait:
            if write.uid not in self._held_back:
                self._held_back.add(write.uid)
                about = {"object": f"{write.kind} {write.name}"}
                log.warning("status changes too often: another controller may be writing it", extra=about)
            return wait
        await self.apply(write)
        return 0.0

    async def apply(self, write: StatusWrite) -> None:
        """Write a status at once, whatever the rate limit says. A refused one is replaced. Raises ApiError."""
        try:
            await self._apply(write)
        except ApiError as error:
            if not is_refusal(error) or not await self._replace(write, error):
                raise

    async def _replace(self, refused: StatusWrite, refusal: ApiError) -> bool:
        """Write a status that tells of a refusal, and return whether the server took one. Raises ApiError."""
        about = next((found for found in self._objects.of(refused.kind) if found.uid == refused.uid), None)
        if about is None:
            return False
        for write in replacements(refused, about, refusal, time.time_ns()):
            try:
                await self._apply(write)
            except ApiError as error:
                if not is_refusal(error):
                    raise
            else:
                return True
        self._events.emit(event_of(refusal_warning(refused.kind, about, refusal)))
        return False

    async def _apply(self, write: StatusWrite) -> None:
        try:
            found = await self._apply_declared(write, write.status)
        except NotFoundError:
            self._objects.gone(write.kind, write.name, write.uid)
            return
        except ConflictError:
            # Another object has its name now; the watch brings it.
            return
        self._objects.seen(write.kind, found)
        for each in write.happenings:
            log.info(
                "condition", extra={"object": f"{each.kind} {each.name}", "condition": each.action, "why": each.note}
            )
            self._events.emit(event_of(each))

    async def _apply_declared(self, write: StatusWrite, status: Mapping[str, Any]) -> dict[str, Any]:
        """Apply a status without the fields that an older CRD lacks, and return the object. Raises ApiError."""
        status = without_empty_parts(status)
        try:
            # By force: what we write there is ours, whoever edited it by hand. Conditions of others are not touched.
            return await apply_status(
                self._client, OURS[write.kind], write.name, write.uid, STATUS_MANAGER, {"status": status}, force=True
            )
        except ApiError as error:
            fields = _UNDECLARED.findall(error.message)
            declared: Mapping[str, Any] = status
            for field in fields:
                declared = _without(declared, field.split("."))
            if declared == status:
                raise
        for field in fields:
            if (write.kind, field) not in self._undeclared:
                self._undeclared.add((write.kind, field))
                about = {"kind": write.kind, "field": f"status.{field}"}
                log.warning("the CRD lacks a field of the status: apply the CRDs of this version", extra=about)
        return await self._apply_declared(write, declared)


def without_empty_parts(status: Mapping[str, Any]) -> dict[str, Any]:
    """Return a status without nulls and empty mappings.

    Server-side apply turns a mapping that loses its last field into null, and the CRD then refuses the whole status.
    """
    kept = {}
    for name, value in status.items():
        part = without_empty_parts(value) if isinstance(value, Mapping) else value
        if part not in (None, {}):
            kept[name] = part
    return kept


def _without(value: Mapping[str, Any], path: Sequence[str]) -> Mapping[str, Any]:
    name, *rest = path
    if not rest:
        return {key: part for key, part in value.items() if key != name}
    inner = value.get(name)
    return {**value, name: _without(inner, rest)} if isinstance(inner, Mapping) else value


def event_of(happening: Happening) -> EventRecord:
    """The event that tells of it."""
    return EventRecord(
        regarding=ObjectReference(api_version=API_VERSION, kind=happening.kind, name=happening.name, uid=happening.uid),
        type=happening.type,
        reason=happening.reason,
        action=happening.action,
        note=happening.note,
    )
