"""`load` multiplies what a workload is asked for, and the answer names the limit that stops it."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.pull_requests import HPA, workload

pytestmark = pytest.mark.slow


def answer(write, argument, *others):
    """Plan for two replicas that are exactly at their HPA's target of 80%, which allows nine."""
    usage = {"type": "Resource", "resource": {"name": "cpu", "current": {"averageValue": "400m"}}}
    hpa = {**HPA, "status": {"currentReplicas": 2, "desiredReplicas": 2, "currentMetrics": [usage]}}
    write([workload(cpu="500m", replicas=2), hpa, *others], [], [])
    options = "plan --snapshot cluster.yaml --no-prometheus --seeds 1 -j1 --no-report --results out --set"
    done = CliRunner().invoke(cli, [*options.split(), argument])
    assert done.exit_code == 0, done.output
    return " ".join(done.output.split())


def test_growth_names_the_maximum_that_it_meets_and_writes_no_patch(write):
    text = answer(write, "deploy/*:load=2x,6x")
    assert "2x: The run met no new limit" in text
    assert "at maxReplicas (9)" in text.partition("First limit")[2].partition("6x:")[2]
    assert "patches" not in text
    assert not Path("out/patches").exists()


def test_the_limit_of_the_nodes_comes_before_that_of_the_replicas(write):
    text = answer(write, "hpa/web:load=6x", workload("large", cpu="6"))
    assert "cpu, and even the best node" in text.partition("First limit")[2].partition("Try")[0]


def test_a_load_that_is_not_known_cannot_be_multiplied(write):
    text = answer(write, "deploy/*:load=2x", workload("api"), workload("off", replicas=0))
    assert "o load was recorded for Deployment default/api, so" in text
    assert "No harm found" not in text
    assert "First limit" not in text


def test_the_answer_shows_values_and_the_folders_have_the_key_too(write):
    text = answer(write, "hpa/web:max=+50%,20").partition("Change")[2]
    assert " +50% HPA " in text
    assert "max-" not in text
    assert {folder.name for folder in Path("out/patches").iterdir()} == {"max-plus-50-percent", "max-20"}


def test_the_headline_uses_the_verdict_of_an_alternative_that_is_not_evaluated(write):
    bounds = {
        "apiVersion": "v1",
        "kind": "LimitRange",
        "metadata": {"name": "bounds", "namespace": "default"},
        "spec": {"limits": [{"type": "Container", "max": {"memory": "4Gi"}}]},
    }
    text = answer(write, "deploy/web:memoryLimit=2Gi,8Gi", bounds)
    assert "Harm at 8Gi. Not evaluated at 2Gi." in text.partition("Change")[0]


def test_the_headline_names_each_harmful_alternative(write):
    """The headline was only about the alternative that had a gap, or about the least bad one."""
    text = answer(write, "deploy/web:cpu=600m,64")
    assert "Harm at 64." in text.partition("Change")[0]
    assert "No harm found at 600m." in text.partition("Change")[0]


@pytest.mark.further_case
def test_the_first_limit_is_one_that_does_harm(tmp_path):
    """The example's worker is at its maximum for longer than the storefront, and its messages are still in time."""
    options = "plan --example --set deploy/*/*:load=2x --seeds 1 -j1 --no-report -q --results"
    text = " ".join(CliRunner().invoke(cli, [*options.split(), str(tmp_path)]).output.split())
    assert "bookshop/storefront would stay at maxReplicas" in text.partition("First limit")[2].partition("Try")[0]
