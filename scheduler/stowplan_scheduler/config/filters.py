"""Find the filters that one profile has and another lacks."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from stowplan_scheduler.versions import KubernetesVersion

from .merge import DEFAULT_PLUGINS
from .plugin_args import NodeResourcesFitArgs
from .profiles import REGISTRY, EffectiveProfile

FIT: Final = "NodeResourcesFit"
DEFAULT_FILTERS: Final = tuple(plugin.name for plugin in DEFAULT_PLUGINS if "filter" in REGISTRY[plugin.name].points)
NEWER_FILTERS: Final = ("DynamicResources", "NodeDeclaredFeatures")
"""The default filters that older releases of Kubernetes lack."""
NEED_PRE_FILTER: Final = (
    "DynamicResources",
    "InterPodAffinity",
    "NodeDeclaredFeatures",
    "NodePorts",
    "NodeResourcesFit",
    "PodTopologySpread",
    "VolumeBinding",
    "VolumeRestrictions",
)
"""In kube-scheduler v1.37.2, these filters return an error for every pod if their PreFilter has not run."""


def has_filter(profile: EffectiveProfile, plugin: str) -> bool:
    """Return whether a profile has a plugin's filter, with the PreFilter if the filter needs that."""
    if plugin in NEED_PRE_FILTER and plugin not in profile.points["preFilter"]:
        return False
    return plugin in profile.points["filter"]


def missing_filters(profile: EffectiveProfile, wanted: Iterable[str], kubernetes: KubernetesVersion) -> list[str]:
    """Return those of the wanted filters that a profile lacks, and that check new pods in this release."""
    checks_new_pods = {
        "DynamicResources": kubernetes.has_dynamic_resources,
        "NodeDeclaredFeatures": kubernetes.has_declared_features,
        "DeferredPodScheduling": False,
    }
    return [plugin for plugin in wanted if checks_new_pods.get(plugin, True) and not has_filter(profile, plugin)]


def lost_filters(old: EffectiveProfile, new: EffectiveProfile) -> list[str]:
    """Return the filters that the old profile has and the new one lacks, or has for fewer resources."""
    working = (plugin for plugin in old.points["filter"] if has_filter(old, plugin))
    lost = missing_filters(new, working, old.kubernetes)
    return [*lost, FIT] if newly_ignored(old, new) else lost


def ignored_resources(profile: EffectiveProfile) -> list[str]:
    """Return what the fit filter ignores although no extender manages it. A group is written as "nvidia.com/*"."""
    args = profile.args.get(FIT)
    if not isinstance(args, NodeResourcesFitArgs) or not has_filter(profile, FIT):
        return []
    managed = {resource.name for extender in profile.extenders for resource in extender.managed_resources}
    managed |= {_group_of(name) for name in managed}
    # The filter ignores only extended resources.
    ignored = [*(name for name in args.ignored_resources if "/" in name), *map(_group_of, args.ignored_resource_groups)]
    return [name for name in ignored if name not in managed]


def newly_ignored(old: EffectiveProfile, new: EffectiveProfile) -> list[str]:
    """Return the resources that the fit filter of the old profile checks, and that of the new one ignores."""
    before = ignored_resources(old)
    after = ignored_resources(new) if has_filter(old, FIT) else []
    return [name for name in after if name not in before and _group_of(name) not in before]


def _group_of(resource: str) -> str:
    return f"{resource.partition('/')[0]}/*"


def scoring_plugins(plugins: Iterable[str]) -> list[str]:
    """Return those of the plugins that are in-tree and have a score."""
    return [plugin for plugin in plugins if plugin in REGISTRY and "score" in REGISTRY[plugin].points]


def without_scores(plugins: Iterable[str]) -> str:
    """Return the YAML that turns off the scores of the plugins, and nothing else."""
    entries = ", ".join(f"{{name: {plugin}}}" for plugin in plugins)
    return f"plugins: {{score: {{disabled: [{entries}]}}}}"
