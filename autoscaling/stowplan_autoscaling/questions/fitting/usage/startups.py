"""This module fits spec.kubelet from the time that pods took to start."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.output import duration, log_normal
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    containers_of,
    controller_key,
    dig,
    key_of,
    owner_key,
    seconds_of,
)

SANDBOX: Final = 1.25
"""By default, the simulated kubelet needs this many seconds on average to start a pod."""

_SLOW_START: Final = 30
"""A start of more than this many seconds can outlast a short job."""

LONGEST: Final = 1200
"""A change to Ready after more than this many seconds is a recovery, not a start."""


def pod_key(series: Series) -> tuple[str, ...]:
    """Return the identity of the pod of a series, which also tells it from an earlier pod of the same name."""
    return series.label("namespace"), series.label("pod"), series.label("uid")


def is_probed(workload: Object) -> bool:
    """Return whether a probe decides when the workload's pods are ready. Otherwise they are ready once they run."""
    return bool(_probes(workload, "readinessProbe", "startupProbe"))


def pod_seconds(history: History, until: Signal) -> dict[Key, list[float]]:
    """Return, by controller, each pod's seconds from being scheduled until it was first ready, or completed."""
    scheduled = {pod_key(series): float(series.values.min()) for series in history.of(Signal.POD_SCHEDULED)}
    found: dict[Key, list[float]] = defaultdict(list)
    for series in history.of(until):
        if (seconds := float(series.values.min()) - scheduled.get(pod_key(series), np.inf)) >= 0:
            found[owner_key(series)].append(seconds)
    return dict(found)


def condition_times(value: Object) -> dict[str, float]:
    """Return the Unix time at which each true condition of an object became true."""
    conditions = [each for each in dig(value, "status", "conditions") or () if dig(each, "status") == "True"]
    return {each.get("type"): time for each in conditions if (time := seconds_of(each.get("lastTransitionTime")))}


def ready_time(pod: Object) -> float | None:
    """Return the Unix time at which a pod of the snapshot became ready, unless it has restarted."""
    if any(dig(each, "restartCount") for each in dig(pod, "status", "containerStatuses") or ()):
        return None
    times = condition_times(pod)
    # Ready also changes when the node misses its heartbeats, and ContainersReady does not.
    return times.get("ContainersReady") or times.get("Ready")


def _shown_seconds(objects: Sequence[Object]) -> dict[Key, list[float]]:
    """Return, by workload, the seconds from PodScheduled to Ready of the snapshot's pods that never restarted."""
    above = {key_of(each): controller_key(each) for each in objects if each["kind"] == "ReplicaSet"}
    found: dict[Key, list[float]] = defaultdict(list)
    for pod in objects:
        owner = controller_key(pod) if pod["kind"] == "Pod" else None
        if owner is None:
            continue
        begin = condition_times(pod).get("PodScheduled")
        end = ready_time(pod)
        if begin and end and end > begin:
            found[above.get(owner) or owner].append(end - begin)
    return found


def recorded_starts(history: History, owners: Owners) -> dict[Key, list[float]]:
    """Return, by workload, the seconds that its pods took to start in the history."""
    seen: dict[Key, list[float]] = defaultdict(list)
    for owner, found in pod_seconds(history, Signal.POD_READY).items():
        seen[owners.top(owner)] += found
    return seen


def kubelet_spec(
    workloads: Mapping[Key, Object], objects: Sequence[Object], recorded: Mapping[Key, list[float]]
) -> dict[str, Any]:
    """Return spec.kubelet, from the `recorded` starts, or else from the conditions of the snapshot's pods.

    Pods without probes show the kubelet's start-up time, and the rest is the application's.
    """
    seen = {**_shown_seconds(objects), **recorded}
    times = {key: [seconds for seconds in seen.get(key, ()) if seconds <= LONGEST] for key in workloads}
    probed = {key: value for key, value in workloads.items() if is_probed(value)}
    plain = [float(np.median(each)) for key, each in times.items() if each and key not in probed]
    fastest = min((float(np.median(times[key])) for key in probed if times[key]), default=np.inf)
    # All pods get the base time, so a long one counts only as far as the pods that run once confirm it.
    one_off = [seconds for key, starts in recorded.items() if key not in workloads for seconds in starts]
    if one_off and plain and np.median(plain) > _SLOW_START:
        fastest = min(fastest, float(np.median(one_off)))
    base = max(min(float(np.median(plain)), fastest), SANDBOX) if plain else SANDBOX
    startups = [_startup(key, value, times[key], base) for key, value in probed.items() if times[key]]
    spec = {"containerStart": duration(base - SANDBOX)} if base > SANDBOX else {}
    return {**spec, "startups": startups} if startups else spec


def _probes(workload: Object, *names: str) -> list[Mapping[str, Any]]:
    return [container[name] for container in containers_of(workload) for name in names if container.get(name)]


def _startup(key: Key, workload: Object, seconds: Sequence[float], base: float) -> dict[str, Any]:
    # On average the probe notices half a period late.
    late = max(each.get("periodSeconds") or 10 for each in _probes(workload, "readinessProbe", "startupProbe")) / 2
    own = [each - base - late for each in seconds]
    fatal = [container.get("startupProbe") or container.get("livenessProbe") for container in containers_of(workload)]
    allowed = [
        (each.get("initialDelaySeconds") or 0)
        + (each.get("periodSeconds") or 10) * ((each.get("failureThreshold") or 3) - 1)
        for each in fatal
        if each
    ]
    if allowed:
        # The recorded pods survived these probes: a draw from a tail must not get a simulated one killed.
        return {"target": key.target, "median": duration(min(float(np.median(own)), 0.9 * min(allowed)))}
    spread = log_normal(seconds)["sigma"]
    return {"target": key.target, "median": duration(float(np.median(own))), "sigma": spread}
