"""The risk describes a workload's size, and not which of its pods happened to be evicted."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.tune.figures import Demanded, Samples, lowest_request
from support.simulations import write
from support.tuning import deployment, simulation, usage


@pytest.mark.parametrize(
    ("alone", "scaled_up_at", "cores"),
    [((600, 660), 0, 0.21), ((1770, 1800), 0, 0.21), ((600, 1100), 0, 0.41), ((0, 660), 600, 0.41)],
    ids=["eviction", "eviction-at-the-end", "long-outage", "scale-up"],
)
def test_only_a_brief_restart_is_left_out(tmp_path, alone, scaled_up_at, cores):
    loaded = load_simulation(write(tmp_path, simulation([deployment("web")], [usage("web", 0.4)])))
    seconds = np.arange(0.0, 1800, 15)
    replicas = np.where(seconds >= scaled_up_at, 2.0, 1.0)
    ready = np.where((alone[0] <= seconds) & (seconds < alone[1]), 1.0, 2.0)
    unused = Samples(*np.zeros((len(Samples._fields), len(seconds))))
    samples = unused._replace(
        seconds=seconds, replicas=replicas, pods=replicas, ready=ready, cpu_requested=replicas / 2
    )
    request = lowest_request("Deployment shop/web", samples, Demanded(loaded), 1200, 0.001)
    assert request == pytest.approx(cores, abs=0.005)
