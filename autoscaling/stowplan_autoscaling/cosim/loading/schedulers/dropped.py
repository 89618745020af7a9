"""The record of the filters that a candidate's pods pass today, and would no longer have to."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from stowplan_scheduler.config import KubeSchedulerConfiguration


@dataclass(frozen=True, slots=True, kw_only=True)
class DroppedFilter:
    """A filter that the new profile of some workloads lacks."""

    profile: str
    plugin: str
    workloads: tuple[str, ...]
    lacks_only_pre_filter: bool
    ignored: tuple[str, ...] = ()
    """If the profile still has the filter, these are the resources that it ignores."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DroppedFilters:
    """The dropped filters, with the baseline's scheduler and digest. `old_profiles` has its profile by workload."""

    filters: tuple[DroppedFilter, ...]
    scheduler: KubeSchedulerConfiguration
    old_profiles: Mapping[str, str]
    digest: str
