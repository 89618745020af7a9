"""Word a failed static check from the record of its cause, as a run words a finding."""

from __future__ import annotations

from stowplan_autoscaling.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.results.findings.templates import as_sentence, capitalized
from stowplan_autoscaling.results.findings.wording import reason_clauses, usual_fix
from stowplan_autoscaling.results.report import Finding
from stowplan_autoscaling.results.review import Check, StaticFinding


def failed_check(candidate: str, check: Check, workload: str, cause: Constraint, symptom: str = "") -> StaticFinding:
    """Return the finding for a cause. Its clause follows the `symptom`, or else is the whole message."""
    found = Finding(objects=(workload,), evidence=cause.evidence)
    clauses = reason_clauses(found.evidence, workload)
    title, *why = [symptom, *clauses] if symptom else clauses
    return StaticFinding(
        candidate=candidate,
        check=check,
        workload=workload,
        message=f"{symptom}: {'; '.join(clauses)}" if symptom else "; ".join(clauses),
        fix=usual_fix(found),
        cause=cause.rule,
        title=capitalized(title),
        why=tuple(map(as_sentence, why)),
    )
