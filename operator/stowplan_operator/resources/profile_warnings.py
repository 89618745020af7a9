"""Find the settings of a valid profile that cannot do what they seem to. Lint, `plan` and the status show them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.schedulers.weights import MORE_WEIGHT, weak_packing
from stowplan_autoscaling.inputs.errors import shown
from stowplan_scheduler.config import BUNDLED, REGISTRY, EffectiveProfile, effective_profiles, load_configuration
from stowplan_scheduler.config.filters import ignored_resources
from stowplan_scheduler.config.plugin_args import (
    NodeResourcesBalancedAllocationArgs,
    NodeResourcesFitArgs,
    ResourceSpec,
)
from stowplan_scheduler.config.validation import REMOVED_PLUGINS
from stowplan_scheduler.framework.handle import PluginFactory
from stowplan_scheduler.framework.scoring import lacking_pre_score
from stowplan_scheduler.names import is_scalar_resource
from stowplan_scheduler.profiles import plugin_traits

from .documents import configuration_of, extenders_of, profile_document
from .filter_warnings import filter_warnings
from .problems import ProfileProblem
from .scheduler_profile import ALL, FIT, SchedulerProfileSpec

_BALANCE: Final = "NodeResourcesBalancedAllocation"
_NATIVE: Final = ("cpu", "memory", "ephemeral-storage")


class WeightWarning(ProfileProblem):
    """A packing strategy that other plugins outweigh. `plan` says so only if its runs show no packing."""


def profile_warnings(spec: SchedulerProfileSpec, third_party: Mapping[str, PluginFactory]) -> list[ProfileProblem]:
    """Return the warnings about a SchedulerProfile that compiles."""
    written, traits = profile_document(spec), plugin_traits(third_party)
    config = load_configuration(
        configuration_of([written], extenders_of(spec)), extra_plugins=traits, kubernetes=spec.kubernetes
    )
    (profile,) = effective_profiles(config, traits)
    args_fields = _args_fields(written, "spec")
    if spec.scoring_strategy is not None:
        args_fields[FIT] = "spec"
    return [*_of_plugins(written, profile, "spec", third_party), *_of_args(profile, args_fields)]


def configuration_warnings(value: Mapping[str, Any], third_party: Mapping[str, PluginFactory]) -> list[ProfileProblem]:
    """Return the warnings about a valid KubeSchedulerConfiguration."""
    traits = plugin_traits(third_party)
    profiles = effective_profiles(load_configuration(value, extra_plugins=traits), traits)
    warnings: list[ProfileProblem] = []
    for index, written in enumerate(value.get("profiles") or ()):
        field = f"profiles[{index}]"
        warnings += _of_plugins(written or {}, profiles[index], field, third_party)
        warnings += _of_args(profiles[index], _args_fields(written or {}, field))
    return warnings


def pre_score_problems(profile: EffectiveProfile, field: str) -> Iterator[ProfileProblem]:
    """Yield a problem for each plugin whose score fails because its preScore is disabled."""
    for name in lacking_pre_score(profile.points):
        message = f"{shown(name)}: must be enabled here too, or disabled at score: pods fail to schedule otherwise"
        cure = f"plugins: {{preScore: {{enabled: [{{name: {name}}}]}}}}"
        yield ProfileProblem(f"{field}.plugins.preScore", f"{message}. Add `{cure}`")


def _args_fields(written: Mapping[str, Any], field: str) -> dict[str, str]:
    """Return the path of the args of each plugin that the profile configures."""
    configs = enumerate(written.get("pluginConfig") or ())
    return {config.get("name"): f"{field}.pluginConfig[{index}].args" for index, config in configs if config}


def _of_plugins(
    written: Mapping[str, Any], profile: EffectiveProfile, field: str, third_party: Mapping[str, PluginFactory]
) -> Iterator[ProfileProblem]:
    yield from pre_score_problems(profile, field)
    yield from filter_warnings(written, profile, field)
    known = sorted({*REGISTRY, *BUNDLED, *third_party})
    lists = {"pluginConfig": written.get("pluginConfig")}
    for point, plugin_set in (written.get("plugins") or {}).items():
        lists[f"plugins.{point}.disabled"] = (plugin_set or {}).get("disabled")
    for path, entries in lists.items():
        for index, entry in enumerate(entries or ()):
            name = (entry or {}).get("name") or ""
            if name not in (ALL, *known, *REMOVED_PLUGINS):
                close = get_close_matches(name, known, n=1)
                cure = f"Write `name: {close[0]}`" if close else "Remove it"
                message = f"{shown(name)}: no plugin has this name, so the entry does nothing. {cure}"
                yield ProfileProblem(f"{field}.{path}[{index}].name", message)


def _of_args(profile: EffectiveProfile, args_fields: Mapping[str, str]) -> Iterator[ProfileProblem]:
    balance, fit = profile.args.get(_BALANCE), profile.args.get(FIT)
    if _BALANCE in args_fields and isinstance(balance, NodeResourcesBalancedAllocationArgs):
        yield from _of_resources(balance.resources, args_fields[_BALANCE])
    if FIT not in args_fields:
        return
    if ignored := ignored_resources(profile):
        effect = f"{FIT} ignores {', '.join(ignored)}, which no extender manages"
        yield ProfileProblem(args_fields[FIT], f"{effect}, so pods can be bound to nodes that lack it")
    if not isinstance(fit, NodeResourcesFitArgs) or fit.scoring_strategy is None:
        cure = "plugins: {multiPoint: {enabled: [{name: NodeResourcesFit, weight: 10}]}}"
        yield ProfileProblem(args_fields[FIT], f"{FIT} is disabled, so its settings do nothing. Add `{cure}`")
        return
    strategy, field = fit.scoring_strategy, f"{args_fields[FIT]}.scoringStrategy"
    yield from _of_resources(strategy.resources, field)
    if FIT not in profile.points["score"]:
        # kube-scheduler writes the default strategy into every configuration that it prints.
        if strategy.type != "LeastAllocated" or args_fields[FIT] == "spec":
            yield ProfileProblem(field, f"does nothing, because {FIT} is disabled at score. Add `{MORE_WEIGHT}`")
        return
    if weak := weak_packing(profile):
        yield WeightWarning(field, f"{weak.reason}. {weak.cure}")


def _of_resources(resources: Sequence[ResourceSpec], field: str) -> Iterator[ProfileProblem]:
    for index, resource in enumerate(resources):
        name = resource.name
        if name in _NATIVE or is_scalar_resource(name):
            continue
        close = ["nvidia.com/gpu"] if "gpu" in name.lower() else get_close_matches(name.lower(), _NATIVE, n=1)
        cure = f"Write `name: {close[0]}`" if close else f"Use {', '.join(_NATIVE)} or an extended resource"
        message = f"{shown(name)}: the scheduler scores no resource of this name. {cure}"
        yield ProfileProblem(f"{field}.resources[{index}].name", message)
