"""The questions of the kind suite, and what their answers must say.

CI has no kubelet, so tests/integration asks the same questions on its control plane.
"""

import yaml

from integration.simulation_bench import conditions


def example_question(repository, executor):
    spec = yaml.safe_load((repository / "examples/question/simulation.yaml").read_text())["spec"]
    return {**spec, "run": {"executor": executor}}


def assert_example_saves(status):
    assert conditions(status)["Harmless"] == "True Passed"
    assert status["lastResult"]["outcome"] == "NoHarm"
    assert float(status["lastResult"]["candidates"][0]["savingPerMonth"]) > 0


def live_question(setting, executor):
    return {"duration": "5m", "run": {"executor": executor, "live": {}}, "change": {"set": [setting]}}


def assert_live_outcome(status, outcome):
    """Assert the outcome. The only harm that the suite asks about is a memory limit below the usage."""
    assert status["lastResult"]["outcome"] == outcome
    if outcome == "Harm":
        assert "raise the memory limit" in status["lastResult"]["findings"][0]["fix"]


def short_review(repository, executor):
    """Return the shipped review with a lookback, since a short history gets advice only in a chosen window."""
    run = yaml.safe_load((repository / "deploy/kustomize/review/simulation.yaml").read_text())["spec"]["run"]
    return {"duration": "30m", "run": {**run, "executor": executor, "tune": {"lookback": "30m"}}}


def assert_review_advises(status):
    advice = status["lastResult"]["advice"]
    assert advice["repairCount"] + advice["changeCount"] > 0
