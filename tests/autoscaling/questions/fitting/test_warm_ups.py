"""CPU that new pods use after they are ready is told from load."""

from dataclasses import replace

import numpy as np
import pytest

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.usage.warm_ups import warm_up_of
from stowplan_autoscaling.questions.fitting.workloads import Workload

HISTORY = History(start=0, end=3600, step=30, coarse_step=300, rate_window=90)
SCHEDULED = np.array([1200, 1230, 1260, 1290, 1290, 1290, 1350, 1350, 1350], dtype=float)
SECONDS = np.arange(3601)


def workload(burn, load=lambda _: 0.9, most=9):
    """A release at minute 20. Pods are ready after 30 s, and use 2 cores more for their first `burn` seconds."""
    ages = SECONDS[:, None] - SCHEDULED
    used = (load(SECONDS) + 2.0 * ((ages >= 0) & (ages < burn)).sum(axis=1)).cumsum()
    at = HISTORY.times.astype(int)
    cpu = (used[at] - used[np.maximum(at - 90, 0)]) / np.clip(at, 1, 90)
    cpu *= np.random.default_rng(1).uniform(0.97, 1.03, len(at))
    signals = {
        signal: [Series({"pod": str(pod)}, at[:1], np.array([time + delay])) for pod, time in enumerate(SCHEDULED)]
        for signal, delay in ((Signal.POD_SCHEDULED, 0), (Signal.POD_READY, 30))
    }
    return Workload(
        key=Key("Deployment", "shop", "web"), value={}, cpu=cpu, cpu_by_container={}, memory={}, pods=np.zeros(0),
        replicas=np.where((at >= 1290) & (at < 1830), most, 3.0), peak_memory={}, signals=signals,
    )  # fmt: skip


@pytest.mark.parametrize("burn", [120, 180, 330])
def test_a_warm_up_that_added_replicas_is_taken_out_of_the_load(burn):
    recorded = workload(burn)
    found = warm_up_of(recorded, HISTORY)
    assert (found.seconds, found.replicas_before, found.most_replicas) == (burn - 30, 3, 9)
    assert found.cores == pytest.approx(2, rel=0.1)
    assert (recorded.cpu - found.cpu).max() < 2


@pytest.mark.parametrize(
    "recorded",
    [
        workload(0),
        workload(30),
        workload(180, most=3),
        workload(0, load=lambda at: np.where((at > 1140) & (at < 1500), 5.0, 0.9)),
        workload(30, load=lambda at: np.where(at > 1230, 5.0, 0.9)),
    ],
    ids=["flat", "burns-until-ready", "no-more-replicas", "spike", "more-load"],
)
def test_load_and_ordinary_starts_are_no_warm_up(recorded):
    assert warm_up_of(recorded, HISTORY) is None


def test_pods_that_a_scale_out_started_show_no_warm_up():
    """A short spike of load rises and falls with the pods that it brings, and only its order tells it apart."""
    scaled_out_first = np.where((HISTORY.times >= SCHEDULED[0]) & (HISTORY.times < 1830), 6.0, 3.0)
    scaled_out_first[(HISTORY.times >= 1290) & (HISTORY.times < 1830)] = 12
    assert warm_up_of(replace(workload(180), replicas=scaled_out_first), HISTORY) is None
