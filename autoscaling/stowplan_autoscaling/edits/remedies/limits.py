"""Remedies for containers that were throttled, OOM-killed or evicted."""

from __future__ import annotations

from functools import partial
from math import ceil, isfinite
from typing import Final

from stowplan_autoscaling.edits.field_paths import NULL
from stowplan_autoscaling.loading.limits import limits_of
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, entries
from stowplan_autoscaling.spec.recording import Incident

from .remedy import ANY, REASON, Problem, Rows, Values, on_templates

_MORE_MEMORY: Final = 1.5


def _incidents(problem: Problem, holder: Manifest) -> list[Incident]:
    origins = problem.origins
    recording = origins.loaded.spec.recording
    return [
        incident
        for incident in (recording.incidents if recording else ())
        if (workload := origins.written(incident.workload)) and origins.template_holder(workload) is holder
    ]


def _no_cpu_limit(problem: Problem, holder: Manifest) -> Values:
    return {f"cpuLimit@{incident.container}": NULL for incident in _incidents(problem, holder) if incident.throttled}


def _more_memory(problem: Problem, holder: Manifest) -> Values:
    incidents = _incidents(problem, holder)
    killed = {incident.container for incident in incidents if incident.oom_kills and not incident.leaks}
    return {
        f"memoryLimit@{container}": f"{ceil(limit * _MORE_MEMORY / 2**20)}Mi"
        for container, limit in limits_of(holder, "memory").items()
        if container in killed and isfinite(limit)
    }


def _enough_memory(key: str, problem: Problem, holder: Manifest) -> Values:
    """Return the amount for a pod of one container. The run does not say which of several needs it."""
    containers = entries(at(holder.value, "spec", "template", "spec"), "containers")
    return {key: str(problem.evidence["enough"])} if len(containers) == 1 else {}


ROWS: Final[Rows] = {
    (REASON, "over-limit"): on_templates(partial(_enough_memory, "memoryLimit")),
    (REASON, "over-request"): on_templates(partial(_enough_memory, "memory")),
    ("recorded-throttling", ANY): on_templates(_no_cpu_limit),
    ("recorded-oom-kills", ANY): on_templates(_more_memory),
}
