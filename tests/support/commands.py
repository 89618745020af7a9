"""Runs the command line in this process."""

import click
from click.testing import CliRunner

from stowplan_operator.cli import cli


def invoke(*arguments, code=0, **more):
    """Run `stowplan`, assert its exit code, and return the result."""
    result = CliRunner().invoke(cli, list(map(str, arguments)), prog_name="stowplan", catch_exceptions=False, **more)
    assert result.exit_code == code, result.output
    return result


def command_context(name, arguments):
    """Return the context of a command with these arguments, without running it.

    It has the group as its parent, because click caches the help option of a command's first context.
    """
    group = click.Context(cli, info_name="stowplan", **cli.context_settings)
    return cli.get_command(group, name).make_context(name, arguments, group)
