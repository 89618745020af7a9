"""Word a failed static check from the record of its cause, as a run words a finding."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.cosim.results.findings.templates import as_sentence, capitalized, named
from stowplan_autoscaling.cosim.results.findings.wording import reason_clauses, usual_fix
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import LOSS, Check, StaticFinding

_OF_CHECKS: Final[dict[Check, str]] = {
    "fit": "pods of {} would find no node",
    "admission": "pods of {} would be refused",
    "eviction": "{} would block the drain of a node",
    "reference": "the change would break {}",
    "apply": "the API server would refuse the change of {}",
    "rollout": "{} could not finish a rollout",
    "rebuilt": "{} would lack pods once pods and nodes are replaced",
    "filter": "pods of {} would be bound to nodes where they must not run",
}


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


def check_prediction(check: StaticFinding) -> str:
    """Return who lacks what because of a failed check. Its card has the particulars."""
    if check.check == LOSS:
        return check.title
    if check.is_downtime:
        return f"{check.workload} would be down at times"
    return _OF_CHECKS[check.check].format(named([check.workload]))
