"""Which pods topology counts where. That counts which are kept equal new ones: test_node_table.py."""

from __future__ import annotations

from stowplan_autoscaling.supply.karpenter.census import ByShape
from support.builders import PodBuilder, selector

from .two_sizes import SMALL, candidates_of, small_world
from .worlds import NOW, moves_of


def guard(name: str) -> PodBuilder:
    made = PodBuilder(name).labels(app="db").req(cpu="100m").owner("ReplicaSet", "db")
    return made.anti_affinity("zone", selector(app="db"))


def by_app(found: ByShape) -> list[tuple[str, str, int]]:
    return sorted((shape.labels["app"], node.name, n) for shape, pods in found.items() for node, n in pods.items())


def test_a_pod_that_terminates_counts_no_more_but_keeps_others_out_until_it_is_gone() -> None:
    world = small_world()
    world.node("a", SMALL, guard("db"), *(PodBuilder(name).labels(app="web") for name in ("w1", "w2")))
    assert by_app(world.scene.snapshot.residents()) == [("db", "a", 1), ("web", "a", 2)]
    world.state.update_pod(guard("db").on("a").deleting().build(), NOW)
    assert by_app(world.scene.snapshot.residents()) == [("web", "a", 2)]
    assert by_app(world.scene.snapshot.holders()) == [("db", "a", 1)]
    world.state.delete_pod("default/db", NOW)
    assert not world.scene.snapshot.holders()


def test_a_pod_that_moves_does_not_keep_itself_out_of_its_zone() -> None:
    world = small_world()
    world.node("a", SMALL, guard("db"))
    world.node("b", SMALL)
    results = world.scene.without(candidates_of(world), NOW, consolidating=True)
    assert results is not None
    assert moves_of(results) == {"b": ["db"]}
    assert by_app(world.scene.snapshot.holders()) == [("db", "a", 1)]
