"""The one-line recipes of the manual run on the bundled example."""

import json
import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

PAGE = Path(__file__).parents[3] / "docs/plan.md"


def answer(arguments, results):
    options = ["--results", str(results), "--seeds", "1", "-j", "1", "--no-report", "-q", "-o", "json"]
    done = CliRunner().invoke(cli, [*arguments, *options])
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)


@pytest.mark.further_case
def test_every_recipe_is_evaluated_and_changes_only_its_own_field(tmp_path):
    """They share a directory, so that the unchanged cluster runs once."""
    section = PAGE.read_text().partition("### Recipes")[2].partition("\n## ")[0]
    recipes = re.findall(r"^stowplan (plan --example --set .*)", section, re.MULTILINE)
    assert len(recipes) == 6
    for recipe in recipes:
        report = answer(shlex.split(recipe), tmp_path)
        diffs = report["review"]["diffs"]
        values = [field["new"] for diff in diffs.values() for change in diff for field in change["fields"]]
        assert values == recipe.rpartition("=")[2].split(","), recipe
        assert [gap for gap in report["coverage"]["gaps"] if gap["candidates"]] == [], recipe
        assert any(row["median"] for row in report["differences"]), recipe
        assert {folder.name for folder in (tmp_path / "patches").iterdir()} == set(diffs)


def test_a_second_replica_repairs_the_drill_of_the_example(tmp_path):
    report = answer(["drill", "--example", "node", "--set", "deploy/login:replicas=2"], tmp_path)
    assert "degraded" in {drill["status"] for drill in report["baseline"]}
    assert {drill["status"] for drill in report["drills"]} == {"passed"}
