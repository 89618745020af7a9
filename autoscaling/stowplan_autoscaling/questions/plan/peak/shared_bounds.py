"""Hold a lowered quota or pool against the usual peak of Jobs and queue workers, whose load no run replays."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import PODS, amounts_of
from stowplan_autoscaling.inputs.keys import BATCH, LONG_RUNNING, REPLICATED, Key, runs_on_every_node
from stowplan_autoscaling.questions.fitting.levels.records import Levels, unpacked
from stowplan_autoscaling.questions.judge.capacity.bounds import Room, parallel_pods, requested

from .unreplayed import unreplayed_gap

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.judge.capacity.cuts import Cuts

_GRAIN: Final = np.array([0.05, 64 * 2**20, 0.25, 1])
"""The mean cores, bytes, GPUs and pods of unknown Jobs are rounded up to multiples of these."""


class _Pods(NamedTuple):
    """Pods of one size, with their number in each step. Jobs that the snapshot lacks have no `workload`."""

    namespace: str
    workload: str | None
    size: Floats
    counts: Floats
    is_replayed: bool


def shared_bound_gaps(levels: Levels, cuts: Cuts) -> Iterator[Gap]:
    """Yield a gap for each new bound below a usual peak at which Jobs or workers are busier than in the window."""
    if not cuts.quotas and not cuts.pools:
        return
    old_room, room = Room(cuts.today.placement), Room(cuts.after.placement)
    groups = list(_pods_of(levels, cuts, old_room, room))
    for quota, bound in cuts.quotas.items():
        namespace, resource, _ = quota
        # Unknown Jobs may be in any scope, except one that is meant to admit no pod.
        charges = [
            (pods, room.charged(pods.workload, quota) if pods.workload else requested(pods.size, resource))
            for pods in groups
            if pods.namespace == namespace and (pods.workload or bound or not quota.scopes)
        ]
        yield from _gaps(levels, charges, bound, f"the new {resource} quota of {namespace} allows")
    for pool in sorted(cuts.pools):
        # The nodes of a group of a fixed size are places of their own.
        own = {pool} | {node for node, group in cuts.after.placement.pool_of.items() if group.name == pool}
        sharers = [
            pods
            for pods in groups
            if own & _places(old_room, cuts, pods) and not runs_on_every_node(pods.workload or "")
        ]
        old, new = (
            [(pods, side.share(pods.size, _places(side, cuts, pods))) for pods in sharers] for side in (old_room, room)
        )
        # The shares are estimates. What really ran did fit the old bound.
        fitted = levels.peaks(sum((share * pods.counts for pods, share in old), np.zeros(len(levels.times))).round(6))
        yield from _gaps(levels, new, max(fitted.usual, 1.0), f"the change leaves in the pool {pool}")


def _places(room: Room, cuts: Cuts, pods: _Pods) -> set[str]:
    """Return where pods may run. Unknown Jobs run where the known ones of their namespace do, or else anywhere."""
    if pods.workload:
        return room.places(pods.workload)
    known = [
        name
        for name, workload in cuts.today.placement.workloads.items()
        if workload.namespace == pods.namespace and workload.kind not in LONG_RUNNING
    ]
    return set[str]().union(*map(room.places, cuts.after.placement.workloads.keys() & known)) or room.places()


def _gaps(levels: Levels, amounts: Iterable[tuple[_Pods, float]], bound: float, subject: str) -> Iterator[Gap]:
    """Yield a gap if pods, each of which takes an amount, usually pass a bound in a way that no run has."""
    total = np.zeros(len(levels.times))
    by_name: dict[str, Floats] = defaultdict(lambda: np.zeros_like(total))
    for pods, amount in amounts:
        total += amount * pods.counts
        if not pods.is_replayed:
            by_name[pods.workload or f"the Jobs of {pods.namespace}"] += amount * pods.counts
    unreplayed = sum(by_name.values(), np.zeros_like(total))
    peaks, own = levels.peaks(total.round(6)), levels.peaks(unreplayed.round(6))
    if peaks.usual > bound and (own.is_above_window or (own.usual > own.window and peaks.window <= bound)):
        step = np.searchsorted(levels.times, peaks.usual_at)
        largest = max(by_name, key=lambda name: by_name[name][step])
        yield unreplayed_gap(levels, total > bound, peaks.usual_at, f"{largest} needed more room than {subject}")


def _pods_of(levels: Levels, cuts: Cuts, old_room: Room, room: Room) -> Iterator[_Pods]:
    """Yield the recorded pods, with the sizes and the replica bounds that the change gives them."""
    today, after, steps = cuts.today, cuts.after, np.ones(len(levels.times))
    other_jobs = {
        namespace: np.sum([np.outer(np.nan_to_num(unpacked(own[name])), amounts_of({name: 1})) for name in own], axis=0)
        for namespace, own in levels.job_requests.items()
    }
    for name, workload in today.placement.workloads.items():
        own, new = levels.of(name), after.placement.workloads.get(name)
        namespace, is_batch = Key.parse(name).namespace, workload.kind in BATCH
        is_running = steps * np.any([~np.isnan(unpacked(level)) for level in own.memory.values()], axis=0)
        if is_batch and namespace in other_jobs:
            other_jobs[namespace] -= np.outer(is_running * parallel_pods(workload), old_room.size(name))
        if new is None or name in cuts.changes.stopped:
            continue
        if is_batch:
            counts = is_running * parallel_pods(new)
        elif bounds := after.bounds.get(name):
            counts = np.clip(np.nan_to_num(unpacked(own.replicas)), bounds.least, bounds.most)
        elif workload.kind in REPLICATED:
            counts = steps * new.replicas
        elif runs_on_every_node(name):
            counts = steps * today.placement.hosts[name].total()
        else:
            continue
        is_scaled_otherwise = name in today.bounds and not today.lends_load(name)
        yield _Pods(namespace, name, room.size(name), counts, not is_batch and not is_scaled_otherwise)
    for namespace, amounts in other_jobs.items():
        # Only their sum is recorded, so the pods of a step are taken to be alike.
        counts = amounts[:, PODS].clip(min=0)
        sizes = np.ceil(amounts.clip(min=0) / np.maximum(counts, 1)[:, np.newaxis] / _GRAIN - 1e-3) * _GRAIN
        for size in np.unique(sizes[counts > 0], axis=0):
            yield _Pods(namespace, None, size, counts * (sizes == size).all(axis=1), is_replayed=False)
