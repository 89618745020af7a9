"""The control of a change is the unchanged cluster with the same restarts (docs/reference/rules/monthly-cost.md)."""

import pytest

from stowplan_autoscaling.questions.diff.job_needs import with_needs_of
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.diff.restarts import (
    Restarts,
    eases_consolidation,
    edits_scale_down,
    outdated_nodes,
    restarts_between,
    with_equal_restarts,
    with_new_jobs,
)
from support.drill_clusters import Cluster
from support.priced_clusters import grouped
from support.pull_requests import CLASS
from support.sides import (
    edit_container,
    edit_groups,
    edit_pool,
    edit_spec,
    load_sides,
    new_job,
    offer_types,
    target,
)

WEB = frozenset({"Deployment shop/web"})
JOB = frozenset({"Job shop/migrate"})
NODES = frozenset(Cluster(2).nodes)
NONE = frozenset()
NEW_IMAGE = {"spec": {"containers": [{"name": "app", "image": "web:2"}]}}
LABEL = edit_pool(template={"metadata": {"labels": {"team": "shop"}}})


def pooled(**disruption):
    return Cluster(2, karpenter=["on-demand"], disruption=disruption).deployment("web", 2).deployment("idle", 0)


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (edit_container(image="web:2"), Restarts(WEB, NONE)),
        (edit_spec("Deployment", "web", replicas=3), None),
        (edit_spec("Deployment", "web", replicas=0, template=NEW_IMAGE), None),
        (edit_spec("Deployment", "idle", replicas=1, template=NEW_IMAGE), None),
        ({"objects": [new_job("migrate")]}, Restarts(NONE, NONE, JOB)),
        # Karpenter finds a node drifted if its template changes, or if the requirements no longer allow it.
        (LABEL, Restarts(NONE, NODES)),
        (offer_types("m6i.xlarge"), Restarts(NONE, NODES)),
        (offer_types("m5.xlarge", "m6i.xlarge"), None),
        (edit_pool(weight=5), None),
        (edit_container(image="web:2") | {"delete": [target("NodePool", "default")]}, None),
    ],
)
def test_only_running_pods_and_nodes_that_are_replaced_are_restarts(tmp_path, change, expected):
    assert restarts_between(*load_sides(tmp_path, pooled(), change)) == expected


@pytest.mark.parametrize(("most", "replaced"), [(5, True), (2, True), (1, False)])
def test_the_nodes_of_a_group_that_shrinks_are_not_replaced(tmp_path, most, replaced):
    change = edit_groups(groups={"main": {"instanceType": "m6i.xlarge", "max": most}})
    sides = load_sides(tmp_path, grouped([("main", 2, 1, 5)]), change)
    assert restarts_between(*sides) == (Restarts(NONE, NODES) if replaced else None)


def test_the_control_restarts_the_same_and_changes_nothing_else(tmp_path):
    change = {"patches": edit_container(image="web:2")["patches"] + LABEL["patches"]}
    before, after = load_sides(tmp_path, pooled(), change)
    control = with_equal_restarts(before, restarts_between(before, after))
    assert restarts_between(before, control) == Restarts(WEB, NODES)
    assert outdated_nodes(before) == set()
    assert [each.pod_spec for each in control.of("Deployment")] == [each.pod_spec for each in before.of("Deployment")]
    assert [pool.spec for pool in control.pools] == [pool.spec for pool in before.pools]


def test_only_controls_with_equal_restarts_may_share_their_runs(tmp_path):
    before, _ = load_sides(tmp_path, pooled(), LABEL)
    restarts = [Restarts(WEB, NONE), Restarts(NONE, NODES), Restarts(WEB, NODES), Restarts(WEB, NONE)]
    digests = [with_equal_restarts(before, each).digest for each in restarts]
    assert len({before.digest, *digests}) == 4
    assert digests[0] == digests[-1]


def test_the_control_runs_a_new_job_with_only_the_class_that_it_names(tmp_path):
    unused = CLASS | {"metadata": {"name": "unused"}}
    objects = [new_job("migrate", priorityClassName="high"), CLASS, unused]
    before, after = load_sides(tmp_path, pooled(), {"objects": objects})
    with_job = with_new_jobs(before, after)
    control = with_needs_of(JOB, with_job, after)
    assert [added.name for added in control.of("Job", "PriorityClass")] == ["migrate", "high"]
    assert len({before.digest, with_job.digest, control.digest}) == 3


REPACKS = {"consolidationPolicy": "WhenEmptyOrUnderutilized"}


def budget(nodes):
    return {"budgets": [{"nodes": nodes}]}


@pytest.mark.parametrize(
    ("old", "new", "eases"),
    [
        ({}, {"consolidateAfter": "1m"}, True),
        ({}, {"consolidateAfter": "300s"}, False),
        ({}, {"consolidateAfter": "1h"}, False),
        ({"consolidateAfter": "Never"}, {"consolidateAfter": "1h"}, True),
        ({}, REPACKS, True),
        ({}, REPACKS | {"consolidateAfter": "Never"}, False),
        (REPACKS, {"consolidationPolicy": "WhenEmpty"}, False),
        (REPACKS | budget("1"), budget("5"), True),
        (budget("1"), budget("5"), False),
        (budget("0"), budget("1"), True),
        (budget("0"), {"consolidateAfter": "1h"}, False),
    ],
)
def test_consolidation_is_eased_if_karpenter_may_remove_a_node_that_it_keeps_today(tmp_path, old, new, eases):
    assert eases_consolidation(*load_sides(tmp_path, pooled(**old), edit_pool(disruption=new))) == eases


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ({"scale-down-utilization-threshold": "0.7"}, True),
        ({"skip-nodes-with-local-storage": "false"}, True),
        ({"new-pod-scale-up-delay": "1m"}, False),
    ],
)
def test_only_some_flags_of_the_cluster_autoscaler_are_about_scale_down(tmp_path, flags, expected):
    sides = load_sides(tmp_path, grouped([("main", 2, 1, 5)]), edit_groups(flags=flags))
    assert edits_scale_down(records_between(*sides)) == expected


def test_the_scale_down_of_an_hpa_removes_no_node(tmp_path):
    change = edit_spec("HorizontalPodAutoscaler", "web", behavior={"scaleDown": {"stabilizationWindowSeconds": 60}})
    records = records_between(*load_sides(tmp_path, pooled().hpa("web", 2, "100m", 5), change))
    assert [record.leaf.path for record in records] == ["spec.behavior.scaleDown.stabilizationWindowSeconds"]
    assert not edits_scale_down(records)
