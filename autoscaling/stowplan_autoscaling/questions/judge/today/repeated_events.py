"""Find the faults that only Events show. Healthy clusters repeat Warnings too, so each rule asks for an effect."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from math import inf
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import (
    Object,
    condition_of,
    key_of,
    restarting_containers,
    seconds_of,
    target_key,
)
from stowplan_autoscaling.cosim.loading.owners import at, dig
from stowplan_autoscaling.cosim.results.event_reasons import SCALE_DOWN
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage, Topic
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key

from .dump import Dump

_MINUTE: Final = 60
_HOUR: Final = 3600
_LEAST_SPAN: Final = 600
"""Events start a finding only if this many seconds lie between the first and the last."""
_STILL_SAID: Final = 600
"""A controller writes a repeated Event only every five minutes, although it counts each."""
_NODE_ROLL: Final = 4
"""While Karpenter replaces nodes, it can move a single replica this often."""


def repeated_event_findings(dump: Dump, explained: Collection[str]) -> Iterator[Finding]:
    """Yield at most one finding for each workload that is not `explained` by another."""
    scalers: dict[Key, list[Object]] = defaultdict(list)
    for scaler in dump.of("ScaledObject", "HorizontalPodAutoscaler"):
        scalers[target_key(scaler)].append(scaler)
    for workload in sorted(dump.of(*LONG_RUNNING), key=key_of):
        key = key_of(workload)
        if str(key) in explained:
            continue
        found = _evictions(workload, scalers[key], dump) or _restarts(workload, dump)
        for scaler in scalers[key]:
            found = found or _scaler_warnings(scaler, dump)
        if found is not None:
            yield found


def _evictions(workload: Object, scalers: Sequence[Object], dump: Dump) -> Finding | None:
    """Return a finding if each replica, or each member that moved, was evicted or preempted over twice on average."""
    key, pods = key_of(workload), dump.live_pods(key_of(workload))
    sums = [message for message in dump.messages_of(workload) if message.topic is Topic.EVICTIONS]
    sums = [message for message in sums if (message.quote.age_seconds or 0) <= _HOUR]
    if not sums or any(map(_is_placeholder, pods)):
        return None
    replicas = dig(workload, "spec", "replicas")
    if not isinstance(replicas, int):
        replicas = len(pods)
    lost = sum(message.quote.count for message in sums)
    window, struck = max(map(_first_age, sums)), replicas
    if key.traits.has_stable_names and dump.now is not None:
        # Its members keep their names, so the evictions struck those that are younger than the first one.
        stayed = [pod for pod in pods if _created(pod) < dump.now - window - _MINUTE]
        struck = max(replicas - len(stayed), 1)
    is_of_nodes = all(message.quote.source == "karpenter" or message.quote.reason == SCALE_DOWN for message in sums)
    if is_of_nodes and struck == replicas:
        # A DaemonSet loses a pod with every node that goes, and the nodes of a peak are consolidated after it.
        maxima = [most for scaler in scalers if isinstance(most := dig(scaler, "spec", "maxReplicas"), int)]
        if key.kind == "DaemonSet" or lost <= max(_NODE_ROLL, 2 * max(maxima, default=0)):
            return None
    if not replicas or lost <= 2 * struck or _span(sums) < _LEAST_SPAN:
        return None
    ready = sum(condition_of(pod, "Ready").get("status") == "True" for pod in pods)
    return finding(SYMPTOM, [str(key)], cause="evictions", pods=lost, window=window, ready=ready, replicas=replicas)


def _restarts(workload: Object, dump: Dump) -> Finding | None:
    """Return a finding if a container keeps restarting, and its pod is Ready in between."""
    key = key_of(workload)
    for pod in dump.live_pods(key):
        for container in restarting_containers(pod):
            last_run = at(container, "lastState", "terminated")
            ended = seconds_of(last_run["finishedAt"]) or 0.0
            if dump.now is None or dump.now - ended > _HOUR or _span(dump.messages_of(pod)) < _LEAST_SPAN:
                continue
            return finding(
                SYMPTOM,
                [str(key)],
                cause="restarts",
                pod=key_of(pod).name,
                container=str(container.get("name")),
                restarts=container["restartCount"],
                ago=max(dump.now - ended, 0.0),
                exit_code=str(last_run.get("exitCode", "")),
            )
    return None


def _scaler_warnings(scaler: Object, dump: Dump) -> Finding | None:
    """Return a finding if an autoscaler has warned once a minute, and still does."""
    for message in dump.messages_of(scaler):
        quote, span = message.quote, message.span_seconds
        is_frequent = span >= _LEAST_SPAN and quote.count >= span / _MINUTE
        if is_frequent and (quote.age_seconds or 0) <= _STILL_SAID:
            objects = str(key_of(scaler)), str(target_key(scaler))
            return finding(SYMPTOM, objects, cause="autoscaler-warns", warnings=quote.count, window=_first_age(message))
    return None


def _created(pod: Object) -> float:
    return seconds_of(dig(pod, "metadata", "creationTimestamp")) or inf


def _is_placeholder(pod: Object) -> bool:
    priority = dig(pod, "spec", "priority")
    return isinstance(priority, int) and priority < 0


def _first_age(message: ClusterMessage) -> float:
    """Return how long before the snapshot a message was first said."""
    return (message.quote.age_seconds or 0.0) + message.span_seconds


def _span(messages: Sequence[ClusterMessage]) -> float:
    """Return the seconds between the first and the last of some Events."""
    events = [message for message in messages if not message.quote.is_status]
    if not events:
        return 0.0
    return max(map(_first_age, events)) - min(message.quote.age_seconds or 0.0 for message in events)
