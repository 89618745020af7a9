"""The simulated share of throttled periods is the one that Prometheus has."""

import json

import pytest

from support.commands import invoke
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container


@pytest.mark.slow
def test_a_container_that_runs_between_its_bursts_keeps_its_recorded_share(tmp_path):
    cluster = RecordedCluster(3600)
    cluster.node("node-0", cpu=16)
    limited = {**container(), "resources": {"requests": {"cpu": "2"}, "limits": {"cpu": "4"}}}
    cluster.workload("web", [Life()], 1.2, containers=[limited])
    pod = {"namespace": NAMESPACE, "pod": "web-abc-0", "container": "app"}
    cluster.series("container_cpu_cfs_periods_total", lambda at: 10 * at + 9000, **pod)
    cluster.series("container_cpu_cfs_throttled_periods_total", lambda at: 2.2 * at + 9000, **pod)
    dump, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        sources = f"--snapshot={dump}", f"--prometheus-url={url}", *cluster.window
        options = f"--results={tmp_path}/out", "--no-report", "-j1", "--seeds=1"
        answer = invoke("plan", *sources, *options, "--set=deploy/web:cpuLimit=8").stdout
    today = json.loads((tmp_path / "out/comparison.json").read_text())["candidates"][0]
    assert today["metrics"]["throttledShare"]["median"] == pytest.approx(0.22, abs=0.02)
    assert "CPU throttling of shop/web" in answer
