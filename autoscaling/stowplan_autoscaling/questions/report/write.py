"""Writes the report."""

from __future__ import annotations

from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import weeks
from .answer import answer_section
from .charts import Charts
from .page import page
from .steps import NO_STEPS, Steps

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.drill.result import DrillReport
    from stowplan_autoscaling.questions.tune.result import TuningReport


def write_report(
    comparison: ComparisonReport,
    folder: str,
    path: str,
    advice: TuningReport | None = None,
    *,
    made: date | None = None,
    steps: Steps = NO_STEPS,
) -> None:
    """Writes the page about a comparison to `path`, the same bytes for the same comparison and runs.

    folder: of the comparison; the curves come from the runs in it. A run that is missing is left out.
    advice: that of `stowplan tune`, which then comes first. made: the date that the page shows. Raises OSError.
    """
    write_result(Path(path), render(comparison, Path(folder), advice, made=made, steps=steps).encode())


def render(
    comparison: ComparisonReport,
    folder: Path,
    advice: TuningReport | None = None,
    drills: DrillReport | None = None,
    *,
    made: date | None = None,
    steps: Steps = NO_STEPS,
) -> str:
    """The page as text."""
    if not comparison.scope.is_replayed or (advice is not None and not comparison.seeds):
        from .first_answer import first_answer_page

        return first_answer_page(comparison, folder, advice, made, steps)
    if not comparison.seeds:
        charts = Charts()
        chart = weeks.build(comparison, charts)
        verdict = answer_section("verdict", steps.answer_of(comparison, with_costs=True), chart=chart)
        subtitle = "Decided without a simulation" if chart is None else "Decided without a replay of the window"
        return page("What would the change do?", subtitle, [("verdict", "Verdict", verdict)], charts, made)
    # A page without runs need not import the sections about them.
    from .comparison import page_of

    return page_of(comparison, folder, advice, drills, made, steps)
