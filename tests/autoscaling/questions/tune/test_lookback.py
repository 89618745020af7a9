"""Weeks of history become figures for sizing, and two days to replay."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory, days_of, lookback_of
from support.recorded_cluster import hpa
from support.tuning import deployment

DAY, HOUR, MI = 86_400, 3600, 2**20
END = 14 * DAY
HOURS = np.arange(HOUR, END + 1, HOUR, dtype=float)


def by_day(*levels):
    """The first level is that of the latest day."""
    values = np.repeat(levels[::-1], 24).astype(float)
    return Series({}, HOURS[-len(values) :], values)


@pytest.mark.parametrize(
    ("levels", "typical", "peak"),
    [((10, 10, 30, 10), 0, 2), ((3, 3, 10, 10, 12, 10, 10), 2, 4), ((30, 10, 10), 1, 0), ((10,), 0, None)],
)
def test_the_typical_day_is_the_latest_one_near_the_median(levels, typical, peak):
    assert days_of(by_day(*levels), HOUR, END) == (END - typical * DAY, None if peak is None else END - peak * DAY)


def series(values, owner="web-old", times=HOURS, **labels):
    labels |= {"namespace": "shop", "owner_kind": "ReplicaSet", "owner_name": owner, "container": "app"}
    return Series(labels, times, np.broadcast_to(np.array(values, dtype=float), times.shape))


def use(*objects, **signals):
    owner = {"namespace": "shop", "replicaset": "web-old", "owner_kind": "Deployment", "owner_name": "web"}
    owners = {Signal.REPLICASET_OWNERS: [Series(owner, HOURS[:1], np.ones(1))]}
    found = {name: [] for name in LongHistory._fields[:-1]} | {"memory": [series(300 * MI)], **signals}
    history = History(start=0, end=END, step=HOUR, coarse_step=HOUR, rate_window=300, signals=owners)
    return lookback_of(objects, LongHistory(**found, owners=history)).workloads["Deployment shop/web"].containers["app"]


def test_a_workload_that_was_scaled_down_by_hand_is_sized_for_the_pods_that_are_left():
    recorded = {"busiest": [series(0.2)], "total": [series(1.2)]}
    assert use(deployment("web", "1", replicas=2), **recorded).cpu.level == 0.6
    assert use(deployment("web", replicas=2), hpa("web"), **recorded).cpu.level == 0.2


def test_a_snapshot_of_the_night_does_not_make_one_pod_answer_for_the_load_of_the_day():
    found = use(deployment("web", replicas=1, limits={"cpu": "500m"}), busiest=[series(0.2)], total=[series(4)]).cpu
    assert (found.level, found.strain) == (0.5, 0)


def test_one_throttled_hour_is_one_hour_also_without_memory_series():
    found = use(deployment("web"), busiest=[series(0.2)], memory=[], throttled=[series(0.9, times=HOURS[:1])])
    assert found.cpu.strain == 1 / len(HOURS)


@pytest.mark.parametrize(("limit", "kills"), [("512Mi", 3), ("1Gi", 0)])
def test_oom_kills_under_a_limit_that_was_raised_since_do_not_count(limit, kills):
    recorded = {"oom_kills": [series(1, times=HOURS[:3])], "limits": [series(512 * MI, resource="memory")]}
    assert use(deployment("web", limits={"memory": limit}), **recorded).memory.strain == kills


def test_the_history_is_as_long_as_its_data_and_not_as_the_window():
    history = History(start=0, end=END, step=HOUR, coarse_step=HOUR, rate_window=300)
    cores = [
        series(1, "web", HOURS[-3:])._replace(
            labels={"namespace": "shop", "owner_kind": "Deployment", "owner_name": "web"}
        )
    ]
    assert lookback_of([deployment("web")], LongHistory(cores, cores, [], [], [], [], history)).seconds == 3 * HOUR


def test_without_throttling_series_a_container_at_its_limit_counts_as_throttled():
    cores = np.where(np.arange(len(HOURS)) % 4, 0.3, 0.5)
    assert use(deployment("web", limits={"cpu": "500m"}), busiest=[series(cores)]).cpu.strain == 0.25


def test_the_pods_of_a_custom_resource_are_summed_up_under_it():
    meta = {
        "name": "pg-1",
        "namespace": "shop",
        "ownerReferences": [{"kind": "Cluster", "name": "pg", "controller": True}],
    }
    pod = {"kind": "Pod", "metadata": meta, "spec": {"containers": [{"name": "app"}]}}
    memory = series(3000 * MI, "pg")
    memory.labels["owner_kind"] = "Cluster"
    history = History(start=0, end=END, step=HOUR, coarse_step=HOUR, rate_window=300)
    found = lookback_of([pod], LongHistory([], [], [memory], [], [], [], history))
    assert found.workloads["Cluster shop/pg"].containers["app"].memory.peak == 3000 * MI


def released(*days, gigabytes=(), kills=(), cores=(), throttled=(), rss=None, objects=()):
    """The use of a workload with a release at each of these days. The other arguments are (day, value) pairs."""
    signals, owners = {name: [] for name in LongHistory._fields[:-1]}, {Signal.REPLICASET_OWNERS: []}
    owners[Signal.MEMORY_PEAKS] = []
    for first, last in zip((0, *days), (*days, 14), strict=True):
        name, times = f"web-{first}", HOURS[(first * DAY < HOURS) & (last * DAY >= HOURS)]
        owner = {"namespace": "shop", "replicaset": name, "owner_kind": "Deployment", "owner_name": "web"}
        owners[Signal.REPLICASET_OWNERS].append(Series(owner, times[:1], np.ones(1)))
        day = ((times - 1) // DAY).tolist()
        signals["memory"].append(series([dict(gigabytes).get(at, 0.25) * 2**30 for at in day], name, times))
        signals["busiest"].append(series([dict(cores).get(at, 0.1) for at in day], name, times))
        signals["oom_kills"] += [series(1, name, np.array([at * DAY + 3600.0])) for at in kills if first <= at < last]
        signals["throttled"].append(series([dict(throttled).get(at, 0) for at in day], name, times))
        if rss is not None:
            owners[Signal.MEMORY_PEAKS].append(series(rss, name, times, fact="rss"))
    history = History(start=0, end=END, step=HOUR, coarse_step=HOUR, rate_window=300, signals=owners)
    found = lookback_of([deployment("web"), *objects], LongHistory(**signals, owners=history))
    return found.workloads["Deployment shop/web"].containers["app"]


@pytest.mark.parametrize(
    ("releases", "days", "counts"),
    [
        pytest.param((3, 4), [3], False, id="a release that was rolled back"),
        pytest.param((), [7], False, id="one incident, and no release since"),
        pytest.param(range(1, 14), [3, 10], False, id="a weekly peak that came twice"),
        pytest.param(range(1, 14), [1, 7, 12], True, id="a peak that came three times"),
        pytest.param((), range(12), False, id="a level without a break, which has gone"),
        pytest.param((), [5, 7, 9, 11], True, id="one missed return"),
        pytest.param((12,), [5, 7, 9, 11], False, id="one missed return after a rollout"),
        pytest.param((13,), [6, 8, 10, 12], True, id="a rollout, and no return was due yet"),
        pytest.param((), [3, 5, 7, 9], False, id="two days longer than ever"),
    ],
)
def test_only_a_usual_level_is_evidence_for_a_raise(releases, days, counts):
    peaks = [(day, 2) for day in days]
    found = released(*releases, gigabytes=peaks, cores=peaks)
    assert (found.memory.level, found.cpu.level) == (2 * 2**30, 2)
    memory, cpu = found.memory.current or found.memory, found.cpu.current or found.cpu
    assert (memory.level / 2**30, cpu.level) == ((2, 2) if counts else (0.25, 0.1))
    assert found.memory.reached_ago == (13 - days[-1]) * DAY


def test_a_day_of_up_to_twice_the_usual_level_counts():
    assert released(gigabytes=[(3, 0.45), (8, 2)]).memory.current.level == 0.45 * 2**30


@pytest.mark.parametrize(("days", "counted"), [([3], 0), ([2, 4], 0), ([3, 10], 2), ([2, 13], 2), ([13], 1)])
def test_kills_count_if_todays_pods_had_them_or_they_came_twice_and_have_not_ended(days, counted):
    memory = released(*range(1, 14), kills=days).memory
    assert (memory.current or memory).strain == counted


def test_without_a_usual_level_only_what_todays_replica_set_used_counts():
    replaced, todays = series(900 * MI, times=HOURS[-9:-4]), series(300 * MI, "web-new", HOURS[-4:])
    owner = {"kind": "Deployment", "name": "web", "controller": True}
    new = {"kind": "ReplicaSet", "metadata": {"namespace": "shop", "name": "web-new", "ownerReferences": [owner]}}
    memory = use(deployment("web"), new, memory=[replaced, todays]).memory
    assert (memory.level, memory.current.level) == (900 * MI, 300 * MI)


@pytest.mark.parametrize(("rss", "current"), [(200 * MI, 200 * MI), (0, None), (None, None)])
def test_page_cache_is_no_evidence_for_a_raise_where_the_rss_is_recorded(rss, current):
    memory = released(gigabytes=[(day, 2) for day in range(14)], rss=rss).memory
    assert (memory.current and memory.current.level, memory.is_cache) == (current, current is not None)


@pytest.mark.parametrize(("days", "counts"), [((10, 11, 12, 13), True), ((10, 11, 12), False)])
def test_a_young_release_that_is_throttled_too_confirms_the_throttling_before_it(days, counts):
    cpu = released(11, 12, 13, 13.75, throttled=[(day, 0.5) for day in days]).cpu
    assert (cpu.current or cpu).strain == (len(days) / 14 if counts else 0)


def test_the_kills_of_a_replica_set_that_still_has_replicas_count_although_its_pods_no_longer_run():
    crashing = {"kind": "ReplicaSet", "metadata": {"namespace": "shop", "name": "web-12"}, "spec": {"replicas": 1}}
    memory = released(12, 13, kills=[12], objects=[crashing]).memory
    assert (memory.strain, memory.current) == (1, None)


def test_a_stateful_set_has_a_usual_level_too():
    labels = {"namespace": "shop", "owner_kind": "StatefulSet", "owner_name": "db", "container": "app"}
    memory = Series(labels, HOURS, np.where(HOURS <= DAY, 900.0, 300.0))
    history = History(start=0, end=END, step=HOUR, coarse_step=HOUR, rate_window=300)
    found = lookback_of([deployment("db", kind="StatefulSet")], LongHistory([], [], [memory], [], [], [], history))
    assert found.workloads["StatefulSet shop/db"].containers["app"].memory.current.level == 300
