"""`stowplan plan` without a change speaks of the user's own nodes and options."""

import json
import re
import shlex

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_operator.cli import cli
from stowplan_operator.cli.options.repeating import repeated_options
from stowplan_operator.cli.plan import INPUT_NAMES
from support.commands import command_context


def planned(folder, *arguments):
    usual = ["--seeds", "1", "-j1", "--no-report", "--results", str(folder)]
    result = CliRunner().invoke(cli, ["plan", *map(str, arguments), *usual], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output, json.loads((folder / "comparison.json").read_text())


def first_screen(folder, replay_over_bill):
    """Return the unfolded part of the stored answer, as if the real cluster had cost less than its replay."""
    report = read_comparison((folder / "comparison.json").read_bytes())
    cost = next(total for total in report.backtest.totals if total.name == "cost")
    backtest = replace(report.backtest, totals=(replace(cost, recorded=cost.predicted / replay_over_bill),))
    return markdown(answer_of(replace(report, backtest=backtest))).split("<details>")[0]


@pytest.mark.slow
@pytest.mark.shares_runs
def test_a_replay_lists_the_real_nodes_and_names_none_that_it_launched(tmp_path, repository):
    text, report = planned(tmp_path, "--snapshot", repository / "examples/bookshop/generated.stowplan", "--details")
    service_nodes = [f"pool-00{number}" for number in range(1, 9)]
    job_nodes = [f"pool-batch-00{number}" for number in range(1, 6)]
    assert sorted(node["name"] for node in report["nodes"]) == ["node-0", *service_nodes, *job_nodes]
    assert re.search(r"pool-002 +m5.xlarge +6% +2% +146 +spare +consolidationPolicy is\s+WhenEmpty", text)
    assert not re.search(r"default-\d", text)
    (current,) = report["candidates"]
    assert 0 < current["findings"][0]["cost"]["monthly"] < current["allocation"]["byNamespace"][-1]["monthly"]
    rows = re.findall(r"^  (?:Used by|Requested, but|Not requested)\D+([\d,]+) ", text, re.MULTILINE)
    assert "This cluster costs 1,851 USD a month" in text
    assert sum(int(amount.replace(",", "")) for amount in rows[-3:]) == 1851
    assert "The replay costs" not in first_screen(tmp_path, replay_over_bill=1.03)
    assert "The replay costs" in first_screen(tmp_path, replay_over_bill=1.2)


@pytest.mark.slow
def test_the_printed_command_plans_the_fix(tmp_path, repository):
    snapshot = repository / "tests/cases/reports/spread-keeps-nodes-unnamed/cluster.json"
    text, report = planned(tmp_path, "--snapshot", snapshot, "--no-prometheus")
    assert "This cluster costs an estimated" in text
    assert "--prices" in text
    assert not re.search(r" spec\.", text)
    spare = [node for node in report["nodes"] if node["state"] == "spare"]
    assert [node["blockers"][0]["cause"] for node in spare] == ["required-spread"] * 6
    _, fixed = planned(tmp_path, *shlex.split(re.search(r"^ +stowplan plan (.*)", text, re.MULTILINE)[1]))
    before, after = (candidate["metrics"]["cost"]["median"] for candidate in fixed["candidates"])
    assert after < 0.7 * before


def test_a_suggested_command_repeats_the_inputs_without_secrets():
    inputs = "--history 6h --end 2026-12-01T18:00:00Z --cluster-label a=b --context prod".split()
    secrets = ["--prometheus-header", "Key: hunter2", "--prometheus-url", "https://me:hunter2@example.com"]
    repeated = repeated_options(command_context("plan", [*inputs, *secrets, "--seeds", "3"]), INPUT_NAMES)
    assert sorted(repeated) == sorted([*inputs, "--prometheus-header", "...", "--prometheus-url", "..."])
