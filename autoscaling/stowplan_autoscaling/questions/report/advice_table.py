"""Build the table of advice: a row for each container, with a chart for each thing that the advice changes."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.blocks import Answer, Table
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.answer.patch_texts import read_patches
from stowplan_autoscaling.questions.fitting.lookback.records import Curve
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER
from stowplan_autoscaling.questions.tune.answer import CONTAINER, answer_of
from stowplan_autoscaling.questions.tune.curves import Replicas, WorkloadCurves, read_curves
from stowplan_autoscaling.questions.tune.result import ContainerAdvice, ResourceAdvice, TuningReport
from stowplan_autoscaling.questions.tune.rules import CPU, MEMORY
from stowplan_autoscaling.questions.tune.settings import quantity
from stowplan_autoscaling.questions.tune.shares import SHARE_TITLE, SavingShares

from . import palette
from .answer import Picture, answer_section
from .charts import Axis, Chart, Charts, Level, Series, Style
from .markup import Child, Markup, chip, key, legend, scrolling, tag

_PAGE: Final = 10
_CHART_HEIGHT: Final = 96
_MIB: Final = 2**20
_FAR_LIMIT: Final = 2
"""A limit above this many times the usage and the requests would flatten them, so the chart leaves it out."""
_NO_CURVES: Final = WorkloadCurves(cpu={}, memory={})


class _Resource(NamedTuple):
    """How a resource is shown: in `unit`, which is `size` of the advice's amounts and `curve_size` of a curve's."""

    name: str
    title: str
    statistic: str
    unit: str
    size: int
    curve_size: float


_CPU: Final = _Resource(CPU, "CPU", "p95", "millicores", 1, 0.001)
_MEMORY: Final = _Resource(MEMORY, "Memory", "peak", "MiB", _MIB, _MIB)


def advice_section(
    report: TuningReport, folder: Path, charts: Charts, *more: Child, chart: Child = None, answer: Answer | None = None
) -> Markup:
    """Return the section "Advice", with this table in the place of the terminal's. `answer` has the commands."""
    answer = answer or answer_of(report)
    names = RealNames(report.rollouts)
    blocks = [block for block in answer.blocks if not (isinstance(block, Table) and CONTAINER in block.columns)]
    answer = replace(answer, blocks=blocks, patches=[read_patches(folder, PATCHES_FOLDER)] if report.changes else [])
    table = _table(names.view(report), names.view(read_curves(folder)), charts)
    return answer_section("advice", answer, *more, chart=chart, picture=Picture(table))


def _table(report: TuningReport, curves: dict[str, WorkloadCurves], charts: Charts) -> Child:
    shares = SavingShares(report)
    share_title = SHARE_TITLE if shares.of_changes else "Share of cuts"
    rows = list(_changed(report, shares))
    if not rows:
        return None
    has_replicas = any(row.hpa_edits or curves.get(row.workload, _NO_CURVES).replicas for row in rows)
    titles = ["Container", "CPU request", "Memory request", *(["Replicas"] if has_replicas else []), share_title]
    repaired = {change.subject for change in report.changes if change.is_repair}
    body = []
    # A repair matters more than any saving.
    for row in sorted(rows, key=lambda row: row.workload not in repaired):
        own, name = curves.get(row.workload, _NO_CURVES), Key.parse(row.workload)
        share = shares.text(shares.of_containers.get(row, 0.0)) if shares.of_changes else f"{row.share:.0%}"
        heading = [name.path, tag("small", f"{name.kind}, container {row.container}")]
        body.append(
            tag(
                "tr",
                tag(
                    "th",
                    heading,
                    chip("repair", "bad") if row.workload in repaired else None,
                    scope="row",
                    data_value=f"{name.path} {row.container}",
                ),
                _resource_cell(_CPU, row.cpu, own.cpu.get(row.container), charts),
                _resource_cell(_MEMORY, row.memory, own.memory.get(row.container), charts),
                _replicas_cell(row, own.replicas, charts) if has_replicas else None,
                tag("td", share, data_label=share_title, data_value=str(row.share)),
            )
        )
    head = tag("tr", [tag("th", tag("button", title, type="button"), scope="col") for title in titles])
    search = "Filter by name"
    return tag(
        "div",
        tag("h3", "Requests"),
        tag(
            "div",
            tag("input", type="search", placeholder=search, aria_label=search),
            tag("span", role="status", class_="unit"),
            class_="controls",
        ),
        _legend(has_replicas=has_replicas) if curves else None,
        scrolling(tag("table", tag("thead", head), tag("tbody", body)), label="Requests by container"),
        tag("p", tag("button", "Show more", type="button", class_="more", hidden=True)),
        id="advice-table",
        data_page=str(_PAGE),
    )


def _changed(report: TuningReport, shares: SavingShares) -> Iterator[ContainerAdvice]:
    """Yield the containers whose resources change, and the first one of a workload whose autoscaler does."""
    seen = set()
    for row in report.containers:
        is_resized = any(
            (amounts.request, amounts.limit) != (amounts.advised_request, amounts.advised_limit)
            for amounts in (row.cpu, row.memory)
        )
        has_share = row.share > 0 or bool(shares.of_containers.get(row))
        if is_resized or has_share or (row.hpa_edits and row.workload not in seen):
            seen.add(row.workload)
            yield row


def _legend(*, has_replicas: bool) -> Markup:
    return legend(
        key(palette.USED, "usage of the busiest pod, at its highest in each step", "pale"),
        key(palette.OTHERS, "request and replicas now" if has_replicas else "request now", "dashes"),
        key(palette.BLUE, "advised", "line"),
        key(palette.RED, "limit", "dotted"),
    )


def _resource_cell(resource: _Resource, amounts: ResourceAdvice, curve: Curve | None, charts: Charts) -> Markup:
    def shown(amount: int) -> str:
        return quantity(resource.name, amount) if amount else "none"

    def change(before: int, after: int) -> str:
        return shown(before) if before == after else f"{shown(before)} → {shown(after)}"

    words = [change(amounts.request, amounts.advised_request)]
    if amounts.usage:
        words.append(f"{resource.statistic} {shown(math.ceil(amounts.usage / resource.size) * resource.size)}")
    if amounts.limit or amounts.advised_limit:
        words.append(f"limit {change(amounts.limit, amounts.advised_limit)}")
    chart = None
    if curve is not None:
        label = f"{resource.title} over {seconds(curve.seconds)}: {', '.join(words)}"
        chart = charts.add(_usage_chart(resource, amounts, curve), label)
    first, *rest = words
    return tag(
        "td",
        first if amounts.request == amounts.advised_request else tag("b", first),
        tag("span", f" {', '.join(rest)}", class_="unit"),
        chart,
        data_label=resource.title,
        data_value=str(amounts.request),
    )


def _usage_chart(resource: _Resource, amounts: ResourceAdvice, curve: Curve) -> Chart:
    values = [None if value is None else math.ceil(value / resource.curve_size) for value in curve.values]
    request, advised = amounts.request / resource.size, amounts.advised_request / resource.size
    top = max(request, advised, *(value or 0 for value in values))
    old_limit = amounts.limit if amounts.limit < amounts.advised_limit else 0
    marked: tuple[tuple[str, int, str, Style], ...] = (
        ("limit", amounts.advised_limit, palette.RED, "dotted"),
        ("old limit", old_limit, palette.OTHERS, "dotted"),
        ("now", amounts.request, palette.OTHERS, "dashes"),
        ("advised", amounts.advised_request if advised != request else 0, palette.BLUE, "line"),
    )
    levels = [
        Level(
            name=f"{name} {quantity(resource.name, amount)}", value=amount / resource.size, colour=colour, style=style
        )
        for name, amount, colour, style in marked
        if 0 < amount / resource.size <= _FAR_LIMIT * top
    ]
    usage = Series(name="usage", colour=palette.USED, values=values, style="pale")
    return Chart(axis=_last(curve.seconds), unit=resource.unit, series=[usage], levels=levels, height=_CHART_HEIGHT)


def _last(seconds: float) -> Axis:
    """Return an axis that counts back from the end of the history."""
    return Axis(kind="duration", start=-max(seconds, 1.0), end=0.0)


def _replicas_cell(row: ContainerAdvice, replicas: Replicas | None, charts: Charts) -> Markup:
    edits = tag("small", ", ".join(edit.text for edit in row.hpa_edits).replace("->", "→")) if row.hpa_edits else None
    if replicas is None:
        return tag("td", edits, data_label="Replicas", data_value="0")
    before, after = (sum(values) / len(values) for values in (replicas.before, replicas.after))
    lines = [
        Series(name="now", colour=palette.OTHERS, values=replicas.before, style="dashes"),
        Series(name="advised", colour=palette.BLUE, values=replicas.after),
    ]
    chart = Chart(axis=_last(replicas.seconds), unit="ready", series=lines, top=2.0, height=_CHART_HEIGHT)
    words = f"{before:,.1f} → {after:,.1f}"
    return tag(
        "td",
        tag("b", words),
        tag("span", " ready on average", class_="unit"),
        charts.add(chart, f"Ready replicas over {seconds(replicas.seconds)}: {words} on average"),
        edits,
        data_label="Replicas",
        data_value=f"{before:.3f}",
    )
