"""This module adds a warning for each reason to distrust the snapshot or the history."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.errors import ShortHistoryError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Signal, held, on_grid
from stowplan_autoscaling.questions.fitting.output import Output, duration, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Owners, amount_of, containers_of, dig
from stowplan_autoscaling.questions.fitting.workloads import Workload

SHORTEST: Final = 300
"""A run needs at least this many seconds of history."""

_THROTTLED: Final = 0.25
_AT_LIMIT: Final = 0.95
_OFTEN: Final = 0.05
"""A state causes a warning if it holds for more than this share of the window."""


def trimmed(history: History, out: Output) -> History:
    """Return the part of the window that has CPU data, and warn of gaps. Raises InputError if it is too short."""
    times = history.times
    there = times[~np.isnan(on_grid(history.of(Signal.CPU), times))]
    slack = history.rate_window + history.step
    if len(there):
        start = history.start if there[0] - history.start <= slack else int(there[0])
        end = history.end if history.end - there[-1] <= slack else int(there[-1])
    else:
        start = end = history.start
    if end - start < SHORTEST:
        message = f"only {duration(end - start)} of the window have CPU data and {duration(SHORTEST)} are needed"
        raise ShortHistoryError(message, SHORTEST, f"check the window ({Term.WINDOW})", found=end - start)
    if (start, end) != (history.start, history.end):
        out.warn(
            f"history: there is data only from {timestamp(start)} to {timestamp(end)}, so the run covers "
            f"{duration(end - start)} and not {duration(history.end - history.start)}"
        )
    holes = np.diff(there) - history.step
    if holes.any():
        out.warn(
            f"history: nothing was recorded for {duration(holes.sum())} in total, longest after "
            f"{timestamp(there[holes.argmax()])}: usage there is interpolated"
        )
    return replace(history, start=start, end=end)


def check_history(workloads: Sequence[Workload], history: History, owners: Owners, out: Output) -> set[Key]:
    """Add the warnings about the history, and return the throttled workloads."""
    capped = set()
    recording = ~np.isnan(on_grid(history.of(Signal.CPU), history.times))
    throttled, resets = (owners.grouped(history.of(each)) for each in (Signal.THROTTLED, Signal.RESETS))
    for each in workloads:
        key = each.key
        _check_coverage(each, recording, history, out)
        if key in resets:
            out.warn("history: CPU counters of {} were reset (container restarts): usage around them is too low", key)
        shares = on_grid(throttled.get(key, ()), history.coarse_times, np.maximum)
        if (shares > _THROTTLED).sum() > _OFTEN * len(shares) or _is_capped(each, history):
            capped.add(key)
            out.warn(
                "history: pods of {} were throttled or ran at their CPU limit: true demand was higher than recorded, "
                "so more replicas or higher limits help more than predicted",
                key,
            )
    if history.of(Signal.DOUBLE_SCRAPES):
        out.warn("history: containers are scraped by more than one job. Each is counted once")
    return capped


def _check_coverage(workload: Workload, recording: np.typing.NDArray[np.bool_], history: History, out: Output) -> None:
    missing = np.isnan(workload.cpu) & recording
    if np.isnan(workload.cpu).all():
        out.warn("history: no CPU usage was recorded for {}", workload.key)
    elif missing.sum() * history.step > max(2 * history.rate_window, 0.01 * (history.end - history.start)):
        out.warn("history: usage of {} has gaps, which are filled from the values around them", workload.key)
    if workload.replicas is not None:
        wanted = held(workload.replicas, history.times, history.coarse_times - history.rate_window)
        steady = wanted == held(workload.replicas, history.times, history.coarse_times)
        if (steady & (workload.pods < wanted)).sum() > max(2 * _OFTEN * len(wanted), 1):
            out.warn(
                "history: some replicas of {} reported no usage (pending, crashing or not scraped): "
                "the load may be too low",
                workload.key,
            )


def _is_capped(workload: Workload, history: History) -> bool:
    """Return whether a container was often at its CPU limit. This check needs no throttling series."""
    whole = sum(workload.cpu_by_container.values())
    per_pod = workload.cpu / np.maximum(workload.running(history, history.times), 1)
    for container in containers_of(workload.value) if whole else ():
        limit = amount_of(dig(container, "resources", "limits", "cpu"))
        used = per_pod * workload.cpu_by_container.get(container.get("name", ""), 0.0) / whole
        if limit and (used >= _AT_LIMIT * limit).mean() > _OFTEN:
            return True
    return False
