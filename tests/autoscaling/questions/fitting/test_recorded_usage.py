"""Demand that is recorded usage, and the backtest against spec.recording."""

import pytest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_autoscaling.results import read_summary

from .usage_runs import ran, simulation


def test_pods_use_the_load_plus_their_idle_cpu_and_have_no_latency(tmp_path):
    folder = ran(simulation(tmp_path), tmp_path)
    *_, (cpu, memory) = read_rows(folder, "series/workloads.csv", "cpu_used", "memory_used")
    assert (float(cpu), int(memory)) == (pytest.approx(1.2), 400 * 2**20)
    (service,) = read_summary(folder).services
    assert (service.served, service.latency) == (pytest.approx(360), None)


def test_the_backtest_compares_the_run_with_the_recording(tmp_path):
    loaded = simulation(tmp_path)
    found = backtest_of(loaded, [ran(loaded, tmp_path)])
    assert "a gap" in loaded.warnings
    assert [(each.name, each.recorded, each.predicted) for each in found.totals] == [
        ("replicaHours", 0.5, 0.4),
        ("nodeHours", 0.2, 0.2),
        ("cost", 0.15, 0.2),
    ]
    assert found.error_of("replicaHours.default/web") == found.error_of("replicaHours") == pytest.approx(0.2)
    assert found.error_of("costPerMonth") == pytest.approx(1 / 3, abs=1e-4)
    assert found.error_of("evictions") is None
    assert (found.curves[0].recorded[-1], found.curves[0].predicted[-1]) == (6, 4)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "must have a header"),
        ("seconds,web\n0,1\n5,1\n", "column .web."),
        ("seconds,nodes\n0,1\n5,NaN\n", "line 3: must have 2 numbers"),
        ("seconds,nodes\n0,1\n5\n", "line 3: must have 2 numbers"),
        ("seconds,nodes\n0,1\n0,1\n", "ascend"),
    ],
)
def test_a_damaged_recording_is_refused_with_its_cause(tmp_path, text, said):
    with pytest.raises(InputError, match=f"spec.recording.file.*{said}"):
        simulation(tmp_path, text)


def test_the_working_set_follows_its_series(tmp_path):
    points = [{"at": "0s", "value": "100Mi"}, {"at": "3m", "value": "300Mi"}]
    folder = ran(simulation(tmp_path, usage={"memorySeries": {"steps": {"points": points}}}), tmp_path)
    used = {float(at): int(size) for at, size in read_rows(folder, "series/workloads.csv", "seconds", "memory_used")}
    assert (used[165], used[195]) == (400 * 2**20, 1200 * 2**20)
