"""Amounts that overflow 64 bits in thousandths: a virtual node's, and the sum over a large fleet's disks."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, play
from stowplan_autoscaling.results import NodeRecord
from support.pooled_scenes import ENGINES, TYPES, pooled

VIRTUAL = {
    "apiVersion": "v1",
    "kind": "Node",
    "metadata": {"name": "virtual"},
    "spec": {"taints": [{"key": "virtual-kubelet.io/provider", "effect": "NoSchedule"}]},
    "status": {"allocatable": {"cpu": "1E", "memory": "7Ei", "ephemeral-storage": "7Ei", "pods": "1E"}},
}


def nodes_left(tmp_path, engine, disk, others, *requests):
    """Of twelve nodes, with twelve small pods for each request."""
    objects = [
        deployment(f"web-{n}", 12, resources={"requests": {"cpu": "100m", "ephemeral-storage": each}})
        for n, each in enumerate(requests)
    ]
    document = pooled(*objects, engine=engine, pool={"initial": 12}, duration="1h")
    capacity = {**TYPES[0]["capacity"], "ephemeral-storage": disk}
    document["spec"].update(instanceTypes=[{**TYPES[0], "capacity": capacity}], cluster={"objects": others})
    return sum(each.ended is None for each in play(tmp_path, document).rows(NodeRecord) if each.pool)


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(("disk", "others"), [("100Gi", []), ("1Pi", []), ("100Gi", [VIRTUAL])])
def test_much_room_does_not_stop_consolidation(tmp_path, engine, disk, others):
    assert nodes_left(tmp_path, engine, disk, others, "1Gi") == 1


@pytest.mark.slow
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("others", [[], [VIRTUAL]])
def test_a_request_that_no_instance_meets_buys_nothing(tmp_path, engine, others):
    assert nodes_left(tmp_path, engine, "100Gi", others, "1Gi", "6Ei") == 1
