"""The gates on harm and on cost, and the seeds that a comparison adds for them."""

import json

import click
import msgspec
import pytest
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.runs.executors.cell import folder_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.measuring import read_measures, write_measures
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling
from stowplan_operator.cli import cli
from stowplan_operator.cli.options.gate import max_cost_increase_option
from stowplan_operator.planning.gate import cost_objections, statuses_of, tripped
from support.simulations import write

GATES = ("harm", "worse", "trade-off")


def simulation(folder, *, nodes=4, replicas=1, price="1"):
    """Write a candidate against one replica on four nodes."""
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    candidate = {
        "name": "x",
        "spec": {"cluster": {"nodeGroups": {"node": {"count": nodes}}}},
        "patches": [{"target": target, "patch": {"spec": {"replicas": replicas}}}],
    }
    document = scene(deployment(), nodes=4, duration="2m", seeds=2, candidates=[{"name": "today"}, candidate])
    if price:
        document["spec"]["cluster"]["nodeGroups"][0]["price"] = price
    return write(folder, document)


@pytest.fixture(scope="module")
def dearer(tmp_path_factory):
    """A fifth node: 730 USD a month, or 25%."""
    folder = tmp_path_factory.mktemp("dearer")
    source = simulation(folder, nodes=5)
    compare(plan_of(source), str(folder / "out"), InProcess())
    return ["-f", source, "--results", str(folder / "out"), "--no-report", "-q", "-o", "json"]


@pytest.mark.parametrize(
    ("option", "code"),
    [
        ("--fail-on=harm", 0),
        ("--fail-on=worse", 3),
        ("--max-cost-increase=730", 0),
        ("--max-cost-increase=729", 3),
        ("--max-cost-increase=25%", 0),
        ("--max-cost-increase=24.5%", 3),
        ("--max-cost-increase=0", 3),
    ],
)
def test_cost_is_no_harm_and_has_its_own_threshold(dearer, option, code):
    result = CliRunner().invoke(cli, ["compare", *dearer, option])
    assert result.exit_code == code, result.stderr
    assert [each["kind"] for each in json.loads(result.stdout)["rulings"]] == ["price"]


@pytest.mark.parametrize("text", ["", "-5", "nan", "inf", "5%%", "1,000", "$5"])
def test_a_threshold_is_a_plain_number_or_a_percentage(text):
    command = click.command()(max_cost_increase_option(lambda **_: None))
    result = CliRunner().invoke(command, [f"--max-cost-increase={text}"])
    assert result.exit_code == 2
    assert "such as 5%" in result.output


def test_without_prices_only_a_percentage_can_clear_more_nodes(tmp_path):
    report = compare(plan_of(simulation(tmp_path, nodes=5, price="")), str(tmp_path / "out"), InProcess())
    assert cost_objections(report, 30, is_percent=True) == []
    assert "no node has a price" in cost_objections(report, 10_000, is_percent=False)[0]


def test_more_replicas_at_the_same_cost_pass_and_are_named(tmp_path):
    report = compare(plan_of(simulation(tmp_path, replicas=2)), str(tmp_path / "out"), InProcess())
    assert tripped(statuses_of(report), GATES) == []
    assert "cuts node-loss risk" in report.verdict.summary
    assert report.verdict.summary.endswith("but raises replica-hours by 100%.")


def test_interrupted_drills_leave_no_verdict_and_can_be_resumed(tmp_path):
    def interrupt(_):
        raise KeyboardInterrupt

    plan, out = plan_of(simulation(tmp_path, nodes=2)), tmp_path / "out"
    with pytest.raises(KeyboardInterrupt):
        compare(plan, str(out), InProcess(), more_rulings=interrupt)
    assert not (out / "comparison.json").exists()
    compare(plan, str(out), InProcess(), more_rulings=lambda _: [])
    assert (out / "comparison.json").exists()


def test_a_saving_that_makes_a_drill_worse_is_a_trade_off(tmp_path):
    harm = Ruling(candidate="x", kind="harm", check="drill", text="makes the loss of a zone worse", blocks=True)
    plan = plan_of(simulation(tmp_path, nodes=2))
    report = compare(plan, str(tmp_path / "out"), InProcess(), more_rulings=lambda _: [harm])
    assert tripped(statuses_of(report), GATES) == ["harm", "trade-off"]
    assert harm.text in report.verdict.summary


class WithKills(InProcess):
    """An executor that adds an OOM kill to the measures of some runs."""

    def __init__(self, runs):
        self.runs = runs

    def run(self, cells, load, root, **options):
        for done in super().run(cells, load, root, **options):
            if (done.cell.candidate, done.cell.seed) in self.runs:
                measures = read_measures(folder_of(done.cell, root))
                values = measures.values | {"oomKills": 1, "oomKills.shop/web": 1}
                write_measures(folder_of(done.cell, root), msgspec.structs.replace(measures, values=values))
            yield done


@pytest.mark.slow
@pytest.mark.parametrize(
    ("killed", "seeds", "status", "said"),
    [
        ([], 2, "recommended", "no outcome gets worse."),
        ([("x", 0), ("x", 1)], 2, "trade-off", "raises OOM kills of shop/web from 0 to 1"),
        ([("x", 0), ("x", 2), ("today", 2)], 3, "recommended", "no outcome gets worse beyond noise."),
        ([("x", 0)], 4, "inconclusive", "Undecided after 4 seeds: it may raise OOM kills of shop/web"),
    ],
)
def test_seeds_are_added_only_while_the_judge_is_undecided(tmp_path, killed, seeds, status, said):
    plan = plan_of(simulation(tmp_path, nodes=2), seed=0, most_seeds=4)
    report = compare(plan, str(tmp_path / "out"), WithKills(killed))
    assert (len(report.seeds), report.is_complete) == (seeds, True)
    assert status in statuses_of(report)
    assert tripped(statuses_of(report), GATES) == ([] if status == "recommended" else ["harm", "trade-off"])
    assert said in report.verdict.summary
