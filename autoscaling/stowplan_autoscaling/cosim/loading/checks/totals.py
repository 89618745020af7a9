"""Limits on the sums of counts. Each count is limited by itself too, but a thousand large ones would never finish."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.demand.loads import Clock, Load, load_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import pod_spec_in
from stowplan_autoscaling.demand.load.series import Piecewise, Repeated, Series, Total
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.timeline import Change, Scale

MAX_NODES: Final = 100_000
MAX_PODS: Final = 300_000
"""Twice what Kubernetes supports in one cluster."""
MAX_ROWS: Final = 500_000_000
MAX_POINTS: Final = 50_000_000
"""Points of series and single arrivals: about 1.6 GB."""


def check_nodes(spec: SimulationSpec) -> None:
    """Before any node is made. Raises FieldError."""
    if (count := _nodes(spec)) > MAX_NODES:
        field = "spec.cluster.nodeGroups" if spec.cluster.node_groups else "spec.nodePools"
        raise FieldError(field, f"node groups and pools start with {count:,} nodes in total: at most {MAX_NODES:,}")


def check_workloads(spec: SimulationSpec, objects: Sequence[Manifest], changes: Iterable[Change]) -> None:
    """The pods that the workloads ask for, and the rows that the run writes. Raises FieldError."""
    nodes = sum(each.kind == "Node" for each in objects) + sum(pool.first_count for pool in spec.node_pools)
    counts: dict[tuple[str, str], int] = {}
    for each in objects:
        given = each.value.get("spec") or {}
        if each.kind in {"ReplicaSet", "Job"} and each.value["metadata"].get("ownerReferences"):
            continue
        if each.kind in REPLICATED:
            name, count = each.name, _number(given.get("replicas"))
        elif each.kind == "Job":
            name, count = each.name, _job_pods(given)
        elif each.kind == "CronJob":
            job = (given.get("jobTemplate") or {}).get("spec") or {}
            name, count = each.name, 0 if given.get("suspend") else _job_pods(job)
        elif each.kind == "ScaledJob":
            jobs = max(_number(given.get("minReplicaCount")), 1)
            name, count = each.name, jobs * _job_pods(given.get("jobTargetRef") or {})
        elif each.kind == "DaemonSet":
            # One with a selector may run on few of the nodes.
            pod = pod_spec_in(each.value)
            name, count = each.name, 0 if pod.get("nodeSelector") or pod.get("affinity") else nodes
        elif each.kind in {"HorizontalPodAutoscaler", "ScaledObject"}:
            name = str((given.get("scaleTargetRef") or {}).get("name"))
            count = _number(given.get("minReplicas", given.get("minReplicaCount")))
        else:
            continue
        counts[each.namespace, name] = max(count, counts.get((each.namespace, name), 0))
    for change in changes:
        if isinstance(change, Scale):
            _, namespace, name = Key.parse(change.workload)
            counts[namespace, name] = max(change.replicas, counts.get((namespace, name), 0))
    pods = sum(counts.values())
    pods += sum(_job_pods(entry.jobs.template.get("spec") or {}) for entry in spec.demand if entry.jobs is not None)
    # A lower bound is for stopping a run early, with its results so far.
    most = max(spec.bounds.pods, MAX_PODS) if "pods" in spec.bounds.model_fields_set else MAX_PODS
    if pods > most:
        raise FieldError("spec.workloads", f"{pods:,} pods in total: at most {most:,}; spec.bounds.pods changes that")
    if (rows := spec.duration // spec.sampling.period * len(counts)) > MAX_ROWS:
        message = f"{rows:,} rows for {len(counts):,} workloads: at most {MAX_ROWS:,}; choose a longer period"
        raise FieldError("spec.sampling.period", message)


def loads_of(spec: SimulationSpec, clock: Clock) -> dict[str, Load]:
    """The load of each entry of spec.demand, by name. Raises FieldError as soon as they are too large together."""
    loads: dict[str, Load] = {}
    points = 0
    for index, entry in enumerate(spec.demand):
        load = loads[entry.name] = load_of(entry, clock, f"spec.demand[{index}]")
        points += _points(() if load.curve is None else [load.curve])
        points += 0 if load.arrivals is None else len(load.arrivals.times)
        if points > MAX_POINTS:
            message = f"with this entry the demand has {points:,} points and arrivals: at most {MAX_POINTS:,} in total"
            raise FieldError(f"spec.demand[{index}]", message)
    return loads


def _nodes(spec: SimulationSpec) -> int:
    return sum(group.count for group in spec.cluster.node_groups) + sum(pool.first_count for pool in spec.node_pools)


def _job_pods(job: Mapping[str, Any]) -> int:
    if job.get("suspend"):
        return 0
    return min(_number(job.get("parallelism")), _number(job.get("completions"), 2**31))


def _number(value: Any, absent: int = 1) -> int:
    return value if isinstance(value, int) else absent


def _points(curves: Iterable[Series]) -> int:
    count = 0
    for curve in curves:
        if isinstance(curve, Total):
            count += _points(curve.parts)
        elif isinstance(base := curve.base if isinstance(curve, Repeated) else curve, Piecewise):
            count += len(base.times)
    return count
