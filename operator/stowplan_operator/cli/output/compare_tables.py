"""Print a comparison with --details: the whole answer, and then the limits, all metrics, curves and settings."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import IO, Final

from stowplan_autoscaling.base.text.amounts import amount
from stowplan_autoscaling.base.text.blocks import Block, Cell, Column, Listing, Table
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.details import goal_blocks, metric_blocks, setting_blocks
from stowplan_autoscaling.questions.answer.repeating import Asked
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_operator.cli.printed_commands import PrintedCommands

from .answer import print_answer
from .sparklines import sparkline, sparks_of

_SHOWN_CURVES: Final = ("replicas", "ready", "pending", "nodes", "cost", "cpuRequested", "cpuUsed")


def print_comparison(
    report: ComparisonReport,
    file: IO[str],
    root: str,
    page: str = "",
    options: Sequence[str] = (),
    asked: Asked | None = None,
    commands: PrintedCommands | None = None,
) -> None:
    """Print the whole answer, then the details. `root` has the results, and `page` is the HTML report or ""."""
    answer = answer_of(report, options=options, details=True, asked=asked)
    details = _details(report.real_names.view(report), sparks_of(file)) if report.seeds else []
    paths = {"results": root, "report": page}
    print_answer(replace(answer, blocks=[*answer.blocks, *details]), file, paths, details=True, commands=commands)


def _details(report: ComparisonReport, sparks: str) -> list[Block]:
    candidates = sorted(report.candidates, key=lambda candidate: not candidate.is_baseline)
    blocks = [
        *goal_blocks(report, [goal for goal in report.goals if goal.limit is not None], "Limits"),
        *metric_blocks(report, candidates, is_wide=False),
        _curves(report, sparks),
    ]
    # For a real cluster, the answer has listed the change.
    if report.review is None:
        descriptions = [f"{one.name}: {one.description}" for one in candidates if one.description]
        blocks += [Listing("Candidates", descriptions), *setting_blocks(report)]
    return blocks


def _curves(report: ComparisonReport, sparks: str) -> Table:
    rows = []
    baseline = next(candidate for candidate in report.candidates if candidate.is_baseline)
    for curve in baseline.curves:
        if curve.name.startswith("demand."):
            form = ",.1f" if max(curve.median) >= 1 else ".2g"
            least, most = (format(value, form) for value in (min(curve.median), max(curve.median)))
            whose = "all" if all(curve in each.curves for each in report.candidates) else baseline.name
            rows.append((curve.title, whose, sparkline(curve.median, sparks), least, most))
    for name in _SHOWN_CURVES:
        found = [(one.name, curve) for one in report.candidates for curve in one.curves if curve.name == name]
        top = max((value for _, curve in found for value in curve.median), default=0.0)
        for index, (whose, curve) in enumerate(found if top else ()):
            least, most = (amount(value, curve.unit) for value in (min(curve.median), max(curve.median)))
            rows.append(("" if index else curve.title, whose, sparkline(curve.median, sparks, top=top), least, most))
    labels = [Column(title, "value") for title in ("over time", "", "")]
    columns = [*labels, Column("min", "figure"), Column("max", "figure")]
    return Table("", columns, [list(map(Cell, row)) for row in rows])
