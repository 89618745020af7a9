"""Writes the pages of docs/reference from the code. `make reference` runs it; a test checks that they are current."""

from __future__ import annotations

import importlib
import inspect
import re
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Final

import click
from tables import TABLES

from stowplan_autoscaling.cosim.results.findings.reference import findings_text
from stowplan_autoscaling.inputs.spec.gap_codes import gaps_text
from stowplan_autoscaling.inputs.spec.measures import measures_text
from stowplan_autoscaling.inputs.spec.schema import reference_text
from stowplan_operator.cli import cli
from stowplan_operator.cli.options.full_help import ask_for_full_help
from stowplan_operator.cli.scaling_tests.spec import ScalingTest
from stowplan_operator.resources.node_pool import NodePool
from stowplan_operator.resources.reference import profile_reference

_ENTRY_POINTS: Final = (
    "stowplan_operator.planning",
    "stowplan_operator.snapshot",
    "stowplan_autoscaling.resources",
    "stowplan_autoscaling.cosim",
    "stowplan_autoscaling.experiment",
    "stowplan_autoscaling.tuning",
    "stowplan_autoscaling.drills",
    "stowplan_autoscaling.results",
    "stowplan_autoscaling.report",
)
_FURTHER_NAMES: Final = {
    "stowplan_autoscaling.experiment.comparison": "read_comparison",
    "stowplan_autoscaling.inputs": "InputError",
    "stowplan_autoscaling.placement": "Placement",
    "stowplan_operator.api.connection": "ConnectionSettingsError load_connection",
    "stowplan_scheduler.cache.node_info": "NodeInfo",
    "stowplan_scheduler.cache.node_view": "NodeView",
    "stowplan_scheduler.config": "RawArgs load_configuration load_configuration_text",
    "stowplan_scheduler.defaulting": "default_object",
    "stowplan_scheduler.effects": "AttemptFailed Bind DONE",
    "stowplan_scheduler.events": "EffectDone ObjectAdded PermitDecided",
    "stowplan_scheduler.framework.cluster": "Cluster",
    "stowplan_scheduler.framework.cluster_event": "Action ClusterEvent EventRegistration Hint Resource",
    "stowplan_scheduler.framework.cycle_state": "CycleState",
    "stowplan_scheduler.framework.handle": "PluginHandle",
    "stowplan_scheduler.framework.interface": (
        "BindPlugin FilterPlugin Inputs PerNodeFilter PerNodeScore PermitPlugin PostBindPlugin PostFilterPlugin "
        "PostFilterResult PreBindPlugin PreEnqueuePlugin PreFilterResult PreScoreResult QueueSortPlugin ReservePlugin "
        "ScorePlugin Scores default_normalize"
    ),
    "stowplan_scheduler.framework.pod_info": "PodInfo",
    "stowplan_scheduler.framework.status": "Code SKIP SUCCESS Status error unresolvable unschedulable",
    "stowplan_scheduler.objects": "Node NodeStatus ObjectMeta Pod",
    "stowplan_scheduler.profiles": "plugin_traits",
    "stowplan_scheduler.scheduler": "Scheduler",
}
"""The names beside the entry points that the manual's examples use, and those that a plugin needs."""


def _help_texts(context: click.Context, described_under: dict[str, str]) -> str:
    """Return the help of a command and of those below it. An option that an earlier command describes is only named.

    `described_under` collects the first command for the text of each option. A command's main options always stay.
    """
    command, path = context.command, context.command_path
    paragraphs = []
    shared: dict[str, list[str]] = {}
    for paragraph in command.get_help(context).split("\n\n"):
        title, *options = re.split(r"\n(?=  -)", paragraph)
        if not options or title.startswith((" ", "Options:", "Common options:")):
            paragraphs.append(paragraph)
            continue
        own = []
        for option in options:
            first = described_under.setdefault("".join(option.split()), path)
            if first == path:
                own.append(option)
            else:
                flag = next(word for word in option.split() if word.startswith("--"))
                shared.setdefault(first, []).append(f"`{flag}`")
        if own:
            paragraphs.append("\n".join([title, *own]))
    shown = "\n\n".join(paragraphs)
    text = f"## {path}\n\n```text\n{shown}\n```\n\n"
    for first, flags in shared.items():
        text += f"It also has these options of [`{first}`](#{first.replace(' ', '-')}): {', '.join(flags)}.\n\n"
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        text += _help_texts(click.Context(command.get_command(context, name), context, name), described_under)
    return text


def _commands() -> str:
    context = click.Context(cli, None, "stowplan", terminal_width=100, **cli.context_settings)
    ask_for_full_help(context)
    return _help_texts(context, {})[:-1]


def _simulation_fields() -> str:
    """Return the table of fields, in which a mapping that has the same fields as an earlier one refers to it."""
    rows = reference_text().splitlines()
    lines, rows = rows[:2], rows[2:]
    first_with: dict[tuple[str, ...], str] = {}
    while rows:
        row = rows.pop(0)
        path = row.split("`")[1]
        below = re.compile(rf"\| `{re.escape(path)}(?:\[\])?\.(.*)")
        fields = tuple(match[1] for match in map(below.match, rows) if match)
        first = first_with.setdefault(fields, path)
        if len(fields) > 1 and first != path:
            row = f"{row.removesuffix('|')}It has the fields of `{first}`. |"
            del rows[: len(fields)]
        lines.append(row)
    return "\n".join(lines) + "\n"


def _python_api() -> str:
    """Return the exports of the entry points, and the further names."""
    text = "[Python API](python-api.md) has examples. `help()` shows the arguments and errors of each name.\n"
    text += "Names that are not on this page are internal.\n"
    for name in _ENTRY_POINTS:
        module = importlib.import_module(name)
        text += f"\n## {name}\n\n{_described(module, sorted(module.__all__))}"
    text += "\n## For the examples and for plugins\n\n| Module | Names |\n|---|---|\n"
    for name, members in _FURTHER_NAMES.items():
        listed = ", ".join(f"`{member}`" for member in members.split())
        text += f"| `{name}` | {listed} |\n"
    return text


def _described(module: ModuleType, members: list[str]) -> str:
    """Return the summary of a module, and a table with that of each member."""
    text = f"{_summary(module)}\n\n| Name | What it is |\n|---|---|\n"
    constants = []
    for member in members:
        summary = _summary(getattr(module, member))
        if summary is None:
            constants.append(f"`{member}`")
        else:
            text += f"| `{member}` | {summary} |\n"
    if constants:
        text += f"| {', '.join(constants)} | Constants or type aliases. |\n"
    return text


def _summary(value: object) -> str | None:
    """The first paragraph of a docstring of ours, as the text of a table cell. None for a constant or an alias."""
    value = getattr(value, "__wrapped__", value)
    home = value.__name__ if inspect.ismodule(value) else getattr(value, "__module__", "")
    is_code = inspect.ismodule(value) or inspect.isclass(value) or inspect.isfunction(value)
    if not is_code or not home.startswith("stowplan"):
        return None
    text = " ".join((value.__doc__ or "").partition("\n\n")[0].split())
    return re.sub(r"(`[^`]*`)|([<\[])", lambda found: found[1] or f"&#{ord(found[2])};", text).replace("|", "\\|")


FOLDER: Final = Path(__file__).with_name("reference")
PAGES: Final[dict[str, tuple[str, Callable[[], str]]]] = {
    "cli.md": ("Command line", _commands),
    "scheduler-profile-fields.md": ("SchedulerProfile fields", profile_reference),
    "node-pool-fields.md": (
        "NodePool fields",
        lambda: f"{reference_text(NodePool)}\n{reference_text(NodePool, 'status')}",
    ),
    "simulation-fields.md": ("Simulation fields", _simulation_fields),
    "scaling-test-fields.md": ("ScalingTest fields", lambda: reference_text(ScalingTest)),
    "findings.md": ("Findings", findings_text),
    "gaps.md": ("Gaps", gaps_text),
    "python.md": ("Python names", _python_api),
    "measures.md": ("Comparison metrics", measures_text),
}
"""File name: title, and the function that returns the body."""
WRITTEN_PAGES: Final = ("set.md", "supported.md")
"""Only the tables of these pages are generated."""
_TABLE: Final = re.compile(r"^(<!-- `make reference` writes this table: ([\w-]+) -->\n\n)(?:\|.*\n)+", re.MULTILINE)


def page(name: str) -> str:
    """The full text of one page."""
    title, body = PAGES[name]
    return f"# {title}\n\n<!-- Generated by `make reference`. Do not edit. -->\n\n{body()}"


def with_tables(name: str) -> str:
    """Return a written page in which the table after each marker is current."""
    text = (FOLDER / name).read_text(encoding="utf-8")
    return _TABLE.sub(lambda found: found[1] + TABLES[found[2]](), text)


if __name__ == "__main__":
    texts = {name: page(name) for name in PAGES} | {name: with_tables(name) for name in WRITTEN_PAGES}
    for name, text in texts.items():
        Path(sys.argv[1] if sys.argv[1:] else FOLDER, name).write_text(text, encoding="utf-8")
