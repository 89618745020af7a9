"""Which changes act only on the next pods or nodes (docs/reference/rules/rebuilt-cluster.md)."""

import pytest

from stowplan_autoscaling.questions.diff.exercised import chooses_other_nodes, edited_pools, is_exercised
from stowplan_autoscaling.questions.diff.loaded import records_between
from support.drill_clusters import Cluster
from support.priced_clusters import grouped
from support.sides import edit_container, edit_groups, edit_pool, edit_spec, load_sides, offer_types


def pooled():
    return (
        Cluster(2, karpenter=["on-demand"]).deployment("web", 2).hpa("web", 2, "100m", 5).budget("web", minAvailable=1)
    )


def two_groups():
    return grouped([("main", 2, 1, 5), ("batch", 1, 1, 5)])


@pytest.mark.parametrize(
    ("cluster", "change", "expected"),
    [
        (pooled, edit_container(resources={"requests": {"cpu": "200m"}}), True),
        (pooled, edit_spec("HorizontalPodAutoscaler", "web", maxReplicas=9), True),
        (pooled, edit_spec("PodDisruptionBudget", "web", minAvailable=2), True),
        (pooled, edit_pool(limits={"cpu": "8"}), False),
        (pooled, edit_pool(template={"spec": {"expireAfter": "24h"}}), False),
        (two_groups, edit_groups(groups={"main": {"max": 3}}), False),
        (two_groups, edit_groups(flags={"max-nodes-total": "9"}), False),
    ],
)
def test_a_replay_shows_only_what_acts_on_the_present_pods_and_nodes(tmp_path, cluster, change, expected):
    records = records_between(*load_sides(tmp_path, cluster(), change))
    assert {is_exercised(record) for record in records} == {expected}


@pytest.mark.parametrize(
    ("cluster", "change", "pools", "chooses_others"),
    [
        (pooled, edit_container(image="web:2"), set(), False),
        (pooled, edit_pool(limits={"cpu": "8"}), {"default"}, False),
        (pooled, edit_pool(weight=5), {"default"}, True),
        (pooled, offer_types("m5.xlarge", "m6i.xlarge"), {"default"}, True),
        (two_groups, edit_groups(groups={"main": {"max": 3}}), {"main"}, False),
        (two_groups, edit_groups(flags={"max-nodes-total": "9"}), {"main", "batch"}, False),
        (two_groups, edit_groups(flags={"expander": "most-pods"}), {"main", "batch"}, True),
    ],
)
def test_an_edited_pool_is_replaced_and_only_a_new_choice_starts_it_empty(
    tmp_path, cluster, change, pools, chooses_others
):
    sides = load_sides(tmp_path, cluster(), change)
    assert (edited_pools(*sides), chooses_other_nodes(*sides)) == (pools, chooses_others)


def test_fewer_instance_types_give_the_autoscaler_no_new_choice(tmp_path):
    narrow, wide = load_sides(tmp_path, pooled(), offer_types("m5.xlarge", "m6i.xlarge"))
    assert not chooses_other_nodes(wide, narrow)


def test_a_new_pool_is_a_rival_of_all_others(tmp_path):
    cluster = pooled()
    (present,) = cluster.of("NodePool")
    sides = load_sides(tmp_path, cluster, {"objects": [present | {"metadata": {"name": "second"}}]})
    assert (edited_pools(*sides), chooses_other_nodes(*sides)) == ({"default"}, True)
