"""A blue-green Rollout, or a canary with traffic routing, keeps all of its old pods until the new ones are ready."""

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.experiment.rollout_check import Releases, rollout_findings
from stowplan_autoscaling.inputs import InputError
from stowplan_operator.planning import plan, prepared
from stowplan_operator.planning.gate import statuses_of
from support.edits import proposed, snapshot_of
from support.pull_requests import workload

BLUE_GREEN = {"blueGreen": {"activeService": "web"}}
ROUTING = {"trafficRouting": {"istio": {"virtualService": {"name": "hunter2"}}}}
ROUTED = {"canary": {**ROUTING, "maxSurge": 0, "maxUnavailable": 1}}
DYNAMIC = {"canary": {**ROUTING, "dynamicStableScale": True}}
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "q"},
    "spec": {"hard": {"requests.cpu": "7"}},
}


def rollout(strategy, cpu="1", replicas=3):
    return workload(kind="Rollout", cpu=cpu, replicas=replicas, strategy=strategy) | {
        "apiVersion": "argoproj.io/v1alpha1"
    }


def sides(arguments):
    with prepared(*arguments) as written:
        return [Releases(side, {}) for side in plan_of(written.source).loaded.values()]


@pytest.mark.parametrize(
    ("strategy", "cpu", "others", "fix"),
    [
        (BLUE_GREEN, "1500m", [], "make room for 3 more pods"),
        (ROUTED, "1500m", [], "make room for 3 more pods"),
        (BLUE_GREEN, "1300m", [QUOTA], "leave room in the quota for 3 more pods"),
        (BLUE_GREEN, "1300m", [], ""),
        (ROUTED, "1300m", [], ""),
        (DYNAMIC, "1500m", [], ""),
        ({"canary": {}}, "1500m", [], ""),
    ],
)
def test_the_next_rollout_needs_room_for_both_revisions(write, strategy, cpu, others, fix):
    """The node has 8 cores: enough for six pods of 1300m, and for five of 1500m."""
    old, new = rollout(strategy), rollout(strategy, cpu)
    found = rollout_findings(*sides(write([old, *others], [old], [new])), ["Deployment default/web"])
    assert [finding.fix.partition(",")[0] for finding in found.hanging] == ([fix] if fix else [])
    assert not any("maxSurge" in finding.fix for finding in found.hanging)
    assert not found.slowed


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "is_harm"), [("1500m", True), ("1300m", False)])
def test_a_blue_green_rollout_without_room_fails_the_gate(write, cpu, is_harm):
    old = rollout(BLUE_GREEN)
    assert ("harm" in statuses_of(plan(*write([old], [old], [rollout(BLUE_GREEN, cpu)]), seeds=1))) == is_harm


def test_a_snapshot_says_only_that_traffic_is_routed():
    (stored,) = snapshot_of([rollout(DYNAMIC)])
    assert stored["spec"]["strategy"] == {"canary": {"trafficRouting": {}, "dynamicStableScale": True}}


def test_set_cannot_remove_the_routing_since_no_undo_could_restore_it():
    with pytest.raises(InputError, match="do not hold this field"):
        proposed([rollout(ROUTED)], sets=["ro/web:spec.strategy.canary.trafficRouting=null"])
