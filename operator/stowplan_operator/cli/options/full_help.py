"""The option --help-all, which also lists the commands and options that few users need."""

from __future__ import annotations

from typing import Final

import click

_KEY: Final = "stowplan.full_help"


def ask_for_full_help(ctx: click.Context) -> None:
    """Make the help of this context, and of those below it, list everything."""
    ctx.meta[_KEY] = True


def wants_full_help(ctx: click.Context) -> bool:
    """Return whether the help lists everything, and not only what most users need."""
    return _KEY in ctx.meta


def full_help_option(text: str) -> click.Option:
    """Return the option --help-all, with `text` as its own help."""
    return click.Option(["--help-all"], is_flag=True, is_eager=True, expose_value=False, callback=_show, help=text)


def _show(ctx: click.Context, param: click.Parameter, is_given: bool) -> None:
    if is_given and not ctx.resilient_parsing:
        ask_for_full_help(ctx)
        click.echo(ctx.get_help(), color=ctx.color)
        ctx.exit()
