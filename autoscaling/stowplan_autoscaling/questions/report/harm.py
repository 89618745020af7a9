"""Work out which workload a change harms, and when, for the first chart and the node map."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from stowplan_autoscaling.questions.answer.cost_tables import shown_candidate
from stowplan_autoscaling.questions.answer.predictions import measured_harms
from stowplan_autoscaling.questions.runs.harm_signs import readings_of
from stowplan_autoscaling.questions.runs.measures.run_tables import Held
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, CurveReport

from .runs import CandidateRuns


class Harm(NamedTuple):
    """A harm of the pictured candidate, with real names. It has no `charts` or `excess` if the runs do not show it."""

    workload: str
    charts: Sequence[dict[str, CurveReport]] = ()
    excess: Held | None = None
    """By how much the first chart is worse than the baseline's."""


def pictured_candidate(comparison: ComparisonReport) -> CandidateReport:
    """Return the best alternative. If that is not recommended either, return the first one that does harm."""
    best = shown_candidate(comparison)
    if best.name == comparison.verdict.recommended:
        return best
    changes = [best, *(one for one in comparison.candidates if not one.is_baseline)]
    return next((one for one in changes if comparison.rulings_of(one.name, "harm")), best)


def harm_of(comparison: ComparisonReport, runs: Sequence[CandidateRuns]) -> Harm | None:
    """Return the gravest harm that the shown runs have, or else the gravest. `comparison` has the stored names."""
    candidate = pictured_candidate(comparison).name
    names = comparison.real_names
    # The headline states the first of the measured harms.
    rulings = [*measured_harms(comparison, candidate), *comparison.rulings_of(candidate, "harm")]
    rulings.sort(key=lambda ruling: not ruling.workload)
    shown = {one.name: str(one.shown.folder) for one in runs if one.shown}
    sides = (comparison.baseline, candidate)
    folders = [shown[side] for side in sides if side in shown]
    for ruling in rulings if len(folders) == len(sides) else ():
        # What a check found, such as harm at an earlier peak, is not in these runs.
        if not ruling.check and (readings := readings_of(ruling.metric, ruling.workload, *folders)):
            charts = [dict(zip(sides, reading.curves(comparison.duration), strict=True)) for reading in readings]
            return Harm(names.view(ruling.workload), names.view(charts), readings[0].excess)
    return Harm(names.view(rulings[0].workload)) if rulings else None
