"""Which of the wanted runs have a process."""

import asyncio
from dataclasses import replace

import pytest
from prometheus_client import CollectorRegistry

from stowplan_operator.handlers.objects import Objects
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations import child, service
from stowplan_operator.handlers.simulations.metrics import SimulationMetrics
from stowplan_operator.handlers.simulations.planning import Work
from stowplan_operator.handlers.simulations.runner.messages import RunError, Trial
from stowplan_operator.handlers.simulations.runner.prometheus_secret import endpoint_of
from stowplan_operator.handlers.simulations.runs import Run
from stowplan_operator.handlers.simulations.settings import SimulationSettings, allowance_of
from stowplan_operator.handlers.workers.deployments import DeploymentSettings


def wanted(name, trial=None):
    owner = observed({"metadata": {"name": name, "uid": name}})
    allowance = allowance_of({}, SimulationSettings())
    return Run(key=name, kind="Simulation", owner=owner, simulation=owner, allowance=allowance, trial=trial)


def test_one_run_at_a_time_and_a_gate_takes_the_slot(monkeypatch, tmp_path):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    gate = wanted("gate", Trial(current=None, proposed={}, require="NoWorse", max_backtest_error_percent=25))

    async def play():
        events = asyncio.Queue()

        async def endless(request, **_):
            events.put_nowait(f"{request.name} starts")
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(0)
                events.put_nowait(f"{request.name} ends")

        monkeypatch.setattr(service, "run_child", endless)
        metrics = SimulationMetrics(CollectorRegistry(), Objects())
        runs = service.SimulationService(None, SimulationSettings(), DeploymentSettings(namespace="ns"), metrics)
        for work, expected in (
            ([wanted("b"), wanted("c")], ["b starts"]),
            ([wanted("a"), wanted("b")], []),
            ([wanted("a"), wanted("b"), gate], ["b ends", "gate starts"]),
            ([wanted("b")], ["gate ends", "b starts"]),
        ):
            runs.carry_out(Work(runs=work))
            assert [await events.get() for _ in expected] == expected
            assert len(runs.known.results) == 1
        await runs.stop()
        assert (events.get_nowait(), events.empty(), runs.known.results) == ("b ends", True, {})

    asyncio.run(play())


def test_a_restarted_operator_finds_the_files_of_its_run_and_removes_the_others(monkeypatch, tmp_path):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))

    async def play():
        found = asyncio.Queue()

        async def endless(request, folder, max_disk, tell):
            found.put_nowait([each.name for each in tmp_path.glob("*/*")])
            (tmp_path / folder / request.name).touch()
            tell("comparing")
            await asyncio.Event().wait()

        monkeypatch.setattr(child, "_run", endless)
        for name, files in (("a", []), ("a", ["a"]), ("b", [])):
            metrics = SimulationMetrics(CollectorRegistry(), Objects())
            runs = service.SimulationService(None, SimulationSettings(), DeploymentSettings(namespace="ns"), metrics)
            runs.carry_out(Work(runs=[wanted(name)]))
            assert (await found.get(), runs.known.results[name]["progress"]) == (files, "comparing")
            await runs.stop()

    asyncio.run(play())


def test_retries_wait_behind_a_question_that_was_due_before_them(monkeypatch, tmp_path):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    trial = Trial(current=None, proposed={}, require="NoWorse", max_backtest_error_percent=25)
    first, second, healthy = wanted("a", trial), wanted("b"), wanted("c")
    again = [replace(run, key=f"{run.key} again", failures=1) for run in (first, second)]

    async def play():
        metrics = SimulationMetrics(CollectorRegistry(), Objects())
        runs = service.SimulationService(None, SimulationSettings(), DeploymentSettings(namespace="ns"), metrics)
        started = []
        for work in ([first, second, healthy], [again[0], second, healthy], [*again, healthy], again):
            runs.carry_out(Work(runs=work))
            started += runs.known.results
        await runs.stop()
        return started

    assert asyncio.run(play()) == ["a", "b", "c", "a again"]


def test_only_the_first_prometheus_gets_the_secret(tmp_path):
    urls = ("https://mimir.test", "https://other.test")
    settings = SimulationSettings(live=True, prometheus=urls, prometheus_secret=str(tmp_path))
    metrics = SimulationMetrics(CollectorRegistry(), Objects())
    runs = service.SimulationService(None, settings, DeploymentSettings(namespace="ns"), metrics)
    first, other = (allowance_of({"live": {"prometheusURL": url}}, settings).live for url in urls)
    with pytest.raises(RunError, match=r"prometheusSecret.*none of the keys token"):
        runs._live(first, [])
    (tmp_path / "token").write_text("\ufeffhunter2\r\n")
    assert (runs._live(first, []).secret, runs._live(other, []).secret) == ({"token": "hunter2"}, {})


@pytest.mark.parametrize("key", ["headers", "tls.crt", "tls.key", "ca.crt", "token"])
def test_an_error_about_the_secret_quotes_no_value(tmp_path, key):
    with pytest.raises(RunError, match="prometheusSecret") as refused:
        endpoint_of("https://mimir.test", {key: "hunter2\nhunter2"}, tmp_path)
    assert "hunter2" not in str(refused.value)


def test_a_run_in_the_operators_pod_gets_the_allowed_memory():
    assert allowance_of({}, SimulationSettings(max_memory=6 << 30)).memory == 6 << 30
