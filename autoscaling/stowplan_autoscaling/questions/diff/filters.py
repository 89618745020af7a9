"""Find the filters that a change drops, by editing a profile or by moving pods to another one."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.schedulers.dropped import DroppedFilter, DroppedFilters
from stowplan_scheduler.config.filters import FIT, has_filter, ignored_resources, lost_filters
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .scheduling import profiles_by_workload

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def against(baseline: LoadedSimulation, candidate: LoadedSimulation) -> LoadedSimulation:
    """Return a candidate with what its runs and checks need to know of its baseline."""
    return candidate.with_dropped_filters(_dropped_filters(baseline, candidate))


def _dropped_filters(before: LoadedSimulation, after: LoadedSimulation) -> DroppedFilters | None:
    """Return the filters that any workload loses, or None if none does."""
    if before is after:
        return None
    old, new = before.profiles, after.profiles
    lost = {(was, now): lost_filters(old[was], new[now]) for was in old for now in new}
    if not any(lost.values()):
        return None
    today = profiles_by_workload(before)
    old_profiles: dict[str, str] = {}
    losers: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
    for workload, now in profiles_by_workload(after).items():
        # A new workload is held to what its profile is today, or to the default profile if that is new too.
        was = today.get(workload, now)
        if was not in old:
            was = DEFAULT_SCHEDULER_NAME
        old_profiles[workload] = was
        for plugin in lost.get((was, now), ()):
            losers[now, plugin].append(workload)
    if not losers:
        return None
    filters = tuple(
        DroppedFilter(
            profile=profile,
            plugin=plugin,
            workloads=tuple(sorted(workloads)),
            lacks_only_pre_filter=plugin in new[profile].points["filter"] and not has_filter(new[profile], plugin),
            ignored=tuple(ignored_resources(new[profile])) if plugin == FIT else (),
        )
        for (profile, plugin), workloads in losers.items()
    )
    return DroppedFilters(filters=filters, scheduler=before.scheduler, old_profiles=old_profiles, digest=before.digest)
