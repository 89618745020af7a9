"""A comparison with noisy seeds has one saving on its screen, and a next step that fits its verdict."""

import re
import shlex

import msgspec
import pytest

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.runs.executors.cell import folder_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.measuring import read_measures, write_measures
from support.commands import invoke
from support.simulations import write


class WithCosts(InProcess):
    """An executor that gives each run a stated monthly cost."""

    def __init__(self, costs):
        self.costs = costs

    def run(self, cells, load, root, **options):
        for done in super().run(cells, load, root, **options):
            folder = folder_of(done.cell, root)
            measures = read_measures(folder)
            monthly = self.costs[done.cell.candidate][done.cell.seed]
            values = measures.values | {"costPerMonth": monthly, "cost": monthly / 730 / 30}
            write_measures(folder, msgspec.structs.replace(measures, values=values))
            yield done


def compared(folder, **costs):
    """Return the arguments of a comparison of three seeds, whose runs are finished and have these costs."""
    candidate = {"name": "fewer", "spec": {"cluster": {"nodeGroups": {"node": {"count": 2}}}}}
    document = scene(deployment(), nodes=4, duration="2m", seed=0, seeds=3, candidates=[{"name": "today"}, candidate])
    document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
    source = write(folder, document)
    compare(plan_of(source, most_seeds=3), str(folder / "out"), WithCosts(costs))
    return ["-f", source, "--results", str(folder / "out"), "--duration", "2m", "-j1", "--no-report", "-q"]


@pytest.mark.slow
def test_the_table_differs_by_the_saving_of_the_headline(tmp_path):
    """The seeds save 400, 420 and 400, while the medians differ by 410."""
    arguments = compared(tmp_path, today=[900, 910, 920], fewer=[500, 490, 520])
    text = " ".join(invoke("compare", *arguments, "--seeds", "3").stdout.split())
    assert "saves 400 USD a month (44%)" in text
    assert "fewer recommended 510 -44.0%" in text
    assert "today baseline 910" in text
    assert "Next: apply the settings of fewer" in text
    fewer = read_comparison((tmp_path / "out/comparison.json").read_bytes()).candidates[1]
    assert fewer.metrics["costPerMonth"].values == (500, 490, 520)
    assert sum(share.monthly_change for share in fewer.allocation.by_namespace) == pytest.approx(-400, abs=0.01)


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [("--seeds", "3"), ("--seeds=3",)])
def test_an_undecided_comparison_has_the_figures_of_its_table_and_asks_for_more_seeds(tmp_path, seeds):
    arguments = compared(tmp_path, today=[900, 910, 920], fewer=[905, 960, 1200])
    screen = invoke("compare", *seeds, *arguments, "--fail-on=harm").stdout
    text = " ".join(screen.split())
    assert "Undecided after 3 seeds: it may raise cost per month from 910 USD to 960 USD" in text
    assert re.search(r"fewer \D+ 960 ", text)
    assert "Next: compare again with --seeds 8" in text
    (command,) = [line for line in screen.splitlines() if line.startswith("stowplan compare")]
    assert shlex.split(command) == ["stowplan", "compare", *arguments[:6], "--fail-on", "harm", "--seeds", "8"]
