"""Keep the predicted saving of a change with its undo, so that a later plan can compare."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from msgspec.structs import replace

from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.questions.answer.parts import MONTHLY
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import deciding_releases
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.patches.folders import UNDO_FOLDER
from stowplan_autoscaling.questions.patches.undo import RECORD_FILE, Prediction, read_record
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


def prediction_of(report: ComparisonReport, candidate: str) -> Prediction | None:
    """Return what a candidate is said to save a month, or None if the comparison does not tell."""
    side = next((side for side in report.candidates if side.name == candidate), None)
    if side is None:
        return None
    subject = Subject(report, side)
    stated = candidate_outcome(subject).cost
    if stated is None:
        return None
    cost = subject.reference.metrics[MONTHLY].median
    releases = deciding_releases(side)
    if releases is not None and releases.before is not None:
        cost = releases.before.monthly_cost
    return Prediction(saving=-stated.unrounded if stated.unrounded else 0.0, cost=cost, currency=report.currency)


def record_predictions(report: ComparisonReport, results: str, candidates: Iterable[str]) -> None:
    """Add each candidate's saving to the undo that was written before its runs. Raises InputError, OSError."""
    for name in candidates:
        folder = Path(results, UNDO_FOLDER, name)
        record = replace(read_record(folder), prediction=prediction_of(report, name))
        write_result(folder / RECORD_FILE, record.encoded())
