"""This module writes the report of `stowplan drill`: the answer, and a timeline for each drill."""

from __future__ import annotations

from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import Final

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.report import RecoveryPoint
from stowplan_autoscaling.cosim.results.survey import read_cluster_name
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.questions.answer.patch_texts import read_patches
from stowplan_autoscaling.questions.drill.answer import answer_of, rows_of
from stowplan_autoscaling.questions.drill.next_step import Asked
from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult
from stowplan_autoscaling.questions.drill.wording import lost_load

from . import palette
from .answer import answer_section, badge, bullets
from .charts import Axis, Chart, Charts, Series, legend_of
from .markup import Child, Markup, table, tag
from .page import page
from .sections import section

_CURVES: Final = {
    "Harm": {
        "missing": ("replicas missing", palette.STARTING),
        "down": ("workloads down", palette.RED),
        "losing": ("workloads losing load", palette.PURPLE),
    },
    "Nodes": {"nodes": ("working nodes", palette.READY), "old_nodes": ("still to upgrade", palette.GREY)},
}


def write_drill_report(report: DrillReport, path: str, asked: Asked, *, made: date | None = None) -> None:
    """Write the page. Raises OSError."""
    charts = Charts()
    sections = drill_sections(report, charts, asked)
    cluster = read_cluster_name(Path(path).parent) or report.name
    text = page(f"{cluster}: which faults would it survive?", "Simulated drills", sections, charts, made)
    write_result(Path(path), text.encode())


def drill_sections(report: DrillReport, charts: Charts, asked: Asked | None = None) -> list[tuple[str, str, Markup]]:
    """Return the overview, and a section for each drill that ran."""
    report = RealNames(report.rollouts).view(report)
    answer = answer_of(report, asked)
    if asked is not None:
        given = () if "harm" in report.statuses() else asked.given
        fixes = [read_patches(Path(asked.results), each.folder) for each in report.patches]
        answer = replace(answer, patches=[*given, *fixes])
    sections = [("drills", "Drills", answer_section("drills", answer))]
    for number, (drill, (name, status)) in enumerate(zip(report.drills, rows_of(report), strict=True)):
        if drill.timeline:
            identity, findings = f"drill-{number}", _list("Findings", [each.message for each in drill.findings])
            content = _timeline(drill, charts), findings, _harms(drill), tag("p", "Run: ", tag("code", drill.run))
            sections.append(
                (identity, name.text, section(identity, name.text, [badge(status), " ", drill.summary], content))
            )
    return sections


def _list(title: str, items: list[str]) -> Child:
    return [tag("h3", title), bullets(items)] if items else None


def _harms(drill: DrillResult) -> Child:
    rows = [
        [
            each.workload,
            str(each.replicas),
            str(each.missing),
            seconds(each.down_seconds),
            lost_load(each) or seconds(each.lost_seconds),
            each.need.text,
        ]
        for each in drill.harms
    ]
    head = ["workload", "replicas before", "not back", "down for", "load lost", "need"]
    return table(head, rows, label=f"Harm in {drill.title}") if rows else None


def charted_points(drill: DrillResult) -> list[RecoveryPoint]:
    """Return the timeline after a lead that shows the cluster before the fault."""
    if drill.nodes_before is None:
        return list(drill.timeline)
    lead = max(drill.timeline[-1].seconds / 10, 60.0)
    calm = RecoveryPoint(-lead, missing=0, down=0, losing=0, nodes=drill.nodes_before, old_nodes=drill.nodes_before)
    return [calm, *drill.timeline]


def _timeline(drill: DrillResult, charts: Charts) -> Child:
    points = charted_points(drill)
    times = [point.seconds for point in points]
    # The axis goes on a little, since the last point is the one at which the cluster has recovered.
    axis = Axis(kind="duration", start=times[0], end=max(1.05 * times[-1], 60.0))
    panels = []
    for title, curves in _CURVES.items():
        series = [
            Series(name=name, colour=colour, values=[getattr(point, field) for point in points])
            for field, (name, colour) in curves.items()
            if field != "old_nodes" or drill.kind == "upgrade"
        ]
        chart = Chart(axis=axis, times=times, series=series)
        panels.append(charts.panel(title, chart, "Time since the fault, for the whole cluster.", legend_of(chart)))
    return tag("div", panels, class_="grid wide")
