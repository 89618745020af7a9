"""Read a queue's series from CloudWatch. None of them says how many seconds a data point covers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np

from stowplan_autoscaling.questions.fitting.history import Floats, Series, mean_while

from .speed import Mask

_MINUTE: Final = 60
"""SQS reports a sample a minute, and this is cloudwatch_exporter's default period."""
LONGEST_PERIOD: Final = 300
"""This is YACE's default period. Prometheus repeats a data point for no longer."""


def spacing_of(facts: Mapping[str, Series]) -> int:
    """Return the seconds between data points, in whole minutes. Prometheus repeats each until the next one comes."""
    sent, backlog = facts["sent"], facts.get("backlog") or facts["backlog_sum"]
    changes = [series.times[1:][np.diff(series.values) != 0] for series in (sent, backlog)]
    gaps = np.concatenate([np.diff(times) for times in changes])
    minutes = round(float(np.quantile(gaps, 0.25)) / _MINUTE) if len(gaps) else 1
    return min(max(minutes * _MINUTE, _MINUTE), LONGEST_PERIOD)


def likely_periods(facts: Mapping[str, Series], read: Series | None) -> list[int]:
    """Return the periods that the data points may have. `read` is what the autoscaler read of the queue.

    An exporter may ask less often than once a period, or more often. The queue's throughput tells a minute from
    several minutes, but not four minutes from five.
    """
    if "backlog_sum" in facts:
        return [_MINUTE * _samples_in_sum(facts, read)]
    spacing = spacing_of(facts)
    return [_MINUTE, spacing if spacing > _MINUTE else LONGEST_PERIOD]


def with_means(facts: Mapping[str, Series], read: Series | None) -> Mapping[str, Series]:
    """Return the facts with a backlog. YACE's example exports it only as the sum of a period's samples."""
    if "backlog" in facts:
        return {fact: series for fact, series in facts.items() if not fact.endswith("_sum")}
    samples = _samples_in_sum(facts, read)
    sums = {fact: facts[f"{fact}_sum"] for fact in ("backlog", "waiting")}
    return {**facts, **{fact: series._replace(values=series.values / samples) for fact, series in sums.items()}}


def _samples_in_sum(facts: Mapping[str, Series], read: Series | None) -> int:
    """Return the minutes of a period, by comparing its summed backlog with what the autoscaler read."""
    if read is None:
        return 1
    total, seen = mean_while(facts["backlog_sum"], read), float(read.values.mean())
    likely = sorted({1, spacing_of(facts) // _MINUTE, LONGEST_PERIOD // _MINUTE})
    return min(likely, key=lambda minutes: abs(total / minutes - seen))


def middles_of_periods(backlog: Floats, rates: Floats, step: int) -> Mask:
    """Return one step for each data point."""
    is_new = np.append(True, (np.diff(backlog) != 0) | (np.diff(rates) != 0))
    steps = np.arange(len(backlog))
    usual_repeats = np.median(np.diff(steps[is_new], append=len(steps)))
    repeats = max(int(min(usual_repeats, LONGEST_PERIOD / step)), 1)
    ages = steps - np.maximum.accumulate(np.where(is_new, steps, 0))
    is_middle: Mask = ages % repeats == repeats // 2
    return is_middle
