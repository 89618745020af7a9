"""This module names the series that a history lacks, and the effects. Managed monitoring drops some by default."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.dumps.stand_ins import is_stand_in
from stowplan_autoscaling.inputs.keys import CONVERTED, LONG_RUNNING
from stowplan_autoscaling.inputs.spec.recording import SERIES_MISSING
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.queues.series import RecordedQueues
from stowplan_autoscaling.questions.fitting.snapshot import Object, containers_of, controller_key, dig


class Need(NamedTuple):
    """A Need names a series, the signal that shows it, the cluster trait that needs it, and the cost of its absence."""

    series: str
    signal: Signal
    trait: str
    cost: str


_STARTS: Final = "pods start in the default time, and start-up CPU is replayed as load"
_THROTTLING: Final = "CPU throttling is not reported"
_KILLS: Final = "only the last OOM kill of each present container is reported"
_REPLICAS: Final = "replicas are not backtested, and start as in the snapshot"
_OUTAGES: Final = "outages that have ended were not checked"
_HPA: Final = "kube_horizontalpodautoscaler"

NEEDS: Final = (
    Need("container_memory_working_set_bytes", Signal.MEMORY, "Node", "OOM kills and evictions cannot be predicted"),
    Need(f"{_HPA}_status_target_metric", Signal.HPA_METRICS, "custom metric", "HPAs on custom metrics are frozen"),
    Need("keda_scaler_metrics_value", Signal.KEDA_METRICS, "ScaledObject", "KEDA cannot scale up from zero"),
    Need("kube_deployment_spec_replicas", Signal.DEPLOYMENT_REPLICAS, "Deployment", _REPLICAS),
    Need("kube_statefulset_replicas", Signal.STATEFULSET_REPLICAS, "StatefulSet", _REPLICAS),
    Need("kube_replicaset_owner", Signal.REPLICASET_OWNERS, "Deployment", "usage of deleted ReplicaSets is lost"),
    Need("kube_node_info", Signal.NODES, "Node", "node-hours and cost are not backtested"),
    Need("kube_pod_status_scheduled_time", Signal.POD_SCHEDULED, "Node", _STARTS),
    Need("kube_pod_status_ready_time", Signal.POD_READY, "Node", _STARTS),
    Need("kube_pod_container_resource_requests", Signal.REQUESTS, "request", "edits of requests go unnoticed"),
    Need(f"{_HPA}_spec_target_metric", Signal.HPA_SETTINGS, "HorizontalPodAutoscaler", "edits of HPAs go unnoticed"),
    Need("container_cpu_cfs_periods_total", Signal.PRESENT, "cpu limit", _THROTTLING),
    Need("container_cpu_cfs_throttled_periods_total", Signal.PRESENT, "cpu limit", _THROTTLING),
    Need("kube_pod_container_status_restarts_total", Signal.PRESENT, "memory limit", _KILLS),
    Need("kube_pod_container_status_last_terminated_reason", Signal.PRESENT, "restart", _KILLS),
    Need("kube_pod_init_container_status_restarts_total", Signal.PRESENT, "sidecar memory limit", _KILLS),
    Need("kube_pod_init_container_status_last_terminated_reason", Signal.PRESENT, "sidecar restart", _KILLS),
    Need("kube_deployment_status_replicas_ready", Signal.PRESENT, "Deployment", _OUTAGES),
    Need("kube_statefulset_status_replicas_ready", Signal.PRESENT, "StatefulSet", _OUTAGES),
    *(Need("kube_replicaset_status_ready_replicas", Signal.PRESENT, kind, _OUTAGES) for kind in CONVERTED),
)
"""The series whose absence costs most come first."""
_SHOWN_BY_BACKTEST: Final = frozenset({Signal.REQUESTS, Signal.HPA_SETTINGS})
"""An unnoticed edit spoils its workload's backtest, which is already a gap, so these signals alone cause no warning."""


def check_series(objects: Sequence[Object], history: History, out: Output) -> None:
    """Add one warning for all series that the history lacks and that this cluster needs."""
    queues = RecordedQueues(history)
    traits = {trait for each in objects if not queues.has_all_of(each) for trait in _traits(each)}
    present = {each.label("series") for each in history.of(Signal.PRESENT)}
    costs: dict[str, list[str]] = {}
    is_costly = False
    for need in (each for each in NEEDS if each.trait in traits):
        found = history.of(need.signal)
        if need.signal is Signal.HPA_SETTINGS:
            found = [each for each in found if each.label("metric_name")]
        if need.series in present if need.signal is Signal.PRESENT else found:
            continue
        if need.cost == _OUTAGES:
            # No verdict rests on these series, so only --details names them.
            out.assume(f"{need.cost}, because the history lacks {{}}", need.series)
        else:
            costs.setdefault(need.cost, []).append(need.series)
            out.missing_series.append(need.series)
            is_costly |= need.signal not in _SHOWN_BY_BACKTEST
    if is_costly:
        listed = "; ".join(f"{' and '.join(names)} ({cost})" for cost, names in costs.items())
        out.warn(f"{SERIES_MISSING}, so scrape them or add them to the allow-list: {listed}")


def _traits(value: Object) -> Iterator[str]:
    if is_stand_in(value):
        return
    kind = value["kind"]
    yield kind
    if kind == "Pod" and any(
        dig(each, "lastState", "terminated") for each in dig(value, "status", "containerStatuses") or ()
    ):
        yield "restart"
    for status in dig(value, "status", "initContainerStatuses") or ():
        if dig(status, "state", "running") and dig(status, "lastState", "terminated"):
            yield "sidecar restart"
    for container in containers_of(value) if kind in LONG_RUNNING else ():
        yield from (f"{resource} limit" for resource in dig(container, "resources", "limits") or ())
        yield from ("request" for _ in dig(container, "resources", "requests") or ())
        if container.get("restartPolicy") == "Always" and dig(container, "resources", "limits", "memory"):
            yield "sidecar memory limit"
    # KEDA's own series replace those of its HPAs.
    if kind == "HorizontalPodAutoscaler" and getattr(controller_key(value), "kind", "") != "ScaledObject":
        metrics = dig(value, "spec", "metrics") or ()
        yield from ("custom metric" for each in metrics if dig(each, "type") in {"Pods", "Object", "External"})
