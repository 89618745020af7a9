"""Read the user's settings file, which gives options a default for each kubeconfig context."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_operator.cli.application import BadInput

from .groups import GroupedCommand

Settings = dict[str, str | list[str]]
"""The values of one context, by the names of their options without the dashes in front."""

_SERVERS: Final = ("prometheus-url", "prometheus-service")
_LOGINS: Final = ("prometheus-token-file", "prometheus-user", "prometheus-sigv4")
_CERTIFICATES: Final = ("prometheus-ca", "prometheus-cert", "prometheus-key")
_OF_SERVER: Final = (*_SERVERS, *_LOGINS, *_CERTIFICATES, "prometheus-header")
_OF_CLUSTER: Final = ("prices", "catalog", "scheduler-config")
_KEYS: Final = (*_OF_SERVER, "prometheus-timeout", "cluster-label", "request-metric", *_OF_CLUSTER)
_PATHS: Final = ("prometheus-token-file", *_CERTIFICATES, *_OF_CLUSTER)
_LISTS: Final = {"prometheus-header": "'X-Scope-OrgID: shop'", "cluster-label": "cluster=prod"}
"""The keys that take several values, each with an example."""
_NOTICE: Final = "stowplan.settings"


class ClusterCommand(GroupedCommand):
    """A command that reads one cluster, and takes defaults from the settings of its context."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Look at the arguments once beforehand, since they choose the defaults."""
        given, _, order = self.make_parser(ctx).parse_args(list(args))
        if not ctx.resilient_parsing and not any(option.is_eager for option in order):
            if sum(option.name == "snapshot" for option in order) > 1:
                raise BadInput("--snapshot: may be given only once. Put the files into one folder, and name that")
            _set_defaults(ctx, given)
        return super().parse_args(ctx, args)


def announce_settings(ctx: click.Context) -> None:
    """Say which settings the command uses, if any."""
    notice = ctx.meta.pop(_NOTICE, None)
    if notice and not ctx.params.get("quiet"):
        # While a bar is drawn, sys.stderr is what prints above it.
        click.echo(one_line(f"stowplan: {notice}"), file=sys.stderr)


def _set_defaults(ctx: click.Context, given: Mapping[str, Any]) -> None:
    # A snapshot may be of any cluster, so the current context says nothing about it.
    if "example" in given or ("snapshot" in given and "context" not in given):
        return
    path = _settings_file()
    if path is None:
        return
    from stowplan_operator.api.contexts import local_contexts

    local, by_context = local_contexts(given.get("kubeconfig")), _read(path)
    context = given.get("context") or local.current or ""
    unknown = [name for name in by_context if name not in local.digests]
    if context and context not in by_context and unknown:
        ctx.meta[_NOTICE] = f'{path} has no settings for {context}, and "{unknown[0]}" is no context of the kubeconfig'
    settings = _not_overridden(by_context.get(context, {}), given)
    ctx.default_map = {}
    for option in ctx.command.params:
        key = option.opts[-1].removeprefix("--")
        if key not in settings or not option.name or option.name in given:
            continue
        try:
            # Click would blame an option that the user has not typed.
            option.process_value(ctx, settings[key])
        except click.BadParameter as error:
            raise BadInput(f"{path}: contexts.{context}.{key}: {error.message}") from None
        ctx.default_map[option.name] = settings[key]
        ctx.meta[_NOTICE] = f"using the settings for {context} in {path}"


def _not_overridden(settings: Settings, given: Mapping[str, Any]) -> Settings:
    """Leave out the file's server with its credentials if another is chosen, and its login if another is given."""
    url = given.get("prometheus_url") or os.environ.get("STOWPLAN_PROMETHEUS_URL") or None
    chosen = [url, given.get("prometheus_service")]
    if any(chosen) and chosen != [settings.get(key) for key in _SERVERS]:
        return {key: value for key, value in settings.items() if key not in _OF_SERVER}
    if os.environ.get("STOWPLAN_PROMETHEUS_TOKEN") or any(key.replace("-", "_") in given for key in _LOGINS):
        return {key: value for key, value in settings.items() if key not in _LOGINS}
    return settings


def _settings_file() -> Path | None:
    """Return the file, if there is one. It is never looked for in the working folder, which may be a pull request."""
    if named := os.environ.get("STOWPLAN_CONFIG"):
        return Path(named)
    for folder in (os.environ.get("XDG_CONFIG_HOME", ""), "~/.config"):
        path = _expanded(folder) / "stowplan/config.yaml"
        if path.is_absolute():
            return next(filter(os.path.lexists, (path, path.with_suffix(".yml"))), None)
    return None


def _expanded(path: str) -> Path:
    return Path(os.path.expanduser(path))  # noqa: PTH111 - Path.expanduser raises for a user without a home


def _read(path: Path) -> dict[str, Settings]:
    """Return the settings of all contexts. Raises BadInput."""
    from stowplan_autoscaling.cosim.loading.manifests import Files
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml

    try:
        documents = [document.value for document in read_yaml(Files("").read(str(path))[0], str(path))]
    except InputError as error:
        raise BadInput(str(error)) from None
    if not documents:
        return {}
    if len(documents) > 1:
        raise BadInput(f"{path}: must have one YAML document")
    top = _mapping(documents[0], str(path), ("contexts",))
    contexts = _mapping(top.get("contexts"), f"{path}: contexts")
    return {name: _settings(value, f"{path}: contexts.{name}", path.parent) for name, value in contexts.items()}


def _mapping(value: object, place: str, keys: tuple[str, ...] = ()) -> dict[str, Any]:
    if value is None:
        return {}
    if not isinstance(value, dict):
        raise BadInput(f"{place}: must be a mapping, as in contexts: {{prod: {{prices: prices.csv}}}}")
    for key in value:
        if keys and key not in keys:
            raise BadInput(f'{place}: unknown key "{key}"; allowed are: {", ".join(keys)}')
    return value


def _settings(entry: object, place: str, folder: Path) -> Settings:
    settings: Settings = {}
    for key, value in _mapping(entry, place, _KEYS).items():
        if key in _LISTS:
            items = value if isinstance(value, list) else [value]
            if not all(isinstance(item, str) for item in items):
                raise BadInput(f"{place}.{key}: must be a list of strings, as in [{_LISTS[key]}]")
            settings[key] = items
        elif key == "prometheus-timeout" and (not isinstance(value, str) or value.isdecimal()):
            raise BadInput(f"{place}.{key}: must be a duration with a unit, such as 120s")
        elif isinstance(value, str) and value:
            settings[key] = str(folder / _expanded(value)) if key in _PATHS else value
        else:
            raise BadInput(f"{place}.{key}: must be a string, as for --{key}. Put a number in quotes")
    if settings.keys() & _OF_SERVER and len(settings.keys() & _SERVERS) != 1:
        raise BadInput(f"{place}: must name one server, with either prometheus-url or prometheus-service")
    return settings
