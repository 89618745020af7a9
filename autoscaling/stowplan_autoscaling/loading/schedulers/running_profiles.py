"""The profiles that were active when a snapshot was taken keep scheduling their pods in the run."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.inputs.managed_schedulers.provider import with_default_profile
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_scheduler.config import (
    ConfigurationError,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    load_configuration,
)
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.gangs import PLUGIN
from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

from .running import STOCK_PROFILE, RunningSchedulers

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory


def sharing_a_queue(profiles: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Profiles of separate worker groups, for the one queue of a simulation.

    If one sorts with Coscheduling, so do those with the default order. It orders pods outside of gangs the same way.
    """
    profiles = list(profiles)
    sorting = [each for each in profiles if _enabled(each, "queueSort") == {PLUGIN}]
    if not sorting:
        return profiles
    first = max(sorting, key=_has_gangs)
    args = [each for each in first.get("pluginConfig") or () if each["name"] == PLUGIN]
    return [
        each
        if _has_gangs(each) or _enabled(each, "queueSort") - {PLUGIN, "PrioritySort"}
        else {
            **each,
            "plugins": {**(each.get("plugins") or {}), "queueSort": first["plugins"]["queueSort"]},
            "pluginConfig": [*(c for c in each.get("pluginConfig") or () if c["name"] != PLUGIN), *args],
        }
        for each in profiles
    ]


def _enabled(profile: Mapping[str, Any], point: str) -> set[str]:
    plugins = (profile.get("plugins") or {}).get(point) or {}
    return {each["name"] for each in plugins.get("enabled") or ()}


def _has_gangs(profile: Mapping[str, Any]) -> bool:
    return PLUGIN in _enabled(profile, "multiPoint") | _enabled(profile, "permit")


def in_one_scheduler(running: RunningSchedulers) -> dict[str, Any]:
    """Return one KubeSchedulerConfiguration with all profiles of a cluster."""
    profiles = {DEFAULT_SCHEDULER_NAME: STOCK_PROFILE, **running.profiles}
    return {**(running.kube_scheduler or with_default_profile({})), "profiles": sharing_a_queue(profiles.values())}


def with_running_profiles(
    own: KubeSchedulerConfiguration,
    spec: SimulationSpec,
    schedulers: RunningSchedulers,
    third_party: Mapping[str, PluginFactory],
) -> tuple[KubeSchedulerConfiguration, list[str]]:
    """`own` with the snapshot's profiles of other scheduler names, and warnings."""
    from stowplan_scheduler.profiles import plugin_traits

    if not schedulers.profiles:
        return own, []
    try:
        running = load_configuration(
            in_one_scheduler(schedulers), extra_plugins=plugin_traits(third_party), kubernetes=spec.kubernetes
        )
    except ConfigurationError as error:
        return own, [f"the snapshot's SchedulerProfiles are left out: {error.errors[0]}"]
    if spec.scheduler_profiles.configuration is None and not spec.scheduler_profiles.file:
        return running, []
    names = {profile.scheduler_name for profile in own.profiles}
    others = [profile for profile in running.profiles if profile.scheduler_name not in names]
    if others and _queue_of(others[0]) != _queue_of(own.profiles[0]):
        why = "they sort the queue differently from the other profiles"
        return own, [f"the snapshot's SchedulerProfiles are left out: {why}"]
    return own.model_copy(update={"profiles": (*own.profiles, *others)}), []


def with_worker_versions(
    configuration: KubeSchedulerConfiguration, spec: SimulationSpec, running: RunningSchedulers
) -> KubeSchedulerConfiguration:
    """Return the configuration in which each SchedulerProfile scores nodes as the release of its workers does."""
    texts = dict.fromkeys(running.worker_profiles, str(DEFAULT_VERSION))
    texts |= running.worker_versions | spec.scheduler_profiles.kubernetes_versions
    versions = {name: KubernetesVersion.parse(text) for name, text in sorted(texts.items())}
    others = tuple((name, version) for name, version in versions.items() if version != spec.kubernetes)
    return configuration.model_copy(update={"score_versions": others}) if others else configuration


def _queue_of(profile: KubeSchedulerProfile) -> object:
    """The args of Coscheduling if it sorts the profile's queue, else None."""
    if all(each.name != PLUGIN for each in profile.plugins.queue_sort.enabled):
        return None
    return [each.args for each in profile.plugin_config if each.name == PLUGIN]
