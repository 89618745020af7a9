"""Causes in the requests and limits of containers: OOM kills, evictions and throttling."""

from __future__ import annotations

from math import ceil, inf, isfinite
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Values,
    on_templates,
)
from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS, amounts_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, pod_spec_in
from stowplan_autoscaling.cosim.loading.queries.limits import CLEAR_RAISE, cleared_memory_limit, limits_of
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.demand.contention.containers import main_container
from stowplan_autoscaling.inputs.spec.recording import Incident
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .cause import Cause, Fix, Next
from .constraint import MemoryNeed
from .room import quantity
from .traits import Trait

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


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


def _memory_limits(problem: Problem, holder: Manifest) -> dict[str, float]:
    return limits_of(holder, "memory", problem.origins.loaded.of("LimitRange"))


def _mebibytes(amount: float) -> str:
    return f"{ceil(amount / 2**20)}Mi"


def _more_memory(problem: Problem, holder: Manifest) -> Values:
    """Raise each limit to a multiple of the one that killed, unless it is that high already."""
    limits, values = limits_of(holder, "memory", problem.origins.loaded.of("LimitRange"), with_init=True), {}
    for incident in _incidents(problem, holder):
        limit = limits.get(incident.container, inf)
        enough = CLEAR_RAISE * (incident.memory_limit or limit)
        if incident.oom_kills and not incident.leaks and limit < enough:
            values[f"memoryLimit@{incident.container}"] = _mebibytes(enough)
            if _requests_its_limit(holder, incident.container):
                values[f"memory@{incident.container}"] = _mebibytes(enough)
    return values


def _requests_its_limit(holder: Manifest, name: str) -> bool:
    """Return whether a container states a memory request that equals its limit, so that both have to rise."""
    pod = holder.pod_spec
    containers = {container.get("name"): container for part in CONTAINERS for container in entries(pod, part)}
    amounts = amounts_of(at(containers.get(name), "resources"))
    request = amounts["requests"].get("memory")
    return request is not None and request == amounts["limits"].get("memory")


def _used_memory(problem: Problem, holder: Manifest) -> Values:
    """Request what the largest container of an evicted workload used."""
    limits = _memory_limits(problem, holder)
    return {
        "memory" if len(limits) == 1 else f"memory@{incident.largest}": _mebibytes(incident.peak_memory)
        for incident in _incidents(problem, holder)
        if incident.largest and incident.peak_memory < limits.get(incident.largest, 0.0)
    }


def _enough_limit(problem: Problem, holder: Manifest) -> Values:
    need = MemoryNeed.of(problem.evidence)
    limit = _memory_limits(problem, holder).get(need.container, inf)
    if not isfinite(limit):
        return {}
    key = f"memoryLimit@{need.container}"
    # A recorded kill hides how much the container wanted, so the run understates it.
    amounts = [need.enough, _more_memory(problem, holder).get(key, need.enough)]
    loaded, workload = problem.origins.loaded, problem.names[0]
    today = _running_limit(loaded, workload, need.container)
    if limit < today:
        # The change cuts the limit, and a smaller cut has to pass the checks of `plan` too.
        cleared = min(cleared_memory_limit(loaded, workload, need.container), today)
        if not isfinite(cleared):
            return {key: NULL}
        amounts.append(_mebibytes(cleared))
    enough = max(amounts, key=parse_quantity)
    # A limit that the change has just set may equal the request by chance.
    if limit == today and _requests_its_limit(holder, need.container):
        return {key: enough, f"memory@{need.container}": enough}
    return {key: enough}


def _running_limit(loaded: LoadedSimulation, workload: str, container: str) -> float:
    """Return a container's memory limit in the snapshot's pods, or 0 if it has no pod."""
    owners = Owners(loaded.objects)
    pods = (pod for pod in loaded.of("Pod") if pod.dumped and owners.top(pod) == workload)
    return max((limits_of(pod, "memory").get(container, 0.0) for pod in pods), default=0.0)


def _enough_request(problem: Problem, holder: Manifest) -> Values:
    """Give what the pod lacks to an unsized main container, or else the largest. Nodes go by the pod's sum."""
    containers = entries(pod_spec_in(holder.value), "containers")
    enough = MemoryNeed.of(problem.evidence).enough
    if len(containers) == 1:
        return {"memory": enough}
    requests = {
        container["name"]: parse_quantity(at(container, "resources", "requests").get("memory") or 0)
        for container in containers
    }
    name, limits = _main_of(problem, holder), _memory_limits(problem, holder)
    if requests.get(name) != 0 or isfinite(limits.get(name, inf)):
        name = max(requests, key=requests.__getitem__)
    amount = requests[name] + parse_quantity(enough) - sum(requests.values())
    is_valid = requests[name] < amount <= limits.get(name, inf) * NANOS
    return {f"memory@{name}": quantity("memory", amount)} if is_valid else {}


def _main_of(problem: Problem, holder: Manifest) -> str:
    """Return the container that does the work of a workload in the runs."""
    demand = problem.origins.loaded.spec.demand
    named = (entry.costs.container for entry in demand if entry.costs and str(entry.target) in problem.names)
    template = holder.template
    return main_container(pod_of(at(template, "metadata"), at(template, "spec")), next(named, ""))


OOM: Final = Cause(
    "its containers were OOM-killed",
    "raise its memory limit and request",
    traits=Trait.LACKS_MEMORY | Trait.CRASH | Trait.KNOCK_ON,
)
RAISE_REQUEST: Final = "raise the memory requests on that node to what the pods use"
MORE_MEMORY: Final = Fix(
    "raise the memory limit, unless the program leaks",
    on_templates(_more_memory),
)
REQUEST_USAGE: Final = Fix(
    "request the memory and ephemeral storage that each container uses, sidecars included", on_templates(_used_memory)
)
MORE_CPU: Final = Fix("give its pods more CPU, in the request and in any CPU limit", on_templates(_no_cpu_limit))

REASONS: Final = {
    "over-limit": Cause(
        "a pod needed {used} of memory, against a limit of {allowed}",
        Fix("raise its memory limit to at least {enough}", on_templates(_enough_limit)),
    ),
    "sidecar-over-limit": Cause(
        "the container {said} needed {used} of memory, against a limit of {allowed}",
        Fix("raise the memory limit of the container {said} to at least {enough}", on_templates(_enough_limit)),
    ),
    "over-request": Cause(
        "a node ran out of memory, because pods of {by} used up to {used} each and requested {allowed}",
        Fix("raise the memory request of {by} to {enough}", on_templates(_enough_request)),
        traits=Trait.OF_ANOTHER,
    ),
}

_TUNE: Final = Next("find out which requests are safe to lower, and what that saves", "stowplan tune --quick")

IDLE: Final = {
    "cpu": Cause(fix=_TUNE, title="pods use {used:percent} of the CPU that they request"),
    "memory": Cause(fix=_TUNE, title="pods use {used:percent} of the memory that they request"),
}
