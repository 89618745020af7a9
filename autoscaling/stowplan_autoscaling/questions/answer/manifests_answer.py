"""Build the answer of `stowplan plan` about manifests without a cluster: the nodes that they need, and their price."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import Answer, Block, FindingList, Listing, Paragraph
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from . import cost_tables, parts
from .finding_cards import Patches, edit_command, finding_card
from .finding_order import CARDS
from .verdict import Verdict


def is_about_manifests(report: ComparisonReport) -> bool:
    """Return whether a report gives the price of manifests without a cluster, and has no change."""
    is_priced = len(report.candidates) == 1 and parts.MONTHLY in report.candidates[0].metrics
    return is_priced and parts.has_manifests_alone(report)


def manifests_answer(
    report: ComparisonReport, options: Sequence[str], patches: Patches, *, with_costs: bool, details: bool
) -> Answer:
    """Return the answer. `options` name the manifests, and each suggested command repeats them."""
    (current,) = report.candidates
    lacks_pods = any(has_trait(found, Trait.LACKS_NODE | Trait.REFUSED) for found in current.findings)
    nodes = [f"{found.title}." for found in current.explanations if found.code == "nodes-running"]
    nodes_title = "Simulated nodes, at the busiest time" if _has_note(report, "cron-triggers") else "Simulated nodes"
    cards = [
        finding_card(found, edit_command(found, options, patches), seeds=len(report.seeds))
        for found in current.findings
    ]
    doubts = [note for note in report.notes if note.is_decisive or note.code == "manifests-alone"]
    gaps = parts.coverage_lines(report.coverage) if report.coverage.gaps else []
    blocks: list[Block] = [
        parts.incomplete(report),
        Paragraph(_headline(report, lacks_pods=lacks_pods), "headline"),
        FindingList(cards, most=CARDS),
        Listing(nodes_title, nodes, most=5),
        *(cost_tables.blocks_of(report, is_whole=details) if with_costs else ()),
        Listing("Not certain", [*(note.sentences for note in doubts), *gaps]),
        Listing("Further assumptions", [note.sentences for note in report.notes if note not in doubts], is_folded=True),
        Listing("Warnings", parts.warnings(report), is_folded=True),
    ]
    return Answer(report.name, [*blocks, _next_step(report, options, lacks_pods=lacks_pods)])


def of_new_installations(verdict: Verdict) -> Verdict:
    """Return the verdict on a change of manifests. If its headline has no room for the cost too, that follows it."""
    scope = "This compares new installations."
    headline, rest = (paragraph.text for paragraph in verdict.paragraphs)
    extended = verdict._replace(sentences=[headline, scope, rest])
    if extended.paragraphs[0].text != headline:
        return extended
    first, *others = verdict.sentences
    return verdict._replace(sentences=[first, scope, *others])


def _has_note(report: ComparisonReport, code: str) -> bool:
    return any(note.code == code for note in report.notes)


def _headline(report: ComparisonReport, *, lacks_pods: bool) -> str:
    (current,) = report.candidates
    if not current.metrics["nodes.peak"].median:
        return "No node would be launched for these manifests, so none of their pods would run."
    cost = money(current.metrics[parts.MONTHLY].median, report.currency)
    if report.is_estimate:
        cost = f"an estimated {cost}"
    mean = current.metrics["nodes.mean"].median
    running = sum(int(found.evidence["nodes"]) for found in current.explanations if found.code == "nodes-running")
    nodes = counted(round(mean), "node")
    if _has_note(report, "cron-triggers"):
        nodes = f"{mean:.1f} nodes on average over their cron schedule"
    elif running and running != round(mean):
        nodes = f"{mean:.1f} nodes on average"
    subject = "Some pods of these manifests would not run. The others" if lacks_pods else "These manifests"
    headline = f"{subject} would cost {cost} a month as a new installation, on {nodes}."
    return f"{headline} Some pods may be missing from that." if _has_note(report, "missing-pods") else headline


def _next_step(report: ComparisonReport, options: Sequence[str], *, lacks_pods: bool) -> Paragraph:
    if lacks_pods:
        step, words = "fix what keeps those pods from running, and plan again", ["plan", *options]
    elif _has_note(report, "assumed-load"):
        step, words = "find the first limit under more load", ["plan", *options, "--set", "load=3x"]
    else:
        step = "see what a lost node, a lost zone or an upgrade would do"
        words = ["drill", *(option for option in options if option != "--quick")]
    return Paragraph(f"Next: {step}.", is_apart=True, command=shlex.join(["stowplan", *words]))
