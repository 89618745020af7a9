"""Measure the timers of a Cluster Autoscaler whose flags are hidden, from the nodes that it removed.

A node becomes unneeded after it falls below the utilization threshold, and at the latest when it is empty. It goes
once it has been so for the unneeded time, and the pause after the last scale-up is over. So each removal bounds both.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import product
from statistics import median
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import running_flags
from stowplan_autoscaling.cosim.loading.pools.hidden_timers import with_timers
from stowplan_autoscaling.inputs.spec.recording import Timing
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, largest
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode, node_ends
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.supply.pools import SPOT

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_BY_AUTOSCALER: Final = "ToBeDeletedByClusterAutoscaler"
_FEWEST: Final = 2
_SMALLEST_SHARE: Final = 0.25
"""A default is replaced only if this many removals, and this share of all, cannot be explained with it."""
_LONGEST_LAUNCH: Final = 900
_SURGE: Final = 300
"""An upgrade drains a node within this many seconds of adding its successor."""
_MOST_TRIED: Final = 40


class _Timers(NamedTuple):
    """The unneeded time and the delay after a scale-up, in seconds."""

    wait: float
    pause: float


class _Removal(NamedTuple):
    """For how many seconds, at least and at most, a removed node had been unneeded and no group had grown."""

    least_unneeded: float
    most_unneeded: float
    least_calm: float
    most_calm: float


def measure_timers(
    nodes: Sequence[RecordedNode], history: History, loaded: LoadedSimulation, out: Output
) -> LoadedSimulation:
    """Record the timers that explain the removals better than the defaults, and return the snapshot with them."""
    autoscaler = loaded.spec.supply.cluster_autoscaler
    if autoscaler is None or running_flags(loaded.written) is not None:
        return loaded
    usual = _Timers(autoscaler.scale_down_unneeded_time / SECOND, autoscaler.scale_down_delay_after_add / SECOND)
    removals = list(_read_removals(nodes, history, loaded, usual))
    timers: dict[Timing, int] = {}
    for timing, seconds, count in _choose_timers(removals, usual, slack=60 + 2 * history.step):
        out.measure(timing, seconds, count)
        timers[timing] = round(seconds) * SECOND
    supply = loaded.spec.supply.model_copy(update={"cluster_autoscaler": with_timers(autoscaler, timers)})
    spec = loaded.spec.model_copy(update={"supply": supply})
    return replace(loaded, simulation=loaded.simulation.model_copy(update={"spec": spec}))


def removed_by_others(history: History) -> set[str]:
    """Return the nodes that were cordoned, reclaimed or unreachable before any taint of the Cluster Autoscaler."""
    own = _deletion_times(history)
    taints = history.of(Signal.NODE_TAINTS)
    return {each.label("node") for each in taints if each.times[0] < own.get(each.label("node"), math.inf)}


def _deletion_times(history: History) -> dict[str, float]:
    taints = history.of(Signal.NODE_TAINTS)
    return {each.label("node"): float(each.times[0]) for each in taints if each.label("key") == _BY_AUTOSCALER}


def _read_removals(
    nodes: Sequence[RecordedNode], history: History, loaded: LoadedSimulation, usual: _Timers
) -> Iterator[_Removal]:
    """Yield the bounds of each node that the autoscaler removed."""
    last = largest(history.of(Signal.NODE_LAST_NEEDED), "node", "fact")
    oldest_pods = largest(history.of(Signal.NODE_OLDEST_POD), "node")
    deletions = _deletion_times(history)
    ends = node_ends(history)
    removed = ends.keys() - removed_by_others(history)
    # A scale-up comes after the pod that needs it, and before its node.
    joined = np.array([node.created or 0.0 for node in nodes])
    leads = joined - [oldest_pods.get((node.name,), math.inf) for node in nodes]
    launch = median([lead for lead in leads.tolist() if 0 < lead < _LONGEST_LAUNCH] or [0.0])
    # Stowplan's own pools state their timers.
    for pool in (pool for pool in loaded.pools if pool.spec.autoscaling is None):
        members = [node for node in nodes if node.like in pool.given]
        counts = sum((node.there for node in members), np.zeros(len(history.run_times)))
        at_minimum = history.run_times[counts <= pool.spec.min]
        for node in (node for node in members if node.name in removed and (node.name, "used") in last):
            decided = deletions.get(node.name, ends[node.name] - loaded.spec.provider.shutdown / SECOND)
            used = last[node.name, "used"]
            if node.name not in deletions and _may_be_lost(node, members, used, decided):
                continue
            calm = decided - joined.max(where=joined < decided, initial=0.0)
            marked = last.get((node.name, "unmarked"), math.inf)
            earliest = last.get((node.name, "busy"), node.created or 0.0)
            latest = min(used, marked)
            if history.step < decided - marked < calm - usual.pause:
                # Some versions mark no node during the pause, so only a later mark tells when the timer began.
                earliest = latest
            elif earliest + usual.wait < used < min(decided - history.step, marked + history.step):
                # There was time to drain it before it became empty, so its pods had nowhere to go.
                earliest = latest
            # The timer does not run while the group is at its minimum.
            latest = max(latest, at_minimum.max(where=at_minimum < decided - history.step, initial=0.0))
            if min(earliest, latest) < decided:
                # The samples on both sides of a stay add a step to it.
                end = decided - history.step
                yield _Removal(end - latest, end - min(earliest, latest), calm, calm + launch)


def _may_be_lost(node: RecordedNode, members: Sequence[RecordedNode], used: float, decided: float) -> bool:
    """Return whether a node that showed no taint may have failed, been reclaimed, or been replaced by an upgrade."""
    is_replaced = any(used - _SURGE < (other.created or 0.0) < used for other in members if other is not node)
    return used >= decided or is_replaced or node.offering.capacity_type == SPOT


def _choose_timers(removals: Sequence[_Removal], usual: _Timers, slack: float) -> list[tuple[Timing, float, int]]:
    """Return the timers that replace a default, each with its seconds and the number of removals that need it."""
    least, most, least_calm, most_calm = np.array(removals).reshape(-1, len(_Removal._fields)).T
    needed = max(_FEWEST, _SMALLEST_SHARE * len(removals))

    def lateness(wait: float, pause: float) -> Floats:
        """Return by how many seconds each node went later than these timers allow, or, if negative, sooner."""
        late: Floats = np.minimum(least - wait, least_calm - pause).clip(min=0)
        early: Floats = np.minimum(most - wait, most_calm - pause).clip(max=0)
        return late + early

    def count_gained(wait: float, pause: float, without: tuple[float, float]) -> int:
        return int(((abs(lateness(wait, pause)) <= slack) & (abs(lateness(*without)) > slack)).sum())

    waits = _whole_minutes([*least, *most]) | {usual.wait}
    options = []
    for wait, pause in product(waits, _whole_minutes(most_calm.tolist()) | waits | {usual.pause}):
        changed: list[tuple[Timing, float, int]] = []
        if wait != usual.wait:
            changed.append(("UnneededTime", wait, count_gained(wait, pause, without=(usual.wait, pause))))
        if pause != usual.pause:
            changed.append(("DelayAfterAdd", pause, count_gained(wait, pause, without=(wait, usual.pause))))
        if all(count >= needed for _, _, count in changed):
            late = lateness(wait, pause)
            # Much can hold a node up, but one that went sooner refutes the timers.
            support = (abs(late) <= slack).sum() - (late < -slack).sum()
            error = abs(late).clip(max=slack).sum()
            # Of timers that fit alike, take the wait nearest to the default, and a pause as long as the wait.
            rank = -support, len(changed), pause != usual.pause, error, abs(wait - usual.wait), abs(pause - wait)
            options.append((rank, changed))
    return min(options)[1]


def _whole_minutes(seconds: Collection[float]) -> set[float]:
    """Return the times as people set them, in whole minutes. Of very many, return the most frequent."""
    counts = Counter(max((each + 30) // 60, 1) for each in seconds)
    return {60.0 * minutes for minutes, _ in counts.most_common(_MOST_TRIED)}
