"""Kinds of arguments that click does not have."""

from __future__ import annotations

import re

import click
from click.core import ParameterSource

from stowplan_operator.cli.application import BadInput


def size(ctx: click.Context, param: click.Parameter, value: str | None) -> int | None:
    """Callback of an option: whole bytes, at least one, of a Kubernetes quantity such as 500M or 2Gi."""
    from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

    if value is None:
        return None
    try:
        count = parse_quantity(value) // NANOS
    except QuantityError:
        count = 0
    if count < 1:
        raise click.BadParameter(f'"{value}" is not a size such as 500M or 2Gi', ctx, param)
    return count


def given_options(ctx: click.Context) -> dict[str, str]:
    """Return the flag of each parameter that is on the command line, by the parameter's name."""
    return {
        each.name: each.opts[-1]
        for each in ctx.command.params
        if each.name and ctx.get_parameter_source(each.name) is ParameterSource.COMMANDLINE
    }


def labels(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> dict[str, str]:
    """Parses the LABEL=VALUE pairs of a repeated option."""
    for value in values:
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*=.+", value, re.DOTALL):
            raise click.BadParameter(f'"{value}" is not LABEL=VALUE, as in cluster=prod', ctx, param)
    return {name: text for name, _, text in (value.partition("=") for value in values)}


def metric_name(ctx: click.Context, param: click.Parameter, value: str) -> str:
    """Return the name of a Prometheus metric, and refuse any other PromQL."""
    if value and not re.fullmatch(r"[A-Za-z_:][A-Za-z0-9_:]*", value):
        raise click.BadParameter(f'"{value}" is not a metric name such as orders_served_total', ctx, param)
    return value


def _max_input(ctx: click.Context, param: click.Parameter, value: str | None) -> None:
    if value is not None:
        from stowplan_autoscaling.inputs.formats.sources import input_limit

        ctx.with_resource(input_limit(size(ctx, param, value)))


max_input_option = click.option(
    "--max-input", callback=_max_input, expose_value=False, metavar="SIZE",
    help="Maximum input file size after decompression, such as 2Gi. Default: 50M to 1G, depending on the file type.",
)  # fmt: skip
"""For every command that reads users' files."""


def duration(ctx: click.Context, param: click.Parameter, value: str | None) -> int | None:
    """Callback of an option: nanoseconds, more than none, of a duration such as 90m or 24h."""
    from stowplan_autoscaling.inputs.spec.values import parse_duration

    if value is None:
        return None
    try:
        nanos = parse_duration(value)
    except ValueError:
        nanos = 0
    if nanos < 1:
        raise click.BadParameter(f'"{value}" is not a duration such as 90m or 24h', ctx, param)
    return nanos


def folder(ctx: click.Context, param: click.Parameter, value: str | None) -> str | None:
    """Callback of an option: a folder's name. Empty, as from a variable that is not set, it would mean this folder."""
    if value == "":
        raise click.BadParameter("must not be empty: use . for the current directory", ctx, param)
    return value


def check_parquet() -> None:
    """For --parquet, before anything runs."""
    from stowplan_autoscaling.cosim.results.parquet import is_available

    if not is_available():
        raise BadInput("--parquet: needs pyarrow, which is not installed; CSV files are written without it")


def host_and_port(text: str) -> tuple[str, int]:
    """The parts of HOST:PORT, as --bind takes it; IPv6 in brackets. Raises click.BadParameter."""
    host, colon, port = text.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise click.BadParameter(f'"{text}" is not HOST:PORT, as in 127.0.0.1:8080 or [::1]:8080', param_hint="--bind")
    return host or "0.0.0.0", int(port)  # noqa: S104 - asked for, as in :10270
