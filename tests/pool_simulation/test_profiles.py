"""A pool sees pods with the rules of their profiles, and evicts none whose replacement would stay Pending."""

import pytest

from pool_simulation.untidy import GPU, MINUTE, UntidyWorld
from stowplan_operator.handlers.node_pools.engine.workers import LiveProfiles
from stowplan_operator.handlers.profiles.compiling import ProfileCompiler
from worker_simulation.breaking import Breaking

BATCH = {"tier": "batch"}
SAFE = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}
EXTENDER = {"urlPrefix": "https://extender.shop.svc", "filterVerb": "filter"}
GANGS = {
    "multiPoint": {"enabled": [{"name": "Coscheduling"}]},
    "queueSort": {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "*"}]},
}


def underused(scheduler="own", **workload):
    """Return a pool whose one machine has a small pod, beside an empty node that is not the pool's."""
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.workload("web", 1, 1, schedulerName=scheduler, **workload)
    world.place("web", world.machine(used=0, labels=BATCH), schedulerName="own")
    world.node("outside")
    return world


def is_drained(world, **more):
    world.run(3 * MINUTE, **more)
    assert not world.pending()
    return bool(world.evicted)


@pytest.mark.parametrize(
    ("profile", "pod", "drains"),
    [
        ({"requires": BATCH}, {}, False),
        ({"requires": BATCH}, {"annotations": SAFE}, False),
        ({"extenders": [EXTENDER]}, {}, False),
        ({"extenders": [EXTENDER]}, {"annotations": SAFE}, True),
        ({"extenders": [EXTENDER | {"managedResources": [{"name": GPU}]}]}, {}, True),
        ({"extenders": [{"urlPrefix": EXTENDER["urlPrefix"], "prioritizeVerb": "score", "weight": 1}]}, {}, True),
        ({"scoringStrategy": {"type": "MostAllocated"}}, {}, True),
    ],
)
def test_a_pod_is_evicted_only_if_its_profile_would_place_it_elsewhere(profile, pod, drains):
    world = underused(**pod)
    world.profile("own", callExtenders="extenders" in profile, **profile)
    assert is_drained(world) == drains


def test_the_pod_of_another_scheduler_keeps_no_node():
    world = underused()
    world.pause("other")
    assert is_drained(world)


@pytest.mark.parametrize("pod", [{}, {"annotations": SAFE}, {"priority": -100}])
def test_a_paused_profile_keeps_a_node_until_it_runs_again(pod):
    world = underused(**pod)
    world.pause("own")
    assert not is_drained(world)
    assert "it keeps 1 node because no profile binds pods with schedulerName own now" in world.report().note
    world.profile("own")
    assert is_drained(world)


def test_a_pause_ends_a_drain_that_waits_for_a_budget():
    world = underused()
    world.profile("own")
    world.refuses_evictions = True
    assert world.run(3 * MINUTE, lambda: world.evicted)
    world.pause("own")
    world.refuses_evictions = False
    world.run(MINUTE)
    assert (world.cordoned(), len(world.pods_on("first-0"))) == ([], 1)


@pytest.mark.parametrize("admitted_as", ["own", "default-scheduler"])
def test_a_routed_pod_has_the_rules_of_its_namespace_only_while_the_profile_runs(admitted_as):
    world = underused("default-scheduler")
    world.pods_on("first-0")[0]["spec"]["schedulerName"] = admitted_as
    world.put("Namespace", "shop", {"stowplan.io/profile": "own"})
    world.profile("own", requires=BATCH)
    assert not is_drained(world)
    world.pause("own")
    assert is_drained(world)


def test_a_scheduler_name_that_a_webhook_sets_is_expected_on_the_replacement_too():
    world = underused("default-scheduler")
    world.profile("own", requires=BATCH)
    assert not is_drained(world)


def test_pods_that_another_scheduler_has_tried_get_nodes_beside_a_paused_profile_of_its_name():
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.pause("default-scheduler")
    world.workload("web", 2)
    world.run(3 * MINUTE)
    assert world.scale_ups() == [2]


@pytest.mark.parametrize("spreads", [True, False])
def test_a_default_spread_keeps_the_last_room_in_a_zone(spreads):
    world = underused()
    world.profile("own", spreads=spreads)
    world.machine()
    world.node("outside", zone="b")
    world.replicas["web"] = 2
    world.place("web", "outside")
    assert is_drained(world) != spreads


@pytest.mark.parametrize(("labels", "scale_ups"), [(BATCH, [2]), ({}, [])])
def test_a_pool_grows_only_for_the_profiles_that_allow_it(labels, scale_ups):
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.template = {"labels": labels}
    world.machine(labels=labels)
    world.node("outside", amounts={"cpu": "16" if labels else "1"})
    world.profile("own", requires=BATCH)
    world.workload("web", 2, schedulerName="own")
    world.run(3 * MINUTE)
    assert world.scale_ups() == scale_ups


def test_a_gang_gets_nodes_once_it_has_its_members():
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.profile("own", plugins=GANGS, scheduleGangs=True)
    world.put("PodGroup", "train", spec={"minMember": 3})
    world.workload("train", 2, schedulerName="own", labels={"scheduling.x-k8s.io/pod-group": "train"})
    assert not world.run(2 * MINUTE, world.scale_ups)
    world.replicas["train"] = 3
    world.run(2 * MINUTE)
    assert world.scale_ups() == [3]


@pytest.mark.parametrize(
    ("part", "change"),
    [
        ("metadata", {"annotations": {"kwok.x-k8s.io/node": "fake"}}),
        ("metadata", {"deletionTimestamp": "2027-01-01T00:00:00Z"}),
        ("status", {"conditions": [{"type": "Ready", "status": "False"}]}),
    ],
)
def test_a_node_on_which_nothing_would_run_is_no_room(part, change):
    world = underused()
    world.nodes["outside"][part] |= change
    assert not is_drained(world)


def test_a_pod_that_a_worker_never_tries_delays_drains_for_five_minutes():
    world = underused()
    assert not is_drained(world, queued=1)
    assert "drains wait up to 5 min" in world.report().note
    assert is_drained(world, queued=1)


@pytest.mark.parametrize(("least", "drains"), [(1, True), (2, False)])
def test_a_gang_that_has_lost_a_member_keeps_its_node(least, drains):
    world = underused(labels={"scheduling.x-k8s.io/pod-group": "web"})
    world.profile("own", plugins=GANGS, scheduleGangs=True)
    world.put("PodGroup", "web", spec={"minMember": least})
    assert is_drained(world) == drains


@pytest.mark.parametrize(
    ("point", "pod", "drains"),
    [("filter", {}, False), ("multiPoint", {}, False), ("filter", {"annotations": SAFE}, True), ("score", {}, True)],
)
def test_a_third_party_plugin_keeps_a_node_only_if_it_filters(point, pod, drains):
    world = underused(**pod)
    spec = {"schedulerName": "own", "plugins": {point: {"enabled": [{"name": Breaking.name}]}}}
    world.profiles = LiveProfiles({"own": ProfileCompiler({Breaking.name: Breaking}).compile(spec).rules})
    assert is_drained(world) == drains


def test_a_pod_that_opts_out_of_routing_has_no_rules_of_its_namespace():
    world = underused("default-scheduler", labels={"stowplan.io/route": "false"})
    world.pods_on("first-0")[0]["spec"]["schedulerName"] = "default-scheduler"
    world.put("Namespace", "shop", {"stowplan.io/profile": "own"})
    world.profile("own", requires=BATCH)
    assert is_drained(world)
