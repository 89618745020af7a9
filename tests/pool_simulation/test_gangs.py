"""A pool adds nodes only for a gang that would then start."""

import pytest

from pool_simulation.test_profiles import GANGS
from pool_simulation.untidy import MINUTE, UntidyWorld
from stowplan_scheduler.gangs import LABEL


def cluster(**pool):
    world = UntidyWorld()
    world.pool(mode="Scale", **pool)
    world.profile("own", plugins=GANGS, scheduleGangs=True)
    return world


def add_gang(world, name, size, minimum=None, **spec):
    world.put("PodGroup", name, spec={"minMember": minimum or size})
    world.workload(name, size, schedulerName="own", labels={LABEL: name}, **spec)


def bought(world, minutes=2):
    world.run(minutes * MINUTE)
    return sum(world.scale_ups())


def test_a_gang_beyond_the_maximum_gets_no_node_until_that_is_raised():
    world = cluster(max=3)
    add_gang(world, "train", 4)
    assert bought(world) == 0
    assert "no node for the gang of PodGroup shop/train" in world.report().note
    world.pool(mode="Scale", max=4)
    assert bought(world) == 4
    assert "gang" not in world.report().note


@pytest.mark.parametrize(("gang", "nodes"), [({"size": 4, "minimum": 3}, 3), ({"size": 6, "cpu": 2}, 3)])
def test_a_gang_whose_minimum_fits_gets_nodes(gang, nodes):
    world = cluster(max=3)
    add_gang(world, "train", **gang)
    assert bought(world) == nodes


def test_a_gang_that_is_too_large_does_not_keep_other_pods_from_their_node():
    world = cluster(max=3)
    add_gang(world, "train", 4)
    world.run(MINUTE)
    world.workload("web", 1, priority=1)
    assert bought(world, 4) == 1


@pytest.mark.parametrize(
    ("gang", "nodes"), [({"priority": 10}, 2), ({}, 0), ({"priority": 10, "preemptionPolicy": "Never"}, 0)]
)
def test_the_room_of_pods_that_a_gang_may_evict_counts(gang, nodes):
    world = cluster(max=3)
    world.machine()
    add_gang(world, "train", 3, **gang)
    assert bought(world) == nodes


def test_members_that_no_pool_could_run_count_as_placed():
    world = cluster(max=1)
    add_gang(world, "train", 1, minimum=3)
    world.workload("worker", 2, gpus=1, schedulerName="own", labels={LABEL: "train"})
    assert bought(world) == 1


@pytest.mark.parametrize(("most", "nodes"), [(2, 4), (1, 0)])
def test_a_gang_may_need_two_pools(most, nodes):
    world = UntidyWorld()
    world.pool("first", mode="Kwok", max=2)
    world.pool("second", mode="Kwok", max=most)
    world.profile("own", plugins=GANGS, scheduleGangs=True)
    add_gang(world, "train", 4, tolerations=[{"operator": "Exists"}])
    assert bought(world, 3) == nodes


def test_a_running_gang_gets_a_node_for_fewer_pods_than_its_minimum():
    world = cluster()
    add_gang(world, "train", 2, minimum=4)
    world.place("train", world.machine(used=0))
    assert bought(world) == 1


@pytest.mark.parametrize(("selector", "is_told"), [({}, True), ({"team": "other"}, False)])
def test_a_pool_says_that_pods_with_claims_get_no_node(selector, is_told):
    world = cluster()
    world.workload("model", 1, nodeSelector=selector, resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
    assert bought(world) == 0
    assert ("ResourceClaims get no node" in world.report().note) == is_told


@pytest.mark.parametrize(("are_groups_read", "nodes"), [(True, 0), (False, 3)])
def test_members_get_no_node_until_their_pod_group_exists(are_groups_read, nodes):
    world = cluster()
    if are_groups_read:
        world.put("PodGroup", "other", spec={"minMember": 1})
    world.workload("train", 3, schedulerName="own", labels={LABEL: "train"})
    assert bought(world) == nodes
    world.put("PodGroup", "train", spec={"minMember": 3})
    assert bought(world) == 3


@pytest.mark.parametrize(
    ("policy", "scheduler", "nodes"),
    [("gang", "own", 0), ("basic", "own", 2), ("gang", "default-scheduler", 2), (None, "own", 2)],
)
def test_a_native_gang_that_a_worker_refuses_gets_no_node(policy, scheduler, nodes):
    world = cluster()
    if policy:
        world.put("NativePodGroup", "train", spec={"schedulingPolicy": {policy: {}}})
    world.workload("train", 2, schedulerName=scheduler, schedulingGroup={"podGroupName": "train"})
    assert bought(world) == nodes
