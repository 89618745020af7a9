"""Find a changed scheduler profile whose pods the runs do not place."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.inputs import frozen as reasons
from stowplan_autoscaling.inputs.keys import SERVICES, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.scheduling import reached_workloads

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.releases import AfterReleases
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.runs.measures.footprints import Footprint

NOT_REACHED: Final = "profile-not-reached"
_LEAST_PLACED: Final = 0.1
_LEAST_CORES: Final = 0.1
"""The scheduler scores a pod without a request as if it had this one."""


def unplaced_gaps(
    before: LoadedSimulation, after: LoadedSimulation, footprints: Mapping[str, Footprint], effect: AfterReleases | None
) -> Iterator[Gap]:
    """Yield a gap if the runs place none of a changed profile's pods, or next to none and show no effect."""
    if before.spec.recording is None or not footprints or before.scheduler == after.scheduler:
        return
    frozen = {entry.workload: entry for entry in after.frozen.workloads} if after.frozen else {}
    is_rolled_out = {workload.described: rolls_out(workload) for workload in after.of(*SERVICES)}
    placed, unplaced = 0.0, {}
    for name in _meant_workloads(before, after, frozen):
        entry = frozen.get(name)
        cores = max(entry.cpu, _LEAST_CORES * entry.pods) if entry else 0.0
        if footprint := footprints.get(name):
            cores = max(footprint.cpu_requested, _LEAST_CORES * footprint.pods)
        needs_extender_or_gang = entry is not None and entry.reason in reasons.OF_SCHEDULERS
        if is_rolled_out.get(name, entry is None) and not needs_extender_or_gang:
            placed += cores
        else:
            unplaced[name] = cores
    if placed and effect is not None and (effect.is_clear or effect.landings or effect.places_pods):
        return
    if placed < _LEAST_PLACED * (placed + sum(unplaced.values())):
        largest = some_of(sorted(unplaced, key=lambda name: -unplaced[name]), 1)
        share = "next to none" if placed else "none"
        yield new_gap(
            NOT_REACHED, f"the profile placed {share} of its pods, because no run replaces those of {largest}"
        )


def _meant_workloads(
    before: LoadedSimulation, after: LoadedSimulation, frozen: Mapping[str, reasons.FrozenWorkload]
) -> Iterator[str]:
    """Yield the workloads whose next pods the changed profiles would place in the real cluster."""
    meant = reached_workloads(before, after)
    for candidate in after.spec.candidates:
        if candidate.name == after.candidate and candidate.scheduler_name:
            # A run cannot point frozen pods at a profile, although the user can.
            wanted, keys = set(candidate.scheduler_for), {name: Key.parse(name) for name in frozen}
            meant.update(name for name, key in keys.items() if not wanted or wanted & {key.namespace, key.path})
    for name in sorted(meant):
        key = Key.parse(name)
        is_elsewhere = name in frozen and frozen[name].reason in {reasons.OTHER_SCHEDULER, reasons.FARGATE}
        if key.kind != "DaemonSet" and key.namespace != "kube-system" and not is_elsewhere:
            yield name
