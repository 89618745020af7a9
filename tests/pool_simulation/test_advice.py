"""A pool in mode Recommend is right about mixed nodes, and needs only a name."""

import pytest

from pool_simulation.untidy import GPU, HOUR, MINUTE, TYPE, ZONE, ZONES, UntidyWorld
from pool_simulation.world import AMOUNTS, SECOND
from stowplan_operator.handlers.node_pools.status import pool_status
from stowplan_operator.handlers.observed import observed
from stowplan_operator.resources.node_pool import NodePoolStatus

SMALL = {"labels": {TYPE: "m5.xlarge"}}
LARGE = {"labels": {TYPE: "m5.4xlarge"}, "amounts": {"cpu": "16", "memory": "64Gi"}, "used": 16}
SPOT = {"labels": {TYPE: "m5.xlarge", "eks.amazonaws.com/capacityType": "SPOT"}}
LISTED = {"name": "m5.xlarge", "capacity": AMOUNTS, "price": "0.192"}


def advised(nodes, **spec):
    world = UntidyWorld(zones=ZONES)
    world.pool()
    world.pools["pool"].spec = spec
    for node in nodes:
        world.machine(**node)
    return world


def figures_of(world):
    world.run(MINUTE)
    assert (world.report().stopped, world.writes) == (None, [])
    return world.report().figures


@pytest.mark.parametrize("spec", [{}, {"priority": 9, "min": 2}])
def test_an_older_pool_keeps_its_advice_beside_one_with_the_same_nodes(spec):
    world = advised([SMALL] * 3, max=8)
    world.workload("web", 10)
    assert figures_of(world).add == 5
    world.pool("newer")
    world.pools["newer"].spec = {"nodeSelector": SMALL["labels"], **spec}
    assert (figures_of(world).add, world.report("newer").figures.add) == (5, 0)
    assert "an older pool has all of its nodes" in world.report("newer").note
    del world.pools["pool"]
    world.run(MINUTE)
    assert world.report("newer").figures.add == 10


def test_an_empty_spec_follows_the_nodes_of_its_name():
    world = advised([])
    world.workload("web", 2)
    assert figures_of(world).add == 0
    assert "no node matches" in world.report().note
    world.machine(**SMALL)
    figures = figures_of(world)
    assert (figures.ready, figures.add, figures.cost) == (1, 2, pytest.approx(0.192, rel=0.02))
    assert world.report().note == "prices for m5.xlarge are estimates from the built-in rates, in USD"


@pytest.mark.parametrize("labels", [{}, {TYPE: "k3s"}])
def test_nodes_without_a_real_type_are_told_apart_by_size(labels):
    world = advised([{"labels": labels}, {"labels": labels}, LARGE | {"labels": labels}])
    world.workload("web", 4, 8)
    assert figures_of(world).add == 2


@pytest.mark.parametrize(
    ("pods", "nodes"), [({"nodeSelector": {ZONE: "c"}}, 12), ({"spreads": True}, 12), ({"spreads": True, "cpu": 1}, 3)]
)
def test_each_zone_gets_the_nodes_that_it_needs(pods, nodes):
    world = advised([SMALL] * 3, nodeSelector={"karpenter.sh/nodepool": "pool"})
    world.workload("web", 12, **pods)
    figures = figures_of(world)
    assert (figures.pending, figures.add) == (12, nodes)


def test_nodes_without_a_type_are_told_apart_by_their_gpus():
    world = advised([{}, {}, {"amounts": {GPU: "4"}}])
    world.workload("train", 2, gpus=1)
    assert figures_of(world).add == 2


def test_the_status_says_that_pods_are_too_large_for_the_types():
    world = advised([SMALL])
    world.workload("web", 2, 8)
    assert figures_of(world).add == 0
    assert "too large" in world.report().note


@pytest.mark.parametrize(
    ("requests", "note"),
    [
        ({GPU: "1", "nvidia.com/gpumem": "6000"}, "request nvidia.com/gpumem, which none of its instance types offers"),
        ({GPU: "11"}, "are too large for its instance types (see spec.machines)"),
    ],
)
def test_the_status_names_a_resource_that_no_node_offers(requests, note):
    world = advised([{}, {"amounts": {GPU: "10"}}])
    world.workload("train", 1, initContainers=[{"name": "load", "image": "app", "resources": {"requests": requests}}])
    assert figures_of(world).add == 0
    assert [said for said in world.report().note.split("; ") if "Pending" in said] == [f"some Pending pods {note}"]


def test_the_zones_share_the_maximum_and_the_event_names_it():
    world = advised([SMALL] * 3, max=8)
    for zone in ZONES:
        world.workload(zone, 3, nodeSelector={ZONE: zone})
    assert figures_of(world).add == 5
    assert [event.message for event in world.events] == [
        "would add 5 nodes for 9 pending pods; its maximum of 8 nodes (spec.max, spec.limits) leaves 4 pending pods"
    ]


@pytest.mark.parametrize("price", [0.192, 30])
def test_an_unlisted_type_is_not_bought_and_is_priced_in_the_currency_of_the_spec(price):
    world = advised([LARGE, SMALL], machines=[LISTED | {"price": str(price)}])
    world.workload("web", 4)
    figures = figures_of(world)
    assert (figures.add, figures.savings, figures.cost) == pytest.approx((4, -4 * price, 5 * price))


def test_a_spot_node_of_a_managed_group_has_the_spot_price():
    world = advised([SPOT, SMALL], machines=[LISTED | {"spotPrice": "0.05"}])
    assert figures_of(world).cost == pytest.approx(0.242)


@pytest.mark.parametrize("spec", [{"machines": []}, {"nodeSelector": {"karpenter.sh/nodepool": "pool"}}])
@pytest.mark.parametrize("mode", ["Scale", "Kwok"])
def test_what_only_mode_recommend_accepts_starts_no_other_pool(mode, spec):
    world = UntidyWorld()
    world.machine(**SMALL)
    world.pool(mode=mode, min=3, **spec)
    world.run(MINUTE)
    assert (world.report().stopped.reason, world.writes) == ("Invalid", [])


def test_an_attached_gpu_is_billed_on_the_nodes_that_have_it():
    plain = {"labels": {TYPE: "n1-standard-4"}, "amounts": {"memory": "15Gi"}}
    with_gpu = plain | {"amounts": {"memory": "15Gi", GPU: "1"}}
    world = advised([with_gpu, with_gpu, plain])
    world.workload("train", 1, gpus=1)
    figures = figures_of(world)
    assert (figures.cost, figures.savings) == pytest.approx((3 * 0.19 + 2 * 0.35, -0.54), rel=0.05)


def test_a_larger_node_of_another_pool_with_the_same_type_label_does_not_set_the_price():
    world = advised([{"labels": {TYPE: "k3s"}}])
    world.node("other", {TYPE: "k3s", "karpenter.sh/nodepool": "other"}, LARGE["amounts"])
    assert figures_of(world).cost == pytest.approx(0.192, rel=0.02)


def test_pending_pods_are_counted_while_most_nodes_are_not_ready():
    world = advised([SMALL] * 5)
    for node in list(world.nodes.values())[1:]:
        node["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    world.now += HOUR * SECOND
    world.workload("web", 2)
    assert (figures_of(world).pending, world.report().trouble.reason) == (2, "ClusterUnhealthy")


@pytest.mark.parametrize("label", [{"tier": "a"}, {"site": "b"}, {"topology.k8s.aws/zone-id": "id-b"}])
def test_the_nodes_of_a_zone_show_which_labels_follow_the_zone(label):
    labels = [{"tier": "a", "site": zone, "topology.k8s.aws/zone-id": f"id-{zone}"} for zone in ZONES]
    world = advised([{"labels": of_node} for of_node in labels])
    world.workload("web", 2, nodeSelector={ZONE: "b", **label})
    assert figures_of(world).add == 2


@pytest.mark.parametrize(("is_picky", "price"), [(True, 0.192), (False, 0.05)])
def test_a_pod_that_selects_a_cloud_s_label_for_on_demand_gets_no_spot_price(is_picky, price):
    on_demand = {"eks.amazonaws.com/capacityType": "ON_DEMAND"}
    machines = [LISTED | {"spotPrice": "0.05"}]
    world = advised([{"labels": on_demand}], machines=machines, capacityTypes=["spot", "on-demand"])
    world.workload("web", 1, nodeSelector=on_demand if is_picky else {})
    assert figures_of(world).savings == pytest.approx(-price)


def test_a_taint_of_the_spot_nodes_is_not_expected_on_an_on_demand_node():
    tainted = SPOT | {"taints": [{"key": "spot", "effect": "NoSchedule"}]}
    world = advised([tainted, tainted, SMALL])
    world.workload("web", 1)
    assert figures_of(world).savings == pytest.approx(-0.192, rel=0.02)


@pytest.mark.parametrize(
    ("spec", "pod", "reason"),
    [
        ({}, {"nodeSelector": {"kubernetes.io/hostname": "first-2"}}, "its pods do not all fit on the nodes that stay"),
        ({}, {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}, "may not be evicted (DoNotDisrupt)"),
        ({}, {"volumes": [{"name": "cache", "emptyDir": {}}]}, "may not be evicted (LocalStorageRequested)"),
        ({"min": 2}, {}, "the pool would fall below spec.min"),
        ({"disruption": {"consolidationPolicy": "WhenEmpty"}}, {}, "spec.disruption does not allow its removal"),
    ],
)
def test_it_says_why_an_underused_node_stays(spec, pod, reason):
    world = advised([SMALL | {"used": 3}, SMALL | {"used": 0}, SMALL | {"used": 0}], **spec)
    world.workload("web", 1, 1, **pod)
    world.place("web", "first-2")
    world.run(MINUTE)
    assert "not yet been unneeded" in world.report().figures.kept["first-1"]
    # A blocked node is checked only every five minutes, and its reason must last in between.
    for seconds in (11 * MINUTE, MINUTE):
        world.run(seconds)
        status = pool_status(observed({}), world.report(), world.now)
        advice = NodePoolStatus.model_validate(status).recommendation
        underused, well_used = advice.kept
        assert (advice.nodes, underused.node, well_used.node) == (("first-1",), "first-2", "first-0")
        assert underused.reason.endswith(reason)
        assert "scaleDownUtilizationThreshold" in well_used.reason
