"""The SchedulerProfiles that were active when a snapshot was taken keep scheduling their pods in the run."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from stowplan_autoscaling.inputs.config_maps import SCHEDULER_CONFIGURATION, SNAPSHOT
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_scheduler.config import ConfigurationError, KubeSchedulerConfiguration, load_configuration_text

from .cluster_settings import ClusterSettings

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory


def with_running_profiles(
    own: KubeSchedulerConfiguration,
    spec: SimulationSpec,
    settings: ClusterSettings,
    third_party: Mapping[str, PluginFactory],
) -> tuple[KubeSchedulerConfiguration, list[str]]:
    """`own` with the snapshot's profiles of other scheduler names, and warnings."""
    from stowplan_scheduler.profiles import plugin_traits

    text = settings.data(SNAPSHOT).get(SCHEDULER_CONFIGURATION)
    if not text:
        return own, []
    try:
        running = load_configuration_text(text, extra_plugins=plugin_traits(third_party))
    except ConfigurationError as error:
        return own, [f"the snapshot's SchedulerProfiles are left out: {error.errors[0]}"]
    if spec.scheduler_profiles.configuration is None and not spec.scheduler_profiles.file:
        return running, []
    names = {profile.scheduler_name for profile in own.profiles}
    others = [profile for profile in running.profiles if profile.scheduler_name not in names]
    return own.model_copy(update={"profiles": (*own.profiles, *others)}), []
