"""A pool that acts buys what helps, and stops buying what does not."""

import os
from dataclasses import replace
from itertools import cycle

import pytest

from pool_simulation.untidy import GPU, HOUR, MAINTENANCE, MINUTE, ZONE, ZONES, UntidyWorld
from pool_simulation.world import AMOUNTS, SECOND
from stowplan_operator.handlers.node_pools.status import pool_status
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.transitions import happenings

SSD = {"disk": "ssd"}
CILIUM = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


def scaled(machines, zones=("a",), **node):
    world = UntidyWorld(zones=zones)
    world.pool(mode="Scale", disruption={"budgets": [{"nodes": "100%"}]})
    for _ in range(machines):
        world.machine(**node)
    return world


def skip(world, seconds):
    world.now += seconds * SECOND
    world.run(10 * MINUTE)


def stopped(**spec):
    """Return a pool whose nodes were all labelled by hand, after it has given up on two pods that need the label."""
    world = scaled(9, labels=SSD)
    world.pool(**spec)
    world.workload("db", 2, nodeSelector=SSD)
    world.run(25 * MINUTE)
    assert world.scale_ups() == [2, 2, 2]
    return world


@pytest.mark.parametrize(
    ("odd", "pods", "scale_ups"),
    [
        ({"taints": MAINTENANCE}, {}, [2]),
        ({"labels": SSD}, {"nodeSelector": SSD}, []),
        ({"amounts": {"cpu": "16"}, "used": 16}, {"cpu": 9}, []),
        ({"amounts": {GPU: "1"}}, {"gpus": 1}, []),
    ],
)
def test_the_first_node_is_not_the_model(odd, pods, scale_ups):
    world = scaled(1, **odd)
    world.machine()
    world.machine()
    world.workload("web", 2, **pods)
    world.run(3 * MINUTE)
    assert world.scale_ups() == scale_ups


def test_a_stopped_pool_names_the_pod_and_still_shrinks_and_grows_for_others():
    world = stopped()
    trouble = world.report().trouble
    assert (trouble.reason, len(world.nodes)) == ("UselessScaleUps", 9)
    assert "shop/db-" in trouble.message
    assert "NodeAffinity: node(s) didn't match" in trouble.message
    before, after = (
        pool_status(observed({}), report, 0) for report in (replace(world.report(), trouble=None), world.report())
    )
    assert [(event.type, event.reason) for event in happenings("NodePool", "pool", "", before, after)] == [
        ("Warning", "UselessScaleUps")
    ]
    world.boot = 120
    world.workload("web", 1)
    world.workload("next-release-of-db", 1, nodeSelector=SSD)
    world.run(5 * MINUTE)
    assert (world.scale_ups()[3:], world.pending()["web"]) == ([1], 0)


def test_a_stopped_pool_tries_one_node_every_three_hours_and_so_finds_a_repaired_target():
    world = stopped()
    skip(world, 2 * HOUR)
    assert world.scale_ups()[3:] == []
    skip(world, HOUR)
    assert world.scale_ups()[3:] == [1]
    world.template = {"labels": SSD}
    skip(world, 3 * HOUR)
    assert (world.scale_ups()[3:], world.pending(), world.report().trouble) == ([1, 1, 1], {}, None)


def test_a_stopped_pool_tries_nothing_beside_a_useless_node_until_its_spec_changes():
    world = stopped(disruption={"consolidateAfter": "Never"})
    skip(world, 4 * HOUR)
    assert len(world.scale_ups()) == 3
    world.template = {"labels": SSD}
    world.pool(max=50)
    world.run(3 * MINUTE)
    assert (world.pending(), world.report().trouble) == ({}, None)


def test_an_empty_pool_whose_target_differs_from_the_spec_stops_after_three_scale_ups():
    world = scaled(0)
    world.pool(labels=SSD)
    world.workload("db", 2, nodeSelector=SSD)
    world.run(2 * HOUR)
    assert (world.scale_ups(), world.nodes) == ([2, 2, 2], {})
    assert world.report().trouble.reason == "UselessScaleUps"
    world.template = {"labels": SSD}
    skip(world, 3 * HOUR)
    assert not world.pending()


@pytest.mark.parametrize(("machines", "minutes"), [(0, 4), (3, 4), (0, 8), (3, 8)])
def test_a_gpu_and_a_label_may_appear_minutes_late(machines, minutes):
    world = scaled(machines, labels=SSD, amounts={GPU: "1"})
    world.pool(labels=SSD, machines=[{"name": "m", "capacity": AMOUNTS | {GPU: "1"}}])
    if minutes > 5:
        world.pool(autoscaling={})

    def start_plugins():
        for node in world.nodes.values():
            if world.now == node["born"] + minutes * MINUTE * SECOND:
                world.touch(node)["metadata"]["labels"] |= SSD
                node["status"]["allocatable"][GPU] = "1"

    world.workload("train", 0, gpus=1, nodeSelector=SSD)
    for _ in range(4):
        world.replicas["train"] += 1
        world.run(10 * MINUTE, start_plugins)
        assert (world.pending(), world.report().trouble) == ({}, None)
    world.run(12 * MINUTE)
    assert len(world.nodes) == machines + 4


def test_a_new_gpu_pod_delays_no_scale_up_for_other_pods():
    world = scaled(1)
    world.step = 1
    world.workload("train", 1, gpus=1)
    world.workload("web", 1)
    assert world.run(10, world.scale_ups)


def test_a_pod_that_loses_its_node_to_more_important_ones_gets_another():
    world = scaled(1)
    world.workload("web", 1)
    world.workload("urgent", 0, priority=100)
    register = world._register

    def register_and_take(name):
        register(name)
        world.replicas["urgent"] = min(4, world.replicas["urgent"] + 1)

    world._register = register_and_take
    world.run(8 * MINUTE)
    assert (world.scale_ups(), world.pending()) == ([1] * 5, {})


def test_pods_that_give_up_before_their_nodes_are_judged_count_too():
    world = scaled(9, labels=SSD)
    for number in range(5):
        world.workload(f"build-{number}", 1, nodeSelector=SSD)
        world.run(2 * MINUTE)
        world.replicas[f"build-{number}"] = 0
        world.pods.popitem()
        world.run(5 * MINUTE)
    assert world.scale_ups() == [1, 1, 1]


@pytest.mark.parametrize(("unlabelled", "scale_ups"), [(1, [2]), (2, [])])
def test_the_spec_decides_a_tie_of_labels_and_the_status_says_when_it_is_outvoted(unlabelled, scale_ups):
    world = scaled(unlabelled)
    world.machine(labels=SSD)
    world.template = {"labels": SSD}
    world.pool(labels=SSD)
    world.workload("db", 2, nodeSelector=SSD)
    world.run(3 * MINUTE)
    assert (world.scale_ups(), "differ from the spec" in world.report().note) == (scale_ups, not scale_ups)


def test_a_taint_for_maintenance_is_not_remembered_after_its_node():
    world = scaled(1, used=0)
    world.run(10)
    world.touch(world.nodes["first-0"])["spec"]["taints"] = list(MAINTENANCE)
    assert world.run(3 * MINUTE, lambda: not world.nodes)
    world.workload("web", 1)
    assert world.run(2 * MINUTE, world.scale_ups)


def test_stock_outs_are_not_useless_scale_ups():
    world = scaled(1)
    world.pool(autoscaling={"maxNodeProvisionTime": "1m"})
    world.boot = 10**6
    world.workload("web", 1)
    assert world.run(HOUR, lambda: len(world.scale_ups()) == 4)
    world.boot = 20
    assert world.run(2 * MINUTE, lambda: not world.pending())


@pytest.mark.parametrize("machines", [3, 4, 5])
def test_a_target_over_three_zones_grows_until_spreading_pods_run(machines):
    world = scaled(machines, ZONES)
    world.workload("web", 6, spreads=True)
    world.run(15 * MINUTE)
    assert (world.pending(), sum(world.scale_ups())) == ({}, 6)


@pytest.mark.parametrize(("selector", "is_advised"), [({ZONE: "b"}, True), ({ZONE: "f"}, False), ({}, False)])
def test_pods_that_wait_for_one_zone_of_a_target_get_advice(selector, is_advised):
    world = scaled(3, ZONES)
    world.workload("web", 2, nodeSelector=selector)
    assert world.run(MINUTE, lambda: "use a pool for each zone" in world.report().note) == is_advised


def test_a_larger_node_counts_fully_against_the_limits():
    world = scaled(2)
    world.machine(amounts={"cpu": "16"}, used=16)
    world.pool(limits={"cpu": "32"})
    world.workload("web", 5)
    world.run(3 * MINUTE)
    assert world.scale_ups() == [2]


@pytest.mark.parametrize(
    ("spec", "pods", "zones"),
    [({}, {"nodeSelector": {ZONE: "b"}}, "bbbb"), ({}, {}, "aabc"), ({"max": 2}, {}, "ab"), ({"min": 6}, {}, "aabbcc")],
)
def test_fake_nodes_go_to_the_zones_that_help_within_the_bounds_of_the_pool(spec, pods, zones):
    world = UntidyWorld()
    world.pool(mode="Kwok", zones=ZONES, **spec)
    world.workload("web", 4, **pods)
    world.run(5 * MINUTE)
    assert "".join(sorted(node["metadata"]["labels"][ZONE] for node in world.nodes.values())) == zones
    assert len(world.launched) == len(zones)


@pytest.mark.parametrize("seed", range(int(os.environ.get("STOWPLAN_POOL_SEEDS", "5"))))
def test_a_drawn_pool_neither_runs_away_nor_strands_a_pod(seed):
    world = UntidyWorld(seed, ZONES[: 1 + seed % 3])
    draw = world.rng
    world.pool(mode="Scale", labels=SSD, machines=[{"name": "m", "capacity": AMOUNTS | {"cpu": draw.choice("48")}}])
    world.profile("ssd", requires=SSD)
    world.profile("spread", spreads=True)
    world.profile("plain")
    world.pause("paused")
    for number in range(draw.randint(3, 9)):
        odd = draw.choice([{"taints": MAINTENANCE}, {"amounts": {"cpu": "6"}}]) if number == 0 else {}
        has_label = draw.random() < 0.8
        name = world.machine(used=0, labels=SSD if has_label else {}, **odd)
        scheduler = draw.choice(["ssd" if has_label else "plain", "spread", "plain", "paused"])
        world.workload(scheduler, world.replicas.get(scheduler, 0) + 1, 1, schedulerName=scheduler)
        world.place(scheduler, name)
    hopeless = draw.choice([{"nodeSelector": SSD}, {"schedulerName": "ssd"}, {"cpu": 7}])
    world.workload("hopeless", draw.randint(2, 3), **{"cpu": 4, **hopeless})
    world.run(2 * HOUR)
    assert len(world.scale_ups()) <= 3
    world.workload("web", 12)
    world.run(10 * MINUTE)
    assert world.pending().keys() <= {"hopeless"}


@pytest.mark.parametrize(("machines", "scale_ups"), [(3, [2]), (0, [])])
def test_a_daemon_set_that_runs_on_no_peer_takes_no_room_on_a_new_node(machines, scale_ups):
    world = scaled(machines)
    agent = {"name": "agent", "resources": {"requests": {"cpu": "2"}}}
    world.put("DaemonSet", "agent", spec={"template": {"spec": {"containers": [agent]}}})
    world.workload("web", 2)
    world.run(2 * MINUTE)
    assert world.scale_ups() == scale_ups


@pytest.mark.parametrize(("selector", "scale_ups"), [({}, 4), (SSD, 3)])
def test_a_volume_that_went_with_its_pod_does_not_make_a_scale_up_useless(selector, scale_ups):
    world = scaled(5, labels=SSD)
    world.boot = 2 * MINUTE
    disks = world.put("StorageClass", "disks", provisioner="disks", volumeBindingMode="WaitForFirstConsumer")
    disks["metadata"]["namespace"] = ""
    volume = {"name": "work", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}}
    world.workload("build", 0, volumes=[volume], nodeSelector=selector)
    for _ in range(4):
        pod = world._new_pod("build")["metadata"]
        claim = world.put("PersistentVolumeClaim", f"{pod['name']}-work", spec={"storageClassName": "disks"})
        claim["metadata"]["ownerReferences"] = [{"kind": "Pod", "uid": pod["uid"], "controller": True}]
        world.run(MINUTE)
        del world.pods[pod["name"]]
        world.others["PersistentVolumeClaim"].clear()
        world.run(9 * MINUTE)
    assert len(world.scale_ups()) == scale_ups


@pytest.mark.parametrize(("next_zones", "pending"), [("bca", {}), ("bc", {"db": 1})])
def test_a_pod_whose_node_came_in_another_zone_gets_its_three_scale_ups(next_zones, pending):
    world = scaled(3, ZONES)
    world.zones = cycle(next_zones)
    world.workload("db", 1, nodeSelector={ZONE: "a"})
    world.run(30 * MINUTE)
    assert (world.scale_ups(), world.pending()) == ([1, 1, 1], pending)


def test_a_stopped_pool_tries_one_node_for_all_of_its_pods():
    world = scaled(9, labels=SSD)
    world.workload("db", 1, 3, nodeSelector=SSD)
    world.workload("cache", 1, 4, nodeSelector=SSD)
    world.run(25 * MINUTE)
    skip(world, 3 * HOUR)
    assert world.scale_ups() == [2, 2, 2, 1]


@pytest.mark.parametrize(
    ("written", "launched", "pending", "scale_ups"),
    [(SSD, SSD, 0, [2]), (SSD, {}, 2, [2, 2, 2]), ({}, {}, 2, [])],
)
def test_the_newest_nodes_show_that_a_target_now_has_a_label_of_the_spec(written, launched, pending, scale_ups):
    world = scaled(4)
    world.pool(labels=written)
    world.workload("db", 2, nodeSelector=SSD)
    assert not world.run(MINUTE, world.scale_ups)
    world.template = {"labels": launched}
    world.machine(labels=SSD)
    world.run(MINUTE)
    world.machine(labels=SSD)
    world.run(15 * MINUTE)
    assert (world.pending()["db"], world.scale_ups()) == (pending, scale_ups)


@pytest.mark.parametrize("key", ["s3.csi.aws.com/agent-not-ready", "karpenter.sh/unregistered"])
def test_a_startup_taint_of_most_peers_does_not_stall_a_pool(key):
    world = scaled(2, taints=[{"key": key, "effect": "NoSchedule"}])
    world.now += HOUR * SECOND
    world.workload("web", 1)
    assert world.run(2 * MINUTE, world.scale_ups)


def test_a_young_node_with_a_known_startup_taint_is_room_that_is_coming():
    world = scaled(1, used=0, taints=[CILIUM])
    world.workload("web", 1)
    assert not world.run(14 * MINUTE, world.scale_ups)
    assert world.run(8 * MINUTE, lambda: not world.pending())


def test_a_workload_grows_further_while_a_new_node_has_its_startup_taint():
    world = scaled(1)
    world.template = {"taints": [CILIUM]}
    world.workload("web", 1)
    world.run(2 * MINUTE)
    world.replicas["web"] = 3
    world.run(MINUTE)
    assert world.scale_ups() == [1, 2]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("taints", "spec"),
    [
        ([CILIUM], {}),
        ([CILIUM], {"disruption": {"consolidateAfter": "Never"}}),
        ([CILIUM], {"autoscaling": {"maxNodeProvisionTime": "2m", "scaleDownUnneededTime": "1s"}}),
        ([CILIUM, {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}], {}),
        (MAINTENANCE, {"startupTaints": MAINTENANCE}),
    ],
)
def test_nodes_that_keep_a_startup_taint_were_useless(taints, spec):
    world = scaled(0)
    world.pool(**spec)
    world.template = {"taints": taints}
    world.workload("web", 1)
    world.run(2 * HOUR)
    assert (world.scale_ups(), world.report().trouble.reason) == ([1, 1, 1], "UselessScaleUps")


def test_nodes_that_are_being_removed_are_no_peers():
    world = scaled(2, taints=[{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}])
    world.machine()
    world.workload("web", 1)
    assert world.run(2 * MINUTE, world.scale_ups)


def test_removed_nodes_are_no_peers():
    world = scaled(2, used=0, taints=MAINTENANCE)
    assert world.run(3 * MINUTE, lambda: not world.nodes)
    world.workload("web", 1)
    assert world.run(2 * MINUTE, world.scale_ups)


def test_fake_nodes_follow_a_new_spec_and_the_event_names_the_maximum():
    world = UntidyWorld()
    world.pool(mode="Kwok", min=2, max=3)
    world.run(2 * MINUTE)
    world.pool(labels=SSD)
    world.workload("db", 1, nodeSelector=SSD)
    assert world.run(2 * MINUTE, lambda: not world.pending())
    assert ["maximum" in event.message for event in world.events] == [False, True]


def test_a_stock_out_does_not_take_the_nodes_of_later_scale_ups_for_its_own():
    world = scaled(9, labels=SSD)
    world.pool(autoscaling={"maxNodeProvisionTime": "1m"})
    world.boot = 10**6
    world.workload("web", 0)
    world._new_pod("web")
    world.run(4 * MINUTE)
    world.pods.popitem()
    world.boot = 20
    world.workload("db", 1, 4, nodeSelector=SSD)
    world.run(35 * MINUTE)
    assert world.scale_ups()[1:] == [1, 1, 1]


def test_a_node_from_a_repaired_target_ends_the_stop_at_once():
    world = stopped()
    world.template = {"labels": SSD}
    world.workload("web", 1, priority=100)
    assert world.run(5 * MINUTE, lambda: not world.pending())


def test_a_pod_that_found_room_elsewhere_does_not_count_against_its_own_anti_affinity():
    world = scaled(1)
    world.boot = 2 * MINUTE
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "web"}}}
    world.workload("web", 1, affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}})
    assert world.run(MINUTE, world.scale_ups)
    world.node("outside")
    world.run(9 * MINUTE)
    world.replicas["web"] = 2
    world.run(MINUTE)
    assert "would not take" not in world.report().note


@pytest.mark.parametrize(
    ("usual", "odd_nodes", "disk", "scale_ups"),
    [({}, 1, "ssd", []), ({"disk": "hdd"}, 1, "hdd", [2]), ({"disk": "hdd"}, 2, "hdd", [2])],
)
def test_an_odd_newest_node_with_a_label_of_the_spec_is_not_the_model(usual, odd_nodes, disk, scale_ups):
    world = scaled(4, labels=usual)
    world.pool(labels=SSD)
    world.template = {"labels": usual}
    world.run(MINUTE)
    for _ in range(odd_nodes):
        world.machine(labels=SSD)
    world.workload("db", 2, nodeSelector={"disk": disk})
    world.run(2 * MINUTE)
    assert world.scale_ups() == scale_ups


@pytest.mark.parametrize(("next_zone", "scale_ups"), [("a", 4), ("b", 3)])
def test_a_volume_that_outlives_its_pods_still_makes_a_scale_up_useless(next_zone, scale_ups):
    world = scaled(5)
    world.zones, world.boot = cycle(next_zone), 2 * MINUTE
    terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}]
    disk = world.put("PersistentVolume", "disk", spec={"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}})
    disk["metadata"]["namespace"] = ""
    claim = world.put("PersistentVolumeClaim", "data", spec={"volumeName": "disk"})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    world.workload("backup", 0, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    for _ in range(4):
        name = world._new_pod("backup")["metadata"]["name"]
        world.run(MINUTE)
        del world.pods[name]
        world.run(9 * MINUTE)
    assert len(world.scale_ups()) == scale_ups


@pytest.mark.parametrize(("launched", "scale_ups"), [({"rack": "1"}, 4), ({}, 3)])
def test_a_missing_topology_label_makes_a_scale_up_useless_for_a_pod_that_has_ended(launched, scale_ups):
    world = scaled(5, labels={"rack": "1"})
    world.template, world.boot = {"labels": launched}, 2 * MINUTE
    spread = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
    world.workload("build", 0, topologySpreadConstraints=[spread])
    for _ in range(4):
        name = world._new_pod("build")["metadata"]["name"]
        world.run(MINUTE)
        del world.pods[name]
        world.run(9 * MINUTE)
    assert len(world.scale_ups()) == scale_ups
