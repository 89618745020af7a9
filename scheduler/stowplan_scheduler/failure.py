"""Why an attempt failed, and how that is put to users.

Follows handleSchedulingFailure of pkg/scheduler/schedule_one.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from functools import lru_cache

import msgspec

from stowplan_scheduler.framework.blame import plugin_error
from stowplan_scheduler.framework.diagnosis import Diagnosis
from stowplan_scheduler.framework.status import Code, ErrorSource, Status
from stowplan_scheduler.objects import PodCondition

NOTE_LIMIT = 1024

CLEAR = ""
"""A nomination that is to be taken away."""


class Failure(msgspec.Struct, frozen=True):
    """Why an attempt failed: what users see, who rejected, and what becomes of the nomination (None: kept)."""

    rejected: bool
    message: str
    plugins: frozenset[str] = frozenset()
    pending: frozenset[str] = frozenset()
    nominated_node: str | None = CLEAR
    error_source: ErrorSource | None = None


def truncated(note: str) -> str:
    """At most 1024 bytes, with " ..." at the end of a text that was cut."""
    if len(note) <= NOTE_LIMIT and note.isascii():
        return note
    data = note.encode()
    if len(data) <= NOTE_LIMIT:
        return note
    suffix = " ..."
    return data[: NOTE_LIMIT - len(suffix)].decode(errors="ignore") + suffix


def fit_failure(diagnosis: Diagnosis, nominated: str | None, error_source: ErrorSource | None = None) -> Failure:
    """No node fits the pod; `nominated` is what PostFilter says of its nomination."""
    return Failure(
        rejected=True,
        message=diagnosis.message(),
        plugins=diagnosis.unschedulable_plugins,
        pending=diagnosis.pending_plugins,
        nominated_node=nominated,
        error_source=error_source,
    )


def plugin_failure(point: str, plugin: str, message: str) -> Failure:
    """Return the failure for a plugin's error at an extension point from Reserve on."""
    text = f'running {point} plugin "{plugin}": {message}'
    return Failure(rejected=False, message=text, error_source=ErrorSource(plugin))


def exception_failure(exception: Exception) -> Failure:
    """Return the failure for an exception in a cycle. It names the third-party plugin that raised it."""
    error = plugin_error(exception)
    if error is None:
        return Failure(rejected=False, message=f"{type(exception).__name__}: {exception}")
    message = f'plugin "{error.plugin}" failed with {error.cause}'
    return Failure(rejected=False, message=message, error_source=ErrorSource(error.plugin))


def refusal(status: Status, point: str) -> Failure:
    """A rejection in Reserve or Permit reads like one by the only node there is; anything else is an error."""
    if not status.is_rejected:
        return plugin_failure(point, status.plugin, status.message)
    texts = sorted(f"1 {reason}" for reason in status.reasons)
    pending = status.code is Code.PENDING
    plugins = frozenset((status.plugin,)) if status.plugin else frozenset()
    return Failure(
        rejected=True,
        message=f"0/1 nodes are available: {', '.join(texts)}.",
        plugins=frozenset() if pending else plugins,
        pending=plugins if pending else frozenset(),
    )


@lru_cache(maxsize=1024)
def in_order(plugins: frozenset[str]) -> tuple[str, ...]:
    """Sorted; few different sets of plugins reject pods."""
    return tuple(sorted(plugins))


def is_shown(conditions: tuple[PodCondition, ...], reason: str, message: str) -> bool:
    """Whether the pod's condition says already that it could not be placed, and why."""
    for c in conditions:
        if c.type == "PodScheduled" and c.status == "False" and c.reason == reason and c.message == message:
            return True
    return False
