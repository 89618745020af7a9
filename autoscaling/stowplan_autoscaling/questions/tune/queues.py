"""Search the cheapest target and bounds of a queue worker that keep the wait of its messages."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.base.text.amounts import percent
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.queue_workers import MAX_WAIT, safe_wait
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.measures import MESSAGE_WAIT

from .finalists import WORTHWHILE, Subject
from .settings import Setting
from .trials import Run
from .workloads import Workload

_FACTORS: Final = (1.5, 2, 3, 4, 6, 10, 20)
"""Multiples of today's target. Three runs bisect them."""
_HEADROOM: Final = 2
"""A lower maximum is at least this multiple of today's mean replicas, so that a busier day is still worked off."""
_SAME_WAIT: Final = 5.0


def wait_of(run: Run, workload: str) -> float:
    """Return the p95 wait of a worker's messages."""
    key, values = Key.parse(workload), run.measures.values
    return values.get(f"{MESSAGE_WAIT}.{key.path}", values.get(f"{MESSAGE_WAIT}.{key.full_path}", 0.0))


def is_speed_known(workload: Workload) -> bool:
    """Return whether the history shows how fast a worker's pods are."""
    return not any(entry.worker and entry.worker.may_be_faster for entry in workload.demand)


def misses_wait(workload: Workload, run: Run) -> bool:
    """Return whether a worker's messages are known to wait longer than it accepts."""
    if workload.max_wait is None or not is_speed_known(workload):
        return False
    return wait_of(run, workload.name) > workload.max_wait


def why_target_stays(workload: Workload, today: Run) -> str:
    """Return why no higher target is tried for a worker, or "" if one is."""
    wait = wait_of(today, workload.name)
    if not is_speed_known(workload):
        return "it never had a lasting backlog, so the speed of its pods is not known"
    if workload.max_wait is None:
        return f"its queue target is tuned only if the annotation {MAX_WAIT} says how long messages may wait"
    if misses_wait(workload, today):
        return (
            f"its messages already wait {seconds(wait)} (p95), and {seconds(workload.max_wait)} are accepted. "
            "Plan a lower target or a higher maximum"
        )
    return ""


def queue_effect(workload: Workload, today: Run, run: Run, replica_ratio: float) -> str:
    """Say what a worker's advice does."""
    before, after = (seconds(wait_of(side, workload.name)) for side in (today, run))
    return f"Effect: replica-hours {percent(replica_ratio - 1)}, p95 wait of messages {after} (today {before})."


class QueueSearch:
    """The search for one worker. Run its `proposal` and `record` the result, until there is none."""

    def __init__(self, subject: Subject, start: Setting, *, may_wait_longer: bool) -> None:
        self._workload = subject.workload
        self._factors = _FACTORS if may_wait_longer else ()
        self._maximums = _lower_maximums(subject) if may_wait_longer else []
        self._replica_ratios = {start: 1.0}
        """The settings that keep the wait, each with its replica-hours as a share of today's."""
        self._proposals = self._propose(start)
        self.proposal = next(self._proposals, None)

    def record(self, reference: Run, run: Run) -> None:
        """Note how the proposal did in a run, and make the next one."""
        name = self._workload.name
        longest = wait_of(reference, name) + _SAME_WAIT
        if self._workload.max_wait is not None:
            longest = max(min(longest, self._workload.max_wait), safe_wait(self._workload.max_wait))
        before, after = (side.searched.of(name).replica_hours for side in (reference, run))
        if self.proposal is not None and before and wait_of(run, name) <= longest:
            self._replica_ratios[self.proposal] = after / before
        self.proposal = next(self._proposals, None)

    def finalists(self) -> list[Setting]:
        """Return the settings that keep the wait, the cheapest first. Each saves clearly more than the next."""
        found, to_beat = [], 1.0
        for setting in sorted(self._replica_ratios, key=_boldness):
            if self._replica_ratios[setting] < (1 - WORTHWHILE) * to_beat:
                found.append(setting)
                to_beat = self._replica_ratios[setting]
        return found[::-1]

    def _propose(self, start: Setting) -> Iterator[Setting]:
        fewest = self._workload.fewest
        for minimum in sorted({fewest, (fewest + start.minimum + 1) // 2} - {start.minimum}):
            setting = start._replace(minimum=minimum)
            yield setting
            if setting in self._replica_ratios:
                start = setting
                break
        factors = list(self._factors)
        while factors:
            middle = len(factors) // 2
            setting = start._replace(queue_factor=factors[middle])
            yield setting
            factors = factors[middle + 1 :] if setting in self._replica_ratios else factors[:middle]
        cheapest = next(iter(self.finalists()), start)
        for maximum in self._maximums:
            setting = cheapest._replace(maximum=maximum)
            yield setting
            if setting in self._replica_ratios:
                break


def _lower_maximums(subject: Subject) -> list[int]:
    """Return the maximums to try, the lowest first."""
    replicas = subject.samples.replicas
    peak = int(replicas.max())
    lowest = max(math.ceil(_HEADROOM * replicas.mean()), subject.workload.today.minimum, 1)
    return sorted(maximum for maximum in {lowest, (lowest + peak) // 2} if maximum < peak)


def _boldness(setting: Setting) -> tuple[int, float, int]:
    return -setting.maximum, setting.queue_factor, -setting.minimum
