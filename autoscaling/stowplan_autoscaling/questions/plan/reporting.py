"""Have the finished runs of a plan judged, and their verdict worded."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.questions.answer.summary import with_summary
from stowplan_autoscaling.questions.judge.aggregation.assembling import Found, judged_runs
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
from stowplan_autoscaling.questions.runs.executors.cell import Cell
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Ruling


def report_of(
    plan: Plan,
    found: Found,
    stopped: Mapping[Cell, str] | None = None,
    backtest: Backtest | None = None,
    *,
    checked: Sequence[Ruling] = (),
    rehearsals: Mapping[str, Rehearsal | None] | None = None,
    control_runs: Mapping[str, Mapping[int, Measures] | None] | None = None,
) -> ComparisonReport:
    """Return the comparison of the finished runs. `stopped` says why the others did not finish.

    `checked` is harm that was found outside these runs. `rehearsals` has the releases of the candidates whose profile
    needs them, or None for those that are not finished. `control_runs` has the same for their controls, by seed.
    """
    report, recommendation = judged_runs(plan, found, stopped, backtest, checked, rehearsals, control_runs)
    return replace(report, verdict=with_summary(report.verdict, recommendation))
