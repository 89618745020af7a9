"""Snapshots and their tables of nodes: renewed where nodes have changed, they are what new ones would be."""

from __future__ import annotations

import numpy as np
import pytest
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.supply.karpenter.node_pools import Disruption
from stowplan_autoscaling.supply.karpenter.node_table import NodeTable
from stowplan_autoscaling.supply.karpenter.scheduler import Engine
from stowplan_autoscaling.supply.karpenter.snapshot import Snapshot
from support.builders import PodBuilder, selector
from support.sweeps import sampled

from .worlds import NOW, World, pool

TYPES = ("c-2x-amd64-linux", "s-4x-amd64-linux")


def world() -> World:
    made = World(pool("default", disruption=Disruption(consolidate_after=5 * MINUTE)))
    for number in range(6):
        made.node(f"n{number}", TYPES[number % 2], PodBuilder(f"p{number}").req(cpu="300m"))
    return made


def snapshot_of(made: World) -> Snapshot:
    return made.engine.snapshot(made.state, made.catalogue)


def table_of(made: World) -> NodeTable:
    return snapshot_of(made).table


def facts(snapshot: Snapshot) -> tuple[object, ...]:
    """Everything that a snapshot and its table say; columns of cpu, memory and pods."""
    census = [
        {shape.key: {node.name: count for node, count in pods.items()} for shape, pods in each.items()}
        for each in (snapshot.holders(), snapshot.residents())
    ]
    deleting = [node.name for node in snapshot.deleting], snapshot.deleting_names
    nodes = [node.name for node in snapshot.nodes], [node.name for node in snapshot.active], snapshot.rows
    return snapshot.pool_counts(), census, deleting, nodes, table_facts(snapshot.table)


def table_facts(table: NodeTable) -> tuple[object, ...]:
    settled = None if table.settled is None else table.settled.tolist()
    columns = [table.column(column).tolist() for column in range(3)]
    places = table.places.hosts, table.places.rows, table.places.rows_of_host
    names = [node.name for node in table.nodes]
    rows = [(row.requirements, row.taints) for row in table.node_rows]
    return names, *places, rows, table.sound.tolist(), settled, columns


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sampled(6)))
def test_a_renewed_snapshot_is_what_a_new_one_would_be(seed: int) -> None:
    drawn = np.random.default_rng(seed)
    made = world()
    facts(snapshot_of(made))
    for number in range(60):
        kind = drawn.integers(10)
        name = f"n{drawn.integers(8)}"
        if kind < 4 and made.state.node(name) is not None:
            made.state.update_pod(PodBuilder(f"q{number}").req(cpu="100m", memory="1Gi").on(name).build(), NOW)
        elif kind == 8 and made.state.node(name) is not None:
            guard = PodBuilder(f"q{number}").anti_affinity("zone", selector(app="w"))
            made.state.update_pod(guard.on(name).build(), NOW)
        elif kind == 9:
            made.state.delete_node(name, NOW)
            if drawn.integers(2):
                made.state.delete_claim(f"claim-{name}", NOW)
        elif kind == 4:
            made.state.delete_pod(f"default/q{drawn.integers(number + 1)}", NOW)
        elif kind == 5:
            made.node(name, str(drawn.choice(TYPES)), initialized=bool(drawn.integers(3)), since=NOW - number * SECOND)
        elif kind == 6:
            made.state.mark_for_deletion([f"id-{name}"], NOW)
        else:
            made.state.unmark([f"id-{name}"])
        old = snapshot_of(made)
        kept = made.engine, made.catalogue
        made.engine = Engine(made.options)
        made.catalogue = made.made_catalogue()
        new = snapshot_of(made)
        made.engine, made.catalogue = kept
        assert facts(old) == facts(new)


def test_a_node_that_is_ready_no_more_counts_against_the_budget_although_it_keeps_its_row() -> None:
    made = world()
    assert snapshot_of(made).pool_counts().going == {}
    node = made.state.nodes["id-n2"].node
    assert node is not None
    made.state.update_node(replace(node, status=replace(node.status, conditions=())), NOW)
    assert snapshot_of(made).pool_counts().going == {"default": 1}


def test_only_rows_that_changed_are_worked_out_again() -> None:
    made = world()
    before = table_of(made)
    cpu = before.column(0)
    made.pending(PodBuilder("w").req(cpu="64"))
    assert table_of(made) is before
    made.state.update_pod(PodBuilder("q").req(cpu="100m").on("n2").build(), NOW)
    places = before.places
    after = table_of(made)
    assert after.places is places
    assert (cpu - after.column(0)).tolist() == [0, 0, 100 * 10**6, 0, 0, 0]
    made.state.delete_node("n0", NOW)
    made.state.delete_claim("claim-n0", NOW)
    assert table_of(made).places.rows == {f"n{number}": number - 1 for number in range(1, 6)}
