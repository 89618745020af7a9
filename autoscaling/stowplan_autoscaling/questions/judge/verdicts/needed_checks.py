"""List the checks that a change of a real cluster needs, and how each one ended."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.cosim.results.review import ObjectChange
from stowplan_autoscaling.inputs.spec.gap_codes import CheckName, usual_check

from .subject import Subject

SCHEDULER_KINDS: Final = frozenset({"Scheduler", "SchedulerProfile", "KubeSchedulerConfiguration"})
_NEEDED_FOR_RUNS: Final[tuple[CheckName, ...]] = ("cluster", "replay", "peak", "rollouts")
_OF_HARM: Final[dict[str, CheckName]] = {
    "": "replay",
    "peak": "peak",
    "rollout": "rollouts",
    "rebuilt": "rollouts",
    "drill": "replay",
    "filter": "profile",
}
"""The check by the `check` of a ruling. Any other is a static check against the cluster's objects."""


def checks_of(subject: Subject) -> tuple[CheckReport, ...]:
    """Return the records of all stages, and one for each gap and each check that found harm.

    A needed check of which no stage left a record has not run, and has no reason.
    """
    report, candidate = subject.report, subject.candidate.name
    if report.review is None:
        return ()
    records = [*report.review.checks.get(candidate, ()), *_objections(subject)]
    needed = list(_NEEDED_FOR_RUNS) if subject.has_run else []
    if subject.has_run and edits_scheduler(report.review.diff_of(candidate)):
        needed.append("profile")
    why_skipped = "another check had found harm" if report.rulings_of(candidate, "harm") else ""
    checks: list[CheckReport] = []
    for name in dict.fromkeys([*needed, *(record.name for record in records)]):
        own = [record for record in records if record.name == name]
        # A check has not simply run if it found harm, or left something open.
        outcomes = [record for record in own if record.result != "ran"] or own
        checks += outcomes or [CheckReport(name=name, result="not-run", reason=why_skipped)]
    # A stage may state the same reason as a record and as a gap.
    return tuple({(check.name, check.result, check.reason): check for check in checks}.values())


def _objections(subject: Subject) -> Iterator[CheckReport]:
    report, candidate = subject.report, subject.candidate.name
    for gap in report.coverage.gaps_of(candidate):
        if gap.code != "check-skipped":
            name = gap.check or usual_check(gap.code)
            yield CheckReport(name=name, result="not-run", reason=gap.reason, remedy=gap.remedy)
    for harm in report.rulings_of(candidate, "harm"):
        yield CheckReport(name=_OF_HARM.get(harm.check, "cluster"), result="harm")


def edits_scheduler(diff: Iterable[ObjectChange]) -> bool:
    """Return whether a change edits how a scheduler places pods."""
    return any(change.kind in SCHEDULER_KINDS and change.bearing == "capacity" for change in diff)


def is_skipped(check: CheckReport) -> bool:
    """Return whether a check did not run, and nothing says why."""
    return check.result == "not-run" and not check.reason


def profile_check(effect: AfterReleases | None) -> CheckReport:
    """Return the record of a profile's rehearsal. Without an `effect`, the replay has shown enough."""
    if effect is None or not effect.obstacle:
        return CheckReport(name="profile")
    reason = f"the profile is not checked, because {why_unknown(effect)}"
    return CheckReport(name="profile", result="not-run", reason=reason, is_caution=True)


def why_unknown(effect: AfterReleases) -> str:
    """Return a clause on why the releases do not tell what a profile saves."""
    if effect.obstacle == "quick":
        return "--quick rehearses no rollouts"
    if effect.obstacle == "too-many-pods":
        return f"the rollouts of so many pods are rehearsed only with {Term.SEEDS}"
    if effect.rejection:
        return f"a kubelet keeps rejecting the pods of {effect.stalled}"
    return f"a rollout of {effect.stalled} does not finish"
