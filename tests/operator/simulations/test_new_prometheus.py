"""A run beside a Prometheus that was installed a few minutes ago."""

import pytest

from stowplan_operator.simulations import live
from stowplan_operator.simulations.messages import TRANSIENT
from support.prometheus import serving
from support.recorded_cluster import START, Life, RecordedCluster


@pytest.mark.slow
@pytest.mark.parametrize(
    ("end", "spec", "is_retried"), [(600, {}, True), (180, {}, True), (600, {"duration": "10m"}, False)]
)
def test_a_review_with_too_little_history_is_tried_again(run, tmp_path, monkeypatch, end, spec, is_retried):
    cluster = RecordedCluster(600)
    cluster.node("node-0")
    cluster.workload("web", [Life(created=0, ready=10)], 0.2)
    snapshot, history = cluster.write(tmp_path / "cluster")
    monkeypatch.setattr(live, "latest_end", lambda: START + end)
    with serving(history, tmp_path / "prometheus") as url:
        outcome = run({"run": {"live": {}, "tune": {}}, **spec}, snapshot, prometheus_url=url)
    assert (outcome.reason in TRANSIENT, "are needed" in outcome.message) == (is_retried, True), outcome.message
