"""The section "Supply": the life of each node as a bar, and what the node-supply loop decided and could not do."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from datetime import UTC, datetime
from itertools import pairwise
from typing import Final

from stowplan_autoscaling.cosim.results.records import NodeRecord, SupplyRecord
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import palette
from .amounts import listed
from .charts import Bar, Chart, Charts, Row, Style, clock
from .markup import Child, Markup, key, legend, table, tag
from .rows import number_of, records
from .runs import CandidateRuns, RunFolder
from .sections import Tab, picker, section, tabs
from .timeline import pool_name

NODES: Final = 1000
"""So many nodes of a candidate are shown: the first that were asked for."""

PAGE: Final = 40
"""Nodes on a page of the chart."""

NAME: Final = 26
"""Letters of a node's name; of longer ones the end."""

ROW_HEIGHT: Final = 15
_PHASES: Final[dict[str, Style]] = {
    "requested": "line",
    "booting": "pale",
    "registered, not ready": "hatch",
    "ready": "area",
    "draining": "dots",
}
_MOMENTS: Final = ("requested", "launched", "registered", "ready", "disrupted", "ended")
"""The columns of a node's record at which its phases begin and end."""


def build(comparison: ComparisonReport, runs: Sequence[CandidateRuns], charts: Charts) -> Markup:
    """The section."""
    lives = {one.name: _life(comparison, one.shown, charts) for one in runs if one.shown is not None}
    if not any(lives.values()):
        return section("supply", "Node autoscaling", "No node of a pool was added or removed.")
    nothing = tag("p", "No node of a pool was added or removed.", class_="empty")
    shown = [Tab(name, life or nothing) for name, life in lives.items()]
    phases = [key(palette.GREY, name, style) for name, style in _PHASES.items()]
    return section(
        "supply",
        "Node autoscaling",
        "A line for each node: from the scale-up decision to its termination. The colour says why it ended.",
        legend(*phases),
        tabs("supply", shown, group="candidate"),
    )


_END_WORDS: Final = {
    "Running": "running",
    "Unneeded": "unneeded",
    "Empty": "empty",
    "Underutilized": "underutilized",
    "Drifted": "drifted",
    "Expired": "expired",
    "Interrupted": "interrupted",
    "Failed": "failed",
    "OutOfStock": "out of stock",
}


def _life(comparison: ComparisonReport, run: RunFolder, charts: Charts) -> Child:
    nodes = sorted(records(run.folder, NodeRecord), key=lambda row: (number_of(row["requested"]) or 0.0, row["node"]))
    decisions = _decisions(run)
    if not nodes:
        return decisions
    ends = Counter(row["end"] for row in nodes)
    began = Counter(row["began"] for row in nodes)
    words = (
        f"{len(nodes):,} nodes ({_counts(began)}); {_counts(ends)}."
        f" In the order in which they were requested, {PAGE} on a page."
        + (f" Shown are the first {NODES:,}." if len(nodes) > NODES else "")
    )
    colours = [key(colour, _END_WORDS[reason]) for reason, colour in palette.END_REASONS.items() if reason in ends]
    if not ends.keys() <= palette.END_REASONS.keys():
        colours.append(key(palette.GREY, "for another reason"))
    pages = {
        name: charts.panel("Node lifetimes", _gantt(comparison, page), words, legend(*colours), note=name)
        for name, page in _pages(nodes[:NODES]).items()
    }
    # Each run has other nodes, so its picker follows no other.
    return (picker(f"nodes-{len(charts.added)}", "Nodes", pages), decisions)


def _counts(these: Counter[str]) -> str:
    return listed([f"{count:,} {_END_WORDS.get(name, name)}" for name, count in sorted(these.items())])


def _pages(nodes: Sequence[dict[str, str]]) -> dict[str, Sequence[dict[str, str]]]:
    """Return the nodes in pages, by name. If one page is too small, they are grouped by their pool and their end."""
    if len(nodes) <= PAGE:
        return {"": nodes}
    pages: dict[str, Sequence[dict[str, str]]] = {}
    for pool, end in sorted({(row["pool"], row["end"]) for row in nodes}):
        group = [row for row in nodes if (row["pool"], row["end"]) == (pool, end)]
        for first in range(0, len(group), PAGE):
            page = group[first : first + PAGE]
            name = f"{pool_name(pool)}, {_END_WORDS.get(end, end)}: {first + 1} to {first + len(page)} of {len(group)}"
            pages[name] = page
    return pages


def _gantt(comparison: ComparisonReport, nodes: Sequence[dict[str, str]]) -> Chart:
    axis = clock(comparison.start, comparison.duration)
    rows = []
    for label, node in zip(_labels([node["node"] for node in nodes]), nodes, strict=True):
        phases = zip(pairwise(_edges(node, comparison.duration)), _PHASES.values(), strict=True)
        bars = [Bar(start=start, end=end, style=style) for (start, end), style in phases if start < end]
        details = [
            node["node"],
            ", ".join(node[part] for part in ("pool", "instance_type", "capacity_type", "zone") if node[part]),
            f"made for: {node['began']}",
            f"end: {_END_WORDS.get(node['end'], node['end'])}",
            *(f"{name}: {_clock(axis.origin + float(node[name]))}" for name in _MOMENTS if node[name]),
        ]
        colour = palette.END_REASONS.get(node["end"], palette.GREY)
        rows.append(Row(label=label, colour=colour, bars=bars, details=details))
    return Chart(axis=axis, rows=rows, height=40 + ROW_HEIGHT * max(len(rows), 4))


def _edges(row: dict[str, str], end: float) -> list[float]:
    """The moments between the phases; what did not happen is put off to the next that did, at the latest to the end."""
    last = number_of(row["ended"])
    moments = [end if last is None else last]
    for name in ("disrupted", "ready", "registered", "launched", "requested"):
        found = number_of(row[name])
        moments.append(moments[-1] if found is None else min(found, moments[-1]))
    return moments[::-1]


def _clock(time: float) -> str:
    """Return the time of day in UTC, as the axis has it."""
    return f"{datetime.fromtimestamp(time, UTC):%H:%M:%S}"


def _labels(names: Sequence[str]) -> list[str]:
    """Short names, no two alike."""
    seen: Counter[str] = Counter()
    labels: list[str] = []
    for name in names:
        short = name if len(name) <= NAME else f"…{name[-NAME + 1 :]}"
        seen[short] += 1
        labels.append(short if seen[short] == 1 else f"{short} #{seen[short]}")
    return labels


# ---- decisions -----------------------------------------------------------------------------------------------------


def _decisions(run: RunFolder) -> Child:
    """What the loop did, and what it wanted and could not, added up."""
    counts: Counter[tuple[str, str, str, bool]] = Counter()
    nodes: Counter[tuple[str, str, str, bool]] = Counter()
    pods: Counter[tuple[str, str, str, bool]] = Counter()
    for row in records(run.folder, SupplyRecord):
        name = (row["loop"], row["pool"], row["reason"], row["is_stopped"] in {"True", "1"})
        counts[name] += 1
        nodes[name] += int(float(row["nodes"] or 0))
        pods[name] += int(float(row["pods"] or 0))
    if not counts:
        return None
    rows: list[list[Child]] = [
        [
            loop,
            pool or "–",
            reason,
            "stopped" if stopped else "done",
            f"{counts[loop, pool, reason, stopped]:,}",
            f"{nodes[loop, pool, reason, stopped]:+,}".replace("-", "−"),
            f"{pods[loop, pool, reason, stopped]:,}",
        ]
        for loop, pool, reason, stopped in sorted(counts)
    ]
    head = ["loop", "pool", "reason", "outcome", "times", "nodes", "pods"]
    return (tag("h3", "Decisions"), table(head, rows, label="Decisions of the node autoscaler", words=4))
