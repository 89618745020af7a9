"""Helm hooks that `helm template` prints although `helm install` and `helm upgrade` never create them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

_IDLE: Final = frozenset(
    {"test", "test-success", "test-failure", "pre-delete", "post-delete", "pre-rollback", "post-rollback"}
)


def is_idle_hook(annotations: Any) -> bool:
    """Whether annotations make an object a hook that runs only on `helm test`, `uninstall` or `rollback`."""
    events = annotations.get("helm.sh/hook") if isinstance(annotations, Mapping) else None
    return isinstance(events, str) and {event.strip().lower() for event in events.split(",")} <= _IDLE


def hooks_warning(count: int) -> str:
    """The warning about so many of them."""
    return f"{count} Helm hooks left out: they run only on helm test, uninstall or rollback"
