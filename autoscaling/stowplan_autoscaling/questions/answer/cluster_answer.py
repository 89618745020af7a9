"""Build the answer of `stowplan plan` without a change: what is broken, where the money goes, and what to do."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import Answer, Block, Cell, FindingCard, FindingList, Listing, Paragraph
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.findings import is_broken
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.templates import capitalized
from stowplan_autoscaling.cosim.results.findings.wording import brief_of, has_trait
from stowplan_autoscaling.cosim.results.notes import GPU_SLOTS
from stowplan_autoscaling.cosim.results.survey import surveyed_pools
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.questions.judge.idle_requests import IDLE_REQUESTS
from stowplan_autoscaling.questions.judge.today.merging import is_urgent, one_for_each_object
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding

from . import cost_tables, parts
from .asked import asked_blocks, asked_sentences
from .cluster_headline import broken_headline
from .explanations import cluster_explanations
from .finding_cards import Patches, edit_command, finding_card
from .finding_order import CARDS, cluster_findings, is_small, without_risks_of_the_broken
from .incidents import (
    missed_incident_sentences,
    recorded_wait_sentence,
    slow_start_sentence,
    usual_wait,
    usual_wait_sentence,
)
from .jobs import job_sentence
from .narrowing import selection_sentence
from .nodes import node_table, pool_size_table, pool_table
from .peaks import week_sentence
from .transitions import present_cost

_SAME_SHARE: Final = 0.02
_SAME_COST: Final = 0.01
"""Two figures for the cost are the same if they differ by this share at most."""
_FAR_OFF: Final = 0.05
_LINES: Final = 40
_BRIEFS: Final = 5
_MONTH: Final = HOURS_PER_MONTH * 3600


def is_about_cluster(report: ComparisonReport) -> bool:
    """Return whether a report describes a real cluster as it is."""
    return bool(report.nodes) and len(report.candidates) == 1 and bool(report.candidates[0].metrics)


def cluster_answer(
    report: ComparisonReport,
    options: Sequence[str] = (),
    *,
    with_costs: bool = True,
    patches: Patches | None = None,
    details: bool = False,
    tune_options: Sequence[str] | None = None,
) -> Answer:
    """Return the answer. `options` name the cluster and its history, and each suggested command repeats them.

    A suggested `tune` gets `tune_options` instead, if they are given.
    """
    if tune_options is None:
        # That command has --quick already.
        tune_options = [option for option in options if option != "--quick"]
    ordered = without_risks_of_the_broken(cluster_findings(report))
    findings, broken = one_for_each_object(ordered), [found for found in ordered if is_urgent(found)]
    # While a workload is down, the money gets one line.
    is_brief = any(found.down_workload for found in broken) and not (details or report.only)
    cost, other_cost, above_pools, monthly, is_far_off = _cost_sentences(report)
    money_sentences = [cost, selection_sentence(report)]
    problems = _finding_blocks(
        report, findings, options, tune_options, patches or {}, is_whole=details or bool(report.only), is_brief=is_brief
    )
    money_table = cost_tables.money_table(report, monthly)
    pools = replace(pool_table(report), title=above_pools)
    why = cluster_explanations(report)
    if is_brief:
        money_table, pools = replace(money_table, is_folded=True), replace(pools, is_folded=True)
    usual = None if broken else usual_wait(report)
    wait_sentences = [usual_wait_sentence(usual) if usual else "", slow_start_sentence(report)]
    wait_sentences = list(filter(None, wait_sentences))
    # A wait that is the rule is no fault, but "Nothing is broken" would hide it.
    lead = wait_sentences.pop(0) if wait_sentences and not broken else ""
    wait_sentences.append(recorded_wait_sentence(report, ordered, usual))
    waits = Paragraph(" ".join(filter(None, wait_sentences)), is_apart=True)
    costs = Paragraph(" ".join(filter(None, [*money_sentences, week_sentence(report)])), is_apart=True)
    if broken:
        headline = Paragraph(
            " ".join([*asked_sentences(report), broken_headline(broken)]), "headline", badge=Cell("broken", "bad")
        )
        body = [*problems, waits, costs, money_table, why]
    elif lead:
        headline = Paragraph(" ".join([*asked_sentences(report), lead]), "headline")
        body = [waits, costs, money_table, why, *problems]
    else:
        is_fine = not report.only and not any(map(is_broken, findings))
        sentences = [*asked_sentences(report), "Nothing is broken." if is_fine else "", *money_sentences]
        headline = Paragraph(" ".join(filter(None, sentences)), "headline")
        body = [waits, Paragraph(week_sentence(report), is_apart=True), money_table, why, *problems]
    checked, further = _checked(report)
    fullness = "" if report.only else _fullness(report)
    if is_far_off and not is_brief:
        checked.insert(0, other_cost)
    else:
        further.append(other_cost)
    if is_brief or (money_table.rows and _has_history(report)):
        # The split of the money says the same, or a workload that is down matters more.
        further.insert(0, fullness)
        fullness = ""
    # A history has the real waits.
    jobs = "" if _has_history(report) else job_sentence(report.candidates[0])
    usage = ("" if is_brief else _unmanaged(report), fullness, _gpus(report), jobs)
    allocation = report.candidates[0].allocation
    asks_who_pays = bool(report.only or (allocation and allocation.label))
    (checked if asks_who_pays else further).append(cost_tables.guess_sentence(report))
    poor_replay = f"{parts.poor_replay(report.backtest)} {parts.difference_sentence(report.backtest)}"
    blocks: list[Block] = [
        parts.incomplete(report),
        headline,
        *asked_blocks(report),
        *body,
        pools,
        Paragraph(" ".join(filter(None, usage)), is_apart=True),
        *(cost_tables.who_pays(report) if with_costs and asks_who_pays and not details else ()),
        Listing("Not certain", list(filter(None, [poor_replay.strip(), *checked]))),
        Listing("Further assumptions", list(filter(None, further)), is_folded=True),
        pool_size_table(report),
        node_table(report),
        *(
            replace(table, digest="")
            for table in (cost_tables.blocks_of(report, is_whole=details) if with_costs else ())
        ),
        Listing("Warnings", parts.warnings(report), is_folded=True),
    ]
    if with_costs and not details:
        blocks.append(Paragraph("--details lists all findings, nodes and namespaces.", "note", is_apart=True))
    return Answer(report.name, blocks, lines=_LINES)


# ---- the headline ----------------------------------------------------------------------------------------------------


class _CostSentences(NamedTuple):
    """The headline's sentence on the cost, and those for the other figures of it that a reader will meet."""

    headline: str
    assumption: str = ""
    above_pools: str = ""
    monthly: float = 0.0
    """The first amount of the headline."""
    is_far_off: bool = False
    """Whether the replay is so far from that amount that the first screen needs `assumption`."""


def stated_cost(report: ComparisonReport) -> tuple[str, float]:
    """Return the sentence on what a cluster costs a month, and that amount."""
    sentences = _cost_sentences(report)
    return sentences.headline, sentences.monthly


def _cost_sentences(report: ComparisonReport) -> _CostSentences:
    monthly = report.candidates[0].metrics.get(parts.MONTHLY)
    if monthly is None:
        return _CostSentences(
            "The cost of this cluster is not known.", "To see costs, give the prices of the nodes with --prices."
        )
    start = "This cluster costs an estimated" if report.is_estimate else "This cluster costs"
    replayed = money(monthly.median, report.currency)
    if present := present_cost(report, report.candidates[0]):
        transition = report.candidates[0].transition
        assert transition is not None
        headline = f"{start} {present} a month, and {replayed} once the simulated autoscaler has settled."
        return _CostSentences(headline, monthly=transition.hourly_before * HOURS_PER_MONTH)
    # The tables split the bill of the real nodes, which a replay only comes close to.
    allocation = report.candidates[0].allocation
    mean = allocation.bill.total if allocation and allocation.bill else monthly.median
    if report.backtest is not None and report.backtest.error_of("cost") is not None:
        total = next(total for total in report.backtest.totals if total.name == "cost")
        recorded = total.recorded * _MONTH / report.backtest.duration
        if abs(mean - recorded) > _SAME_COST * recorded:
            # Results without a ledger have only the bill of the replay.
            mean = recorded
    error = abs(monthly.median - mean) if report.scope.is_replayed else 0.0
    assumption = f"The replay costs {replayed} a month." if error > _SAME_COST * mean else ""
    is_far_off = error > _FAR_OFF * mean
    nodes, today = counted(len(report.nodes), "node"), report.snapshot_monthly
    if today is None or not _has_history(report) or abs(today - mean) < 1:
        headline = f"{start} {money(mean, report.currency)} a month, on {nodes}."
        return _CostSentences(headline, assumption, monthly=mean, is_far_off=is_far_off)
    side = "above" if today > mean else "below"
    return _CostSentences(
        f"{start} {money(mean, report.currency)} a month, on average over {seconds(report.duration)}.",
        assumption,
        f"The cluster now has {nodes}, at {money(today, report.currency)} a month, {side} its average",
        monthly=mean,
        is_far_off=is_far_off,
    )


# ---- findings --------------------------------------------------------------------------------------------------------


def _finding_blocks(
    report: ComparisonReport,
    findings: Sequence[Finding],
    options: Sequence[str],
    tune_options: Sequence[str],
    patches: Patches,
    *,
    is_whole: bool,
    is_brief: bool,
) -> list[Block]:
    """Return the findings that matter most as cards, and a line for each of the others."""

    def card(found: Finding) -> FindingCard:
        shown = finding_card(found, edit_command(found, options, patches), seeds=len(report.seeds))
        if found.code == IDLE_REQUESTS:
            selection = [word for name in report.only for word in ("--only", name)]
            return replace(shown, command=f"{shown.command} {shlex.join([*tune_options, *selection])}".rstrip())
        return shown

    if not findings:
        return [
            Paragraph("There are no findings, so nothing needs a fix.", is_apart=True),
            Listing("", _waiting_nodes(report)),
        ]
    if is_whole:
        return [FindingList(list(map(card, findings)), most=CARDS + 1)]
    if is_brief:
        findings = sorted(findings, key=lambda found: not is_urgent(found))
        count = min(sum(map(is_urgent, findings)), CARDS)
    else:
        large = _with_own_edits([found for found in findings if not is_small(found, report)])[:CARDS]
        findings, count = [*large, *(found for found in findings if found not in large)], len(large)
    rest = findings[count:]
    title = "Smaller findings" if all(is_small(found, report) for found in rest) else "More findings"
    return [
        FindingList(list(map(card, findings[:count]))),
        Listing(
            title, [*(brief_of(found) or found.text for found in rest), *_waiting_nodes(report)], most=_BRIEFS, least=3
        ),
        FindingList(list(map(card, rest)), title=f"{title}, in full", is_folded=True, first_number=count + 1),
    ]


def _with_own_edits(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings without those about money whose edits are all part of an earlier finding's fix."""
    own: list[Finding] = []
    for found in findings:
        is_covered = bool(found.edits) and any(set(found.edits) <= set(earlier.edits) for earlier in own)
        if is_urgent(found) or not is_covered:
            own.append(found)
    return own


def _waiting_nodes(report: ComparisonReport) -> list[str]:
    """Return the line about the nodes that could go and that no finding counts, if there are any."""
    timed = {name for found in report.candidates[0].findings if has_trait(found, Trait.TIMER) for name in found.objects}
    count = sum(
        node.state == "spare" and not node.blockers and f"NodePool {node.pool}" not in timed for node in report.nodes
    )
    if not count or report.only:
        return []
    nodes, them = capitalized(counted(count, "node")), "it" if count == 1 else "them"
    return [f"{nodes} could go, and only the autoscaler's usual timers keep {them}."]


# ---- how the figures were made ---------------------------------------------------------------------------------------


def _checked(report: ComparisonReport) -> tuple[list[str], list[str]]:
    """Return the sentences on how the figures were made: those for the screen, and those for the details."""
    shown, further = list[str](), list(_method(report))
    coverage = report.coverage
    (shown if coverage.notable_gaps else further).extend(parts.coverage_lines(coverage))
    for note in report.notes:
        (further if note.code in {"usual", "missing-series"} else shown).append(note.sentences)
        if note.code == "missing-series":
            count = len(coverage.load.missing_series)
            shown.append(f"The history lacks {count:,} series. --details names them, and what they would show.")
    if report.backtest is not None and report.backtest.missed_waits:
        shown.append(parts.backtest_sentence(report.backtest))
    shown.append(missed_incident_sentences(report))
    if not report.scope.is_replayed:
        shown.append("Outages and node churn over time were not checked, because they need a replay.")
    return shown, further


def _method(report: ComparisonReport) -> Iterator[str]:
    if _has_history(report):
        source = "a replay of" if report.scope.is_replayed else "the recorded"
        yield f"The figures are means of {source} {seconds(report.duration)}."
    yield parts.backtest_sentence(report.backtest)
    allocation = report.candidates[0].allocation
    bill = allocation.bill if allocation and not report.only else None
    if bill is not None and bill.unmeasured > _SAME_COST * bill.total:
        amount = money(bill.unmeasured, report.currency)
        yield f"{amount} a month count as used, for workloads with GPUs or without recorded usage."


def _fullness(report: ComparisonReport) -> str:
    medians = {name: band.median for name, band in report.candidates[0].metrics.items()}
    if not (medians.get("requested.cpu") or medians.get("requested.memory")):
        return ""
    cpu, memory = medians["requested.cpu"], medians["requested.memory"]
    requests = f"request {cpu:.0%} of the cluster's CPU and {memory:.0%} of its memory"
    if not _has_history(report):
        if report.scope.is_replayed and not _agrees_with_pools(report, cpu):
            return f"On average over the next {seconds(report.duration)}, pods would {requests}."
        return f"Pods {requests}."
    # The node map and the table of pools have the figures of the snapshot, which may be far from these.
    return f"On average, pods {requests}, and use {medians['used.cpu']:.0%} and {medians['used.memory']:.0%}."


def _agrees_with_pools(report: ComparisonReport, cpu: float) -> bool:
    """Return whether a requested share of the CPU lies between those that the pools have in the snapshot."""
    shares = [pool.cpu for pool in surveyed_pools(report.nodes)]
    return min(shares, default=cpu) - _SAME_SHARE <= cpu <= max(shares, default=cpu) + _SAME_SHARE


def _unmanaged(report: ComparisonReport) -> str:
    """Return why no node could go, if no node autoscaler manages any of them."""
    if report.only or any(node.state != "unmanaged" for node in report.nodes):
        return ""
    return 'No node autoscaler is known to manage these nodes, so none counts under "Could go".'


def _has_history(report: ComparisonReport) -> bool:
    return report.backtest is not None if report.scope.is_replayed else "used.cpu" in report.candidates[0].metrics


def _gpus(report: ComparisonReport) -> str:
    metrics = report.candidates[0].metrics
    if "requested.gpu" not in metrics or any(note.code == GPU_SLOTS for note in report.notes):
        return ""
    requested, stranded = metrics["requested.gpu"].median, metrics["stranded.gpu"].median
    return f"Pods request {requested:.0%} of its GPUs, and {stranded:.0%} are stranded on nodes that no GPU pod fits."
