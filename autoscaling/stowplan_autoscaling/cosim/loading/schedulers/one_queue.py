"""Give the profiles of separate schedulers the one queue of a simulation.

If one profile has a queue sort other than PrioritySort, all use it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_scheduler.config import KubeSchedulerConfiguration, KubeSchedulerProfile, effective_profiles
from stowplan_scheduler.config.profiles import BUNDLED
from stowplan_scheduler.config.types import PluginSet
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.profiles import plugin_traits

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory

_STOCK_SORT: Final = "PrioritySort"


class _Queue(NamedTuple):
    """A queue sort, with its entries in pluginConfig."""

    plugin: str
    settings: list[dict[str, Any]]


def _enabled(profile: Mapping[str, Any], point: str) -> list[str]:
    return [plugin["name"] for plugin in entries(at(profile, "plugins", point), "enabled")]


def _own_queues(profiles: Iterable[Mapping[str, Any]], third_party: Mapping[str, PluginFactory]) -> dict[str, _Queue]:
    """Return each queue sort other than the stock one, by the name of the first profile that needs it."""
    traits = {**BUNDLED, **plugin_traits(third_party)}
    sorters = {plugin for plugin, own in traits.items() if "queueSort" in own.points}
    needed: dict[str, _Queue] = {}
    only_sorting: dict[str, _Queue] = {}
    for profile in profiles:
        for plugin in _enabled(profile, "queueSort") or _enabled(profile, "multiPoint"):
            queue = _Queue(plugin, [entry for entry in entries(profile, "pluginConfig") if entry["name"] == plugin])
            has_other_use = any(
                plugin in _enabled(profile, point) for point in at(profile, "plugins").keys() - {"queueSort"}
            )
            found = needed if has_other_use else only_sorting
            if plugin in sorters and queue not in found.values():
                found[profile.get("schedulerName") or DEFAULT_SCHEDULER_NAME] = queue
    # A profile that only sorts with a plugin may have it from an earlier sharing, and follows the one that needs it.
    plugins = {queue.plugin for queue in needed.values()}
    return needed | {name: queue for name, queue in only_sorting.items() if queue.plugin not in plugins}


def queue_owners(profiles: Iterable[Mapping[str, Any]], third_party: Mapping[str, PluginFactory]) -> list[str]:
    """Return the name of one profile for each queue sort other than PrioritySort. Two cannot be simulated."""
    return list(_own_queues(profiles, third_party))


def sharing_a_queue(
    profiles: Iterable[Mapping[str, Any]], third_party: Mapping[str, PluginFactory]
) -> list[Mapping[str, Any]]:
    """Return profile documents with one queue sort, or as they are if they have several of their own."""
    profiles = list(profiles)
    queues = _own_queues(profiles, third_party)
    if len(queues) != 1 or len(profiles) == 1:
        return profiles
    (queue,) = queues.values()
    shared: list[Mapping[str, Any]] = []
    for profile in profiles:
        plugins = {**at(profile, "plugins"), "queueSort": _only(queue.plugin)}
        settings = [entry for entry in entries(profile, "pluginConfig") if entry["name"] != queue.plugin]
        shared.append({**profile, "plugins": plugins, "pluginConfig": [*settings, *queue.settings]})
    return shared


def _only(plugin: str) -> dict[str, Any]:
    return {"enabled": [{"name": plugin}], "disabled": [{"name": "*"}]}


def joined(
    config: KubeSchedulerConfiguration, other: KubeSchedulerConfiguration, third_party: Mapping[str, PluginFactory]
) -> KubeSchedulerConfiguration | None:
    """Return `config` with the profiles of `other` too, or None if each has a queue sort of its own."""
    queues = []
    for side in (config, other):
        (plugin,) = effective_profiles(side, plugin_traits(third_party))[0].points["queueSort"]
        queue = plugin, [entry for entry in side.profiles[0].plugin_config if entry.name == plugin]
        if plugin != _STOCK_SORT:
            queues.append(queue)
    if len(queues) > 1 and queues[0] != queues[1]:
        return None
    profiles: list[KubeSchedulerProfile] = []
    for profile in (*config.profiles, *other.profiles):
        if len(queues) != 1:
            profiles.append(profile)
            continue
        plugin, settings = queues[0]
        plugins = profile.plugins.model_copy(update={"queue_sort": PluginSet.model_validate(_only(plugin))})
        kept = [entry for entry in profile.plugin_config if entry.name != plugin]
        profiles.append(profile.model_copy(update={"plugins": plugins, "plugin_config": (*kept, *settings)}))
    return config.model_copy(update={"profiles": tuple(profiles)})
