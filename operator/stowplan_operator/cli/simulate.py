"""`stowplan simulate` compares the placements of scheduler configurations, or runs a Simulation in virtual time.

The run (-f) is in `simulation_run`; here are the options of both, and which belong to which.
"""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING

import click

from stowplan_autoscaling.base.text.one_line import one_line

from .application import BadInput, Failure
from .options.extenders import PARAMETERS, extender_options
from .options.groups import GroupedCommand
from .options.types import duration as duration_option
from .options.types import folder as folder_option
from .options.types import max_input_option
from .output.documents import print_yaml

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from stowplan_autoscaling.cluster.extenders import ExtenderFunction
    from stowplan_autoscaling.inputs.cluster_input import ClusterInput
    from stowplan_autoscaling.questions.place.outcome import Outcome
    from stowplan_autoscaling.questions.place.report import ConfigurationReport, Report
    from stowplan_autoscaling.questions.place.run import PlacementOptions
    from stowplan_autoscaling.questions.place.shape import Shape
    from stowplan_scheduler.framework.handle import PluginFactory

    from .configurations import Named
    from .output.progress import Report as Progress


@click.command(cls=GroupedCommand, short_help="what scheduler configurations would do to a cluster")
@click.argument("cluster", nargs=-1, metavar="CLUSTER...")
@click.option(
    "-f", "--file", metavar="FILE",
    help="Run this Simulation (stowplan.io/v1alpha1) instead of placing the pods of CLUSTER.",
)  # fmt: skip
@click.option(
    "--results",
    callback=folder_option,
    metavar="DIR",
    help="With -f: write summary.json, series, pods, attempts and events to this directory.",
)
@click.option(
    "--parquet", is_flag=True, help="With -f and --results: also write the tables as Parquet (needs pyarrow)."
)
@click.option(
    "--duration", callback=duration_option, metavar="TIME",
    help="With -f: simulated time, such as 90m or 24h; overrides spec.duration.",
)  # fmt: skip
@click.option("--candidate", metavar="NAME", help="With -f: run this entry of spec.candidates.")
@click.option(
    "-c", "--config", "configs", multiple=True, metavar="FILE",
    help="A KubeSchedulerConfiguration (v1) or a SchedulerProfile; repeat to compare several. A SchedulerProfile that "
    "no pod names replaces the default scheduler. Default: kube-scheduler's default profile.",
)  # fmt: skip
@click.option(
    "--reschedule-all", is_flag=True,
    help="Reschedule all pods, by priority and then input order. DaemonSet pods, static pods, terminating pods, pods "
    "with resource claims or inline cloud disks, and pods of other schedulers stay on their node. Pods with "
    "persistent volumes move only to nodes that can access them.",
)  # fmt: skip
@click.option(
    "--explain", metavar="POD",
    help="Show each node's filter results and scores for this pod: namespace/name, a name, or a workload name (its "
    "last pod).",
)  # fmt: skip
@click.option("-o", "--output", type=click.Choice(["table", "json", "yaml"]), default="table", show_default=True)
@click.option(
    "--shape", metavar="AMOUNTS",
    help="Pod size used to measure the remaining capacity, such as cpu=1,memory=4Gi. Default: one core and the "
    "cluster's memory per core.",
)  # fmt: skip
@click.option(
    "--load", type=click.IntRange(1, 1000), metavar="PERCENT",
    help="OpenB lists only: sample pods until they request this percentage of the cluster's GPUs.",
)  # fmt: skip
@click.option(
    "--tie-break", type=click.Choice(["heap", "random", "stable"]), default="heap", show_default=True,
    help="How to choose among nodes with the top score: heap (kube-scheduler 1.35 and later), random (earlier "
    "versions) or stable (the first node).",
)  # fmt: skip
@click.option(
    "--seed", type=click.IntRange(0), default=0, show_default=True, metavar="NUMBER",
    help="Random seed for --tie-break random, --load and preemption candidates. With -f: overrides spec.seed.",
)  # fmt: skip
@max_input_option
@click.option("--timing", is_flag=True, help="Include timings in JSON and YAML output; they vary between runs.")
@click.option("-q", "--quiet", is_flag=True, help="No progress bar and no warnings.")
@extender_options
@click.pass_context
def simulate(
    ctx: click.Context,
    cluster: tuple[str, ...],
    file: str | None,
    results: str | None,
    parquet: bool,
    duration: int | None,
    candidate: str | None,
    configs: tuple[str, ...],
    reschedule_all: bool,
    explain: str | None,
    output: str,
    shape: str | None,
    load: int | None,
    tie_break: str,
    seed: int,
    timing: bool,
    quiet: bool,
    extenders: Mapping[str, ExtenderFunction],
) -> None:
    """Place the pending pods of a cluster with each configuration and compare; or, with -f, run a Simulation.

    CLUSTER is any mix of manifests (files, directories, - for standard input), kubectl get -o json or yaml output, and
    OpenB lists (CSV), plain or gzipped. Manifests get the API server's defaults; Deployments and other workloads
    become their pods.

    A Simulation has a cluster, workloads with their autoscalers, and demand over time; `stowplan init` writes an
    example. Ctrl-C stops the run and keeps the results so far.

    \b
    Examples:
      stowplan simulate manifests/
      kubectl get nodes,pods -A -o json | stowplan simulate - --config packing.yaml
      stowplan simulate cluster.json -c today.yaml -c packing.yaml --reschedule-all
      stowplan simulate cluster.json --explain shop/cart -o yaml
      stowplan simulate -f simulation.yaml --results out/
      stowplan simulate -f simulation.yaml --seed 7 --duration 2h -o json

    \b
    Exit codes:
      0  it ran, whether pods are pending or not
      1  it could not be finished: the pod to explain was not found, a run did not settle
      2  the input or the arguments cannot be used
    """  # noqa: D301 - click looks for the character \b
    from .simulation_run import RunArguments, run_simulation

    _check_mode(ctx, cluster, file)
    if file is not None:
        given = ctx.get_parameter_source("seed") is not click.core.ParameterSource.DEFAULT
        ctx.exit(
            run_simulation(
                RunArguments(
                    file=file,
                    output=output,
                    results=results,
                    parquet=parquet,
                    seed=seed if given else None,
                    duration=duration,
                    candidate=candidate or "",
                    quiet=quiet,
                    extenders=extenders,
                )
            )
        )
    from stowplan_autoscaling.questions.place.run import PlacementOptions
    from stowplan_operator.garbage import relax_collector
    from stowplan_scheduler.framework.selection import TieBreak

    from .configurations import read_configurations, third_party_plugins
    from .output.progress import progress

    wanted = _shape(shape)
    third_party = third_party_plugins()
    configurations = read_configurations(configs, third_party, extenders)
    if explain and any(named.config.extenders for named in configurations):
        click.echo("stowplan: warning: --explain shows the verdicts and scores of plugins, not of extenders", err=True)
    # From here on objects live as long as the program.
    relax_collector()
    with progress(quiet=quiet) as report:
        data = _inflated(_read_cluster(cluster, report), load, seed)
        scheduler_names = {pod.spec.scheduler_name for pod in data.pods}
        configurations = [named.for_pods(scheduler_names, third_party) for named in configurations]
        options = PlacementOptions(
            reschedule_all=reschedule_all,
            seed=seed,
            tie_break=TieBreak(tie_break),
            explain=_pod_to_explain(data, explain),
        )
        result = _simulated(data, configurations, options, data.warnings, wanted, third_party, report)
    if not quiet:
        for warning in data.warnings:
            click.echo(f"stowplan: warning: {one_line(warning)}", err=True)
    _show(result, output, timing=timing)


_OF_RUN = ("results", "parquet", "duration", "candidate")
_OF_BOTH = ("cluster", "file", "output", "seed", "quiet", "max_input", *_OF_RUN, *PARAMETERS)


def _check_mode(ctx: click.Context, cluster: tuple[str, ...], file: str | None) -> None:
    """Raises UsageError for nothing to simulate, for both, and for options of the other."""
    if file is None and not cluster:
        argument = next(param for param in ctx.command.params if param.name == "cluster")
        raise click.MissingParameter(ctx=ctx, param=argument)
    if file is not None and cluster:
        raise click.UsageError(f"-f and CLUSTER exclude each other: {cluster[0]} goes into spec.cluster.files", ctx)
    for param in ctx.command.params:
        name = param.name or ""
        given = ctx.get_parameter_source(name) is not click.core.ParameterSource.DEFAULT
        wrong = name not in _OF_BOTH if file is not None else name in _OF_RUN
        if given and wrong:
            where = "applies to CLUSTER, not to -f" if file is not None else "needs -f"
            raise click.UsageError(f"{max(param.opts, key=len)} {where}", ctx)


def _about(what: str, report: Progress | None) -> Callable[[int, int], None] | None:
    """A callback that tells how far `what` has come."""
    if report is None:
        return None
    return partial(report, what)


# ---- input -------------------------------------------------------------------------------------------------------


def _read_cluster(sources: tuple[str, ...], report: Progress | None) -> ClusterInput:
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.inputs.load import load_cluster

    try:
        return load_cluster(
            sources,
            stdin=None if sys.stdin is None else sys.stdin.buffer,
            progress=_about("reading", report),
        )
    except InputError as error:
        raise BadInput(str(error)) from None


def _inflated(data: ClusterInput, percent: int | None, seed: int) -> ClusterInput:
    """The cluster with as many copies of its pods as ask for `percent` of its GPUs."""
    if percent is None:
        return data
    from dataclasses import replace

    from stowplan_autoscaling.inputs.openb import GPU_RESOURCE, inflate

    if not any(node.status.allocatable.get(GPU_RESOURCE) for node in data.nodes):
        raise BadInput(f"--load: no node of the input has {GPU_RESOURCE}: it needs OpenB lists")
    return replace(data, pods=inflate(data.pods, data.nodes, load_percent=percent, seed=seed))


def _shape(text: str | None) -> Shape | None:
    from stowplan_autoscaling.questions.place.shape import ShapeError, parse_shape

    try:
        return None if text is None else parse_shape(text)
    except ShapeError as error:
        raise BadInput(f"--shape: {error}") from None


def _pod_to_explain(data: ClusterInput, name: str | None) -> str | None:
    from stowplan_autoscaling.questions.place.order import find_pod

    if name is None:
        return None
    pod = find_pod(data.pods, name)
    if pod is not None:
        return pod.key
    from difflib import get_close_matches

    near = get_close_matches(name, [pod.key for pod in data.pods[:5000]], n=1, cutoff=0.4)
    hint = f"; did you mean {near[0]}?" if near else ""
    raise Failure(f"--explain: {name}: no such pod in the input{hint}")


# ---- the run -----------------------------------------------------------------------------------------------------


def _simulated(
    data: ClusterInput,
    configurations: list[Named],
    options: PlacementOptions,
    warnings: tuple[str, ...],
    shape: Shape | None,
    third_party: Mapping[str, PluginFactory],
    report: Progress | None,
) -> Report:
    from stowplan_autoscaling.questions.place.measure import cluster_report
    from stowplan_autoscaling.questions.place.report import SCHEMA, Report

    results: list[ConfigurationReport] = []
    outcome: Outcome | None = None
    for named in configurations:
        outcome, measured = _run(data, named, options, shape, third_party, report)
        results.append(measured)
    if outcome is None:
        raise ValueError("there is always a configuration")
    return Report(
        schema=SCHEMA,
        cluster=cluster_report(outcome),
        reschedule_all=options.reschedule_all,
        seed=options.seed,
        tie_break=options.tie_break.value,
        warnings=warnings,
        configurations=tuple(results),
    )


def _run(
    data: ClusterInput,
    named: Named,
    options: PlacementOptions,
    shape: Shape | None,
    third_party: Mapping[str, PluginFactory],
    report: Progress | None,
) -> tuple[Outcome, ConfigurationReport]:
    """Only the run itself is timed: neither reading nor loading nor measuring."""
    from time import perf_counter

    from msgspec.structs import replace

    from stowplan_autoscaling.questions.place.measure import measure
    from stowplan_autoscaling.questions.place.report import Timing
    from stowplan_autoscaling.questions.place.run import Placement

    placement = Placement(data, named.config, options, third_party=third_party, extenders=named.extenders)
    began = perf_counter()
    outcome = placement.run(_about(named.name, report))
    seconds = max(perf_counter() - began, 1e-9)
    rate = outcome.decisions.attempts / seconds
    timing = Timing(seconds=round(seconds, 3), decisions_per_second=round(rate, 1))
    return outcome, replace(measure(outcome, name=named.name, shape=shape), timing=timing)


# ---- output ------------------------------------------------------------------------------------------------------


def _show(report: Report, output: str, *, timing: bool) -> None:
    if output == "table":
        from .output.placement_tables import print_report

        print_report(report, sys.stdout)
        return
    import msgspec
    from msgspec.structs import replace

    if not timing:
        untimed = tuple(replace(result, timing=None) for result in report.configurations)
        report = replace(report, configurations=untimed)
    if output == "json":
        # As bytes: JSON and YAML are UTF-8 whatever the terminal's encoding.
        click.echo(msgspec.json.format(msgspec.json.encode(report), indent=2))
        return
    print_yaml(report)
