"""This module reads the lifetimes of one-off pods: those of Jobs, of unmodelled controllers, and of no controller."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal, largest
from stowplan_autoscaling.questions.fitting.snapshot import owner_key

from .pod_traits import TRAIT_FACTS, PodTraits, recorded_facts, traits_of

RESERVED_FACTS: Final = ("init", "overhead")
"""A pod's largest init container and its overhead take room beside what its containers request."""
_EARLIEST: Final = frozenset({"appeared", "created", "scheduled", "first", "cpu_first"})
_RESOLUTION: Final = 30
"""The queries find the first and the last sample of a series to within this many seconds."""
_LINGERING: Final = 300
"""cAdvisor may still report a container for this many seconds after it has ended."""
_GROWTH_STEPS: Final = (0.25, 0.5, 0.75, 0.9, 0.97)
"""A pod's memory rises in the run when it passed these shares of its peak."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodRun:
    """A PodRun is the lifetime of one pod, in Unix seconds. `began` is when it was scheduled, or None if never.

    `started` is when cAdvisor first showed one of its containers.
    `owner` has an empty kind for a pod without one. `resources` has amounts by container, by requests or limits, and by
    resource as kube-state-metrics spells it. `cpu` is its mean in cores and `memory` its peak in bytes.
    `containers` also names those without resources, if the history has them. `growth` has Unix times, each with the
    most memory that the pod had used until then. `reserved` has amounts by each of RESERVED_FACTS that is recorded.
    """

    pod: Key
    owner: Key
    node: str
    created: float
    began: float | None
    ended: float
    is_over: bool
    resources: Mapping[str, Mapping[str, Mapping[str, float]]]
    cpu: float
    memory: float
    traits: PodTraits = field(default_factory=PodTraits)
    containers: frozenset[str] = frozenset()
    growth: tuple[tuple[float, float], ...] = ()
    uid: str = ""
    reserved: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    started: float | None = None

    @property
    def requests(self) -> dict[str, float]:
        """Return the requests of all containers together."""
        total: dict[str, float] = defaultdict(float)
        for container in self.resources.values():
            for resource, amount in container.get("requests", {}).items():
                total[resource] += amount
        return total

    @property
    def kin(self) -> tuple[str, ...]:
        """Return the namespace, the owner's kind and the containers, which the pods of one tool share."""
        return self.pod.namespace, self.owner.kind, *sorted(self.resources)

    def seconds_in(self, history: History) -> float:
        """Return for how many seconds of the window the pod had a node."""
        return 0.0 if self.began is None else max(min(self.ended, history.end) - max(self.began, history.start), 0.0)


def pod_runs(history: History) -> list[PodRun]:
    """Return all one-off pods in the order of their creation."""
    by_pod: dict[Key, list[Series]] = defaultdict(list)
    for series in history.of(Signal.ONE_OFF_PODS):
        by_pod[Key("Pod", series.label("namespace"), series.label("pod"))].append(series)
    finished = largest(history.of(Signal.JOB_COMPLETED), "namespace", "job_name")
    recorded = recorded_facts(history)
    runs = [run for pod, found in by_pod.items() for run in _runs(pod, found, finished, recorded, history)]
    memory = {
        Key("Pod", series.label("namespace"), series.label("pod")): series
        for series in history.of(Signal.ONE_OFF_MEMORY)
    }
    runs = [replace(run, growth=_growth(run, memory[run.pod])) if run.pod in memory else run for run in runs]
    runs += _runs_of_jobs(finished, history)
    return sorted(runs, key=lambda run: (run.created, run.pod))


def _growth(run: PodRun, memory: Series) -> tuple[tuple[float, float], ...]:
    """Return the steps in which a pod's memory rose to its peak. Each holds the most that was used in it."""
    is_own = (memory.times > (run.began or math.inf)) & (memory.times < run.ended)
    times, sizes = memory.times[is_own], np.maximum.accumulate(memory.values[is_own])
    ends = np.searchsorted(sizes, run.memory * np.array(_GROWTH_STEPS), side="right") - 1
    # Whenever the peak was, the pod reaches it before it ends.
    ends = np.minimum(ends, len(times) - 2)
    return tuple((float(times[end]), float(sizes[end])) for end in np.unique(ends[ends >= 0]))


def _runs_of_jobs(finished: Mapping[tuple[str, ...], float], history: History) -> Iterator[PodRun]:
    """Yield the pods of Jobs that are known only as Jobs: they run in equal waves."""
    created, started, parallelism, completions = (
        largest(history.of(each), "namespace", "job_name")
        for each in (Signal.JOB_CREATED, Signal.JOB_STARTED, Signal.JOB_PARALLELISM, Signal.JOB_COMPLETIONS)
    )
    cpu, memory = (largest(history.of(each), "namespace", "owner_name") for each in (Signal.JOB_CPU, Signal.JOB_MEMORY))
    requests: dict[tuple[str, ...], dict[str, dict[str, dict[str, float]]]] = defaultdict(dict)
    for key, amount in largest(
        history.of(Signal.MOST_REQUESTED), "namespace", "owner_name", "container", "resource"
    ).items():
        requests[key[:2]].setdefault(key[2], {"requests": {}})["requests"][key[3]] = amount
    for job, start in (created | started).items():
        width = int(parallelism.get(job) or 1)
        count = int(completions.get(job) or width)
        seconds = max(finished.get(job, history.end) - start, 1.0) / -(-count // width)
        for number in range(count):
            began = start + number // width * seconds
            yield PodRun(
                pod=Key("Pod", job[0], f"{job[1]}-{number}"),
                owner=Key("Job", *job),
                node="",
                created=began,
                began=began,
                ended=began + seconds,
                is_over=job in finished,
                resources=requests.get(job, {}),
                cpu=cpu.get(job, 0.0) / seconds,
                memory=memory.get(job, 0.0),
            )


def _runs(
    pod: Key, found: Sequence[Series], finished: Mapping[tuple[str, ...], float], recorded: set[str], history: History
) -> Iterator[PodRun]:
    """Yield a run for each uid. cAdvisor's series have none, so the pods of one name share their usage."""
    owner = owner_key(found[0])
    if not owner.name or owner.name == "<none>":
        owner = Key("", pod.namespace, "")
    nodes = {series.label("uid"): series.label("node") for series in reversed(found) if series.label("node")}
    appearances, ends = ([each for each in found if each.label("fact") == fact] for fact in ("appeared", "vanished"))
    births = {each.label("uid"): float(each.values.min()) for each in appearances}
    # The largest value of the shared CPU counter belongs to the pod that lived longest.
    longest = max((float(each.values.max()) - births.get(each.label("uid"), 0.0) for each in ends), default=math.inf)
    # This is the mean time between an event and the nearest sample that shows it.
    lag = max(history.scrape_interval, _RESOLUTION) / 2
    for uid in sorted(births):
        facts: dict[str, float] = {}
        resources: dict[str, dict[str, dict[str, float]]] = {}
        reserved: dict[str, dict[str, float]] = {}
        traits: dict[str, list[Series]] = defaultdict(list)
        containers = set()
        # cAdvisor's node may be that of an earlier pod with this name.
        node = nodes.get(uid, "") if uid and any(nodes) else next(iter(nodes.values()), "")
        for series in (each for each in found if each.label("uid") in {uid, ""} or not uid):
            fact, values = series.label("fact"), series.values.tolist()
            if fact in {"requests", "limits"}:
                part = resources.setdefault(series.label("container"), {}).setdefault(fact, {})
                part[series.label("resource")] = max(values)
            elif fact in RESERVED_FACTS:
                reserved.setdefault(fact, {})[series.label("resource")] = max(values)
            elif fact == "container":
                containers.add(series.label("container"))
            elif fact in TRAIT_FACTS:
                traits[fact].append(series)
            else:
                choose = min if fact in _EARLIEST else max
                facts[fact] = choose(*values, facts.get(fact, values[0]))
        appeared, vanished = facts["appeared"], facts.get("vanished", history.end)
        is_old = facts.get("created", appeared - _RESOLUTION) < history.start
        if facts.get("last", math.inf) < appeared - lag and len(births) > 1:
            # All usage is that of earlier pods with this name.
            facts = {fact: value for fact, value in facts.items() if fact not in {"first", "last"}}
        was_pending = facts["scheduled"] >= history.start if "scheduled" in facts else not node and "node" in recorded
        if is_old and not was_pending and "first" not in facts and not {"scheduled", "completed"} <= facts.keys():
            # kube-state-metrics reports a finished pod until it is deleted, and nothing says when this one ran.
            continue
        first = max(facts.get("first", appeared), appeared) - lag
        if is_old and first <= history.start + lag:
            first = facts.get("created", first)
        began = facts.get("scheduled") or (first if node or "first" in facts else None)
        last = min(facts.get("last", began or vanished), vanished)
        if len(births) == 1 and facts.get("last", 0.0) > facts.get("completed", math.inf) + _LINGERING:
            # The completion time is that of any container that has ended, and here another one kept running.
            del facts["completed"]
        ended = facts.get("completed") or last + lag
        job_end = finished.get(owner[1:], 0.0) if owner.kind == "Job" else 0.0
        if "completed" not in facts and abs(job_end - ended) <= 2 * lag:
            ended = job_end
        used, sampled = facts.get("cpu_last", 0.0), min(facts.get("last", 0.0) - facts.get("first", 0.0), longest)
        yield PodRun(
            pod=pod,
            owner=owner,
            node=node,
            created=facts.get("created") or min(appeared - lag * (not began or began > appeared), began or appeared),
            began=began,
            ended=ended,
            is_over="completed" in facts or last < history.end - history.rate_window,
            resources=resources,
            cpu=max(used - facts.get("cpu_first", 0.0), 0.0) / sampled if sampled > 0 else used / lag,
            memory=facts.get("memory", 0.0),
            traits=traits_of(traits, recorded),
            containers=frozenset(containers),
            uid=uid,
            reserved=reserved,
            started=first if "first" in facts else None,
        )
