"""The functions behind --extender and --call-extenders. They can be pickled: a comparison runs in several processes."""

from __future__ import annotations

import asyncio
import atexit
import os
import runpy
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from multiprocessing import current_process
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Any

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cluster.extenders import ANY_URL, ExtenderFunction, ExtenderRequest, function_for
from stowplan_operator.cli.application import BadInput
from stowplan_operator.net import UrlRules
from stowplan_operator.net.extenders import ExtenderClient
from stowplan_scheduler.config import ConfigurationError, Extender
from stowplan_scheduler.effects import DONE, Outcome
from stowplan_scheduler.extender import Verb


def functions_of(given: Sequence[str], urls: UrlRules | None) -> dict[str, ExtenderFunction]:
    """`given`: the values of --extender. `urls`: the rules for real extenders, if allowed. Raises BadInput."""
    functions: dict[str, ExtenderFunction] = {}
    for text in given:
        url, _, place = text.partition("=") if "://" in text.partition("=")[0] else (ANY_URL, "", text)
        if url in functions:
            raise BadInput(
                f"--extender: {text}: a function is already set for {('all URLs' if url == ANY_URL else url)}"
            )
        functions[url] = _from_file(place, text)
    if urls is not None:
        functions.setdefault(ANY_URL, RealExtender(urls))
    return functions


def check_real_extenders(extenders: Sequence[Extender], functions: Mapping[str, ExtenderFunction], source: str) -> None:
    """Raises BadInput for a URL that is not allowed or a certificate that cannot be read, before anything runs."""
    for extender in extenders:
        function = function_for(extender, functions)
        if isinstance(function, RealExtender):
            try:
                ExtenderClient(function.rules).configure([extender])
            except ConfigurationError as error:
                raise BadInput(f"{source}: {extender.url_prefix}: {str(error).partition('].')[2]}") from None


@dataclass(frozen=True)
class FileExtender:
    """A function in a Python file. `identity` changes when the file does."""

    path: str
    name: str
    identity: str

    def __call__(self, request: ExtenderRequest) -> Any:
        try:
            return _names_in(self.path, self.identity, current_process())[self.name](request)
        except Exception as error:
            _warn_once(f"--extender: {self.name} raised {type(error).__name__}, which counts as a failed call")
            raise


@dataclass(frozen=True)
class RealExtender:
    """Posts to the extender's URL. A bind is not sent: the extender would carry it out in a real cluster."""

    rules: UrlRules

    def __call__(self, request: ExtenderRequest) -> Outcome:
        call = request.call
        if call.verb is Verb.BIND:
            return DONE
        runner, client = _connected(self.rules, call.extender, os.getpid())
        outcome = runner.run(client.post(call)).outcome
        if not outcome.is_done:
            _warn_once(outcome.message)
        return outcome


def _from_file(place: str, text: str) -> FileExtender:
    file, _, name = place.rpartition(":")
    if not file or not name.isidentifier():
        raise BadInput(f"--extender: {text}: must be FILE:NAME or URL=FILE:NAME, as in extender.py:answer")
    path = Path(file).absolute()
    try:
        made = FileExtender(str(path), name, f"{name} {sha256(path.read_bytes()).hexdigest()}")
        function = _names_in(made.path, made.identity, current_process()).get(name)
    except Exception as error:  # noqa: BLE001 - whatever the user's file raises
        raise BadInput(f"--extender: {file}: cannot be loaded: {type(error).__name__}: {error}") from None
    if not callable(function):
        raise BadInput(f"--extender: {file}: has no function {name}")
    return made


@cache
def _names_in(path: str, identity: str, process: BaseProcess) -> dict[str, Any]:
    """Run the file once in each worker, as it may open connections. A drill's fork goes on with its parent's state."""
    return runpy.run_path(path)


@cache
def _connected(rules: UrlRules, extender: Extender, pid: int) -> tuple[asyncio.Runner, ExtenderClient]:
    """Kept for the life of the process, so that connections are reused. A fork must not use those of its parent."""
    runner, client = asyncio.Runner(), ExtenderClient(rules)
    client.configure([extender])
    atexit.register(runner.close)
    atexit.register(lambda: runner.run(client.close()))
    return runner, client


@cache
def _warn_once(text: str) -> None:
    click.echo(f"stowplan: warning: {one_line(text)}", err=True)
