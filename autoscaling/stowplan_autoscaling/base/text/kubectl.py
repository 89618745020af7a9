"""Keep a printed kubectl command from acting on whichever context is current."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import Final

UNKNOWN_CONTEXT: Final = ("--context", "CONTEXT")
"""Files and comments get this placeholder, since a context can mean another cluster on another machine."""


def with_context(command: str, options: Sequence[str] = UNKNOWN_CONTEXT) -> str:
    """Return a kubectl command with the options that select its cluster, and any other command as it is."""
    return f"{command} {shlex.join(options)}" if command.startswith("kubectl ") else command
