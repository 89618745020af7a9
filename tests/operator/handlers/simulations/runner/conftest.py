"""A run of the operator, in the process of the test."""

from dataclasses import replace

import pytest

from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations.advice import with_novelty
from stowplan_operator.handlers.simulations.applied import new_answer
from stowplan_operator.handlers.simulations.runner import live, running
from stowplan_operator.handlers.simulations.runner.messages import Live, Request, RunError
from stowplan_operator.handlers.simulations.runs import result_of
from stowplan_operator.handlers.simulations.status import run_status
from support.status_schema import check_status


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Run a spec as the operator does. With a `snapshot`, that file stands in for the live cluster.

    The status of every run must be one that the shipped CRD accepts.
    """
    live_sources, with_page = live.live_sources, running._with_page
    monkeypatch.setattr(live, "load_connection", lambda *_: None)

    def run(spec, snapshot=None, trial=None, *, has_page=False, prometheus_url="", **fields):
        monkeypatch.setattr(running, "_with_page", with_page if has_page else lambda outcome, *_: outcome)
        monkeypatch.setattr(live, "live_sources", lambda *given: replace(live_sources(*given), snapshot=str(snapshot)))
        source = snapshot and Live(prometheus_url=prometheus_url)
        request = Request(name="x", spec=spec, seconds=0, memory=0, live=source, trial=trial, **fields)
        try:
            outcome = running.run_request(request, tmp_path / "run")
        except RunError as error:
            outcome = error.outcome
        if trial is None:
            simulation = observed({"metadata": {"generation": 1}, "spec": spec})
            result = new_answer(simulation, with_novelty(simulation, result_of(outcome)))
            check_status("Simulation", run_status(simulation, result, 0))
        else:
            check_status("SchedulerProfile", {"gate": {"generation": 1, "simulation": "x", **result_of(outcome)}})
        return outcome

    return run
