"""The explanation of one pod as tables: nodes that fit by their total score, then the rejected ones in groups."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.text.blocks import Block, Cell, Column, Listing, Paragraph, Table
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.questions.place.report import ExplanationReport, NodeVerdictReport, RejectionReport

MOST_NODES: Final = 40
"""Nodes listed with their scores; the rest is counted. JSON and YAML hold them all."""

EXAMPLES: Final = 4


def explanation_blocks(configuration: str, explanation: ExplanationReport) -> list[Block]:
    """Return everything about one pod with one configuration."""
    state = f"is on {explanation.node}." if explanation.node else f"is pending: {explanation.message}"
    blocks: list[Block] = [
        Paragraph(f"With {configuration}, {explanation.pod} {state}", "headline", is_apart=True),
        Paragraph(_decision(explanation)),
    ]
    if scored := [node for node in explanation.nodes if node.total is not None]:
        blocks += _scores(scored, explanation.selected)
        if unscored := [node for node in explanation.nodes if not node.rejections and node.total is None]:
            blocks.append(
                Paragraph(f"{len(unscored):,} more nodes fit but were not evaluated (percentageOfNodesToScore).")
            )
    changes = [
        f"{change.text} -> opens {_named(change.nodes)}"
        if len(change.nodes) > 1
        else change.text + _single(change.text, change.nodes)
        for change in explanation.changes
    ]
    return [
        *blocks,
        _rejected([node for node in explanation.nodes if node.rejections]),
        Listing("What would place it", changes),
    ]


def _decision(explanation: ExplanationReport) -> str:
    clauses = [f"{victim.pod} was removed from {victim.node} for it" for victim in explanation.victims]
    if not explanation.selected:
        return sentence(*clauses, f"{explanation.when}, no node fits")
    choice = f"{explanation.when}, {explanation.feasible_nodes:,} of {explanation.evaluated_nodes:,} nodes fit"
    ties = f", {explanation.ties:,} of them with the best total" if explanation.ties > 1 else ""
    return sentence(*clauses, choice + ties, f"the scheduler chose {explanation.selected}")


def _single(text: str, nodes: Sequence[str]) -> str:
    return f" -> opens {nodes[0]}" if nodes and nodes[0] not in text else ""


def _named(nodes: Sequence[str]) -> str:
    more = f" and {len(nodes) - EXAMPLES:,} more" if len(nodes) > EXAMPLES else ""
    return f"{len(nodes):,} nodes: {', '.join(nodes[:EXAMPLES])}{more}"


def _scores(nodes: Sequence[NodeVerdictReport], selected: str) -> list[Block]:
    """Return a column per plugin: the score times its weight and, where that differs, what the plugin gave."""
    plugins = nodes[0].scores
    columns = [
        Column("node", "name"),
        Column("total", "figure"),
        *(Column(_halves(score.plugin), "figure") for score in plugins),
    ]
    rows = [["  weight", "", *(f"x{score.weight}" for score in plugins)]]
    for node in sorted(nodes, key=lambda node: (node.name != selected, -(node.total or 0)))[:MOST_NODES]:
        scores = [
            f"{score.weighted}" if score.raw == score.weighted else f"{score.weighted} ({score.raw})"
            for score in node.scores
        ]
        rows.append([f"{'*' if node.name == selected else ' '} {node.name}", f"{node.total}", *scores])
    others = f"and {len(nodes) - MOST_NODES:,} more, which -o json shows" if len(nodes) > MOST_NODES else ""
    return [
        Table("Score x weight (raw score)", columns, [list(map(Cell, row)) for row in rows]),
        Paragraph(others, "note"),
    ]


def _halves(plugin: str) -> str:
    """Return a name such as NodeResourcesFit as two words, so that its heading takes two short lines."""
    words = re.split(r"(?<=[a-z])(?=[A-Z])", plugin)
    return f"{''.join(words[: len(words) // 2])} {''.join(words[len(words) // 2 :])}"


def _rejected(nodes: Sequence[NodeVerdictReport]) -> Table:
    """Return one row for the nodes that the same plugins reject for the same reasons."""
    groups: dict[tuple[RejectionReport, ...], list[str]] = {}
    for node in nodes:
        groups.setdefault(node.rejections, []).append(node.name)
    rows = []
    for rejections, names in sorted(groups.items(), key=lambda item: -len(item[1])):
        texts = [f"{r.plugin}: {', '.join(r.reasons)}{_nominated(r)}." for r in rejections]
        rows.append([Cell(f"{len(names):,}"), Cell(f"{' '.join(texts)} Such as {', '.join(names[:EXAMPLES])}.")])
    return Table("Rejected nodes", [Column("nodes", "figure"), Column("by")], rows)


def _nominated(rejection: RejectionReport) -> str:
    return " (with the pods nominated to it)" if rejection.for_nominated else ""
