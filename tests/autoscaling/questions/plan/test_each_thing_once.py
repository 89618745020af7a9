"""The shortcuts before and between the runs change no result."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading import load
from stowplan_autoscaling.demand.load import recorded
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting.output import Output
from support.experiments import comparison, written


@pytest.mark.parametrize(("noise", "loads"), [("0", 3), ("0.1", 6)])
def test_another_seed_is_loaded_only_if_its_series_are_random(tmp_path, monkeypatch, noise, loads):
    (demand,) = comparison()["spec"]["demand"]
    demand["series"]["diurnal"]["noise"] = noise
    source = written(tmp_path, demand=[demand])
    calls, original = [], load._load
    monkeypatch.setattr(load, "_load", lambda *arguments: calls.append(1) or original(*arguments))
    plan = plan_of(source, seeds=2)
    runs = {cell: plan.load(cell) for cell in plan.cells}
    assert len(calls) == loads
    for cell, run in runs.items():
        fresh = load.load_simulation(source, seed=cell.seed, candidate=cell.candidate)
        assert (run.digest, run.spec) == (fresh.digest, fresh.spec)
        assert run.loads[demand["name"]].curve.integral(0, 60) == fresh.loads[demand["name"]].curve.integral(0, 60)


@pytest.mark.parametrize("interpolation", ["hold", "linear"])
@pytest.mark.parametrize("scale", [1e-4, 1, 1e3, 1e11])
def test_a_series_of_plan_is_read_as_the_general_reader_reads_it(scale, interpolation):
    out, options = Output(), recorded.ReadOptions(interpolation=interpolation)
    times = np.arange(50) * 60.0
    out.series("cpu", times, np.random.default_rng(0).random(50).round(3) * scale)
    (data,) = out.files.values()
    quick, general = recorded._plain(data, options), recorded._parsed(data, "cpu.csv", options, is_json=False)
    assert quick.series.values(times + 7).tolist() == general.series.values(times + 7).tolist()
    assert (quick.began, quick.duration, quick.rows, ()) == (
        general.began,
        general.duration,
        general.rows,
        general.notes,
    )


@pytest.mark.parametrize("rows", ["0,1 60,2 60,3", "0,1 1,1 2,1 99,1", "5,1 6,1", "0,1 60,", "0,1"])
def test_a_series_with_anything_unusual_goes_to_the_general_reader(rows):
    data = f"time,value {rows} ".replace(" ", "\n").encode()
    assert recorded._plain(data, recorded.ReadOptions()) is None
