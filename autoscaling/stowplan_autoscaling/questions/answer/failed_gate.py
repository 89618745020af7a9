"""Say why a gate fails where the headline does not, and what to do then."""

from __future__ import annotations

from stowplan_autoscaling.base.text.blocks import Listing
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, FailedGate


def failed_gate_listing(report: ComparisonReport) -> Listing:
    """Return each rise in cost that fails the gate. It may be another rise than that of the headline."""
    is_alone = len(report.candidates) == 2
    lines = []
    for objection in report.failed_gate.cost_objections if report.failed_gate else ():
        who = "the change" if is_alone else f"the alternative {objection.candidate}"
        lines.append(sentence(f"{who} {objection.text}"))
    return Listing(f"Fails {Term.MAX_COST_INCREASE}", lines)


def gate_step(report: ComparisonReport, gate: FailedGate) -> str:
    """Return the step after a failed gate, for an answer whose headline gives no reason for that."""
    if "no-backtest" in gate.conditions:
        return f"plan again with a history from Prometheus, since {Term.FAIL_ON} asks for a backtest"
    limit = f"{Term.FAIL_ON} {','.join(gate.conditions)}"
    if not gate.conditions:
        limit = f"{Term.MAX_COST_INCREASE} {gate.cost_limit}"
    if 0 < len(gate.candidates) < len(report.candidates) - 1:
        return f"leave out the alternatives that fail {limit} ({some_of(gate.candidates)}), and ask again"
    if gate.conditions:
        return f"keep the cluster as it is, since this answer fails {limit}"
    step = f"make the change cheaper, or raise {Term.MAX_COST_INCREASE} from {gate.cost_limit}"
    if len(gate.cost_objections) == 1 and (excess := gate.cost_objections[0].excess):
        return f"{step}. The change exceeds that limit by {excess}"
    return step
