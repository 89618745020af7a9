"""Say why a gate fails where the headline does not, and what to do then."""

from __future__ import annotations

from stowplan_autoscaling.experiment.comparison import ComparisonReport, FailedGate
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.text.blocks import Listing
from stowplan_autoscaling.text.clauses import sentence
from stowplan_autoscaling.text.terms import Term


def failed_gate_listing(report: ComparisonReport) -> Listing:
    """Return each rise in cost that fails the gate. It may be another rise than that of the headline."""
    is_alone = len(report.candidates) == 2
    lines = []
    for objection in report.failed_gate.cost_objections if report.failed_gate else ():
        who = "the change" if is_alone else f"the alternative {objection.candidate}"
        lines.append(sentence(f"{who} {objection.text}"))
    return Listing(f"Fails {Term.MAX_COST_INCREASE}", lines)


def gate_step(gate: FailedGate) -> str:
    """Return the step for a change that fails a gate although it does no harm."""
    if not gate.cost_objections:
        conditions = some_of(gate.conditions)
        return f"keep the cluster as it is, or take {conditions} out of {Term.FAIL_ON}, since that fails this change"
    step = f"make the change cheaper, or raise {Term.MAX_COST_INCREASE} from {gate.cost_limit}"
    if len(gate.cost_objections) == 1 and (excess := gate.cost_objections[0].excess):
        return f"{step}. The change exceeds that limit by {excess}"
    return step
