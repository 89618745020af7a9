"""Fit how long a new node boots, from the pods that were created before it and then bound to it."""

from __future__ import annotations

import math
from collections.abc import Sequence
from statistics import median
from typing import Any, Final

from stowplan_autoscaling.fitting.history import History, Signal, largest
from stowplan_autoscaling.fitting.output import duration
from stowplan_autoscaling.fitting.snapshot import Object, dig, key_of, seconds_of
from stowplan_autoscaling.kernel import SECOND
from stowplan_autoscaling.spec.simulation import SimulationSpec

_FEWEST_SCALE_UPS: Final = 3
_SMALLEST_SHARE: Final = 0.25
_SIMILAR: Final = 1.5
"""Two waits agree if they differ by no more than this factor."""
_ONE_SCALE_UP: Final = 60
"""Nodes that are created within this many seconds of each other count as one observation."""
_LONGEST_WAIT: Final = 900
"""The autoscalers give up on a node after 15 minutes, so a pod that waited longer did not cause its launch."""
_REACTION: Final = 2
"""An autoscaler leaves a new pod to the scheduler for about this many seconds."""


def boot_spec(objects: Sequence[Object], history: History | None, spec: SimulationSpec) -> dict[str, Any]:
    """Return the `boot` field of spec.provider, or nothing unless the scale-ups show more than its default."""
    wait = _longest_usual(_waits_for_nodes(objects, history))
    if wait is None:
        return {}
    reaction: float = _REACTION
    if (autoscaler := spec.supply.cluster_autoscaler) is not None:
        reaction = max(reaction, autoscaler.new_pod_scale_up_delay / SECOND)
    seconds = wait - reaction - spec.provider.request / SECOND
    if seconds <= spec.provider.boot.median / SECOND:
        return {}
    return {"boot": {"median": duration(seconds)}}


def _longest_usual(waits: Sequence[float]) -> float | None:
    """Return the longest wait on which several scale-ups agree, or None if there is none.

    Many waits are too short, because the pod that caused the launch found other room and a later one got the node.
    A few are too long, because the group was at its maximum.
    """
    needed = max(_FEWEST_SCALE_UPS, _SMALLEST_SHARE * len(waits))
    for longest in sorted(set(waits), reverse=True):
        similar = [wait for wait in waits if longest / _SIMILAR <= wait <= longest]
        if len(similar) >= needed:
            return median(similar)
    return None


def _waits_for_nodes(objects: Sequence[Object], history: History | None) -> list[float]:
    """Return, for each scale-up, the seconds from the creation of a node's oldest pod until that of the node."""
    oldest_pods = _oldest_pods(objects, history)
    waits: list[float] = []
    last_counted = -math.inf
    for created, node in sorted((created, node) for node, created in _node_creations(objects, history).items()):
        wait = created - oldest_pods.get(node, math.inf)
        if 0 < wait <= _LONGEST_WAIT and created > last_counted + _ONE_SCALE_UP:
            waits.append(wait)
            last_counted = created
    return waits


def _node_creations(objects: Sequence[Object], history: History | None) -> dict[str, float]:
    """Return the Unix time at which each node was created."""
    recorded = history.of(Signal.NODE_CREATED) if history else ()
    creations = {node: created for (node,), created in largest(recorded, "node").items()}
    for node in objects:
        if node["kind"] == "Node" and (created := seconds_of(dig(node, "metadata", "creationTimestamp"))):
            creations[key_of(node).name] = created
    return creations


def _oldest_pods(objects: Sequence[Object], history: History | None) -> dict[str, float]:
    """Return, by node, the Unix time at which the oldest pod that was bound to it was created."""
    oldest: dict[str, float] = {}
    for series in history.of(Signal.NODE_OLDEST_POD) if history else ():
        node = series.label("node")
        oldest[node] = min(oldest.get(node, math.inf), float(series.values.min()))
    for pod in objects:
        if pod["kind"] != "Pod" or not (node := dig(pod, "spec", "nodeName")):
            continue
        if created := seconds_of(dig(pod, "metadata", "creationTimestamp")):
            oldest[node] = min(oldest.get(node, math.inf), created)
    return oldest
