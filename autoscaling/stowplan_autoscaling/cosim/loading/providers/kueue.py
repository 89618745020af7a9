"""Kueue's quotas are not simulated: it admits new Jobs and pods at once, and never a Job that it held in a dump."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

_QUEUE: Final = "kueue.x-k8s.io/queue-name"
_JOB_PATHS: Final[dict[str, tuple[str, ...]]] = {"Job": (), "CronJob": ("spec", "jobTemplate")}


def admitted(
    objects: Sequence[Manifest], spec: SimulationSpec, notices: Notices
) -> tuple[list[Manifest], SimulationSpec]:
    """Return the objects and the spec with Kueue's new Jobs resumed."""
    resumed: list[str] = []
    held: list[str] = []
    suspended: list[str] = []

    def admit(value: dict[str, Any], path: tuple[str, ...], name: str, *, exists: bool = False) -> Any:
        job = at(value, *path)
        is_suspended = at(job, "spec").get("suspend") is True
        if _QUEUE not in {*at(job, "metadata", "labels"), *at(value, "metadata", "labels")}:
            suspended.extend([name] * is_suspended)
        elif exists:
            held.extend([name] * is_suspended)
        else:
            resumed.append(name)
            return put(value, (*path, "spec", "suspend"), False)
        return value

    result = [
        replace(each, value=admit(each.value, path, each.described, exists=each.dumped and not path))
        if (path := _JOB_PATHS.get(each.kind)) is not None
        else each
        for each in objects
    ]
    demand = list(spec.demand)
    for index, entry in enumerate(demand):
        if entry.jobs is not None:
            template = admit(entry.jobs.template, (), f"the Jobs of {entry.name}")
            demand[index] = entry.model_copy(update={"jobs": entry.jobs.model_copy(update={"template": template})})
    if suspended:
        notices.warn(f"{some_of(suspended)}: spec.suspend is true, so no pod runs")
    for names, fate in ((resumed, "are admitted at once"), (held, "stay suspended")):
        if names:
            reason = f"Kueue's quotas are not simulated, so the pods of {some_of(names)} {fate}"
            notices.gap(new_gap("kueue", reason, workloads=names))
    for workload in filter(_has_gated_pods, objects):
        reason = f"Kueue's quotas are not simulated, so the pods of {workload.described} are admitted at once"
        remedy = "check that its ClusterQueue has room for the new pods, or try it on a test cluster"
        notices.gap(new_gap("kueue", reason, remedy=remedy, workloads=[workload.described]))
    return result, spec.model_copy(update={"demand": tuple(demand)}) if resumed else spec


def _has_gated_pods(workload: Manifest) -> bool:
    """Return whether Kueue admits the pods of a workload one by one, or a pod that has no controller."""
    if workload.kind not in {*LONG_RUNNING, "Pod"} or workload.controller:
        return False
    return any(_QUEUE in at(part, "metadata", "labels") for part in (workload.value, workload.template))
