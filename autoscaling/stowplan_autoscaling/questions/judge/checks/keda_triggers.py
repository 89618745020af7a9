"""Find the workloads that stop scaling, because a change leaves KEDA with a trigger that it cannot build."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import (
    BrokenTrigger,
    addressed_scalers,
    broken_triggers,
    keda_releases,
)
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import StaticFinding

from .failures import stated_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def newly_broken_triggers(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each workload that has more broken triggers of some type with the change."""
    addressed = addressed_scalers(before.written)
    old = _broken(before, addressed)
    for (workload, scaler), triggers in _broken(after, addressed).items():
        # Positions and the object's name may change, and mending one fault may reveal another.
        earlier = {trigger.refusal for _, trigger in old[workload, scaler]}
        if len(triggers) > len(old[workload, scaler]):
            autoscaler, trigger = min(triggers, key=lambda found: found[1].refusal in earlier)
            clauses = f"{autoscaler} would stop scaling", trigger.reason
            yield stated_check(after.candidate, "reference", workload, clauses, Finding(fix=trigger.refusal.fix))


def _broken(
    loaded: LoadedSimulation, addressed: set[tuple[str, str]]
) -> defaultdict[tuple[str, str], list[tuple[str, BrokenTrigger]]]:
    """Return each broken trigger with the name of its object, by workload and type."""
    found, releases = defaultdict(list), keda_releases(loaded.written)
    for manifest in loaded.written:
        for trigger in broken_triggers(manifest, releases, addressed):
            found[workload_of(manifest), trigger.scaler].append((manifest.described, trigger))
    return found
