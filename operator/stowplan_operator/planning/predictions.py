"""Keep the predicted saving of a change with its undo, so that a later plan can compare."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from msgspec.structs import replace

from stowplan_autoscaling.edits.folders import UNDO_FOLDER
from stowplan_autoscaling.edits.undo import RECORD_FILE, Prediction, read_record
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.experiment.judging.stated_cost import deciding_releases
from stowplan_autoscaling.experiment.judging.subject import Subject
from stowplan_autoscaling.experiment.wording.parts import MONTHLY
from stowplan_autoscaling.results.folder import replace_file


def prediction_of(report: ComparisonReport, candidate: str) -> Prediction | None:
    """Return what a candidate saves a month, or None if the comparison does not tell."""
    if not report.is_complete or (report.coverage and report.coverage.gaps_of(candidate)):
        return None
    for difference in report.differences:
        if (difference.candidate, difference.metric) == (candidate, MONTHLY):
            side = next(side for side in report.candidates if side.name == candidate)
            cost = Subject(report, side).reference.metrics[MONTHLY].median
            if (releases := deciding_releases(side, difference)) is not None:
                if releases.before is None:
                    return None
                cost = releases.before.monthly_cost
            return Prediction(saving=-difference.median, cost=cost, currency=report.currency)
    return None


def record_predictions(report: ComparisonReport, results: str, candidates: Iterable[str]) -> None:
    """Add each candidate's saving to the undo that was written before its runs. Raises InputError, OSError."""
    for name in candidates:
        folder = Path(results, UNDO_FOLDER, name)
        record = replace(read_record(folder), prediction=prediction_of(report, name))
        replace_file(folder / RECORD_FILE, record.encoded())
