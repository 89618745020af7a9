"""Values from before a step. Real stores evaluate the queries on recorded samples, at the time of a virtual clock."""

from functools import partial

import pytest
import requests

from stowplan_operator.cli.scaling_tests.running import Surroundings, run_steps
from stowplan_operator.cli.scaling_tests.scrapes import Scrapes
from stowplan_operator.cli.scaling_tests.spec import ScalingTest
from stowplan_operator.sources.prometheus import PrometheusError, QueryError
from support.prometheus import PROMETHEUS, VICTORIA, serving

pytestmark = pytest.mark.slow

STEP = 1_767_600_001
"""The step's changes are made at this time, one second after a full minute."""
SCRAPES = range(-896, 200, 10)
LATE = [second for second in SCRAPES if not 0 < second < 20]
ENDED = [second for second in SCRAPES if second < 0]
CEILING = {"within": "0s", "throughout": "step", "for": "10s"}


def changing(before, after, at=0):
    return lambda second: before if second < at else after


def burst(second):
    return 9 if 10 < second < 30 else 1


SERIES = [
    ("up", "", SCRAPES, changing(1, 1)),
    ("doubled", "web-0", LATE, changing(100, 200)),
    ("halved", "web-0", LATE, changing(200, 100)),
    ("doubled_beside_ended", "web-0", LATE, changing(100, 200)),
    ("doubled_beside_ended", "web-1", SCRAPES, changing(100, 100)),
    ("doubled_beside_ended", "web-2", ENDED, changing(100, 100)),
    ("burst", "web-0", SCRAPES, burst),
    ("burst", "web-1", ENDED, changing(1, 1)),
    ("pending", "", SCRAPES, changing(0, 3)),
    ("calm", "", SCRAPES, changing(0, 0)),
    ("fallen", "", SCRAPES, changing(3, 1)),
    ("added_before_total", "", SCRAPES, changing(0, 1, at=-60)),
    ("added_after_total", "", SCRAPES, changing(0, 1)),
    ("added_twice_total", "", SCRAPES, lambda second: (second > -120) + (second > 0)),
    ("cpu_total", "web-0", SCRAPES, lambda second: max(second, 0)),
    ("cpu_total", "web-1", ENDED, changing(0, 0)),
    ("errors_total", "", SCRAPES, changing(0, 0)),
    ("failures_total", "", SCRAPES, lambda second: max(second, 0)),
    ("long_gone", "", SCRAPES[:10], changing(1, 1)),
]


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def url(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("old-values")
    lines = [
        f'{name}{{job="web",instance="a",pod="{pod}"}} {value(second)} {STEP + second}\n'.replace(',pod=""', "")
        for name, pod, seconds, value in SERIES
        for second in seconds
    ]
    # This exporter is scraped every two seconds. New pods first show at 4.1 seconds, just after a whole one.
    for name, value in (("up", changing(1, 1)), ("late_pending", changing(0, 3, at=3))):
        for second in range(-300, 200, 2):
            lines.append(f'{name}{{job="quick",instance="a"}} {value(second)} {STEP + second}.1\n')
    (folder / "history").write_text("".join(lines) + "# EOF\n")
    with serving(folder / "history", folder / "store", request.param) as url:
        yield url


def check(url, expectation, away_from=1000, interval="5s"):
    """Return the status of an expectation, the second at which its step ended, and the warnings."""
    clock, warnings = [0.0], []

    def ask(query):
        if clock[0] >= away_from:
            raise PrometheusError("away")
        reply = requests.get(f"{url}/api/v1/query", {"query": query, "time": STEP + clock[0]}, timeout=60).json()
        if "error" in reply:
            raise QueryError(reply["error"])
        data = reply["data"]
        result = [{"metric": {}, "value": data["result"]}] if data["resultType"] == "scalar" else data["result"]
        return [
            (series["metric"], [(at, float(value)) for at, value in series.get("values") or [series["value"]]])
            for series in result
        ]

    load = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "load"}}
    step = {"name": "s", "apply": [load], "expect": [{"name": "it", "within": "20s", **expectation}]}
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "ScalingTest", "metadata": {"name": "t"}}
    around = Surroundings(
        change=lambda _: None,
        query=lambda query: [(labels, points[0][1]) for labels, points in ask(query)],
        scrapes=partial(Scrapes, ask=ask, clock=lambda: clock[0]),
        on_warning=warnings.append,
        clock=lambda: clock[0],
        sleep=lambda seconds: clock.__setitem__(0, round(clock[0] + max(seconds, 1e-3), 3)),
    )
    (case,) = run_steps(ScalingTest.model_validate(head | {"spec": {"steps": [step], "interval": interval}}), around)
    return case.status, clock[0], warnings


@pytest.mark.parametrize(
    ("expectation", "status"),
    [
        ({"query": "max(doubled)", "atMost": 150}, "failed"),
        ({"query": "max(doubled)", "atLeast": 150, "within": "5s"}, "passed"),
    ],
)
def test_a_late_sample_decides_without_a_warning(url, expectation, status):
    assert check(url, expectation) == (status, 25, [])


def test_a_ceiling_begins_with_the_first_sample_from_after_the_step(url):
    assert check(url, {"query": "max(halved)", "atMost": 150, **CEILING}) == ("passed", 35, [])


@pytest.mark.parametrize(
    ("expectation", "status"),
    [
        ({"query": "count(burst)", "atLeast": 2}, "passed"),
        ({"query": "max(burst)", "atLeast": 9}, "passed"),
        ({"query": "max(burst)", "atLeast": 9, "within": "5s"}, "failed"),
        ({"query": "max(burst)", "atMost": 9, **CEILING}, "passed"),
    ],
)
def test_an_ended_series_is_named_after_two_scrapes_and_30_seconds_and_changes_no_result(url, expectation, status):
    warning = '"it" may have seen old values: no sample from after the step came for burst of pod web-1'
    assert check(url, expectation) == (status, 55, [warning])


def test_an_ended_series_hides_no_late_sample_and_no_broken_ceiling(url):
    assert check(url, {"query": "max(doubled_beside_ended)", "atMost": 150})[0] == "failed"
    assert check(url, {"query": "max(burst)", "atMost": 5, **CEILING})[:2] == ("failed", 15)


def test_an_outage_during_the_wait_for_an_ended_series_adds_no_error(url):
    status, _, warnings = check(url, {"query": "count(burst)", "atLeast": 2}, away_from=10)
    assert (status, len(warnings)) == ("passed", 1)


@pytest.mark.parametrize(
    "expectation",
    [
        {"query": "max_over_time(sum(pending)[1m:1m])", "equals": 0},
        {"query": "max_over_time(sum(pending)[1m:1m])", "equals": 0, "for": "30s"},
        {"query": "max_over_time(sum(fallen)[10m:10s])", "atLeast": 3, "for": "30s"},
        {"query": "increase(added_before_total[10m])", "atLeast": 1},
        {"query": "increase(added_before_total[10m]) # of [1s]", "atLeast": 1, "for": "30s"},
        {"query": "increase(added_twice_total[10m])", "atLeast": 2},
        {"query": "sum(rate(failures_total[10m])) or vector(0)", "atMost": 0.1},
    ],
)
def test_a_pass_that_rests_on_the_old_part_of_a_range_warns(url, expectation):
    status, _, (warning,) = check(url, expectation)
    assert status == "passed"
    assert "may have seen old values: a range of" in warning


@pytest.mark.parametrize(
    "expectation",
    [
        {"query": "sum(rate(cpu_total[1m]))", "atLeast": 0.2, "within": "1m"},
        {"query": "sum(rate(failures_total[5m]))", "atLeast": 0.01},
        {"query": "scalar(sum(rate(failures_total[5m])))", "atLeast": 0.01},
        {"query": "increase(added_after_total[10m])", "atLeast": 1},
        {"query": "rate(errors_total[5m])", "atMost": 0.01, "throughout": "step", "for": "30s"},
        {"query": "max_over_time(sum(calm)[1m:])", "equals": 0, "for": "30s"},
        {"query": "pending - max_over_time(pending[5m] offset 1m)", "equals": 3},
        {"query": "absent(long_gone) and on () calm", "equals": 1},
    ],
)
def test_a_pass_that_the_values_after_the_step_bear_out_has_no_warning_of_a_range(url, expectation):
    status, _, warnings = check(url, expectation)
    assert (status, [warning for warning in warnings if "last scrape is unknown" not in warning]) == ("passed", [])


def test_a_subquery_without_a_step_after_the_last_scrape_warns(url):
    expectation = {"query": "max_over_time(sum(late_pending)[1m:1m])", "equals": 0}
    status, second, (warning,) = check(url, expectation, interval="500ms")
    assert (status, second) == ("passed", 4.5)
    assert "may have seen old values: a range of" in warning


@pytest.mark.parametrize(
    ("expectation", "status"),
    [
        ({"query": 'sum(calm{pod="wbe"}) or vector(0)'}, "error"),
        ({"query": 'sum(calm{pod="wbe"}) or vector(0)', "throughout": "step", "for": "10s"}, "error"),
        ({"query": 'sum(calm{pod="wbe"}) or vector(0)', "mayBeAbsent": True}, "passed"),
        ({"query": 'max(calm{pod="wbe"} or calm)'}, "passed"),
        ({"query": "sum(long_gone) or vector(0)"}, "passed"),
    ],
)
def test_a_pass_does_not_rest_on_a_selector_that_never_had_a_series(url, expectation, status):
    assert check(url, {"atMost": 2, **expectation})[0] == status
