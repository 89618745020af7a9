"""Decide whether the recorded evidence clears a CPU or memory limit. An average alone clears none."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.cosim.loading.owners import all_containers, at, entries, long_running, pod_spec_in
from stowplan_autoscaling.cosim.loading.workloads.downward import read_gaps
from stowplan_autoscaling.demand.contention.quota import (
    HARMFUL_DELAY,
    HARMFUL_SHARE,
    MANY_THREADS,
    PERIOD,
    UNSEEN_BURST,
    Bursts,
    throttling,
)
from stowplan_autoscaling.demand.load.worst_pod import busiest
from stowplan_autoscaling.inputs.spec.demand import ContainerBursts, Demand, WorstContainer
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_scheduler.quantity import NANOS, parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.inputs.spec.cluster import Task
    from stowplan_autoscaling.inputs.spec.recording import Gap, Incident

CLEAR_RAISE: Final = 1.5
"""This multiple of a memory limit that kills is assumed to be enough."""
NO_THROTTLING: Final = 0.005
"""Advice may add no more than this to the throttled share of the periods."""
_BUSY: Final = 0.98
"""CPU limits are checked at this quantile of the load, which is the middle of a day's worst hour."""
_MIB: Final = 2**20


def limits_of(
    workload: Manifest, resource: str, limit_ranges: Iterable[Manifest] = (), *, with_init: bool = False
) -> dict[str, float]:
    """Return the limit of each long-running container, in cores or bytes. It is infinite if there is none.

    `with_init` adds the init containers that end before the others start.
    """
    spec = workload.pod_spec
    containers = entries(spec, "containers") + entries(spec, "initContainers") if with_init else long_running(spec)
    defaults = (
        at(item, "default").get(resource) or at(item, "max").get(resource)
        for each in limit_ranges
        if each.namespace == workload.namespace
        for item in entries(at(each.value, "spec"), "limits")
        if item.get("type") == "Container"
    )
    default, of_pod = next(filter(None, defaults), "0"), _limit(spec, resource)
    return {str(each.get("name")): min(_limit(each, resource, default), of_pod) for each in containers}


def _limit(holder: object, resource: str, default: str = "0") -> float:
    return parse_quantity(at(holder, "resources", "limits").get(resource) or default) / NANOS or math.inf


def container_cores(
    loaded: LoadedSimulation, demand: Sequence[Demand], container: str, times: Floats, pods: Floats
) -> tuple[Floats, Floats]:
    """Return the cores that a container wants in the busiest of a workload's ready pods, and in each of the others."""
    most, total, pods = np.zeros(len(times)), np.zeros(len(times)), np.maximum(pods, 1)
    for entry in demand:
        service, curve = entry.service or entry.worker, loaded.loads[entry.name].curve
        if service is None or curve is None:
            continue
        if sidecar := next((each for each in service.sidecars if each.name == container), None):
            share, idle = sidecar.share, sidecar.idle_cpu
        else:
            share = 1 - sum(each.share for each in service.sidecars)
            idle = service.idle_cpu - sum(each.idle_cpu for each in service.sidecars)
        load = curve.values(times) * entry.cpu_per_unit * share
        if (worker := entry.worker) is not None:
            # Messages beyond what the pods can work on wait in the queue.
            load = np.minimum(load, pods * share * worker.busy_cores)
        most += busiest(load, idle, pods, entry.usage.worst_pod.cpu_skew if entry.usage else 1.0)
        total += load + idle * pods
    return most, np.maximum(total - most, 0.0) / np.maximum(pods - 1, 1)


def bursts_of(loaded: LoadedSimulation, demand: Sequence[Demand], container: str, main: str) -> Bursts:
    """Return a container's most likely bursts, of size 0 if unknown. Under `web` demand, each request is a burst."""
    if stated := _stated_bursts(demand, container):
        return Bursts(stated.size, stated.spread, stated.threads)
    work = squares = 0.0
    for entry in demand:
        if entry.web is not None and (curve := loaded.loads[entry.name].curve) is not None:
            shares = {each.name: each.share for each in entry.web.sidecars}
            shares[main] = 1 - sum(shares.values())
            size = entry.web.cpu_per_request * shares.get(container, 0.0)
            requests = curve.integral(0.0, loaded.spec.duration / SECOND)
            work, squares = work + requests * size, squares + requests * size**2
    return Bursts(squares / work if work else 0.0)


def certain_bursts(demand: Sequence[Demand], container: str, likely: Bursts) -> Bursts:
    """Return the smallest bursts that the history allows."""
    stated = _stated_bursts(demand, container)
    return likely if stated is None or stated.smallest is None else likely._replace(size=stated.smallest)


def runs_between_bursts(demand: Sequence[Demand], container: str) -> bool:
    """Return whether the history shows that a container is active in every CFS period."""
    stated = _stated_bursts(demand, container)
    return stated is not None and stated.always_active


def _stated_bursts(demand: Sequence[Demand], container: str) -> ContainerBursts | None:
    stated = (each for entry in demand if entry.usage for each in entry.usage.bursts)
    return next((each for each in stated if each.container == container), None)


def why_not_cleared(loaded: LoadedSimulation, workload: str, container: str, resource: str, limit: float) -> str | None:
    """Return why a limit, in cores or bytes, must not be advised; None if it adds no throttling and no OOM kill."""
    manifest = loaded.find(workload)
    demand = loaded.demand_of(workload)
    if manifest is None or not demand:
        return "its usage over time was not recorded"
    if resource == "memory":
        worst = _worst_container(demand, container)
        if worst is not None and limit < worst.needed_memory:
            return f"it needs {_mebibytes(worst.needed_memory)}"
        gap = None if worst is None else _memory_gap(worst, workload, limit)
        return None if gap is None else gap.text
    if all(entry.service is None for entry in demand):
        return "the bursts of a queue worker are not modelled"
    cpu = _Cpu(loaded, manifest, demand, container)
    today = limits_of(manifest, "cpu").get(container, math.inf)
    if cpu.added(cpu.likely, today, limit)[0] > NO_THROTTLING:
        return f"its bursts of about {1000 * cpu.likely.size:.0f} ms of CPU would be throttled"
    # A fitted size is uncertain, and advice must hold even so.
    if cpu.added(cpu.largest._replace(size=1.5 * cpu.largest.size), today, limit)[0] > NO_THROTTLING:
        return _cpu_gap(workload, container, limit, cpu.largest).text
    return None


def cleared_memory_limit(loaded: LoadedSimulation, workload: str, container: str) -> float:
    """Return the least limit to which a container's memory can be cut without a gap. It is infinite if none will do."""
    worst = _worst_container(loaded.demand_of(workload), container)
    if worst is None:
        return 0.0
    return math.inf if worst.still_grows else max(worst.needed_memory, worst.peak_memory, _ample_memory(worst))


def _ample_memory(worst: WorstContainer) -> float:
    return min(_unseen_peak(worst.peak_memory), worst.high_water_mark or math.inf)


def may_still_kill(incident: Incident, limit: float) -> bool:
    """Return whether a higher memory limit may not end the recorded OOM kills. A kill hides what was needed."""
    return incident.leaks or limit < CLEAR_RAISE * incident.memory_limit


class _Edit(NamedTuple):
    """A container's limit changes from `today` to `limit`. `recorded_as` is its name in the baseline."""

    container: str
    recorded_as: str
    today: float
    limit: float


def limit_gaps(baseline: LoadedSimulation, candidate: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for each new size of a real workload that may do more harm, or less good, than a run shows."""
    return (gap for _, gap in limit_gaps_by_container(baseline, candidate))


def limit_gaps_by_container(baseline: LoadedSimulation, candidate: LoadedSimulation) -> Iterator[tuple[str, Gap]]:
    """Yield those gaps, each with the container whose usage it rests on, or with "" if it rests on none."""
    spec = candidate.spec
    tasks = {str(each.target): each for each in spec.workloads.tasks if spec.recording and each.memory}
    recorded = {*tasks, *(str(entry.target) for entry in spec.demand if entry.usage is not None)}
    before = {each.described: each for each in baseline.objects if each.dumped}
    old_ranges, new_ranges = baseline.of("LimitRange"), candidate.of("LimitRange")
    for new in (each for each in candidate.objects if each.described in before):
        name, old = new.described, before[new.described]
        if old.template != new.template:
            yield from (("", gap) for gap in read_gaps(old, new))
        if name not in recorded:
            continue
        yield from (("", gap) for gap in _init_gaps(old, new))
        for resource in ("cpu", "memory"):
            for edit in _edits(limits_of(old, resource, old_ranges), limits_of(new, resource, new_ranges)):
                if name not in tasks:
                    yield from ((edit.container, gap) for gap in _service_gaps(candidate, old, new, resource, edit))
                # A CPU limit makes a Job take longer, which the run shows.
                elif resource == "memory" and edit.limit < edit.today:
                    yield from ((edit.container, gap) for gap in _job_gaps(tasks[name], edit))


def _service_gaps(loaded: LoadedSimulation, old: Manifest, new: Manifest, resource: str, edit: _Edit) -> Iterator[Gap]:
    name, is_tighter = new.described, edit.limit < edit.today
    incidents = loaded.spec.recording.incidents if loaded.spec.recording else ()
    incident = next((each for each in incidents if (each.workload, each.container) == (name, edit.recorded_as)), None)
    # Otherwise the pods of the run keep their limit, and real ones get the new one whenever they are replaced.
    is_run = rolls_out(new) and limits_of(old, resource) != limits_of(new, resource)
    if edit.container != edit.recorded_as:
        if is_tighter or incident:
            reason = f"the bursts and peaks of {name} were recorded for {edit.recorded_as}, not for {edit.container}"
            yield new_gap("usage-unknown", reason, remedy="plan it with the container's old name", workloads=[name])
    elif resource == "cpu":
        if is_tighter:
            yield from _burst_gaps(loaded, new, edit, is_run=is_run)
    elif worst := _worst_container(loaded.demand_of(name), edit.container):
        if is_tighter:
            yield from _peak_gaps(worst, name, edit, is_run=is_run)
        elif incident and edit.today < worst.needed_memory and may_still_kill(incident, edit.limit):
            yield _need_gap(incident, edit)


def _edits(before: Mapping[str, float], after: Mapping[str, float]) -> Iterator[_Edit]:
    """Yield the limits that change, and those of containers that take the place of another."""
    added, removed = [name for name in after if name not in before], [name for name in before if name not in after]
    renamed = dict(zip(added, removed, strict=False))
    for name, limit in after.items():
        if name in renamed:
            yield _Edit(name, renamed[name], before[renamed[name]], limit)
        elif limit != before.get(name, limit):
            yield _Edit(name, name, before[name], limit)


def _burst_gaps(loaded: LoadedSimulation, workload: Manifest, edit: _Edit, *, is_run: bool) -> Iterator[Gap]:
    cpu = _Cpu(loaded, workload, loaded.demand_of(workload.described), edit.container)
    possible = max(cpu.severity(each, edit.today, edit.limit) for each in (cpu.likely, cpu.largest))
    shown = cpu.severity(cpu.certain, edit.today, edit.limit) if is_run else 0.0
    # Where the run shows severe harm, it does not matter that there may be more.
    if possible > max(shown, 1) and shown < 2:
        yield _cpu_gap(workload.described, edit.container, edit.limit, cpu.largest)


def _peak_gaps(worst: WorstContainer, workload: str, edit: _Edit, *, is_run: bool) -> Iterator[Gap]:
    if not edit.limit < worst.needed_memory <= edit.today:
        if gap := _memory_gap(worst, workload, edit.limit):
            yield gap
    elif not is_run:
        reason = (
            f"{workload} ({worst.name}) needs {_mebibytes(worst.needed_memory)}, "
            f"and its pods get a limit of {_mebibytes(edit.limit)} once they are replaced"
        )
        yield new_gap("memory-peak-unknown", reason, remedy="give it a higher limit", workloads=[workload])


def _need_gap(incident: Incident, edit: _Edit) -> Gap:
    killed = f"{incident.workload} ({edit.container}) was OOM-killed at {_mebibytes(edit.today)}"
    if incident.leaks:
        reason = f"{killed} while it kept growing, so more memory may only delay the kills"
        return new_gap("memory-need-unknown", reason, workloads=[incident.workload])
    reason = f"{killed}, and nothing shows that {_mebibytes(edit.limit)} is enough"
    remedy = f"raise the limit to {_mebibytes(CLEAR_RAISE * incident.memory_limit)}, and record its peak"
    return new_gap("memory-need-unknown", reason, remedy=remedy, workloads=[incident.workload])


def _job_gaps(task: Task, edit: _Edit) -> Iterator[Gap]:
    sampled = max(task.memory or 0, task.peak_memory)
    return job_memory_gaps(str(task.target), edit.container, sampled, edit.today, edit.limit)


def job_memory_gaps(name: str, container: str, sampled: float, today: float, limit: float) -> Iterator[Gap]:
    """Yield a gap if the pods of a Job may pass a `limit` between samples. `today` is their present, higher limit."""
    if limit < (ample := _unseen_peak(sampled)):
        reason = (
            f"pods of {name} were sampled at up to {_mebibytes(sampled)}, and {container} may pass {_mebibytes(limit)}"
        )
        remedy = f"keep the limit at {_mebibytes(min(ample, today))}, or try it on one Job first"
        yield new_gap("memory-peak-unknown", reason, remedy=remedy, workloads=[name])


def _init_gaps(old: Manifest, new: Manifest) -> Iterator[Gap]:
    """Yield a gap for each init container that gets less memory. Their usage is not read."""

    def limits(workload: Manifest) -> dict[str, float]:
        pod = pod_spec_in(workload.value)
        ending = [container for container in all_containers(pod) if container not in long_running(pod)]
        return {str(container.get("name")): _limit(container, "memory") for container in ending}

    for edit in _edits(limits(old), limits(new)):
        if edit.limit < edit.today:
            reason = f"the init container {edit.container} of {new.described} may pass {_mebibytes(edit.limit)}"
            yield new_gap("memory-peak-unknown", reason, remedy="try it on one pod first", workloads=[new.described])


class _Cpu:
    """One container's load in its busiest pod at a busy time, with its `certain`, `likely` and `largest` bursts."""

    def __init__(self, loaded: LoadedSimulation, workload: Manifest, demand: list[Demand], container: str) -> None:
        times = np.linspace(0, loaded.spec.duration / SECOND, 1440, endpoint=False)
        pods = np.full(len(times), float(at(workload.value, "spec").get("replicas") or 1))
        recording = loaded.recording
        if recording is not None and workload.described in recording.columns and not workload.live_replicas:
            pods = np.interp(times, recording.seconds, recording.columns[workload.described])
        self._cores = np.quantile(container_cores(loaded, demand, container, times, pods)[0], [_BUSY])
        capacities = [at(each.value, "status", "capacity").get("cpu") or 0 for each in loaded.of("Node")]
        self._node_cores = max(map(parse_quantity, capacities), default=0) / NANOS or math.inf

        self.likely = self.largest = bursts_of(loaded, demand, container, container)
        stated = _stated_bursts(demand, container)
        self.certain = certain_bursts(demand, container, self.likely)
        if stated is not None and stated.largest > stated.size:
            self.largest = Bursts(stated.largest, threads=MANY_THREADS)
        elif stated is not None and stated.size > PERIOD:
            # No series shows on how many threads a long request runs.
            self.largest = self.likely._replace(threads=MANY_THREADS)
        elif not self.likely.size:
            self.largest = Bursts(UNSEEN_BURST * float(self._cores[0]), threads=MANY_THREADS)

    def added(self, bursts: Bursts, old: float, new: float) -> tuple[float, float]:
        """Return what a new limit adds to the throttled share of the active periods, and to the delay."""
        (share, delay), (old_share, old_delay) = self._under(bursts, new), self._under(bursts, old)
        return share - old_share, delay - old_delay

    def severity(self, bursts: Bursts, old: float, new: float) -> float:
        """Return what a new limit adds, as a multiple of what the judge tolerates."""
        share, delay = self.added(bursts, old, new)
        return max(share / HARMFUL_SHARE, delay / HARMFUL_DELAY)

    def _under(self, bursts: Bursts, limit: float) -> tuple[float, float]:
        if limit >= self._node_cores or not bursts.size:
            return 0.0, 0.0
        found = throttling(self._cores, limit, bursts)
        return float(found.share[0]), float(found.delay[0])


def _cpu_gap(workload: str, container: str, limit: float, largest: Bursts) -> Gap:
    reason = (
        f"{workload} ({container}) may have bursts of {1000 * largest.size:,.0f} ms of CPU, "
        f"which a limit of {1000 * limit:.0f}m would throttle"
    )
    return new_gap("cpu-bursts-unknown", reason, workloads=[workload])


def _worst_container(demand: Sequence[Demand], container: str) -> WorstContainer | None:
    """Return the recorded memory of a container; None if its demand is written by hand, so that a run shows all."""
    for usage in (entry.usage for entry in demand if entry.usage is not None):
        sidecars = {each.name: each.memory for each in usage.sidecars}
        size = sidecars.get(container, max(usage.peak_memory, usage.memory - sum(sidecars.values())))
        mean = WorstContainer.model_validate({"name": container, "peakMemory": size})
        return next((each for each in usage.worst_pod.containers if each.name == container), mean)
    return None


def _memory_gap(worst: WorstContainer, workload: str, limit: float) -> Gap | None:
    subject, shown = f"{workload} ({worst.name})", _mebibytes(limit)
    if limit < worst.needed_memory:
        reason = f"{subject} already passes its memory limit, and would more often at {shown}"
        return new_gap("memory-peak-unknown", reason, remedy="raise the limit instead", workloads=[workload])
    if limit < worst.peak_memory:
        reason = (
            f"at a limit of {shown}, {subject} loses {_mebibytes(worst.peak_memory - limit)} of active page cache, "
            "and the cost of reading it again is not simulated"
        )
        return new_gap("page-cache-reclaimed", reason, workloads=[workload])
    if worst.still_grows:
        reason = f"the memory of {subject} was still growing at {_mebibytes(worst.peak_memory)}, so its peak is unknown"
        remedy = "keep the limit until a longer history shows where it levels off"
        return new_gap("memory-peak-unknown", reason, remedy=remedy, workloads=[workload])
    ample = _ample_memory(worst)
    if limit >= ample:
        return None
    reason = f"{subject} was sampled at up to {_mebibytes(worst.peak_memory)}, but may pass {shown} between samples"
    if not worst.high_water_mark:
        return new_gap("memory-peak-unknown", reason, workloads=[workload])
    reason += f": its high-water mark, which includes page cache, is {_mebibytes(worst.high_water_mark)}"
    remedy = f"keep the limit at {_mebibytes(ample)} or more, or try it on one pod first"
    return new_gap("memory-peak-unknown", reason, remedy=remedy, workloads=[workload])


def _unseen_peak(sampled: float) -> float:
    """Return the most that memory is assumed to reach between samples. A small program can load a large file too."""
    return max(4 * sampled, sampled + 256 * _MIB)


def _mebibytes(size: float) -> str:
    return f"{math.ceil(size / _MIB)}Mi"
