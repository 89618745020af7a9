"""The steps of a change that is made with a provider's command line, and the shell script that lists them."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from textwrap import wrap
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.one_line import one_line

SCRIPT_FILE: Final = "node-groups.sh"


class Variable(NamedTuple):
    """A value that a snapshot does not hold. The shell stops if it is not set."""

    name: str


class Expansion(NamedTuple):
    """A word of ours that the shell expands. It never holds a user's text."""

    text: str


Word = str | Variable | Expansion


class Command(NamedTuple):
    """The words of a command."""

    words: Sequence[Word]


class Note(NamedTuple):
    """A step without a command. With `is_limit`, it says what the commands cannot do, and the script fails."""

    text: str
    is_limit: bool = False


class Query(NamedTuple):
    """A step that sets a variable of the shell to what a command prints."""

    variable: str
    command: Command


class Guard(NamedTuple):
    """A step that stops the script with `reason` unless `test`, an expression of the shell's `test`, holds."""

    test: str
    reason: str
    is_known_to_stop: bool = False
    """The test fails on the cluster as the snapshot has it, so the answer gives the reason too."""


class Barrier:
    """The script does not go past this step if a limit stands before it."""


Step = Command | Note | Query | Guard | Barrier

CLUSTER: Final = Variable("CLUSTER")
KUBE_CONTEXT: Final = Variable("KUBE_CONTEXT")
LOCATION: Final = Variable("LOCATION")
RESOURCE_GROUP: Final = Variable("RESOURCE_GROUP")


def command(program: str, *arguments: Word) -> Command:
    """Return a command. `program` has its fixed words, separated by spaces."""
    return Command([*program.split(), *arguments])


def script_of(steps: Sequence[Step]) -> bytes:
    """Return the steps as a script for a POSIX shell."""
    words = [word for step in steps if isinstance(step, Command) for word in step.words]
    lines = [
        "#!/bin/sh",
        "# Read this before you run it. If Terraform or eksctl manages a group, change it there.",
        "set -e",
    ]
    lines += dict.fromkeys(f': "${{{word.name}:?}}"' for word in words if isinstance(word, Variable))
    is_incomplete = False
    for step in steps:
        match step:
            case Note():
                lines += [f"# {line}" for line in wrap(one_line(step.text), 116, break_on_hyphens=False)]
                is_incomplete |= step.is_limit
            case Query():
                lines.append(f"{step.variable}=$({_line(step.command)})")
            case Guard():
                lines.append(f"[ {step.test} ] || {{ {_stop(step.reason)}; }}")
            case Barrier() if is_incomplete:
                lines.append(_stop("The change is not complete: settle the comments above, then delete this line."))
                is_incomplete = False
            case Command():
                lines.append(_line(step))
    if is_incomplete or not words:
        lines.append(_stop("The change is not complete: read the comments in this script."))
    return "\n".join([*lines, ""]).encode(errors="replace")


def _line(step: Command) -> str:
    return " ".join(map(_quoted, step.words))


def _stop(message: str) -> str:
    return f"echo {_quoted(message)} >&2; exit 1"


def _quoted(word: Word) -> str:
    if isinstance(word, Expansion):
        return f'"{word.text}"'
    return f'"${word.name}"' if isinstance(word, Variable) else shlex.quote(one_line(word))
