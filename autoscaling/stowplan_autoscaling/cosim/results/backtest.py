"""A backtest as data: what the unchanged cluster was predicted to do, beside what it did."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from stowplan_autoscaling.inputs.keys import Key

from .report import ReportPart
from .survey import PastIncident

_TOTAL_OF: Final = {
    "cost": "cost",
    "costPerMonth": "cost",
    "costPerThousand": "cost",
    "nodeHours": "nodeHours",
    "nodes": "nodeHours",
    "replicaHours": "replicaHours",
}
_OTHER_SIZES: Final = 0.25
_WAIT_FACTOR: Final = 2
_WAIT_PER_POD: Final = 120
"""The assumed start-up time of a node may be off by this many seconds."""
_WAIT_IN_ALL: Final = 600
_DISPLACED_SHARE: Final = 0.05


class BacktestFigure(ReportPart, frozen=True, kw_only=True):
    """One total. predicted: the median over seeds. error: predicted / recorded - 1; None where recorded is 0."""

    name: str
    title: str
    unit: str
    recorded: float
    predicted: float
    error: float | None


class BacktestCurve(ReportPart, frozen=True, kw_only=True):
    """The figure of the same name over time: the means of equal parts of the backtest's duration."""

    name: str
    title: str
    unit: str
    recorded: tuple[float, ...]
    predicted: tuple[float, ...]


class BacktestWait(ReportPart, frozen=True, kw_only=True):
    """The mean seconds for which a group's one-off pods waited for a node.

    `displaced` is the share of the cluster's work that the difference moves to another time. `on_new_node` is
    the part of `recorded` in which a pod's node already existed, and took no such pod yet.
    """

    workload: str
    pods: int
    recorded: float
    predicted: float
    displaced: float
    on_new_node: float = 0.0

    @property
    def is_missed(self) -> bool:
        """Return whether the runs are too far off to say how long these pods would wait."""
        low, high = sorted((self.recorded, self.predicted))
        return high > _WAIT_FACTOR * low and high - low > max(_WAIT_PER_POD, _WAIT_IN_ALL / self.pods)


class BacktestDifference(ReportPart, frozen=True, kw_only=True):
    """Where the replay of a figure leaves the recording. Times are seconds since the start.

    `subject` is the workload or pool that differs most, or "" for the whole cluster. `recorded` and `predicted` are
    its means from `begin` to `end`. `matching` is a busy part of the window in which the figure is right, or is empty.
    """

    figure: str
    subject: str
    unit: str
    begin: float
    end: float
    recorded: float
    predicted: float
    is_throttled: bool = False
    """Whether the replay has too few replicas of a workload whose CPU limit capped its recorded usage."""
    matching: tuple[float, float] = (0.0, 0.0)


class Backtest(ReportPart, frozen=True, kw_only=True):
    """The baseline against the recording, over `duration` seconds from `start`.

    totals: replicaHours, nodeHours and cost, as far as they were recorded. workloads: replica-hours of each, the
    largest miss first. curves: of the totals, then of the worst workloads.
    """

    start: str
    duration: float
    totals: tuple[BacktestFigure, ...]
    workloads: tuple[BacktestFigure, ...]
    curves: tuple[BacktestCurve, ...]
    backlogs: tuple[BacktestFigure, ...] = ()
    backlog_curves: tuple[BacktestCurve, ...] = ()
    """The mean backlog of each queue worker, and its curve; both are named after the workload."""
    waits: tuple[BacktestWait, ...] = ()
    missed_incidents: tuple[PastIncident, ...] = ()
    """The recorded outages and waits of services of which no run has even half."""
    differences: tuple[BacktestDifference, ...] = ()
    """One for each total and workload that is far off."""
    booting_cost: float = 0.0
    """The mean hourly cost of instances that have no Node yet. The runs pay it, but no total here has it."""

    def differences_of(self, figures: Iterable[BacktestFigure]) -> list[BacktestDifference]:
        """Return the differences of some figures, in their order. Results of older releases have none."""
        return [found for figure in figures for found in self.differences if found.figure == figure.name]

    @property
    def missed_waits(self) -> list[BacktestWait]:
        """Return the waits that the runs do not reproduce."""
        return [wait for wait in self.waits if wait.is_missed]

    @property
    def displaces_work(self) -> bool:
        """Return whether the missed waits move enough work to matter to the whole cluster."""
        return sum(wait.displaced for wait in self.missed_waits) >= _DISPLACED_SHARE

    @property
    def decisive_totals(self) -> list[BacktestFigure]:
        """Return the totals that say whether the run matches the cluster.

        Two small nodes do the work of a large one, and which are launched is largely chance. So where the cost was
        recorded too, node-hours count only if they are far off.
        """
        if self.error_of("cost") is None or (self.error_of("nodeHours") or 0.0) > _OTHER_SIZES:
            return list(self.totals)
        return [each for each in self.totals if each.name != "nodeHours"]

    def error_of(self, metric: str) -> float | None:
        """The size of the error that a metric of the comparison inherits, as a share; None if it was not tested."""
        family, _, member = metric.partition(".")
        if family == "replicaHours" and member:
            names = {member, member.replace("/", " ", 1)}
            found = [each for each in self.workloads if names & {each.name, Key.parse(each.name).path}]
        else:
            found = [each for each in self.totals if each.name == _TOTAL_OF.get(family)]
        return max((abs(each.error) for each in found if each.error is not None), default=None)
