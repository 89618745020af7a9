"""Autoscalers on resources are synced by sums of columns, and do what they would do if they asked the API."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from stowplan_autoscaling.cosim.engine import assembly
from stowplan_autoscaling.demand.metrics.metrics_server import MetricsServer
from stowplan_autoscaling.results import AutoscalerSample, PodRecord

CPU = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
MEMORY = {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 60}}
BYTES = {"name": "memory", "target": {"type": "AverageValue", "averageValue": "500Mi"}}
RATE = {
    "type": "External",
    "external": {"metric": {"name": "rps"}, "target": {"type": "AverageValue", "averageValue": "60"}},
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("resources", "requests"),
    [
        ([CPU], {"cpu": "1"}),
        ([MEMORY], {"cpu": "1", "memory": "1Gi"}),
        ([CPU, MEMORY], {"cpu": "1", "memory": "1Gi"}),
        ([BYTES, CPU], {"cpu": "1"}),
        pytest.param([CPU, MEMORY], {"cpu": "1"}, id="one metric fails for want of a request"),
    ],
)
@pytest.mark.parametrize("beside", [[], [RATE]], ids=["alone", "beside an external metric"])
def test_sums_say_what_the_api_says(
    tmp_path: Path, resources: list[dict[str, Any]], requests: dict[str, str], beside: list[Any]
) -> None:
    """Load comes and goes, memory leaks until its limit kills, and some pods find no room."""
    web = deployment(replicas=2, resources={"requests": requests, "limits": {"memory": "1Gi"}})
    scaler = hpa(metrics=[{"type": "Resource", "resource": each} for each in resources] + beside)
    demand = visits(steps(("0s", 60), ("3m", 400), ("8m", 60)), memory="200Mi", memoryGrowthPerHour="2Gi")
    document = scene(web, scaler, demand=[demand], duration="40m", cpu="6")
    document["spec"]["metrics"]["sources"] = [{"name": "rps", "type": "External", "demand": "visits", "value": "Rate"}]
    with patch.object(MetricsServer, "resource", autospec=True, side_effect=MetricsServer.resource) as api:
        quick = play(tmp_path, document)
        questions = api.call_count
        api.reset_mock()
        with patch.object(assembly, "scaled_resources", return_value=[]):
            plain = play(tmp_path, document)
    assert quick.rows(AutoscalerSample) == plain.rows(AutoscalerSample)
    assert quick.rows(PodRecord) == plain.rows(PodRecord)
    assert quick.report == plain.report
    assert quick.times("SuccessfulRescale")
    can_answer = "memory" in requests or MEMORY not in resources
    assert questions < api.call_count * (0.1 if can_answer else 0.6)
