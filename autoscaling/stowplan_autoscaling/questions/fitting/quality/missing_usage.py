"""Find the workloads whose ready pods did not all report their usage."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, held, on_grid
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, controller_key, dig, key_of, seconds_of
from stowplan_autoscaling.questions.fitting.workloads import Workload

_MOST_MISSING: Final = 0.2
_SHORT_HOLE: Final = 600
"""So many seconds without any scrape, as after a restart of Prometheus, do not count."""


def check_usage(
    workloads: Sequence[Workload], objects: Sequence[Object], history: History, owners: Owners, out: Output
) -> None:
    """Add a gap for each workload that lacks over a fifth of the usage of its ready pods."""
    times = history.coarse_times
    is_hole = np.isnan(on_grid(history.of(Signal.PODS), times))
    is_short = is_hole.sum() * history.coarse_step <= _SHORT_HOLE + history.rate_window
    ready_pods = _ready_pods(objects, history, owners)
    for workload in workloads:
        # A workload without any usage has a gap of its own.
        if np.isnan(workload.pods).all():
            continue
        reported = np.nan_to_num(workload.pods)
        ready = ready_pods.get(workload.key, reported)
        if workload.replicas is not None:
            ready = np.minimum(ready, workload.running(history, times))
        expected = np.fmax(ready, reported)
        expected[is_hole] = 0 if is_short else held(expected[~is_hole], times[~is_hole], times[is_hole])
        if reported.sum() < (1 - _MOST_MISSING) * expected.sum():
            out.gap("usage-incomplete", "over a fifth of the usage of {} was not recorded", about=workload.key)


def _ready_pods(objects: Sequence[Object], history: History, owners: Owners) -> dict[Key, Floats]:
    """Return how many pods of each workload were ready. Without that series, the snapshot's pods tell."""
    times = history.coarse_times
    if recorded := history.of(Signal.READY_PODS):
        return {key: on_grid(series, times) for key, series in owners.grouped(recorded).items()}
    counts: dict[Key, Floats] = defaultdict(lambda: np.zeros(len(times)))
    for pod in (value for value in objects if value["kind"] == "Pod"):
        for condition in dig(pod, "status", "conditions") or ():
            is_ready = (condition.get("type"), condition.get("status")) == ("Ready", "True")
            if is_ready and (since := seconds_of(condition.get("lastTransitionTime"))):
                counts[owners.top(controller_key(pod) or key_of(pod))] += times >= since + history.rate_window
    return counts
