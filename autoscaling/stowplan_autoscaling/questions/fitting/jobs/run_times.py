"""Estimate the run time of a pod that had not finished, or not even started, by the end of the window."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable
from statistics import median

from stowplan_autoscaling.inputs.keys import Key

from .pod_runs import PodRun


class RunTimes:
    """The median run times of pods that are alike."""

    def __init__(self, runs: Iterable[tuple[PodRun, Key]]) -> None:
        """Take each recorded pod with its group."""
        finished: dict[Hashable, list[float]] = defaultdict(list)
        running: dict[Hashable, list[float]] = defaultdict(list)
        for run, group in runs:
            if run.began is not None:
                seconds = finished if run.is_over else running
                for likeness in _likenesses(run, group):
                    seconds[likeness].append(run.ended - run.began)
        # Where no such pod has finished, the time that they have run so far is the best that is known.
        self._medians = {likeness: median(seconds) for likeness, seconds in (running | finished).items()}

    def usual(self, run: PodRun, group: Key) -> float | None:
        """Return the seconds for which the pods most like this one ran, or None if no such pod ran."""
        known = (likeness for likeness in _likenesses(run, group) if likeness in self._medians)
        return self._medians.get(next(known, None))


def _likenesses(run: PodRun, group: Key) -> tuple[Hashable, ...]:
    """Return what a pod can have in common with others, the most telling first."""
    requests = run.requests
    resources = frozenset(requests)
    return (group, frozenset(requests.items())), group, (group.kind, group.namespace, resources), resources
