"""Commitments count alike in the snapshot, the recording and the replay, and keep requests from setting a price."""

from dataclasses import replace

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.node_prices import initial_rate, priced_nodes
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.inputs.prices.book import Commitment, Offering, PriceBook
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode, recorded_cost
from stowplan_autoscaling.questions.judge.pricing.fluidity import why_not_fluid
from stowplan_autoscaling.questions.judge.pricing.holds import pool_holds
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from support.priced_clusters import grouped


def committed(loaded, machines, share, instance_type=None):
    """Return the simulation with a commitment to so many nodes, at a share of their price."""
    node = next(iter(priced_nodes(loaded).values()))
    offering = Offering(instance_type or node.offering.instance_type, "", "")
    commitments = (Commitment(offering, machines, share * node.price),)
    return replace(loaded, prices=replace(loaded.prices, commitments=commitments))


@pytest.fixture(scope="module")
def forty_nodes(tmp_path_factory):
    cluster = grouped([("main", 40, 1, 60)], flags=None).deployment("bulk", 300)
    folder = str(tmp_path_factory.mktemp("committed"))
    return load_simulation(write_directory(folder, fit(cluster.items, None, None, Settings())))


def test_the_snapshot_is_priced_with_its_commitments(forty_nodes):
    assert initial_rate(committed(forty_nodes, 20, 0.5)) == pytest.approx(0.75 * initial_rate(forty_nodes))


def test_a_recorded_node_that_goes_saves_only_what_no_commitment_covers():
    on_demand, spot = Offering("m5.xlarge", "a", "on-demand"), Offering("m5.xlarge", "a", "spot")
    book = PriceBook(rows={}, commitments=(Commitment(Offering("m5.xlarge", "", ""), 1, 0.1),))
    lives = [(on_demand, 0.2, [1, 1, 0]), (on_demand, 0.2, [1, 0, 0]), (spot, 0.05, [1, 1, 1])]
    nodes = [
        RecordedNode(name="n", there=np.array(there), like="n", price=price, created=None, offering=offering)
        for offering, price, there in lives
    ]
    assert recorded_cost(nodes, book) == pytest.approx([0.35, 0.15, 0.15])


@pytest.mark.parametrize(
    ("machines", "share", "instance_type", "declines"),
    [
        (30, 0.4, None, True),
        (50, 0.6, None, True),
        (40, 1.0, None, True),
        (10, 1.0, "another.type", True),
        (1, 0.6, None, False),
        (10, 1.0, None, False),
    ],
)
def test_requests_set_a_price_only_if_the_next_node_costs_the_mean(
    forty_nodes, machines, share, instance_type, declines
):
    (hold,) = pool_holds(RecordedCluster(Placement(committed(forty_nodes, machines, share, instance_type))))
    assert why_not_fluid(hold).startswith("commitments") == declines
    assert bool(why_not_fluid(hold)) == declines
