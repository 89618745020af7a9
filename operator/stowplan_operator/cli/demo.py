"""`stowplan demo` compares the two candidates of the bundled example."""

from __future__ import annotations

import click

from stowplan_autoscaling.base.text.one_line import one_line

from .compare import compare
from .example import FILES, example_directory
from .options.types import folder


@click.command(short_help="run the bundled example and write its report; needs no cluster")
@click.option(
    "--results", default="stowplan-demo", show_default=True, callback=folder, metavar="DIR",
    help="Directory for the results and report.html.",
)  # fmt: skip
@click.option("--duration", default="12h", show_default=True, metavar="TIME", help="Simulated time per run.")
@click.pass_context
def demo(ctx: click.Context, results: str, duration: str) -> None:
    """Simulate half a day of a bookshop under Karpenter: does bin-packing its batch Jobs save money?

    This runs `stowplan compare` on a larger Simulation than `stowplan init` writes, and takes a few
    minutes. For an answer in seconds, run `stowplan plan --example`.
    """
    click.echo(
        f"stowplan: simulating {one_line(duration)} of a bookshop, with and without bin-packing.\n"
        "This can take minutes; `stowplan plan --example` answers in seconds.",
        err=True,
    )
    arguments = ["-f", str(example_directory() / FILES[0]), "--duration", duration, "--seeds", "3"]
    with compare.make_context("demo", [*arguments, "--results", results], ctx.parent) as inner:
        try:
            compare.invoke(inner)
        except click.exceptions.Exit as end:
            if end.exit_code:
                raise
    click.echo(
        "stowplan: next, `stowplan drill --example` rehearses a lost zone, an upgrade and more traffic", err=True
    )
