"""This module writes the cost tables that the terminal, the pull-request comment and the report share."""

from __future__ import annotations

import csv
from collections.abc import Sequence
from io import StringIO
from typing import Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import apportion, money, money_places
from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.base.text.one_line import shortened
from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, Share, split_bill, sum_of
from stowplan_autoscaling.cosim.results.lines import text_cell
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

from .narrowing import narrowed, selected_cost
from .parts import cost_title

_GIB: Final = 2**30
_SHARES: Final = 10
_PAYERS: Final = 5
_NAME: Final = 24
_LINE: Final = 80
_FEW_GUESSED: Final = 0.005
_IDLE: Final = "Requested, but idle"
_CSV_COSTS: Final = {
    "cost_per_month": "monthly",
    "cost_change_per_month": "monthly_change",
    "cost_on_guessed_nodes": "monthly_guessed",
}
_CSV_COLUMNS: Final = _CSV_COSTS | {
    "cpu_requested_cores": "cpu_requested",
    "cpu_idle_cores": "cpu_idle",
    "cpu_held_cores": "cpu_held",
    "memory_requested_bytes": "memory_requested",
    "memory_idle_bytes": "memory_idle",
    "memory_held_bytes": "memory_held",
    "gpus": "gpus_requested",
}


class CostTable(NamedTuple):
    """A CostTable is one grouping of a candidate's cost. `by` is "namespace", "workload" or the name of a label."""

    by: str
    shares: Sequence[Share]

    @property
    def has_gpus(self) -> bool:
        """Return whether any row requests GPUs."""
        return any(share.gpus_requested for share in self.shares)


def shown_candidate(report: ComparisonReport) -> CandidateReport:
    """Return the best candidate other than the baseline, or the baseline if it is alone."""
    places = {each.candidate: place for place, each in enumerate(report.verdict.ranking)}
    return min(report.candidates, key=lambda each: (not each.allocation, each.is_baseline, places.get(each.name, 0)))


def tables_of(candidate: CandidateReport) -> list[CostTable]:
    """Return the groupings that a candidate has, the coarsest first."""
    found = candidate.allocation
    if found is None or len(found.by_workload) < 2:
        return []
    # With --by namespace, the first grouping is the second one.
    by_namespace = () if found.by_label == found.by_namespace else found.by_namespace
    tables = ((found.label, found.by_label), ("namespace", by_namespace), ("workload", found.by_workload))
    return [CostTable(by, shares) for by, shares in tables if shares]


def blocks_of(report: ComparisonReport, *, is_whole: bool) -> list[Table]:
    """Return who costs what, as folded tables. The coarsest and the finest have a digest.

    With `is_whole`, every namespace and every value of the label has a row.
    """
    candidate = shown_candidate(report)
    tables = tables_of(candidate)
    whose = shortened(candidate.name, _NAME) if len(report.candidates) > 2 else "Cost"
    about = candidate.name if candidate.is_baseline else f"{candidate.name}; changes in brackets"
    blocks = []
    for each in tables:
        most = len(each.shares) if is_whole and each.by != "workload" else _SHARES
        columns, rows = _columns(report, each), _rows(report, each, most)
        digest = ""
        if report.currency and each in (tables[0], tables[-1]):
            digest = _digest(f"{whose} by {each.by}", each, with_unallocated=each is tables[0])
        blocks.append(Table(f"Cost by {each.by} ({about})", columns, rows, is_folded=True, digest=digest))
    return blocks


def csv_of(report: ComparisonReport) -> str:
    """Return all rows of the grouping that --by names, or else of the workloads. An unknown figure is an empty cell."""
    found = shown_candidate(narrowed(report.real_names.view(report))).allocation
    text = StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow([text_cell(found.label) if found and found.label else "workload", "currency", *_CSV_COLUMNS])
    for share in (found.by_label or found.by_workload) if found else ():
        figures = {column: getattr(share, field) for column, field in _CSV_COLUMNS.items()}
        if not report.currency:
            figures |= dict.fromkeys(_CSV_COSTS)
        if not (share.cpu_held or share.memory_held) and (share.cpu_requested or share.memory_requested):
            # Only a bill says what pods held.
            figures |= {"cpu_held_cores": None, "memory_held_bytes": None}
        numbers = ["" if figure is None else f"{figure:z.3f}".rstrip("0").rstrip(".") for figure in figures.values()]
        writer.writerow([text_cell(share.name), text_cell(report.currency), *numbers])
    return text.getvalue()


def guess_sentence(report: ComparisonReport) -> str:
    """Return how much of the bill is on guessed nodes, or "" if that is next to nothing."""
    found = next(each.allocation for each in report.candidates if each.is_baseline)
    shares = found.by_workload if found else ()
    guessed = sum(share.monthly_guessed for share in shares)
    if guessed <= _FEW_GUESSED * sum(share.monthly for share in shares):
        return ""
    amount = money(guessed, report.currency)
    return f"For {amount} a month, the nodes of pods were not recorded, and are guessed from the snapshot."


def money_table(report: ComparisonReport, monthly: float) -> Table:
    """Return the split of the `monthly` cost that an answer states, or of what the workloads of --only cost.

    Without prices it has no rows.
    """
    allocation = report.candidates[0].allocation
    shares = allocation.by_workload if allocation and report.asked is None else ()
    bill = split_bill([share for share in shares if not report.only or share.name != UNALLOCATED])
    if bill is None or (report.only and bill.idle is None):
        return Table("", [], [])
    parts = {"Requested by pods": bill.requested}
    if bill.used is not None and bill.idle is not None:
        parts = {"Used by pods": bill.used, _IDLE: bill.idle}
    if report.only:
        monthly = selected_cost(report)
    else:
        parts["Not requested by any pod"] = max(monthly - bill.requested, 0.0)
    percents = apportion(100, list(parts.values()))
    places = money_places(monthly)
    amounts = {}
    if _IDLE in parts:
        # A finding repeats the idle amount, so the other rows take the rounding.
        amounts[_IDLE] = min(round(parts[_IDLE], places), round(monthly, places))
    others = {part: amount for part, amount in parts.items() if part not in amounts}
    rest = round(monthly, places) - sum(amounts.values())
    amounts.update(zip(others, apportion(rest, list(others.values()), places), strict=True))
    columns = [
        Column("Where the money goes", "name", longest=30),
        Column(cost_title(report), "figure"),
        Column("", "figure"),
    ]
    rows = [
        [Cell(part), Cell(f"{amounts[part]:z,.{places}f}"), Cell(f"{percent:.0f}%")]
        for part, percent in zip(parts, percents, strict=True)
    ]
    return Table("", columns, rows, keeps_columns=True, is_plain=True, is_indented=True)


def who_pays(report: ComparisonReport) -> list[Table]:
    """Return the largest shares of the coarsest grouping that has several, as a table; nothing without workloads."""
    tables = tables_of(shown_candidate(report))
    if not tables:
        return []
    # The last share of each grouping is the unallocated one.
    table = next((table for table in tables if len(table.shares) > 2), tables[-1])
    if table.by == "workload":
        *shares, unallocated = table.shares
        names = member_names(share.name for share in shares)
        shares = [replace(share, name=names[share.name] or share.name) for share in shares]
        table = CostTable(table.by, [*shares, unallocated])
    return [Table("", _columns(report, table), _rows(report, table, _PAYERS))]


def _columns(report: ComparisonReport, table: CostTable) -> list[Column]:
    first, *others = head(report, table)
    return [Column(first, "name"), *(Column(title, "figure") for title in others)]


def _rows(report: ComparisonReport, table: CostTable, most: int) -> list[list[Cell]]:
    return [[Cell(text) for text in row] for row in cells(report, table, most)]


def _digest(title: str, table: CostTable, *, with_unallocated: bool) -> str:
    """Return as many shares as fit on a line. What the change moves most comes first."""
    *shares, unallocated = table.shares
    shares.sort(key=lambda share: -round(abs(share.monthly_change)))
    texts = [f"{shortened(Key.parse(each.name).path or each.name, _NAME)} {cost_of(each)}" for each in shares[:5]]
    tail = [f"unallocated {cost_of(unallocated)}"] if with_unallocated else []
    while True:
        more = ["..."] if len(texts) < len(shares) else []
        line = f"{title}: {', '.join([*texts, *more, *tail])}"
        if len(line) <= _LINE or len(texts) <= 1:
            return line
        texts.pop()


def fullness(report: ComparisonReport) -> str:
    """Return a sentence on how full the baseline's nodes are, or "" if no run has finished."""
    metrics = next(each.metrics for each in report.candidates if each.is_baseline)
    parts = []
    for title, resource in (("CPU", "cpu"), ("memory", "memory"), ("GPUs", "gpu")):
        if requested := metrics.get(f"requested.{resource}"):
            used = metrics.get(f"used.{resource}")
            parts.append(
                f"{title} {requested.median:.0%} requested"
                + (f" and {used.median:.0%} used" if used and used.median else "")
            )
    return f"Baseline nodes: {', '.join(parts)}." if parts else ""


def head(report: ComparisonReport, table: CostTable) -> list[str]:
    """Return the headings of `cells`."""
    label = ", estimated" if report.is_estimate else ""
    cost = [f"{report.currency}/month{label}"] if report.currency else []
    gpus = ["GPUs"] if table.has_gpus else []
    return [table.by, *cost, *gpus, "cores requested", "cores idle", "GiB requested", "GiB idle"]


def cells(report: ComparisonReport, table: CostTable, most: int) -> list[list[str]]:
    """Return the rows of `shown_shares`, and one for unallocated capacity, so that they add up."""
    shares = shown_shares(table, most)
    if report.currency:
        unallocated = table.shares[-1]
        shares = [*shares, unallocated]
    return [_cells(share, has_cost=bool(report.currency), has_gpus=table.has_gpus) for share in shares]


def shown_shares(table: CostTable, most: int) -> list[Share]:
    """Return up to `most` shares, and one for the others. Half of them go to what changes most."""
    shares = table.shares[:-1]
    changed = sorted(
        (each for each in shares if abs(each.monthly_change) >= 0.5), key=lambda each: -abs(each.monthly_change)
    )
    names = set(list(dict.fromkeys(each.name for each in (*changed[: most // 2], *shares)))[:most])
    rows = [each for each in shares if each.name in names]
    if others := [each for each in shares if each.name not in names]:
        rows.append(sum_of(f"({len(others):,} others)", others))
    return rows


def cost_of(share: Share) -> str:
    """Return the monthly cost, with its change in brackets."""
    return _figure(
        share.monthly, share.monthly_change, 0 if max(abs(share.monthly), abs(share.monthly_change)) >= 10 else 1
    )


def _cells(share: Share, *, has_cost: bool, has_gpus: bool) -> list[str]:
    amounts = [
        _figure(share.cpu_requested, share.cpu_requested_change, 2),
        _figure(share.cpu_idle, share.cpu_idle_change, 2),
        _figure(share.memory_requested / _GIB, share.memory_requested_change / _GIB, 1),
        _figure(share.memory_idle and share.memory_idle / _GIB, share.memory_idle_change / _GIB, 1),
    ]
    if has_gpus:
        amounts.insert(0, _figure(share.gpus_requested, 0.0, 1))
    return [share.name, *[cost_of(share)] * has_cost, *(["-"] * len(amounts) if share.name == UNALLOCATED else amounts)]


def _figure(value: float | None, change: float, places: int) -> str:
    if value is None:
        return "-"
    return f"{value:z,.{places}f}" + f" ({change:+,.{places}f})" * bool(round(change, places))
