"""Repeat the options that name a cluster and its history, for a command that an answer suggests."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, Final

import click

from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_scheduler.timestamps import format_time

from .types import given_options

_NANOS: Final = 10**9


def repeated_options(ctx: click.Context, names: Collection[str]) -> tuple[str, ...]:
    """Return those of the named options that are on the command line. Whatever may be a secret becomes "..."."""
    return spelled_options(ctx, given_options(ctx).keys() & names)


def spelled_options(ctx: click.Context, names: Collection[str]) -> tuple[str, ...]:
    """Return those of the named options that have a value, even if it is from the settings file."""
    words = []
    for option in ctx.command.params:
        name, flag = option.name or "", option.opts[-1]
        value = ctx.params.get(name)
        if name not in names or value is None:
            continue
        if isinstance(value, bool):
            words.append(flag)
            continue
        for text in _texts(name, value):
            words += [flag, text]
    return tuple(words)


def _texts(name: str, value: Any) -> list[str]:
    match name:
        case "history" | "lookback":
            return [format_duration(value * _NANOS)]
        case "prometheus_timeout" | "ramp":
            return [format_duration(value)]
        case "end":
            return [format_time(value * _NANOS)]
        case "tolerance" | "margin" | "max_target":
            return [f"{100 * value:g}%"]
        case "labels" | "allowed":
            return [f"{label}={text}" for label, text in value.items()]
        case "headers":
            # The name of a tenant is no credential.
            return [header if header.lower().startswith("x-scope-orgid:") else "..." for header in value]
        case "prometheus_url" if "@" in value or "?" in value:
            return ["..."]
        case _:
            return list(value) if isinstance(value, tuple) else [str(value)]
