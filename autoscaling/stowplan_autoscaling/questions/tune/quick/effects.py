"""Describe what a setting does to a workload, and all settings to the cluster, from the recording or a small run."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from copy import copy
from typing import NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import PODS, size_of
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.today.recorded_usage import RecordedUsage
from stowplan_autoscaling.questions.runs.measures.run_tables import Held
from stowplan_autoscaling.questions.tune.changes import Change, change_of, changes_of
from stowplan_autoscaling.questions.tune.figures import Samples
from stowplan_autoscaling.questions.tune.finalists import Subject
from stowplan_autoscaling.questions.tune.result import Edit
from stowplan_autoscaling.questions.tune.settings import Setting
from stowplan_autoscaling.questions.tune.subjects import Day
from stowplan_autoscaling.questions.tune.workloads import Workload


class Effect(NamedTuple):
    """A workload's setting, and its samples with that setting. `on_queue` is a sentence about its messages' wait."""

    subject: Subject
    setting: Setting
    samples: Samples
    on_queue: str = ""

    @classmethod
    def of(cls, subject: Subject, setting: Setting, replica_ratio: float = 1.0) -> Effect:
        """Return the effect of a setting that multiplies today's replicas by a ratio."""
        return cls(subject, setting, _resized(subject.samples, setting, replica_ratio))

    @property
    def today(self) -> Setting:
        """The setting without advice."""
        return self.subject.workload.today

    @property
    def is_change(self) -> bool:
        """Whether the workload gets a patch."""
        return self.setting != self.today

    @property
    def is_saving(self) -> bool:
        """Whether the setting does more than repair."""
        return self.setting not in {self.today, self.subject.sizing.repaired}

    @property
    def has_larger_pods(self) -> bool:
        """Whether a pod requests more CPU or more memory than today."""
        return self.setting.pod_cpu > self.today.pod_cpu or self.setting.pod_memory > self.today.pod_memory

    @property
    def grows(self) -> bool:
        """Whether the workload gets larger pods, or more of them at its peak."""
        has_more_pods = bool(self.samples.replicas.max() > self.subject.samples.replicas.max())
        return self.is_change and (self.has_larger_pods or has_more_pods)

    def edits_beyond(self, other: Effect) -> tuple[Edit, ...]:
        """Return what it changes that another effect of its workload does not."""
        return change_of(self.subject.workload, other.setting, self.setting).edits

    def undone(self) -> Effect:
        """Return the effect of today's setting."""
        return Effect(self.subject, self.today, self.subject.samples)

    def only_repaired(self) -> Effect:
        """Return the effect without its saving. A higher maxReplicas keeps the replicas that its run showed."""
        repaired = self.subject.sizing.repaired
        samples = self.samples if repaired.maximum > self.today.maximum else self.subject.samples
        return Effect(self.subject, repaired, _resized(samples, repaired))


def _resized(samples: Samples, setting: Setting, replica_ratio: float = 1.0) -> Samples:
    if replica_ratio != 1:
        counts = {name: getattr(samples, name) * replica_ratio for name in ("replicas", "pods", "ready")}
        samples = samples._replace(**counts)
    pods = samples.pods
    return samples._replace(cpu_requested=pods * setting.pod_cpu / 1000, memory_requested=pods * setting.pod_memory)


def changes_in(effects: Mapping[str, Effect]) -> list[Change]:
    """Return the repairs and the savings, by the name of their workload."""
    changed = (effects[name] for name in sorted(effects) if effects[name].is_change)
    return [change for effect in changed for change in changes_of(effect.subject, effect.setting)]


def recorded_day(cluster: RecordedCluster, workloads: Iterable[Workload]) -> Day:
    """Return the samples that a run would have if the recorded replicas were always ready."""
    usage, samples = RecordedUsage(cluster), {}
    zero = np.zeros(len(usage.seconds))
    for workload in workloads:
        # A workload may be younger than the day.
        if workload.name not in cluster.requested:
            continue
        pods, cpu, memory = usage.of(workload.name)
        limits = [size.cpu.limit / 1000 for size in workload.today.sizes]
        throttled = np.maximum(cpu - pods * sum(limits), 0.0) if all(limits) else zero
        samples[workload.name] = Samples(
            seconds=usage.seconds,
            replicas=zero if workload.is_batch else pods,
            pods=pods,
            starting=zero,
            ready=pods,
            cpu_used=cpu - throttled,
            throttled=throttled,
            cpu_requested=pods * workload.today.pod_cpu / 1000,
            memory_used=memory,
            memory_requested=pods * workload.today.pod_memory,
        )
    return Day(cluster.placement.loaded, samples)


def cluster_with(cluster: RecordedCluster, effects: Iterable[Effect]) -> RecordedCluster:
    """Return the cluster in which the workloads have the pods and the requests of their effects."""
    changed = copy(cluster)
    changed.requested = dict(cluster.requested)
    # The cached holds of the pools follow from the requests.
    changed.holds = {}
    for effect in effects:
        name, setting = effect.subject.workload.name, effect.setting
        # Replicas leave out the surge of a rollout.
        pods = effect.samples.pods if effect.subject.workload.is_batch else effect.samples.replicas
        recorded, pod = cluster.requested[name], effect.subject.workload.pod_with(setting)
        size = np.append(size_of(pod), 1)
        # Another day may have had a higher peak, which changes in the same proportion.
        higher = max(recorded.peak[PODS] / max(recorded.pods.values.max(), 1.0), 1.0)
        changed.requested[name] = recorded._replace(
            pod=size,
            first=size * pods[0],
            mean=size * pods.mean(),
            peak=size * np.rint(pods.max() * higher),
            pods=Held(effect.samples.seconds, pods),
            gets_pods=recorded.gets_pods or effect.is_change,
        )
    return changed
