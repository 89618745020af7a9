"""The record of the checks that a change needs. docs/reference/rules/verdicts.md has the rules."""

from __future__ import annotations

from typing import Literal

from stowplan_autoscaling.inputs.spec.gap_codes import CheckName

from .report import ReportPart


class CheckReport(ReportPart, frozen=True, kw_only=True):
    """How one check ended. One that did not run has a `reason`, as a clause."""

    name: CheckName
    result: Literal["ran", "harm", "not-run"] = "ran"
    subject: str = ""
    """The workload or node group, if the record is about only one."""
    reason: str = ""
    is_caution: bool = False
    """Whether its absence makes the answer a Caution. What makes a change not evaluated is a gap too."""
    remedy: str = ""
    checked: int = 0
    left_out: int = 0
    """These two count the rollouts that were rehearsed, and those that were too many."""
