"""Join the edits of several harms, so that the last step of an answer mends them together."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.text.blocks import Block, FindingCard, FindingList
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage import comparison

from .growth import multiplies_load
from .harm_cards import CommandOf
from .next_step import Correction
from .predictions import failed_checks

_UPPER_BOUND: Final = re.compile(r"(spec\.)?(hard\.|limits[.\[]).*|max|size|(cpu|memory)Limit(@.*)?")
"""Of two values for such a key, the higher one mends both harms."""


def joined_edits(findings: Iterable[Finding]) -> tuple[tuple[FixEdit, ...], list[Finding]]:
    """Return the edits of all findings that do not contradict an earlier one, and those findings."""
    edits: dict[tuple[str, str], FixEdit] = {}
    mended = []
    for found in findings:
        pairs = [(edits.get((edit.object, edit.key), edit), edit) for edit in found.edits]
        if all(known == edit or _UPPER_BOUND.fullmatch(edit.key) for known, edit in pairs):
            mended.append(found)
            for known, edit in pairs:
                edits[edit.object, edit.key] = edit if is_lower(known.value, edit.value) else known
    return tuple(edits.values()), mended


def with_joined_step(
    blocks: Sequence[Block], subject: Subject, causes: dict[str, list[comparison.Finding]], command_of: CommandOf
) -> tuple[list[Block], Correction] | None:
    """Return the blocks of a change's harm with one step for all their edits, or None if one finding has them all."""
    name = subject.candidate.name
    cards = [card for block in blocks if isinstance(block, FindingList) for card in block.findings]
    if len(cards) < 2 or multiplies_load(subject.report, subject.candidate):
        return None
    findings = [*causes[name], *(check.finding for check in failed_checks(subject.report, name))]
    edits, mended = joined_edits(found for found in findings if found.edits and found.trial != "failed")
    if not mended or edits == mended[0].edits:
        return None
    # Each of these steps alone would end in harm again.
    commands = set(map(command_of, mended))
    steps = {found.action.text for found in mended if found.action and found.action.label == "Next"}

    def without_step(card: FindingCard) -> FindingCard:
        lines = [line for line in card.lines if line.text not in steps]
        return replace(card, lines=lines, command="" if card.command in commands else card.command)

    shown = [
        replace(block, findings=list(map(without_step, block.findings))) if isinstance(block, FindingList) else block
        for block in blocks
    ]
    command = command_of(Finding(edits=edits))
    settings = [f"{edit.key.removeprefix('spec.')} to {edit.value} in {edit.object}" for edit in edits]
    named = some_of(settings, 2 if command else len(settings))
    return shown, Correction(f"To mend the findings together, set {named}. Then plan again.", command, is_edit=False)
