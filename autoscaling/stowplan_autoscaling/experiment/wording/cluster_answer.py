"""Build the answer of `stowplan plan` without a change: what is broken, where the money goes, and what to do."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from stowplan_autoscaling.answers.blocks import Answer, Block, Cell, FindingCard, FindingList, Listing, Paragraph
from stowplan_autoscaling.experiment.comparison import ComparisonReport, Finding
from stowplan_autoscaling.experiment.idle_requests import IDLE_REQUESTS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.findings.templates import named
from stowplan_autoscaling.results.findings.wording import brief_of
from stowplan_autoscaling.spec.errors import some_of

from . import cost_tables, counted, money, parts, seconds
from .asked import asked_blocks, asked_sentences
from .explanations import cluster_explanations
from .finding_cards import Patches, edit_command, finding_card
from .finding_order import CARDS, cluster_findings, is_small, is_urgent, without_risks_of_the_broken
from .jobs import job_sentence
from .narrowing import selection_sentence
from .nodes import node_table, pool_size_table, pool_table
from .transitions import present_cost

__all__ = ["Patches", "cluster_answer", "cluster_findings", "is_about_cluster"]

_SAME_COST: Final = 0.01
"""Two figures for the cost are the same if they differ by this share at most."""
_LINES: Final = 40
_BRIEFS: Final = 5
_MONTH: Final = 730 * 3600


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
) -> Answer:
    """Return the answer. `options` name the cluster and its history, and each suggested command repeats them."""
    findings = _one_for_each_object(without_risks_of_the_broken(cluster_findings(report)))
    is_broken = any(map(is_urgent, findings))
    cost, other_cost = _cost_sentences(report)
    sentences = (
        *asked_sentences(report),
        _broken_sentence(findings),
        cost,
        selection_sentence(report),
        parts.poor_replay(report.backtest),
    )
    problems = _finding_blocks(report, findings, options, patches or {}, is_whole=details or bool(report.only))
    money_table, why = cost_tables.money_table(report), cluster_explanations(report)
    checked, further = _checked(report)
    fullness = "" if report.only else _fullness(report)
    if money_table.rows and _has_history(report):
        # The split of the money says the same.
        further.insert(0, fullness)
        fullness = ""
    usage = (fullness, _gpus(report), job_sentence(report.candidates[0]))
    allocation = report.candidates[0].allocation
    asks_who_pays = bool(report.only or (allocation and allocation.label))
    blocks: list[Block] = [
        parts.incomplete(report),
        Paragraph(" ".join(filter(None, sentences)), "headline", badge=Cell("broken", "bad") if is_broken else None),
        *asked_blocks(report),
        *([*problems, money_table, why] if is_broken else [money_table, why, *problems]),
        pool_table(report),
        Paragraph(" ".join(filter(None, usage)), is_apart=True),
        *(cost_tables.who_pays(report) if with_costs and asks_who_pays and not details else ()),
        Listing("Checked", list(filter(None, [other_cost, *checked]))),
        Listing("Further assumptions", list(filter(None, further)), is_folded=True),
        pool_size_table(report),
        node_table(report),
        *(replace(table, digest="") for table in (cost_tables.blocks_of(report) if with_costs else ())),
        Listing("Warnings", parts.warnings(report), is_folded=True),
    ]
    if with_costs and not details:
        blocks.append(Paragraph("--details lists all findings, nodes and namespaces.", "note", is_apart=True))
    return Answer(report.name, blocks, lines=_LINES)


# ---- the headline ----------------------------------------------------------------------------------------------------


def _broken_sentence(findings: Sequence[Finding]) -> str:
    """Name the objects that do not work today, or return "" if all do."""
    broken = [found for found in findings if found.objects and is_urgent(found)]
    down = list(dict.fromkeys(str(found.evidence["down"]) for found in broken if "down" in found.evidence))
    # An autoscaler usually has the name of its workload.
    names = list(dict.fromkeys(_short_name(found.objects[0]) for found in broken))
    if not down:
        return f"Something is wrong with {some_of(names, 2)}." if names else ""
    text = f"{named(down)} {'is' if len(down) == 1 else 'are'} down"
    if others := len(set(names) - set(map(_short_name, down))):
        text += f", and {counted(others, 'other object')} {'has' if others == 1 else 'have'} a fault"
    return f"{text}."


def _short_name(name: str) -> str:
    key = Key.parse(name)
    return key.path if key.namespace else name


def _cost_sentences(report: ComparisonReport) -> tuple[str, str]:
    """Return the headline's sentence on the cost, and one for another figure of it that a reader will meet."""
    monthly = report.candidates[0].metrics.get(parts.MONTHLY)
    if monthly is None:
        return "The cost of this cluster is not known.", "To see costs, give the prices of the nodes with --prices."
    start = "This cluster costs an estimated" if report.is_estimate else "This cluster costs"
    replayed = money(monthly.median, report.currency)
    if present := present_cost(report, report.candidates[0]):
        return f"{start} {present} a month, and {replayed} once the simulated autoscaler has settled.", ""
    mean, others = monthly.median, []
    if report.backtest is not None and report.backtest.error_of("cost") is not None:
        total = next(total for total in report.backtest.totals if total.name == "cost")
        recorded = total.recorded * _MONTH / report.backtest.duration
        if abs(mean - recorded) > _SAME_COST * recorded:
            mean = recorded
            others.append(f"The split of the money is that of the replay, which costs {replayed} a month.")
    nodes, today = counted(len(report.nodes), "node"), report.snapshot_monthly
    if today is None or not _has_history(report) or abs(today - mean) <= _SAME_COST * mean:
        return f"{start} {money(mean, report.currency)} a month, on {nodes}.", " ".join(others)
    others.append(f"The snapshot has {nodes}, at {money(today, report.currency)} a month.")
    return f"{start} {money(mean, report.currency)} a month on average.", " ".join(others)


# ---- findings --------------------------------------------------------------------------------------------------------


def _one_for_each_object(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings with each further fault of a broken object told under its first, unless both have edits."""
    kept: list[Finding] = []
    places: dict[tuple[str, ...], int] = {}
    for found in findings:
        place = places.setdefault(found.objects, len(kept)) if is_urgent(found) and found.title else len(kept)
        if place == len(kept) or (found.edits and kept[place].edits):
            kept.append(found)
            continue
        first = kept[place]
        lead = found if found.edits or not first.fix else first
        kept[place] = msgspec.structs.replace(
            lead,
            title=first.title,
            where=first.where,
            why=tuple(dict.fromkeys((*first.why, f"{found.title}.", *found.why))),
            evidence=found.evidence | first.evidence if lead is first else first.evidence | found.evidence,
            quote=first.quote or found.quote,
            text=first.text,
        )
    return kept


def _finding_blocks(
    report: ComparisonReport, findings: Sequence[Finding], options: Sequence[str], patches: Patches, *, is_whole: bool
) -> list[Block]:
    """Return the findings that matter most as cards, and a line for each of the others."""

    def card(found: Finding) -> FindingCard:
        shown = finding_card(found, edit_command(found, options, patches), seeds=len(report.seeds))
        if found.code == IDLE_REQUESTS:
            return replace(shown, command=f"{shown.command} {shlex.join(options)}".rstrip())
        return shown

    if not findings:
        return [Paragraph("There are no findings.", is_apart=True)]
    if is_whole:
        return [FindingList(list(map(card, findings)), most=CARDS + 1)]
    count = min(sum(not is_small(found, report) for found in findings), CARDS)
    rest = findings[count:]
    title = "Smaller findings" if all(is_small(found, report) for found in rest) else "More findings"
    return [
        FindingList(list(map(card, findings[:count]))),
        Listing(title, [brief_of(found) or found.text for found in rest], most=_BRIEFS, least=3),
        FindingList(list(map(card, rest)), title=f"{title}, in full", is_folded=True, first_number=count + 1),
    ]


# ---- how the figures were made ---------------------------------------------------------------------------------------


def _checked(report: ComparisonReport) -> tuple[list[str], list[str]]:
    """Return the sentences on how the figures were made: those for the screen, and those for the details."""
    shown, further = list(_method(report)), []
    coverage = report.coverage
    (shown if coverage and coverage.gaps else further).extend(parts.coverage_lines(coverage))
    for note in parts.notes_of(report):
        (further if note.code in {"usual", "missing-series"} else shown).append(note.sentences)
        if note.code == "missing-series" and coverage is not None:
            count = len(coverage.load.missing_series)
            shown.append(f"The history lacks {count:,} series. --details names them, and what they would show.")
    if not report.scope.is_replayed:
        shown.append("Run `stowplan plan` without --no-replay to also find outages and node churn.")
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
        return f"Pods {requests}."
    # The node map and the table of pools have the figures of the snapshot, which may be far from these.
    return f"On average, pods {requests}, and use {medians['used.cpu']:.0%} and {medians['used.memory']:.0%}."


def _has_history(report: ComparisonReport) -> bool:
    return report.backtest is not None if report.scope.is_replayed else "used.cpu" in report.candidates[0].metrics


def _gpus(report: ComparisonReport) -> str:
    metrics = report.candidates[0].metrics
    if "requested.gpu" not in metrics:
        return ""
    requested, stranded = metrics["requested.gpu"].median, metrics["stranded.gpu"].median
    return f"Pods request {requested:.0%} of its GPUs, and {stranded:.0%} are stranded on nodes that no GPU pod fits."
