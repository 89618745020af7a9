"""`stowplan init` writes an example to edit."""

from __future__ import annotations

import shlex
from pathlib import Path

import click

from stowplan_autoscaling.base.text.one_line import one_line

from .example import FILES, write_all_examples, write_example
from .options.types import folder


@click.command(short_help="write an example Simulation to edit")
@click.argument("directory", default=".", callback=folder)
@click.option("--examples", is_flag=True, help="Write the folder of examples that the manual uses instead.")
def init(directory: str, *, examples: bool = False) -> None:
    """Write an example Simulation, its workloads and its scheduler profiles to DIRECTORY (default: this one).

    Existing files are never overwritten.
    """
    if examples:
        target = Path(directory, "examples")
        write_all_examples(target)
        click.echo(one_line(f"Wrote the manual's examples to {target}."))
        return
    write_example(Path(directory))
    simulation = shlex.quote(str(Path(directory, FILES[0])))
    click.echo(one_line(f"Wrote {', '.join(str(Path(directory, name)) for name in FILES)}."))
    click.echo(one_line(f"Next: stowplan compare -f {simulation}"))
