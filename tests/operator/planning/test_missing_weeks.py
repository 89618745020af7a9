"""When the two weeks before the window are missing, the plan knows why."""

from dataclasses import replace

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Signal
from stowplan_autoscaling.questions.fitting.levels.records import read_levels
from stowplan_operator.planning import Inputs, prepared
from stowplan_operator.planning.recorder import keep_recording
from stowplan_operator.sources.prometheus import Client, PrometheusError
from support.weeks import END, TwoWeeks


@pytest.fixture
def recorded(tmp_path):
    return Inputs(snapshot=TwoWeeks().app("web", 0.2).write(tmp_path / "old.stowplan", with_levels=False)).connect()


@pytest.fixture(params=["error", "warning"])
def weeks_without(request, monkeypatch, recorded):
    """Return a function that reads the two weeks from a server that fails the queries with some text."""

    def read(text):
        def answer(client, query, *_):
            if text in str(query) and request.param == "error":
                raise PrometheusError(f"{client.name}: a store is away")
            if text in str(query):
                client.warnings["a store is away"] = None
            return []

        for method in ("over", "at", "spanning"):
            monkeypatch.setattr(Client, method, answer)
        live = Inputs(snapshot="cluster.json", prometheus_url="http://127.0.0.1:1", end=END).connect()
        return live.read_weeks(recorded.read_history())

    return read


def levels_of(sources, tmp_path):
    with prepared(sources, str(tmp_path / "out")) as written:
        return read_levels(plan_of(written.source).first)


def test_a_failed_query_about_nodes_leaves_the_usage(weeks_without):
    weeks = weeks_without("by (node")
    assert (Signal.CPU in weeks.series.signals, Signal.NODES in weeks.series.signals) == (True, False)
    assert not weeks.absence


def test_a_recording_keeps_why_the_usage_failed_without_the_address(weeks_without, recorded, tmp_path):
    weeks = weeks_without("container_memory_working_set_bytes")
    path = keep_recording(recorded, recorded.read_cluster(), recorded.read_history(), str(tmp_path), weeks)
    levels = levels_of(Inputs(snapshot=path), tmp_path)
    assert levels.cause == "query-failed"
    assert "a store is away" in levels.absence
    assert "127.0.0.1" not in levels.absence
    assert levels_of(Inputs(snapshot=path, no_peak=True), tmp_path) is None


def test_an_older_recording_has_left_them_out(recorded, tmp_path):
    assert levels_of(recorded, tmp_path).cause == "left-out"


def test_a_prometheus_that_was_not_found_differs_from_one_that_was_not_wanted(recorded, tmp_path):
    without = replace(recorded, absence="there is none")
    assert levels_of(replace(without, wants_prometheus=True), tmp_path).cause == "no-prometheus"
    assert levels_of(without, tmp_path).cause == "left-out"


def test_a_window_of_two_weeks_with_one_day_of_data_does_not_stand_alone(recorded):
    start = recorded.end - 14 * 86_400
    assert replace(recorded, start=start).read_weeks(replace(recorded.read_history(), start=start)) is not None
