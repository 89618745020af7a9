"""This module defines the command `stowplan tune` and checks its options."""

from __future__ import annotations

import re
from typing import Any

import click

from .compare import OUTPUTS
from .example import example_recording
from .options.merge import merge_options
from .options.settings import ClusterCommand
from .options.types import duration as duration_option
from .options.types import folder as folder_option
from .options.types import given_options, max_input_option
from .plan import INPUT_NAMES, history_option, history_seconds, input_options

_SETTINGS = ("cpu", "memory", "hpa", "consolidation", "families", "scheduler")
_REPEATED = (
    "file", "lookback", "only", "skip", "keep", "repairs", "lower_limits", "tolerance", "allowed", "margin",
    "max_target", "min_replicas",
)  # fmt: skip
"""A command that the answer suggests repeats these options."""


def _share(ctx: click.Context, param: click.Parameter, value: str | None) -> float | None:
    if value is None:
        return None
    found = re.fullmatch(r"([0-9]{1,3}(?:\.[0-9]{1,6})?) ?%", value)
    if found is None or float(found[1]) > 100:
        raise click.BadParameter(f'"{value}" is not a percentage from 0% to 100%', ctx, param)
    return float(found[1]) / 100


def _lookback(ctx: click.Context, param: click.Parameter, value: str | None) -> int | None:
    return None if value is None else history_seconds(ctx, param, value)


def _allowed(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> dict[str, str]:
    found = {name: text for name, _, text in (value.partition("=") for value in values)}
    for name, text in found.items():
        from pydantic import ValidationError

        from stowplan_autoscaling.inputs.spec.candidates import Goal
        from stowplan_autoscaling.inputs.spec.errors import field_error

        if not text:
            raise click.BadParameter(f'"{name}" is not METRIC=AMOUNT, as in downtime=60s', ctx, param)
        try:
            Goal(metric=f"{name}.any" if name in {"slo", "latency"} else name, tolerance=text)
        except ValidationError as error:
            raise click.BadParameter(field_error(error, Goal).message, ctx, param) from None
    return found


@click.command(cls=ClusterCommand, short_help="repair requests that are too low, and find settings that cost less")
@click.option(
    "--example", is_flag=True,
    help="Tune the bundled, generated recording; needs no cluster. Implies --trials 0, unless you "
    "give --trials or --budget.",
)  # fmt: skip
@click.option(
    "--quick", is_flag=True,
    help="Size from the recorded usage, and simulate only the workloads that scale. Pools, profiles and drills stay "
    "unchecked, and the saving is an estimate. Implies --trials 0, unless you give --trials or --budget.",
)  # fmt: skip
@click.option("-f", "--file", metavar="FILE", help="Tune this Simulation instead of a cluster.")
@history_option("Replay only this much history, from 30m to 31d. Default: a typical day and the most demanding day.")
@input_options
@click.option(
    "--lookback", callback=_lookback, metavar="TIME",
    help="How much history containers are sized from. Default: 14d, or --history if that is given.",
)  # fmt: skip
@click.option(
    "--budget", default="10m", callback=duration_option, metavar="TIME",
    help="How long it may take. Default: the first advice is always validated and drilled, and the search for better "
    "advice ends 10m after the start.",
)  # fmt: skip
@click.option(
    "--trials", type=click.IntRange(0, 10_000), metavar="NUMBER",
    help="Instead of a budget: simulate at most this many candidates; with 0, only the first advice is checked. "
    "The same seed then gives the same advice.",
)  # fmt: skip
@click.option(
    "--tolerance", default="1%", show_default=True, callback=_share, metavar="PERCENT",
    help="How much more of a workload's CPU use may be above its requests than today.",
)  # fmt: skip
@click.option(
    "--allow", "allowed", multiple=True, callback=_allowed, metavar="METRIC=AMOUNT",
    help="Let an outcome get worse by so much, as in downtime=60s; may be repeated.",
)  # fmt: skip
@click.option(
    "--margin", callback=_share, metavar="PERCENT",
    help="Headroom of requests over the memory peak and the usual CPU use. Default: by each container's volatility, "
    "from 15% for memory and 5% for CPU, and more with less than a week of history.",
)  # fmt: skip
@click.option(
    "--max-target", callback=_share, metavar="PERCENT",
    help="The highest CPU target of an HPA. Default: 15 points above today's, and at most 80%.",
)  # fmt: skip
@click.option(
    "--no-repairs", "repairs", flag_value=False, default=True,
    help="Raise no request, limit or maxReplicas that is too low; only name them.",
)  # fmt: skip
@click.option(
    "--lower-limits", is_flag=True,
    help="Lower the limits of Guaranteed pods, and memory limits that equal their requests, as far as is safe. "
    "Default: no limit is lowered.",
)  # fmt: skip
@click.option(
    "--include", multiple=True, type=click.Choice(("spot", "arm64")),
    help="Patch this opportunity too, if it saves and harms nothing; may be repeated.",
)  # fmt: skip
@click.option(
    "--min-replicas", type=click.IntRange(1, 10_000), default=2, show_default=True, metavar="NUMBER",
    help="No minReplicas is lowered below this.",
)  # fmt: skip
@click.option(
    "--only", multiple=True, metavar="NS[/NAME]",
    help="Workloads that may change; may be repeated. Default: all but kube-system.",
)  # fmt: skip
@click.option("--skip", multiple=True, metavar="NS[/NAME]", help="Workloads that stay as they are; may be repeated.")
@click.option("--keep", multiple=True, type=click.Choice(_SETTINGS), help="Settings that stay; may be repeated.")
@click.option(
    "--results", default="stowplan-tune", show_default=True, callback=folder_option, metavar="DIR",
    help="Directory for patches/, simulation.yaml, the comparison and the report.",
)  # fmt: skip
@merge_options
@click.option(
    "--seeds", type=click.IntRange(1, 1000), metavar="NUMBER",
    help="Seeds that the advice is validated with. Default: 3, or spec.seeds of -f; up to 8 while undecided. "
    "With --quick: 2.",
)  # fmt: skip
@click.option("--seed", type=click.IntRange(0, 2**62), metavar="NUMBER", help="The first seed, instead of spec.seed.")
@click.option(
    "-j", "--jobs", type=click.IntRange(1, 1024), metavar="NUMBER",
    help="Runs at the same time on this machine. Default: one per core, as far as memory allows.",
)  # fmt: skip
@click.option("--executor", metavar="ADDRESS", help="Run on a Dask cluster, as in dask://host:8786.")
@click.option("-o", "--output", type=click.Choice((*OUTPUTS, "csv")), default="table", show_default=True)
@click.option("--details", is_flag=True, help="Print every change with its reason, and all that was left alone.")
@click.option("--no-report", is_flag=True, help="No HTML report.")
@max_input_option
@click.option("-q", "--quiet", is_flag=True, help="No progress and no warnings.")
@click.pass_context
def tune(ctx: click.Context, /, **options: Any) -> None:
    """Repair what is too small, find settings that cost less, and write both as Kustomize patches.

    It reads what `stowplan plan` reads. It sizes every container from up to 14 days, and searches HPA settings,
    consolidation, instance families and the scoring strategy on a typical day. Advice that fails on the last third of
    that day, or on the most demanding day, is dropped. With --history it reads and replays only that window. Nothing
    is written to the cluster. Ctrl-C keeps the advice that is confirmed so far, and the same command resumes.

    \b
    Examples:
      stowplan tune --example --quick
      stowplan tune --quick
      stowplan tune --quick --merge-into clusters/prod --merge-into charts/web/values-prod.yaml
      stowplan tune
      stowplan tune --budget 1h --only shop --no-repairs
      stowplan tune -f simulation.yaml --trials 12 -o markdown

    \b
    Exit codes:
      0  it ran, even if nothing is worth changing or the budget was too small for any advice
      1  the cluster or Prometheus cannot be read, or a run could not be finished
      2  the input or the arguments cannot be used
    """  # noqa: D301 - click looks for the character \b
    given = given_options(ctx)
    pairs = [("budget", "trials"), ("jobs", "executor"), ("quick", "include")]
    pairs += [("file", name) for name in (*INPUT_NAMES, "lookback")]
    for one, other in pairs:
        if one in given and other in given:
            raise click.UsageError(f"{given[one]} and {given[other]} exclude each other", ctx)
    if "history" in given and options["history"] > (options["lookback"] or options["history"]):
        raise click.UsageError("--lookback must not be shorter than --history", ctx)
    if options["example"]:
        options["snapshot"] = example_recording(ctx, [*INPUT_NAMES, "file", "lookback"])
    if (options["example"] or options["quick"]) and "trials" not in given and "budget" not in given:
        options["trials"] = 0
    from stowplan_operator.garbage import relax_collector

    # The collector would slow down the imports below, and the drills that run in this process.
    relax_collector()
    from .options.repeating import repeated_options
    from .printed_commands import PrintedCommands
    from .tune_run import run_tune

    options["repeated_options"] = repeated_options(ctx, _REPEATED)
    commands = PrintedCommands(ctx, INPUT_NAMES)
    ctx.exit(run_tune(options, commands, has_history="history" in given, has_budget="budget" in given))
