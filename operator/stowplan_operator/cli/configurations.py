"""Reads scheduler configurations for the command line."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import click

from .application import BadInput, Failure

if TYPE_CHECKING:
    from collections.abc import Mapping

    from stowplan_autoscaling.extenders import ExtenderFunction
    from stowplan_scheduler.config import KubeSchedulerConfiguration, PluginTraits
    from stowplan_scheduler.framework.handle import PluginFactory

DEFAULT_NAME = "default profile"
STDIN = "-"
MAX_BYTES = 10 * 10**6
"""Far more than any configuration; a larger file is most likely a mistake."""


@dataclass(frozen=True, slots=True)
class Named:
    """A configuration with the name of its column."""

    name: str
    config: KubeSchedulerConfiguration
    extenders: Mapping[str, ExtenderFunction] | None = None


def third_party_plugins() -> Mapping[str, PluginFactory]:
    """Plugins of other distributions."""
    from stowplan_scheduler.plugins.registry import PluginLoadError, load_third_party

    try:
        return load_third_party()
    except PluginLoadError as error:
        raise Failure(str(error)) from None


def read_configurations(
    paths: Sequence[str],
    third_party: Mapping[str, PluginFactory],
    extenders: Mapping[str, ExtenderFunction] | None = None,
) -> list[Named]:
    """The configurations in the order given, named after their files; the default configuration if there are none.

    Raises BadInput with a line for each finding in any of the files.
    """
    from stowplan_scheduler.config import load_configuration
    from stowplan_scheduler.profiles import plugin_traits

    if not paths:
        return [Named(DEFAULT_NAME, load_configuration(None))]
    traits = plugin_traits(third_party)
    names = _names(paths)
    found: list[Named] = []
    errors: list[str] = []
    for name, path in zip(names, paths, strict=True):
        try:
            config = _read(path, traits)
            if config.extenders:
                _check_extenders(path, config, extenders or {})
            found.append(Named(name, config, extenders))
        except BadInput as error:
            errors.extend(error.lines)
    if errors:
        raise BadInput(*errors)
    return found


def _check_extenders(path: str, config: KubeSchedulerConfiguration, functions: Mapping[str, ExtenderFunction]) -> None:
    from stowplan_autoscaling.extenders import why_unanswered

    from .options.extender_functions import check_real_extenders

    if problem := why_unanswered(config.extenders, functions):
        raise BadInput(f"{path}: {problem}")
    check_real_extenders(config.extenders, functions, path)


def _read(path: str, traits: Mapping[str, PluginTraits]) -> KubeSchedulerConfiguration:
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.inputs.scheduler_files import configuration_text
    from stowplan_autoscaling.text.one_line import one_line
    from stowplan_scheduler.config import ConfigurationError, load_configuration_text

    try:
        found, notes = configuration_text(read_text(path), path)
        config = load_configuration_text(found, extra_plugins=traits)
    except InputError as error:
        raise BadInput(str(error)) from None
    except ConfigurationError as error:
        raise BadInput(*(f"{path}: {text}{hint(text, traits)}" for text in error.messages)) from None
    for note in notes:
        click.echo(f"stowplan: note: {one_line(note)}", err=True)
    return config


def hint(text: str, traits: Mapping[str, PluginTraits]) -> str:
    """What was expected: the kind of a configuration, or which plugins there are."""
    from stowplan_scheduler.config import BUNDLED, REGISTRY

    if text.startswith("no kind "):
        return "; a KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1) is expected"
    unknown = re.search(r'"(\S+)" does not exist', text)
    if unknown is None or "did you mean" in text:
        return ""
    return f"; known plugins: {', '.join(sorted({*REGISTRY, *BUNDLED, *traits}))}"


def read_text(path: str) -> str:
    """The text of a file, or of standard input for -. Raises BadInput."""
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.inputs.formats.encoding import to_utf8

    if path == STDIN and sys.stdin is None:
        raise BadInput("standard input is closed")
    try:
        with sys.stdin.buffer if path == STDIN else Path(path).open("rb") as file:
            data = file.read(MAX_BYTES + 1)
    except OSError as error:
        message = "no such file" if isinstance(error, FileNotFoundError) else f"cannot be read: {error.strerror}"
        raise BadInput(f"{path}: {message}") from None
    if len(data) > MAX_BYTES:
        raise BadInput(f"{path}: is larger than {MAX_BYTES // 10**6} MB: not a scheduler configuration")
    try:
        return to_utf8(data, path).decode()
    except InputError as error:
        raise BadInput(str(error)) from None
    except UnicodeDecodeError:
        raise BadInput(f"{path}: not UTF-8 text: a configuration is YAML or JSON") from None


def _names(paths: Sequence[str]) -> list[str]:
    """The names of the files without folder and suffix; the paths where these are not distinct."""
    stems = [Path(path).stem for path in paths]
    names = [stem if stems.count(stem) == 1 else path for stem, path in zip(stems, paths, strict=True)]
    return list(_numbered(names))


def _numbered(names: Sequence[str]) -> Iterator[str]:
    """The same file given twice gets a number."""
    seen: dict[str, int] = {}
    for name in names:
        seen[name] = seen.get(name, 0) + 1
        yield name if seen[name] == 1 else f"{name} ({seen[name]})"
