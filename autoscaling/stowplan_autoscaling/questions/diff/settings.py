"""Find what a candidate changes outside Kubernetes objects: in the Simulation's spec and in the scheduler."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec
from pydantic.alias_generators import to_camel

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.leaves import Leaf, Object, changed_leaves
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_scheduler.config import KubeSchedulerConfiguration

_ELSEWHERE: Final = frozenset({"candidates", "group_edits", "load_factors", "scheduler_profiles", "seed"})
_SOURCES_OF_OBJECTS: Final = {"objects", "files", "snapshot"}


def changed_settings(before: LoadedSimulation, after: LoadedSimulation, *, with_derived: bool) -> list[Leaf]:
    """Return the changed fields of spec. `with_derived` includes the node pools that were read from objects."""
    names = {name for name, value in after.spec if value != getattr(before.spec, name)} - _ELSEWHERE
    if before.spec.group_edits != after.spec.group_edits:
        # These follow from the edits, which have records of their own.
        names -= {"node_pools", "supply"}
    old, new = (_settings(loaded, names, with_derived=with_derived) for loaded in (before, after))
    # Another node autoscaler explains the rest, so the shortest paths come first.
    return sorted(_differences(old, new), key=lambda leaf: len(leaf.keys))


def _settings(loaded: LoadedSimulation, names: set[str], *, with_derived: bool) -> Object:
    without = dict.fromkeys(("cluster", "workloads"), _SOURCES_OF_OBJECTS)
    spec = loaded.spec.model_dump(mode="json", by_alias=True, include=names, exclude=without)
    if "supply" in spec:
        # Another node autoscaler has other settings, and a list of its defaults says nothing.
        engines = loaded.spec.supply.model_dump(mode="json", by_alias=True, exclude_unset=True)
        spec["supply"] = engines
        spec |= {f"supply.{engine}": "yes" for engine in engines}
    if "nodePools" in spec and not with_derived:
        derived = {pool.name for pool in loaded.pools if pool.origin}
        spec["nodePools"] = [pool for pool in spec["nodePools"] if pool["name"] not in derived]
    for candidate in loaded.spec.candidates:
        if candidate.name == loaded.candidate:
            spec |= {"schedulerName": candidate.scheduler_name or None, "schedulerFor": list(candidate.scheduler_for)}
    return spec


def changed_profiles(
    before: KubeSchedulerConfiguration, after: KubeSchedulerConfiguration
) -> Iterator[tuple[str, Leaf]]:
    """Yield the changed fields with the name of their profile, or "" for those of the whole scheduler.

    A profile that only one side has is compared with the other's default profile, so that only its own settings show.
    """
    old, new = _profiles(before), _profiles(after)
    sorters = {plugin for side in (old, new) for profile in side.values() for plugin in _enabled(profile, "queueSort")}
    shared: list[Leaf] = []
    is_queue_listed = False
    for name in old | new:
        was, now = (
            side.get(name) or {**side.get(DEFAULT_SCHEDULER_NAME, {}), "schedulerName": None} for side in (old, new)
        )
        leaves = _differences(was, now)
        if (
            name in old
            and name in new
            and sorters.isdisjoint(_enabled(was, "multiPoint") | _enabled(now, "multiPoint"))
        ):
            # All profiles of a simulation get the queue sort of one, which is no edit of the others.
            own = _differences(_without_queue(was, sorters), _without_queue(now, sorters))
            shared, leaves = [leaf for leaf in leaves if leaf not in own] or shared, own
        else:
            is_queue_listed = is_queue_listed or bool(leaves)
        for leaf in leaves:
            yield name, leaf
        first, second = (str(dict(side.score_versions).get(name, side.kubernetes)) for side in (before, after))
        if name in old and name in new and first != second and before.kubernetes == after.kubernetes:
            yield name, Leaf(("kubernetesVersion",), "kubernetesVersion", first, second)
    if not is_queue_listed:
        yield from (("", leaf) for leaf in shared)


def _enabled(profile: Object, point: str) -> set[str]:
    return {plugin["name"] for plugin in entries(at(profile, "plugins", point), "enabled")}


def _without_queue(profile: Object, sorters: set[str]) -> Object:
    settings = [entry for entry in entries(profile, "pluginConfig") if entry["name"] not in sorters]
    return {**profile, "plugins": {**at(profile, "plugins"), "queueSort": None}, "pluginConfig": settings}


def changed_routes(before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[tuple[str, Leaf]]:
    """Yield each profile that gains or loses routed namespaces. Pausing a profile changes nothing else."""
    for profile in sorted({*before.values(), *after.values()}):
        old, new = (sorted(name for name in routes if routes[name] == profile) for routes in (before, after))
        if old != new:
            yield profile, Leaf(("namespaces",), "namespaces", old, new)


def _profiles(configuration: KubeSchedulerConfiguration) -> dict[str, Object]:
    # Pydantic cannot write the Kubernetes types in the arguments of plugins.
    value = _camel(msgspec.json.decode(msgspec.json.encode(configuration.model_dump(serialize_as_any=True))))
    profiles = {profile["schedulerName"]: profile for profile in value.pop("profiles")}
    for profile in profiles.values():
        profile["pluginConfig"].sort(key=lambda plugin: plugin["name"])
    return {"": value, **profiles}


def _camel(value: Any) -> Any:
    if isinstance(value, dict):
        return {to_camel(key): _camel(entry) for key, entry in value.items()}
    return [_camel(entry) for entry in value] if isinstance(value, list) else value


def _differences(old: Object, new: Object) -> list[Leaf]:
    unset: tuple[object, ...] = (None, "", [], {})
    # Order counts, as among plugins, but it must not obscure a changed value.
    leaves = changed_leaves(old, new, ignores_order=True) or changed_leaves(old, new)
    return [leaf for leaf in leaves if leaf.old not in unset or leaf.new not in unset]
