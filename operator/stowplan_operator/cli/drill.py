"""`stowplan drill` rehearses the loss of a zone, an upgrade or more traffic, without touching the cluster."""

from __future__ import annotations

import re
from typing import Any

import click

from .compare import OUTPUTS, check_executor, executor_option
from .example import example_recording
from .options.gate import fail_on_option
from .options.settings import ClusterCommand
from .options.types import duration, folder, given_options, max_input_option
from .plan import (
    EXCLUDED_BY_EXAMPLE,
    INPUT_NAMES,
    history_option,
    input_options,
    namespace_option,
    no_peak_option,
    patch_option,
    set_option,
)

_OF_DRILLS = ("nodes", "drains", "factor", "ramp", "max_surge", "max_unavailable")
_OF_CHANGE = ("files", "base", "sets", "patches", "namespace", "migrate", "scheduler_for")


def _nodes(ctx: click.Context, param: click.Parameter, value: str | None) -> str | None:
    if value is not None and not re.fullmatch(r"[0-9]{1,5}|(100|[0-9]{1,2})%", value):
        raise click.BadParameter(f'"{value}" must be a number or a percentage such as 3 or 10%', ctx, param)
    return value


def _factor(ctx: click.Context, param: click.Parameter, value: float | None) -> float | None:
    if value is not None and not 1 < value <= 100:
        raise click.BadParameter(f"{value:g} must be above 1 and at most 100", ctx, param)
    return value


def _ramp(ctx: click.Context, param: click.Parameter, value: str) -> int:
    nanos = duration(ctx, param, value) or 0
    if not 10**9 <= nanos <= 86_400 * 10**9:
        raise click.BadParameter(f'"{value}" must be between 1s and 24h', ctx, param)
    return nanos


@click.command(cls=ClusterCommand, short_help="rehearse a lost zone, an upgrade or more traffic")
@click.argument(
    "kinds", nargs=-1, type=click.Choice(("zone", "node", "spot", "upgrade", "traffic")), metavar="[DRILL]..."
)
@click.option(
    "-f", "--file", "files", metavar="FILE", multiple=True,
    help="Manifests that you would apply: the drills run without and with them. Or a Simulation to drill instead.",
)  # fmt: skip
@click.option(
    "--base",
    metavar="FILE",
    multiple=True,
    help="The manifests before the change. Only their difference from -f counts.",
)
@set_option
@patch_option
@namespace_option
@click.option("--migrate", type=click.Choice(("karpenter",)), help="Drill before and after a move to Karpenter.")
@click.option(
    "--example",
    is_flag=True,
    help="Drill a bundled example; needs no cluster. With -f, or an edit of an object that it lacks, it is "
    "the cluster of plan --example.",
)
@history_option("The history in which to find the peak, from 5m to 31d. Default: 24h, or the window of a recording.")
@no_peak_option
@input_options
@click.option(
    "--scheduler-for", multiple=True, metavar="NS[/NAME]", help="Workloads that a new scheduler profile in -f takes."
)
@click.option(
    "--node", "nodes", multiple=True, metavar="NAME",
    help="node: the node to lose or drain; may be repeated. Default: those that matter most.",
)  # fmt: skip
@click.option("--drain", "drains", is_flag=True, help="node: drain each node, as kubectl does, instead of losing it.")
@click.option(
    "--max-surge", callback=_nodes, metavar="NODES",
    help="upgrade: nodes that get a replacement before they are drained, at a time. Karpenter follows its budgets. "
    "Default: 1, and none on OpenShift.",
)  # fmt: skip
@click.option(
    "--max-unavailable", default="0", show_default=True, callback=_nodes, metavar="NODES",
    help="upgrade: nodes that are drained without a replacement, at a time.",
)  # fmt: skip
@click.option(
    "--factor", type=float, callback=_factor, metavar="NUMBER", help="traffic: the multiplier. Default: search it."
)
@click.option(
    "--ramp", default="10m", show_default=True, callback=_ramp, metavar="TIME", help="traffic: how long the load rises."
)
@click.option(
    "--only", multiple=True, metavar="NS[/NAME]",
    help="Judge only these workloads, and those that the change harms; may be repeated.",
)  # fmt: skip
@click.option("--no-confirm", is_flag=True, help="Do not run the drills again with their fixes.")
@click.option(
    "--results", default="stowplan-drill", show_default=True, callback=folder, metavar="DIR",
    help="Directory for the Simulations, the runs, drills.json and the report.",
)  # fmt: skip
@click.option(
    "--seeds", type=click.IntRange(1, 100), default=1, show_default=True, metavar="NUMBER",
    help="Runs per drill; the worst counts.",
)  # fmt: skip
@click.option(
    "-j", "--jobs", type=click.IntRange(1, 1024), metavar="NUMBER",
    help="Runs at the same time. Default: one per core, as far as memory allows.",
)  # fmt: skip
@executor_option
@click.option("-o", "--output", type=click.Choice(OUTPUTS), default="table", show_default=True)
@click.option("--details", is_flag=True, help="Print all findings and fixes, not only the one-screen answer.")
@click.option("--no-report", is_flag=True, help="No HTML report.")
@fail_on_option(("harm", "failed", "degraded", "worse", "not-evaluated"))
@max_input_option
@click.option("-q", "--quiet", is_flag=True, help="No progress and no warnings.")
@click.pass_context
def drill(ctx: click.Context, /, **options: Any) -> None:
    """Rehearse faults on a simulation of your cluster at its busiest recorded moment.

    Nothing is written to the cluster. Without a DRILL, all of them run:

    \b
      zone     each zone is lost in turn
      node     the nodes whose loss hurts most are lost in turn
      spot     all spot nodes are reclaimed, and no spot is to be had
      upgrade  every node is replaced
      traffic  all load is multiplied, to find the headroom

    \b
    Examples:
      stowplan drill
      stowplan drill zone upgrade --fail-on failed
      stowplan drill --node ip-10-0-1-17 --drain
      stowplan drill traffic --factor 3
      stowplan drill --example node --set deploy/login:replicas=2
      stowplan drill -f change.yaml --fail-on harm,not-evaluated

    \b
    Exit codes:
      0  it ran; without --fail-on, whatever the result
      1  the cluster or Prometheus cannot be read, or a run could not be finished
      2  the input or the arguments cannot be used
      3  a result is one that --fail-on names
    """  # noqa: D301 - click looks for the character \b
    if not any(int((options[name] or "1").rstrip("%")) for name in ("max_surge", "max_unavailable")):
        raise click.UsageError("--max-surge and --max-unavailable must not both be 0", ctx)
    if options["nodes"] or options["drains"]:
        options["kinds"] = options["kinds"] or ("node",)
        if "node" not in options["kinds"]:
            raise click.UsageError("--node and --drain are options of the drill node; name that too", ctx)
    check_executor(ctx, options["jobs"], options["executor"])
    of_cluster = {*INPUT_NAMES, *_OF_CHANGE} - {"files"}
    if options["example"] and options["files"]:
        # The file is written for the cluster that `plan --example` shows, and the drills' own example is another.
        options["snapshot"] = example_recording(ctx, EXCLUDED_BY_EXAMPLE)
        options["example"] = False
        of_cluster.add("example")
        if not options["quiet"]:
            click.echo("With -f, the drills run on this cluster, which is that of `plan --example`.\n", err=True)
    elif options["example"] and (options["sets"] or options["patches"]):
        of_cluster -= {"sets", "patches", "namespace"}
    from stowplan_operator.garbage import relax_collector

    from .options.repeating import repeated_options

    repeated = {*_OF_CHANGE, "only", *_OF_DRILLS} - {"sets"}
    options["arguments"] = repeated_options(ctx, repeated)

    relax_collector()
    from .drill_run import run_drill
    from .printed_commands import PrintedCommands

    commands = PrintedCommands(ctx, INPUT_NAMES)
    ctx.exit(run_drill(options, commands, [flag for name, flag in given_options(ctx).items() if name in of_cluster]))
