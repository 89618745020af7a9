"""Find where a poor replay leaves the recording, and say what could help."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestCurve, BacktestDifference
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_scheduler.timestamps import format_time, parse_time

_NOISE: Final = 0.02
"""This share of the error may lie before a difference, and as much after it."""
_MATCH: Final = 0.05
"""Two curves match if they are this far apart on average at most."""
_SHORTEST_WINDOW: Final = 1800
_NEAR_PEAK: Final = 0.9
_DAY: Final = 86400


def find_difference(
    curve: BacktestCurve, parts: Sequence[BacktestCurve], duration: float, throttled: Collection[str]
) -> BacktestDifference:
    """Return where a curve differs. A total is told by the one of its `parts` that is furthest off, if any is."""
    worst = max((part for part in parts if not _matches(part, slice(None))), key=_sum_errors, default=curve)
    errors = np.abs(np.subtract(worst.recorded, worst.predicted)).cumsum()
    first, last = np.searchsorted(errors, [_NOISE * errors[-1], (1 - _NOISE) * errors[-1]]).tolist()
    recorded = float(np.mean(worst.recorded[first : last + 1]))
    predicted = float(np.mean(worst.predicted[first : last + 1]))
    count = len(errors)
    sides = [side for side in (slice(last + 1, count), slice(0, first)) if _can_replace_window(curve, side)]
    side = max(sides, key=lambda side: side.stop - side.start, default=slice(0, 0))
    step = duration / count
    return BacktestDifference(
        figure=curve.name,
        subject=worst.name if worst is not curve or worst.unit == "pods" else "",
        unit=worst.unit,
        begin=first * step,
        end=(last + 1) * step,
        recorded=round(recorded, 2),
        predicted=round(predicted, 2),
        is_throttled=worst.name in throttled and predicted < recorded,
        matching=(side.start * step, side.stop * step),
    )


def _sum_errors(curve: BacktestCurve, part: slice = slice(None)) -> float:
    return float(np.abs(np.subtract(curve.recorded[part], curve.predicted[part])).sum())


def _matches(curve: BacktestCurve, part: slice) -> bool:
    return _sum_errors(curve, part) <= _MATCH * sum(curve.recorded[part])


def _can_replace_window(curve: BacktestCurve, part: slice) -> bool:
    """Return whether a part of a curve matches, and is busy. A quiet part matches easily, and tests no change."""
    agreed = np.minimum(curve.recorded, curve.predicted)
    return bool(agreed[part].max(initial=0.0) > _NEAR_PEAK * agreed.max()) and _matches(curve, part)


def describe_difference(difference: BacktestDifference, backtest: Backtest) -> str:
    """Return the clause on what differs, when, and by how much."""
    owner = "the cluster"
    if difference.subject:
        owner = f"pool {difference.subject}" if difference.unit == "nodes" else Key.parse(difference.subject).path
    unit = "replicas" if difference.unit == "pods" else difference.unit
    digits = 1 if difference.unit in {"pods", "nodes"} else 2
    moments = [_format_moment(backtest, at) for at in (difference.begin, difference.end)]
    # In a long history, the time of day alone is ambiguous.
    begin, end = (moment[11:16] if backtest.duration <= _DAY else moment[:16].replace("T", " ") for moment in moments)
    clause = (
        f"from {begin} to {end} UTC, {owner} averaged {difference.recorded:,.{digits}f} {unit}, "
        f"but {difference.predicted:,.{digits}f} in the replay"
    )
    return f"{clause}, since its CPU limit hid some load" if difference.is_throttled else clause


def advise_on_differences(differences: Sequence[BacktestDifference], backtest: Backtest) -> str | None:
    """Return a window in which all these figures match, or else the cure of the first. None is the usual advice."""
    begin = max(difference.matching[0] for difference in differences)
    end = min(difference.matching[1] for difference in differences)
    length = 60 * math.floor((end - begin) / 60)
    if length >= _SHORTEST_WINDOW:
        # A recording has only windows that end when it does.
        source = "" if math.isclose(end, backtest.duration) else " from Prometheus"
        options = f"{Term.END} {_format_moment(backtest, end)} --history {format_duration(length * SECOND)}"
        return f"plan again{source} on the part that the replay matches, with {options}"
    if differences[0].is_throttled:
        return "raise or remove that CPU limit first, and plan again on the history after that"
    return None


def _format_moment(backtest: Backtest, seconds: float) -> str:
    return format_time(parse_time(backtest.start) + round(seconds) * SECOND)
