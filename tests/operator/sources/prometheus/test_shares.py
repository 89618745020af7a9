"""A trigger that reads a share as an AverageValue is named, and a metric's stated kind is not asked for again."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.judge.today.recorded_hpas import recorded_hpa_findings
from support.commands import invoke
from support.prometheus import serving
from support.queues import add_worker
from support.recorded_cluster import NAMESPACE, RecordedCluster, hpa

pytestmark = pytest.mark.slow

# The metric's name, its target, its usual value and its peak.
METRICS = {
    "share": ("busy_ratio", "750m", 0.03, 0.9),
    "percent": ("busy_percent", "75", 3, 90),
    "calm": ("busy_ratio", "750m", 0.03, 0.5),
    "low-target": ("busy_ratio", "100m", 0.03, 0.3),
    "count": ("tasks", "750m", 0, 1),
    "total": ("sessions", "75", 3, 90),
}


@pytest.fixture(scope="module")
def loaded(tmp_path_factory):
    folder, cluster = tmp_path_factory.mktemp("shares"), RecordedCluster(1800)
    cluster.node("node-0", cpu=64)
    for name, (metric, target, usual, peak) in METRICS.items():
        add_worker(cluster, name, None, 1)
        external = {"metric": {"name": metric}, "target": {"type": "AverageValue", "averageValue": target}}
        scaler = hpa(name, metrics=[{"type": "External", "external": external}], minReplicas=4, maxReplicas=20)
        if name == "calm":
            scaler["metadata"]["annotations"] = {"stowplan.io/metric-kind": "latency"}
        cluster.add(scaler)
        labels = {"namespace": NAMESPACE, "horizontalpodautoscaler": name}
        cluster.series("kube_horizontalpodautoscaler_status_current_replicas", 4, **labels)
        labels |= {"metric_name": metric, "metric_target_type": "average"}
        values = np.where(cluster.times > 900, peak, usual) / 4
        cluster.series("kube_horizontalpodautoscaler_status_target_metric", values, **labels)
    dump, history = cluster.write(folder)
    with serving(history, folder / "prometheus") as url:
        inputs = f"--snapshot={dump}", f"--prometheus-url={url}", *cluster.window
        invoke("plan", *inputs, "--no-replay", "--no-report", "--results", folder / "out")
    return load_simulation(str(folder / "out/simulation.yaml"))


def test_only_a_share_that_passed_its_target_in_vain_is_named(loaded):
    named = [found.objects[-1] for found in recorded_hpa_findings(loaded) if found.cause == "share-as-average"]
    assert sorted(named) == ["Deployment shop/percent", "Deployment shop/share"]


def test_a_stated_kind_is_not_asked_for_again(loaded):
    reasons = {gap.workloads[0]: gap.reason for gap in loaded.gaps if gap.code == "effect-replayed"}
    assert "scales on a latency" in reasons["Deployment shop/calm"]
    assert "may be a backlog or a latency" in reasons["Deployment shop/share"]
