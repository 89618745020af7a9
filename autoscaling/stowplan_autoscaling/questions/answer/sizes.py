"""Show what a change does to replicas, requests and cost: by workload, or by alternative."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from math import isclose
from typing import Final

from stowplan_autoscaling.base.text.amounts import money, percent, share_of
from stowplan_autoscaling.base.text.blocks import Block, Cell, Column, Paragraph, Table
from stowplan_autoscaling.base.text.clauses import capitalized
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import deciding_releases, is_negligible
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    WorkloadEffect,
    WorkloadSize,
)

from . import parts
from .effect import mean_nodes
from .outcome_rows import Row, outcome_rows, outcome_table
from .predictions import in_words
from .profiles import has_own_nodes, with_credited_cost
from .queues import QUEUE_COLUMNS, queue_cells, queue_table, workers_among
from .waits import wait_rows

_GIB: Final = 2**30
_HOUR: Final = 3600
_WHOLE: Final = 10
"""From this amount upwards, cents are noise."""
_MISFIT: Final = 0.1
_ROWS: Final = 10
_NOTABLE: Final = 0.02
"""The surge pods of a rollout move a workload's mean requests by less than this share."""
_SIZES: Final = (Column("Replicas", "figure"), Column("Cores", "figure"), Column("GiB", "figure"))
_FAR_OFF: Final = 0.05
"""The table shows the real cluster too if the replay's cost is off by more than this share."""
_AFTER_RELEASES: Final = "Simulated, at the usual replicas, after rollouts on both sides"
_NODE_HOURS: Final = "Node-hours (no node has a price)"
_DOUBTS: Final = {"backtest": "its backtest error", "noise": "the variation between seeds"}


def comparison_blocks(subject: Subject) -> list[Block]:
    """Return the figures without a change beside those with it. Several changed workloads get a table of their own."""
    report, candidate = subject.report, subject.candidate
    effects = sorted(_selected(report, candidate), key=_size_of_change, reverse=True)
    workloads = [effect.workload for effect in effects]
    if report.review is not None and report.review.diff is not None and not report.only:
        # A commit may touch many workloads, of which few change their size.
        effects = list(filter(_is_resized, effects))
    releases = deciding_releases(candidate)
    rows = _release_rows(report, releases) if releases else _cluster_rows(subject)
    blocks: list[Block] = []
    if len(effects) == 1 and not report.only and not releases:
        rows += [*_workload_rows(effects[0]), *_usage_rows(subject, effects[0])]
    elif report.only or not releases:
        blocks = _workload_tables(subject, effects)
    if not releases and candidate.wait and any(map(report.selects, candidate.wait.workloads)):
        rows += wait_rows(candidate)
    if not releases:
        moved, others = outcome_rows(subject, workers_among(report, workloads[:_ROWS]))
        rows += moved
        blocks.append(outcome_table("More outcomes", others, is_folded=True))
    table = _table(subject, rows, releases)
    booting = report.backtest.booting_cost * HOURS_PER_MONTH if report.backtest else 0.0
    cost = subject.baseline.metrics.get(parts.MONTHLY)
    if cost and booting > _NOTABLE * cost.median and not releases and _real_figures(subject, None):
        text = f'"Without" includes {money(booting, report.currency)} a month for nodes that are still booting.'
        blocks.insert(0, Paragraph(f'{text} "Real" counts a node only once it has registered.', "note"))
    return [table, *blocks, queue_table(report, candidate, workloads[:_ROWS])]


def _table(subject: Subject, rows: Sequence[Row], releases: AfterReleases | None) -> Table:
    """Return the table of these rows, with the control's column and the real cluster's where they matter."""
    report, candidate = subject.report, subject.candidate
    table = outcome_table(_AFTER_RELEASES if releases else _simulated(report, [candidate]), rows)
    columns, cells = list(table.columns), [list(row) for row in table.rows]
    if not releases and candidate.control is not None and candidate.control.moves_cost:
        columns.insert(2, Column("One-time only" if candidate.control.jobs else "Restart only", "figure"))
        for row, own in zip(rows, cells, strict=True):
            own.insert(2, Cell(row.restarted or row.before))
    if real := _real_figures(subject, releases):
        columns.insert(1, Column("Real", "figure"))
        for row, own in zip(rows, cells, strict=True):
            own.insert(1, Cell(real.get(row.title, "")))
    return replace(table, columns=columns, rows=cells)


def _simulated(report: ComparisonReport, candidates: Sequence[CandidateReport]) -> str:
    """Return the heading that says for which time the figures are."""
    time = "at the present load" if report.backtest is None else f"mean of the recorded {in_words(report.duration)}"
    if any(note.code == "assumed-load" for note in report.notes):
        time = "at the assumed load"
    if any(note.code == "cron-triggers" for note in report.notes):
        time = "mean over the cron schedule"
    has_transition = any(candidate.transition and candidate.transition.seconds for candidate in candidates)
    return f"Simulated, {time}, once the nodes have settled" if has_transition else f"Simulated, {time}"


def _real_figures(subject: Subject, releases: AfterReleases | None) -> dict[str, str]:
    """Return the real cluster's cost and nodes by the titles of their rows, or nothing if the run is close to them."""
    report, simulated = subject.report, subject.baseline.metrics.get(parts.MONTHLY)
    monthly, nodes = report.snapshot_monthly, float(len(report.nodes))
    if report.backtest is not None:
        hourly = {total.name: total.recorded * _HOUR / report.backtest.duration for total in report.backtest.totals}
        monthly, nodes = hourly.get("cost", 0.0) * HOURS_PER_MONTH, hourly.get("nodeHours", 0.0)
    elif subject.baseline.transition is not None:
        monthly = subject.baseline.transition.hourly_before * HOURS_PER_MONTH
        nodes = nodes or subject.baseline.transition.nodes_before
    elif releases and simulated:
        # Without a transition, the replay has kept today's nodes.
        monthly, nodes = simulated.median, mean_nodes(subject.baseline)
    if simulated is None or not monthly:
        return {}
    without = releases.before.monthly_cost if releases and releases.before else simulated.median
    if abs(without - monthly) <= _FAR_OFF * monthly:
        return {}
    return {parts.cost_title(report): _amount(monthly), "Nodes": _number(nodes) if nodes else ""}


def _amount(monthly: float) -> str:
    return f"{monthly:,.0f}" if abs(monthly) >= _WHOLE else f"{monthly:.2f}"


def _release_rows(report: ComparisonReport, releases: AfterReleases) -> list[Row]:
    """Return the cost and the nodes after rehearsed releases, or nothing if they are not known."""
    before, after = releases.before, releases.after
    if before is None or after is None:
        return []
    cost = Row(parts.cost_title(report), _amount(before.monthly_cost), _amount(after.monthly_cost))
    return [cost, _side_by_side("Nodes", before.nodes, after.nodes)]


def _cluster_rows(subject: Subject) -> list[Row]:
    """Return the cost, and the nodes if they change."""
    report, changed, today = subject.report, subject.candidate, subject.baseline
    shows_control = changed.control is not None and changed.control.moves_cost
    restarted = subject.restarted if shows_control else today
    cost = subject.difference(parts.MONTHLY) or subject.difference("nodeHours")
    # A change that the run leaves out has no effect on its cost.
    if cost is None or (subject.has_gaps_in_runs and not cost.median):
        return []
    credited = today if is_negligible(cost) and changed.control is None else with_credited_cost(report, changed)
    costs = (side.metrics[cost.metric].median for side in (today, credited, restarted))
    if cost.metric == parts.MONTHLY:
        rows = [Row(parts.cost_title(report), *map(_amount, costs))]
    else:
        rows = [Row(_NODE_HOURS, *map(_number, costs))]
    is_by_nodes = changed.cost_choice.basis != "requests" and has_own_nodes(changed)
    if is_by_nodes and "nodes.mean" in restarted.metrics and "nodes.mean" in changed.metrics:
        nodes = _side_by_side("Nodes", mean_nodes(restarted), mean_nodes(changed))
        if shows_control:
            rows.append(nodes._replace(before=_number(mean_nodes(today)), restarted=nodes.before))
        elif nodes.before != nodes.after:
            rows.append(nodes)
    return rows


def _side_by_side(title: str, before: float, after: float) -> Row:
    """Return a row in which a whole number gets a decimal if the other figure has one."""
    old, new = _number(before), _number(after)
    if ("." in old) != ("." in new) and min(before, after) >= 1:
        old, new = f"{before:,.1f}", f"{after:,.1f}"
    return Row(title, old, new)


def _workload_rows(effect: WorkloadEffect) -> list[Row]:
    """Return the replicas if they change, and the requests if the size of a pod does."""
    before, after = _totals([effect.before]), _totals([effect.after])
    name = Key.parse(effect.workload).path
    rows = [_side_by_side(f"Replicas of {name}", before[0], after[0])]
    for title, old, new in (("Cores", before[1], after[1]), ("GiB", before[2], after[2])):
        if not (before[0] and after[0] and isclose(old / before[0], new / after[0], rel_tol=_NOTABLE)):
            rows.append(_side_by_side(f"{title} requested by {name}", old, new))
    return [row for row in rows if row.before != row.after]


def _usage_rows(subject: Subject, effect: WorkloadEffect) -> list[Row]:
    """Return the share of its CPU requests that a workload uses, if a change lowers them and its usage is known."""
    if effect.after.cpu >= (1 - _NOTABLE) * effect.before.cpu:
        return []
    used = []
    for side, size in ((subject.baseline, effect.before), (subject.candidate, effect.after)):
        shares = side.allocation.by_workload if side.allocation else ()
        share = next((share for share in shares if share.name == effect.workload), None)
        # Without idle requests, the usage may be anywhere above them.
        if share is None or not share.cpu_idle:
            return []
        # The row has the requests of the past too, and `size` only today's.
        cores = share.cpu_requested - share.cpu_idle
        if cores >= size.cpu:
            return []
        used.append(f"{cores / size.cpu:.0%}")
    return [Row("Share of its CPU requests in use", used[0], used[1])]


def _workload_tables(subject: Subject, effects: Sequence[WorkloadEffect]) -> list[Block]:
    """Return a row for each workload, with its requests. Rows past the tenth are folded."""
    report, candidate = subject.report, subject.candidate
    names = member_names(effect.workload for effect in effects)
    columns = [Column("Workload", "name", longest=40), *_SIZES]
    # A workload's share follows its requests, so it can fall while the nodes of a rollout raise the bill.
    if report.currency and parts.MONTHLY not in candidate.unknown_metrics and not subject.bill_overrules_control:
        columns.append(Column(parts.cost_title(report), "figure"))
    rows = [_row(names[effect.workload], [effect])[: len(columns)] for effect in effects]
    shown = rows[:_ROWS]
    if len(rows) > 1:
        shown.append(_row(f"All {len(rows):,}", effects)[: len(columns)])
    return [
        Table("", columns, shown, is_plain=True),
        Table("More workloads", columns, rows[_ROWS:], is_folded=True, is_plain=True),
    ]


def size_doubts(report: ComparisonReport, candidate: CandidateReport) -> list[str]:
    """Return a sentence for each reason to doubt the replicas of the changed or selected workloads."""
    effects = _selected(report, candidate)
    names = member_names(effect.workload for effect in effects)
    lines = []
    for doubt, reason in _DOUBTS.items():
        if doubted := [names[effect.workload] for effect in effects if effect.doubt == doubt]:
            lines.append(f"The change in the replicas of {some_of(doubted, 2)} is within {reason}.")
    misfits = filter(_is_misfit, effects)
    if errors := [f"{names[effect.workload]} ({percent(effect.backtest_error or 0.0)})" for effect in misfits]:
        lines.append(f"The backtest is off for {some_of(errors, 2)}, so those replicas are rough.")
    return lines


def alternative_blocks(report: ComparisonReport) -> list[Block]:
    """Return the candidates with their cost and nodes, and the size of the workloads that any of them changes."""
    has_transition = any(candidate.transition for candidate in report.candidates)
    table = parts.ranking_table(report, [parts.MONTHLY, "nodes.settled" if has_transition else "nodes.mean"])
    table = replace(table, title=_simulated(report, report.candidates))
    columns = [Column("Alternative", "name")]
    columns += [column._replace(title=capitalized(column.title)) for column in table.columns[1:]]
    # Only the first figure has room for its change.
    rows = [[*row[:3], *(Cell(cell.text) for cell in row[3:])] for row in table.rows]
    effects = {candidate.name: _selected(report, candidate) for candidate in report.candidates}
    before = {effect.workload: effect.before for own in effects.values() for effect in own}
    if not before:
        return [replace(table, columns=columns, rows=rows, is_plain=True)]
    sizes = {name: [effect.after for effect in own] for name, own in effects.items()}
    sizes[report.baseline] = list(before.values())
    candidates = {candidate.name: candidate for candidate in report.candidates}
    workers = workers_among(report, before)
    added, subject = _SIZES, "Replicas and requests"
    if len(workers) == len(before):
        added, subject = (_SIZES[0], *QUEUE_COLUMNS), "Replicas, the wait of messages and the largest backlog"
    for row in rows:
        own = sizes[row[0].text]
        is_known = len(own) > 0 and candidates[row[0].text].allocation is not None
        cells = [Cell(_number(total) if is_known else "-") for total in _totals(own)[: len(_SIZES)]]
        if len(workers) == len(before):
            cells[1:] = queue_cells(candidates[row[0].text], workers)
        row.extend(cells)
    return [
        replace(table, columns=[*columns, *added], rows=rows, most=None, is_plain=True),
        Paragraph(f"{subject} are those of {some_of(list(member_names(before).values()), 2)}.", "note"),
    ]


def requests_sentence(report: ComparisonReport, candidate: CandidateReport) -> str:
    """Return how much more or less the workloads request, or "" if that is little or in doubt."""
    effects = _selected(report, candidate)
    if not _request_changes([effect for effect in effects if not effect.doubt]):
        return ""
    changes = _request_changes(effects)
    subject = "The selected workloads request" if report.only else "The changed workloads request"
    if len(effects) == 1:
        subject = f"{effects[0].workload} requests"
    return f"{subject} {' and '.join(changes)}." if changes else ""


def _request_changes(effects: Sequence[WorkloadEffect]) -> list[str]:
    _, old_cores, old_gib, _ = _totals([effect.before for effect in effects])
    _, new_cores, new_gib, _ = _totals([effect.after for effect in effects])
    cores = "core" if _number(abs(new_cores - old_cores)) == "1" else "cores"
    clauses = []
    for old, new, more, less in (
        (old_cores, new_cores, f"more {cores}", f"fewer {cores}"),
        (old_gib, new_gib, "GiB more", "GiB less"),
    ):
        if new > (1 + _NOTABLE) * old:
            clauses.append(f"{_number(new - old)} {more}")
        elif new < (1 - _NOTABLE) * old:
            clauses.append(f"{_number(old - new)} {less} ({share_of(new / old - 1)})")
    return clauses


def _selected(report: ComparisonReport, candidate: CandidateReport) -> list[WorkloadEffect]:
    return [effect for effect in candidate.workloads if report.selects(effect.workload)]


def _size_of_change(effect: WorkloadEffect) -> tuple[float, float, float]:
    before, after = effect.before, effect.after
    return abs(after.monthly - before.monthly), abs(after.cpu - before.cpu), abs(after.memory - before.memory)


def _is_resized(effect: WorkloadEffect) -> bool:
    sizes = zip(_totals([effect.before]), _totals([effect.after]), strict=True)
    return any(abs(new - old) > _NOTABLE * old for old, new in sizes)


def _from_to(before: float, after: float) -> str:
    old, new = _number(before), _number(after)
    return old if old == new else f"{old} → {new}"


def _is_misfit(effect: WorkloadEffect) -> bool:
    return not effect.doubt and abs(effect.backtest_error or 0.0) > _MISFIT


def _row(name: str, effects: Sequence[WorkloadEffect]) -> list[Cell]:
    before, after = _totals([effect.before for effect in effects]), _totals([effect.after for effect in effects])
    return [Cell(text) for text in (name, *map(_from_to, before, after))]


def _totals(sizes: Collection[WorkloadSize]) -> tuple[float, float, float, float]:
    """Return the replicas, cores, GiB and monthly cost."""
    return (
        sum(size.replicas for size in sizes),
        sum(size.cpu for size in sizes),
        sum(size.memory for size in sizes) / _GIB,
        sum(size.monthly for size in sizes),
    )


def _number(value: float) -> str:
    if value >= 100:
        return f"{value:,.0f}"
    return f"{round(value, 1):g}" if value >= 1 else f"{round(value, 4):.2g}"
