"""Build the answer of `stowplan plan` about manifests without a cluster: the nodes that they need, and their price."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from stowplan_autoscaling.experiment.amounts import counted, money
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.results.findings.causes.traits import Trait
from stowplan_autoscaling.results.findings.wording import has_trait
from stowplan_autoscaling.text.blocks import Answer, Block, FindingList, Listing, Paragraph

from . import cost_tables, parts
from .finding_cards import Patches, edit_command, finding_card
from .finding_order import CARDS


def is_about_manifests(report: ComparisonReport) -> bool:
    """Return whether a report gives the price of manifests without a cluster, and has no change."""
    is_priced = len(report.candidates) == 1 and parts.MONTHLY in report.candidates[0].metrics
    return is_priced and parts.has_manifests_alone(report)


def manifests_answer(report: ComparisonReport, options: Sequence[str], patches: Patches, *, with_costs: bool) -> Answer:
    """Return the answer. `options` name the manifests, and each suggested command repeats them."""
    (current,) = report.candidates
    cost = money(current.metrics[parts.MONTHLY].median, report.currency)
    if report.is_estimate:
        cost = f"an estimated {cost}"
    nodes = counted(round(current.metrics["nodes.mean"].median), "node")
    lacks_pods = any(has_trait(found, Trait.LACKS_NODE | Trait.REFUSED) for found in current.findings)
    subject = "Some pods of these manifests would not run. The others" if lacks_pods else "These manifests"
    headline = f"{subject} would cost {cost} a month, on {nodes}."
    if not current.metrics["nodes.peak"].median:
        headline = "No node would be launched for these manifests, so none of their pods would run."
    launches = [f"{found.title}." for found in current.explanations if found.code == "node-chosen"]
    cards = [
        finding_card(found, edit_command(found, options, patches), seeds=len(report.seeds))
        for found in current.findings
    ]
    doubts = [note for note in report.notes if note.is_decisive or note.code == "manifests-alone"]
    gaps = parts.coverage_lines(report.coverage) if report.coverage and report.coverage.gaps else []
    blocks: list[Block] = [
        parts.incomplete(report),
        Paragraph(headline, "headline"),
        FindingList(cards, most=CARDS),
        Listing("Simulated nodes", launches, most=5),
        *(cost_tables.blocks_of(report) if with_costs else ()),
        Listing("Not certain", [*(note.sentences for note in doubts), *gaps]),
        Listing("Further assumptions", [note.sentences for note in report.notes if note not in doubts], is_folded=True),
        Listing("Warnings", parts.warnings(report), is_folded=True),
    ]
    if options and not lacks_pods and any(note.code == "assumed-load" for note in report.notes):
        command = shlex.join(["stowplan", "plan", *options, "--set", "load=3x"])
        blocks.append(Paragraph("Next: find the first limit under more load.", is_apart=True, command=command))
    return Answer(report.name, blocks)
