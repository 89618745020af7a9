"""`stowplan completion`: prints a shell completion script."""

from __future__ import annotations

import click
from click.shell_completion import get_completion_class


@click.command(short_help="print the completion script for bash, zsh or fish")
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
@click.pass_context
def completion(ctx: click.Context, shell: str) -> None:
    """Print a script that completes stowplan's commands and options.

    \b
    Examples:
      source <(stowplan completion bash)
      stowplan completion fish > ~/.config/fish/completions/stowplan.fish
    """  # noqa: D301 - click looks for the character \b
    script = get_completion_class(shell)
    assert script is not None
    click.echo(script(ctx.find_root().command, {}, "stowplan", "_STOWPLAN_COMPLETE").source())


def offer_file_names(command: click.Command) -> None:
    """Let the shell complete file names for arguments, and for options whose help shows a file or a folder."""
    for param in command.params:
        takes_path = (param.metavar or "").endswith(("FILE", "DIR", "FOLDER", "PATH"))
        if param.type is click.STRING and (takes_path or isinstance(param, click.Argument)):
            # The readers check the path, and word its errors.
            param.type = click.Path(readable=False)
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            offer_file_names(subcommand)
