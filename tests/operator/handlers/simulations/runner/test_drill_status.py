"""How the result of a drill appears in the status of a resource."""

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult, before_of
from stowplan_operator.handlers.simulations.runner.drills import with_drills
from stowplan_operator.handlers.simulations.runner.messages import PASSED, Outcome


@pytest.mark.parametrize(("node", "before", "said"), [("a", "passed", "passed"), ("b", None, "not drilled")])
def test_a_node_has_an_earlier_status_only_if_the_baseline_drilled_it(node, before, said):
    baseline = (DrillResult(kind="node", target="a", status="passed"),)
    drill = DrillResult(kind="node", target=node, status="failed")
    drill = replace(drill, before=replace(before_of(drill, baseline), is_worse=True))
    report = DrillReport(name="shop", start="", drills=(drill,), baseline=baseline)
    outcome = with_drills(Outcome(reason="", message="", verdict=PASSED), report, is_gate=True, has_change=False)
    assert outcome.drills[0].get("before") == before
    assert f"({said} before, now failed)" in outcome.message
