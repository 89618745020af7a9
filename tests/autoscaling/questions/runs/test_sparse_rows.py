"""A run that leaves out the rows of workloads at rest is measured as one that writes them all."""

from __future__ import annotations

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, scene, steps, visits
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measuring import read_measures
from stowplan_autoscaling.resources import load_simulation
from support.simulations import write


def measured(folder, full_period):
    """`tick` is busy for one minute in five, between the full samples. `web` is scaled up and down."""
    bursts = [point for at in range(0, 20, 5) for point in ((f"{at + 2}m", 1), (f"{at + 3}m", 0))]
    tick = visits(steps(("0s", 0), *bursts), "tick", "tick")
    del tick["web"]
    demand = [{**tick, "usage": {}}, visits(steps(("0s", 50), ("3m", 300), ("8m", 50)))]
    document = scene(deployment("tick"), deployment(), hpa(), demand=demand, duration="20m", nodes=3, cpu="8")
    document["spec"]["sampling"] = {"fullPeriod": full_period}
    folder.mkdir()
    run_cell(load_simulation(write(folder, document)), str(folder / "run"))
    return read_measures(str(folder / "run"))


def test_figures_and_cpu_usage_do_not_depend_on_which_rows_are_written(tmp_path):
    full, sparse = measured(tmp_path / "full", "0s"), measured(tmp_path / "sparse", "5m")
    assert sparse.values == pytest.approx(full.values, abs=1e-5)
    assert full.footprints["Deployment shop/tick"].cpu_used == pytest.approx(0.2, abs=0.02)
    for name, own in full.footprints.items():
        other = sparse.footprints[name]
        assert (other.cpu_used, other.cpu_requested) == pytest.approx((own.cpu_used, own.cpu_requested), abs=1e-5)
