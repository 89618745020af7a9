"""Nodes as clusters really report them."""

from autoscaling.cosim.engine.scenes import deployment, play, scene


def test_a_dumped_node_with_less_capacity_than_allocatable_has_its_allocatable_cores(tmp_path):
    """Karpenter's kwok nodes are like that. With one core, two thirds of this load would fail."""
    status = {
        "capacity": {"cpu": "1", "memory": "100Mi", "pods": "1"},
        "allocatable": {"cpu": "3900m", "memory": "8Gi", "pods": "64"},
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "fake", "uid": "fake"}, "status": status}
    demand = {
        "name": "web",
        "target": {"namespace": "shop", "name": "web"},
        "series": {"constant": {"value": "3"}},
        "usage": {},
    }
    report = play(
        tmp_path, scene(deployment(replicas=3), demand=[demand], settle="1m", cluster={"objects": [node]})
    ).report
    assert report.services[0].failed == 0
    assert [each for each in report.warnings if "fake: capacity is below allocatable" in each]
