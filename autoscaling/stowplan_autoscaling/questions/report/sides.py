"""Name the two sides of a change as the table of its answer does."""

from __future__ import annotations

import dataclasses
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.questions.answer.labels import with_labels
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .steps import Steps

_WITHOUT: Final = "Without"
_WITH: Final = "With the change"


def with_side_names(comparison: ComparisonReport, steps: Steps) -> tuple[ComparisonReport, Steps]:
    """Return the comparison of one change with its sides renamed for display, and any other as it is."""
    if comparison.review is None or comparison.has_own_goals or len(comparison.candidates) != 2:
        return comparison, steps
    labels = {candidate.name: _WITHOUT if candidate.is_baseline else _WITH for candidate in comparison.candidates}
    named = with_labels(comparison, labels)
    differences = tuple(replace(difference, baseline=_WITHOUT) for difference in named.differences)
    if asked := steps.asked:
        patches = {labels.get(name, name): written for name, written in asked.patches.items()}
        steps = steps._replace(asked=dataclasses.replace(asked, patches=patches))
    return replace(named, baseline=_WITHOUT, differences=differences), steps
