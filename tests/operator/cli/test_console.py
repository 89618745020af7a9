"""How wide tables are."""

from __future__ import annotations

import os
from io import StringIO

import pytest

from stowplan_operator.cli.example import example_change
from stowplan_operator.cli.output.console import LEAST, WIDTH, StderrBuffer, console_of


class Terminal(StringIO):
    """One that says how wide it is."""

    def isatty(self) -> bool:
        return True

    def fileno(self) -> int:
        return 7


@pytest.mark.parametrize(
    ("columns", "expected"), [("", WIDTH), ("0", WIDTH), ("wide", WIDTH), ("-3", WIDTH), ("20", LEAST), ("90", 90)]
)
def test_a_pipe_has_the_columns_that_are_asked_for(
    monkeypatch: pytest.MonkeyPatch, columns: str, expected: int
) -> None:
    """No number of columns counts as none, as serial consoles say 0; too few would leave no room for names."""
    monkeypatch.setenv("COLUMNS", columns)
    assert console_of(StringIO()).width == expected


@pytest.mark.parametrize(
    ("columns", "there", "expected"), [("", 133, 133), ("0", 133, 133), ("90", 133, 90), ("", 0, WIDTH)]
)
def test_a_terminal_has_its_own(monkeypatch: pytest.MonkeyPatch, columns: str, there: int, expected: int) -> None:
    """Unless COLUMNS says otherwise; one that does not know is as wide as a pipe."""
    monkeypatch.setenv("COLUMNS", columns)
    monkeypatch.setattr(os, "get_terminal_size", lambda _: os.terminal_size((there, 24)))
    assert console_of(Terminal()).width == expected


def test_a_terminal_without_a_size_is_as_wide_as_a_pipe(monkeypatch):
    monkeypatch.delenv("COLUMNS", raising=False)
    monkeypatch.setattr(Terminal, "fileno", lambda _: -1)
    assert console_of(Terminal()).width == WIDTH


def test_early_text_has_the_width_of_standard_error(monkeypatch):
    terminal = Terminal()
    monkeypatch.delenv("COLUMNS", raising=False)
    monkeypatch.setattr(os, "get_terminal_size", lambda _: os.terminal_size((60, 24)))
    monkeypatch.setattr("sys.stderr", terminal)
    assert console_of(StderrBuffer()).width == 60
    example_change(quiet=False)
    assert 50 < max(map(len, terminal.getvalue().splitlines())) <= 60
