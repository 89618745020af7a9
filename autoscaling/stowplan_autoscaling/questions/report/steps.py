"""What the command line knows about the next step, and the results do not hold."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from stowplan_autoscaling.base.text.blocks import Answer, PatchTexts
from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.finding_cards import Patches
from stowplan_autoscaling.questions.answer.repeating import Asked
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


class Steps(NamedTuple):
    """A page has the terminal's commands. Their `options` name the cluster's files, but no server and no context.

    `asked`, `fixes` and `patches` belong to the answer about the comparison. `advice` is the answer of `tune`.
    """

    options: Sequence[str] = UNKNOWN_CONTEXT
    asked: Asked | None = None
    fixes: Patches | None = None
    patches: Sequence[PatchTexts] = ()
    advice: Answer | None = None

    def answer_of(self, comparison: ComparisonReport, *, with_costs: bool = False) -> Answer:
        """Return the answer about a comparison, with these steps."""
        answer = answer_of(
            comparison, with_costs=with_costs, options=self.options, patches=self.fixes, asked=self.asked
        )
        return replace(answer, patches=self.patches)


NO_STEPS = Steps()
