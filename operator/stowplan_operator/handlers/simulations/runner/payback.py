"""Turn the answer about an undo into the outcome of a run, which says whether the earlier change paid."""

from __future__ import annotations

import msgspec

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.cosim.results.undo import UndoReport
from stowplan_autoscaling.questions.answer.payback import payback_of
from stowplan_operator.planning.question import Answer
from stowplan_operator.resources.run_status import LONGEST_TEXT

from .judging import outcome_of
from .messages import Outcome


def undo_outcome(answer: Answer, undo: UndoReport, *, is_live: bool) -> Outcome:
    """Return the outcome of an undo, without its drills and the HTML report.

    The message, `saving` and `payback` are about the earlier change. `outcome`, `candidates` and `failedOn` judge the
    rollback, as they do any change.
    """
    rollback = outcome_of(answer, has_change=True, is_live=is_live)
    payback = payback_of(answer.report, undo)
    fields = {"outcome": payback.outcome}
    summary = {**rollback.summary, "payback": fields}
    summary.pop("saving", None)
    if payback.saving is not None:
        fields["savingPerMonth"] = f"{payback.saving:.2f}"
        summary["saving"] = money(payback.saving, answer.report.currency)
    if undo.predicted_saving is not None:
        fields["predictedSavingPerMonth"] = f"{undo.predicted_saving:.2f}"
    summary["findings"] = [
        {**finding, "message": f"If the change were rolled back: {finding['message']}"[:LONGEST_TEXT]}
        for finding in rollback.summary["findings"]
    ]
    return msgspec.structs.replace(rollback, message=payback.verdict.text, summary=summary)
