"""The messages that workers have in hand, and what becomes of them when a worker stops.

A queue is a fluid, in which half a message of work counts as half a message done. That flatters where messages take
long and workers do not live long: a broker redelivers an unacknowledged message whole. So each pod's progress since it
last finished a message is tracked, and goes back to the queue if the pod ends first.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from .pods import PodColumns
from .series import Floats


class _Finishing(NamedTuple):
    """A pod that fetches no more messages and still runs, as after SIGTERM."""

    started: float
    """When its container started."""
    due: float
    """When it will have finished."""
    done: float
    left: float
    """The work on its messages, in messages."""


class InHand:
    """Progress by pod, in messages. `concurrency`: how many a pod works on at once; they begin and end together."""

    def __init__(self, concurrency: int) -> None:
        self._concurrency = concurrency
        self._progress: Floats = np.zeros(0)
        self._finishing: dict[str, _Finishing] = {}

    def work(self, done: Floats) -> None:
        """Each pod has done so much more."""
        self._progress = (self._progress + done) % self._concurrency

    def forget(self) -> None:
        """All messages are done."""
        self._progress = np.zeros(len(self._progress))

    def unfinished(self, held: Floats) -> float:
        """Work done on messages that are not finished. `held`: how many each pod has in hand."""
        return float(np.minimum(self._progress, held).sum()) + sum(each.done for each in self._finishing.values())

    def left(self, held: Floats) -> float:
        """Return the work that remains on the messages in hand, those of pods that fetch no more included."""
        return float(np.maximum(held - self._progress, 0.0).sum()) + sum(each.left for each in self._finishing.values())

    def finish(self, now: float) -> float:
        """Pods that fetch no more finish what is due. Returns the work that they did on it since they stopped."""
        due = [key for key, each in self._finishing.items() if each.due <= now]
        return sum(self._finishing.pop(key).left for key in due)

    def change(
        self, before: PodColumns, pods: PodColumns, *, lost: Collection[str], held: Floats, rates: Floats, now: float
    ) -> float:
        """The pods change. `held` and `rates` (messages per second) are those of `before`. Returns the lost work."""
        progress = np.minimum(self._progress, held)
        for row in np.flatnonzero(progress).tolist():
            key, started = before.keys[row], before.started.item(row)
            if not _runs(pods, key, started, lost) or not pods.ready[pods.rows[key]]:
                done, count, rate = progress.item(row), held.item(row), rates.item(row)
                due = now + (1 - done / count) * self._concurrency / rate if rate else np.inf
                self._finishing[key] = _Finishing(started, due, done, count - done)
                self._progress[row] = 0.0
        self._progress = pods.carried(before, self._progress)
        ended = [key for key, each in self._finishing.items() if not _runs(pods, key, each.started, lost)]
        return sum(self._finishing.pop(key).done for key in ended)


def _runs(pods: PodColumns, key: str, started: float, lost: Collection[str]) -> bool:
    """Whether the container that started then still runs."""
    return key not in lost and key in pods.rows and pods.started.item(pods.rows[key]) == started
