"""This module assigns a Job's work items to its pods.

Run times are drawn per work item, so a retry takes as long as the first attempt. Long work is evicted more often than
short work: if each pod had its own draw, evictions would shorten Jobs.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from stowplan_autoscaling.cluster.pods import SUCCEEDED, ClusterPod
from stowplan_scheduler.objects import controller_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife


class Pieces:
    """This class numbers the work items of all Jobs by pod name prefix: one per Job, or per index of an indexed Job."""

    def __init__(self, book: PodBook) -> None:
        self._begun: Counter[str] = Counter()
        self._undone: dict[str, list[str]] = {}
        self._held: dict[str, str] = {}
        book.listeners.append(self._pod_changed)

    def of(self, pod: str) -> str | None:
        """Return the name of the random draw for a pod's run time, or None unless that pod key is active in a Job."""
        return self._held.get(pod)

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if old is None:
            if new is not None and (owner := controller_of(new.metadata)) is not None and owner.kind == "Job":
                self._held[life.key] = self._next(new)
        elif life.key in self._held and (new is None or not new.is_active):
            piece = self._held.pop(life.key)
            if new is None or new.status.phase != SUCCEEDED:
                self._undone.setdefault(_prefix(old), []).append(piece)

    def _next(self, pod: ClusterPod) -> str:
        """Return an unfinished work item or a new one. The nth new item is named like the nth pod's first start."""
        prefix = _prefix(pod)
        if undone := self._undone.get(prefix):
            return undone.pop(0)
        self._begun[prefix] += 1
        first = next((each.name for each in pod.spec.containers), "")
        return f"{prefix}{self._begun[prefix]:05d}/{first}/0"


def _prefix(pod: ClusterPod) -> str:
    return f"{pod.metadata.namespace}/{pod.metadata.generate_name}"
