"""Azure Kubernetes Service: the SchedulerConfiguration named upstream, as in "Configure scheduler profiles on AKS"."""

from __future__ import annotations

import json
from copy import deepcopy
from typing import Any, Final

import msgspec

from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.formats.json_reader import plain_documents
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_scheduler.config import REGISTRY, EffectiveProfile
from stowplan_scheduler.config.schema import API_VERSION, CONFIGURATION_KIND

from .provider import ControlPlane, Document, Provider, decoded

_RAW: Final = "spec.rawConfig"
_RESERVED_PROFILE: Final = "aks-system"
_REQUIRED_PLUGINS: Final = {"queueSort": "PrioritySort", "bind": "DefaultBinder"}
"""kube-scheduler needs a plugin at these extension points, and has only one for each."""
_MANAGED_BY_AKS: Final = ("extenders", "leaderElection", "clientConnection")


class _SchedulerConfiguration(msgspec.Struct):
    spec: Document = {}


def _read(document: Document) -> ControlPlane:
    spec = decoded(document, _SchedulerConfiguration).spec
    # The first preview had the fields of the configuration directly in spec.
    fields = _parsed(spec["rawConfig"]) if "rawConfig" in spec else spec
    profiles = fields.get("profiles")
    for profile in profiles if isinstance(profiles, list) else ():
        if isinstance(profile, dict) and profile.get("schedulerName") == _RESERVED_PROFILE:
            raise FieldError(_RAW, f"AKS reserves the schedulerName {_RESERVED_PROFILE}: choose another")
    return ControlPlane({"apiVersion": API_VERSION, "kind": CONFIGURATION_KIND, **fields})


def _parsed(text: Any) -> Document:
    try:
        documents = plain_documents(text.encode(errors="replace"), "") if isinstance(text, str) else []
    except InputError as error:
        raise FieldError(_RAW, str(error).removeprefix(": ")) from None
    if len(documents) != 1 or not isinstance(documents[0][1], dict):
        raise FieldError(_RAW, f"must be the text of one {CONFIGURATION_KIND}, as after `rawConfig: |`")
    return dict(documents[0][1])


def storable_raw_config(text: Any) -> str:
    """Return rawConfig without its comments and extenders, which may hold credentials, or "" if it is unreadable."""
    try:
        return json.dumps(_without_managed(_parsed(text)), default=str)
    except FieldError:
        return ""


def _without_managed(configuration: Document) -> Document:
    return {name: value for name, value in configuration.items() if name not in _MANAGED_BY_AKS}


def _write(configuration: Document, first: EffectiveProfile) -> Document:
    configuration = deepcopy(_without_managed(configuration))
    for profile in configuration["profiles"]:
        plugins = profile.get("plugins", {})
        for point, plugin in _REQUIRED_PLUGINS.items():
            if point in plugins:
                plugins[point] = {"enabled": [{"name": plugin}]}
        for plugin_set in plugins.values():
            _keep_in_tree(plugin_set, "enabled")
        _keep_in_tree(profile, "pluginConfig")
    spec = {"rawConfig": dumped(configuration).decode()}
    return {"apiVersion": AKS.api_version, "kind": AKS.kind, "metadata": {"name": AKS.object_name}, "spec": spec}


def _keep_in_tree(parent: Document, field: str) -> None:
    if field in parent:
        parent[field] = [plugin for plugin in parent[field] if plugin and plugin.get("name") in REGISTRY]


AKS: Final[Provider] = Provider(
    title="AKS",
    api_version="aks.azure.com/v1alpha1",
    kind="SchedulerConfiguration",
    object_name="upstream",
    read=_read,
    write=_write,
    has_named_profiles=True,
    usage="kubectl apply -f FILE",
)
