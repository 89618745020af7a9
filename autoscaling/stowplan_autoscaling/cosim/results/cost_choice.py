"""The record of how a change was priced. docs/contributing/architecture/cost.md has the rules."""

from __future__ import annotations

from typing import Literal

from .report import ReportPart

CostAgainst = Literal["control", "baseline", "neither"]
CostBasis = Literal["unknown", "releases", "requests", "control", "zero", "nodes"]
CostRule = Literal[
    "",
    "effect-unknown",
    "price-unknown",
    "unsure-saving",
    "clear-releases",
    "unclear-releases",
    "small-change",
    "one-time-jobs",
    "requests-grow",
    "smaller-saving",
    "no-saving",
    "same-restarts",
    "measured",
]


class CostChoice(ReportPart, frozen=True, kw_only=True):
    """What a candidate's difference in cost is read from."""

    basis: CostBasis = "nodes"
    rule: CostRule = ""
    against: CostAgainst | None = None
    """The side that the replay is read against, if a control has a say in the cost."""
    rises: tuple[float, ...] = ()
    """The monthly rise in each seed. With the basis "zero", it is the measured one, which does not count."""
    gated_rise: float | None = None
    """The monthly rise that a cost gate reads in place of the difference, even if that is noise."""
    reason: str = ""
    """The clause that says why the prices give no amount, as under the rules "price-unknown" and "unsure-saving"."""
    remedy: str = ""
