"""Format the difference between a candidate and the baseline."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import percent, step
from stowplan_autoscaling.questions.runs.storage.comparison import Difference, MetricReport

_TENFOLD: Final = 10


def is_relative(difference: Difference, unit: str) -> bool:
    """Whether a percentage says more than an amount: not of shares, and not beside next to nothing."""
    return difference.share is not None and unit != "share" and abs(difference.share) < _TENFOLD


def change(difference: Difference, unit: str) -> str:
    """As short as it can be: "-19.6%", "+4.6 pp", "+25.4 s"."""
    if is_relative(difference, unit):
        return percent(difference.share or 0.0)
    return step(difference.median, unit)


def against(difference: Difference, metric: MetricReport) -> str:
    """How much, and how sure: "-19.6% (-10.20 USD; 95% CI -10.50 USD to -10.00 USD), lower in 3 of 3 seeds"."""
    unit = metric.unit
    details = [step(difference.median, unit)] if is_relative(difference, unit) else []
    if difference.seeds > 1 and difference.low != difference.high:
        details.append(f"95% CI {step(difference.low, unit)} to {step(difference.high, unit)}")
    text = change(difference, unit) + f" ({'; '.join(details)})" * bool(details)
    most, word = majority(difference)
    way = "higher" if (word == "better") == (metric.better == "higher") else "lower"
    return f"{text}, {way} in {most} of {difference.seeds} seeds" if most else text


def majority(difference: Difference) -> tuple[int, str]:
    """How many seeds are "better", or "worse", whichever are more; none if they are equally many."""
    if difference.better == difference.worse:
        return 0, ""
    return max((difference.better, "better"), (difference.worse, "worse"))
