"""Show names as users know them: the alternative target-70 as 70, and a pool that is a node group as that."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, Final

from msgspec import Struct, structs

from stowplan_autoscaling.base.text.blocks import Answer, Block, FindingCard, FindingList, Listing, Paragraph
from stowplan_autoscaling.base.text.clauses import capitalized
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

_NAMING_CANDIDATES: Final = frozenset({"candidate", "candidates", "recommended"})
"""The fields in which the records of a comparison name a candidate."""


def labels_of(report: ComparisonReport) -> dict[str, str]:
    """Return the value of each alternative by its name, or nothing unless they differ in a single key."""
    if report.review is None or report.has_own_goals:
        # The headline is then the stored summary, which has the names.
        return {}
    labels = {}
    for candidate in report.candidates:
        if not candidate.is_baseline:
            setting = re.fullmatch(r"[^= ]+=([^=]{1,50})", candidate.description)
            if setting is None or setting[1] == report.baseline:
                return {}
            labels[candidate.name] = setting[1]
    is_distinct = len(set(labels.values())) == len(labels)
    return labels if is_distinct and report.name == WRITTEN_NAME else {}


def with_labels(report: ComparisonReport, labels: Mapping[str, str]) -> ComparisonReport:
    """Return a report whose alternatives have their labels as names. It is for showing, and is never stored."""

    def relabelled(value: Any, field: str = "") -> Any:
        if isinstance(value, CandidateReport):
            return structs.replace(value, name=labels.get(value.name, value.name))
        if isinstance(value, Struct):
            fields = {name: relabelled(getattr(value, name), name) for name in value.__struct_fields__}
            return structs.replace(value, **fields)
        if type(value) is tuple:
            return tuple(relabelled(item, field) for item in value)
        if field == "diffs":
            return {labels.get(name, name): diff for name, diff in value.items()}
        return labels.get(value, value) if field in _NAMING_CANDIDATES else value

    shown: ComparisonReport = relabelled(report) if labels else report
    # After a move to Karpenter, NodePools have the names of the node groups.
    return structs.replace(shown, node_groups=()) if report.review and report.review.is_migration else shown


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
