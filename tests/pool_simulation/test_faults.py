"""Whatever happens to the operator, a pool orders each node once and leaves no node cordoned."""

from __future__ import annotations

import os
import random
from itertools import count

import pytest

from pool_simulation.fleet import Fleet, lose
from pool_simulation.world import DELETE_MACHINE, World

MODES = ["Kwok", "Scale"]
FAULTS = ["kill-before", "kill-after", "drop-request", "drop-answer"]
SEEDS = int(os.environ.get("STOWPLAN_POOL_SEEDS", "10"))


def grow_and_shrink(world, mode, calm=lambda: None):
    """Twelve pods need three nodes. One pod on each then fits on one, which takes two drains."""
    world.add_node("foreign", unschedulable=True)
    world.pool(mode=mode, max=10, disruption={"budgets": [{"nodes": "2"}]})
    world.demand = 12
    assert world.run(900, lambda: all("nodeName" in pod["spec"] for pod in world.pods.values()))
    world.run(15)
    assert len(world.launched) == 3, "ordered twice"
    world.keep_pods(1)
    world.run(200, lambda: len(world.nodes) == 2)
    calm()
    assert world.run(900, lambda: len(world.nodes) == 2)
    world.run(30)
    assert len(world.launched) == 3
    assert len(world.nodes) == 2
    assert all("nodeName" in pod["spec"] for pod in world.pods.values())
    assert_tidy(world)


def assert_tidy(world):
    assert world.cordoned() == ["foreign"]
    for node in world.nodes.values():
        assert not node["spec"].get("taints")
        assert not any(key.startswith("stowplan.io/") for key in node["metadata"].get("annotations", {}))
    assert not any(DELETE_MACHINE in world.marks(name) for name in world.machines)
    assert world.scale["spec"]["replicas"] == len(world.machines)


def at_write(number, fault):
    writes = count()
    return lambda is_write: fault if is_write and next(writes) == number else ""


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("mode", MODES)
def test_one_fault_at_each_write_in_turn(mode, fault):
    clean = World()
    grow_and_shrink(clean, mode)
    assert len(clean.writes) >= 9
    for number in range(len(clean.writes)):
        world = World()
        world.fault = at_write(number, fault)
        grow_and_shrink(world, mode)


@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("mode", MODES)
def test_random_faults_with_lagging_watches(mode, seed):
    world = World(seed, lag=0.3)
    world.fault = lambda is_write: world.rng.choice(FAULTS) if world.rng.random() < (0.3 if is_write else 0.03) else ""

    def calm():
        world.fault, world.lag = lambda is_write: "", 0.0

    grow_and_shrink(world, mode, calm)


def lose_all_nodes(sizes, fault):
    """Let all nodes of the targets vanish under `fault`, and check that their Machines outlast two timeouts."""
    world = Fleet(sizes, has_control_plane=True, timeout="2m")
    old = world.live_machines()
    world.fault = fault
    lose(world, *old)
    world.run(360)
    world.fault = lambda is_write: ""
    world.run(300)
    assert old <= world.live_machines()
    assert (len(world.live_machines()), world.pending()) == (2 * len(old), {})


def at_request(number, fault, requests):
    return lambda is_write: fault if next(requests) == number else ""


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_one_fault_at_each_request_after_all_nodes_vanish_costs_no_machine(fault):
    requests = count()
    lose_all_nodes({"a": 2}, at_request(-1, fault, requests))
    total = next(requests)
    assert total > 50
    for number in range(total):
        lose_all_nodes({"a": 2}, at_request(number, fault, count()))


@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_faults_after_all_nodes_of_three_targets_vanish_cost_no_machine(seed):
    draw = random.Random(seed)
    lose_all_nodes(
        {"a": 1, "b": 1, "c": 1},
        lambda is_write: draw.choice(FAULTS) if draw.random() < (0.3 if is_write else 0.01) else "",
    )


@pytest.mark.parametrize("ending", ["deleted", "paused", "recommend", "invalid"])
@pytest.mark.parametrize("killed", [False, True])
@pytest.mark.parametrize("mode", MODES)
def test_a_pool_that_stops_during_a_drain_undoes_it(mode, killed, ending):
    world = World()
    world.add_node("foreign", unschedulable=True)
    world.pool(mode=mode)
    world.demand = 8
    world.run(60)
    world.keep_pods(1)
    assert world.run(60, lambda: len(world.cordoned()) == 2)
    if killed:
        world.restart()
    match ending:
        case "deleted":
            world.pools.clear()
        case "paused":
            world.paused = "true"
        case "recommend":
            world.pool(mode="Recommend")
        case "invalid":
            world.pool(max=0)
    world.run(60)
    assert len(world.nodes) == 3
    assert_tidy(world)
