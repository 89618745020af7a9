"""This module defines coverage: how much of the change, the load and the real behavior a comparison simulated."""

from __future__ import annotations

from typing import Literal

from stowplan_autoscaling.inputs.spec.gap_codes import GAP_CODES, CheckName

from .backtest import BacktestFigure
from .notes import Note
from .report import Finding, ReportPart


class GapReport(ReportPart, frozen=True, kw_only=True):
    """A gap is something that was not simulated. It blocks only `candidates`, whose changes it bears on."""

    part: Literal["change", "load", "fit"]
    code: str
    reason: str
    remedy: str = ""
    workloads: tuple[str, ...] = ()
    candidates: tuple[str, ...] = ()
    finding: Finding | None = None
    """The fault of the cluster that causes it, if there is one."""
    is_minor: bool = False
    """Whether it concerns under 1% of the cluster, and no change touches that part."""
    check: CheckName | None = None
    """The check that it leaves open. None stands for the usual one of its code."""

    @property
    def keeps_figures(self) -> bool:
        """Return whether the runs have the whole change all the same."""
        return self.code in GAP_CODES and GAP_CODES[self.code].keeps_figures

    @property
    def text(self) -> str:
        """Return the reason with its remedy."""
        return self.note.warning

    @property
    def note(self) -> Note:
        """Return the gap as a note."""
        return Note(code="gap", clauses=(self.reason,), remedy=self.remedy)


class ChangeCoverage(ReportPart, frozen=True, kw_only=True):
    """This part lists the fields that a candidate changes, as in "Deployment shop/web: spec.replicas".

    An object that is added or removed, or whose kind is not simulated, is one entry without a field. `workloads` are
    those whose capacity the change affects directly. `is_cluster_wide` is set if it changes nodes, pools or settings.
    """

    candidate: str
    simulated: tuple[str, ...] = ()
    no_bearing: tuple[str, ...] = ()
    not_simulated: tuple[str, ...] = ()
    workloads: tuple[str, ...] = ()
    is_cluster_wide: bool = False


class LoadCoverage(ReportPart, frozen=True, kw_only=True):
    """This part has the replayed shares of recorded CPU and requests (None without history), and the frozen share."""

    cpu: float | None = None
    requests: float | None = None
    frozen: float = 0.0
    missing_series: tuple[str, ...] = ()


class Coverage(ReportPart, frozen=True, kw_only=True):
    """Coverage says what a verdict rests on.

    `change` has an entry for each candidate except the baseline. `fit` has the backtest of what the candidates change,
    the largest error first. `gaps` that bear on a change come first. `warnings` are about the quality of the history.
    """

    change: tuple[ChangeCoverage, ...] = ()
    load: LoadCoverage = LoadCoverage()
    fit: tuple[BacktestFigure, ...] = ()
    gaps: tuple[GapReport, ...] = ()
    warnings: tuple[str, ...] = ()

    @property
    def notable_gaps(self) -> list[GapReport]:
        """Return the gaps that an answer shows without --details."""
        return [gap for gap in self.gaps if not gap.is_minor]

    def gaps_of(self, candidate: str) -> list[GapReport]:
        """Return the gaps that bear on a candidate's change."""
        return [gap for gap in self.gaps if candidate in gap.candidates]

    def gaps_in_runs(self, candidate: str) -> list[GapReport]:
        """Return those of them that put the figures of its runs in doubt."""
        return [gap for gap in self.gaps_of(candidate) if not gap.keeps_figures]
