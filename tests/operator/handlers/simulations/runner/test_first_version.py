"""A gate compares a profile's first version with the default-scheduler that places its pods today."""

import pytest
import yaml

from stowplan_operator.handlers.simulations.runner import running
from stowplan_operator.handlers.simulations.runner.messages import Request, Trial
from support.provider_settings import aks, configuration, packing


@pytest.mark.parametrize(
    ("today", "verdict"),
    [(None, "Passed"), (configuration(packing()), "Failed"), (aks(packing()), "Failed")],
    ids=["stock", "packing", "packing on AKS"],
)
def test_a_first_version_that_spreads_fails_where_the_default_packs(repository, tmp_path, monkeypatch, today, verdict):
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    spec = yaml.safe_load((repository / "examples/gate/scenario.yaml").read_text())["spec"]
    if today:
        spec["schedulerProfiles"] = {"configuration": today}
    trial = Trial(current=None, proposed={"schedulerName": "packer"}, require="NoWorse", max_backtest_error_percent=25)
    outcome = running.run_request(Request(name="x", spec=spec, seconds=60, memory=0, trial=trial), tmp_path)
    assert outcome.verdict == verdict
