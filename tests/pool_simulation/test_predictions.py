"""A simulation of a cluster's dump ends with the nodes that the operator ends with."""

import pytest

from autoscaling.cosim.engine.scenes import play
from pool_simulation.untidy import MAINTENANCE, MINUTE, TYPE, ZONE, ZONES, UntidyWorld
from pool_simulation.world import AMOUNTS, DO_NOT_DISRUPT
from stowplan_autoscaling.cosim.loading.schedulers.running import with_snapshot_data
from stowplan_autoscaling.inputs import InputError

SSD = {"disk": "ssd"}
PLAIN = {"labels": {TYPE: "m"}}
LABELLED = {"labels": {TYPE: "m", **SSD}}
TAINTED = PLAIN | {"taints": MAINTENANCE}
LARGE = {"labels": {TYPE: "large"}, "amounts": {"cpu": "16"}, "used": 16}
KWOK = {"mode": "Kwok", "zones": ZONES}
TOLERANT = {"tolerations": [{"key": "kwok.x-k8s.io/node", "operator": "Exists"}]}


def simulation_of(world):
    def dumped(version, kind, found):
        value = {key: found[key] for key in ("metadata", "spec", "status") if key in found}
        return {"apiVersion": version, "kind": kind, **value}

    for name in world.machines:
        world.nodes[name]["metadata"]["annotations"] = {"cluster.x-k8s.io/owner-name": "md-x7k2p"}
    owners = [world.others["ReplicaSet"][name] for name in world.replicas]
    for owner, replicas in zip(owners, world.replicas.values(), strict=True):
        owner["spec"]["replicas"] = replicas
    objects = [
        *(dumped("v1", "Node", node) for node in world.nodes.values()),
        *(dumped("apps/v1", "ReplicaSet", owner) for owner in owners),
        *(dumped("v1", "Pod", pod | {"status": {"phase": "Running"}}) for pod in world.pods.values()),
        dumped("stowplan.io/v1alpha1", "NodePool", {"metadata": {"name": "pool"}, "spec": world.pools["pool"].spec}),
    ]
    objects = with_snapshot_data(objects, {"pausedSchedulers": ["paused"]})
    profiles = [{"schedulerName": "default-scheduler"}, *world.profile_specs]
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": profiles,
    }
    spec = {"duration": "15m", "cluster": {"objects": objects}, "schedulerProfiles": {"configuration": configuration}}
    return {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "dump"}, "spec": spec}


def predicted_and_real(tmp_path, world):
    (pool,) = (pool for pool in play(tmp_path, simulation_of(world)).report.pools if pool.pool == "pool")
    world.run(6 * MINUTE)
    return pool.nodes.final, world.report().figures.ready


@pytest.mark.parametrize(
    ("machines", "spec", "pods", "nodes"),
    [
        ([TAINTED, PLAIN, PLAIN], {}, {}, 7),
        ([PLAIN, TAINTED, TAINTED], {}, {}, 3),
        ([LABELLED, PLAIN, PLAIN], {"labels": SSD}, {"nodeSelector": SSD}, 3),
        ([PLAIN, LABELLED, LABELLED], {}, {"schedulerName": "ssd"}, 7),
        ([PLAIN], {}, {"schedulerName": "ssd"}, 1),
        ([PLAIN, LARGE, LARGE], {}, {"cpu": 8}, 5),
        ([LARGE, PLAIN, PLAIN], {"limits": {"cpu": "32"}}, {}, 5),
        ([LARGE | {"labels": {}}] * 2, {}, {"cpu": 8}, 4),
        (
            [{"labels": {TYPE: "small"}, "amounts": {"cpu": "2"}, "used": 2}] * 2,
            {"limits": {"cpu": "10"}},
            {"cpu": 2},
            5,
        ),
        ([PLAIN] * 3, {}, {"spreads": True}, 7),
        ([], KWOK, TOLERANT | {"nodeSelector": {ZONE: "b"}}, 4),
        ([], KWOK | {"max": 2}, TOLERANT, 2),
        ([], KWOK | {"min": 5}, TOLERANT | {"nodeSelector": {ZONE: "c"}}, 5),
    ],
)
def test_both_grow_alike(tmp_path, machines, spec, pods, nodes):
    world = UntidyWorld(zones=ZONES)
    world.pool(**{"mode": "Scale", **spec})
    world.profile("ssd", requires=SSD)
    for machine in machines:
        world.machine(**machine)
        world.template = {key: value for key, value in machine.items() if key != "used"}
    world.workload("web", 4, **pods)
    assert predicted_and_real(tmp_path, world) == (nodes, nodes)


@pytest.mark.parametrize(
    ("pod", "nodes"),
    [
        ({}, 0),
        ({"schedulerName": "ssd"}, 1),
        ({"annotations": {DO_NOT_DISRUPT: "true"}}, 1),
        ({"schedulerName": "paused"}, 1),
    ],
)
def test_both_drain_alike(tmp_path, pod, nodes):
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.profile("ssd", requires=SSD)
    world.pause("paused")
    world.workload("web", 1, 1, **pod)
    world.place("web", world.machine(used=0, **LABELLED))
    del world.node("outside")["metadata"]["labels"]["karpenter.sh/nodepool"]
    assert predicted_and_real(tmp_path, world) == (nodes, nodes)


@pytest.mark.parametrize(("skips", "nodes"), [(True, 1), (False, 0)])
def test_both_follow_the_pool_s_setting_for_local_storage(tmp_path, skips, nodes):
    world = UntidyWorld()
    world.pool(mode="Scale", autoscaling={"scaleDownUnneededTime": "15s", "skipNodesWithLocalStorage": skips})
    world.workload("web", 1, 1, volumes=[{"name": "scratch", "emptyDir": {}}])
    world.place("web", world.machine(used=0, **PLAIN))
    del world.node("outside")["metadata"]["labels"]["karpenter.sh/nodepool"]
    assert predicted_and_real(tmp_path, world) == (nodes, nodes)


@pytest.mark.parametrize(
    ("labels", "room_outside", "nodes"), [(SSD, "1", 3), (SSD, "4", 2), (SSD, "16", 0), ({}, "1", 3)]
)
def test_a_group_of_the_real_cluster_autoscaler_knows_no_profile_beside_a_pool(tmp_path, labels, room_outside, nodes):
    world = UntidyWorld()
    world.pool(mode="Scale")
    world.profile("ssd", requires=SSD)
    world.machine(**PLAIN)
    del world.node("outside", amounts={"cpu": room_outside})["metadata"]["labels"]["karpenter.sh/nodepool"]
    world.workload("web", 3, schedulerName="ssd")
    simulation = simulation_of(world)
    simulation["spec"] |= {
        "duration": "5m",
        "supply": {"clusterAutoscaler": {}},
        "instanceTypes": [{"name": "other", "capacity": AMOUNTS, "price": "0.5"}],
        "nodePools": [{"name": "group", "instanceTypes": ["other"], "labels": labels, "max": 9}],
    }
    sizes = {pool.pool: pool.nodes.final for pool in play(tmp_path, simulation).report.pools}
    assert (sizes["pool"], sizes["group"]) == (1, nodes)


@pytest.mark.parametrize("field", ["labels", "nodeSelector"])
def test_both_refuse_a_label_that_a_pool_cannot_set(tmp_path, field):
    world = UntidyWorld()
    world.pool(mode="Scale", **{field: {ZONE: "a"}})
    world.machine(**PLAIN)
    world.run(MINUTE)
    assert world.report().stopped.reason == "Invalid"
    with pytest.raises(InputError, match=rf"spec\.{field}.*cannot be set here"):
        play(tmp_path, simulation_of(world))


def test_both_keep_the_minimum_that_the_zones_share(tmp_path):
    world = UntidyWorld()
    world.pool(**KWOK, min=3, disruption={"budgets": [{"nodes": "100%"}]})
    world.run(2 * MINUTE)
    world.pool(min=2)
    assert predicted_and_real(tmp_path, world) == (2, 2)
