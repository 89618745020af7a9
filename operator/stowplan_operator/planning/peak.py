"""Check a question at the usual peak, and read the whole cluster for that only if the change shares something."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.directory import claimed
from stowplan_autoscaling.cosim.results.usual_peak import PeakCoverage
from stowplan_autoscaling.questions.fitting.levels.records import read_levels
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.plan.peak.checking import PeakCheck, week_of
from stowplan_autoscaling.questions.plan.peak.running import PeakRunner, PeakStoppedError

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.plan import Plan

    from .inquiry import Inquiry


def week_findings(plan: Plan) -> PeakFindings:
    """Return what the levels tell about a cluster without a change, which is the cost of its last week."""
    levels = read_levels(plan.first)
    return PeakFindings() if levels is None or levels.absence else PeakFindings(summary=week_of(levels))


def left_out(plan: Plan) -> PeakFindings:
    """Return the record of a plan whose input has no days before its window."""
    names = [name for name in plan.loaded if name != plan.baseline]
    record = CheckReport(name="peak", result="not-run", reason="no other days were read")
    return PeakFindings(
        coverage=dict.fromkeys(names, PeakCoverage(not_run="left-out")), records={name: [record] for name in names}
    )


def peak_findings(inquiry: Inquiry) -> PeakFindings:
    """Return what the usual peak shows, or why it was not checked."""
    plan = inquiry.early_plan.plan
    if len(plan.loaded) == 1:
        return week_findings(plan)
    levels = read_levels(plan.first)
    if levels is None:
        return left_out(plan)
    return PeakCheck(plan, levels, lambda: inquiry.whole_plan, partial(_runner, inquiry)).findings()


@contextmanager
def _runner(inquiry: Inquiry, plan: Plan) -> Iterator[PeakRunner]:
    with inquiry.listener.running(plan, inquiry.results) as progress:
        inquiry.lock.enter_context(claimed(inquiry.results))
        try:
            yield PeakRunner(inquiry.results, inquiry.executor, inquiry.question.stop, progress)
        except PeakStoppedError:
            # No later stage may answer, since it could reuse earlier runs and pass without the peak.
            raise KeyboardInterrupt from None
