"""Findings about workloads, where a low cost and short waits would hide a problem."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from math import ceil
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.queries.limits import limits_of, may_still_kill
from stowplan_autoscaling.demand.contention.quota import HARMFUL_SHARE
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.recording import Incident
from stowplan_scheduler.quantity import NANOS, format_quantity, parse_quantity

from .findings import finding
from .findings.causes.traits import Trait
from .outages import Outage
from .report import Finding, FindingCost, RunReport, WorkloadReport
from .supply_findings import STUCK

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

Failures = Callable[[str, Sequence[tuple[float, float]]], float | None]
"""Requests to a workload that failed in some times (begin, end); None for a workload without demand."""


def outage_findings(outages: Mapping[str, Sequence[Outage]], until: float, failed: Failures) -> Iterator[Finding]:
    """One per workload and cause. Single replicas that merely moved are one finding together."""
    moved: dict[str, list[float]] = defaultdict(list)
    for workload, found in outages.items():
        by_cause: dict[str, list[Outage]] = defaultdict(list)
        for each in found:
            by_cause[each.cause].append(each)
        for cause, same in by_cause.items():
            lengths = [each.seconds(until) for each in same]
            lost = failed(workload, [(each.begin, each.begin + each.seconds(until)) for each in same])
            if lost is None and same[0].has(Trait.AUTOSCALER_EVICTION) and all(each.replicas == 1 for each in same):
                moved[workload] += lengths
                continue
            cost = FindingCost(outage_seconds=sum(lengths), unserved=lost or 0.0)
            evidence = {"seconds": sum(lengths), "outages": len(same), "first": same[0].begin}
            yield finding("no-ready-pod", [workload], cost, cause=cause, detail=same[-1].detail, **evidence)
    if moved:
        lengths = [seconds for each in moved.values() for seconds in each]
        cost = FindingCost(outage_seconds=sum(lengths))
        yield finding("single-replica-moved", sorted(moved), cost, longest=max(lengths), outages=len(lengths))


def unrepaired(incidents: Sequence[Incident], loaded: LoadedSimulation, report: RunReport) -> list[Incident]:
    """Return the incidents without the failures that a higher limit or request has ended in this run."""
    if not incidents:
        return []
    manifests = {each.described: each for each in loaded.objects}
    results = {each.workload: each for each in report.workloads}
    ranges = loaded.of("LimitRange")
    found = []
    for each in incidents:
        ended = {}
        if (manifest := manifests.get(each.workload)) and (result := results.get(each.workload)):
            cpu, memory = (
                limits_of(manifest, name, ranges, with_init=True).get(each.container, 0.0) for name in ("cpu", "memory")
            )
            shares = [one.share for one in result.throttling if one.container == each.container]
            # Without known bursts, a run shows no throttling under any limit.
            is_relieved = max(shares) < HARMFUL_SHARE if shares else cpu >= 2 * each.cpu_limit
            if 0 < each.cpu_limit < cpu and is_relieved:
                ended["throttled"] = 0
            if 0 < each.memory_limit < memory and not result.oom_kills and not may_still_kill(each, memory):
                ended["oom_kills"] = 0
            is_covered = each.largest and _memory_request(manifest, each.largest) >= each.peak_memory
            if is_covered and not (result.oom_kills or result.evictions):
                ended["evictions"] = 0
        found.append(each.model_copy(update=ended))
    return found


def _memory_request(workload: Manifest, container: str) -> float:
    containers = entries(workload.pod_spec, "containers")
    requests = next((at(own, "resources", "requests") for own in containers if own.get("name") == container), {})
    return parse_quantity(requests.get("memory") or 0) / NANOS


def _kills_of(incident: Incident) -> str:
    limit = f" at a limit of {_bytes(incident.memory_limit)}" if incident.memory_limit else ""
    return f"{incident.workload} ({incident.container}: {incident.oom_kills:,}{limit})"


def _evictions_of(incident: Incident) -> str:
    overuse = ""
    if incident.largest:
        used, requested = _bytes(incident.peak_memory), _bytes(incident.memory_request)
        overuse = f", and its container {incident.largest} used up to {used} of memory, and requests {requested}"
    return f"{incident.workload} ({incident.evictions:,}{overuse})"


def _bytes(amount: float) -> str:
    return format_quantity("memory", ceil(amount / 2**20) * 2**20)


def recorded_findings(incidents: Sequence[Incident]) -> Iterator[Finding]:
    """Yield one finding each for the real cluster's OOM kills, throttling and evictions, and its warm-ups."""
    if killed := sorted((each for each in incidents if each.oom_kills), key=lambda each: -each.oom_kills):
        where = some_of([_kills_of(incident) for incident in killed])
        kills = sum(each.oom_kills for each in killed)
        yield finding("recorded-oom-kills", (each.workload for each in killed), kills=kills, where=where)
    if slowed := sorted((each for each in incidents if each.throttled), key=lambda each: -each.throttled):
        where = some_of([f"{each.workload} ({each.container}: {each.throttled:.0%} of the time)" for each in slowed])
        yield finding("recorded-throttling", (each.workload for each in slowed), where=where)
    evicted = sorted((incident for incident in incidents if incident.evictions), key=lambda one: -one.evictions)
    if evicted:
        where = some_of([_evictions_of(incident) for incident in evicted])
        count = sum(incident.evictions for incident in evicted)
        yield finding("recorded-evictions", (incident.workload for incident in evicted), evictions=count, where=where)
    for incident in incidents:
        if incident.warm_up:
            yield finding(
                "recorded-warm-up", [incident.workload], before=incident.replicas_before, most=incident.most_replicas,
                cores=float(incident.warm_up_cpu), seconds=incident.warm_up / 1e9,
            )  # fmt: skip


def workload_findings(
    workloads: Sequence[WorkloadReport], explained: Collection[str], refusal: Callable[[str], str]
) -> Iterator[Finding]:
    """Yield findings for replicas never created or long not ready, stalled rollouts, and OOM kills.

    `explained`: workloads whose missing replicas another finding explains. `refusal(workload)`: why the API server
    refused its last pod, "" if it did not.
    """
    for each in workloads:
        name, cost = each.workload, FindingCost(waiting_seconds=each.unavailable_seconds)
        if each.never_made:
            yield finding("replicas-not-created", [name], cost, replicas=each.never_made, detail=refusal(name))
        elif each.unavailable_seconds and name not in explained and each.outage_seconds < STUCK:
            yield finding("replicas-not-ready", [name], cost, seconds=each.unavailable_seconds)
        if each.stalled_seconds:
            stalled = FindingCost(waiting_seconds=each.stalled_seconds)
            yield finding("rollout-stalled", [name], stalled, seconds=each.stalled_seconds, detail=refusal(name))
        if each.oom_kills:
            yield finding("oom-killed", [name], kills=each.oom_kills)
