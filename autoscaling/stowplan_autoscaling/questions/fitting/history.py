"""This module holds recorded history as plain arrays, as the time-series store returned it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.inputs.spec.recording import Gap

Floats = NDArray[np.float64]


class Signal(Enum):
    """A signal is one recorded quantity. "By owner" means the controller's namespace, owner_kind and owner_name."""

    CPU = auto()
    """CPU is the cores used by all pods together, by owner and container."""
    MEMORY = auto()
    """MEMORY is the peak working set since the previous sample, averaged over the pods, by owner and container."""
    PEAK_MEMORY = auto()
    """PEAK_MEMORY is the largest working set of any one pod, by owner and container."""
    MEAN_MEMORY = auto()
    LARGEST_MEMORY = auto()
    """These are the mean (over time and pods) and largest working set since the last sample, by owner and container."""
    MEMORY_LIMITS = auto()
    """MEMORY_LIMITS is the lowest memory limit, by owner and container."""
    OOM_KILLS = auto()
    """OOM_KILLS counts restarts since the previous sample of containers last OOM-killed, by owner and container."""
    BUSIEST_CPU = auto()
    """BUSIEST_CPU is the cores used by the busiest pod, by owner."""
    STARTUP_CPU = auto()
    """STARTUP_CPU is the mean cores used by a pod that is not ready yet, by owner."""
    NEW_PODS_CPU = auto()
    """NEW_PODS_CPU is the part of CPU used by pods that were starting within the rate window, by owner."""
    PRESENT = auto()
    """PRESENT shows, by `series`, whether the series behind signals that are empty on a healthy cluster exist."""
    LAST_NODES = auto()
    """LAST_NODES has the nodes at the end of the window, with all their labels."""
    FIRST_PODS = auto()
    """This is the Unix time of the last sample before the window of each ReplicaSet's pod, by owner, pod, node."""
    PODS = auto()
    """PODS counts the pods that report CPU usage, by owner."""
    READY_PODS = auto()
    """READY_PODS counts the pods that were ready for a whole rate window, by owner."""
    THROTTLED = auto()
    """THROTTLED is the share of CFS periods that were throttled in the worst pod, by owner and container."""
    CPU_BURSTS = auto()
    """CPU_BURSTS is by owner, container and `fact`: core-seconds `used`, CFS `periods`, `throttled` ones, the CPU
    `limit`, and `jitter`, the mean absolute change in the square root of a pod's cores between scrapes."""
    REQUESTS_SERVED = auto()
    """REQUESTS_SERVED counts the requests that pods served, by owner. Its `fact` is `requests`."""
    MEMORY_PEAKS = auto()
    """MEMORY_PEAKS has maxima by owner, container and `fact`: `rss`, `cache` and the high-water `mark`."""
    RESETS = auto()
    """RESETS counts the resets of CPU counters, by owner."""
    DOUBLE_SCRAPES = auto()
    """DOUBLE_SCRAPES counts the containers that more than one scrape target reports."""
    DEPLOYMENT_REPLICAS = auto()
    STATEFULSET_REPLICAS = auto()
    ROLLOUT_REPLICAS = auto()
    """These three are spec.replicas, by namespace and deployment, statefulset or owner_name."""
    NONE_READY = auto()
    """NONE_READY has the labels and values of those three, but only while replicas are wanted and none is ready."""
    REPLICASET_OWNERS = auto()
    JOB_OWNERS = auto()
    """These two name owners, by namespace, replicaset or job_name, owner_kind and owner_name."""
    POD_SCHEDULED = auto()
    POD_READY = auto()
    """These two are Unix times, by owner, pod and uid."""
    JOB_COMPLETED = auto()
    """JOB_COMPLETED is a Job's completion time, by namespace and job_name."""
    NODES = auto()
    """NODES is 1 while the node exists, by node and cluster."""
    NODE_ALLOCATABLE = auto()
    """NODE_ALLOCATABLE is the allocatable amount, by node and resource."""
    NODE_CREATED = auto()
    NODE_TYPES = auto()
    NODE_COST = auto()
    NODE_IS_SPOT = auto()
    """These four are by node. NODE_TYPES and NODE_COST (per hour) are also by instance_type."""
    NODE_CLAIM_SECONDS = auto()
    """NODE_CLAIM_SECONDS is the mean time until a condition of Karpenter's NodeClaims became true, by type."""
    OFFERING_PRICES = auto()
    """OFFERING_PRICES has hourly prices, by instance_type, capacity_type and zone."""
    TYPE_CORES = auto()
    TYPE_MEMORY = auto()
    """These two are the size of an instance type, by instance_type."""
    HPA_METRICS = auto()
    """These total custom and external metrics, by namespace, horizontalpodautoscaler, metric_name and target type."""
    KEDA_METRICS = auto()
    """KEDA_METRICS has the values of KEDA's scalers, by namespace, scaledObject and metric."""
    QUEUES = auto()
    """QUEUES is by autoscaler (as the owner), `index` of its trigger or metric, `broker` and `fact`: the `backlog`, the
    part of it that is `waiting`, its sample's `age`, `arrivals` per second over the step before or else messages `sent`
    in a period of CloudWatch, `partitions`, and the target's `ready` pods with their sample's `ready_age`.
    `backlog_sum` and `waiting_sum` are CloudWatch's statistic Sum. A `queue_causes.Sign` says why series lack."""
    HPA_SETTINGS = auto()
    """This is by namespace, horizontalpodautoscaler, and `bound` (min, max) or metric_name and metric_target_type."""
    REQUESTS = auto()
    """REQUESTS is the largest request of any one pod over time, by owner, container and resource."""
    REVISIONS = auto()
    """REVISIONS exists for one rate window after a pod template changed, by namespace and statefulset or daemonset."""
    ONE_OFF_PODS = auto()
    """ONE_OFF_PODS describes each pod of a Job, of an unmodelled controller or of none, by owner, pod and `fact`."""
    ONE_OFF_MEMORY = auto()
    """ONE_OFF_MEMORY is the peak working set of such a pod since the previous sample, by namespace and pod."""
    EVICTIONS = auto()
    """EVICTIONS is 1 for each pod that its kubelet evicted, by owner and pod."""
    NODE_TAINTS = auto()
    """NODE_TAINTS is 1 while a node is being drained or reclaimed, or is unreachable, by node and key."""
    NODE_TRAITS = auto()
    """NODE_TRAITS is by node and `fact`: its `pool` (nodepool, capacity_type, zone), the key of each `taint`, and the
    capacity_type that its labels say it was `bought` as."""
    NODE_LAST_SEEN = auto()
    """This is the Unix time of the last sample of a node (`fact` is node) or its non-DaemonSet pods (pods), by node."""
    NODE_LAST_NEEDED = auto()
    """This is the last Unix time at which a removed node was, by node and `fact`: `busy` (half of it was requested),
    `used` (by a pod of no DaemonSet), and `unmarked` (the Cluster Autoscaler had not tainted it as unneeded)."""
    SPOT_INTERRUPTIONS = auto()
    """SPOT_INTERRUPTIONS is Karpenter's counter of interruption notices, by nodepool and instance."""
    NODE_OLDEST_POD = auto()
    """NODE_OLDEST_POD is the Unix time at which the oldest pod on a node was created, by node."""
    NODE_FIRST_PODS = auto()
    """This is the Unix time at which each pod of a node's first 20 minutes was created, by node, pod and uid."""
    ONE_OFF_REQUESTS = auto()
    """This totals the requests of running one-off pods, by namespace and resource. The resource `pods` counts them."""
    FULL_NODES = auto()
    """FULL_NODES is the cores that all pods used since the previous sample, by node, but only while that was full."""
    ABOVE_REQUESTS = auto()
    """This is the cores that long-running pods used above their requests, by owner and node, on full nodes."""
    HELD = auto()
    """HELD sums the larger of each container's request and use, by owner, node and resource, for long-running pods.
    The resource `pods` counts them. A value is the mean since the previous time at which any of the series has one."""
    POD_LABELS = auto()
    """POD_LABELS counts the samples of pods, by owner and by each `label_*`. One-off pods are also by pod and uid.
    A series with neither an owner nor a pod is about its namespace."""
    RESERVED = auto()
    """This is a long-running pod's largest `init` container and its `overhead`, by owner, `fact` and resource."""
    ONE_OFF_SIZES = auto()
    """This has the requests of the one-off pods that were resized in place, by namespace, pod, uid and resource."""
    ONE_OFF_CPU = auto()
    """This is the cores used by those, and by one-off pods whose name was reused, by namespace and pod."""

    # The remaining signals are not read from Prometheus. Some stored recordings describe their Jobs with them.
    JOB_CREATED = auto()
    JOB_STARTED = auto()
    JOB_PARALLELISM = auto()
    JOB_COMPLETIONS = auto()
    """These four are by namespace and job_name."""
    JOB_CPU = auto()
    JOB_MEMORY = auto()
    """These two are the core-seconds and the peak working set of one pod of a Job, by owner."""
    MOST_REQUESTED = auto()
    """MOST_REQUESTED is the largest request, by owner, container and resource."""


class Series(NamedTuple):
    """A series has values at ascending Unix times. It includes only finite values of zero or more."""

    labels: Mapping[str, str]
    times: Floats
    values: Floats

    def label(self, name: str) -> str:
        """Return the value of a label, or an empty string if it is absent."""
        return self.labels.get(name, "")


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """A History holds the signals of one window. Times are Unix seconds.

    CPU, replicas, nodes and metrics have a value at every multiple of `step`; memory, pods and throttling at every
    multiple of `coarse_step`. A CPU value is the mean over the `rate_window` before its time.
    """

    start: int
    end: int
    step: int
    coarse_step: int
    rate_window: int
    signals: Mapping[Signal, Sequence[Series]] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()
    scrape_interval: int = 30
    gaps: tuple[Gap, ...] = ()
    """What the history may lack. `warnings` has their texts too."""
    namespaces: tuple[str, ...] = ()
    """If set, only the workloads of these namespaces are fitted. Others may lack the signals about single pods."""

    def covers(self, namespace: str) -> bool:
        """Return whether the workloads of a namespace can be fitted."""
        return not self.namespaces or namespace in self.namespaces

    def of(self, signal: Signal) -> Sequence[Series]:
        """Return all series of a signal, or none if it was not recorded."""
        return self.signals.get(signal, ())

    @property
    def times(self) -> Floats:
        """Return the multiples of `step` in the window."""
        return multiples(self.step, self.start, self.end)

    @property
    def coarse_times(self) -> Floats:
        """Return the multiples of `coarse_step` in the window."""
        return multiples(self.coarse_step, self.start, self.end)

    @property
    def run_times(self) -> Floats:
        """Return the times of the rows in the written files: every step from the start, and the end."""
        return np.append(np.arange(self.start, self.end, self.step), self.end).astype(np.float64)


def multiples(step: int, start: int, end: int) -> Floats:
    """Return the multiples of a step from start to end, inclusive."""
    return np.arange(-(-start // step) * step, end + 1, step).astype(np.float64)


def on_grid(found: Sequence[Series], times: Floats, combine: np.ufunc = np.add) -> Floats:
    """Combine several series into one at these times, with NaN where none has a value."""
    result = np.full(len(times), np.nan)
    for series in found if len(times) else ():
        at = np.minimum(np.searchsorted(times, series.times), len(times) - 1)
        there = times[at] == series.times
        at, values = at[there], series.values[there]
        result[at] = np.where(np.isnan(result[at]), values, combine(result[at], values))
    return result


def bridged(values: Floats, times: Floats, at: Floats) -> Floats:
    """Interpolate linearly at the times `at`. The nearest value holds beyond the ends, and no data gives 0."""
    known = ~np.isnan(values)
    return np.interp(at, times[known], values[known]) if known.any() else np.zeros(len(at))


def held(values: Floats, times: Floats, at: Floats) -> Floats:
    """Return the last known value at each of the times `at`. This is `bridged` for counts."""
    known = ~np.isnan(values)
    if not known.any():
        return np.zeros(len(at))
    result: Floats = values[known][np.maximum(np.searchsorted(times[known], at, side="right") - 1, 0)]
    return result


def mean_while(series: Series, other: Series) -> float:
    """Return the mean of a series at the times of another."""
    return float(np.interp(other.times, series.times, series.values).mean())


def largest(found: Sequence[Series], *labels: str) -> dict[tuple[str, ...], float]:
    """Return the largest recorded value for each combination of these labels."""
    result: dict[tuple[str, ...], float] = {}
    for series in found:
        key = tuple(series.label(name) for name in labels)
        result[key] = max(result.get(key, 0.0), float(series.values.max()))
    return result
