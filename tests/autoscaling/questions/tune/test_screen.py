"""The lean model against the exact engine."""

from itertools import product

import numpy as np
import pytest

from stowplan_autoscaling.questions.tune.figures import Demanded, PodModel, read_samples
from stowplan_autoscaling.questions.tune.finalists import Grid, lanes_of
from stowplan_autoscaling.questions.tune.result import Note
from stowplan_autoscaling.questions.tune.rules import Rules
from stowplan_autoscaling.questions.tune.screen import STEP, Lanes, screen
from stowplan_autoscaling.questions.tune.trials import Trial
from stowplan_autoscaling.questions.tune.wording import _by_reason
from support.recorded_cluster import hpa
from support.tuning import deployment, prepared, simulation, usage

MINUTES = 90
LOADS = {
    "wave": 1.5 + np.sin(np.arange(MINUTES + 1) / 8),
    "spikes": np.where(np.arange(MINUTES + 1) % 19 // 4 == 2, 1.7, 1.0),
    "walk": 1.5 * np.exp(np.cumsum(np.random.default_rng(3).normal(0, 0.12, MINUTES + 1)) / 1.5),
}


def one_lane(**fields):
    lane = {"workload": 0, "request": 1, "target": 0.5, "minimum": 1, "maximum": 9, "window": 300, "idle": 0}
    return Lanes(
        **{
            name: np.array([float(each)])
            for name, each in (
                lane | {"startup": 0, "first": 4, "covered": 1, "skew": 1, "startup_cpu": 0} | fields
            ).items()
        }
    )


def test_replicas_stay_for_the_window_after_the_load_has_fallen():
    loads = np.r_[np.full(60, 2.0), np.full(60, 0.5)][:, None]
    hours = {window: screen(loads, one_lane(window=window)).replica_hours[0] for window in (300, 600)}
    assert hours == pytest.approx({300: (4 * 35 + 25) / 60, 600: (4 * 40 + 20) / 60})


def test_load_beyond_the_requests_of_all_replicas_is_risk():
    found = screen(np.full((120, 1), 5.0), one_lane(maximum=4))
    assert (found.risk[0], found.peak[0]) == pytest.approx((0.2, 4))


def test_a_hot_pod_is_at_risk_where_the_mean_pod_is_not():
    """Four pods share two cores, and one of them takes half of that."""
    found = screen(np.full((120, 1), 2.0), one_lane(skew=3, covered=0.6))
    assert (found.risk[0], found.busiest[0]) == pytest.approx((0.2, 1))


def test_it_can_be_stopped():
    assert screen(np.ones((9, 1)), one_lane(), stop=lambda: True) is None


@pytest.mark.slow
@pytest.mark.parametrize("shape", LOADS)
def test_the_finalists_include_the_exact_best_of_a_whole_grid(shape, tmp_path):
    """Each setting is a workload of its own, so one run has them all. The first is today's."""
    grid = [(500, 50, 300), *product((500, 300), (60, 70, 85), (120, 600))]
    objects, demand = [], []
    for number, (cpu, target, window) in enumerate(grid):
        behavior = {"scaleDown": {"stabilizationWindowSeconds": window}}
        objects += [deployment(f"w{number}", f"{cpu}m", "256Mi", 6), hpa(f"w{number}", target, behavior=behavior)]
        demand.append(usage(f"w{number}", dict(enumerate(LOADS[shape]))))
    search = prepared(tmp_path, simulation(objects, demand, duration=f"{MINUTES}m"))
    seconds, workloads, rules = search.trials.split, list(search.inventory.workloads.values()), Rules()
    (run,) = search.trials.run("", [Trial(seconds=seconds)], lambda: False)
    today, settings = workloads[0], [each.today for each in workloads]
    exact = {each.today: run.searched.of(each.name) for each in workloads}

    loads = Demanded(run.loaded).load(today.name, np.arange(STEP / 2, seconds, STEP))[:, None]
    lean = screen(
        loads, Lanes(*lanes_of(0, settings, read_samples(run.folder, run.loaded)[today.name], PodModel(idle=0.01)))
    )
    assert lean.replica_hours == pytest.approx([each.replica_hours for each in exact.values()], rel=0.1)
    prices = lean.replica_hours * [each.pod_price for each in settings]
    screened = Grid(settings=settings, screened=lean, prices=prices / prices[0], is_possible=np.ones(len(grid)))
    limit = max(rules.search_risk, exact[today.today].risk)
    best = min(
        (each for each in exact if exact[each].risk <= limit),
        key=lambda each: exact[each].price * screened.penalty(each),
    )
    assert best != today.today
    assert best in screened.finalists(rules, more_replicas=True)


def test_further_subjects_of_a_reason_lose_only_their_kind():
    subjects = "Deployment a/a", "Deployment a/b", "Deployment a/c", "CPU and replica settings of Deployment a/d"
    (line,) = _by_reason([Note(subject=subject, reason="it saves nothing") for subject in subjects])
    assert "holds for a/c" in line
    assert subjects[-1] in line
