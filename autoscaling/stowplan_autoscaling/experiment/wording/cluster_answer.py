"""Build the answer of `stowplan plan` without a change: what the cluster costs, who pays, and what to try."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.answers.blocks import Answer, Block, Listing, Paragraph
from stowplan_autoscaling.experiment.comparison import ComparisonReport, Finding
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.findings import is_broken, top
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.symptom_code import SYMPTOM_CODES
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.results.report import FixEdit
from stowplan_autoscaling.spec.errors import some_of

from . import OF_DELETED_PODS, cost_tables, counted, extrapolation, money, parts, seconds
from .asked import asked_blocks, asked_sentences
from .explanations import cluster_explanations
from .jobs import job_sentence
from .narrowing import selection_sentence
from .nodes import node_table, pool_size_table, pool_table
from .transitions import present_cost

Patches = Mapping[tuple[FixEdit, ...], str]
"""The path of a patch, by the edits that it makes."""

_FINDINGS: Final = 5
_FOR_MONEY: Final = 2
"""Findings about money keep this many of the first places, however much harm there is."""
_FOR_SYMPTOMS: Final = 2
_MINOR: Final = 0.01
"""An amount below this share of the cluster's cost is worth less than any other finding."""
_LINES: Final = 50
_MONTH: Final = 730 * 3600
_MOSTLY_IDLE: Final = 0.5


def is_about_cluster(report: ComparisonReport) -> bool:
    """Return whether a report describes a real cluster as it is."""
    return bool(report.nodes) and len(report.candidates) == 1 and bool(report.candidates[0].metrics)


def cluster_answer(
    report: ComparisonReport, options: Sequence[str] = (), *, with_costs: bool = True, patches: Patches | None = None
) -> Answer:
    """Return the answer. `options` name the cluster and its history, and each suggested command repeats them."""
    findings = cluster_findings(report)
    costs = [replace(table, digest="") for table in cost_tables.blocks_of(report)]
    sentences = (
        *asked_sentences(report),
        _broken_sentence(findings),
        _headline(report),
        selection_sentence(report),
        parts.poor_replay(report.backtest),
    )
    problems = Listing(
        "Findings" if report.scope.is_replayed else "Findings, priced at the present load",
        [_finding_line(found, report) for found in findings],
        commands=[_command(found, options, patches or {}) for found in findings],
        most=_FINDINGS,
        least=_FINDINGS,
    )
    why = cluster_explanations(report)
    is_urgent = any(map(is_broken, findings))
    assumptions, extrapolated = parts.assumptions(report), extrapolation(report.duration)
    minor = [text for text in assumptions if text == extrapolated or text.endswith(f"{OF_DELETED_PODS}.")]
    blocks: list[Block] = [
        parts.incomplete(report),
        Paragraph(" ".join(filter(None, sentences)), "headline"),
        *asked_blocks(report),
        *([problems, why] if is_urgent else [why, problems]),
        pool_table(report),
        Paragraph(_fullness(report), is_apart=True),
        Paragraph(_gpus(report)),
        Paragraph(job_sentence(report.candidates[0])),
        Paragraph(parts.backtest_sentence(report.backtest), "note", link=("See the curves", "backtest")),
        Paragraph(_left_to_replay(report), "note"),
        *(cost_tables.who_pays(report) if with_costs else ()),
        Listing("Coverage", _coverage(report)),
        Listing("Assumptions", [text for text in assumptions if text not in minor], most=3),
        Listing("Further assumptions", minor, is_folded=True),
        pool_size_table(report),
        node_table(report),
        *(costs if with_costs else ()),
        Listing("Warnings", parts.warnings(report), is_folded=True),
    ]
    return Answer(report.name, blocks, lines=_LINES)


def _broken_sentence(findings: Sequence[Finding]) -> str:
    """Name the objects that do not work today, or return "" if all do."""
    broken = (found for found in findings if found.objects and is_broken(found) and not has_trait(found, Trait.COMMON))
    # An autoscaler usually has the name of its workload.
    keys = (Key.parse(found.objects[0]) for found in broken)
    names = list(dict.fromkeys(key.path if key.namespace else str(key) for key in keys))
    return f"Something is wrong with {some_of(names, 2)}." if names else ""


def _headline(report: ComparisonReport) -> str:
    monthly = report.candidates[0].metrics.get(parts.MONTHLY)
    if monthly is None:
        return "The cost of this cluster is not known; give the prices of its nodes with --prices."
    estimated = "an estimated " if report.is_estimate else ""
    replayed = money(monthly.median, report.currency)
    if present := present_cost(report, report.candidates[0]):
        return f"This cluster costs {estimated}{present} a month, and {replayed} once the run below has settled."
    if report.backtest is not None and report.backtest.error_of("cost") is not None:
        total = next(total for total in report.backtest.totals if total.name == "cost")
        real = total.recorded * _MONTH / report.backtest.duration
        if abs(monthly.median - real) > _MINOR * real:
            recorded = money(real, report.currency)
            if today := _cost_today(report, real):
                return f"This cluster costs {estimated}{recorded} a month{today}. The replay below costs {replayed}."
            return f"This cluster costs {estimated}{recorded} a month as recorded, and {replayed} in the replay below."
    return f"This cluster costs {estimated}{replayed} a month{_cost_today(report, monthly.median)}."


def _cost_today(report: ComparisonReport, mean: float) -> str:
    """Return the words that set the mean cost of a history apart from that of today's nodes, if the two differ."""
    today = report.snapshot_monthly
    if today is None or not _has_history(report) or abs(today - mean) <= _MINOR * mean:
        return ""
    nodes = counted(len(report.nodes), "node")
    return f" on average over these {seconds(report.duration)}, and {money(today, report.currency)} at today's {nodes}"


def _fullness(report: ComparisonReport) -> str:
    medians = {name: band.median for name, band in report.candidates[0].metrics.items()}
    if not (medians.get("requested.cpu") or medians.get("requested.memory")):
        return ""
    cpu, memory = medians["requested.cpu"], medians["requested.memory"]
    requests = f"request {cpu:.0%} of the cluster's CPU and {memory:.0%} of its memory"
    if not _has_history(report):
        return f"Pods {requests}."
    used_cpu, used_memory = medians["used.cpu"], medians["used.memory"]
    # The node map and the table of pools have the figures of the snapshot, which may be far from these.
    text = f"On average, pods {requests}, and use {used_cpu:.0%} and {used_memory:.0%}."
    if used_cpu < _MOSTLY_IDLE * cpu or used_memory < _MOSTLY_IDLE * memory:
        command = "stowplan tune" if report.scope.is_replayed else "stowplan tune --quick"
        text += f" `{command}` looks for smaller requests."
    return text


def _has_history(report: ComparisonReport) -> bool:
    return report.backtest is not None if report.scope.is_replayed else "used.cpu" in report.candidates[0].metrics


def _left_to_replay(report: ComparisonReport) -> str:
    """Say what an answer without a replay lacks."""
    if report.scope.is_replayed:
        return ""
    return "Run `stowplan plan` without --no-replay to also find outages and node churn."


def _gpus(report: ComparisonReport) -> str:
    metrics = report.candidates[0].metrics
    if "requested.gpu" not in metrics:
        return ""
    requested, stranded = metrics["requested.gpu"].median, metrics["stranded.gpu"].median
    return f"Pods request {requested:.0%} of its GPUs, and {stranded:.0%} are stranded on nodes that no GPU pod fits."


def _coverage(report: ComparisonReport) -> list[str]:
    coverage = report.coverage
    if coverage is None or not (coverage.gaps or coverage.warnings or coverage.load.missing_series):
        return []
    return parts.coverage_lines(coverage)


# ---- findings --------------------------------------------------------------------------------------------------------


def cluster_findings(report: ComparisonReport) -> list[Finding]:
    """Return the findings in the order of the first screen: what is broken, and then those worth most."""
    findings = list(report.candidates[0].findings)
    monthly = report.candidates[0].metrics.get(parts.MONTHLY)
    least = _MINOR * monthly.median if monthly else 0.0
    major = [found for found in findings if not 0 < found.cost.monthly < least]
    costly = top((found for found in major if found.cost.monthly), _FOR_MONEY)
    of_snapshot = top((found for found in major if found.code in SYMPTOM_CODES), _FOR_SYMPTOMS)
    of_run = (found for found in major if is_broken(found) and found not in (*costly, *of_snapshot))
    broken = [*of_snapshot, *top(of_run, _FINDINGS - len(costly) - len(of_snapshot))]
    risks = (found for found in major if not is_broken(found) and found not in costly)
    leading = [*costly, *broken, *top(risks, _FINDINGS - len(costly) - len(broken))]
    return sorted(
        findings, key=lambda found: (found not in leading, not is_broken(found), found.code not in SYMPTOM_CODES)
    )


def _finding_line(found: Finding, report: ComparisonReport) -> str:
    if len(found.seeds) < len(report.seeds):
        return f"in {len(found.seeds)} of {len(report.seeds)} seeds, {found.text}"
    return found.text


def _command(found: Finding, options: Sequence[str], patches: Patches) -> str:
    from stowplan_autoscaling.results.findings.edits import set_argument

    if not found.edits:
        return ""
    words = ["stowplan", "plan", *options]
    if found.edits in patches:
        return shlex.join([*words, "--patch", patches[found.edits]])
    for edit in found.edits:
        words += ["--set", set_argument(edit)]
    return shlex.join(words)
