"""Add what an earlier change saves to the outcome of a Simulation that plans its undo."""

from __future__ import annotations

import msgspec

from stowplan_autoscaling.experiment import ComparisonReport
from stowplan_autoscaling.experiment.wording import money
from stowplan_autoscaling.experiment.wording.payback import measured_saving

from .messages import Outcome


def with_payback(outcome: Outcome, report: ComparisonReport) -> Outcome:
    """Return the outcome with status.lastResult.payback. Its `saving` is the change's, and not the rollback's."""
    undo = report.review.undo if report.review else None
    if undo is None:
        return outcome
    summary = {name: value for name, value in outcome.summary.items() if name != "saving"}
    payback = {}
    if undo.predicted_saving is not None:
        payback["predictedSavingPerMonth"] = f"{undo.predicted_saving:.2f}"
    if (saving := measured_saving(report, undo)) is not None:
        payback["savingPerMonth"] = f"{saving:.2f}"
        summary["saving"] = money(saving, report.currency)
    return msgspec.structs.replace(outcome, summary={**summary, "payback": payback})
