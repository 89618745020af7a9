"""The options --fail-on and --max-cost-increase, and the exit code that follows from them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

import click

from stowplan_autoscaling.inputs.spec.gate_conditions import OF_COMPARISONS, CostLimit

from .full_help import wants_full_help
from .live import Command

GATE_FAILED: Final = 3


class _FailOnOption(click.Option):
    """The option --fail-on, whose other conditions only --help-all lists."""

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """Return the option's row in the help."""
        record = super().get_help_record(ctx)
        if record is None or wants_full_help(ctx):
            return record
        flags, _ = record
        return flags, f"Exit with {GATE_FAILED} for these results. In CI, use harm,not-evaluated."


def fail_on_option(conditions: Sequence[str] = OF_COMPARISONS) -> Callable[[Command], Command]:
    """Adds --fail-on, whose value `fail_on` is a tuple of some of `conditions`."""

    def parse(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> tuple[str, ...]:
        chosen = tuple(dict.fromkeys(each.strip().replace(" ", "-") for value in values for each in value.split(",")))
        for each in chosen:
            if each not in conditions:
                raise click.BadParameter(f'"{each}" is not one of {", ".join(conditions)}', ctx, param)
        return chosen

    def complete(ctx: click.Context, param: click.Parameter, typed: str) -> list[str]:
        before, comma, last = typed.rpartition(",")
        return [before + comma + condition for condition in conditions if condition.startswith(last)]

    return click.option(
        "--fail-on", cls=_FailOnOption, multiple=True, callback=parse, shell_complete=complete, metavar="LIST",
        help=f"Exit with {GATE_FAILED} if the result is one of these, separated by commas: {', '.join(conditions)}.",
    )  # fmt: skip


def _cost_limit(ctx: click.Context, param: click.Parameter, text: str | None) -> CostLimit | None:
    try:
        return None if text is None else CostLimit.parse(text)
    except ValueError as error:
        raise click.BadParameter(str(error), ctx, param) from None


max_cost_increase_option = click.option(
    "--max-cost-increase", callback=_cost_limit, metavar="AMOUNT",
    help=f"Exit with {GATE_FAILED} if the cost rises by more than this amount a month (200) or percentage (5%).",
)  # fmt: skip


def gate_exit_code(met: Sequence[str], cost_objections: Sequence[str] = ()) -> int:
    """Return 0, or say on standard error why the gates fail and return GATE_FAILED."""
    if met:
        click.echo(f"stowplan: gate failed: {', '.join(met)} (--fail-on)", err=True)
    for line in cost_objections:
        click.echo(f"stowplan: gate failed: {line} (--max-cost-increase)", err=True)
    return GATE_FAILED if met or cost_objections else 0
