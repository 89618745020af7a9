"""The profiles that were active when a snapshot was taken keep scheduling their pods in the run."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.inputs.managed_schedulers.provider import with_default_profile
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.config import (
    ConfigurationError,
    KubeSchedulerConfiguration,
    load_configuration,
)
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

from .one_queue import joined, sharing_a_queue
from .running import STOCK_PROFILE, RunningSchedulers

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory


def in_one_scheduler(running: RunningSchedulers, third_party: Mapping[str, PluginFactory]) -> dict[str, Any]:
    """Return one KubeSchedulerConfiguration with all profiles of a cluster."""
    profiles = {DEFAULT_SCHEDULER_NAME: STOCK_PROFILE, **running.profiles}
    return {
        **(running.kube_scheduler or with_default_profile({})),
        "profiles": sharing_a_queue(profiles.values(), third_party),
    }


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
            in_one_scheduler(schedulers, third_party),
            extra_plugins=plugin_traits(third_party),
            kubernetes=spec.kubernetes,
        )
    except ConfigurationError as error:
        return own, [f"the snapshot's SchedulerProfiles are left out: {error.errors[0]}"]
    if spec.scheduler_profiles.configuration is None and not spec.scheduler_profiles.file:
        return running, []
    names = {profile.scheduler_name for profile in own.profiles}
    others = tuple(profile for profile in running.profiles if profile.scheduler_name not in names)
    both = joined(own, running.model_copy(update={"profiles": others}), third_party) if others else own
    if both is None:
        why = "they sort the queue differently from the other profiles"
        return own, [f"the snapshot's SchedulerProfiles are left out: {why}"]
    return both, []


def with_worker_versions(
    configuration: KubeSchedulerConfiguration, spec: SimulationSpec, running: RunningSchedulers
) -> KubeSchedulerConfiguration:
    """Return the configuration in which each SchedulerProfile scores nodes as the release of its workers does."""
    texts = dict.fromkeys(running.worker_profiles, str(DEFAULT_VERSION))
    texts |= running.worker_versions | spec.scheduler_profiles.kubernetes_versions
    versions = {name: KubernetesVersion.parse(text) for name, text in sorted(texts.items())}
    others = tuple((name, version) for name, version in versions.items() if version != spec.kubernetes)
    return configuration.model_copy(update={"score_versions": others}) if others else configuration
