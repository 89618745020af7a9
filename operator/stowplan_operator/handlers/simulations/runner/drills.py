"""This module adds the drills that a Simulation or a gate names to the outcome."""

from __future__ import annotations

from typing import Any

import msgspec

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.questions.drill.headline import headline
from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY
from stowplan_operator.planning.gate import HARM, NOT_EVALUATED, tripped
from stowplan_operator.resources.run_status import MAX_DRILLS

from .messages import FAILED, PASSED, Outcome


def with_drills(outcome: Outcome, report: DrillReport | None, *, is_gate: bool, has_change: bool) -> Outcome:
    """Return the outcome with the drills. A gate fails if one gets worse, or has a gap that the edit affects."""
    if report is None:
        return outcome
    report = RealNames(report.rollouts).view(report)
    drills = sorted(report.drills, key=lambda each: -SEVERITY[each.status])
    outcome = msgspec.structs.replace(outcome, drills=[_status_of(each) for each in drills[:MAX_DRILLS]])
    if "payback" in outcome.summary:
        message = f"{outcome.message} In the drills, the change is the rollback. {headline(report)}"
        return msgspec.structs.replace(outcome, message=message)
    # A drill that gets worse is the answer, whatever the run without a fault has found.
    if has_change and not tripped(report.statuses(), [HARM]):
        return msgspec.structs.replace(outcome, message=f"{outcome.message} {headline(report)}")
    if not is_gate:
        return msgspec.structs.replace(outcome, message=f"{headline(report)} {outcome.message}")
    if outcome.verdict != PASSED or not tripped(report.statuses(), ("worse", NOT_EVALUATED)):
        return outcome
    reasons = [
        f"the drill {each.title} gets worse ({_earlier_status(each) or 'not drilled'} before, now {each.status}): "
        f"{each.summary}"
        for each in drills
        if each.before is not None and each.before.is_worse
    ]
    reasons += [check.message for check in report.failed_checks]
    for drill in drills:
        if not drill.has_only_old_gaps:
            reasons += [f"the drill {drill.title} is not evaluated: {gap.reason}" for gap in drill.gaps]
    return msgspec.structs.replace(outcome, verdict=FAILED, message=f"{outcome.message} {sentence(reasons[0])}")


def _earlier_status(drill: DrillResult) -> str | None:
    """Return the status without the change, or None if the baseline had no such drill."""
    return drill.before.status if drill.before is not None and drill.before.was_drilled else None


def _status_of(drill: DrillResult) -> dict[str, Any]:
    found = {
        "kind": drill.kind,
        "target": drill.target or None,
        "status": drill.status,
        "summary": one_line(drill.summary)[:1000],
        "candidate": None if drill.before is None else drill.candidate,
        "before": _earlier_status(drill),
        "fix": one_line(drill.fixes[0].text)[:1000] if drill.fixes else None,
        "durationSeconds": None if drill.duration_seconds is None else round(drill.duration_seconds),
        "headroom": None if drill.headroom is None else f"{drill.headroom:g}",
    }
    return {name: value for name, value in found.items() if value is not None}
