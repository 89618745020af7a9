"""A run beside a Prometheus that was installed a few minutes ago."""

import pytest

from stowplan_operator.handlers.simulations.runner import live
from stowplan_operator.handlers.simulations.runner.messages import TRANSIENT
from support.prometheus import serving
from support.recorded_cluster import START, Life, RecordedCluster

pytestmark = pytest.mark.slow

REVIEW = {"run": {"live": {}, "tune": {}}}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder, cluster = tmp_path_factory.mktemp("new-prometheus"), RecordedCluster(600)
    cluster.node("node-0")
    cluster.workload("web", [Life(created=0, ready=10)], 0.2)
    snapshot, history = cluster.write(folder / "cluster")
    with serving(history, folder / "prometheus") as url:
        yield snapshot, url


@pytest.mark.parametrize(
    ("end", "spec", "reason", "words"),
    [
        (600, REVIEW, "HistoryTooShort", "too short: Prometheus has 9m30s so far, and 30m are needed"),
        (180, REVIEW, "HistoryTooShort", "too short: Prometheus has 1m30s so far, and 30m are needed"),
        (180, {"run": {"live": {}}}, "HistoryTooShort", "too short: Prometheus has 1m30s so far, and 5m are needed"),
        (15, REVIEW, "PrometheusUnavailable", "too short: a run needs 5m, and a review 30m"),
        (-60, REVIEW, "PrometheusUnavailable", "too short: a run needs 5m, and a review 30m"),
        (600, {**REVIEW, "duration": "10m"}, "Invalid", "at least 30m"),
    ],
)
def test_a_run_with_too_little_history_says_how_much_it_needs(run, site, monkeypatch, end, spec, reason, words):
    snapshot, url = site
    monkeypatch.setattr(live, "latest_end", lambda: START + end)
    outcome = run(spec, snapshot, prometheus_url=url)
    assert (outcome.reason, words in outcome.message) == (reason, True), outcome.message
    assert (outcome.reason in TRANSIENT) == (reason != "Invalid"), "only waiting is tried again"
