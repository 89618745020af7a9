"""Write a comparison to its folder."""

from __future__ import annotations

import csv
from io import StringIO
from pathlib import Path

from stowplan_autoscaling.cosim.results.directory import COMPARISON_FILE
from stowplan_autoscaling.cosim.results.lines import text_cell
from stowplan_autoscaling.cosim.results.records import shown
from stowplan_autoscaling.cosim.results.report import report_bytes
from stowplan_autoscaling.inputs.formats.result_files import has_contents, remove_results, write_result

from .comparison import TABLE_FILE, ComparisonReport


def write_comparison(report: ComparisonReport, root: str) -> None:
    """Write comparison.json and comparison.csv, each atomically and byte-identical for the same runs.

    A file that would not change keeps its modification time. A change removes the file's Parquet copy.
    """
    for name, data in ((TABLE_FILE, _table(report).encode()), (COMPARISON_FILE, report_bytes(report))):
        path = Path(root, name)
        if not has_contents(path, data):
            remove_results(Path(root), f"{path.stem}.parquet")
        write_result(path, data)


def _table(report: ComparisonReport) -> str:
    """Return a CSV table with one line for each candidate, metric and seed, which suits notebooks."""
    text = StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(("candidate", "seed", "metric", "unit", "value"))
    for candidate in report.candidates:
        for metric in report.metrics:
            found = candidate.predicted(metric.name)
            values = () if found is None else found.values
            known = [(seed, value) for seed, value in zip(report.seeds, values, strict=False) if value is not None]
            for (seed, _), cell in zip(known, shown(value for _, value in known), strict=True):
                writer.writerow((text_cell(candidate.name), seed, metric.name, text_cell(metric.unit), cell))
    return text.getvalue()
