"""Whether an edit ended a finding."""

import pytest

from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.questions.judge.edit_effect import RunState, effect_on


@pytest.mark.parametrize(("unserved", "outcome"), [(100, "unknown"), (900, "moved")])
def test_a_higher_maximum_has_not_failed_while_the_hpa_catches_up(unserved, outcome):
    web = ("Deployment shop/web",)
    limit = Finding(code="hpa-at-max", cause="load", objects=web, cost=FindingCost(unserved=1000))
    left = Finding(code="requests-failed", cause="throttled", objects=web, cost=FindingCost(unserved=unserved))
    assert effect_on(limit, RunState([limit]), RunState([left])).outcome == outcome
