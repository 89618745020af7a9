"""What a finished run is compared by: numbers and curves from its report and its tables, kept beside them.

Measuring is part of a run and happens where it ran, so that a comparison need not read its tables.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.cosim.loading.queries.placeholders import gone_with_their_nodes, placeholders_of
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.node_map import MapNode
from stowplan_autoscaling.cosim.results.records import MEASURES_FILE, TABLES, PodRecord
from stowplan_autoscaling.cosim.results.report import Finding, Misplacement, ReportPart, RunReport, report_bytes
from stowplan_autoscaling.cosim.results.transition import Transition
from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.inputs.keys import REPLICATED, Key

from .measures.elasticity import elasticity_of_run, node_flapping, node_lives, replica_flapping
from .measures.footprints import Footprint, footprints
from .measures.job_metrics import gpu_metrics, job_metrics
from .measures.pending import Wait, wait_quantile
from .measures.pods import PARTS, Pods, read_pods
from .measures.pool_use import PoolUse, pool_uses
from .measures.run_maps import namespace_costs, nodes_of_run
from .measures.run_tables import Held, number, read_rows
from .measures.scale_ups import ScaleUps, read_scale_ups
from .measures.service_trends import lagging_workers, usual_latencies
from .measures.shortfalls import Grid, read_shortages
from .measures.workload_metrics import never_created, workload_metrics
from .monthly.transition import transition_of
from .monthly.unused_commitments import unused_commitment

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

SCHEMA: Final = "stowplan.io/measures/v6"

MOST_DEMANDS: Final = 8
"""So many entries of spec.demand get a curve: those with the most load."""

_POOLS: Final = "series/pools.csv"
_CLUSTER: Final = "series/cluster.csv"
_HOUR: Final = 3600.0
_MONTH: Final = 730 * _HOUR
_QUANTILES: Final = {"p50": 0.5, "p95": 0.95, "p99": 0.99}


class RunCurve(ReportPart, frozen=True, kw_only=True):
    """A number over the run: the means of equal parts of it."""

    name: str
    title: str
    unit: str
    values: tuple[float, ...]


class Measures(ReportPart, frozen=True, kw_only=True):
    """A run in numbers. `values`: by the names of measures (spec/measures.py); what it has no number for is left
    out.
    """

    schema: str
    version: str
    kubernetes: str
    digest: str
    seed: int
    currency: str
    values: dict[str, float]
    curves: tuple[RunCurve, ...]
    findings: tuple[str, ...]
    finding_details: tuple[Finding, ...] = ()
    warnings: tuple[str, ...]
    lacked_room: bool = True
    """See `SchedulingReport`."""
    is_estimate: bool = False
    """Whether the cost rests on an estimated price."""
    cost_by_instance_type: dict[str, float] = {}
    footprints: dict[str, Footprint] = {}
    transition: Transition | None = None
    pools: tuple[PoolUse, ...] | None = None
    """None if the figures are recorded ones, and no run has measured the pools."""
    explanations: tuple[Finding, ...] = ()
    nodes: tuple[MapNode, ...] = ()
    namespace_costs: dict[str, tuple[float, ...]] = {}
    """The monthly rates of each namespace and of the unallocated room, in equal parts of the run."""
    usual_latencies: dict[str, float] = {}
    """The median over time of the latency of each web demand."""
    lagging_workers: tuple[str, ...] = ()
    """The workers whose messages wait ever longer."""
    unused_commitment: float = 0.0
    """The monthly price of the committed machines that do not run, after any transition."""
    most_nodes: dict[str, float] = {}
    """The highest number of ready nodes, by pool."""
    misplacements: tuple[Misplacement, ...] = ()
    scale_ups: dict[str, ScaleUps] = {}
    """Every autoscaled workload has an entry, apart from placeholders."""
    autoscaler_targets: dict[str, str] = {}
    """The workload of each autoscaler. `demand_targets` has that of each demand."""
    demand_targets: dict[str, str] = {}


def measure(
    folder: str,
    report: RunReport,
    loaded: LoadedSimulation,
    stop: Callable[[], bool] | None = None,
    *,
    prices_transition: bool = True,
) -> Measures:
    """Measure a complete run in a folder. Raises CutShortError if the pricing of its transition is stopped."""
    gone = gone_with_their_nodes(loaded, _staying_nodes(folder, loaded))
    targets, placeholders = scaled_by(loaded), placeholders_of(loaded) | gone
    pods = read_pods(Path(folder), placeholders)
    shortages = read_shortages(folder, targets, Grid(report.reached))
    unborn = never_created(each for name, own in shortages.items() if name not in placeholders for each in own)
    found = (
        *_values(folder, report, targets),
        *job_metrics(report, loaded),
        *gpu_metrics(report),
        *_waiting(pods, report, unborn, placeholders),
        *workload_metrics(Path(folder), report, loaded, shortages, placeholders).items(),
    )
    values = {name: rounded(value) for name, value in found if value is not None}
    prices_transition = prices_transition and loaded.prices_transition
    transition = transition_of(folder, report, loaded, stop or (lambda: False)) if prices_transition else None
    if transition is not None:
        values["costPerMonth"] = rounded(transition.hourly_after * _MONTH / _HOUR)
    by_workload = footprints(folder, report, loaded, set(targets.values()))
    nodes = nodes_of_run(folder, loaded)
    served = {hpa: workload for hpa, workload in targets.items() if workload not in placeholders}
    return Measures(
        schema=SCHEMA,
        version=report.inputs.version,
        kubernetes=report.inputs.kubernetes,
        digest=report.inputs.digest,
        seed=report.inputs.seed,
        currency="" if report.cost is None else report.cost.currency,
        values=values,
        curves=(*_demands(folder, report, loaded), *_curves(folder, report, targets, pods)),
        findings=report.findings,
        finding_details=tuple(found for found in report.finding_details if not _is_only_about(found, gone)),
        warnings=report.warnings,
        lacked_room=report.scheduling.lacked_room,
        is_estimate=report.cost is not None and report.cost.estimated,
        cost_by_instance_type={} if report.cost is None else report.cost.by_instance_type,
        footprints=by_workload,
        transition=transition,
        pools=pool_uses(folder, report, loaded, by_workload),
        explanations=report.explanations,
        nodes=nodes,
        misplacements=report.misplacements,
        namespace_costs=namespace_costs(folder, report, nodes),
        usual_latencies=usual_latencies(folder, loaded, report.duration),
        most_nodes={pool.pool: pool.nodes.maximum for pool in report.pools},
        scale_ups=read_scale_ups(folder, served, _scaled_from_zero(loaded), report.reached),
        autoscaler_targets=targets,
        demand_targets={entry.name: str(entry.target) for entry in loaded.spec.demand if entry.target is not None},
        lagging_workers=lagging_workers(folder, loaded, report.duration),
        unused_commitment=unused_commitment(folder, loaded, transition.seconds if transition else 0.0, report.reached),
    )


def write_measures(folder: str, measures: Measures) -> None:
    """Beside the results of the run, in one step, the same bytes each time."""
    write_result(Path(folder, MEASURES_FILE), report_bytes(measures))


def read_measures(folder: str) -> Measures | None:
    """Those of a folder; None if there are none, or if they are of another kind."""
    try:
        found = msgspec.json.decode(Path(folder, MEASURES_FILE).read_bytes(), type=Measures)
    except (OSError, msgspec.DecodeError):
        return None
    return found if found.schema == SCHEMA else None


def scaled_by(loaded: LoadedSimulation) -> dict[str, str]:
    """The workload that each autoscaler scales, "Deployment shop/web" by "shop/web-hpa", as the tables name them."""
    found: dict[str, str] = {}
    for manifest in loaded.of("HorizontalPodAutoscaler"):
        hpa = autoscaler_of(manifest).spec.scale_target_ref
        found[manifest.key] = f"{hpa.kind} {manifest.namespace}/{hpa.name}"
    for manifest in loaded.of("ScaledObject"):
        scaled = scaled_object_of(manifest)
        target = scaled.spec.scale_target_ref
        found[f"{manifest.namespace}/{scaled.hpa_name}"] = f"{target.kind} {manifest.namespace}/{target.name}"
    return found


def _scaled_from_zero(loaded: LoadedSimulation) -> set[str]:
    """Return the HPAs of the ScaledObjects that keep no replica while they are idle."""
    return {
        f"{scaled.metadata.namespace}/{scaled.hpa_name}"
        for scaled in map(scaled_object_of, loaded.of("ScaledObject"))
        if 0 in {scaled.min_replicas, scaled.spec.idle_replica_count}
    }


# ---- numbers ---------------------------------------------------------------------------------------------------------


def _staying_nodes(folder: str, loaded: LoadedSimulation) -> set[str]:
    """Return the nodes that run pods at the end, and were neither drained nor lost. Only per-node workloads ask."""
    if not any(need.is_per_node for need in loaded.needs.values()):
        return set()
    ends = list(read_rows(folder, TABLES[PodRecord], "node", "end"))
    left = {node for node, end in ends if end in {"Evicted", "NodeLost"}}
    return {node for node, end in ends if end == "Running"} - left


def _is_only_about(finding: Finding, workloads: set[str]) -> bool:
    return bool(finding.objects) and workloads.issuperset(finding.objects) and not finding.cost.monthly


def _values(folder: str, report: RunReport, targets: Mapping[str, str]) -> Iterator[tuple[str, float | None]]:
    """(name, number) of the measures of the whole cluster, but for waiting."""
    yield from _costs(report)
    yield from _nodes(report)
    if report.pools:
        yield from stranded(folder, report.reached)
    yield from _service(report)
    contention = report.contention
    yield "evictions", contention.evictions
    yield "preempted", contention.preempted
    yield "oomKills", contention.oom_kills
    yield "throttled", contention.throttled_core_seconds
    yield "jobsFailed", contention.jobs_failed
    yield "jobsCompleted", contention.jobs_completed
    yield "nodesLost", contention.nodes_lost
    if report.pools:
        yield "interrupted", sum(pool.interrupted for pool in report.pools)
        yield "nodesStarted", sum(pool.started for pool in report.pools)
        yield "nodesEnded", sum(pool.ended for pool in report.pools)
        yield "nodesFailed", sum(pool.failed for pool in report.pools)
        yield "flapping.nodes", node_flapping(node_lives(folder))
    yield "flapping.replicas", replica_flapping(folder, report.reached)
    found = elasticity_of_run(folder, targets, report.reached)
    if found is not None:
        yield "underProvisioned", found.under
        yield "overProvisioned", found.over
        yield "underProvisionedTime", found.under_time
        yield "overProvisionedTime", found.over_time
        yield "instability", found.instability
    yield from _scheduling(report)


def _costs(report: RunReport) -> Iterator[tuple[str, float | None]]:
    if report.cost is None:
        return
    yield "cost", report.cost.total
    yield "costPerMonth", report.cost.total * _MONTH / report.reached if report.reached else None
    if report.cost.total:
        yield "spotShare", report.cost.by_capacity_type.get("spot", 0.0) / report.cost.total
    for service in report.services:
        if service.served:
            yield f"costPerThousand.{service.demand}", 1000 * report.cost.total / service.served


def _nodes(report: RunReport) -> Iterator[tuple[str, float | None]]:
    cluster = report.cluster
    yield "nodeHours", sum(pool.node_hours for pool in report.pools)
    for pool in report.pools:
        if pool.pool:
            yield f"nodeHours.{pool.pool}", pool.node_hours
    yield "nodes.mean", cluster.nodes.mean
    yield "nodes.peak", cluster.nodes.maximum
    yield "requested.cpu", cluster.cpu_requested.mean
    yield "requested.memory", cluster.memory_requested.mean
    yield "used.cpu", cluster.cpu_used.mean
    yield "used.memory", cluster.memory_used.mean


def stranded(folder: str, end: float) -> Iterator[tuple[str, float | None]]:
    """stranded.*: of all pools together, as a share of what they had over the run; nothing without nodes."""
    resources = ("cpu", "memory")
    columns = [f"{resource}_{what}" for resource in resources for what in ("stranded", "allocatable")]
    rows = [[number(cell) for cell in row] for row in read_rows(folder, _POOLS, "seconds", *columns)]
    for position, resource in enumerate(resources):
        lost = _sums((row[0], row[2 * position + 1]) for row in rows).mean(0.0, end)
        whole = _sums((row[0], row[2 * position + 2]) for row in rows).mean(0.0, end)
        if whole:
            yield f"stranded.{resource}", lost / whole


def _waiting(
    pods: Pods, report: RunReport, unborn: list[Wait], placeholders: Collection[str]
) -> Iterator[tuple[str, float | None]]:
    """`unborn`: pods that autoscalers held back. Where no pod was needed, nobody has waited."""
    until_ready = pods.until_ready(report.reached).each()
    for name, share in _QUANTILES.items():
        yield f"waiting.{name}", wait_quantile(until_ready + unborn, share) or 0.0
    means, ready = pods.split()
    if ready:
        yield from zip((f"waiting.{part}" for part in PARTS), means.tolist(), strict=True)
    until_placed = pods.until_placed(report.reached).each()
    for name, share in _QUANTILES.items():
        yield f"pending.{name}", wait_quantile(until_placed, share) or 0.0
    workloads = [each for each in report.workloads if each.workload not in placeholders]
    yield "neverScheduled", sum(not wait.is_over for wait in until_placed)
    yield "stuck", pods.stuck(report.reached) + sum(each.never_made for each in workloads)
    yield "unavailable", sum(each.unavailable_seconds for each in workloads) / _HOUR
    yield "neverReady", len(until_ready) - ready


def _service(report: RunReport) -> Iterator[tuple[str, float | None]]:
    if report.objectives:
        yield "sloMisses", sum(not objective.met for objective in report.objectives)
        yield "sloMissedTime", sum(objective.missed_seconds for objective in report.objectives)
    for objective in report.objectives:
        yield f"slo.{objective.name}", objective.share
    unserved = {each.demand: max(0.0, 1 - each.served / each.offered) for each in report.services if each.offered}
    yield "unserved", max(unserved.values(), default=None)
    for service in report.services:
        yield f"unserved.{service.demand}", unserved.get(service.demand)
        yield f"latency.{service.demand}", service.latency


def _scheduling(report: RunReport) -> Iterator[tuple[str, float | None]]:
    scheduling = report.scheduling
    yield "attempts", scheduling.attempts
    yield "unschedulable", scheduling.unschedulable
    yield "preemptions", scheduling.preemptions
    yield "evaluated.mean", scheduling.evaluated.mean
    yield "evaluated.total", scheduling.evaluated.total
    yield "scored.mean", scheduling.feasible.mean
    yield "scored.total", scheduling.feasible.total


# ---- curves ----------------------------------------------------------------------------------------------------------


def _curves(folder: str, report: RunReport, targets: Mapping[str, str], pods: Pods) -> Iterator[RunCurve]:
    yield from _replicas(folder, report, targets)
    yield _curve("pending", "pods without a node", "pods", pods.without_node(report.reached), report.duration)
    yield from _cluster(folder, report)
    if report.cost is not None:
        rate = Held.of((float(at), number(cost)) for at, cost in read_rows(folder, _CLUSTER, "seconds", "cost"))
        yield _curve("cost", "cost per hour", f"{report.cost.currency}/h", rate, report.duration)


def _curve(name: str, title: str, unit: str, held: Held, duration: float) -> RunCurve:
    return RunCurve(name=name, title=title, unit=unit, values=held.curve(duration))


def _sums(points: Iterator[tuple[float, float]]) -> Held:
    """The sum of the values of each moment."""
    sums: dict[float, float] = {}
    for moment, value in points:
        sums[moment] = sums.get(moment, 0.0) + value
    return Held.of(sums.items())


def _demands(folder: str, report: RunReport, loaded: LoadedSimulation) -> Iterator[RunCurve]:
    largest = sorted(report.services, key=lambda service: -service.offered)[:MOST_DEMANDS]
    shown = [service.demand for service in report.services if service in largest]
    in_cores = {entry.name for entry in loaded.spec.demand if entry.usage is not None}
    points: dict[str, list[tuple[float, float, float]]] = {name: [] for name in shown}
    rows = read_rows(folder, "series/services.csv", "seconds", "demand", "offered", "served")
    for seconds, demand, offered, served in rows:
        if demand in points:
            points[demand].append((float(seconds), number(offered), number(served)))
    for name in shown:
        asked = Held.since_before((at, value) for at, value, _ in points[name])
        given = Held.since_before((at, value) for at, _, value in points[name])
        unit = "cores" if name in in_cores else "/s"
        yield _curve(f"demand.{name}", f"{name} offered", unit, asked, report.duration)
        yield _curve(f"served.{name}", f"{name} served", unit, given, report.duration)


def _replicas(folder: str, report: RunReport, targets: Mapping[str, str]) -> Iterator[RunCurve]:
    """Yield the sums over all workloads that have replicas, or that an autoscaler scales."""
    scaled = set(targets.values())

    def counts(workload: str) -> bool:
        return workload in scaled or Key.parse(workload).kind in REPLICATED

    last: dict[str, tuple[float, float]] = {}
    wanted: dict[float, float] = {}
    ready: dict[float, float] = {}
    all_wanted = all_ready = 0.0
    rows = read_rows(folder, "series/workloads.csv", "seconds", "workload", "replicas", "ready")
    for seconds, workload, replicas, is_ready in rows:
        if counts(workload):
            # A workload keeps its counts until its next row.
            before, now = last.get(workload, (0.0, 0.0)), (number(replicas), number(is_ready))
            last[workload] = now
            all_wanted = wanted[float(seconds)] = all_wanted + now[0] - before[0]
            all_ready = ready[float(seconds)] = all_ready + now[1] - before[1]
    yield _curve("replicas", "replicas wanted", "pods", Held.of(wanted.items()), report.duration)
    yield _curve("ready", "replicas ready", "pods", Held.of(ready.items()), report.duration)


def _cluster(folder: str, report: RunReport) -> Iterator[RunCurve]:
    columns = ("seconds", "nodes", "cpu_requested", "cpu_used", "cpu_allocatable")
    rows = [[number(cell) for cell in row] for row in read_rows(folder, _CLUSTER, *columns)]
    yield _curve("nodes", "nodes", "nodes", Held.of((row[0], row[1]) for row in rows), report.duration)
    for name, title, index in (("cpuRequested", "CPU requested", 2), ("cpuUsed", "CPU used", 3)):
        share = Held.of((row[0], row[index] / row[4] if row[4] else 0.0) for row in rows)
        yield _curve(name, title, "share", share, report.duration)
