"""The terminal that tables are printed to. NO_COLOR and TERM=dumb are honoured."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable
from io import StringIO
from typing import IO, Any, Final

from rich.console import Console, ConsoleOptions, RenderableType
from rich.segment import Segment
from rich.text import Text

from stowplan_autoscaling.base.text.one_line import one_line

WIDTH: Final = 120
"""Columns where the output is no terminal and COLUMNS does not say otherwise."""


LEAST: Final = 40
"""With less, names would vanish from tables; lines wrap instead."""

_CONTROLS: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
"""Characters that a terminal acts on, other than tabs and line breaks."""


class PipeConsole(Console):
    """One whose reader may leave: that is no failure, as `Application.main` has it for all output.

    Names and messages come from users' files, so it shows control characters in any text instead of sending them.
    """

    def render_str(self, text: str, **options: Any) -> Text:
        """See Console; table cells pass through here before they are measured."""
        return super().render_str(_visible(text), **options)

    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        """See Console."""
        if isinstance(renderable, Text) and _CONTROLS.search(renderable.plain):
            renderable = renderable.blank_copy(_visible(renderable.plain))
        return super().render(renderable, options)

    def on_broken_pipe(self) -> None:
        """Not rich's: that ends the program with 1."""
        raise BrokenPipeError


class StderrBuffer(StringIO):
    """Text that is laid out for the width of standard error, and printed there later."""


def _visible(text: str) -> str:
    return _CONTROLS.sub(lambda found: one_line(found[0]), text)


def console_of(file: IO[str]) -> Console:
    """The console of a file."""
    return PipeConsole(file=file, width=_width(file), highlight=False, markup=False, emoji=False)


def _width(file: IO[str]) -> int:
    """What COLUMNS says, if that is a number of columns; else what the terminal says; never too few for any table."""
    asked = os.environ.get("COLUMNS", "")
    if asked.isdecimal() and int(asked):
        return max(int(asked), LEAST)
    if isinstance(file, StderrBuffer):
        file = sys.stderr
    if not file.isatty():
        return WIDTH
    try:
        return max(os.get_terminal_size(file.fileno()).columns or WIDTH, LEAST)
    except OSError:
        # On Windows, NUL counts as a terminal and has no size.
        return WIDTH
