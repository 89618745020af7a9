"""Comparisons that are made by hand, without a run."""

from __future__ import annotations

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.directory import COMPARISON_SCHEMA
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Band,
    CandidateReport,
    ComparisonReport,
    Difference,
    MetricReport,
    OriginReport,
    VerdictReport,
)


def metric(name: str, unit: str, group: str = "waiting") -> MetricReport:
    """One whose title is its name."""
    return MetricReport(name=name, title=name, group=group, unit=unit, better="lower", definition="")


def band(low: float, median: float, high: float) -> Band:
    """Of two seeds."""
    return Band(median=median, low=low, high=high, kind="min-max", values=(low, high))


def candidate(name: str, **fields: object) -> CandidateReport:
    """One without numbers; today is the baseline."""
    made = CandidateReport(
        name=name,
        description="",
        is_baseline=name == "today",
        changes=(),
        runs=(),
        metrics={},
        curves=(),
        findings=(),
        warnings=(),
    )
    return replace(made, **fields)


def difference(outcome: str, *, share: float, is_indicative: bool) -> Difference:
    """Of lean against today in `wait`."""
    made = Difference(
        candidate="lean",
        baseline="today",
        metric="wait",
        median=10,
        share=share,
        low=9,
        high=11,
        seeds=2,
        better=0,
        worse=2,
        equal=0,
        chance=0.5,
        tolerance=1,
        outcome="worse",
        is_indicative=is_indicative,
    )
    return replace(made, outcome=outcome)


def comparison(*candidates: CandidateReport, **fields: object) -> ComparisonReport:
    """Of two seeds."""
    made = ComparisonReport(
        schema=COMPARISON_SCHEMA,
        name="small",
        is_complete=True,
        start="2026-01-05T00:00:00Z",
        duration=600,
        seeds=(4, 5),
        currency="USD",
        baseline="today",
        verdict=VerdictReport(recommended="", passes=None, summary="Keep today.", lines=("lean: no better.",)),
        goals=(),
        metrics=(),
        candidates=candidates or (candidate("today"), candidate("lean")),
        differences=(),
        settings=(),
        effects=(),
        origin=OriginReport(version="", kubernetes="", digests={}, resamples=0, bootstrap_seed=0),
    )
    return replace(made, **fields)
