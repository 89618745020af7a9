"""The screen, JSON, the comment, the status and the exit code all follow the stored outcome."""

import json
import random
import shutil

import msgspec
import pytest
import yaml
from click.testing import CliRunner
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.review import ObjectChange, Review
from stowplan_autoscaling.experiment import compare, plan_of, read_comparison
from stowplan_autoscaling.questions.answer.change_answer import answer_of, headline_of
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, paired
from stowplan_autoscaling.questions.plan.concluding import concluded
from stowplan_autoscaling.questions.runs.executors.cell import folder_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.measuring import read_measures, write_measures
from stowplan_operator.cli import cli
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from stowplan_operator.planning.question import Answer
from support import priced_clusters
from support.commands import invoke
from support.drill_clusters import Cluster
from support.simulations import write

WEB = "Deployment shop/web"
IN_STATUS = {"No harm found": "NoHarm", "Caution": "Caution", "Harm": "Harm", "Not evaluated": "NotEvaluated"}


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    """Return the plan, the folder and the comparison of a change of nodes and replicas, with two seeds."""
    folder = tmp_path_factory.mktemp("outcome")
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    candidate = {
        "name": "proposed",
        "spec": {"cluster": {"nodeGroups": {"node": {"count": 3}}}},
        "patches": [{"target": target, "patch": {"spec": {"replicas": 3}}}],
    }
    candidates = [{"name": "current"}, candidate]
    document = scene(deployment(replicas=2), nodes=4, duration="2m", seeds=2, candidates=candidates, recording={})
    document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
    plan = plan_of(write(folder, document))
    return plan, folder / "out", compare(plan, str(folder / "out"), InProcess())


def with_random_figures(plan, results, rng):
    """Give the stored runs other costs, evictions and OOM kills, which the next command reads in place of running."""
    factors = rng.choice([(1, 1), (0.7, 0.7), (0.62, 0.69), (1.3, 1.3), (1.02, 1.02), (0.98, 1.4)])
    evictions = rng.choice([(0, 0), (0, 9), (20, 20)])
    kills = rng.choice([(0, 0), (0, 0), (0, 0), (5, 5), (0, 5)])
    for cell in plan.cells:
        place, folder = plan.seeds.index(cell.seed), folder_of(cell, str(results))
        measures = read_measures(folder)
        values = {"cost": 1000.0, "costPerMonth": 1000.0}
        if cell.candidate == "proposed":
            values = {name: cost * factors[place] for name, cost in values.items()}
            values |= {"evictions": evictions[place], "oomKills": kills[place], "oomKills.shop/web": kills[place]}
        write_measures(folder, replace(measures, values=measures.values | values))


@pytest.mark.slow
def test_every_front_end_agrees_with_the_stored_outcome(finished, tmp_path):
    plan, results, _ = finished
    results = shutil.copytree(results, tmp_path / "out")
    seen = set()
    for seed in range(36, 52):
        rng = random.Random(seed)
        with_random_figures(plan, results, rng)
        gates_harm, gates_cost = bool(seed & 1), bool(seed & 2)
        command = ["compare", "-f", plan.source, "--results", str(results), "--seeds", "2", "--no-report", "-q"]
        if gates_harm:
            command += ["--fail-on", "harm,not-evaluated"]
        if gates_cost:
            command += ["--max-cost-increase", "5%"]
        screen, comment, document = (
            CliRunner().invoke(cli, [*command, "-o", output]) for output in ("table", "markdown", "json")
        )
        stored = (results / "comparison.json").read_bytes()
        report = read_comparison(stored)
        outcome, headline = report.candidates[1].outcome, report.verdict.summary
        status = summary_of(Answer(report=report, results=""), has_change=True)

        assert json.loads(document.stdout) == json.loads(stored)
        assert json.loads(stored)["candidates"][1]["outcome"]["word"] == outcome.word
        assert headline.startswith(outcome.word)
        assert " ".join(screen.stdout.split()).startswith(headline)
        assert report.verdict.sentences[0] in comment.stdout.replace("\\", "")
        assert status["headline"] == IN_STATUS[outcome.word]
        assert float(status["candidates"][0]["savingPerMonth"]) == pytest.approx(-outcome.cost.unrounded, abs=0.01)
        passes = outcome.word in {"No harm found", "Caution"}
        assert (status["outcome"] == "NoHarm") == passes
        if passes:
            assert (f"{money(abs(outcome.cost.monthly), 'USD')} a month" in headline) == bool(outcome.cost.monthly)

        is_over_limit = gates_cost and any(rise.share > 0.05 for rise in outcome.gated_rises)
        fails = is_over_limit or (gates_harm and not passes)
        assert {screen.exit_code, comment.exit_code, document.exit_code} == {3 if fails else 0}
        for printed in (screen, comment):
            text = " ".join(printed.stdout.replace("\\", "").split())
            assert ("more, and the limit is 5%" in text) == is_over_limit
            assert ("Next: apply" in text or "above, apply" in text) == (passes and not fails)
            assert ("raise --max-cost-increase from 5%" in text) == (passes and is_over_limit)
        seen.add(outcome.word)
        if passes and is_over_limit:
            seen.add("over the limit")
    assert seen == {*IN_STATUS, "over the limit"}


def test_a_result_without_outcomes_gets_them_when_it_is_read(finished):
    *_, report = finished
    stored = msgspec.to_builtins(report)
    assert stored["candidates"][1].pop("outcome")["cost"]["monthly"] == pytest.approx(-730, abs=0.1)
    assert read_comparison(json.dumps(stored).encode()) == report


def with_evictions(report, before, after, *, is_of_workload):
    """Return the comparison with these evictions in each seed, as that of an edit of a workload or of a pool."""
    sides = tuple(
        replace(side, metrics=side.metrics | {"evictions": band(counts)}, evictions={WEB: sum(counts) / 2})
        for side, counts in zip(report.candidates, (before, after), strict=True)
    )
    pairs = list(zip(after, before, strict=True))
    difference = paired("proposed", "current", "evictions", pairs, better="lower", tolerance=1)
    change = ObjectChange(kind="NodePool", namespace="", name="default", action="changed", bearing="capacity")
    if is_of_workload:
        change = replace(change, kind="Deployment", namespace="shop", name="web", workloads=(WEB,))
    return concluded(replace(report, candidates=sides, differences=(difference,), review=Review(diff=(change,))))


@pytest.mark.parametrize(
    ("before", "after", "is_of_workload", "start"),
    [
        ((224, 213), (271, 228), True, "No harm found."),
        ((224, 213), (224, 292), False, "No harm found."),
        ((224, 213), (271, 228), False, "Caution: the change may cause about 31 more evictions"),
        ((10, 20), (70, 40), True, "Caution: the change may cause about 40 more evictions"),
        ((224, 213), (254, 243), True, "Caution: the change would cause about 30 more evictions"),
    ],
)
def test_evictions_are_a_caution_only_beyond_chance(finished, before, after, is_of_workload, start):
    report = with_evictions(finished[-1], before, after, is_of_workload=is_of_workload)
    assert headline_of(report)[0].startswith(start)
    assert (f"The evictions would hit {WEB}." in markdown(answer_of(report))) == start.startswith("Caution")


@pytest.mark.slow
def test_a_brief_outage_in_the_rollout_of_the_change_is_named_and_is_no_caution(tmp_path):
    cluster = Cluster(1, ["on-demand"]).deployment("web", 1, cpu="500m")
    cluster.of("Deployment")[0]["spec"]["strategy"] = {"type": "Recreate"}
    priced_clusters.plan(tmp_path, cluster, "-q", "--set=deploy/web:cpu=600m", "--set=deploy/web:cpuLimit=2")
    written = tmp_path / "out/simulation.yaml"
    simulation = yaml.safe_load(written.read_text())
    simulation["spec"]["settle"] = "0s"
    written.write_text(yaml.safe_dump(simulation))
    text = " ".join(invoke("compare", "-f", written, "--results", tmp_path / "again", "--no-report").stdout.split())
    assert text.startswith("No harm found.")
    assert f"Only while pods and nodes are replaced - {WEB} would be down for" in text


@pytest.mark.slow
def test_a_gate_that_one_alternative_fails_names_that_alternative(tmp_path):
    cluster = Cluster(1, ["on-demand"]).deployment("web", 2, cpu="500m")
    options = "-q", "--seeds=1", "--set=deploy/web:replicas=3,12", "--max-cost-increase=5%"
    text = priced_clusters.plan(tmp_path, cluster, *options, code=3)
    assert "Next: leave out the alternatives that fail --max-cost-increase 5% (12)" in text


@pytest.mark.parametrize(
    ("statuses", "word"),
    [(("failed",), "No harm found"), (("failed", "harm"), "Harm"), (("not evaluated",), "Not evaluated")],
)
def test_the_drills_of_a_change_count_in_its_outcome(finished, statuses, word):
    *_, report = finished
    current, proposed = report.candidates
    report = concluded(replace(report, candidates=(current, replace(proposed, drill_statuses=statuses))))
    status = summary_of(Answer(report=report, results=""), has_change=True)
    assert report.verdict.summary.startswith(word)
    assert status["headline"] == status["outcome"] == IN_STATUS[word]
