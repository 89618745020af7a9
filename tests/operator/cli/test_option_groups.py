"""--help lists every option once, the common ones first."""

import re

import click
import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli


@pytest.mark.parametrize("name", ["plan", "tune", "drill"])
def test_the_common_options_come_before_those_of_prometheus(name):
    text = CliRunner().invoke(cli, [name, "--help-all"]).stdout.partition("Common options:")[2]
    listed = re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE)
    options = [each for each in cli.get_command(click.Context(cli), name).params if isinstance(each, click.Option)]
    assert sorted(listed) == sorted(["--help", *(max(each.opts, key=len) for each in options if not each.hidden)])
    assert listed.index("--output") < 12 < listed.index("--prometheus-url")


def test_the_two_shortcuts_of_plan_stand_side_by_side_among_the_first_options():
    text = CliRunner().invoke(cli, ["plan", "--help"]).stdout.partition("Common options:")[2]
    assert re.findall(r"^  (--[\w-]+)", text, re.MULTILINE)[:3] == ["--example", "--no-replay", "--quick"]


@pytest.mark.parametrize("word", ["--all-rows", "--max-input", "--executor", "misses-a-limit"])
def test_only_the_full_help_has_what_is_rarely_needed(word):
    first, full = (CliRunner().invoke(cli, ["plan", flag], terminal_width=300).stdout for flag in ("-h", "--help-all"))
    assert word not in first
    assert word in full
    assert "--help-all" in first


def test_the_first_help_lists_twelve_commands_and_says_how_to_see_the_rest():
    first, full = (CliRunner().invoke(cli, [flag]).stdout for flag in ("--help", "--help-all"))
    row = re.compile(r"^  ([a-z]+)  +[a-z]", re.MULTILINE)
    assert len(row.findall(first)) == 12
    assert "--help-all" in first
    assert row.findall(full) == cli.list_commands(click.Context(cli))
