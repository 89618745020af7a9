"""A workload with recorded usage skips its capacity updates only while it is below its CPU limit."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, play, scene, steps


@pytest.mark.parametrize("sampling", [{"period": "15s"}, {"period": "5m"}])
def test_usage_above_the_limit_is_not_served_although_the_node_has_idle_cores(sampling, tmp_path):
    """The pod lacks a core for 300 s. Work waits for up to a minute, so the last 60 core-seconds are served late."""
    limited = deployment(resources={"requests": {"cpu": "1"}, "limits": {"cpu": "1"}})
    series = steps(("0s", 0), ("61s", 2), ("361s", 0))
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    demand = {"name": "web", "target": target, "series": series, "usage": {}}
    (service,) = play(tmp_path, scene(limited, demand=[demand], sampling=sampling)).report.services
    assert service.failed == pytest.approx(300 - 60)
