"""Find the pods and Jobs that have failed for good through no fault of their own."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import Object, condition_of, controller_key, key_of, seconds_of
from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.results.event_reasons import SCALE_DOWN
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage, Topic
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.keys import BATCH, LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT

from .dump import Dump

_DAY: Final = 86400
_CLOCK_SKEW: Final = 60
_FAILS_WITHIN: Final = 660
"""The Cluster Autoscaler gives an evicted pod at most ten minutes to stop."""
_OFTEN: Final = 3
"""Pods that a controller replaces are a finding from this many refusals in one namespace."""


def lost_work_findings(dump: Dump) -> Iterator[Finding]:
    """Yield the findings about the last day."""
    if dump.now is not None:
        failed = [job for job in dump.of("Job") if condition_of(job, "Failed").get("status") == "True"]
        yield from _refused_pods(dump, dump.now, set(map(key_of, failed)))
        yield from _drained_jobs(dump, dump.now, failed)


def _refused_pods(dump: Dump, now: float, failed_jobs: Collection[Key]) -> Iterator[Finding]:
    """Yield a finding for each namespace whose pods a kubelet has failed for a lack of room."""
    by_namespace: dict[str, list[tuple[Key, Object]]] = defaultdict(list)
    for workload, pods in sorted(dump.pods.items()):
        for pod in (pod for pod in pods if str(dig(pod, "status", "reason")).startswith("OutOf")):
            began = seconds_of(dig(pod, "status", "startTime") or dig(pod, "metadata", "creationTimestamp")) or 0
            if now - began <= _DAY:
                by_namespace[workload.namespace].append((workload, pod))
    for namespace, refused in by_namespace.items():
        is_lost = any(
            controller_key(pod) in failed_jobs or workload.kind not in {*LONG_RUNNING, *BATCH}
            for workload, pod in refused
        )
        if not is_lost and len(refused) < _OFTEN:
            continue
        nodes = sorted({str(dig(pod, "spec", "nodeName")) for _, pod in refused})
        schedulers, example = _schedulers_on(dump, nodes), refused[-1][1]
        yield finding(
            SYMPTOM,
            dict.fromkeys(str(workload) for workload, _ in refused),
            cause="overbooked" if len(schedulers) > 1 else "kubelet-refused",
            pods=len(refused),
            pod=key_of(example).name,
            within=namespace,
            detail=str(dig(example, "status", "reason")),
            node=some_of(nodes, 2),
            host=nodes[0],
            by=" and ".join(schedulers),
        )


def _schedulers_on(dump: Dump, nodes: Collection[str]) -> list[str]:
    """Return the schedulers of the pods on these nodes, without those that come with their node."""
    pods = (pod for pod in dump.of("Pod") if dig(pod, "spec", "nodeName") in nodes)
    placed = (pod for pod in pods if not (owner := controller_key(pod)) or owner.kind not in {"DaemonSet", "Node"})
    return sorted(set(map(scheduler_name, placed)))


def _drained_jobs(dump: Dump, now: float, failed_jobs: Collection[Object]) -> Iterator[Finding]:
    """Yield one finding for the Jobs that failed soon after a scale-down had evicted their pods."""
    ages: dict[Key, list[float]] = defaultdict(list)
    for job in failed_jobs:
        failure = condition_of(job, "Failed")
        age = now - (seconds_of(failure.get("lastTransitionTime")) or 0)
        if failure.get("reason") != "DeadlineExceeded" and age <= _DAY:
            ages[controller_key(job) or key_of(job)].append(age)
    drained, annotation = {}, ""
    for owner in dump.of(*BATCH):
        for message in filter(_is_scale_down, dump.messages_of(owner)):
            # Only the times of the first and of the last eviction are kept.
            last = message.quote.age_seconds or 0
            first = last + message.span_seconds
            failures = sum(last - _FAILS_WITHIN <= age <= first + _CLOCK_SKEW for age in ages.get(key_of(owner), ()))
            if failures:
                drained[str(key_of(owner))] = min(message.quote.count, failures)
                is_karpenter = message.quote.reason != SCALE_DOWN
                annotation = f'{DO_NOT_DISRUPT}: "true"' if is_karpenter else f'{SAFE_TO_EVICT}: "false"'
    if drained:
        yield finding(SYMPTOM, sorted(drained), cause="jobs-drained", jobs=sum(drained.values()), annotation=annotation)


def _is_scale_down(message: ClusterMessage) -> bool:
    quote = message.quote
    return message.topic is Topic.EVICTIONS and (quote.reason == SCALE_DOWN or quote.source == "karpenter")
