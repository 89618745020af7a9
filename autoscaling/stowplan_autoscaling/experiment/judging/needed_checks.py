"""List the checks that a change of a real cluster needs, and how each one ended."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.results.checks import CheckName, CheckReport
from stowplan_autoscaling.results.releases import AfterReleases
from stowplan_autoscaling.results.usual_peak import NoPeakReason
from stowplan_autoscaling.text.terms import Term

from .subject import Subject

_NEEDED_FOR_RUNS: Final[tuple[CheckName, ...]] = ("cluster", "replay", "peak", "rollouts")
_OF_HARM: Final[dict[str, CheckName]] = {
    "": "replay",
    "peak": "peak",
    "rollout": "rollouts",
    "rebuilt": "rollouts",
    "drill": "replay",
}
"""The check by the `check` of a ruling. Any other is a static check against the cluster's objects."""
_OF_GAP: Final[dict[str, CheckName]] = {
    "cluster-not-read": "cluster",
    "kind-forbidden": "cluster",
    "kind-unlisted": "cluster",
    "weeks-not-read": "peak",
    "peak-not-replayed": "peak",
    "peak-may-be-weekly": "peak",
    "peak-before-scale-out": "peak",
    "rollout-not-rehearsed": "rollouts",
    "rollout-not-simulated": "rollouts",
    "pool-maximum-unknown": "pool-size",
}
"""The check that a gap leaves open. Any other gap is one of the replay."""
_NO_PEAK: Final[dict[NoPeakReason, str]] = {
    "left-out": "no other days were read",
    "no-prometheus": "no Prometheus was found",
    "query-failed": "a query for the other days failed",
}


def checks_of(subject: Subject) -> tuple[CheckReport, ...]:
    """Return the checks of a change. A needed one of which no stage left a record has not run, and has no reason."""
    report, candidate = subject.report, subject.candidate.name
    if report.review is None:
        return ()
    checks = {name: CheckReport(name=name, result="not-run") for name in _NEEDED_FOR_RUNS if subject.has_run}
    for check in (*_shown_by_results(subject), *reversed(report.review.checks.get(candidate, ()))):
        checks[check.name] = check
    for gap in reversed(report.coverage.gaps_of(candidate) if report.coverage else []):
        if gap.code != "check-skipped":
            name = _OF_GAP.get(gap.code, "replay")
            checks[name] = CheckReport(name=name, result="not-run", reason=gap.reason, remedy=gap.remedy)
    harms = report.rulings_of(candidate, "harm")
    for harm in harms:
        name = _OF_HARM.get(harm.check, "cluster")
        checks[name] = CheckReport(name=name, result="harm")
    for name, check in checks.items():
        if harms and is_skipped(check):
            checks[name] = replace(check, reason="another check had found harm")
    return tuple(checks.values())


def is_skipped(check: CheckReport) -> bool:
    """Return whether a check did not run, and nothing says why."""
    return check.result == "not-run" and not check.reason


def _shown_by_results(subject: Subject) -> Iterator[CheckReport]:
    review, candidate = subject.report.review, subject.candidate
    if review is not None and review.stage != "diff":
        yield CheckReport(name="cluster")
    if not subject.has_run:
        return
    if subject.report.is_complete:
        yield CheckReport(name="replay")
    if candidate.peak is not None and candidate.peak.not_run is not None:
        yield CheckReport(name="peak", result="not-run", reason=_NO_PEAK[candidate.peak.not_run])
    elif candidate.peak is not None:
        yield CheckReport(name="peak")
    if candidate.after_releases is not None:
        yield _of_profile(candidate.after_releases)


def _of_profile(effect: AfterReleases) -> CheckReport:
    if not effect.obstacle:
        return CheckReport(name="profile")
    reason = f"the profile is not checked, because {why_unknown(effect)}"
    return CheckReport(name="profile", result="not-run", reason=reason, is_caution=True)


def why_unknown(effect: AfterReleases) -> str:
    """Return a clause on why the releases do not tell what a profile saves."""
    if effect.obstacle == "quick":
        return "--quick rehearses no rollouts"
    if effect.obstacle == "too-many-pods":
        return f"the rollouts of so many pods are rehearsed only with {Term.SEEDS}"
    return f"a rollout of {effect.stalled} does not finish"
