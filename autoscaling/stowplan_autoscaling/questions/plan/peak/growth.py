"""Tell when a container's growing memory would reach a lower limit."""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.results.usual_peak import weekday_and_date
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.levels.growth import growth_of
from stowplan_autoscaling.questions.fitting.levels.records import DAY, Levels
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

if TYPE_CHECKING:
    from collections.abc import Mapping

_CAUTION_DAYS: Final = 14
_BLOCKING_DAYS: Final = 3
_MIB: Final = 2**20


def growth_findings(levels: Levels, candidate: str, workload: str, limits: Mapping[str, float]) -> PeakFindings:
    """Return a caution or a gap for each of the lower memory `limits` that a container's growth reaches soon."""
    found = PeakFindings()
    for container, limit in limits.items():
        growth = growth_of(levels, workload, container)
        if growth is None or (days := growth.days_until(limit)) > _CAUTION_DAYS:
            continue
        when = f"in {counted(max(ceil(days), 1), 'day')}, on {weekday_and_date(levels.window_end + int(days * DAY))}"
        title = f"{workload} would reach its new memory limit {when}"
        rise = f"grows by {ceil(growth.per_day / _MIB)}Mi a day, and is at {ceil(growth.peak / _MIB)}Mi"
        why = f"The daily peak of container {container} {rise}"
        if days <= _BLOCKING_DAYS:
            remedy = f"keep the limit until its memory levels off. {why}"
            gap = new_gap("memory-peak-unknown", title, remedy=remedy, workloads=[workload])
            found.gaps.setdefault(candidate, []).append(gap)
        else:
            found.rulings.append(
                Ruling(
                    candidate=candidate, kind="price", text=f"lowers a limit of growing memory: {title}",
                    workload=workload, check="peak", title=title, why=(f"{why}.",),
                )
            )  # fmt: skip
    return found
