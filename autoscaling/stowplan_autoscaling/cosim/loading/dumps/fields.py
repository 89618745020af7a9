"""Read the common fields of dumped objects, which are plain dictionaries and may be malformed."""

from __future__ import annotations

from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, controller_in, dig, entries, target_in
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.timestamps import TimestampError, parse_time

Object = dict[str, Any]

_MANY_RESTARTS: Final = 3
_SHORT_RUN_SECONDS: Final = 3600


def key_of(value: Object) -> Key:
    """Return the key of an object."""
    namespace = dig(value, "metadata", "namespace") or "default"
    return Key.of(value["kind"], str(namespace), str(dig(value, "metadata", "name") or ""))


def controller_key(value: Object) -> Key | None:
    """Return the key of the object's controller, or None if it has none."""
    owner = controller_in(value)
    return Key.of(owner.get("kind", ""), key_of(value).namespace, owner.get("name", "")) if owner else None


def target_key(scaler: Object) -> Key:
    """Return the workload of an HPA or a ScaledObject."""
    kind, name = target_in(scaler)
    return Key.of(kind, key_of(scaler).namespace, name)


def seconds_of(text: Any) -> float | None:
    """Return the Unix time of a timestamp, or None for any other value."""
    try:
        return parse_time(text) / NANOS if isinstance(text, str) else None
    except TimestampError:
        return None


def container_statuses(pod: Object) -> list[Object]:
    """Return the statuses of a pod's init containers and containers."""
    status = at(pod, "status")
    return [*entries(status, "initContainerStatuses"), *entries(status, "containerStatuses")]


def condition_of(value: Object, name: str) -> Object:
    """Return an object's condition of this type, or an empty mapping."""
    return next((found for found in entries(at(value, "status"), "conditions") if found.get("type") == name), {})


def restarting_containers(pod: Object) -> list[Object]:
    """Return the statuses of the containers that have restarted three times, last after a run of under an hour."""
    found = []
    for container in container_statuses(pod):
        restarts = container.get("restartCount")
        has_completed = dig(container, "state", "terminated", "exitCode") == 0
        if isinstance(restarts, int) and restarts >= _MANY_RESTARTS and not has_completed:
            last_run = at(container, "lastState", "terminated")
            began, ended = seconds_of(last_run.get("startedAt")), seconds_of(last_run.get("finishedAt"))
            if began and ended and ended - began < _SHORT_RUN_SECONDS:
                found.append(container)
    return found
