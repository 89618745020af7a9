"""The lookback knows how long each container ran, when its settings last changed, and how large its cache is."""

from copy import deepcopy

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.records import LastChange
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory, lookback_of
from stowplan_autoscaling.questions.fitting.output import timestamp
from support.recorded_cluster import START, hpa
from support.tuning import deployment

DAY, HOUR, MI = 86_400, 3600, 2**20
END = START + 14 * DAY
HOURS = np.arange(START + HOUR, END + 1, HOUR, dtype=float)
WEB = deployment("web", "500m", limits={"cpu": "1"})


def series(value, since=14, until=0, **labels):
    """Return a value from `since` days ago to `until` days ago."""
    times = HOURS[(END - since * DAY < HOURS) & (END - until * DAY >= HOURS)]
    owner = {"namespace": "shop", "owner_kind": "Deployment", "owner_name": "web", "container": "app"}
    return Series(owner | labels, times, np.full(len(times), float(value)))


def cpu(*arguments):
    return series(*arguments, resource="cpu")


def use(objects=(WEB,), cores=None, limits=(), throttled=(), **signals):
    signals = {Signal[name.upper()]: found for name, found in signals.items()}
    owners = History(start=START, end=END, step=HOUR, coarse_step=HOUR, rate_window=300, signals=signals)
    cores = cores or [series(0.2)]
    history = LongHistory(cores, cores, [series(300 * MI)], throttled, [], limits, owners)
    return lookback_of(objects, history).workloads["Deployment shop/web"]


@pytest.mark.parametrize(
    ("requests", "days_ago", "earlier"),
    [
        pytest.param([cpu(2, 14, 3), cpu(0.5, 3)], 3, 2, id="a cut"),
        pytest.param([cpu(2), cpu(0.5, 3)], 3, 2, id="an evicted pod keeps the old request"),
        pytest.param([cpu(0.5, 14, 5), cpu(2, 5, 3), cpu(0.5, 3)], 3, 2, id="a rollback"),
        pytest.param([cpu(2)], 0, 2, id="after the history"),
        pytest.param([cpu(0.5, 3), series(1, resource="memory")], 3, 0, id="it had no request"),
    ],
)
def test_the_last_change_of_a_request_is_found(requests, days_ago, earlier):
    change = use(requests=requests).containers["app"].cpu_change
    assert (change.seconds_ago, change.request) == (pytest.approx(days_ago * DAY, abs=HOUR), earlier)


@pytest.mark.parametrize(
    ("requests", "is_known"),
    [
        pytest.param([cpu(0.5, 14, 3), cpu(0.5, 3)], True, id="a new image"),
        pytest.param([cpu(0.5, 3)], False, id="requests are scraped since three days"),
        pytest.param([], False, id="requests are not scraped"),
    ],
)
def test_without_another_value_nothing_has_changed(requests, is_known):
    found = use(requests=requests)
    assert (found.containers["app"].cpu_change, found.shows_changes) == (None, is_known)


def replica_set(days_ago, request):
    value = deployment(f"web-{days_ago}", request, kind="ReplicaSet", limits={"cpu": "1"})
    owner = {"kind": "Deployment", "name": "web", "controller": True}
    value["metadata"] |= {"creationTimestamp": timestamp(END - days_ago * DAY), "ownerReferences": [owner]}
    return value


def test_without_series_the_replica_sets_of_the_snapshot_show_the_change():
    found = use([WEB, replica_set(40, "900m"), replica_set(2, "500m"), replica_set(1, "500m")])
    assert found.containers["app"].cpu_change == LastChange(seconds_ago=2 * DAY, request=0.9)
    assert (found.containers["app"].memory_change, found.shows_changes) == (None, True)
    assert use([WEB, replica_set(400, "900m"), replica_set(300, "500m")]).containers["app"].cpu_change is None


@pytest.mark.parametrize(
    ("before", "setting", "has_changed"), [(50, "target", True), (3, "min", True), (9, "max", False)]
)
def test_a_change_of_the_target_or_the_minimum_is_a_change_of_the_hpa(before, setting, has_changed):
    labels = {"metric_name": "cpu", "metric_target_type": "utilization"} if setting == "target" else {"bound": setting}
    today = {"target": 70, "min": 2, "max": 60}[setting]
    recorded = Series(
        {"namespace": "shop", "horizontalpodautoscaler": "web", **labels},
        HOURS,
        np.where(HOURS < END - DAY, float(before), today),
    )
    change = use([WEB, hpa("web")], hpa_settings=[recorded]).hpa_change
    assert change == (LastChange(seconds_ago=DAY) if has_changed else None)


def test_throttling_is_measured_since_the_limit_was_lowered():
    found = use(limits=[cpu(4, 14, 0.25), cpu(1, 0.25)], throttled=[series(0.9, 0.25)]).containers["app"]
    assert (found.cpu.strain, found.cpu_change.limit) == (1, 4)


@pytest.mark.parametrize(
    ("kind", "spans", "days"),
    [
        ("Deployment", [(14, 0)], 14),
        ("Deployment", [(14, 13), (1, 0)], 2),
        ("Deployment", [(8, 7.75), (0.25, 0)], 0.5),
        ("CronJob", [(day + 0.04, day) for day in range(3)], 2 + 1 / 24),
    ],
)
def test_days_without_samples_are_no_history(kind, spans, days):
    workload = deepcopy(WEB) | {"kind": kind}
    cores = [series(0.2, *span, owner_kind=kind) for span in spans]
    owners = History(start=START, end=END, step=HOUR, coarse_step=HOUR, rate_window=300)
    (found,) = lookback_of([workload], LongHistory(cores, cores, [], [], [], [], owners)).workloads.values()
    assert found.seconds_of("app") == pytest.approx(days * DAY)


@pytest.mark.parametrize(
    ("facts", "size"), [({"rss": 250, "cache": 900}, 1150), ({"cache": 900}, 1200), ({"rss": 250}, 0)]
)
def test_the_page_cache_adds_to_the_rss_or_else_to_the_working_set(facts, size):
    peaks = [series(amount * MI, fact=fact) for fact, amount in facts.items()]
    assert use(memory_peaks=peaks).containers["app"].memory_with_cache == size * MI


@pytest.mark.parametrize(
    ("facts", "size"),
    [({"rss": 50, "cache": 900}, 250), ({"cache": 900}, 300), ({"rss": 50, "cache": 900, "mapped": 0}, 0), ({}, 0)],
)
def test_the_cache_in_a_working_set_is_unknown_without_the_mapped_series(facts, size):
    peaks = [series(amount * MI, fact=fact) for fact, amount in facts.items()]
    assert use(memory_peaks=peaks).containers["app"].unknown_cache == size * MI
