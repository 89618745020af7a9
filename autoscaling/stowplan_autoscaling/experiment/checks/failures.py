"""Word a failed static check from the record of its cause, as a run words a finding."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from stowplan_autoscaling.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.results.findings.templates import as_sentence, capitalized
from stowplan_autoscaling.results.findings.wording import reason_clauses, usual_fix
from stowplan_autoscaling.results.report import Finding
from stowplan_autoscaling.results.review import Check, StaticFinding


def failed_check(
    candidate: str, check: Check, workload: str, cause: Constraint, symptom: str = "", *, subject: str = ""
) -> StaticFinding:
    """Return the finding for a cause. Its clause follows the `symptom`, or else is the whole message."""
    found = Finding(cause=cause.rule, objects=(workload,), evidence=cause.evidence)
    clauses = [*filter(None, [symptom]), *reason_clauses(found.evidence, workload)]
    return stated_check(candidate, check, workload, clauses, replace(found, fix=usual_fix(found)), subject=subject)


def stated_check(
    candidate: str, check: Check, workload: str, clauses: Sequence[str], found: Finding, *, subject: str = ""
) -> StaticFinding:
    """Return a failed check from its symptom and reasons. `found` has its cause, evidence, fix and edits.

    `subject` begins the title if the symptom has none, as with a side effect such as "slows the rollouts".
    """
    title, *why = clauses
    return StaticFinding(
        candidate=candidate,
        check=check,
        workload=workload,
        objects=(workload,),
        evidence=found.evidence,
        message=f"{title}: {'; '.join(why)}" if why else title,
        fix=found.fix,
        cause=found.cause,
        edits=found.edits,
        title=f"{subject} {title}" if subject else capitalized(title),
        why=tuple(map(as_sentence, why)),
    )
