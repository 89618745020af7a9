"""spec.metrics.sources in whole runs: what an HPA reads of them, and what its rows say."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from autoscaling.cosim.engine.scenes import Played, deployment, hpa, play, scene, steps, visits
from stowplan_autoscaling.demand.load.fleet import Fleet
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import AutoscalerSample
from support.keda_scenes import scaled_object
from support.simulations import write


def source(name: str, kind: str = "External", **more: Any) -> dict[str, Any]:
    return {"name": name, "type": kind, "demand": "visits", "value": "Rate", **more}


def metric(name: str, each: int, kind: str = "External") -> dict[str, Any]:
    target = {"type": "AverageValue", "averageValue": str(each)}
    return {"type": kind, kind.lower(): {"metric": {"name": name}, "target": target}}


def scaled_by(folder: Path, metrics: list[Any], sources: list[Any], **prometheus: str) -> Played:
    """A quarter of an hour with 60 requests a second."""
    simulation = scene(
        deployment(),
        hpa(metrics=metrics),
        demand=[visits(steps(("0s", 60)))],
        metrics={"sources": sources, "prometheus": prometheus},
        duration="15m",
    )
    return play(folder, simulation)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Pods", "External"])
@pytest.mark.parametrize("prometheus", [{}, {"scrapeInterval": "45s"}, {"scrapeInterval": "2m"}])
def test_a_rate_without_a_window_always_has_a_value(tmp_path: Path, kind: str, prometheus: dict[str, str]) -> None:
    """rate() needs two samples, whatever the scrape interval is. 60 at 25 per pod: three pods."""
    played = scaled_by(tmp_path, [metric("rps", 25, kind)], [source("rps", kind)], **prometheus)
    assert played.report.workloads[0].ready.final == 3
    assert all(row.value is not None for row in played.rows(AutoscalerSample) if row.seconds > 300)
    assert played.report.warnings == ()


def test_a_window_too_short_for_two_scrapes_is_simulated_with_a_warning(tmp_path: Path) -> None:
    played = scaled_by(tmp_path, [metric("rps", 25)], [source("rps", window="1m")])
    assert {row.reason for row in played.rows(AutoscalerSample)[5:]} == {"FailedGetExternalMetric"}
    (warning,) = played.report.warnings
    assert "spec.metrics.sources[0].window" in warning
    assert "at least 2m" in warning


def test_two_sources_of_the_same_measure_do_not_add_up(tmp_path: Path) -> None:
    sources = [source("rps", labels={"at": "ingress"}), source("calls", labels={"at": "mesh"})]
    played = scaled_by(tmp_path, [metric("rps", 25)], sources, scrapeInterval="15s")
    assert played.report.workloads[0].ready.final == 3


def test_a_row_names_the_metric_that_decided_though_its_name_holds_another_ones(tmp_path: Path) -> None:
    metrics, sources = [metric("rps", 100), metric("rps_api", 25)], [source("rps"), source("rps_api")]
    last = scaled_by(tmp_path, metrics, sources, scrapeInterval="15s").rows(AutoscalerSample)[-1]
    assert (last.metric, last.target, last.desired) == ("rps_api", 25, 3)


def test_how_old_an_external_metric_is_at_a_sync_hangs_on_the_seed(tmp_path: Path) -> None:
    """Prometheus and the HPA controller know nothing of each other's rhythm."""
    ages = set()
    for seed in range(4):
        simulation = scene(
            deployment(),
            hpa(metrics=[metric("rps", 25)]),
            demand=[visits(steps(("0s", 60)))],
            metrics={"sources": [source("rps")], "prometheus": {"scrapeInterval": "15s"}},
            seed=seed,
        )
        age = play(tmp_path, simulation).rows(AutoscalerSample)[-1].age
        assert age is not None
        ages.add(round(age, 2))
    assert len(ages) == 4
    assert max(ages) < 15


@pytest.mark.slow
def test_requests_of_a_pod_that_are_foreseen_are_those_that_it_serves(tmp_path: Path) -> None:
    """The load rises beyond what the pods can do and falls to nothing; another source reads the service in between."""
    series = {**steps(("0s", 20), ("12m", 0)), "spikes": [{"at": "1m", "rise": "4m", "duration": "9m", "height": 900}]}
    simulation = scene(
        deployment(resources={"limits": {"cpu": "1"}}),
        hpa(metrics=[metric("rps", 40, "Pods")], most=6),
        demand=[visits(series)],
        metrics={"sources": [source("rps", "Pods"), source("all")], "prometheus": {"scrapeInterval": "10s"}},
        duration="20m",
    )
    quick = [row.value for row in play(tmp_path, simulation).rows(AutoscalerSample)]
    with patch.object(Fleet, "foreseen", return_value=None):
        plain = [row.value for row in play(tmp_path, simulation).rows(AutoscalerSample)]
    assert quick == pytest.approx(plain, abs=0.002)
    assert (max(filter(None, quick)), quick[-1]) == pytest.approx((100, 0), abs=0.01)


def test_there_can_be_a_source_and_an_objective_for_as_many_entries_as_demand_can_have(tmp_path: Path) -> None:
    names = [f"n{number}" for number in range(1000)]
    slo = [{"name": name, "pending": "1m"} for name in names]
    metrics = {"sources": [source(name) for name in names]}
    document = scene(deployment(), demand=[visits(steps(("0s", 1)))], metrics=metrics, slo=slo)
    assert len(load_simulation(write(tmp_path, document)).spec.slo) == 1000


def two_services(*more: dict[str, Any]) -> dict[str, Any]:
    """Both are scaled by rps of their pods; web has a source of that."""
    scalers = [hpa(name, metrics=[metric("rps", 25, "Pods")]) for name in ("web", "api")]
    demand = [visits(steps(("0s", 60))), visits(steps(("0s", 10), ("3m", 110)), "api", "calls")]
    metrics = {"sources": [source("rps", "Pods"), *more]}
    return scene(deployment(), deployment("api"), *scalers, demand=demand, metrics=metrics, duration="20m")


def test_workloads_share_the_name_of_a_metric_of_pods(tmp_path: Path) -> None:
    played = play(tmp_path, two_services(source("rps", "Pods", demand="calls")))
    assert sorted(each.ready.final for each in played.report.workloads) == [3, 5]
    added = played.pods("Deployment shop/api")[1]
    assert added.created - added.waiting.metric - added.waiting.autoscaler == pytest.approx(180, abs=1)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ([], "no source of that name measures Deployment shop/api"),
        ([source("rps", "Pods")], "occurs twice"),
        ([source("rps", "Pods", demand="calls", window="5m")], "must have the value, window"),
        ([source("rps", "Pods", demand="calls", whenStale="Error")], "whenStale and freshFor of the first"),
    ],
)
def test_a_metric_of_pods_has_one_rule_and_a_source_per_workload(tmp_path: Path, more: list[Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        play(tmp_path, two_services(*more))


def quiet(*objects: dict[str, Any]) -> dict[str, Any]:
    """Requests for one pod, scraped every minute."""
    metrics = {"sources": [source("rps", "Pods"), source("s0-prometheus")]}
    return scene(deployment(), *objects, demand=[visits(steps(("0s", 20)))], metrics=metrics)


@pytest.mark.parametrize(
    "scaler",
    [
        hpa(metrics=[metric("rps", 25, "Pods")]),
        hpa(metrics=[metric("rps", 25, "Pods"), *hpa()["spec"]["metrics"]]),
        scaled_object(),
    ],
    ids=["pods", "pods beside cpu", "keda"],
)
def test_a_metric_is_as_old_as_its_scrape_whatever_the_api_stamps_on_it(tmp_path: Path, scaler: dict[str, Any]) -> None:
    rows = play(tmp_path, quiet(scaler)).rows(AutoscalerSample)[-4:]
    assert sorted((row.age or 0) // 15 for row in rows) == [0, 1, 2, 3]


def test_a_trigger_without_a_name_says_why_it_has_no_value(tmp_path: Path) -> None:
    """By default, KEDA takes an empty result as 0."""
    scaled = scaled_object()
    document = quiet(scaled)
    document["spec"]["metrics"]["sources"][1]["window"] = "30s"
    assert not play(tmp_path, document).times("KEDAScalerFailed")
    scaled["spec"]["triggers"][0]["metadata"]["ignoreNullValues"] = "false"
    first = next(each for each in play(tmp_path, document).sink.events if "ScalerFailed" in each.reason)
    assert "no metrics returned" in first.message


@pytest.mark.parametrize(("query", "warnings"), [("rps", 0), ("calls", 1)])
def test_other_queries_that_read_one_source_are_a_warning(tmp_path: Path, query: str, warnings: int) -> None:
    document = quiet(deployment("api"), scaled_object(), scaled_object("api", query))
    assert len(load_simulation(write(tmp_path, document)).warnings) == warnings


@pytest.mark.parametrize(("kind", "warnings"), [({"quota": {"limit": 100}}, 1), ({"partitions": {"count": 4}}, 0)])
def test_a_downstream_that_is_not_divided_is_a_warning(tmp_path: Path, kind: dict[str, Any], warnings: int) -> None:
    demand = [visits(steps(("0s", 100)), name=name, downstreams=["behind"]) for name in "ab"]
    report = play(tmp_path, scene(deployment(), demand=demand, downstreams=[{"name": "behind", **kind}])).report
    assert sum('"a", "b" do not share "behind"' in each for each in report.warnings) == warnings


@pytest.mark.parametrize("interval", ["15s", "1m"])
def test_the_rate_of_a_whole_demand_is_known_from_the_start(tmp_path: Path, interval: str) -> None:
    """Reads that fail until the second scrape would count towards a fallback of KEDA."""
    whole = {"metric": {"name": "rps"}, "target": {"type": "Value", "value": "60"}}
    played = scaled_by(tmp_path, [{"type": "External", "external": whole}], [source("rps")], scrapeInterval=interval)
    assert all(row.value == pytest.approx(60, rel=0.01) for row in played.rows(AutoscalerSample))


@pytest.mark.parametrize(("sources", "warnings"), [((), 1), (("api",), 0)])
def test_names_of_triggers_help_only_with_sources_of_these_names(
    tmp_path: Path, sources: tuple[str, ...], warnings: int
) -> None:
    named = scaled_object("api", "calls")
    named["spec"]["triggers"][0]["name"] = "api"
    document = quiet(deployment("api"), scaled_object(), named)
    document["spec"]["metrics"]["sources"] += [source(name) for name in sources]
    assert len(load_simulation(write(tmp_path, document)).warnings) == warnings


@pytest.mark.parametrize("kind", ["Pods", "Object"])
def test_custom_metrics_get_stale_as_their_source_says(tmp_path: Path, kind: str) -> None:
    """Scraped every minute and fresh for 30 s: two of four syncs have a value."""
    wanted, described = metric("rps", 100, kind), {}
    if kind == "Object":
        wanted["object"]["describedObject"] = {"kind": "Ingress", "name": "shop"}
        described = {"object": "Ingress/shop"}
    played = scaled_by(tmp_path, [wanted], [source("rps", kind, whenStale="Error", freshFor="30s", **described)])
    assert sum(row.value is not None for row in played.rows(AutoscalerSample)[-8:]) == 4
