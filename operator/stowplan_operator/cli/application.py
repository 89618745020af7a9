"""The group of commands: commands are loaded when they are asked for, and errors are single lines.

An error goes to standard error, and begins with "stowplan: error:". Every command exits with 1 if it could not be
finished, and with 2 if its input or its arguments cannot be used.
"""

from __future__ import annotations

import os
import sys
import traceback
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from importlib.util import find_spec
from io import BufferedWriter, FileIO, TextIOWrapper
from typing import IO, Any, NoReturn

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_scheduler import __version__

from .completion import offer_file_names
from .options.full_help import wants_full_help

INTERRUPTED = 130
"""Exit code after Ctrl-C: 128 and the number of the signal, as shells do it."""


@dataclass(frozen=True, slots=True)
class CommandSource:
    """A command source names the module that has the click command `name`. `summary` is shown in the list."""

    name: str
    module: str
    summary: str
    section: str = "Commands"
    is_common: bool = True
    """Whether --help lists the command. --help-all lists the others too."""


class Failure(click.ClickException):
    """The command could not be finished. Each entry is printed as one line."""

    exit_code = 1

    def __init__(self, *lines: str) -> None:
        super().__init__("\n".join(lines))
        self.lines = lines

    def show(self, file: IO[Any] | None = None) -> None:
        """Each line by itself on standard error."""
        for line in self.lines:
            click.echo(f"stowplan: error: {one_line(line)}", err=True, file=file)


class BadInput(Failure):
    """The input or the arguments cannot be used."""

    exit_code = 2


class Application(click.Group):
    """The application imports each command only when it is used."""

    def __init__(self, *args: Any, commands_from: Sequence[CommandSource] = (), **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._sources = {source.name: source for source in commands_from}

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Those whose modules are there, in the order in which they were given."""
        return [name for name, source in self._sources.items() if find_spec(source.module) is not None]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """The command; its module is imported."""
        source = self._sources.get(cmd_name)
        if source is None or find_spec(source.module) is None:
            return None
        command = getattr(import_module(source.module), cmd_name)
        if not isinstance(command, click.Command):
            raise TypeError(f"{source.module}.{cmd_name} is not a click command")
        if ctx.resilient_parsing:
            offer_file_names(command)
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """The list of commands, without importing any of them."""
        sections: dict[str, list[tuple[str, str]]] = {}
        for name in self.list_commands(ctx):
            source = self._sources[name]
            if source.is_common or wants_full_help(ctx):
                sections.setdefault(source.section, []).append((name, source.summary))
        for title, rows in sections.items():
            with formatter.section(title):
                formatter.write_dl(rows)

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        """As click's; it is here that --help is printed. For its reader holds what `invoke` says."""
        try:
            return super().make_context(info_name, args, parent, **extra)
        except BrokenPipeError:
            raise _ReaderLeftError from None

    def invoke(self, ctx: click.Context) -> Any:
        """As click's; where the reader of a pipe has gone, `main` ends it. Click itself would exit with 1 at once."""
        try:
            return super().invoke(ctx)
        except BrokenPipeError:
            raise _ReaderLeftError from None

    def main(
        self,
        args: Sequence[str] | None = None,
        prog_name: str | None = None,
        complete_var: str | None = None,
        standalone_mode: bool = True,
        **extra: Any,
    ) -> Any:
        """As click's, but with errors in one line, and with a quiet end where the reader of a pipe has gone."""
        if not standalone_mode:
            return super().main(args, prog_name, complete_var, standalone_mode=False, **extra)
        if sys.stdout is None:
            click.echo("stowplan: error: standard output is closed", err=True)
            sys.exit(Failure.exit_code)
        if isinstance(sys.stdout, TextIOWrapper):
            if sys.platform == "win32":
                # Redirected output would get the ANSI code page, which has no arrows and is not valid in JSON.
                sys.stdout.reconfigure(encoding="utf-8")
            # Names of pods and nodes are shown as well as the terminal's encoding allows.
            sys.stdout.reconfigure(errors="backslashreplace")
        try:
            code = super().main(args, prog_name, complete_var, standalone_mode=False, **extra)
            sys.stdout.flush()
        except Failure as failure:
            failure.show()
            sys.exit(failure.exit_code)
        except click.ClickException as failure:
            _refuse(failure)
        except click.Abort:
            click.echo("stowplan: interrupted", err=True)
            sys.exit(INTERRUPTED)
        except (BrokenPipeError, _ReaderLeftError):
            # Who reads no further has seen enough.
            _drop_output()
            code = 0
        except OSError as failure:
            # Inputs report their own errors; what is left is a full disk behind standard output.
            _drop_output()
            where = "standard output" if failure.filename is None else failure.filename
            click.echo(f"stowplan: error: {one_line(where)}: cannot be written: {failure.strerror}", err=True)
            code = Failure.exit_code
        sys.exit(code if isinstance(code, int) else 0)


@contextmanager
def explaining_crashes() -> Iterator[None]:
    """Print an unexpected exception as Python does, and say below it that it is no answer."""
    try:
        yield
    except MemoryError:
        Failure("out of memory; the command has no result").show()
        sys.exit(Failure.exit_code)
    except Exception as failure:  # noqa: BLE001 - the program ends here
        from stowplan_scheduler.framework.blame import plugin_error

        if error := plugin_error(failure):
            Failure(str(error)).show()
            sys.exit(Failure.exit_code)
        traceback.print_exc()
        Failure(
            f"this is a bug in Stowplan {__version__}, and no verdict on your cluster or your change. "
            "Please report it with the command and the traceback above"
        ).show()
        sys.exit(Failure.exit_code)


class _Log(FileIO):
    """Standard error, whose writes never fail."""

    def write(self, data: Any) -> int:
        try:
            return super().write(data)
        except OSError:
            return len(data)


def ignore_lost_log() -> None:
    """Let a command reach its own exit code if standard error is cut short, closed or full."""
    if sys.stderr is not sys.__stderr__ or os.isatty(2):
        return
    log = _Log(os.devnull, "w") if sys.__stderr__ is None else _Log(2, "w", closefd=False)
    encoding = getattr(sys.stderr, "encoding", "utf-8")
    sys.stderr = TextIOWrapper(BufferedWriter(log), encoding, "backslashreplace", line_buffering=True)


class _ReaderLeftError(Exception):
    """Nobody reads standard output any more."""


@contextmanager
def reader_may_leave() -> Iterator[None]:
    """For output of commands whose exit code says more: it stays what it is if the reader of a pipe leaves."""
    try:
        yield
        sys.stdout.flush()
    except BrokenPipeError:
        _drop_output()


def _drop_output() -> None:
    """Python flushes standard output once more when it ends, which would fail again."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _refuse(failure: click.ClickException) -> NoReturn:
    """A wrong argument: what click says, and where to read on. No argument at all: the help."""
    if isinstance(failure, click.exceptions.NoArgsIsHelpError):
        failure.show()
    else:
        click.echo(f"stowplan: error: {''.join(_usage(failure))}", err=True)
    sys.exit(failure.exit_code)


def _usage(failure: click.ClickException) -> Iterator[str]:
    yield one_line(failure.format_message().strip().replace("\n", " "))
    if isinstance(failure, click.UsageError) and failure.ctx is not None:
        yield f" (see {failure.ctx.command_path} --help)"
