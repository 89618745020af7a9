"""Answer whether an earlier change paid, from the comparison of the cluster with the undo of that change."""

from __future__ import annotations

from collections.abc import Sequence
from math import isclose
from typing import Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted, money, share_of
from stowplan_autoscaling.base.text.blocks import Block, Cell, Listing, Paragraph
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.results.backtest import BacktestFigure
from stowplan_autoscaling.cosim.results.undo import CONFLICT_GAP, UndoReport
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gap_codes import GAP_CODES
from stowplan_autoscaling.questions.judge.verdicts.case import LEAST_SAVING
from stowplan_autoscaling.questions.judge.verdicts.needed_checks import why_unknown
from stowplan_autoscaling.questions.judge.verdicts.statistics import Weight, weigh
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Difference

from . import parts
from .finding_cards import finding_card
from .verdict import Verdict

_MONTH: Final = HOURS_PER_MONTH * 3600
_SAME_START: Final = "Both runs start from the same nodes, so waste that builds up slowly shows only in a long history."
_NO_SCALE_DOWN: Final = (
    "Whether the change paid is not known: neither run removes a node.",
    "Both start from the nodes that the change has left.",
    "Plan the undo on a history in which the load rises and falls.",
)
_WEIGH_PROBLEM: Final = "fix the problem that is named above, or roll the change back and give up its saving"
_ROLL_OUT: Final = "restart the workloads, since a profile moves no running pod. Then plan the undo on a later history"
_FIND_KEPT_NODES: Final = "find out why the nodes stayed. `stowplan plan` without a change shows which could go"


class Payback(NamedTuple):
    """Whether an earlier change paid. `outcome` is the verdict in one word, for a Simulation's status."""

    outcome: str
    verdict: Verdict
    saving: float | None = None
    """What it saves a month, which is 0 without a clear effect, or None if the runs do not tell."""
    step: str = ""
    """The next step, unless it is that of the rollback as of any other change."""


def payback_of(report: ComparisonReport, undo: UndoReport) -> Payback:
    """Return whether the change paid that the report's one candidate rolls back."""
    if not undo.undone:
        text = "There is no saving to measure: the cluster has none of the edits that this undo rolls back"
        text += ", or they were edited since." if undo.changed_since else "."
        outcome = "ChangedSince" if undo.changed_since else "NotApplied"
        return Payback(outcome, Verdict([text], Cell("not applied", "doubtful")))
    report = _as_simulated(report)
    current, without = sorted(report.candidates, key=lambda candidate: not candidate.is_baseline)
    cost = _cost(report)
    obstacle, unknown = _obstacle(report, without, cost), Cell("not known", "doubtful")
    if cost is None or obstacle:
        payback = Payback("NotKnown", Verdict([f"Whether the change paid is not known: {obstacle}."], unknown))
    elif _had_no_chance(undo, current, without, cost):
        payback = Payback("NotKnown", Verdict(_NO_SCALE_DOWN, unknown))
    else:
        payback = _measured(report, cost)
    sentences = list(payback.verdict.sentences)
    problems = [finding_card(found).title for found in Subject(report, without).fixed()]
    if problems:
        sentences.append(sentence(f"The rollback would end a problem of today: {some_of(problems, 2)}"))
    if (payback.saving or 0) > 0:
        payback = payback._replace(step=_WEIGH_PROBLEM if problems else "keep the change, and do not apply its undo")
    if undo.undone < undo.edits:
        sentences.append(f"This covers {undo.undone} of its {counted(undo.edits, 'edit')}.")
    return payback._replace(verdict=payback.verdict._replace(sentences=sentences))


def undo_step(report: ComparisonReport, undo: UndoReport) -> str:
    """Return the next step after the plan of an undo, or "" if it is that of any other change."""
    if undo.conflicts:
        return f"do not apply this undo. To roll back, {GAP_CODES[CONFLICT_GAP].advice}"
    return payback_of(report, undo).step


def _as_simulated(report: ComparisonReport) -> ComparisonReport:
    """Return the report without the gap about the undo's files, which the runs did not use."""
    gaps = tuple(gap for gap in report.coverage.gaps if gap.code != CONFLICT_GAP)
    return replace(report, coverage=replace(report.coverage, gaps=gaps))


def payback_blocks(report: ComparisonReport, undo: UndoReport, rollback: Sequence[Block]) -> list[Block]:
    """Return the answer about the earlier change, followed by the usual one about its `rollback`."""
    payback = payback_of(report, undo)
    conflicts = Listing("Do not apply this undo, since its files conflict with the cluster", undo.conflicts, most=5)
    left = [
        Listing("Never applied", undo.never_applied, most=3),
        Listing("Changed since, and left as it is in the simulation", undo.changed_since, most=3),
        Listing("Not undone, because no patch does it", undo.by_hand, most=3),
        Listing("The undo deletes", undo.deletions),
    ]
    if not undo.undone:
        return [*payback.verdict.paragraphs, conflicts, *left]
    report = _as_simulated(report)
    cost = None if payback.saving is None else _cost(report)
    blocks: list[Block] = [
        *payback.verdict.paragraphs,
        conflicts,
        Listing("Estimated cost a month" if report.is_estimate else "Cost a month", _costs(report, undo, cost)),
        Paragraph(_SAME_START if cost else "", "note"),
        *left,
    ]
    for block in rollback:
        if isinstance(block, Paragraph) and block.role == "headline":
            blocks.append(Paragraph(f"Below, the change is the rollback. {block.text}", is_apart=True))
        else:
            blocks.append(block)
    return blocks


def _cost(report: ComparisonReport) -> Difference | None:
    """Return what the rollback adds to the cost. The nodes that its rollout leaves behind are no saving."""
    subject = Subject(report, report.candidates[-1])
    cost, costs = subject.difference(parts.MONTHLY), subject.restart_costs
    if cost is None or costs is None or not subject.bill_overrules_control:
        return cost
    saving = max(costs.own.median, 0.0)
    if cost.median <= saving:
        return cost
    # That the bill surely rises does not prove the part of it that the rollout leaves unexplained.
    is_sure = weigh(costs.own) is Weight.REAL
    return replace(cost, median=saving, outcome=cost.outcome if is_sure else "no difference")


def _obstacle(report: ComparisonReport, without: CandidateReport, cost: Difference | None) -> str:
    """Return why the runs do not tell what the change saves, or "" if they do."""
    if not report.is_complete:
        return "runs are missing"
    if gaps := report.coverage.gaps_of(without.name):
        return gaps[0].reason
    if not report.seeds:
        return "its undo was not simulated"
    if without.cost_choice.reason:
        return without.cost_choice.reason
    if (effect := without.after_releases) is not None and effect.covers_change:
        if effect.obstacle:
            return why_unknown(effect)
        was_to_save = (
            report.review is not None and report.review.undo and (report.review.undo.predicted_saving or 0) > 0
        )
        if was_to_save and cost is not None and cost.outcome == "no difference":
            return "the nodes are packed by now, and a few rollouts without the profile do not clearly add any"
    return "no node has a price" if cost is None else ""


def _had_no_chance(undo: UndoReport, current: CandidateReport, without: CandidateReport, cost: Difference) -> bool:
    """Return whether the change was to save nodes for the same requests, and the run removes none either way."""
    if cost.outcome != "no difference" or (undo.predicted_saving or 0) <= 0:
        return False
    if _median(current, "nodesEnded") or _median(without, "nodesEnded"):
        return False
    requests = ("requested.cpu", "requested.memory")
    return all(isclose(_median(current, metric), _median(without, metric), rel_tol=0.01) for metric in requests)


def _median(candidate: CandidateReport, metric: str) -> float:
    band = candidate.predicted(metric)
    return 0.0 if band is None else band.median


def _with_change(report: ComparisonReport) -> float:
    """Return what a month costs with the change, in the runs that the saving is from."""
    effect = report.candidates[-1].after_releases
    if effect is not None and effect.sets_cost and effect.before is not None:
        return effect.before.monthly_cost
    subject = Subject(report, report.candidates[-1])
    is_beyond_rollout = _cost(report) != subject.difference(parts.MONTHLY)
    side = subject.restarted if is_beyond_rollout else subject.reference
    return side.metrics[parts.MONTHLY].median


def _is_hidden_by_rollout(report: ComparisonReport, cost: Difference) -> bool:
    return not cost.median and Subject(report, report.candidates[-1]).bill_overrules_control


def _measured(report: ComparisonReport, cost: Difference) -> Payback:
    without = _with_change(report) + cost.median
    amount = f"{money(abs(cost.median), report.currency)} a month{_share(cost.median, without)}"
    effect = f"saves {amount}" if cost.median > 0 else f"costs {amount} more"
    if _is_hidden_by_rollout(report, cost):
        text = "The runs cannot tell the change's effect on the cost from that of a rollout."
        return Payback("NoClearEffect", Verdict([text], Cell("no difference")), 0.0)
    if not cost.median:
        verdict = Verdict(["The change makes no difference to the cost."], Cell("no difference"))
        return Payback("NoClearEffect", verdict, 0.0)
    if cost.outcome == "no difference" or cost.backtest_error is not None or 0 < cost.median < LEAST_SAVING * without:
        sentences = (
            "The change has no clear effect on the cost.",
            f"It {effect}, which is within the error of the runs.",
        )
        return Payback("NoClearEffect", Verdict(sentences, Cell("no difference")), 0.0)
    if cost.median < 0:
        return Payback("CostsMore", Verdict([f"The change {effect}."], Cell("costs more", "doubtful")), cost.median)
    total = _confirming_total(report)
    if total is None:
        sentences = f"At the present load, the change {effect}.", "No history confirms that."
        return Payback("MayPay", Verdict(sentences, Cell("may pay", "doubtful")), cost.median)
    excess, step = _unconfirmed(report, total, cost.median, "those of the backtest"), _FIND_KEPT_NODES
    if not excess and (packed := _after_awaited_rollouts(report, total)):
        excess, step = _unconfirmed(report, packed, cost.median, "those after rollouts with the profile"), _ROLL_OUT
    if excess:
        sentences = "Whether the change paid is not known: the history does not show its saving.", excess
        return Payback("NotKnown", Verdict(sentences, Cell("not known", "doubtful")), step=step)
    return Payback("Paid", Verdict([f"The change paid: it {effect}."], Cell("paid", "good")), cost.median)


def _confirming_total(report: ComparisonReport) -> BacktestFigure | None:
    """Return the backtest's cost if that was recorded, or else its node-hours."""
    totals = {total.name: total for total in report.backtest.totals if total.recorded} if report.backtest else {}
    return totals.get("cost") or totals.get("nodeHours")


def _after_awaited_rollouts(report: ComparisonReport, total: BacktestFigure) -> BacktestFigure | None:
    """Return the total with a profile's rehearsed figure, if rollouts have yet to free half the nodes that it saves.

    The backtest has no rollouts, so it agrees with a cluster in which the profile has not moved a pod.
    """
    effect = report.candidates[-1].after_releases
    if report.backtest is None or effect is None or effect.before is None or effect.after is None:
        return None
    if not effect.sets_cost or not 0 < effect.after.nodes - effect.before.nodes <= 2 * effect.freed_nodes:
        return None
    hours = report.backtest.duration / 3600
    packed, unpacked = (
        hours * (state.monthly_cost / HOURS_PER_MONTH if total.name == "cost" else state.nodes)
        for state in (effect.before, effect.after)
    )
    # Rollouts are rehearsed at the snapshot's replicas, so they say nothing about a window with far more load.
    if total.recorded > unpacked + (unpacked - packed) / 2:
        return None
    return replace(total, predicted=packed)


def _unconfirmed(report: ComparisonReport, total: BacktestFigure, saving: float, simulated: str) -> str:
    """Return both figures if the recorded one exceeds the `simulated` by half the monthly saving or more, or ""."""
    assert report.backtest is not None
    excess = total.recorded - total.predicted
    if total.name == "cost":
        windows_per_month = _MONTH / report.backtest.duration
        is_confirmed = excess * windows_per_month < saving / 2
        recorded = f"{money(total.recorded * windows_per_month, report.currency)} a month"
        replayed = money(total.predicted * windows_per_month, report.currency)
    else:
        # An extra node-hour is taken to cost as much as the average one.
        is_confirmed = excess * _with_change(report) < total.predicted * saving / 2
        recorded, replayed = f"{total.recorded:,.1f} node-hours", f"{total.predicted:,.1f}"
    return "" if is_confirmed else f"The recorded nodes come to {recorded}, and {simulated} to {replayed}."


def _costs(report: ComparisonReport, undo: UndoReport, cost: Difference | None) -> list[str]:
    lines = []
    if report.backtest is not None:
        for total in report.backtest.totals:
            if total.name == "cost":
                lines.append(f"recorded: {money(total.recorded * _MONTH / report.backtest.duration, report.currency)}")
    if cost is not None and not _is_hidden_by_rollout(report, cost):
        monthly = _with_change(report)
        lines.append(f"simulated with the change: {money(monthly, report.currency)}")
        lines.append(f"simulated without the change: {money(monthly + cost.median, report.currency)}")
    if undo.predicted_saving is not None:
        noun = "saving" if undo.predicted_saving >= 0 else "extra cost"
        amount = money(abs(undo.predicted_saving), undo.currency) + _share(undo.predicted_saving, undo.predicted_cost)
        scope = ", for the whole change" if undo.undone < undo.edits or undo.by_hand else ""
        lines.append(f"{noun} that was predicted: {amount}{scope}")
    return lines


def _share(saving: float, cost: float | None) -> str:
    return f" ({share_of(saving / cost)})" if cost and saving else ""
