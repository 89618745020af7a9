"""Which load of two weeks is the usual peak, and how it is lent to a run."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.results.usual_peak import day_and_time
from stowplan_autoscaling.inputs.spec.demand import WorstContainer
from stowplan_autoscaling.questions.fitting import Series
from stowplan_autoscaling.questions.fitting.levels.records import Levels, WorkloadLevels, packed, steps_by_day
from stowplan_autoscaling.questions.fitting.levels.reducing import _load, _rollout_times, _start_times
from stowplan_autoscaling.questions.plan.peak.lending import _sloped, _with_peak
from stowplan_autoscaling.questions.plan.peak.unreplayed import single_peak_notes
from support.weeks import DAY, END, HOUR, on_days, on_weekdays

LEVELS = Levels(window_start=END - DAY, window_end=END)
ENDS = LEVELS.times + 300


@pytest.mark.parametrize(
    ("level", "usual"),
    [
        pytest.param(on_weekdays(5.0, 1.0), 5, id="every weekday"),
        pytest.param(on_days([5, 12], 5.0, 1.0), 5, id="once a week"),
        pytest.param(on_days([9], 5.0, 1.0), 1, id="a load test"),
        pytest.param(on_days([9], 5.0, 1.0, hours=(6, 10)), 1, id="a load test across the end of a window"),
        pytest.param(on_days([9], 5.0, 1.0, hours=(1, 23)), 1, id="a sale of one whole day"),
        pytest.param(on_days([0, 1, 2, 3, 4], 5.0, 1.0), 1, id="ended nine days ago"),
    ],
)
def test_the_usual_peak_came_twice_and_has_not_ended(level, usual):
    peaks = LEVELS.peaks(level(ENDS))
    assert (peaks.window, peaks.usual, peaks.highest) == (1, usual, 5)


def test_a_peak_is_replayed_from_where_the_load_first_gets_there():
    assert day_and_time(LEVELS.peaks(on_weekdays(5.0, 1.0)(ENDS)).usual_at) == "Friday 2026-01-02 at 10:00 UTC"


@pytest.mark.parametrize(("high", "is_replayed"), [(1.09, False), (1.11, True)])
def test_only_a_peak_over_a_tenth_above_the_window_counts(high, is_replayed):
    assert LEVELS.peaks(on_weekdays(high, 1.0)(ENDS)).is_above_window == is_replayed


def test_the_common_load_lacks_single_peaks_and_has_a_new_workload_at_its_highest():
    new = np.where(ENDS > END - DAY, np.where(ENDS > END - HOUR, 3.0, 2.0), np.nan)
    cpu = {"tested": on_days([9], 5.0, 1.0)(ENDS), "new": new}
    workloads = {name: WorkloadLevels(cpu=packed(level)) for name, level in cpu.items()}
    total = Levels(window_start=END - DAY, window_end=END, workloads=workloads).total_cpu(cpu)
    assert set(total[ENDS < END - DAY]) == {4.0}


@pytest.mark.parametrize(("cores", "codes"), [(0.05, []), (0.5, ["single-peak"])])
def test_a_single_peak_of_a_few_millicores_gets_no_note(cores, codes):
    workloads = {"web": WorkloadLevels(cpu=packed(on_days([9], cores, 0.01)(ENDS)))}
    levels = Levels(window_start=END - DAY, window_end=END, workloads=workloads)
    assert [note.code for note in single_peak_notes(levels, workloads)] == codes


def test_the_start_of_a_release_is_no_load():
    cores = np.ones(len(ENDS))
    cores[[100, 101, 500]] = 6
    load = _load(cores, ENDS, None, [ENDS[100]])
    assert np.flatnonzero(load > 1).tolist() == [500]


@pytest.mark.parametrize(
    ("old", "new", "steps"),
    [
        pytest.param(np.r_[:101], np.r_[100:900], [100], id="a quick rollout"),
        pytest.param(np.r_[:104], np.r_[100:900], [100, 101, 102], id="a slow rollout"),
        pytest.param(np.r_[:400], np.r_[100:900], [100], id="a paused canary"),
        pytest.param(np.r_[:100, 200:900], np.r_[100:200], [100, 200], id="a rollback"),
        pytest.param(np.r_[:50, 70:100], np.r_[100:900], [100], id="a time without pods"),
    ],
)
def test_a_release_lasts_while_pods_are_replaced(old, new, steps):
    runs = {"old": old, "new": new}
    cpu = [Series({"owner_name": name}, ENDS[own], np.ones(len(own))) for name, own in runs.items()]
    assert list(_rollout_times(cpu, ENDS)) == ENDS[steps].tolist()


@pytest.mark.parametrize(("steps", "days"), [(np.r_[280:300, 568:588], 2), (np.r_[100 : 100 + 5 * 288 + 3], 5)])
def test_a_peak_across_the_end_of_a_day_counts_once(steps, days):
    assert len(steps_by_day(np.isin(np.arange(len(ENDS)), steps))) == days


def test_a_rollout_of_hours_hides_only_its_first_hour():
    replaced = ENDS[np.r_[100:148:2, 500]]
    assert list(_start_times([Series({}, replaced, np.ones(25))])) == ENDS[np.r_[100:112:2, 500]].tolist()


def largest_jump(means):
    points = _sloped(np.array(means, dtype=float)).steps.points
    return max(after.value - before.value for before, after in zip(points[3:-4:2], points[4:-3:2], strict=True))


def test_a_sudden_rise_stays_sudden_and_a_steady_one_gets_no_jump():
    assert largest_jump([1] * 11 + [5] + [9] * 12) == 8
    assert largest_jump(range(1, 25)) == 0


@pytest.mark.parametrize(("mark", "lent_mark"), [(0, 0), (250, 1050), (1200, 1200)])
def test_a_higher_peak_of_memory_keeps_its_share_of_cache_and_what_samples_miss(mark, lent_mark):
    today = WorstContainer.model_validate({"name": "app", "peakMemory": 200, "pageCache": 50, "highWaterMark": mark})
    lent = _with_peak(today, 1000, None)
    assert (lent.needed_memory, lent.high_water_mark) == (750, lent_mark)
