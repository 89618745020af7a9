"""`stowplan compare` runs each candidate with each seed, and gives a verdict."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit

from .options.extenders import extender_options
from .options.gate import fail_on_option, max_cost_increase_option
from .options.groups import GroupedCommand
from .options.types import duration as duration_option
from .options.types import folder as folder_option
from .options.types import max_input_option

OUTPUTS = ("table", "json", "yaml", "markdown")

if TYPE_CHECKING:
    from collections.abc import Mapping

    from stowplan_autoscaling.cluster.extenders import ExtenderFunction
    from stowplan_autoscaling.questions.judge.plan import Plan

_TYPED = "stowplan.compare_options"
_NOT_REPEATED = frozenset({"seeds", "jobs", "quiet", "no_report"})
"""A printed command sets its own seeds, and an answer does not depend on the other three."""

executor_option = click.option(
    "--executor", metavar="ADDRESS",
    help="Run on a Dask cluster, such as dask://host:8786. Its workers need Stowplan installed, but no shared disk.",
)  # fmt: skip


by_option = click.option(
    "--by",
    metavar="LABEL",
    default="",
    help="Group cost and idle requests by namespace, or by this label of pods or namespaces.",
)


def check_executor(ctx: click.Context, jobs: int | None, executor: str | None) -> None:
    """Refuse --jobs beside --executor."""
    if jobs is not None and executor is not None:
        raise click.UsageError(
            "--jobs applies to local runs only: with --executor, the Dask workers set the parallelism", ctx
        )


class _RepeatableCommand(GroupedCommand):
    """A command that keeps the values of its options as typed, since parsed ones have lost their spelling."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        rest = super().parse_args(ctx, list(args))
        typed, _, _ = self.make_parser(ctx).parse_args(list(args))
        words: list[str] = []
        for option in self.params:
            if option.name not in typed or option.name in _NOT_REPEATED:
                continue
            values = typed[option.name] if option.multiple else [typed[option.name]]
            for value in values:
                words += [option.opts[0], value] if isinstance(value, str) else [option.opts[0]]
        ctx.meta[_TYPED] = words
        return rest


@click.command(cls=_RepeatableCommand, short_help="what each candidate saves, and at what price")
@click.option(
    "-f", "--file", metavar="FILE", required=True,
    help="A Simulation (stowplan.io/v1alpha1) with spec.candidates.",
)  # fmt: skip
@click.option(
    "--results", callback=folder_option, metavar="DIR",
    help="Directory for the results. Finished runs in it are reused. Default: NAME-comparison, where NAME is the "
    "Simulation's name.",
)  # fmt: skip
@click.option(
    "--seeds",
    type=click.IntRange(1, 1000),
    metavar="NUMBER",
    help="Runs per candidate. Default: spec.seeds, and up to 8 while the verdict is undecided.",
)
@click.option("--seed", type=click.IntRange(0), metavar="NUMBER", help="The first seed; overrides spec.seed.")
@click.option(
    "--duration", callback=duration_option, metavar="TIME",
    help="Simulated time per run, such as 90m or 24h; overrides spec.duration.",
)  # fmt: skip
@click.option(
    "-j", "--jobs", type=click.IntRange(1, 1024), metavar="NUMBER",
    help="Number of parallel local runs. Default: one per core, as far as memory allows.",
)  # fmt: skip
@executor_option
@by_option
@click.option(
    "-o", "--output", type=click.Choice(OUTPUTS), default="table", show_default=True,
    help="table: the answer on one screen. markdown: a pull-request comment. json, yaml: the whole comparison.",
)  # fmt: skip
@click.option("--details", is_flag=True, help="Print all metrics, curves, settings and findings before the answer.")
@click.option(
    "--report", metavar="FILE", help="Path of the HTML report. Default: report.html in the results directory."
)
@click.option("--no-report", is_flag=True, help="No HTML report.")
@click.option("--parquet", is_flag=True, help="Also write all tables as Parquet (needs pyarrow).")
@click.option(
    "--require-limits", is_flag=True,
    help="Exit with 3 if no candidate meets the limits of all goals. Useful in CI.",
)  # fmt: skip
@fail_on_option()
@max_cost_increase_option
@max_input_option
@click.option("-q", "--quiet", is_flag=True, help="No progress and no warnings.")
@extender_options
@click.pass_context
def compare(
    ctx: click.Context,
    file: str,
    results: str | None,
    seeds: int | None,
    seed: int | None,
    duration: int | None,
    jobs: int | None,
    executor: str | None,
    by: str,
    output: str,
    details: bool,
    report: str | None,
    no_report: bool,
    parquet: bool,
    require_limits: bool,
    fail_on: tuple[str, ...],
    max_cost_increase: CostLimit | None,
    quiet: bool,
    extenders: Mapping[str, ExtenderFunction],
) -> None:
    """Run each candidate of a Simulation with the same seeds, and recommend one.

    A candidate changes settings of the simulation: scheduler profile, autoscalers, node pools, requests. All candidates
    get the same load and the same random draws. The verdict rests on outcomes: cost, work not served, downtime, latency
    and SLOs, and the wait for capacity. `stowplan init` writes an example with candidates and goals.

    Ctrl-C stops it; finished runs are kept, and the same command resumes.

    \b
    Examples:
      stowplan init bookshop && stowplan compare -f bookshop/simulation.yaml
      stowplan compare -f simulation.yaml --jobs 4 --results out/
      stowplan compare -f simulation.yaml --duration 2h --no-report -o markdown
      stowplan compare -f simulation.yaml --executor dask://scheduler:8786

    \b
    Exit codes:
      0  it ran, whatever the verdict
      1  it could not be finished: a run did not settle, a worker died; finished runs are kept
      2  the input or the arguments cannot be used
      3  a candidate fails --fail-on or --max-cost-increase; with --require-limits, none meets all limits
    """  # noqa: D301 - click looks for the character \b
    from stowplan_operator.garbage import relax_collector
    from stowplan_operator.planning.question import Question

    from .comparison_run import Showing, ask, executor_of
    from .configurations import third_party_plugins

    if report is not None and no_report:
        raise click.UsageError("--report and --no-report are mutually exclusive", ctx)
    check_executor(ctx, jobs, executor)
    relax_collector()
    question = Question(
        about=file,
        results=results,
        third_party=third_party_plugins(),
        fail_on=fail_on,
        cost_limit=max_cost_increase,
        seeds=seeds,
        seed=seed,
        duration=duration,
        by=by,
        extenders=extenders,
        check_plan=lambda plan: _check_extenders(plan, extenders, file),
        executor=lambda: executor_of(executor, jobs),
    )
    showing = Showing(
        output=output,
        details=details,
        report=report,
        with_report=not no_report,
        parquet=parquet,
        require_limits=require_limits,
        compare_options=ctx.meta[_TYPED],
        quiet=quiet,
    )
    ctx.exit(ask(question, showing))


def _check_extenders(plan: Plan, extenders: Mapping[str, ExtenderFunction], file: str) -> None:
    if extenders:
        from .options.extender_functions import check_real_extenders

        for loaded in plan.loaded.values():
            check_real_extenders(loaded.scheduler.extenders, extenders, file)
