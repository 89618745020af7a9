"""Demand that is recorded usage, and the backtest against spec.recording."""

import json

import pytest

from stowplan_autoscaling.experiment.backtest import backtest_of
from stowplan_autoscaling.experiment.cell import run_cell
from stowplan_autoscaling.experiment.run_tables import read_rows
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.loading.load import load_simulation
from stowplan_autoscaling.results import read_summary

WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 4,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "metadata": {"labels": {"app": "web"}},
            "spec": {"containers": [{"name": "app", "image": "app", "resources": {"requests": {"cpu": "500m"}}}]},
        },
    },
}
RECORDED = "seconds,nodes,cost,Deployment default/web\n0,2,1.5,4\n180,2,1.5,6\n360,2,1.5,6\n"


def simulation(tmp_path, recorded=RECORDED, usage=None, objects=(), **more):
    usage = usage or {"idleCPU": "50m", "memory": "100Mi"}
    spec = {
        "duration": "6m",
        "settle": "1m",
        "cluster": {"nodeGroups": [{"name": "a", "count": 2, "price": 1, "capacity": {"cpu": 4, "memory": "8Gi"}}]},
        "workloads": {"objects": [WEB, *objects]},
        "demand": [{"name": "web", "target": {"name": "web"}, "series": {"constant": {"value": 1}}, "usage": usage}],
        "recording": {"file": "recorded.csv", "warnings": ["a gap"]},
        **more,
    }
    (tmp_path / "recorded.csv").write_text(recorded)
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "s"}, "spec": spec}
    (tmp_path / "s.json").write_text(json.dumps(document))
    return load_simulation(str(tmp_path / "s.json"))


def ran(loaded, tmp_path):
    folder = str(tmp_path / "run")
    assert run_cell(loaded, folder).state == "complete"
    return folder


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
