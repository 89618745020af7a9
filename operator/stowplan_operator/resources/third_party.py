"""Plugins that kube-scheduler does not have: the points that they implement, and whether they take their args.

Only the plugin itself knows its args, so it is made once, as a worker would make it, and asked what it listens to. A
worker must not be told to run a profile whose plugins cannot be made.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_quotes
from stowplan_scheduler.config import effective_profiles, load_configuration
from stowplan_scheduler.framework.cluster import Stores
from stowplan_scheduler.framework.handle import PluginFactory, PluginHandle
from stowplan_scheduler.plugins.registry import BUNDLED
from stowplan_scheduler.profiles import plugin_traits

from .documents import configuration_of
from .problems import ProfileProblem


def third_party_problems(
    document: Mapping[str, Any], third_party: Mapping[str, PluginFactory]
) -> Iterator[ProfileProblem]:
    """Plugins that a profile enables and that cannot be made with its args. `document`: a profile that can be built."""
    traits = plugin_traits(third_party)
    factories = {**BUNDLED, **third_party}
    sets = (each or {} for each in (document.get("plugins") or {}).values())
    enabled = {(entry or {}).get("name") for each in sets for entry in each.get("enabled") or ()}
    if enabled.isdisjoint(factories):
        return
    config = load_configuration(
        configuration_of([document]),
        extra_plugins=traits,
    )
    (profile,) = effective_profiles(config, traits)
    names = [(entry or {}).get("name") for entry in document.get("pluginConfig") or ()]
    handle = PluginHandle(Stores())
    for name in dict.fromkeys(name for listed in profile.points.values() for name in listed):
        if name not in factories:
            continue
        try:
            factories[name](profile.args.get(name), handle).events()
        except Exception as error:  # noqa: BLE001 - third-party code may raise anything
            where = f"spec.pluginConfig[{names.index(name)}].args" if name in names else "spec.pluginConfig"
            kind = f"{type(error).__name__}: " if name in third_party else ""
            message = masked_quotes(str(error), document.get("pluginConfig"))
            yield ProfileProblem(where, f"plugin {name}: {kind}{message}")
