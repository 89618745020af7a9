"""Find the outages and the long waits for a node that a history recorded, and that have ended."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.supply_findings import STUCK
from stowplan_autoscaling.cosim.results.survey import PastIncident, PastOutage
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, largest, on_grid
from stowplan_autoscaling.questions.fitting.jobs.pod_groups import Member, groups_of, workloads_of_groups
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import pod_runs
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode, recorded_nodes
from stowplan_autoscaling.questions.fitting.quality.full_nodes import full_nodes
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    containers_of,
    dig,
    key_of,
    owner_key,
)

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_STATED_WAIT: Final = 120.0
"""An answer states a wait for a node from this many seconds, although it is no fault."""
_LONG_WAIT: Final = 180.0
_NODE_SETUP: Final = 60.0
_HOUR: Final = 3600.0


class _Span(NamedTuple):
    """An outage, a wait or the boot of a node. `begin` is a Unix time."""

    begin: float
    seconds: float

    @property
    def end(self) -> float:
        return self.begin + self.seconds


@dataclass(frozen=True, slots=True, kw_only=True)
class _Workload:
    """The history of one workload. `replicas` has spec.replicas at the `times` that have a scrape."""

    manifest: Object
    times: Floats
    replicas: Floats
    none_ready: Sequence[Series]
    revisions: Sequence[Series]
    bound_at: Sequence[Series]
    ready_at: Sequence[Series]
    running_pods: Sequence[Series]
    ready_pods: Sequence[Series]


def past_findings(
    objects: Sequence[Object], history: History, snapshot: LoadedSimulation, now: float | None
) -> Iterator[Finding]:
    """Yield the findings about full nodes, and at most one for each workload. `now` is the time of the snapshot."""
    yield from _full_node_findings(objects, history)
    placeholders = placeholders_of(snapshot)
    boots = list(_boots(history))
    for workload in _workloads(objects, history):
        name = str(key_of(workload.manifest))
        if name in placeholders:
            continue
        if outages := _notable_outages(workload, history, snapshot):
            total = sum(outage.seconds for outage in outages)
            longest = max(reversed(outages), key=lambda outage: outage.seconds)
            yield finding("recorded-outages", [name], outages=len(outages), seconds=total, at=_clock(longest.begin))
        elif waits := [wait for wait in _waits(workload, history) if _is_long(wait, boots, workload.manifest)]:
            longest = max(waits, key=lambda wait: wait.seconds)
            midpoint = round(longest.begin + longest.seconds / 2)
            yield finding(
                "recorded-waits", [name], longest=30 * (longest.seconds // 30), at=_clock(longest.begin),
                midpoint=midpoint, ago=round(now or history.end) - midpoint,
            )  # fmt: skip


def _full_node_findings(objects: Sequence[Object], history: History) -> Iterator[Finding]:
    """Yield a finding for the full nodes that workloads shared, and one for the others. The longest case leads."""
    nodes = sorted(full_nodes(objects, history), key=lambda node: -node.seconds)
    for code, is_shared in (("recorded-full-node", True), ("recorded-busy-node", False)):
        if full := [node for node in nodes if node.is_shared == is_shared]:
            longest, workloads = full[0], dict.fromkeys(name for node in full for name in node.above)
            worst, cores = next(iter(longest.above.items()))
            yield finding(
                code, workloads, node=longest.name, others=some_of([node.name for node in full[1:]], 2),
                seconds=longest.seconds, at=_clock(longest.begin), worst=worst, cores=round(cores, 1),
            )  # fmt: skip


def past_incidents(objects: Sequence[Object], history: History, snapshot: LoadedSimulation) -> list[PastIncident]:
    """Return the outages that are findings, and the ended waits that are long or usual. The longest come first."""
    placeholders = placeholders_of(snapshot)
    incidents = list(_job_waits(objects, history, snapshot))
    for workload in _workloads(objects, history):
        name = str(key_of(workload.manifest))
        if outages := _notable_outages(workload, history, snapshot):
            total, longest = sum(outage.seconds for outage in outages), max(outages, key=lambda outage: outage.seconds)
            own = tuple(PastOutage(begin=span.begin, seconds=span.seconds, at=_clock(span.begin)) for span in outages)
            at = _clock(longest.begin)
            incidents.append(PastIncident(workload=name, kind="outage", seconds=total, at=at, outages=own))
        if waits := list(_waits(workload, history)):
            longest = max(waits, key=lambda wait: wait.seconds)
            seconds = 30 * (longest.seconds // 30)
            at, lacked_node = _clock(longest.begin), _lacked_node(longest, workload, history)
            incidents.append(PastIncident(workload=name, kind="wait", seconds=seconds, at=at, lacked_node=lacked_node))
    incidents = [found for found in incidents if found.workload not in placeholders]
    notable = (found for found in incidents if found.seconds >= _STATED_WAIT or found.is_usual)
    return sorted(notable, key=lambda found: (-found.seconds, found.workload))


def _workloads(objects: Sequence[Object], history: History) -> Iterator[_Workload]:
    owners = Owners(objects, history)
    manifests = {key_of(manifest): manifest for manifest in objects}
    wanted = _by_workload(history, Signal.DEPLOYMENT_REPLICAS, Signal.STATEFULSET_REPLICAS, Signal.ROLLOUT_REPLICAS)
    none_ready = _by_workload(history, Signal.NONE_READY)
    revisions = _by_workload(history, Signal.REVISIONS)
    bound_at = owners.grouped(history.of(Signal.POD_SCHEDULED))
    ready_at = owners.grouped(history.of(Signal.POD_READY))
    running_pods = owners.grouped(history.of(Signal.PODS))
    ready_pods = owners.grouped(history.of(Signal.READY_PODS))
    times = history.times
    for key in sorted(wanted.keys() & manifests.keys()):
        replicas = on_grid(wanted[key], times)
        is_scraped = ~np.isnan(replicas)
        yield _Workload(
            manifest=manifests[key],
            times=times[is_scraped],
            replicas=replicas[is_scraped],
            none_ready=none_ready.get(key, ()),
            revisions=revisions.get(key, ()),
            bound_at=bound_at.get(key, ()),
            ready_at=ready_at.get(key, ()),
            running_pods=running_pods.get(key, ()),
            ready_pods=ready_pods.get(key, ()),
        )


def _by_workload(history: History, *signals: Signal) -> dict[Key, list[Series]]:
    """Group the series of some signals by their workload. A Rollout has the key of a Deployment."""
    grouped: dict[Key, list[Series]] = defaultdict(list)
    for signal in signals:
        for series in history.of(signal):
            if name := series.label("statefulset"):
                grouped[Key("StatefulSet", series.label("namespace"), name)].append(series)
            elif name := series.label("deployment") or series.label("owner_name"):
                grouped[Key("Deployment", series.label("namespace"), name)].append(series)
    return grouped


def _moments(timestamps: Sequence[Series]) -> Floats:
    """Return the Unix times that some series have as their values, in order."""
    return np.sort([series.values.min() for series in timestamps])


def _clock(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%H:%M UTC on %Y-%m-%d")


# ---- outages ---------------------------------------------------------------------------------------------------------


def _notable_outages(workload: _Workload, history: History, snapshot: LoadedSimulation) -> list[_Span]:
    """Return all ended outages of a workload that was down for five minutes within an hour, and does not accept it."""
    if snapshot.needs.get(str(key_of(workload.manifest)), ONE_POD).ready == 0:
        return []
    outages = list(_outages(workload, history))
    return outages if any(_seconds_in_hour_from(outage.begin, outages) >= RESTART for outage in outages) else []


def _outages(workload: _Workload, history: History) -> Iterator[_Span]:
    """Yield the ended stretches without a ready pod. Only samples count, so a gap neither adds time nor ends one."""
    times = workload.times
    is_down = on_grid(workload.none_ready, times) >= workload.replicas
    edges = np.flatnonzero(np.diff(is_down, prepend=False)).tolist()
    # An outage that still lasts has no second edge.
    for first, after in zip(edges[::2], edges[1::2], strict=False):
        # A long history has steps of minutes, and one sample does not prove a whole step.
        seconds = (after - first - 1) * history.step + min(history.step, history.scrape_interval)
        is_start = first == 0 or workload.replicas[first - 1] == 0
        is_expected = is_start or _may_have_release(workload, times[first] - history.rate_window, times[after])
        if seconds >= STUCK or not is_expected:
            yield _Span(float(times[first]), float(seconds))


def _may_have_release(workload: _Workload, begin: float, end: float) -> bool:
    """Return whether the pod template changed between two times, or the history cannot tell."""
    if workload.manifest["kind"] == "StatefulSet":
        return any(begin <= time <= end for series in workload.revisions for time in series.times)
    bindings = sorted((series.values.min(), owner_key(series)) for series in workload.bound_at)
    for (_, earlier_replica_set), (time, replica_set) in pairwise(bindings):
        if begin <= time <= end and replica_set != earlier_replica_set:
            return True
    return not bindings


def _seconds_in_hour_from(begin: float, outages: Sequence[_Span]) -> float:
    return sum(outage.seconds for outage in outages if begin <= outage.begin < begin + _HOUR)


# ---- waits -----------------------------------------------------------------------------------------------------------


def _waits(workload: _Workload, history: History) -> Iterator[_Span]:
    """Yield a lower bound of each added replica's wait: the nth of a scale-up had no node before the nth binding."""
    if not workload.bound_at:
        return
    times, replicas, bindings = workload.times, workload.replicas, _moments(workload.bound_at)
    for rise in np.flatnonzero(np.diff(replicas) > 0) + 1:
        # A sample may be as old as the rate window.
        later_bindings = iter(bindings[bindings >= times[rise - 1] - history.rate_window])
        for count in range(int(replicas[rise - 1]) + 1, int(replicas[rise]) + 1):
            bound = next(later_bindings, np.inf)
            if bound - times[rise] < _STATED_WAIT:
                continue
            last_wanted = times[rise - 1 : -1][replicas[rise:] < count].min(initial=np.inf)
            end = float(min(bound, last_wanted))
            if end == np.inf:
                continue
            begin = _turn_of(workload, count, float(times[rise]), end, history)
            # A binding may be missing from the history, so cAdvisor must agree that the pod did not run.
            running = _counts_between(workload.running_pods, begin, end, history)
            if (running < count).all() and (end == bound or len(running)):
                yield _Span(begin, end - begin)


def _lacked_node(wait: _Span, workload: _Workload, history: History) -> bool:
    """Return whether a node joined for a wait, or none ever took the pod. A quota or a volume can hold a pod too."""
    joined = largest(history.of(Signal.NODE_CREATED), "node").values()
    was_bound = np.isclose(_moments(workload.bound_at), wait.end, rtol=0, atol=1).any()
    return not was_bound or any(wait.begin - _LONG_WAIT <= time <= wait.end for time in joined)


def _job_waits(objects: Sequence[Object], history: History, snapshot: LoadedSimulation) -> Iterator[PastIncident]:
    """Yield the longest ended wait of each group of pods that run once, such as Jobs and notebooks."""
    runs = pod_runs(history)
    members = [Member(run.pod, run.owner, tuple(sorted(run.resources))) for run in runs]
    group_of = groups_of(members, Owners(objects, history))
    workloads = workloads_of_groups(Counter(group_of[member] for member in members))
    waits: dict[Key, list[tuple[_Span, str]]] = defaultdict(list)
    # Without the time of its binding, a run begins with its first container, which may have waited for an image.
    bindings = (series for series in history.of(Signal.ONE_OFF_PODS) if series.label("fact") == "scheduled")
    bound = {Key("Pod", series.label("namespace"), series.label("pod")) for series in bindings}
    for run, member in zip(runs, members, strict=True):
        if run.pod in bound and run.began is not None and run.began > history.start:
            waits[workloads[group_of[member]]].append((_Span(run.created, run.began - run.created), run.node))
    joined = largest(history.of(Signal.NODE_CREATED), "node")
    nodes = cache(lambda: recorded_nodes(history, snapshot))
    times = history.run_times
    for workload, own in waits.items():
        longest, node = max(own, key=lambda wait: wait[0].seconds)
        # A node that came much later may have been launched only when a job queue let the pod go.
        until_joined = joined.get((node,), -np.inf) - longest.begin
        limit = ""
        if longest.seconds >= _LONG_WAIT:
            # A node that fills its pool may still be starting, until it takes its first pod.
            first_used = min(run.began for run in runs if run.node == node and run.began is not None)
            is_starting = (longest.begin + until_joined <= times) & (times < first_used)
            is_waiting = (longest.begin <= times) & (times < longest.end)
            limit = _find_reached_limit(node, nodes(), snapshot, (is_waiting & ~is_starting) / max(is_waiting.sum(), 1))
        yield PastIncident(
            workload=str(workload),
            kind="job-wait",
            seconds=round(longest.seconds),
            at=_clock(longest.begin),
            pods=len(own),
            waited=sum(wait.seconds >= _NODE_SETUP for wait, _ in own),
            lacked_node=bool(0 <= until_joined <= max(_LONG_WAIT, longest.seconds / 2)),
            reached_limit=limit,
        )


def _find_reached_limit(name: str, nodes: Sequence[RecordedNode], snapshot: LoadedSimulation, shares: Floats) -> str:
    """Return the clause that the pool of a node could not grow for most of a wait. `shares` splits it by step."""
    for pool in snapshot.pools:
        own = [node for node in nodes if node.is_alike and node.like in pool.given]
        if pool.spec.min == pool.spec.max or all(node.name != name for node in own):
            continue
        bounds = {f"maximum size of {pool.spec.max}": np.sum([node.there for node in own], axis=0) == pool.spec.max}
        if limit := pool.spec.limits.get("cpu"):
            cores = [amount_of((node.machine or pool.given[node.like][0]).capacity.get("cpu")) for node in own]
            room = amount_of(limit) - np.dot(cores, [node.there for node in own])
            bounds[f"limit of {limit} CPUs"] = room < min(cores)
        for bound, is_full in bounds.items():
            if shares[is_full].sum() > 1 / 2:
                return f"NodePool {pool.name} was at its {bound}"
    return ""


def _turn_of(workload: _Workload, count: int, wanted: float, end: float, history: History) -> float:
    """Return since when the replica with a count could have had a pod, or `end` if its turn did not come before.

    By default, a StatefulSet creates a pod only when all earlier ones are available.
    """
    manifest = workload.manifest
    if manifest["kind"] != "StatefulSet" or dig(manifest, "spec", "podManagementPolicy") == "Parallel" or count == 1:
        return wanted
    ready_at = _moments(workload.ready_at)
    available = ready_at[ready_at <= end] + (dig(manifest, "spec", "minReadySeconds") or 0)
    turn = float(available.max(initial=wanted))
    ready = _counts_between(workload.ready_pods, turn, end, history)
    return turn if len(ready) and (ready >= count - 1).all() else end


def _counts_between(pods: Sequence[Series], begin: float, end: float, history: History) -> Floats:
    """Return the recorded numbers of pods whose whole rate window lies between two times."""
    times = history.coarse_times
    counts = on_grid(pods, times[(times > begin + history.rate_window) & (times < end)])
    return counts[~np.isnan(counts)]


def _boots(history: History) -> Iterator[_Span]:
    """Yield for each node the time until it joined: from its oldest pod's creation, and three minutes at least."""
    oldest_pods = {series.label("node"): series.values.min() for series in history.of(Signal.NODE_OLDEST_POD)}
    for (node,), joined in largest(history.of(Signal.NODE_CREATED), "node").items():
        seconds = max(joined - oldest_pods[node], _LONG_WAIT) if node in oldest_pods else STUCK
        yield _Span(joined - seconds, seconds)


def _is_long(wait: _Span, boots: Sequence[_Span], manifest: Object) -> bool:
    """Return whether a wait lasted ten minutes, or three beyond the start of any one node."""
    limits = (name for container in containers_of(manifest) for name in dig(container, "resources", "limits") or ())
    # A device such as nvidia.com/gpu appears only when its driver runs.
    setup = STUCK if any("/" in name for name in limits) else _NODE_SETUP
    nearby = (boot for boot in boots if boot.end <= wait.end + _LONG_WAIT)
    overlaps = (min(wait.end, boot.end + setup) - max(wait.begin, boot.begin) for boot in nearby)
    starting = max(0, max(overlaps, default=wait.seconds))
    return wait.seconds >= STUCK or wait.seconds - starting >= _LONG_WAIT
