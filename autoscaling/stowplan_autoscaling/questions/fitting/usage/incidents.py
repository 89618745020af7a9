"""Recorded OOM kills, CPU throttling and evictions by the kubelet become spec.recording.incidents."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Any, Final

import numpy as np

from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal, on_grid
from stowplan_autoscaling.questions.fitting.jobs.pod_groups import Member, groups_of
from stowplan_autoscaling.questions.fitting.output import quantity
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    containers_of,
    controller_key,
    dig,
    key_of,
    limit_of,
    owner_key,
    seconds_of,
)
from stowplan_autoscaling.questions.fitting.workloads import by_container

from .eviction_causes import evicted_for_other_causes

_THROTTLED: Final = 0.25
"""A container counts as throttled above this share of CFS periods, as in the alert CPUThrottlingHigh."""
_OFTEN: Final = 0.05
_LEAKED: Final = 0.1
"""Steady growth counts as a leak once it adds up to this share of the largest working set."""
_FEWEST_STEPS: Final = 3
_STATUSES: Final = ("containerStatuses", "initContainerStatuses")
NO_HISTORY: Final = History(start=0, end=0, step=1, coarse_step=1, rate_window=1)


def oom_kills(objects: Sequence[Object], history: History) -> Counter[tuple[Key, str]]:
    """Count OOM kills by workload and container, from the series or from container statuses if these show more."""
    owners = Owners(objects, history)
    shown, counted = Counter[tuple[Key, str]](), Counter[tuple[Key, str]]()
    for pod in (each for each in objects if each["kind"] == "Pod"):
        for status in (each for name in _STATUSES for each in dig(pod, "status", name) or ()):
            for ended in (dig(status, "state", "terminated"), dig(status, "lastState", "terminated")):
                at = seconds_of(dig(ended, "finishedAt"))
                if dig(ended, "reason") == "OOMKilled" and (at is None or at >= history.start):
                    shown[owners.top(controller_key(pod) or key_of(pod)), str(status.get("name"))] += 1
    for key, found in owners.grouped(history.of(Signal.OOM_KILLS)).items():
        for series in found:
            # A value counts the coarse step before its time.
            counted[key, series.label("container")] += round(float(series.values[series.times > history.start].sum()))
    return counted | shown


def _evictions(objects: Sequence[Object], history: History, owners: Owners) -> Counter[Key]:
    """Count the pods that a kubelet evicted in the window, by workload or by group of one-off pods."""
    evicted = {
        Key("Pod", series.label("namespace"), series.label("pod")): owner_key(series)
        for series in history.of(Signal.EVICTIONS)
    }
    for pod in (value for value in objects if value["kind"] == "Pod" and dig(value, "status", "reason") == "Evicted"):
        changes = (
            seconds_of(dig(condition, "lastTransitionTime")) for condition in pod["status"].get("conditions") or ()
        )
        if max(filter(None, changes), default=0) >= history.start:
            evicted[key_of(pod)] = controller_key(pod) or Key("", key_of(pod).namespace, "")
    counts, one_offs = Counter[Key](), []
    for name, owner in evicted.items():
        if owner.name in {"", "<none>"}:
            one_offs.append(Member(name, Key("", name.namespace, ""), ()))
        elif owner.kind in LONG_RUNNING or owners.top(owner).kind == "CronJob":
            counts[owners.top(owner)] += 1
        else:
            one_offs.append(Member(name, owner, ()))
    return counts + Counter(groups_of(one_offs, owners).values())


def incidents(objects: Sequence[Object], history: History | None) -> list[dict[str, Any]]:
    """Return one entry for each container that was OOM-killed, or often throttled, and for evicted pods."""
    history = history or NO_HISTORY
    found: dict[tuple[Key, str], dict[str, Any]] = {
        key: {"oomKills": count} for key, count in oom_kills(objects, history).items()
    }
    owners = Owners(objects, history)
    memory = owners.grouped(history.of(Signal.MEAN_MEMORY))
    for key, own in owners.grouped(history.of(Signal.OOM_KILLS)).items():
        for container, kills in by_container(own).items():
            sizes = by_container(memory.get(key, [])).get(container, [])
            if (key, container) in found and _keeps_growing(sizes, kills, history):
                found[key, container]["leaks"] = True
    for key, own in owners.grouped(history.of(Signal.THROTTLED)).items():
        for container, series in by_container(own).items():
            share = float((on_grid(series, history.coarse_times, np.maximum) > _THROTTLED).mean())
            if share > _OFTEN:
                found.setdefault((key, container), {})["throttled"] = quantity(round(share, 2))
    holders = _holders(objects, owners)
    peaks = owners.grouped([*history.of(Signal.PEAK_MEMORY), *history.of(Signal.LARGEST_MEMORY)])
    not_for_memory = evicted_for_other_causes(objects, owners, peaks, history.start)
    for key, count in _evictions(objects, history, owners).items():
        overuse = {} if key in not_for_memory else _overuse(holders.get(key, []), peaks.get(key, []))
        found.setdefault((key, ""), {}).update(evictions=count, **overuse)
    for (key, container), entry in found.items():
        for failure, resource in (("throttled", "cpu"), ("oomKills", "memory")):
            limits = (limit_of(holder, container, resource) for holder in holders.get(key, ()))
            if failure in entry and (limit := max(limits, default=0.0)):
                entry[f"{resource}Limit"] = quantity(limit)
    return [{"workload": str(key), "container": name, **found[key, name]} for key, name in sorted(found)]


def _holders(objects: Sequence[Object], owners: Owners) -> dict[Key, list[Object]]:
    """Return the pod templates in force for each workload: those of its live pods, or its own if it has none.

    Only pods show the requests and limits that a LimitRange or a webhook gives them.
    """
    of_pods: dict[Key, list[Object]] = defaultdict(list)
    for pod in (value for value in objects if value["kind"] == "Pod"):
        if (owner := controller_key(pod)) and dig(pod, "status", "phase") not in ("Succeeded", "Failed"):
            of_pods[owners.top(owner)].append(pod)
    return {key_of(value): [value] for value in objects} | of_pods


def _overuse(holders: Sequence[Object], peaks: Sequence[Series]) -> dict[str, str]:
    """Return the fields of an incident about the container that used most memory above its request, if any did."""
    requests: dict[str, float] = {}
    for container in (container for holder in holders for container in containers_of(holder)):
        name, request = str(container.get("name")), amount_of(dig(container, "resources", "requests", "memory"))
        requests[name] = max(requests.get(name, 0.0), request)
    used = {
        name: max(float(series.values.max(initial=0.0)) for series in own)
        for name, own in by_container(peaks).items()
        if name in requests
    }
    name = max(used, key=lambda name: used[name] - requests[name], default="")
    if not name or used[name] <= requests[name]:
        return {}
    return {"largest": name, "peakMemory": str(round(used[name])), "memoryRequest": str(round(requests[name]))}


def _keeps_growing(memory: Sequence[Series], kills: Sequence[Series], history: History) -> bool:
    """Return whether the mean working set grew markedly in three of four steps without an OOM kill."""
    sizes = on_grid(memory, history.coarse_times, np.maximum)
    sizes[on_grid(kills, history.coarse_times) > 0] = np.nan
    rises = np.diff(sizes)
    rises = rises[~np.isnan(rises)]
    if len(rises) < _FEWEST_STEPS:
        return False
    return bool(np.quantile(rises, 0.25) * len(rises) > _LEAKED * np.nanmax(sizes))
