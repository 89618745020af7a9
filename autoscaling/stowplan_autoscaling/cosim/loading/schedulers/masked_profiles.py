"""Keep the profiles whose args lost a credential out of a run. Their plugins would get the mask in its place."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from stowplan_autoscaling.cosim.loading.schema.plugin_args import MASK, masked_args
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.spec.candidates import Candidate
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_scheduler.config import KubeSchedulerConfiguration, KubeSchedulerProfile, load_configuration
from stowplan_scheduler.config.decode import RawArgs
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

ADVICE: Final = "try it on a test cluster, or let the plugin read its credential from a file"


def masked_names(configuration: KubeSchedulerConfiguration) -> frozenset[str]:
    """Return the scheduler names of the profiles with masked args."""
    return frozenset(
        profile.scheduler_name
        for profile in configuration.profiles
        for plugin in profile.plugin_config
        if isinstance(plugin.args, RawArgs) and MASK in plugin.args.text
    )


def without_masked(configuration: KubeSchedulerConfiguration) -> KubeSchedulerConfiguration:
    """Return the profiles of today that a run uses."""
    return _without(configuration, masked_names(configuration))


def runnable(
    wanted: KubeSchedulerConfiguration, today: KubeSchedulerConfiguration, candidate: Candidate | None
) -> tuple[KubeSchedulerConfiguration, list[Gap]]:
    """Return the profiles that a run uses, and a gap if the candidate changes a masked one or gives it workloads.

    A profile that has the credentials, and is otherwise today's, is no change. So it is left out as today's is.
    Raises FieldError for a masked profile that the candidate adds.
    """
    masked_today = masked_names(today)
    if lost := sorted(masked_names(wanted) - masked_today):
        reason = f"the profile {some_of(lost)} cannot run, since results do not hold its credentials"
        raise FieldError("spec.schedulerProfiles", f"{reason}: plan its file again, or replace {MASK} in its args")
    unchanged = {name for name in masked_today if _as_stored(wanted, name) == _as_stored(today, name)}
    pointed_at = {candidate.scheduler_name} if candidate else set()
    gaps = []
    if needed := sorted((masked_today - unchanged) | (masked_today & pointed_at)):
        reason = f"no run shows what the profile {some_of(needed)} does today, as a credential in its args is masked"
        gaps.append(new_gap("workload-frozen", reason, remedy=ADVICE, bears_on="Always"))
    return _without(wanted, masked_names(wanted) | unchanged), gaps


def _as_stored(configuration: KubeSchedulerConfiguration, name: str) -> KubeSchedulerProfile | None:
    """Return the profile of a scheduler name, with the args of third parties' plugins parsed and masked."""
    for profile in configuration.profiles:
        if profile.scheduler_name == name:
            plugins = list(profile.plugin_config)
            for index, plugin in enumerate(plugins):
                if isinstance(plugin.args, RawArgs):
                    plugins[index] = plugin.model_copy(update={"args": masked_args(plugin.args.value)})
            return profile.model_copy(update={"plugin_config": plugins})
    return None


def _without(configuration: KubeSchedulerConfiguration, names: Collection[str]) -> KubeSchedulerConfiguration:
    """Return a configuration without some profiles. The stock profile stands in for default-scheduler."""
    if not names:
        return configuration
    kept = tuple(profile for profile in configuration.profiles if profile.scheduler_name not in names)
    if DEFAULT_SCHEDULER_NAME in names or not kept:
        kept = (*load_configuration(None).profiles, *kept)
    return configuration.model_copy(update={"profiles": kept})
