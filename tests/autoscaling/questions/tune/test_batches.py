"""Advice that restarts more than the controllers can take at once is checked, and given, as a rollout in batches."""

import pytest

from stowplan_autoscaling.questions.tune import changes
from support.tuning import deployment, reported, searched, simulation, usage

pytestmark = pytest.mark.slow

NAMES = [f"web-{number}" for number in range(6)]


def advice(folder, **spec):
    document = simulation(
        [deployment(name, replicas=8) for name in NAMES], [usage(name, 0.4) for name in NAMES], **spec
    )
    return reported(searched(folder, document, trials=0), folder)[0]


def test_saturated_controllers_do_not_refute_the_settings(tmp_path, monkeypatch):
    monkeypatch.setattr(changes, "BATCH_WORKLOADS", 2)
    report = advice(tmp_path, controllers={"clientQPS": "0.1", "clientBurst": 120})
    assert len(report.changes) == len(NAMES)
    assert report.totals[1].cpu < 0.3 * report.totals[0].cpu
    assert report.batches == 3
    assert "Apply the patches in at least 3 batches" in report.summary


def test_small_advice_is_applied_at_once(tmp_path):
    report = advice(tmp_path)
    assert (len(report.changes), report.batches) == (len(NAMES), 1)
    assert "batches" not in report.summary
