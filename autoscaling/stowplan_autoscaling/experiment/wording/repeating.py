"""Write the command that plans a change again, together with the edits of a finding."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.report import Finding

from .finding_cards import edit_command


class GivenChange(NamedTuple):
    """A change as the command line gave it: the options that name files, and the values of --set."""

    file_options: Sequence[str] = ()
    sets: Sequence[str] = ()


def command_with_change(found: Finding, options: Sequence[str], change: GivenChange | None) -> str:
    """Return the command, or "" if the change cannot be repeated. An edit takes the place of a --set of its key."""
    if change is None:
        return ""
    edited = {(Key.parse(edit.object).name, edit.key) for edit in found.edits}
    words = [*options, *change.file_options]
    for argument in change.sets:
        target, _, setting = argument.partition(":")
        name, key = target.rpartition("/")[2], setting.partition("=")[0]
        if (name, key) in edited:
            continue
        if "*" in name or any(name == other for other, _ in edited):
            # Two keys may name the same field, and `plan` refuses a field that is set twice.
            return ""
        words += ["--set", argument]
    return edit_command(found, words)
