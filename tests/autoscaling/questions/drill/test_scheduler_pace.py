"""A drill of a large cluster does not retry its Pending pods a thousand times a second."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation, parse_simulation
from stowplan_autoscaling.questions.drill.peak import held
from support.simulations import write
from support.tuning import NODES, deployment, simulation


@pytest.mark.parametrize(("nodes", "own", "milliseconds"), [(200, {}, 1), (201, {}, 10), (201, {"attempt": "2ms"}, 2)])
def test_the_pace_follows_the_size_unless_it_is_set(tmp_path, nodes, own, milliseconds):
    cluster = {"nodeGroups": [NODES["nodeGroups"][0] | {"count": nodes}]}
    document = simulation([deployment("web")], [], cluster=cluster, controllers={"scheduler": own})
    drilled, _ = held(document, {"name": "current"}, load_simulation(write(tmp_path, document)), 0)
    assert parse_simulation(drilled).spec.controllers.scheduler.attempt == milliseconds * 10**6
