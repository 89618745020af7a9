"""Findings in the terminal, and users' text that a terminal would act on."""

from io import StringIO

import msgspec
import pytest
import yaml
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import deployment, node, play, scene
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_operator.cli import cli
from stowplan_operator.cli.output.run_tables import print_run
from support.kept_nodes import pdb, web
from support.pooled_scenes import pooled
from support.simulations import write

NASTY = "a\x1b[31mRED\x1b]0;T\x07\x9b"


def stowplan(*arguments):
    return CliRunner().invoke(cli, list(arguments), color=True)


def test_findings_are_cards_with_the_costliest_first(tmp_path):
    big = deployment("big", resources={"requests": {"cpu": "99"}})
    simulation = pooled(web(), pdb(maxUnavailable=0), big, pool={"initial": 3}, duration="3m")
    text = " ".join(stowplan("simulate", "-f", write(tmp_path, simulation)).stdout.split())
    places = [text.index(each) for each in ("1. Deployment shop/big had no ready pod", "2. Two nodes")]
    assert places == sorted(places)
    assert text.startswith("Deployment shop/big had no ready pod")
    assert "costs 292 a month" in text
    assert "Try Raise maxUnavailable from 0 to 1" in text


def test_many_findings_of_one_kind_do_not_hide_the_others(tmp_path):
    kills = [finding("oom-killed", [f"Deployment a/{number}"], kills=1) for number in range(30)]
    cost = FindingCost(monthly=5, currency="EUR", is_estimate=True)
    kept = finding("node-kept", ["NodePool a"], cost, cause="when-empty", nodes=1, names="n")
    report = play(tmp_path, scene(deployment(), duration="1m")).report
    screen = StringIO()
    print_run(msgspec.structs.replace(report, findings=("",), finding_details=(kept, *kills)), screen)
    text = " ".join(screen.getvalue().split())
    assert "costs 5.00 a month" in text
    assert text.count("OOM-killed") == 3  # The headline repeats the first.
    assert "and 28 more, which -o json shows" in text


@pytest.mark.parametrize("is_static", [True, False])
def test_control_characters_in_names_are_shown_and_not_sent(tmp_path, is_static):
    workload = deployment(resources={"requests": {"cpu": "99"}})
    workload["metadata"]["name"] = NASTY
    other = deployment("other")
    other["spec"]["template"]["spec"]["schedulerName"] = NASTY
    objects = [node(NASTY), workload, other]
    if is_static:
        (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(objects))
        result = stowplan("simulate", str(tmp_path / "objects.yaml"))
    else:
        result = stowplan("simulate", "-f", write(tmp_path, scene(*objects, duration="1m")))
    assert "\\x1b[31m" in result.output
    assert not {"\x1b", "\x07", "\x9b"} & set(result.output)
