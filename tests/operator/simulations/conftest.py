"""A run of the operator, in the process of the test."""

from dataclasses import replace

import pytest

from stowplan_operator.simulations import live, running
from stowplan_operator.simulations.messages import Live, Request, RunError


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Run a spec as the operator does. With a `snapshot`, that file stands in for the live cluster."""
    live_sources, with_page = live.live_sources, running._with_page
    monkeypatch.setattr(live, "load_connection", lambda *_: None)

    def run(spec, snapshot=None, trial=None, *, has_page=False, **fields):
        monkeypatch.setattr(running, "_with_page", with_page if has_page else lambda outcome, *_: outcome)
        monkeypatch.setattr(live, "live_sources", lambda *given: replace(live_sources(*given), snapshot=str(snapshot)))
        request = Request(name="x", spec=spec, seconds=0, memory=0, live=snapshot and Live(), trial=trial, **fields)
        try:
            return running.run_request(request, tmp_path / "run")
        except RunError as error:
            return error.outcome

    return run
