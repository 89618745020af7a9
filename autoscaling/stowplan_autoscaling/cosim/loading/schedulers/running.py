"""What a snapshot says about the schedulers that run in its cluster."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schedulers.credentials import restored
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.managed_schedulers import provider_of
from stowplan_autoscaling.inputs.managed_schedulers.provider import Document, with_default_profile
from stowplan_autoscaling.inputs.scheduler_files import in_v1, profiles_by_name
from stowplan_scheduler.config import ConfigurationError, load_configuration
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.versions import VERSION_PATTERN

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory

STOCK_PROFILE: Final = {"schedulerName": DEFAULT_SCHEDULER_NAME}
SECOND_PROCESS: Final = "second-kube-scheduler"
"""The process of the profiles whose configuration has no default-scheduler, and so cannot be kube-scheduler's."""
_Version = Annotated[str, msgspec.Meta(pattern=VERSION_PATTERN)]


@dataclass(slots=True)
class RunningSchedulers:
    """The configuration of kube-scheduler, or None if it is unknown, and the Active SchedulerProfiles beside it."""

    kube_scheduler: Document | None = None
    worker_profiles: dict[str, Document] = field(default_factory=dict)
    """The profiles of Stowplan's workers, by schedulerName."""
    routes: dict[str, str] = field(default_factory=dict)
    """The schedulerName of each of those profiles, by the name of its SchedulerProfile."""
    worker_versions: dict[str, str] = field(default_factory=dict)
    """The release by which the workers of each decide, by schedulerName. Older snapshots lack it."""
    second_schedulers: dict[str, str] = field(default_factory=dict)
    """By schedulerName, the worker group or other process that runs a profile beside kube-scheduler."""
    paused: list[str] = field(default_factory=list)
    """The scheduler names of the SchedulerProfiles that bind no pods."""
    held: list[str] = field(default_factory=list)
    """The names of the SchedulerProfiles of which the snapshot has only a spec that a gate holds back."""
    extenders: dict[str, list[list[str]]] = field(default_factory=dict)
    """By schedulerName, the managed resources of each extender. One that has none gets all pods."""
    has_routing_policy: bool = False
    """Whether the snapshot lists the admission policy that routes pods by their namespace's label."""
    warnings: list[str] = field(default_factory=list)

    @property
    def kube_profiles(self) -> dict[str, Document]:
        """Return the known profiles of kube-scheduler by schedulerName."""
        return profiles_by_name(self.kube_scheduler) if self.kube_scheduler else {}

    @property
    def profiles(self) -> dict[str, Document]:
        """Return all known profiles by schedulerName."""
        return self.kube_profiles | self.worker_profiles


def running_schedulers(objects: Sequence[Document], third_party: Mapping[str, PluginFactory]) -> RunningSchedulers:
    """Read the schedulers from a snapshot's objects. One that cannot be used is left out with a warning."""
    running, data = RunningSchedulers(), snapshot_data(objects)
    running.has_routing_policy = config_maps.ROUTING_POLICY in data or any(map(is_routing_policy, objects))
    try:
        running.kube_scheduler = _kube_scheduler(objects, data, third_party)
    except (InputError, ConfigurationError, msgspec.DecodeError) as error:
        running.warnings.append(f"the snapshot's kube-scheduler configuration is left out: {error}")
    try:
        running.extenders = msgspec.json.decode(
            data.get(config_maps.EXTENDERS) or "{}", type=dict[str, list[list[str]]]
        )
        profiles = msgspec.json.decode(data.get(config_maps.SCHEDULER_CONFIGURATION) or "{}", type=_Workers).profiles
        routes = msgspec.json.decode(data.get(config_maps.PROFILE_NAMES) or "{}", type=dict[str, str])
        versions = msgspec.json.decode(data.get(config_maps.WORKER_VERSIONS) or "{}", type=dict[str, _Version])
        running.paused = msgspec.json.decode(data.get(config_maps.PAUSED_SCHEDULERS) or "[]", type=list[str])
        running.held = msgspec.json.decode(data.get(config_maps.HELD_PROFILES) or "[]", type=list[str])
        for key in (config_maps.SECOND_SCHEDULERS, config_maps.WORKER_GROUPS):
            running.second_schedulers |= msgspec.json.decode(data.get(key) or "{}", type=dict[str, str])
    except msgspec.DecodeError as error:
        running.warnings.append(f"the snapshot's SchedulerProfiles are left out: {error}")
        return running
    # Snapshots list a bare default-scheduler whether or not anything is known about it.
    named = profiles_by_name({"profiles": profiles})
    for name, profile in named.items():
        try:
            if profile != STOCK_PROFILE:
                _checked(with_default_profile(profile), third_party)
                running.worker_profiles[name] = profile
        except ConfigurationError as error:
            running.warnings.append(f"the snapshot's profile {name} is left out: {error}")
            versions.pop(name, None)
    running.worker_versions = versions
    # Older snapshots lack the names. A SchedulerProfile is usually named after its schedulerName.
    running.routes = routes or {name: name for name in running.worker_profiles}
    return running


def managed_resources(extenders: Iterable[Document]) -> list[list[str]]:
    """Return the names of the resources that each extender of a configuration manages."""
    return [[resource["name"] for resource in entries(extender, "managedResources")] for extender in extenders]


def with_extenders_of(objects: Sequence[Document], extenders: Mapping[str, list[list[str]]]) -> list[Document]:
    """Return the objects of a cluster in which these profiles have these extenders, if any."""
    known = running_schedulers(objects, {}).extenders
    updated = {name: own for name, own in (known | dict(extenders)).items() if own}
    return with_snapshot_data(objects, {} if updated == known else {config_maps.EXTENDERS: updated})


def is_routing_policy(value: Document) -> bool:
    """Return whether an object is the policy of deploy/kustomize/namespace-profiles."""
    name = at(value, "metadata").get("name")
    return value.get("kind") == "MutatingAdmissionPolicy" and name == "stowplan-namespace-profiles"


class _Workers(msgspec.Struct):
    profiles: list[Document] = []


def _kube_scheduler(
    objects: Iterable[Document], data: Mapping[str, str], third_party: Mapping[str, PluginFactory]
) -> Document | None:
    if text := data.get(config_maps.KUBE_SCHEDULER):
        source = data.get(config_maps.KUBE_SCHEDULER_SOURCE, "")
        return _checked(restored(msgspec.json.decode(text, type=Document), source), third_party)
    for value in objects:
        provider = provider_of(value)
        if provider is not None and at(value, "metadata").get("name") == provider.object_name:
            configuration = _checked(in_v1(value, f"{provider.kind} {provider.object_name}")[0], third_party)
            profiles = {DEFAULT_SCHEDULER_NAME: STOCK_PROFILE, **profiles_by_name(configuration)}
            return {**configuration, "profiles": list(profiles.values())}
    return None


def _checked(configuration: Document, third_party: Mapping[str, PluginFactory]) -> Document:
    from stowplan_scheduler.profiles import plugin_traits

    load_configuration(configuration, extra_plugins=plugin_traits(third_party))
    return configuration


def snapshot_data(objects: Iterable[Document]) -> dict[str, str]:
    """Return the data of the ConfigMap in which a snapshot describes itself."""
    data = next((at(value, "data") for value in objects if _is_snapshot_map(value)), {})
    return {key: text for key, text in data.items() if isinstance(text, str)}


def with_snapshot_data(objects: Sequence[Document], more: Mapping[str, Any]) -> list[Document]:
    """Return the objects with more data in that ConfigMap. Values other than text are stored as JSON."""
    if not more:
        return list(objects)
    texts = {key: value if isinstance(value, str) else json.dumps(value) for key, value in more.items()}
    metadata = {"name": config_maps.SNAPSHOT, "namespace": "default", "uid": config_maps.SNAPSHOT}
    updated = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": snapshot_data(objects) | texts}
    return [*(value for value in objects if not _is_snapshot_map(value)), updated]


def _is_snapshot_map(value: Document) -> bool:
    return value.get("kind") == "ConfigMap" and at(value, "metadata").get("name") == config_maps.SNAPSHOT
