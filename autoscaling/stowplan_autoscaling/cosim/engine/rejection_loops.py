"""Detect and slow down the loop in which kubelets reject a controller's pods, and the controller replaces them.

A ReplicaSet makes 20 pods a second in such a loop, and simulating an hour of that takes minutes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_scheduler.objects import controller_of

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_autoscaling.cluster.pods import ClusterPod

_LEAST_REJECTIONS: Final = 50
_LONGEST_DELAY: Final = 30 * SECOND
"""A pod that waited for minutes would be measured as one that cannot run."""


class _Series(NamedTuple):
    """The rejections of one controller's pods, with the times of the first and the last."""

    rejections: int
    first: int
    last: int

    @property
    def delay(self) -> int:
        """Return a quarter of the age of a loop, so that a short one stays short and a long one makes few pods."""
        if self.rejections < _LEAST_REJECTIONS:
            return 0
        return min((self.last - self.first) // 4, _LONGEST_DELAY)


class RejectionLoops:
    """Counts the rejected pods of each controller."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._series: dict[str, _Series] = {}
        self.on_loop: Callable[[ClusterPod, str], None] = lambda _pod, _reason: None
        """Told of each rejection in a loop, with a reason such as OutOfcpu."""

    def rejected(self, pod: ClusterPod, reason: str) -> int:
        """Count a pod that its kubelet did not admit, and return the nanoseconds until it reports that."""
        owner, now = controller_of(pod.metadata), self._kernel.now
        if owner is None:
            return 0
        series = self._series.get(owner.uid)
        if series is None or now > series.last + series.delay + MINUTE:
            series = _Series(0, now, now)
        series = self._series[owner.uid] = _Series(series.rejections + 1, series.first, now)
        if series.delay:
            self.on_loop(pod, reason)
        return series.delay
