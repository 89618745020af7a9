"""Finds a KubeSchedulerConfiguration as it is shipped: in a ConfigMap, a provider's setting or a beta version."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from copy import deepcopy
from typing import Any, Final

from stowplan_scheduler.config.schema import API_VERSION, CONFIGURATION_KIND, GROUP
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .errors import InputError
from .formats.json_reader import plain_documents
from .managed_schedulers import provider_of, read_setting
from .managed_schedulers.provider import with_default_profile
from .talos import NO_CONFIGURATION, read_talos

_V1BETA2: Final = f"{GROUP}/v1beta2"
_BETAS: Final = (_V1BETA2, f"{GROUP}/v1beta3")
_REMOVED_PLUGINS: Final = {
    "SelectorSpread": "PodTopologySpread",
    **dict.fromkeys(("EBSLimits", "GCEPDLimits", "AzureDiskLimits", "CinderLimits"), "NodeVolumeLimits"),
}
"""Each with the default plugin that does its job now."""


def configuration_text(text: str, source: str) -> tuple[str, list[str]]:
    """The text of the one configuration in a file, in v1, and notes for the user. Raises InputError if there are more.

    A plain v1 file, and a file without any, is returned as it is: kube-scheduler's own errors then apply to it.
    """
    try:
        documents = plain_documents(text.encode(), source)
    except InputError as error:
        if "; " in error.message:  # it names a likely cause, which kube-scheduler's error would not
            raise
        return text, []
    if documents and _is_configuration(documents[0][1]) and documents[0][1].get("apiVersion") not in _BETAS:
        return text, []
    found = [each for place, value in without_talos(documents, source) for each in find_configurations(value, place)]
    if len(found) > 1:
        places = "; ".join(place.removeprefix(f"{source}: ") for place, _ in found[:5])
        raise InputError(source, "", "", f"holds {len(found)} {CONFIGURATION_KIND}s ({places}): keep one in the file")
    if not found:
        return text, []
    value, notes = in_v1(found[0][1], found[0][0])
    return json.dumps(value), [f"{found[0][0]}: {note}" for note in notes]


def without_talos(documents: list[tuple[str, Any]], source: str) -> list[tuple[str, Any]]:
    """Return a file's places and documents, with only the scheduler's part of those of Talos. Raises InputError."""
    talos = read_talos([value for _, value in documents], source)
    if talos is None:
        return documents
    if talos.objects:
        return [(source, value) for value in talos.objects]
    if talos.default is None:
        raise InputError(source, "", "", NO_CONFIGURATION)
    return [(source, talos.default)]


def find_configurations(value: Any, place: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the configurations and providers' settings in an object, its ConfigMap data or its List items.

    Each comes after its place, and as it is written: see `in_v1`. Raises InputError.
    """
    if _is_configuration(value) or provider_of(value):
        yield place, value
    elif isinstance(value, dict) and isinstance(value.get("items"), list):
        for index, item in enumerate(value["items"]):
            yield from find_configurations(item, f"{place}: items[{index}]")
    elif isinstance(value, dict) and value.get("kind", "ConfigMap") == "ConfigMap":
        data = value.get("data")
        for key, text in data.items() if isinstance(data, dict) else ():
            if isinstance(text, str) and CONFIGURATION_KIND in text:
                inner = plain_documents(text.encode(errors="replace"), f"{place}: data[{key}]")
                yield from (each for each in inner if _is_configuration(each[1]))


def _is_configuration(value: Any) -> bool:
    return isinstance(value, dict) and value.get("kind") == CONFIGURATION_KIND


def in_v1(value: dict[str, Any], place: str) -> tuple[dict[str, Any], list[str]]:
    """Return a configuration or a provider's setting as a configuration in v1, with notes. Raises InputError."""
    provider = provider_of(value)
    if provider is None:
        return upgraded(value)
    configuration = read_setting(provider, value, place).configuration
    if configuration is None:
        return with_default_profile({}), ["has no scheduler setting, so the default is assumed"]
    return upgraded(configuration)


def profiles_by_name(configuration: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the profiles of a valid configuration, each complete enough to be moved into another one."""
    shared = {}
    if percentage := configuration.get("percentageOfNodesToScore"):
        shared["percentageOfNodesToScore"] = percentage
    profiles = {}
    for profile in _mappings(configuration.get("profiles")) or [{}]:
        name = profile.get("schedulerName") or DEFAULT_SCHEDULER_NAME
        profiles[name] = {**shared, **profile, "schedulerName": name}
    return profiles


def upgraded(configuration: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """A v1beta2 or v1beta3 configuration in v1, and what was changed. Any other is returned as it is."""
    version = configuration.get("apiVersion")
    if version not in _BETAS:
        return configuration, []
    value = {**deepcopy(configuration), "apiVersion": API_VERSION}
    notes = [f"upgraded from {version}, which kube-scheduler no longer reads, to v1"]
    if version == _V1BETA2:
        notes.append("v1 has higher default weights: TaintToleration 3, NodeAffinity 2, InterPodAffinity 2")
        value.pop("healthzBindAddress", None)
        value.pop("metricsBindAddress", None)
    removed: dict[str, None] = {}
    for profile in _mappings(value.get("profiles")):
        for entry in _mappings(profile.get("pluginConfig")):
            if isinstance(entry.get("args"), dict) and entry["args"].get("apiVersion") in _BETAS:
                entry["args"]["apiVersion"] = API_VERSION
        points = profile.get("plugins")
        for point in _mappings(list(points.values()) if isinstance(points, dict) else None):
            for plugin in _mappings(point.get("enabled")):
                if str(plugin.get("name")) in _REMOVED_PLUGINS:
                    point["enabled"].remove(plugin)
                    removed[plugin["name"]] = None
    notes.extend(f"the plugin {name} was left out: {_REMOVED_PLUGINS[name]} has replaced it" for name in removed)
    return value, notes


def _mappings(value: Any) -> list[dict[str, Any]]:
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []
