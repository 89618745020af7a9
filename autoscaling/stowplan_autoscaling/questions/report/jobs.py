"""The section "Jobs": how long the pods that run once waited, by their size, and what happened to each group."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.report import JobGroupReport, JobsReport, NodeWaits
from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .amounts import NOTHING
from .markup import Child, Markup, table, tag
from .runs import CandidateRuns
from .sections import section

_MOST_GROUPS: Final = 20


def build(comparison: ComparisonReport, runs: Sequence[CandidateRuns]) -> Markup | None:
    """Return the section, or None if no pod ran once."""
    reports = {run.name: run.shown.summary.jobs for run in runs if run.shown and run.shown.summary.jobs}
    if not reports:
        return None
    lead = (
        f"Pods that run once, in one seed. A bar is the mean wait for a node of all pods of that size; waits of up to "
        f"{NOTABLE_WAIT} s count as none, and a pod that never got a node counts until the end."
    )
    groups = tag("details", tag("summary", "By workload"), _group_table(reports))
    return section("jobs", "Jobs", lead, _bars(reports, palette.of_candidates(comparison)), groups)


def _bars(reports: Mapping[str, JobsReport], colours: Mapping[str, str]) -> Markup:
    sizes: dict[tuple[int, int], dict[str, NodeWaits]] = defaultdict(dict)
    for name, report in reports.items():
        for size in report.sizes:
            sizes[size.gpus, size.cores][name] = size.waits
    longest = max(_mean_of_all(waits) for own in sizes.values() for waits in own.values())
    if not longest:
        return tag("p", "No pod waited for a node.", class_="empty")
    panels = []
    for (gpus, cores), own in sorted(sizes.items()):
        title = counted(gpus, "GPU") if gpus else f"Up to {counted(cores, 'core')}"
        bars = [_bar(name, waits, longest, colours[name]) for name, waits in own.items()]
        panels.append(tag("div", tag("h3", title), tag("div", bars, class_="bars")))
    return tag("div", panels, class_="grid")


def _mean_of_all(waits: NodeWaits) -> float:
    return waits.mean * waits.waited / waits.pods


def _bar(name: str, waits: NodeWaits, longest: float, colour: str) -> Markup:
    words = f"{waits.waited:,} of {counted(waits.pods, 'pod')} waited"
    if waits.waited:
        words = f"{seconds(_mean_of_all(waits))}; {words}, up to {seconds(waits.longest)}"
    fill = tag("i", style=f"width:{100 * _mean_of_all(waits) / longest:.2f}%;--c:{colour}")
    heading = tag("p", tag("strong", name), " ", tag("span", words, class_="unit"))
    return tag(
        "div", heading, tag("div", fill, class_="stack", role="img", aria_label=f"{name}: {words}"), class_="bar"
    )


def _group_table(reports: Mapping[str, JobsReport]) -> Child:
    rows = [(name, group) for name, report in reports.items() for group in report.groups]
    worst = sorted((group for _, group in rows), key=lambda group: (-group.killed, -group.waits.longest))
    workloads = list(dict.fromkeys(group.workload for group in worst))[:_MOST_GROUPS]
    cells = [_cells(name, group) for workload in workloads for name, group in rows if group.workload == workload]
    head = ["workload", "candidate", "pods", "waited", "longest", "killed", "lost work", "retried", "repeated work"]
    return table(head, cells, label=f"Up to {_MOST_GROUPS} workloads with the most kills and the longest waits")


def _cells(candidate: str, group: JobGroupReport) -> list[Child]:
    def time(value: float) -> str:
        return seconds(value) if value else NOTHING

    waits = [f"{group.waits.pods:,}", f"{group.waits.waited:,}", time(group.waits.longest)]
    kills = [f"{group.killed:,}", time(group.lost_seconds), f"{group.retried:,}", time(group.repeated_seconds)]
    return [group.workload, candidate, *waits, *kills]
