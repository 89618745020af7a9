"""How a pod's use divides among its containers, and the use at which the first of them reaches its own limit.

The kernel enforces limits per container (CFS quota, memory.max), so a sidecar's spare limit is of no use to the main
container. A container uses `share` times the pod's total plus `offset`.
Over a pod the shares sum to 1 and the offsets to 0.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.ecosystem.controllers import INJECTORS
from stowplan_scheduler.objects import Container, Pod
from stowplan_scheduler.quantity import NANOS, parse_quantity

DEFAULT_CONTAINER: Final = "kubectl.kubernetes.io/default-container"
_PROXIES: Final = frozenset(name for injector in INJECTORS if injector.is_mesh for name in injector.containers)
"""Service meshes may inject these in front of the application."""


class Portion(NamedTuple):
    """A container's part of one resource. `offset` is in cores or bytes."""

    share: float
    offset: float = 0.0


def running_containers(pod: Pod) -> dict[str, Container]:
    """Sidecars (restartable init containers) and regular containers, by name."""
    sidecars = (each for each in pod.spec.init_containers if each.restart_policy == "Always")
    return {each.name: each for each in (*sidecars, *pod.spec.containers)}


def container_limit(pod: Pod, container: str, resource: str) -> float:
    """Return the lower of a container's own limit and its pod's, in cores or bytes; 0 if it has neither."""
    holders = (running_containers(pod)[container].resources, pod.spec.resources)
    limits = [parse_quantity((each.limits or {}).get(resource, 0)) for each in holders if each is not None]
    return min(filter(None, limits), default=0) / NANOS


def main_container(pod: Pod, named: str = "", sidecars: Collection[str] = ()) -> str:
    """The container that does the work: the named one, kubectl's default, or the first that is not a known sidecar."""
    running = running_containers(pod)
    if named in running:
        return named
    regular = [each.name for each in pod.spec.containers]
    wanted = (pod.metadata.annotations.get(DEFAULT_CONTAINER, ""), *(name for name in regular if name not in _PROXIES))
    return next((name for name in wanted if name in running and name not in sidecars), regular[0] if regular else "")


def portions(fixed: Mapping[str, float], weights: Mapping[str, float]) -> dict[str, Portion]:
    """Each container uses its `fixed` amount, and the rest of the pod's use by its weight. Some weight is above 0."""
    total, whole = sum(fixed.values()), sum(weights.values())
    shares = {name: weights.get(name, 0.0) / whole for name in fixed}
    return {name: Portion(share, fixed[name] - share * total) for name, share in shares.items()}


def first_limit(pod: Pod, resource: str, parts: Mapping[str, Portion]) -> tuple[float, str] | None:
    """The pod's use (cores, bytes) at which a container reaches its limit, and its name; None if none ever does."""
    found = []
    for name, container in running_containers(pod).items():
        limit = parse_quantity((container.resources.limits or {}).get(resource, 0)) / NANOS
        share, offset = parts[name]
        if limit and share:
            found.append((max((limit - offset) / share, 0.0), name))
        elif limit and offset > limit and resource == "memory":  # too little CPU only slows an idle sidecar
            found.append((0.0, name))
    return min(found, default=None)
