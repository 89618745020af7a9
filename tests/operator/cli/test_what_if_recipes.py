"""The recipes about many workloads run on the bundled example."""

import json
import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from stowplan_operator.cli.example import RECORDING, example_directory

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

DOCS = Path(__file__).parents[3] / "docs"
PAGES = (DOCS / "reference/set.md").read_text() + (DOCS / "plan.md").read_text().partition("## Plan for growth")[2]
RECIPES = "".join(re.findall(r"```sh\n(.*?)```", PAGES, re.DOTALL))
SMALLER, GROWTH = re.findall(r"^stowplan (.*)", RECIPES, re.MULTILINE)


@pytest.fixture
def answer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def answer(recipe):
        done = CliRunner().invoke(cli, [*shlex.split(recipe), "--seeds=1", "-j1", "--no-report", "-q", "-ojson"])
        assert done.exit_code == 0, done.output
        return json.loads(done.stdout)

    return answer


def costs(report):
    assert [gap for gap in report["coverage"]["gaps"] if gap["candidates"]] == []
    return {candidate["name"]: candidate["metrics"]["costPerMonth"]["median"] for candidate in report["candidates"]}


def test_a_pattern_changes_the_requests_of_a_namespace(answer):
    """The diff needs only the end of the example's recording, and --example takes no --history."""
    last_minutes = shlex.join(["--snapshot", str(example_directory() / RECORDING), "--history", "5m"])
    diff = answer(SMALLER.replace("--example", last_minutes))["review"]["diffs"]["proposed"]
    assert len(diff) >= 3
    assert {(change["kind"], change["namespace"]) for change in diff} == {("Deployment", "bookshop")}
    assert all(field["path"].endswith("requests.cpu") for change in diff for field in change["fields"])


def test_more_load_costs_more(answer):
    cost = costs(answer(GROWTH))
    assert cost["current"] < cost["load-1.5x"] < cost["load-2x"]
