"""The pods and samples of one workload summed up, and the proposal that follows from the sums.

One pass over a few columns takes the place of a look at each pod: for a sync of one autoscaler with many pods.
`plain_totals` sums up all workloads at once, `batch` does the same for many autoscalers.

The rules are those of replica_calculator.py (pkg/controller/podautoscaler/replica_calculator.go of Kubernetes v1.37.2).
"""

from __future__ import annotations

import math
from typing import Final

import msgspec
import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.flags import any_true

from .plan import MetricPlan
from .pod_columns import COUNTED, IS_READY, IS_UNREADY, NEVER, NO_CONDITION, WAITING, Int64, PodColumns, SampleColumns
from .pod_groups import CPU, ReadinessRules
from .tolerance import Tolerances

_SAFE: Final = 2**62
EXACT: Final = 2**53
"""Up to here sums of floats are those of whole numbers."""
_INT32: Final = 2**31


class Totals(msgspec.Struct, frozen=True, gc=False):
    """Pods of a workload by how they count; amounts in milli units."""

    counted: int
    """With a sample that counts."""
    used: int
    requested: int
    unready: int
    """Pending, or too young for their sample to count."""
    unready_requested: int
    missing: int
    """Without a sample."""
    missing_requested: int
    missing_full: int
    """What those are taken to use before a scale-down to a target of utilisation."""
    without_request: int
    """Pods, of whatever state, that do not say what they request."""


class Proposal(msgspec.Struct, frozen=True, gc=False):
    """What the metric asks for, with the numbers of its status."""

    replicas: int
    utilization: int
    average: int


def totals_of(
    columns: PodColumns, samples: SampleColumns, workload: int, plan: MetricPlan, rules: ReadinessRules, now: int
) -> Totals | None:
    """Of one workload at one moment; None where a sum might not fit an int64, and for numbers beyond the last one."""
    rows = columns.rows_in(workload)
    if not rows.size and workload > int(np.maximum.reduce(columns.workload)):
        return None
    state, values, requests = columns.state[rows], samples.value[rows], columns.request[rows]
    percent = max(plan.utilization or 0, 100)
    if max(largest(values), largest(requests)) * max(percent, len(rows)) >= _SAFE:
        return None
    running = state == COUNTED
    counted = running & samples.present[rows]
    missing = requests[running ^ counted]
    unready = state == WAITING
    if columns.resource == CPU:
        excluded = _excluded(columns, samples, rows, counted, rules, now)
        if excluded is not None:
            unready |= excluded
            counted ^= excluded
    taken, waiting = requests[counted], requests[unready]
    return Totals(
        counted=len(taken),
        used=int(np.add.reduce(values[counted])),
        requested=int(np.add.reduce(taken)),
        unready=len(waiting),
        unready_requested=int(np.add.reduce(waiting)),
        missing=len(missing),
        missing_requested=int(np.add.reduce(missing)) if len(missing) else 0,
        missing_full=int(np.add.reduce(missing * percent // 100)) if len(missing) else 0,
        without_request=int(np.count_nonzero(requests < 0)),
    )


def largest(values: Int64) -> int:
    """The largest of some amounts, whatever their sign; at least 1."""
    return max(values.item(values.argmax()), -values.item(values.argmin()), 1) if len(values) else 1


def _excluded(
    columns: PodColumns,
    samples: SampleColumns,
    rows: Int64,
    counted: NDArray[np.bool_],
    rules: ReadinessRules,
    now: int,
) -> NDArray[np.bool_] | None:
    """Which of the pods that are `counted` have samples of CPU that do not count yet, see `pod_groups`; None: none."""
    ready, started, since = columns.ready[rows], columns.started[rows], columns.ready_since[rows]
    too_early = samples.timestamp[rows] < since + samples.window[rows]
    has_not_started = started == NEVER
    odd = (ready != IS_READY) | too_early | has_not_started
    odd &= counted
    if not any_true(odd):
        return None
    is_unready = ready == IS_UNREADY
    young = started + rules.cpu_initialization_period > now
    never_ready = is_unready & (started + rules.initial_readiness_delay > since)
    excluded: NDArray[np.bool_] = np.where(young, is_unready | too_early, never_ready)
    excluded |= (ready == NO_CONDITION) | has_not_started
    excluded &= counted
    return excluded


def propose(totals: Totals, plan: MetricPlan, current: int, tolerances: Tolerances) -> Proposal | None:
    """The proposal of a metric of a resource of whole pods; None where the ordinary way has more to say."""
    count, used = totals.counted, totals.used
    of_average = plan.average is not None
    if count == 0 or not 0 <= used < _SAFE // 100:
        return None
    if not of_average and (totals.without_request or totals.requested <= 0):
        return None
    target = plan.average if plan.average is not None else plan.utilization or 1
    utilization = 0 if of_average else used * 100 // totals.requested
    ratio = (used // count if of_average else utilization) / target
    if totals.missing or (totals.unready and ratio > 1.0):
        replicas = _dampened(totals, target, ratio, current, tolerances, of_average=of_average)
    else:
        replicas = current if tolerances.is_within(ratio) else math.ceil(ratio * count)
    if replicas is None or replicas >= _INT32 or utilization >= _INT32:
        return None
    return Proposal(replicas, utilization, used // count)


def _dampened(
    totals: Totals, target: int, ratio: float, current: int, tolerances: Tolerances, *, of_average: bool
) -> int | None:
    """The proposal under assumptions about pods of which nothing is known."""
    used, requested, entries = totals.used, totals.requested, totals.counted
    if ratio != 1.0:
        entries += totals.missing
        requested += totals.missing_requested
    if ratio < 1.0:
        used += totals.missing * target if of_average else totals.missing_full
    if ratio > 1.0:
        entries += totals.unready
        requested += totals.unready_requested
    if used >= _SAFE // 100:
        return None
    assumed = (used // entries if of_average else used * 100 // requested) / target
    wanted = math.ceil(assumed * entries)
    turned = (ratio < 1.0 < assumed) or (assumed < 1.0 < ratio)
    against = (assumed < 1.0 and wanted > current) or (assumed > 1.0 and wanted < current)
    return current if turned or against or tolerances.is_within(assumed) else wanted
