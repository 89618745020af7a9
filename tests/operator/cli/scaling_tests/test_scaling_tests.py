"""ScalingTest files, and how their expectations are settled, on a virtual clock."""

from __future__ import annotations

import math
from io import BytesIO
from xml.etree.ElementTree import fromstring

import pytest
import yaml

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator.cli.scaling_tests.cluster import ChangeError
from stowplan_operator.cli.scaling_tests.junit import junit_xml
from stowplan_operator.cli.scaling_tests.running import Case, Status, Surroundings, run_steps
from stowplan_operator.cli.scaling_tests.scrapes import Freshness
from stowplan_operator.cli.scaling_tests.selectors import selectors_without_series
from stowplan_operator.cli.scaling_tests.spec import read_test
from stowplan_operator.sources.prometheus import PrometheusError

CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "load"}}


def written(folder, *steps, **spec):
    spec = {"steps": [{"name": f"s{number}", **step} for number, step in enumerate(steps)], **spec}
    path = folder / "test.yaml"
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "ScalingTest", "metadata": {"name": "t"}, "spec": spec}
    path.write_text(yaml.safe_dump(document))
    return str(path)


def expecting(**expectation):
    return {"expect": [{"query": "replicas", **expectation}]}


def run(
    folder,
    values,
    *steps,
    change=lambda _: None,
    stop_at=math.inf,
    on_warning=pytest.fail,
    freshness=lambda _: Freshness(),
    **more,
):
    """`values`: seconds since the start -> the values of the series."""
    clock = [0.0]
    around = Surroundings(
        **more,
        scrapes=lambda _: lambda: freshness(clock[0]),
        change=change,
        on_warning=on_warning,
        query=lambda _: [({"pod": f"p{number}"}, value) for number, value in enumerate(values(clock[0]))],
        stop=lambda: clock[0] >= stop_at,
        clock=lambda: clock[0],
        sleep=lambda seconds: clock.__setitem__(0, round(clock[0] + max(seconds, 1e-6), 6)),
    )
    return list(run_steps(read_test(written(folder, *steps)), around))


def outcomes(cases):
    return [(case.status.value, round(case.seconds)) for case in cases]


@pytest.mark.parametrize(
    ("values", "expectation", "outcome"),
    [
        (lambda t: [4 if t >= 12 else 2], {"equals": 4}, ("passed", 15)),
        (lambda t: [4 if t >= 12 else 2], {"equals": 4, "within": "13s"}, ("passed", 13)),
        (lambda t: [4 if t >= 12 else 2], {"equals": 4, "within": "11s"}, ("failed", 11)),
        (lambda t: [4], {"atLeast": 3, "atMost": 5, "for": "32s"}, ("passed", 32)),
        (lambda t: [9 if 19 < t < 21 else 4], {"atMost": 5, "within": "0s", "for": "1m"}, ("failed", 20)),
        (lambda t: [9 if 19 < t < 21 else 4], {"atMost": 5, "within": "30s", "for": "1m"}, ("passed", 85)),
        (lambda t: [4, 9], {"atMost": 5, "within": "0s"}, ("failed", 0)),
        (lambda t: [-1], {"atLeast": 0, "within": "0s"}, ("failed", 0)),
        (lambda t: [], {"atMost": 5, "within": "10s"}, ("failed", 10)),
        (lambda t: [math.nan], {"within": "0s"}, ("failed", 0)),
        (lambda t: [0] * (t >= 5), {}, ("passed", 5)),
    ],
)
def test_an_expectation_must_begin_by_its_deadline_and_last(tmp_path, values, expectation, outcome):
    assert outcomes(run(tmp_path, values, expecting(**expectation))) == [outcome]


def test_a_failure_shows_the_values_and_skips_later_steps(tmp_path):
    made = []
    first, second = run(tmp_path, lambda t: [4, 9], expecting(atMost=5, within="5s"), expecting(), change=made.append)
    assert first.message == 'after 5 s: expected at most 5, got 9 {pod="p1"}'
    assert (second.status, second.message, len(made)) == (Status.SKIPPED, "step s0 did not pass", 1)


def test_prometheus_may_be_down_before_the_deadline_and_is_an_error_at_it(tmp_path):
    def values(t):
        if t < 20:
            raise PrometheusError("down")
        return [1]

    assert outcomes(run(tmp_path, values, expecting(within="1m"))) == [("passed", 20)]
    assert outcomes(run(tmp_path, values, expecting(within="10s"))) == [("error", 10)]


def test_a_refused_change_is_an_error_and_its_expectations_are_skipped(tmp_path):
    def refuse(_):
        raise ChangeError("forbidden")

    assert outcomes(run(tmp_path, lambda t: [1], expecting(), change=refuse)) == [("error", 0), ("skipped", 0)]


def test_a_stop_skips_the_rest(tmp_path):
    cases = run(tmp_path, lambda t: [], expecting(), expecting(), stop_at=3)
    assert [(case.status, case.message) for case in cases] == [(Status.SKIPPED, "interrupted")] * 2


def test_files_are_applied_before_inline_objects(tmp_path):
    (tmp_path / "app.yaml").write_text(yaml.safe_dump({**CONFIG_MAP, "metadata": {"name": "app"}}))
    test = read_test(written(tmp_path, {"files": ["*.yaml"], "apply": [CONFIG_MAP], **expecting()}))
    assert [each["metadata"]["name"] for each in test.spec.steps[0].apply] == ["app", "load"]


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ({}, "no step has an expect list"),
        (expecting(equal=1), r"expect\[0\].equal: unknown field; did you mean equals"),
        (expecting(equals=1, atMost=2), "equals excludes"),
        (expecting(atLeast=3, atMost=2), "is above atMost"),
        (expecting(throughout=True), r"expect\[0\].throughout: .*step"),
        (expecting(throughout="step"), "would end at once"),
        (expecting(throughout="test"), "would end at once"),
        (expecting(within="soon"), r"expect\[0\].within"),
        (expecting(query="up > bool 0"), "add equals: 1"),
        ({"patch": [{"kind": "Deployment"}], **expecting()}, r"patch\[0\]: needs an apiVersion"),
        ({"delete": [{**CONFIG_MAP, "metadata": {}}], **expecting()}, r"delete\[0\]: needs metadata.name"),
        ({"files": ["absent.yaml"], **expecting()}, "absent.yaml"),
    ],
)
def test_a_mistake_is_named(tmp_path, step, message):
    with pytest.raises(InputError, match=message):
        read_test(written(tmp_path, step))


def test_junit_counts_cases_and_keeps_text_as_text():
    cases = [Case("up", 'a < "b"\x1b', status, 1.5, "<x>\x00") for status in Status]
    (suite,) = fromstring(junit_xml("t", cases, 6))
    assert [suite.get(name) for name in ("tests", "failures", "errors", "skipped")] == ["4", "1", "1", "1"]
    assert [[child.tag for child in case] for case in suite] == [[], ["failure"], ["error"], ["skipped"]]
    assert suite[1].get("name").startswith('a < "b"')
    assert suite[1][0].get("message").startswith("<x>")


def growing(seconds):
    return [1 + seconds // 10]


def until(replicas, **other):
    """Return a step that waits for so many replicas, beside another expectation."""
    return {"expect": [{"query": "replicas", **other}, {"query": "replicas", "atLeast": replicas}]}


@pytest.mark.parametrize(
    ("ceiling", "outcome"),
    [
        ({"atMost": 2, "throughout": "step"}, ("failed", 20)),
        ({"atMost": 2, "throughout": "step", "within": "5m", "for": "5s"}, ("failed", 20)),
        ({"atMost": 3, "throughout": "step"}, ("passed", 20)),
        ({"atMost": 3, "throughout": "step", "for": "27s"}, ("passed", 27)),
        ({"atMost": 3, "throughout": "test"}, ("failed", 30)),
        ({"atMost": 5, "throughout": "test"}, ("passed", 40)),
        ({"atLeast": 2, "throughout": "step"}, ("failed", 0)),
        ({"atLeast": 2, "throughout": "step", "within": "1m"}, ("passed", 20)),
    ],
)
def test_an_expectation_can_hold_throughout_its_step_or_the_test(tmp_path, ceiling, outcome):
    cases = run(tmp_path, growing, until(3, name="bound", **ceiling), {}, expecting(atLeast=5))
    assert outcomes(case for case in cases if case.name == "bound") == [outcome]


def test_a_ceiling_that_was_not_watched_to_the_end_does_not_pass(tmp_path):
    steps = until(3, atMost=9, throughout="test"), expecting(atLeast=5)
    assert [case.status for case in run(tmp_path, growing, *steps, stop_at=25)] == ["passed", "skipped", "skipped"]
    first, *_ = run(tmp_path, lambda t: [] if t == 5 else growing(t), *steps)
    assert (first.status, first.values) == (Status.FAILED, "last none, range 1")


def test_an_expectation_that_lapses_fails_unless_once_is_enough(tmp_path):
    lapsed, other = run(tmp_path, growing, until(3, atMost=2))
    assert outcomes([lapsed, other]) == [("failed", 20), ("passed", 20)]
    assert lapsed.message.startswith("it held, but not at the end of its step: expected at most 2, got 3")
    for mended in ({"atMost": 2, "once": True}, {"atMost": 3}):
        assert outcomes(run(tmp_path, growing, until(3, **mended))) == [("passed", 0), ("passed", 20)]


def test_a_junit_report_has_the_values_and_the_warnings(tmp_path):
    cases = run(tmp_path, growing, until(3, atMost=3))
    shown = [element.text for element in fromstring(junit_xml("t", cases, 20, ["a doubt"])).iter("system-out")]
    assert shown == ["last 1, range 1", "last 3, range 1 to 3", "a doubt"]


def test_once_excludes_throughout(tmp_path):
    with pytest.raises(InputError, match="once excludes throughout"):
        read_test(written(tmp_path, expecting(once=True, throughout="step")))


@pytest.mark.parametrize(
    ("query", "missing"),
    [
        ("sum(gone) or vector(0)", ["gone"]),
        ("there + (sum(rate(gone[1m])) or vector(0))", ["gone"]),
        ("gone or lost or vector(0)", ["gone", "lost"]),
        ("(gone unless there) or vector(0)", ["gone"]),
        ("absent(lost) * (sum(gone) or vector(0))", ["gone"]),
        ("(absent_members > 0) or vector(0)", ["absent_members"]),
        ("sum(gone offset 1m) or vector(0)", ["gone"]),
        ("absent(gone)", []),
        ("absent_over_time(gone[5m])", []),
        ("absent(gone) or gone == 0", []),
        ("there unless on (pod) gone", []),
        ("gone or there", []),
        ("sum(there or gone) or vector(0)", []),
        ("vector(1)", []),
    ],
)
def test_a_selector_may_lack_series_only_where_the_query_allows_it(query, missing):
    found = selectors_without_series(query, lambda selector: selector.name == "there")
    assert list(map(str, found)) == missing


CHANGE = {"apply": [CONFIG_MAP]}
CEILING = {"atMost": 3, "throughout": "step", "for": "10s"}


def scraped(*values):
    """Return the values and the freshness of scrapes at -10 s, 20 s, 50 s and so on. None is a missed scrape."""

    def number(seconds):
        return min(int(seconds + 10) // 30, len(values) - 1)

    def freshness(seconds):
        moment = -math.inf if values[number(seconds)] is None else 30 * number(seconds) - 10
        return Freshness(scraped=moment, metric="replicas", patience=60)

    return lambda seconds: [values[number(seconds)] or 0], freshness


@pytest.mark.parametrize(
    ("scrapes", "steps", "expected"),
    [
        ((0, 5), [CHANGE | expecting(equals=0, within="40s")], [("failed", 40)]),
        ((0, 5), [CHANGE, expecting(equals=0, within="40s")], [("failed", 40)]),
        ((0, 5), [expecting(equals=0)], [("passed", 0)]),
        ((0, 5), [CHANGE | expecting(equals=5, within="5s")], [("passed", 20)]),
        ((0, None, 5), [CHANGE | expecting(equals=5, within="5s")], [("passed", 50)]),
        ((0,), [CHANGE | expecting(equals=0, within="5s")], [("error", 65)]),
        ((1, 6), [CHANGE | expecting(**CEILING)], [("failed", 20)]),
        ((6, 1), [CHANGE | expecting(**CEILING)], [("passed", 30)]),
        ((1, 6), [expecting(**CEILING | {"throughout": "test"}), CHANGE], [("failed", 20)]),
        ((1, None, 1), [expecting(**CEILING | {"atLeast": 1, "for": "30s"})], [("passed", 50)]),
        ((1, None), [expecting(**CEILING | {"for": "30s"})], [("error", 85)]),
    ],
)
def test_only_a_scrape_after_the_changes_settles_an_expectation(tmp_path, scrapes, steps, expected):
    values, freshness = scraped(*scrapes)
    assert outcomes(run(tmp_path, values, *steps, freshness=freshness)) == expected


@pytest.mark.parametrize(("value", "outcome"), [(2, ("passed", 10)), (4, ("failed", 5))])
def test_a_missed_scrape_of_one_exporter_explains_only_a_lower_value(tmp_path, value, outcome):
    step = expecting(**CEILING, atLeast=3)
    cases = run(tmp_path, lambda t: [value if t == 5 else 3], step, freshness=lambda t: Freshness(is_partial=t == 5))
    assert outcomes(cases) == [outcome]


@pytest.mark.parametrize(("pending", "outcome"), [(5, ("failed", 40)), (0, ("passed", 35))])
def test_a_scrape_before_the_controllers_react_passes_nothing(tmp_path, pending, outcome):
    def freshness(seconds):
        """Return the last of the scrapes at -29 s, 1 s and 31 s."""
        return Freshness(scraped=seconds - (seconds - 1) % 30, patience=60)

    step = CHANGE | expecting(equals=0, within="40s")
    assert outcomes(run(tmp_path, lambda t: [pending if t >= 31 else 0], step, freshness=freshness)) == [outcome]


@pytest.mark.parametrize(
    ("bounds", "missed", "outcome"),
    [
        ({"equals": 2}, {0}, ("failed", 10)),
        ({"atLeast": 2}, {0}, ("passed", 0)),
        ({"atMost": 2}, {0, 5, 10}, ("passed", 10)),
    ],
)
def test_an_upper_bound_waits_for_an_exporter_that_missed_a_scrape(tmp_path, bounds, missed, outcome):
    step = expecting(**bounds, within="10s")
    cases = run(
        tmp_path, lambda t: [2 if t in missed else 7], step, freshness=lambda t: Freshness(is_partial=t in missed)
    )
    assert outcomes(cases) == [outcome]


def test_a_deadline_waits_until_a_scrape_can_show_the_changes(tmp_path):
    def freshness(seconds):
        return Freshness(scraped=1 if seconds < 31 else 31, patience=60)

    step = CHANGE | expecting(equals=5, within="20s")
    assert outcomes(run(tmp_path, lambda t: [5 if t >= 31 else 0], step, freshness=freshness)) == [("passed", 35)]


def test_data_of_unknown_age_passes_at_once_with_a_warning(tmp_path):
    warnings, unknown = [], Freshness(doubts=["it is a rule"])
    cases = run(tmp_path, growing, CHANGE | expecting(), freshness=lambda _: unknown, on_warning=warnings.append)
    assert outcomes(cases) == [("passed", 0)]
    assert warnings == ['"replicas" may have seen old values, as its last scrape is unknown: it is a rule']


def test_a_long_wait_shows_its_values_and_a_broken_ceiling_ends_it(tmp_path):
    lines = []
    cases = run(tmp_path, growing, until(20, atMost=4, throughout="step"), on_wait=lines.append)
    assert outcomes(cases) == [("failed", 40), ("skipped", 0)]
    assert lines == ["replicas (30 s); last 4, range 1 to 4"] * 2


def test_the_hpa_example_can_be_piped_in_and_has_what_the_manual_shows(repository):
    text = (repository / "examples/scaling-test/hpa.yaml").read_bytes()
    assert read_test("-", BytesIO(text)).metadata.name == "hpa"
    shown = (repository / "docs/check.md").read_text(encoding="utf-8").split("```yaml")[1].split("```")[0]
    assert yaml.safe_load(shown)["expect"] == yaml.safe_load(text)["spec"]["steps"][1]["expect"]


def test_a_folder_of_kustomize_must_be_rendered(tmp_path):
    (tmp_path / "kustomization.yaml").write_text("resources: [load.yaml]")
    with pytest.raises(InputError, match="kubectl kustomize"):
        read_test(written(tmp_path, {"files": ["."], **expecting()}))
