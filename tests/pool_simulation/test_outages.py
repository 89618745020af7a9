"""While a target cannot be read, its nodes have no timeout, and other pools go on."""

from dataclasses import replace

import pytest

from pool_simulation.fleet import full, replicas
from pool_simulation.untidy import HOUR, MINUTE, UntidyWorld
from pool_simulation.world import SECOND, TARGET
from stowplan_operator.handlers.node_pools.engine.report import API_ERROR, PoolError
from stowplan_operator.handlers.node_pools.engine.settings import AllowedTarget


def away(world, seconds, status=503):
    answer = world._cluster_api
    world._cluster_api = lambda *request: (status, {})
    world.run(seconds)
    world._cluster_api = answer


def forbidden(world, seconds):
    away(world, seconds, 403)


def away_after_an_edit(world, seconds):
    world.pool(max=9)
    away(world, seconds)


def unwatched(world, seconds):
    """The cluster manages itself, and its API server is away, so there is no scan."""
    world.controller.stand_still([*world.pools.values()], PoolError(API_ERROR, "cannot watch kind Node"))
    world.now += seconds * SECOND


def ordered(boot):
    """Return a pool that has just read its own order."""
    world = full(1)
    world.replicas["web"], world.boot = 2, boot
    assert world.run(MINUTE, world.scale_ups)
    world.run(20)
    return world


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("outage", [10 * MINUTE, 17 * MINUTE, HOUR])
def test_a_node_that_joins_during_an_outage_causes_no_back_off(outage, restarts):
    world = ordered(boot=2 * MINUTE)
    away(world, outage)
    if restarts:
        world.restart()
    world.replicas["web"] = 3
    assert world.run(MINUTE, lambda: replicas(world) == 3)
    assert world.report().trouble is None


@pytest.mark.parametrize("outage", [10 * MINUTE, HOUR])
@pytest.mark.parametrize("fault", [away, forbidden, away_after_an_edit, unwatched])
def test_a_machine_that_starts_after_an_outage_has_the_rest_of_its_time(fault, outage):
    world = ordered(boot=outage + 13 * MINUTE)
    fault(world, outage)
    assert world.run(14 * MINUTE, lambda: not world.pending() or world.report().trouble)
    assert (world.scale_ups(), world.pending(), world.report().trouble) == ([1], {}, None)


def test_short_outages_only_delay_the_timeout():
    world = ordered(boot=10**6)
    for _ in range(5):
        away(world, MINUTE)
        world.run(4 * MINUTE)
    assert "gave up 1 node that did not start in time" in [event.message for event in world.events]


def test_an_order_that_cannot_be_read_holds_back_other_pools_only_until_its_timeout():
    world = ordered(boot=10**6)
    world.pool("other", mode="Kwok")
    away(world, 10 * MINUTE)
    assert world.scale_ups() == [1]
    away(world, 7 * MINUTE)
    assert world.scale_ups() == [1, 1]


def test_a_node_stays_cordoned_through_an_outage_if_its_removal_may_have_been_written():
    world = full(1)
    world.machine(used=0)
    answer = world._cluster_api

    def lose_the_answer(method, *request):
        if not world.is_cluster_api_running:
            return 503, {}
        reply = answer(method, *request)
        world.is_cluster_api_running = method != "PUT"
        return reply if world.is_cluster_api_running else (503, {})

    world._cluster_api = lose_the_answer
    assert world.run(5 * MINUTE, lambda: not world.is_cluster_api_running)
    world.replicas["web"] = 2
    world.run(5 * MINUTE)
    world._cluster_api, world.is_cluster_api_running = answer, True
    # The world asserts that no Machine is deleted with pods on it.
    assert world.run(5 * MINUTE, lambda: "first-1" not in world.machines and not world.pending())


def test_a_target_without_machines_has_the_rest_of_its_time_too():
    world = UntidyWorld()
    world.settings = replace(world.settings, targets=(AllowedTarget.parse("machinepools.cluster.x-k8s.io/fleet/md"),))
    world.restart()
    world.pool(mode="Scale", min=1, target=TARGET | {"kind": "MachinePool"})
    world.boot = 10**6
    world.run(MINUTE)
    away(world, 20 * MINUTE)
    assert not world.run(13 * MINUTE, lambda: world.report().trouble)
    world.run(3 * MINUTE)
    assert (replicas(world), world.report().trouble.reason) == (1, "StartupTimeout")


def draining_an_empty_node():
    world = full(1)
    name = world.machine(used=0)
    world.step = 1
    assert world.run(2 * MINUTE, lambda: "ScaleDownStarted" in [event.reason for event in world.events])
    return world, name


def test_the_drain_of_an_empty_node_ends_after_a_minute_of_an_outage_and_is_no_failure_of_the_node():
    world, name = draining_an_empty_node()
    away(world, 50)
    assert world.cordoned() == [name]
    away(world, 30)
    assert world.cordoned() == []
    assert world.run(2 * MINUTE, lambda: name not in world.machines)


@pytest.mark.parametrize("change", ["comes", "goes"])
def test_a_drain_goes_on_when_another_pool_comes_or_goes(change):
    world = full(1)
    if change == "goes":
        world.pool("other", mode="Kwok")
    name = world.machine(used=0)
    assert world.run(2 * MINUTE, world.cordoned)
    if change == "comes":
        world.pool("other", mode="Kwok")
    else:
        del world.pools["other"]
    assert world.run(MINUTE, lambda: name not in world.machines)
    assert [event.reason for event in world.events] == ["ScaleDownStarted", "ScaledDown"]


def test_a_pause_that_ends_a_drain_is_no_failure_of_the_node():
    world, name = draining_an_empty_node()
    world.paused = "true"
    assert world.run(MINUTE, lambda: not world.cordoned())
    world.paused = None
    assert world.run(2 * MINUTE, lambda: name not in world.machines)
