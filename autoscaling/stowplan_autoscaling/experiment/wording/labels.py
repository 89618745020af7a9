"""Show names as users know them: the alternative target-70 as 70, and a pool that is a node group as that."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import replace

from stowplan_autoscaling.answers.blocks import Answer, Block, FindingCard, FindingList, Listing, Paragraph
from stowplan_autoscaling.answers.clauses import capitalized
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.spec.option_terms import WRITTEN_NAME


def labels_of(report: ComparisonReport) -> dict[str, str]:
    """Return the value of each alternative by its name, or nothing unless they differ in a single key."""
    labels = {}
    for candidate in report.candidates:
        if not candidate.is_baseline:
            setting = re.fullmatch(r"[^= ]+=([^=]{1,50})", candidate.description)
            if setting is None or setting[1] == report.baseline:
                return {}
            labels[candidate.name] = setting[1]
    is_distinct = len(set(labels.values())) == len(labels)
    return labels if is_distinct and report.name == WRITTEN_NAME else {}


def with_labels(answer: Answer, labels: Mapping[str, str]) -> Answer:
    """Return the answer with the labels in its headline, its tables of candidates, and before a line's colon."""
    if not labels:
        return answer

    def labelled(text: str) -> str:
        return re.sub(r"[\w./-]*\w", lambda word: labels.get(word[0], word[0]), text)

    def line(text: str) -> str:
        # Further on, the same word may be the name of a node pool.
        names, colon, rest = text.partition(": ")
        return labelled(names) + colon + rest if re.split("[ ,]", names)[0] in labels else text

    def renamed(block: Block) -> Block:
        if isinstance(block, Paragraph):
            return replace(block, text=labelled(block.text) if block.role == "headline" else line(block.text))
        if isinstance(block, Listing):
            return replace(block, items=list(map(line, block.items)))
        if isinstance(block, FindingList):
            return replace(block, findings=[replace(card, title=line(card.title)) for card in block.findings])
        if not labels.keys() <= {row[0].text for row in block.rows}:
            return block
        return replace(block, rows=[[name._replace(text=labelled(name.text)), *rest] for name, *rest in block.rows])

    return replace(answer, blocks=list(map(renamed, answer.blocks)))


def group_names_in(text: str, groups: Collection[str]) -> str:
    """Return a text with "node group NAME" for these pools."""
    return re.sub(
        r"\bNodePool ([\w.-]*\w)", lambda pool: f"node group {pool[1]}" if pool[1] in groups else pool[0], text
    )


def with_group_names(answer: Answer, groups: Collection[str]) -> Answer:
    """Return the answer with "node group NAME" for these pools, which results store as "NodePool NAME"."""
    if not groups:
        return answer

    def named(text: str) -> str:
        renamed = group_names_in(text, groups)
        return capitalized(renamed) if text[:1].isupper() else renamed

    def renamed_card(card: FindingCard) -> FindingCard:
        lines = [line if line.is_private else line._replace(text=named(line.text)) for line in card.lines]
        return replace(card, title=named(card.title), lines=lines)

    def renamed(block: Block) -> Block:
        if isinstance(block, Paragraph):
            return replace(block, text=named(block.text))
        if isinstance(block, Listing):
            return replace(block, items=list(map(named, block.items)))
        if isinstance(block, FindingList):
            return replace(block, findings=list(map(renamed_card, block.findings)))
        rows = [[cell._replace(text=group_names_in(cell.text, groups)) for cell in row] for row in block.rows]
        return replace(block, rows=rows)

    return replace(answer, blocks=list(map(renamed, answer.blocks)))
