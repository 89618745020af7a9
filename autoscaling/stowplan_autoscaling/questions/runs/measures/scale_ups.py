"""Measure how long the replicas that a metric asked for took to become ready."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import ReportPart

from .run_tables import Held, number, read_rows

_SAME_TIME: Final = 0.01
"""The tables round their times by less than this many seconds."""
_LONGEST_PAUSE: Final = 180.0
"""The HPA counts a new pod as idle until it has a metric, so it may stop asking for more for this many seconds."""


class ScaleUps(ReportPart, frozen=True, kw_only=True):
    """The pods that a workload's metric asked for, and the sum of their seconds in each stage."""

    pods: int = 0
    autoscaler: float = 0.0
    node: float = 0.0
    start: float = 0.0
    held_back: float = 0.0
    """The replica-seconds that the metric asked for and the HPA did not order, whether or not a pod came later."""
    present: int = 0
    """In a comparison, those of `pods` that already ran here when the other side had to add them."""

    @property
    def seconds(self) -> float:
        """Return the sum of all stages."""
        return self.autoscaler + self.node + self.start

    @property
    def missing_seconds(self) -> float:
        """Return the replica-seconds that were asked for and not ready, with those of replicas that never came."""
        return self.held_back + self.node + self.start


def added_up(parts: Sequence[ScaleUps]) -> ScaleUps:
    """Return the scale-ups of several workloads or seeds as one."""
    return ScaleUps(
        pods=sum(part.pods for part in parts),
        autoscaler=sum(part.autoscaler for part in parts),
        node=sum(part.node for part in parts),
        start=sum(part.start for part in parts),
        held_back=sum(part.held_back for part in parts),
        present=sum(part.present for part in parts),
    )


class _Sync(NamedTuple):
    seconds: float
    current: int
    proposed: int
    desired: int


class _Pod(NamedTuple):
    """The times of a pod. `ordered` is when spec.replicas rose for it, or else its creation."""

    ordered: float
    created: float
    bound: float
    ready: float


def read_scale_ups(
    folder: str, targets: Mapping[str, str], from_zero: Collection[str], end: float
) -> dict[str, ScaleUps]:
    """Return the scale-ups by workload. A pod that never became ready counts until it or the run ended.

    `targets` has the workload of each HPA, and `from_zero` the HPAs whose workload KEDA activates.
    """
    if not targets:
        return {}
    syncs: dict[str, list[_Sync]] = defaultdict(list)
    columns = ("autoscaler", "seconds", "current", "proposed", "desired")
    for hpa, seconds, current, proposed, desired in read_rows(folder, "series/autoscalers.csv", *columns):
        syncs[hpa].append(_Sync(float(seconds), int(current), int(proposed or 0), int(desired)))
    pods = _read_pods(folder, set(targets.values()), end)
    return {
        workload: _summed(list(_asked_for(pods[workload], syncs[hpa], is_activated=hpa in from_zero)), syncs[hpa])
        for hpa, workload in targets.items()
    }


def _read_pods(folder: str, workloads: Collection[str], end: float) -> dict[str, list[_Pod]]:
    pods: dict[str, list[_Pod]] = defaultdict(list)
    columns = ("workload", "created", "waiting_controller", "scheduled", "ready", "ended")
    for workload, created, delay, scheduled, ready, ended in read_rows(folder, "pods.csv", *columns):
        if workload in workloads and (ordered := float(created) - number(delay)) > 0:
            over = float(ready or ended or end)
            pods[workload].append(_Pod(ordered, float(created), float(scheduled or over), over))
    return pods


def _asked_for(pods: Sequence[_Pod], syncs: Sequence[_Sync], *, is_activated: bool) -> Iterator[tuple[float, _Pod]]:
    """Yield each pod that a metric asked for, after the time at which it first did."""
    replicas_after: dict[int, int] = {}
    for pod in sorted(pods, key=attrgetter("created")):
        index = bisect_right(syncs, pod.ordered + _SAME_TIME, key=attrgetter("seconds")) - 1
        if index < 0:
            continue
        sync = syncs[index]
        if is_activated and (sync.current == 0 or _is_first(pod, syncs, index)):
            yield pod.ordered, pod
        elif pod.ordered - sync.seconds <= _SAME_TIME:
            replica = replicas_after[index] = replicas_after.get(index, sync.current) + 1
            if replica <= min(sync.proposed, sync.desired):
                yield _first_asked(replica, syncs, index), pod


def _first_asked(replica: int, syncs: Sequence[_Sync], ordering: int) -> float:
    """Return since when the metric had asked for the replica with this number, before the sync that ordered it."""
    since = syncs[ordering].seconds
    for index in reversed(range(ordering)):
        sync = syncs[index]
        if sync.current >= replica or sync.proposed < sync.current or since - sync.seconds > _LONGEST_PAUSE:
            break
        if sync.proposed >= replica:
            since = sync.seconds
    return since


def _is_first(pod: _Pod, syncs: Sequence[_Sync], index: int) -> bool:
    """Return whether KEDA ordered the pod just before the sync that first saw a replica."""
    return index > 0 and syncs[index - 1].current == 0 and pod.ordered - syncs[index].seconds <= _SAME_TIME


def _summed(asked: Sequence[tuple[float, _Pod]], syncs: Sequence[_Sync]) -> ScaleUps:
    held_back = sum(
        (sync.proposed - sync.desired) * (following.seconds - sync.seconds)
        for sync, following in pairwise(syncs)
        if sync.proposed > sync.desired
    )
    if not asked:
        return ScaleUps(held_back=rounded(held_back))
    since = np.array([time for time, _ in asked])
    ordered, created, bound, ready = np.array([pod for _, pod in asked]).T
    # A StatefulSet creates a pod once the one before it is ready, so it shares that pod's wait for a node.
    pending = Held.counting(zip(created, bound, strict=True))
    any_pending = Held(pending.times, np.minimum(pending.values, 1))
    node = bound - created + any_pending.integral(created) - any_pending.integral(ordered)
    return ScaleUps(
        pods=len(asked),
        autoscaler=rounded(float(np.maximum(ordered - since, 0).sum())),
        node=rounded(float(node.sum())),
        start=rounded(float((ready - ordered - node).sum())),
        held_back=rounded(held_back),
    )
