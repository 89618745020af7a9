"""This module splits the time until a pod was ready into consecutive parts that sum to the whole.

    demand    sample    scale     pod      tries ...                      bound     images      started     ready
    changed   shows it  written   made
      | metric  | autoscaler | controller | queue + supply + node + backoff | image + start | readiness |

A pod that no scale-up caused (a replacement, a rollout, a Job) begins at its creation, so its first three parts are 0.
After a failed attempt a pod waits for room (supply), unless its eventual node is being provisioned (node). Only the
last pause can be due to a back-off, since the others ended without room, and only from when the pod was woken.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.records import Waiting

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.timeline import PodTimeline

    from .pods import PodLife


class Change(NamedTuple):
    """A change holds the times that led to a scale-up, in nanoseconds of the virtual clock.

    At `since` the demand exceeded the target capacity. At `shown` the sample was taken that first made a sync ask for
    more replicas. At `decided` spec.replicas was written.
    """

    since: int
    shown: int
    decided: int


class Grown(NamedTuple):
    """This tuple is a scale-up for which `left` pods have not been created yet."""

    change: Change
    left: int


def waiting_of(life: PodLife, timeline: PodTimeline | None, now: int) -> Waiting:
    """Split a pod's wait up to its first readiness, or up to `now` if it has never been ready."""
    end = now if life.ready is None else life.ready
    change = life.cause or Change(life.created, life.created, life.created)
    bound = end if life.bound is None else life.bound
    failed = life.failures
    if life.bound is None and life.failed is not None:
        failed = [*failed, (life.failed, end)]
    supply = node = backoff = 0
    if failed:
        asked, came = life.node_asked, life.node_came
        node = _overlap(failed, asked, came)
        if life.bound is not None and life.backoff is not None:
            backoff = _overlap([life.backoff], came, bound)
        supply = sum(after - before for before, after in failed) - node - backoff
    started = None if timeline is None else timeline.started
    # A pod from a cluster dump has started before the run created it.
    up = end if started is None else min(max(started, bound), end)
    image = _image(timeline, bound, up, is_up=started is not None)
    parts = (
        change.shown - change.since,
        change.decided - change.shown,
        life.created - change.decided,
        bound - life.created - supply - node - backoff,
        supply,
        node,
        backoff,
        image,
        up - bound - image,
        end - up,
    )
    return Waiting(*[part / SECOND for part in parts])


def _overlap(spans: list[tuple[int, int]], begin: int, end: int) -> int:
    """Return the total time of the spans that lies within [begin, end]."""
    return sum(max(min(after, end) - max(before, begin), 0) for before, after in spans)


def _image(timeline: PodTimeline | None, bound: int, up: int, *, is_up: bool) -> int:
    """Return the wait for images before the start. An unfinished pull counts from when the sandbox was ready."""
    if timeline is None:
        return 0
    wait = timeline.image_wait
    if not is_up and timeline.sandbox is not None and timeline.pulled is None:
        wait = up - timeline.sandbox
    return min(wait, up - bound)
