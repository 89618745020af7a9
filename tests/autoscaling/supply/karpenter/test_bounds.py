"""Proofs that taking a node away comes to nothing: what must have a place beside the pods that move."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random
from typing import Any

import pytest

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.supply.karpenter.disruption.candidates import Candidate
from stowplan_autoscaling.supply.karpenter.disruption.consolidation import consolidate
from stowplan_autoscaling.supply.karpenter.disruption.simulation import Scene
from stowplan_autoscaling.supply.karpenter.instance_types import Offering
from stowplan_autoscaling.supply.karpenter.labels import (
    CAPACITY_TYPE,
    HOSTNAME,
    NODE_POOL,
    ON_DEMAND,
    RESERVED,
    SPOT,
    ZONE,
)
from stowplan_autoscaling.supply.karpenter.node_pools import Disruption
from stowplan_autoscaling.supply.karpenter.requirement import one_of
from stowplan_scheduler.objects import Taint
from support.builders import PodBuilder, node_term, selector

from .two_sizes import LARGE, SMALL, TYPES, candidates_of, small_world
from .worlds import NOW, A, B, C, World, instance_type, pool


def pods(name: str, count: int, cpu: str) -> list[PodBuilder]:
    return [PodBuilder(f"{name}{at}").req(cpu=cpu).owner("ReplicaSet", name) for at in range(count)]


def works(world: World, candidate: Candidate) -> bool:
    """Whether a round without the node comes to something, bounds or not."""
    results = world.scene.without([candidate], NOW, consolidating=True)
    return results is not None and results.all_bound_pods_placed


def two_small_nodes(*waiting: PodBuilder, **fields: Any) -> World:
    """Half a core runs on one; on the other 0.6 are left."""
    world = small_world(**fields)
    world.node("a", SMALL, *pods("a", 1, "500m"))
    world.node("b", SMALL, *pods("b", 1, "500m"), *pods("filler", 1, "900m"))
    world.pending(*waiting)
    return world


def test_a_node_can_go_whose_pods_fit_elsewhere() -> None:
    world = two_small_nodes()
    a, b = candidates_of(world)
    assert [a.name, b.name] == ["a", "b"]
    assert world.scene.are_hopeless_alone([a, b], NOW) == [False, False]
    assert works(world, a)


def test_pods_that_wait_need_a_place_too() -> None:
    """The one that waits fills the room that the node's pod would have needed; no smaller machine is to be had."""
    world = two_small_nodes(*pods("w", 1, "500m"))
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [True]
    assert not works(world, a)


def test_a_pod_that_no_machine_would_take_needs_no_place() -> None:
    world = two_small_nodes(PodBuilder("w").req(cpu="64"))
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [False]
    assert works(world, a)


@pytest.mark.parametrize("limit", [10 * 10**9, 100 * 10**9])
def test_a_pod_that_waits_counts_for_nothing_where_its_pool_has_limits(limit: int) -> None:
    """Whether it would get a machine depends on what else the round has launched."""
    world = two_small_nodes(*pods("w", 1, "500m"), limits={"cpu": limit})
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [False]


def test_a_pod_that_waits_counts_for_nothing_where_pods_keep_others_out() -> None:
    guard = PodBuilder("guard").req(cpu="100m").owner("ReplicaSet", "guard")
    world = two_small_nodes(*pods("w", 1, "500m"))
    world.node("c", SMALL, guard.anti_affinity("zone", selector(app="w")))
    a = candidates_of(world)[0]
    assert world.scene.are_hopeless_alone([a], NOW) == [False]


def test_pods_of_nodes_that_leave_anyway_need_a_place_first() -> None:
    world = two_small_nodes()
    world.node("c", SMALL, *pods("c", 1, "500m"))
    world.state.mark_for_deletion(["id-c"], NOW)
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [True]
    assert not works(world, a)


def test_room_in_pieces_is_no_room() -> None:
    """0.9 cores are left on each of two nodes, as much as three pods with 0.6 demand, but only two of them fit."""
    world = small_world()
    for name in "bc":
        world.node(name, SMALL, *pods(name, 1, "1100m"))
    world.node("a", SMALL, *pods("a", 3, "600m"))
    a = candidates_of(world)[0]
    assert world.scene.are_hopeless_alone([a], NOW) == [True]
    assert world.scene.without([a], NOW, consolidating=True) is None


@pytest.mark.parametrize("phase", ["Pending", "Running"])
@pytest.mark.parametrize("after", [0, MINUTE])
def test_room_on_a_node_that_is_not_initialized_is_no_room(phase: str, after: int) -> None:
    """The round would put the pod there and then count it as not placed."""
    world = World(pool("default", disruption=Disruption(consolidate_after=after)), types=TYPES)
    world.node("a", SMALL)
    world.state.update_pod(pods("a", 1, "500m")[0].on("a").phase(phase).build(), NOW)
    world.node("new", SMALL, initialized=False)
    (a,) = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [True]
    assert world.scene.without([a], NOW, consolidating=True) is None
    assert not works(world, a)
    assert world.scene.without([a], NOW, consolidating=False) is None


def test_a_pod_that_waits_may_have_the_room_of_a_node_that_is_not_initialized() -> None:
    world = two_small_nodes(*pods("w", 1, "1900m"))
    world.node("new", SMALL, initialized=False)
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [False]
    assert works(world, a)


def test_what_does_not_fit_may_go_to_a_cheaper_machine() -> None:
    world = small_world()
    for name in "bc":
        world.node(name, SMALL, *pods(name, 1, "1100m"))
    world.node("a", LARGE, *pods("a", 3, "600m"))
    a = candidates_of(world)[0]
    results = world.scene.without([a], NOW, consolidating=True)
    assert results is not None
    assert [(len(claim.pods), claim.types[0].name) for claim in results.claims] == [(1, SMALL)]


@pytest.mark.parametrize("kind", ["tolerates", "does not tolerate", "selects its own pool"])
def test_room_and_cheap_types_of_another_pool_count_only_for_pods_that_may_go_there(kind):
    taints = (Taint(key="batch", effect="NoSchedule"),)
    types = (instance_type(SMALL, "2", "8Gi", 0.1, spot=0.01),)
    batch = pool("batch", one_of(CAPACITY_TYPE, SPOT), taints=taints)
    world = World(pool("default", disruption=Disruption()), batch, types=types)
    (pod,) = pods("a", 1, "500m")
    pod = pod if kind == "does not tolerate" else pod.tolerate("batch", operator="Exists")
    world.node("a", SMALL, pod.node_selector(**{NODE_POOL: "default"}) if kind == "selects its own pool" else pod)
    world.node("b", SMALL, owner="batch", kind=SPOT, taints=taints)
    (a,) = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [kind != "tolerates"]
    assert works(world, a) == (kind == "tolerates")


@pytest.mark.parametrize(("gate", "waits"), [(False, False), (True, False), (False, True)])
def test_spot_replaces_spot_only_behind_the_gate_or_where_a_pod_asks_for_on_demand(gate, waits):
    types = [instance_type(f"s{at}", "2", "8Gi", 0.1, spot=0.05) for at in range(15)]
    mixed = pool("default", one_of(CAPACITY_TYPE, SPOT, ON_DEMAND), disruption=Disruption())
    world = World(mixed, types=[*types, instance_type(LARGE, "4", "16Gi", 0.4, spot=0.2)], spot_to_spot=gate)
    world.node("a", LARGE, *pods("a", 1, "500m"), kind=SPOT)
    if waits:
        world.pending(PodBuilder("w").req(cpu="100m").node_selector(**{CAPACITY_TYPE: ON_DEMAND}))
    (a,) = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [not (gate or waits)]
    assert (consolidate(world.scene, [a], NOW) is not None) == (gate or waits)


@pytest.mark.parametrize("is_free", [True, False])
def test_a_free_reservation_replaces_spot_without_the_gate(is_free):
    small = instance_type(SMALL, "2", "8Gi", 0.1, spot=0.05)
    small = replace(small, offerings=(*small.offerings, Offering(A, RESERVED, 1e-8, available=is_free)))
    small = replace(small, requirements=small.requirements.without((CAPACITY_TYPE,)))
    world = World(pool("default", one_of(CAPACITY_TYPE, RESERVED, SPOT), disruption=Disruption()), types=[small])
    world.node("a", SMALL, *pods("a", 1, "500m"), kind=SPOT)
    (a,) = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [not is_free]
    command = consolidate(world.scene, [a], NOW)
    claims = command.results.claims if command else []
    assert [each.requirements.get(CAPACITY_TYPE).single for each in claims] == [RESERVED] * is_free


def _choosy(drawn, name):
    """A pod that may select or prefer a pool or a capacity type, tolerate taints, and spread."""
    pod = PodBuilder(name).labels(app="x").req(cpu=drawn.choice(["200m", "500m", "900m"])).owner("ReplicaSet", "x")
    terms = [
        node_term(key, operator, value)
        for key, value in ((NODE_POOL, "batch"), (CAPACITY_TYPE, SPOT), (CAPACITY_TYPE, ON_DEMAND), ("team", "a"))
        for operator in ("In", "NotIn")
    ]
    if drawn.random() < 0.5:
        pod = pod.tolerate("batch", operator="Exists")
    if drawn.random() < 0.25:
        pod = pod.require_node(*drawn.sample(terms, drawn.randint(1, 2)))
    if drawn.random() < 0.25:
        pod = pod.prefer_node(1, drawn.choice(terms))
    return pod.spread(CAPACITY_TYPE, selector(app="x"), soft=True) if drawn.random() < 0.1 else pod


@pytest.mark.slow
def test_no_removal_that_works_is_ruled_out_among_several_pools(monkeypatch):
    types = [instance_type(SMALL, "2", "8Gi", 0.1, spot=0.05), instance_type(LARGE, "4", "16Gi", 0.2, spot=0.12)]
    seen = Counter()
    for seed in range(150):
        drawn = Random(seed)
        taints = {
            "default": (),
            "batch": (Taint(key="batch", effect=drawn.choice(["NoSchedule", "PreferNoSchedule"])),),
        }
        kinds = {name: drawn.choice([[SPOT], [ON_DEMAND], [SPOT, ON_DEMAND]]) for name in taints}
        pools = [pool(name, one_of(CAPACITY_TYPE, *kinds[name]), taints=taints[name]) for name in taints]
        world = World(*pools, types=types, spot_to_spot=drawn.random() < 0.2)
        for number in range(4):
            owner, own = drawn.choice(list(taints)), [_choosy(drawn, f"p{number}{at}") for at in range(2)]
            size, kind = drawn.choice([SMALL, SMALL, LARGE]), drawn.choice(kinds[owner])
            world.node(f"n{number}", size, *own, owner=owner, kind=kind, taints=taints[owner])
        world.pending(*(_choosy(drawn, "waits") for _ in range(drawn.randint(0, 1))))
        candidates = candidates_of(world)
        lots = [*([each] for each in candidates), candidates[:2], candidates[1:]]
        hopeless = world.scene.are_hopeless(lots, NOW)
        quick = [consolidate(world.scene, lot, NOW) is not None for lot in lots]
        with monkeypatch.context() as patch:
            patch.setattr(Scene, "replacements", lambda scene, *_: scene.catalogue.templates)
            assert [consolidate(world.scene, lot, NOW) is not None for lot in lots] == quick, seed
        seen.update(zip(hopeless, quick, strict=True))
        assert not seen[True, True], seed
    assert min(seen[True, False], seen[False, True]) > 50


def apart(name, *, weight=100, app="x"):
    pod = PodBuilder(name).labels(app=app).req(cpu="200m").owner("ReplicaSet", app)
    return pod.anti_affinity(HOSTNAME, selector(app=app), weight=weight)


@pytest.mark.parametrize(
    ("weight", "limits", "lacks", "goes"),
    [(None, None, True, False), (100, None, True, False), (100, 100, True, False), (100, 5, False, True)],
)
def test_two_pods_that_keep_apart_need_two_hosts_unless_no_pool_can_launch_one(weight, limits, lacks, goes):
    """At the pool's limit, the pods give up their preference and join the third one."""
    world = small_world(limits=limits and {"cpu": limits * 10**9})
    world.node("a", LARGE, apart("a0", weight=weight), apart("a1", weight=weight))
    world.node("b", LARGE, apart("b0", weight=weight))
    a, _ = candidates_of(world)
    assert world.scene.are_hopeless_alone([a], NOW) == [False]
    assert world.scene.lacks_hosts([a], world.catalogue.templates, NOW) == lacks
    assert works(world, a) == goes


def _keeping_apart(drawn, app):
    """Return a maker of pods that keep apart, with any of the rules that can keep a pool from opening a claim."""
    seed = drawn.random()

    def make(name):
        own, mine = Random(seed), selector(app=app)
        pod = apart(name, weight=own.choice([None, 100, 100, 100]), app=app).req(cpu=own.choice(["200m", "700m"]))
        if own.random() < 0.6:
            policy, least = own.choice([None, "Honor"]), own.choice([None, None, None, 4])
            pod = pod.spread(ZONE, mine, soft=own.random() < 0.5, min_domains=least, taints_policy=policy)
        rules = [
            lambda: pod.tolerate("batch", operator="Exists"),
            lambda: pod.tolerate("batch", operator="Exists").node_selector(**{NODE_POOL: "batch"}),
            lambda: pod.prefer_node(1, node_term(ZONE, "In", own.choice([A, B, C]))),
            lambda: pod.require_node(node_term(ZONE, own.choice(["In", "NotIn"]), own.choice([A, B, C]))),
            lambda: pod.anti_affinity(ZONE, selector(app=own.choice("xy")), weight=own.choice([None, 1])),
            lambda: pod.affinity(own.choice([ZONE, HOSTNAME]), selector(app=own.choice("xy")), weight=1),
            lambda: pod.spread(own.choice([HOSTNAME, CAPACITY_TYPE]), mine, soft=True),
        ]
        return own.choice(rules)() if own.random() < 0.5 else pod

    return make


def _crowded_world(drawn):
    zones = drawn.choice([(A, B), (A, B), (A, B, C), (A,)])
    types = [
        instance_type(SMALL, "2", "8Gi", 0.1, spot=0.05, zones=drawn.choice([zones, (A,)])),
        instance_type(LARGE, "4", "16Gi", 0.2, spot=0.12, zones=zones),
    ]
    taints = {"default": (), "batch": (Taint(key="batch", effect="NoSchedule"),)}
    kinds = {name: drawn.choice([SPOT, ON_DEMAND]) for name in taints}
    pools = [
        pool(
            name, one_of(CAPACITY_TYPE, kinds[name]), one_of(ZONE, *drawn.choice([zones, zones, (A,)])),
            taints=taints[name], limits=drawn.choice([None, None, {"cpu": drawn.randint(4, 30) * 10**9}]),
            disruption=Disruption(consolidate_after=drawn.choice([0, MINUTE])),
        )
        for name in taints
    ]  # fmt: skip
    world = World(*pools, types=types)
    makers = [_keeping_apart(drawn, app) for app in drawn.choice(["x", "xy", "xy", "xx"])]
    for number in range(5):
        owner = drawn.choice(["default", "default", "batch"])
        world.node(
            f"n{number}", drawn.choice([SMALL, LARGE]),
            *(drawn.choice(makers)(f"p{number}{at}") for at in range(drawn.randint(0, 2))),
            zone=drawn.choice([A, A, B, B, *zones]), kind=kinds[owner], owner=owner, taints=taints[owner],
            initialized=drawn.random() < 0.9, since=NOW - drawn.choice([0, 5, 5]) * MINUTE,
        )  # fmt: skip
    if drawn.random() < 0.3:
        world.state.mark_for_deletion(["id-n0"], NOW)
    world.pending(*(drawn.choice(makers)("waits") for _ in range(drawn.random() < 0.2)))
    return world


@pytest.mark.slow
def test_no_removal_that_works_is_said_to_lack_hosts(monkeypatch):
    lacks_hosts, seen = Scene.lacks_hosts, Counter()
    monkeypatch.setattr(Scene, "lacks_hosts", lambda *_: False)
    for seed in range(600):
        world = _crowded_world(Random(seed))
        scene, candidates = world.scene, candidates_of(world)
        for lot in filter(None, [*([each] for each in candidates), candidates[:2], candidates[1:]]):
            lacks = lacks_hosts(scene, lot, scene.replacements(lot, NOW), NOW)
            seen[lacks, consolidate(scene, lot, NOW) is not None] += 1
        assert not seen[True, True], seed
    assert min(seen[True, False], seen[False, True]) > 300
