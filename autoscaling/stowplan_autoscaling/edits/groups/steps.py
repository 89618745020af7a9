"""The steps of a change that is made with a provider's command line, and the shell script that lists them."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from textwrap import wrap
from typing import Final, NamedTuple

from stowplan_autoscaling.one_line import one_line

SCRIPT_FILE: Final = "node-groups.sh"


class Variable(NamedTuple):
    """A value that a snapshot does not hold. The shell stops if it is not set."""

    name: str


class Command(NamedTuple):
    """The words of a command."""

    words: Sequence[str | Variable]


class Note(NamedTuple):
    """A step without a command. With `is_limit`, it says what the commands cannot do, and the script fails."""

    text: str
    is_limit: bool = False


class SizeCheck(NamedTuple):
    """A step that stops the script if `query` prints a size above `most` for the group."""

    group: str
    query: Command
    most: int


Step = Command | Note | SizeCheck

CLUSTER: Final = Variable("CLUSTER")
KUBE_CONTEXT: Final = Variable("KUBE_CONTEXT")
LOCATION: Final = Variable("LOCATION")
RESOURCE_GROUP: Final = Variable("RESOURCE_GROUP")


def command(program: str, *arguments: str | Variable) -> Command:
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
    for step in steps:
        if isinstance(step, Note):
            lines += [f"# {line}" for line in wrap(one_line(step.text), 116, break_on_hyphens=False)]
        elif isinstance(step, SizeCheck):
            reason = f"This would cut {step.group} to {step.most} nodes, ignoring PodDisruptionBudgets."
            stop = _stop(f"{reason} Drain and remove the other nodes first, or plan again with a new snapshot.")
            lines += [f"size=$({_line(step.query)})", f'[ "$size" -le {step.most} ] || {{ {stop}; }}']
        else:
            lines.append(_line(step))
    if not words or any(isinstance(step, Note) and step.is_limit for step in steps):
        lines.append(_stop("The change is not complete: read the comments in this script."))
    return "\n".join([*lines, ""]).encode(errors="replace")


def _line(step: Command) -> str:
    return " ".join(map(_quoted, step.words))


def _stop(message: str) -> str:
    return f"echo {_quoted(message)} >&2; exit 1"


def _quoted(word: str | Variable) -> str:
    return f'"${word.name}"' if isinstance(word, Variable) else shlex.quote(one_line(word))
