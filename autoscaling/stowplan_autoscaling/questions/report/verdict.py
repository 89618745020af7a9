"""The top of the page: backtest, one sentence, the ranked outcomes, findings and assumptions; the rest is folded."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.text.blocks import Answer, Listing
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.answer.cost_tables import shown_candidate
from stowplan_autoscaling.questions.answer.details import goal_blocks
from stowplan_autoscaling.questions.answer.labels import labels_of
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

from . import palette
from .answer import Picture, answer_section, bullets, folded, html_of
from .markup import Child, Markup, tag
from .steps import NO_STEPS, Steps

CHANGES: Final = 6


def build(
    comparison: ComparisonReport, chart: Child = None, picture: Picture | None = None, steps: Steps = NO_STEPS
) -> Markup:
    """Return the section."""
    # With two candidates, the answer lists the change, and its coverage names any field that the run did not use.
    others = comparison.candidates if len(comparison.candidates) > 2 else ()
    labels = labels_of(comparison)
    return answer_section(
        "verdict",
        _with_changes(steps.answer_of(comparison), comparison),
        folded("What each candidate changes", len(others), bullets([_candidate(one) for one in others])),
        folded("Goals", len(comparison.goals), html_of(goal_blocks(comparison, comparison.goals))),
        chart=chart,
        picture=picture or Picture(),
        is_picture_last=comparison.review is not None and len(comparison.candidates) > 1,
        colours={labels.get(name, name): colour for name, colour in palette.of_candidates(comparison).items()},
    )


def _with_changes(shown: Answer, comparison: ComparisonReport) -> Answer:
    """Add the settings of the best candidate as the first list, unless the answer has a diff."""
    review = comparison.review
    if review is not None and (review.diff is not None or review.diffs):
        return shown
    best = shown_candidate(comparison)
    blocks = list(shown.blocks)
    place = next(place for place, each in enumerate(blocks) if isinstance(each, Listing))
    blocks.insert(place, Listing(f"What {best.name} changes", _change_lines(best), most=CHANGES))
    return replace(shown, blocks=blocks)


def _change_lines(candidate: CandidateReport) -> list[str]:
    """Return a line for each changed setting. Objects with the same edit share a line."""
    objects: dict[str, list[str]] = {}
    for each in candidate.changes:
        owner, _, field = each.path.rpartition(": ")
        objects.setdefault(f"{field}: {each.baseline or 'unset'} → {each.value or 'unset'}", []).append(owner)
    return [f"{some_of(owners, 1)}: {edit}" if any(owners) else edit for edit, owners in objects.items()]


def _candidate(one: CandidateReport) -> Child:
    changes = [
        tag("li", tag("code", each.path), f" {each.baseline or 'not set'} → ", tag("b", each.value or "not set"))
        for each in one.changes[:CHANGES]
    ]
    if len(one.changes) > CHANGES:
        changes.append(
            tag("li", f"and {len(one.changes) - CHANGES} more, under ", tag("a", "Settings", href="#settings"))
        )
    words = one.description or ("the baseline" if one.is_baseline else "" if changes else "changes nothing")
    return (tag("strong", one.name), f": {words}" * bool(words), tag("ul", changes) if changes else None)
