"""A sample of `make test-rebuilt`."""

import pytest

from stowplan_autoscaling.cosim.loading.schema.fields import RULES
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from support.drill_clusters import Cluster
from support.furnished_clusters import furnished
from support.rebuilt_trial import ask, outages

_READ_ALIKE = {"NodeClass", "AKSNodeClass", "GCENodeClass"}
"""These have the rules of an EC2NodeClass."""
_NOT_FURNISHED = {"PodTemplate", "SchedulerProfile"}


def test_the_clusters_of_the_trial_have_each_kind_with_a_simulated_field():
    simulated = {
        kind
        for (_, kind), rules in RULES.items()
        if any(use.is_simulated for path, use in rules.items() if path != "metadata.labels")
    }
    present = {value["kind"] for number in (3, 10) for value in furnished(number)[0].objects}
    assert simulated - present - set(WORKLOAD_KINDS) == _READ_ALIKE | _NOT_FURNISHED


@pytest.mark.slow
def test_an_edit_that_only_churn_shows_as_harm_is_stopped(tmp_path):
    assert ask(8, tmp_path, tmp_path)[0] == "stopped harm"


@pytest.mark.parametrize(("replicas", "has_budget", "down"), [(2, False, 1), (2, True, 0), (1, False, 0)])
def test_the_truth_sees_replicas_that_one_drain_takes_down_together(tmp_path, replicas, has_budget, down):
    cluster = Cluster(1, karpenter=["on-demand"]).deployment("web", replicas, ready_after=20)
    if has_budget:
        cluster.budget("web", maxUnavailable=1)
    template = {"metadata": {"labels": {"release": "2"}}}
    drift = {"target": {"kind": "NodePool", "name": "default"}, "patch": {"spec": {"template": template}}}
    candidates = [{"name": "current"}, {"name": "proposed", "patches": [drift]}]
    before, after = plan_of(cluster.write(tmp_path, recording={}, candidates=candidates)).loaded.values()
    assert outages(before, 0) == set()
    assert sorted(outages(after, 0)) == ["Deployment shop/web"] * down
