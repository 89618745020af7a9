"""Build the answer of `stowplan tune`."""

from __future__ import annotations

import math
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.base.text.blocks import Answer, Block, Cell, Column, Listing, Paragraph, Table
from stowplan_autoscaling.base.text.clauses import capitalized, sentence
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.questions.answer.parts import backtest_sentence
from stowplan_autoscaling.questions.fitting.lookback.records import DAY
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import is_poor

from .changes import HPA_TARGET, HPA_WINDOW
from .result import ChangeReport, ContainerAdvice, ResourceAdvice, TuningReport
from .rules import CPU, MEMORY
from .sentences import totals
from .settings import quantity
from .shares import SHARE_TITLE, SavingShares
from .wording import BY_HAND, COVERAGE, ELSEWHERE, LEFT_ALONE, NOT_PATCHED, evidence, how_to_resume, notes

CONTAINER: Final = Column("Container", "name")
"""The first column of the table of requests."""

_REASONS: Final = (Column("object"), Column("change"), Column("reason"))
_MIB: Final = 2**20
_LINES: Final = 40
_CONTAINERS: Final = 8
_CHANGES: Final = 5
_NOTES: Final = 3
_EARLY_ROWS: Final = 5
_SHORTER: Final = 0.5
"""The table shows each history if one is shorter than this share of the cluster's."""


def provisional_answer(report: TuningReport) -> Answer:
    """Return the result and the largest changes of advice that is not checked yet."""
    report = RealNames(report.rollouts).view(report)
    return Answer("provisional advice", [_headline(report), replace(_requests(report), most=_EARLY_ROWS)])


def answer_of(
    report: TuningReport, command: str = "stowplan tune", *, offers_merge: bool = False, plan_command: str = ""
) -> Answer:
    """Return the result, the changes, and then the notes.

    With `offers_merge`, the next step is `command` with --merge-into. `plan_command` plans the same cluster.
    """
    report = RealNames(report.rollouts).view(report)
    blocks: list[Block] = [
        _headline(report),
        Paragraph(report.doubt, is_apart=True),
        Paragraph(sentence(_safety(report), about_cost(report)), is_apart=True),
        repairs_of(report),
        _requests(report),
        _autoscalers(report),
        Listing("Other changes", _other_changes(report), most=_CHANGES, least=_NOTES),
        job_savings_of(report, plan_command),
        *remarks_of(report),
        _next_step(report, command if offers_merge else ""),
    ]
    title = "tuning advice" if report.name == WRITTEN_NAME else f"tuning {report.name}"
    if report.is_quick:
        title = f"quick {title}"
    elif report.unchecked:
        title += ", not fully checked"
    return Answer(title, blocks, lines=_LINES)


def repairs_of(report: TuningReport) -> Listing:
    """Return why each repaired workload needs its repair."""
    repairs = [_repair(report, change) for change in report.changes if change.is_repair]
    return Listing("Repairs", repairs, most=_CHANGES, least=2)


def job_savings_of(report: TuningReport, plan_command: str = "") -> Listing:
    """Return the settings for pods that run once, each with the command or the options that say how to apply it."""
    items = []
    commands = []
    for saving in report.job_savings:
        options = shlex.join(word for setting in saving.settings for word in ("--set", setting))
        step = "This command says how to apply it:" if plan_command else f"To learn how to apply it, plan `{options}`."
        items.append(f"{saving.subject}: {saving.change} {saving.verdict} {step}")
        commands.append(f"{plan_command} {options}" if plan_command else "")
    return Listing("For pods that run once (not in the patches)", items, commands=commands)


def remarks_of(report: TuningReport, more_doubts: Sequence[str] = ()) -> list[Block]:
    """Return what follows the changes: side effects, what is left alone, doubts, and the folded reasons."""
    blocks: list[Block] = [Listing("Side effects", report.side_effects)]
    for title, items in notes(report):
        if title == COVERAGE:
            has_doubts = report.coverage and (report.coverage.notable_gaps or report.coverage.warnings)
            blocks.append(Listing(title, items, is_folded=not has_doubts))
        elif title in {LEFT_ALONE, NOT_PATCHED}:
            blocks.append(Listing(title, items, most=_CHANGES, least=_NOTES))
        else:
            # What the patches need from the user is never cut.
            blocks.append(Listing(title, items, most={BY_HAND: None, ELSEWHERE: _CHANGES}.get(title, _NOTES)))
    doubts = [*more_doubts, *_doubts(report)]
    gaps = report.coverage.gaps if report.coverage else ()
    return [
        *blocks,
        Listing("Not certain", [*doubts, *report.caveats], most=len(doubts) + 1, least=max(len(doubts), 1)),
        _reasons(report),
        Listing("Minor gaps", [sentence(gap.reason, gap.remedy) for gap in gaps if gap.is_minor], is_folded=True),
        Listing("Evidence", _evidence(report), is_folded=True),
    ]


def _reasons(report: TuningReport) -> Table:
    """Return each change that is no repair, with its share of the saving if there is one."""
    shares = SavingShares(report)
    rows = []
    for change in report.changes:
        if not change.is_repair:
            share = [Cell(shares.text(shares.of_changes.get(change, 0.0)))] if shares.of_changes else []
            rows.append([Cell(change.subject), Cell(change.text), Cell(change.reason), *share])
    columns = (*_REASONS, Column(SHARE_TITLE, "figure")) if shares.of_changes else _REASONS
    return Table("Reasons for the savings", columns, rows, is_folded=True)


def _headline(report: TuningReport) -> Paragraph:
    # A search without advice has only its summary.
    return Paragraph(report.headline or report.summary, "headline")


def _safety(report: TuningReport) -> str:
    """Return the clause for advice that has passed all its checks, or else ""."""
    has_gaps = bool(report.coverage and report.coverage.gaps)
    if report.status != "tuned" or report.unchecked or report.trade_offs or report.side_effects or has_gaps:
        return ""
    return "a simulation of the whole cluster found no harm in it"


def _doubts(report: TuningReport) -> list[str]:
    """Return what could change the decision to adopt the advice."""
    lines = [report.notice] if report.headline else []
    if report.backtest and is_poor(report.backtest):
        lines.append(backtest_sentence(report.backtest))
    if report.is_quick:
        if any(row.hpa_edits for row in report.containers):
            lines.append("The new HPA settings were not tested for a lost node.")
        *others, last = report.unchecked
        if report.job_savings:
            others[0] = f"other settings of {others[0]}"
        what = "them, and what is left out" if report.left_out else "them"
        lines.append(
            sentence(f"{', '.join(others)} and {last} were not checked", f"without --quick, tune checks {what}")
        )
    return [line for line in lines if line]


def about_cost(report: TuningReport) -> str:
    """Return why the headline has no saving, and what the restarts and the repairs cost."""
    clauses = [report.cost_basis] if report.saving is None else []
    if report.about_restarts:
        clauses.append(report.about_restarts)
    if report.repair_cost is not None and report.repair_cost > 0:
        clauses.append(f"the repairs alone add {money(report.repair_cost, report.currency)} a month")
    return sentence(*clauses)


def _evidence(report: TuningReport) -> list[str]:
    lines = [totals(report), evidence(report)] if report.status == "tuned" else []
    if report.saving is not None:
        lines.append(report.cost_basis)
    if report.backtest and not is_poor(report.backtest):
        lines.append(backtest_sentence(report.backtest))
    return [line for line in lines if line]


def _next_step(report: TuningReport, command: str) -> Paragraph:
    if resume := how_to_resume(report):
        return Paragraph(resume, is_apart=True)
    if not command:
        return Paragraph("")
    return Paragraph(
        "Next: write the advice into PATH, your folder of manifests or your Helm values file.",
        is_apart=True,
        command=f"{command} --merge-into PATH",
    )


def _repair(report: TuningReport, change: ChangeReport) -> str:
    """Say why a workload needs a repair. The tables have its edits, unless it has no containers there."""
    has_row = any(row.workload == change.subject for row in report.containers)
    return f"{Key.parse(change.subject).path}: {sentence('' if has_row else change.text, change.reason)}"


def _requests(report: TuningReport) -> Table:
    """Return the table by container. A terminal has no room in it for the shares of the saving."""
    columns = [
        CONTAINER,
        Column("CPU request", "value"),
        Column("Memory request", "value"),
        Column("CPU p95", "figure"),
        Column("Memory peak", "figure"),
    ]
    repaired = {change.subject for change in report.changes if change.is_repair}
    # A repair matters more than any saving.
    changed = sorted(filter(_is_changed, report.containers), key=lambda row: row.workload not in repaired)
    histories = {(row.workload, row.container): row.history for row in report.requests}
    lengths = [histories.get((row.workload, row.container), 0.0) for row in changed]
    shows_history = any(0 < length < _SHORTER * report.history for length in lengths)
    if shows_history:
        columns.append(Column("Days", "figure"))
    rows = []
    for row, length in zip(changed, lengths, strict=True):
        texts = [
            _container_name(report, row),
            _from_to(CPU, row.cpu.request, row.cpu.advised_request),
            _from_to(MEMORY, row.memory.request, row.memory.advised_request),
            _amount(CPU, row.cpu.usage),
            _amount(MEMORY, math.ceil(row.memory.usage / _MIB) * _MIB),
        ]
        if shows_history:
            texts.append(f"{length / DAY:.1f}")
        rows.append([Cell(text) for text in texts])
    return Table("Requests", columns, rows, most=_CONTAINERS, is_plain=True)


def _container_name(report: TuningReport, row: ContainerAdvice) -> str:
    """Return the workload, and the container too unless it is the only one."""
    name = Key.parse(row.workload).path
    is_alone = sum(other.workload == row.workload for other in report.containers) == 1
    return name if is_alone else f"{name} {row.container}"


def _autoscalers(report: TuningReport) -> Table:
    """Return a row for each autoscaler that changes, and a column for each of their changed settings."""
    edits = {row.workload: {edit.field: edit for edit in row.hpa_edits} for row in report.containers if row.hpa_edits}
    fields = list(dict.fromkeys(field for own in edits.values() for field in own))
    own_titles = {HPA_TARGET: "Target", HPA_WINDOW: "Scale-down window"}
    titles = [own_titles.get(field, capitalized(field)) for field in fields]
    rows = []
    for workload, own in edits.items():
        texts = [f"{own[field].before} → {own[field].after}" if field in own else "-" for field in fields]
        rows.append([Cell(text) for text in (Key.parse(workload).path, *texts)])
    columns = [Column("HPA", "name"), *(Column(title, "value") for title in titles)]
    return Table("Autoscalers", columns, rows, most=_CHANGES, is_plain=True)


def _is_changed(row: ContainerAdvice) -> bool:
    return any(amounts.request != amounts.advised_request for amounts in (row.cpu, row.memory))


def _amount(resource: str, amount: int) -> str:
    return quantity(resource, amount) if amount else "-"


def _from_to(resource: str, before: int, after: int) -> str:
    old, new = (quantity(resource, amount) if amount else "none" for amount in (before, after))
    return old if old == new else f"{old} → {new}"


def _other_changes(report: TuningReport) -> list[str]:
    """Return what the tables lack: settings of the cluster, and limits."""
    lines = []
    shares = SavingShares(report)
    for change in report.changes:
        if change.is_cluster_setting:
            line = f"{change.subject}: {change.text}."
            if change in shares.of_changes:
                line += f" That saves {shares.text(shares.of_changes[change])} a month."
            lines.append(line)
    for row in report.containers:
        resources: dict[str, ResourceAdvice] = {CPU: row.cpu, MEMORY: row.memory}
        limits = [
            f"{resource} limit {_from_to(resource, amounts.limit, amounts.advised_limit)}"
            for resource, amounts in resources.items()
            if amounts.limit != amounts.advised_limit
        ]
        if limits:
            lines.append(f"{_container_name(report, row)}: {', '.join(limits)}.")
    return lines
