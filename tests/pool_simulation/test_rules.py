"""What a pool honours: size limits, timeouts, budgets, do-not-disrupt, ownership, and the admin's flags."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pool_simulation.world import AMOUNTS, DELETE_MACHINE, DO_NOT_DISRUPT, SETTINGS, TARGET, World
from stowplan_operator.handlers.node_pools.engine.settings import AllowedTarget, PoolSettings
from stowplan_operator.handlers.node_pools.status import pool_status
from stowplan_operator.handlers.observed import observed
from stowplan_operator.resources.node_pool import NodePoolStatus

both_modes = pytest.mark.parametrize("mode", ["Kwok", "Scale"])


def grown(mode, nodes, **spec):
    world = World()
    world.pool(mode=mode, **spec)
    world.demand = 4 * nodes
    world.run(60)
    assert len(world.nodes) == nodes
    return world


def reasons(world):
    return [each.reason for each in world.events]


@both_modes
@pytest.mark.parametrize(
    ("spec", "nodes"),
    [({"max": 2}, 2), ({"limits": {"cpu": "15"}}, 3), ({"limits": {"nodes": "1"}}, 1), ({"min": 7}, 7)],
)
def test_size_limits(mode, spec, nodes):
    world = World()
    world.pool(mode=mode, **spec)
    world.demand = 20
    world.run(120)
    assert len(world.launched) == nodes
    assert world.report().figures.pending == max(0, 20 - 4 * nodes)
    world.pods.clear()
    world.demand = 0
    world.run(200)
    assert len(world.nodes) == spec.get("min", 0)


@both_modes
def test_a_pending_pod_gets_a_decision_within_one_scan_interval(mode):
    world = World()
    world.pool(mode=mode)
    world.run(10)
    world.demand = 1
    assert world.run(10, lambda: "ScaledUp" in reasons(world))


@both_modes
def test_nodes_that_do_not_start_are_given_up_and_the_pool_backs_off(mode):
    world = World()
    world.boot, world.demand = 10**6, 8
    world.pool(mode=mode, autoscaling={"maxNodeProvisionTime": "1m"})
    world.run(200)
    assert (len(world.launched), world.nodes, world.machines) == (2, {}, {})
    assert world.report().trouble.reason == "StartupTimeout"
    world.boot = 5
    world.run(300)
    assert (len(world.nodes), world.report().trouble) == (2, None)


@both_modes
def test_a_budget_limits_the_nodes_that_leave_at_once(mode):
    world = grown(mode, 5, disruption={"budgets": [{"nodes": "2"}]})
    world.keep_pods(0)
    seen = []
    assert world.run(200, lambda: seen.append(len(world.cordoned())) or not world.nodes)
    assert max(seen) == 2


def test_a_scheduled_budget_holds_only_in_its_window():
    """The world starts at 08:00 UTC."""
    world = grown("Kwok", 1, disruption={"budgets": [{"nodes": "0", "schedule": "0 8 * * *", "duration": "5m"}]})
    world.keep_pods(0)
    assert not world.run(230, world.cordoned)
    assert world.run(40, lambda: not world.nodes)


@pytest.mark.parametrize("disruption", [{"consolidateAfter": "Never"}, {"consolidationPolicy": "WhenEmpty"}])
def test_the_consolidation_policy_keeps_nodes_with_pods(disruption):
    world = grown("Kwok", 2, disruption=disruption)
    world.keep_pods(1)
    assert not world.run(100, world.cordoned)


@pytest.mark.parametrize("keeper", ["pod", "expendable", "node", "emptyDir", "bare"])
def test_what_must_not_be_disrupted_stays(keeper):
    world = grown("Kwok", 2)
    world.keep_pods(1)
    for each in map(world.touch, (world.nodes if keeper == "node" else world.pods).values()):
        if keeper == "emptyDir":
            each["spec"]["volumes"] = [{"name": "scratch", "emptyDir": {}}]
        elif keeper == "bare":
            del each["metadata"]["ownerReferences"]
        else:
            each["metadata"].setdefault("annotations", {})[DO_NOT_DISRUPT] = "true"
        if keeper == "expendable":
            each["spec"]["priority"] = -100
    assert not world.run(100, world.cordoned)


@both_modes
def test_refused_evictions_end_the_drain_and_uncordon(mode):
    world = grown(mode, 2)
    world.refuses_evictions = True
    world.keep_pods(1)
    assert world.run(200, lambda: "ScaleDownFailed" in reasons(world))
    assert "PodDisruptionBudget" in world.events[-1].message
    (node,) = world.cordoned()
    assert world.run(10, lambda: node not in world.cordoned())
    assert len(world.nodes) == 2


def test_an_admin_s_cordon_outlasts_an_abandoned_drain():
    world = grown("Kwok", 1)
    (node,) = world.nodes.values()
    world.touch(node)["spec"]["unschedulable"] = True
    world.keep_pods(0)
    assert world.run(60, lambda: "ScaleDownStarted" in reasons(world))
    world.paused = "yes please"
    world.run(20)
    assert (node["spec"]["unschedulable"], node["spec"].get("taints")) == (True, None)


def test_a_backlog_in_the_workers_queues_delays_drains():
    world = grown("Kwok", 1)
    world.keep_pods(0)
    assert not world.run(60, world.cordoned, queued=5)
    assert world.run(20, world.cordoned)


@both_modes
def test_labels_and_selectors_never_make_a_node_drainable(mode):
    world = World()
    world.add_node("foreign", {"stowplan.io/node-pool": "pool", "team": "a"})
    world.pool(mode=mode, nodeSelector={"team": "a"})
    world.run(100)
    assert world.writes == []


@pytest.mark.parametrize("obstacle", ["rollout", "mark"])
def test_no_scale_down_while_cluster_api_might_delete_another_machine(obstacle):
    world = grown("Scale", 2)
    for name, machine in world.machines.items():
        if obstacle == "rollout":
            machine["metadata"]["ownerReferences"] = [{"uid": f"set-{name}", "controller": True}]
        else:
            world.marks(name)[DELETE_MACHINE] = "yes"
    world.keep_pods(0)
    assert not world.run(100, world.cordoned)
    assert world.report().note.startswith("no scale-down")


def test_a_target_without_machines_only_grows():
    target = {**TARGET, "kind": "MachinePool"}
    world = World(settings=replace(SETTINGS, targets=(AllowedTarget.parse("machinepools.cluster.x-k8s.io/fleet/*"),)))
    world.pool(mode="Scale", target=target, nodeSelector={"team": "a"})
    world.demand = 8
    world.run(60)
    assert (len(world.nodes), world.report().figures.ready) == (2, 2)
    world.keep_pods(0)
    world.writes.clear()
    world.run(100)
    assert world.writes == []
    assert "cannot be told which node to remove" in world.report().note


def test_a_pending_pod_gets_one_node_from_the_pool_of_highest_priority():
    world = World()
    world.pool("advice", priority=9)
    world.pool("low", mode="Scale")
    world.pool("high", mode="Kwok", priority=5)
    world.demand = 4
    world.run(60)
    assert world.launched == ["kwok-high-0"]


@both_modes
def test_the_cost_of_a_growing_pool_has_its_starting_nodes(mode):
    world = grown(mode, 2)
    world.demand = 20
    assert world.run(60, until=lambda: world.report().figures.starting == 3)
    assert world.report().figures.cost == 5 * 0.5


def test_recommend_weighs_instance_types_and_writes_nothing():
    world = World()
    large = {"name": "large", "capacity": {**AMOUNTS, "cpu": "8"}, "price": "0.8"}
    world.pool(machines=[{"name": "m", "capacity": AMOUNTS, "price": "0.5"}, large], min=1)
    for name in ("a", "b", "c"):
        world.add_node(name, {"karpenter.sh/nodepool": "pool", "node.kubernetes.io/instance-type": "m"})
    world.run(40)
    figures = world.report().figures
    assert (len(figures.remove), figures.savings, figures.cost, figures.desired) == (2, 1.0, 1.5, 1)
    world.demand = 20
    world.run(100)
    status = pool_status(observed({}), world.report(), world.now)
    NodePoolStatus.model_validate(status)
    assert status["pendingPods"] == 8
    assert (status["recommendation"]["add"], status["recommendation"]["savingsPerHour"]) == (1, "-0.80")
    assert (reasons(world), world.writes) == (["WouldScaleDown", "WouldScaleUp"], [])


@pytest.mark.parametrize(("mode", "reason"), [("Kwok", "ModeNotAllowed"), ("Scale", "TargetNotAllowed")])
def test_by_default_no_pool_may_act(mode, reason):
    world = World(settings=PoolSettings())
    world.pool(mode=mode, min=1)
    world.run(20)
    assert (world.report().stopped.reason, world.writes) == (reason, [])


def test_fake_nodes_are_tainted_and_limited_across_pools():
    world = World(settings=replace(SETTINGS, kwok_taint=True, max_kwok_nodes=3))
    world.pool("a", mode="Kwok", min=2)
    world.pool("b", mode="Kwok", min=2)
    world.run(60)
    assert [node["spec"]["taints"][0]["key"] for node in world.nodes.values()] == ["kwok.x-k8s.io/node"] * 3
    assert "--max-kwok-nodes" in world.report("b").trouble.message


@pytest.mark.parametrize("text", ["machinedeployments/fleet/md", "*.apps/fleet/md", "a.b/*/md", "a.b/fleet/", "a.b/md"])
def test_a_target_flag_names_resource_group_and_namespace_exactly(text):
    with pytest.raises(ValueError, match=r"RESOURCE\.GROUP/NAMESPACE/NAME"):
        AllowedTarget.parse(text)


@both_modes
def test_nodes_that_do_not_start_are_given_up_even_if_the_pool_never_consolidates(mode):
    world = World()
    world.boot, world.demand = 10**6, 8
    world.pool(mode=mode, autoscaling={"maxNodeProvisionTime": "1m"}, disruption={"consolidateAfter": "Never"})
    world.run(200)
    assert (len(world.launched), world.nodes, world.machines) == (2, {}, {})


@pytest.mark.parametrize("fault", ["no nodeRef", "another provider ID"])
def test_the_startup_timeout_deletes_no_machine_whose_node_is_in_the_cluster(fault):
    world = grown("Scale", 2, autoscaling={"maxNodeProvisionTime": "1m"})
    name = next(iter(world.nodes))
    if fault == "no nodeRef":
        world.machines[name]["status"] = {}
    else:
        world.touch(world.nodes[name])["spec"]["providerID"] = "other://id"
    world.writes.clear()
    world.run(200)
    assert (world.writes, world.report().trouble.reason) == ([], "StartupTimeout")


def test_an_instance_that_cannot_be_given_up_still_counts_against_max():
    world = World()
    world.boot, world.demand = 10**6, 8
    world.pool(mode="Scale", max=2, autoscaling={"maxNodeProvisionTime": "1m"})
    answer = world._answer
    world._answer = lambda method, *rest: (500, {}) if method == "PATCH" else answer(method, *rest)
    world.run(600)
    assert len(world.launched) == 2


def draining(mode):
    world = grown(mode, 2)
    world.refuses_evictions = True
    world.keep_pods(1)
    assert world.run(100, world.cordoned)
    return world


@both_modes
@pytest.mark.parametrize("key", [DO_NOT_DISRUPT, "cluster-autoscaler.kubernetes.io/scale-down-disabled"])
def test_protecting_a_node_ends_its_drain(mode, key):
    world = draining(mode)
    (name,) = world.cordoned()
    world.touch(world.nodes[name])["metadata"]["annotations"][key] = "true"
    world.refuses_evictions = False
    world.run(20)
    assert name in world.nodes
    assert name not in world.cordoned()
    assert world.pods_on(name)


def test_a_drain_leaves_no_cordon_while_its_target_cannot_be_read():
    """As when Cluster API's conversion webhook is down."""
    world = draining("Scale")
    world._cluster_api = lambda *_: (500, {})
    world.run(20)
    assert world.cordoned(), "a short outage ends no drain"
    world.run(60)
    assert (world.cordoned(), len(world.nodes), reasons(world)[-1]) == ([], 2, "ScaleDownFailed")


@pytest.mark.parametrize("mode", ["Recommend", "Scale"])
def test_a_pool_that_may_no_longer_uncordon_names_the_node_and_the_command(mode):
    world = draining("Scale")
    (name,) = world.cordoned()
    world._node, world.denied = lambda *_: (403, {}), {"nodes"}
    world.pool(mode=mode)
    world.restart()
    world.run(20)
    conditions = {found["type"]: found for found in pool_status(observed({}), world.report(), 0)["conditions"]}
    assert conditions["Degraded"]["reason"] == "CordonNotRemoved"
    assert f"kubectl uncordon {name}; kubectl taint node {name} ToBeDeleted" in conditions["Degraded"]["message"]
    for node in world.nodes.values():
        world.touch(node)["spec"] |= {"unschedulable": False, "taints": []}
    world.run(20)
    assert world.report().trouble is None


def test_a_scan_that_fails_loses_no_change_of_the_cluster():
    world = grown("Kwok", 1)
    world.demand, world.paused = 8, 1
    with pytest.raises(AttributeError):
        world.run(20)
    world.paused = None
    world.run(60)
    assert len(world.nodes) == 2


PAUSED = [{"type": "Paused", "status": "True"}]


@pytest.mark.parametrize(
    "target",
    [
        {"metadata": {"annotations": {"cluster.x-k8s.io/paused": ""}}},
        {"metadata": {}, "status": {"conditions": PAUSED}},
        {"metadata": {}, "status": {"v1beta2": {"conditions": PAUSED}}},
    ],
)
@pytest.mark.parametrize("demand", [0, 20])
def test_a_paused_target_is_left_alone_until_it_resumes(target, demand):
    world = grown("Scale", 2)
    world.target, world.demand = target, demand
    world.pods.clear()
    world.writes.clear()
    world.run(120)
    assert (world.writes, world.report().stopped.reason) == ([], "Paused")
    assert "fleet/md is paused" in world.report().stopped.message
    world.target = {"metadata": {}}
    assert world.run(200, lambda: len(world.nodes) == demand // 4)


@pytest.mark.parametrize(
    ("denied", "nodes"), [("machinedeployments", 1), ("machinedeployments/scale", 0), ("machines", 0)]
)
def test_a_pool_starts_without_the_permission_for_its_target_but_needs_the_others(denied, nodes):
    world = World()
    world.denied, world.demand = {denied}, 4
    world.pool(mode="Scale")
    world.run(60)
    assert len(world.nodes) == nodes


def test_a_pool_that_may_not_read_its_target_runs_and_is_degraded_by_a_node_that_stays():
    """Roles from before the pause was honoured grant only the scale subresource."""
    world = grown("Scale", 1)
    world.target, world.is_cluster_api_running, world.demand = None, False, 0
    world.pods.clear()
    world.run(300)
    assert "ScaledDown" in reasons(world)
    assert world.report().trouble is None
    assert "a pause would go unnoticed" in world.report().note
    world.run(400)
    assert (world.report().trouble.reason, len(world.cordoned())) == ("NodeNotRemoved", 1)
    world.is_cluster_api_running = True
    world.run(30)
    assert (world.nodes, world.report().trouble) == ({}, None)


@both_modes
@pytest.mark.parametrize("has_taint", [False, True])
def test_a_restart_orders_no_nodes_for_pods_that_fit_on_those_it_uncordons(mode, has_taint):
    """The node lifecycle controller takes its taint off some time after the cordon has ended."""
    world = grown(mode, 3, disruption={"budgets": [{"nodes": "3"}]})
    world.keep_pods(0)
    assert world.run(100, lambda: len(world.cordoned()) == 3)
    for node in world.nodes.values() if has_taint else ():
        world.touch(node)["spec"]["taints"].append({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"})
    world.demand, world.due = 12, world.now
    world._tick()
    # The operator is down while the pods wait, and the scheduler is slow to see the nodes again.
    world.now += 60 * 10**9
    world._has_room = lambda name: False
    world.restart()
    world.run(30)
    assert (world.cordoned(), len(world.launched)) == ([], 3)


@both_modes
def test_a_node_whose_pod_fitted_nowhere_goes_soon_after_that_pod(mode):
    """A scan that fell between two deletions of a scale-down used to keep the node for five minutes."""
    world = grown(mode, 3, disruption={"budgets": [{"nodes": "3"}]})
    for pod in world.pods_on(next(iter(world.nodes)))[1:]:
        del world.pods[pod["metadata"]["name"]]
    world.demand = len(world.pods)
    world.run(10)
    world.keep_pods(0)
    world.run(90)
    assert len(world.nodes) == 0


OF_TYPE = {"node.kubernetes.io/instance-type": "m", "stowplan.io/node-pool": "pool"}


def test_a_pool_that_recommends_gets_its_capacity_from_a_node_of_its_type():
    world = World()
    world.pool(machines=[{"name": "m"}])
    world.run(20)
    assert "no node has the label node.kubernetes.io/instance-type=m" in str(world.report().stopped)
    world.add_node("first", OF_TYPE)
    world.demand = 12
    world.run(30)
    assert (world.report().stopped, world.report().figures.add) == (None, 2)
    assert world.report().figures.cost > 0


@both_modes
def test_a_stored_pool_without_a_capacity_does_not_begin_to_change_nodes(mode):
    world = World()
    world.add_node("first", OF_TYPE)
    world.pool(mode=mode, machines=[{"name": "m"}], min=3)
    world.run(30)
    assert (world.report().stopped.reason, list(world.nodes)) == ("Invalid", ["first"])
    assert "`capacity: {cpu: 4, memory: 16Gi}`" in str(world.report().stopped)
