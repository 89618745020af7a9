"""Turn the options of `stowplan plan` into a question. Nothing here may import the simulation engine."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields
from pathlib import Path
from typing import Any

import click

from stowplan_autoscaling.base.text.blocks import Answer, Listing, Paragraph
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.sources import STDIN
from stowplan_operator.planning.driver import has_change
from stowplan_operator.planning.proposal.change import Proposal
from stowplan_operator.planning.question import Question

from .comparison_run import BadFile, Showing, ask, executor_of
from .configurations import third_party_plugins
from .printed_commands import PrintedCommands


def run_plan(options: Mapping[str, Any], commands: PrintedCommands) -> int:
    """Runs the command with its parsed options, and returns the exit code."""
    if options["executor"] is not None:
        # A bad address is refused before minutes go into reading the history.
        executor_of(options["executor"], options["jobs"])
    proposal = Proposal(**{field.name: options[field.name] for field in fields(Proposal)})
    question = Question(
        about=lambda: commands.inputs(options),
        has_snapshot=options["snapshot"] is not None,
        results=options["results"],
        third_party=third_party_plugins(),
        proposal=proposal,
        fail_on=options["fail_on"],
        cost_limit=options["max_cost_increase"],
        seeds=options["seeds"],
        by=options["by"],
        only=options["only"],
        all_rows=options["all_rows"],
        quick=options["quick"],
        replays=_replays(options, proposal),
        tries_small_edits=options["details"] or options["output"] == "json",
        executor=lambda: executor_of(options["executor"], options["jobs"]),
    )
    showing = Showing(
        output=options["output"],
        details=options["details"],
        with_report=not options["no_report"],
        commands=commands,
        is_quick=options["quick"],
        files=[path for path in (*question.proposal.files, *question.proposal.patches) if path != STDIN],
        change_files=_change_files(question.proposal),
        sets=question.proposal.sets,
        reads_history=True,
        quiet=options["quiet"],
    )
    try:
        return ask(question, showing)
    except BadFile as failure:
        if options["output"] == "markdown" and _is_in_change(failure.error, question.proposal):
            _show_mistake(failure.error)
        raise


def _replays(options: Mapping[str, Any], proposal: Proposal) -> bool:
    """Return whether the history may be replayed. Without a change, --quick does so only for a program or a gate."""
    if options["no_replay"]:
        return False
    if not options["quick"] or has_change(proposal):
        return True
    has_gate = options["fail_on"] or options["max_cost_increase"] is not None
    return bool(has_gate or options["output"] in {"json", "yaml"} or options["seeds"] or options["all_rows"])


def _change_files(proposal: Proposal) -> list[str] | None:
    """Return the options that name the files of a change, or None unless --set can be added to it."""
    if proposal.base or STDIN in (*proposal.files, *proposal.patches):
        return None
    words = ["--namespace", proposal.namespace] if proposal.namespace else []
    words += ["--migrate", proposal.migrate] if proposal.migrate else []
    repeated = {"-f": proposal.files, "--patch": proposal.patches, "--scheduler-for": proposal.scheduler_for}
    for option, values in repeated.items():
        words += [word for value in values for word in (option, value)]
    return words


def _is_in_change(error: InputError, proposal: Proposal) -> bool:
    """Return whether an error is about the contents of the proposed manifests. Others may name servers."""
    paths = [*proposal.files, *proposal.base, *proposal.patches]
    names = [
        "standard input" if path == STDIN else str(Path(path)) for path in paths if path == STDIN or Path(path).exists()
    ]
    return error.source.removeprefix("./").startswith(tuple(names))


def _show_mistake(error: InputError) -> None:
    verdict = Paragraph("A manifest has a mistake, so the change was not planned.", "headline")
    click.echo(markdown(Answer("plan", [verdict, Listing("Mistake", [str(error)])])), nl=False)
