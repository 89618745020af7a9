"""What one field of a simulation says about another: names that must be there, times that must lie within the run.

Each finding is a FieldError with the path in the YAML, or an InputError about the manifest that is wrong.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.base.kernel import MILLISECOND, SECOND
from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.known import Known, at_least, unique, within
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.queue_workers import check_waits
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import (
    check_autoscaler,
    check_scaled_job,
    check_scaled_object_of,
    namesakes,
    rivals,
    uncapped,
)
from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import outdated_triggers
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.keys import BATCH, LONG_RUNNING
from stowplan_autoscaling.inputs.spec.demand import Demand, RunTime
from stowplan_autoscaling.inputs.spec.errors import near, some_of
from stowplan_autoscaling.inputs.spec.metrics import MetricsSpec
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_scheduler.timestamps import format_time, parse_time

from .applications import check_applications
from .faults import check_faults
from .run_times import check_run_times, without_run_time
from .supply import check_supply

_LATEST: Final = parse_time("2261-01-01T00:00:00Z")
"""The end of a run: more than a year before the last moment that 64 bits hold, since controllers look ahead."""
_MOST_OFTEN: Final = 10_000_000


def check(spec: SimulationSpec, objects: Sequence[Manifest]) -> Iterator[str]:
    """Yields warnings. Raises FieldError or InputError."""
    known = Known(spec, objects)
    if not known.nodes and not spec.node_pools:
        message = "has no nodes: give nodeGroups, or Nodes as objects, files or snapshot; or spec.nodePools"
        raise FieldError("spec.cluster", message)
    _check_clock(spec)
    _check_demand(spec, known)
    yield from _shared_downstreams(spec)
    _check_metrics(spec, known)
    yield from _short_windows(spec)
    check_faults(spec, known)
    _check_objectives(spec, known)
    unique([goal.metric for goal in spec.goals], "spec.goals", "metric")
    yield from check_supply(spec)
    for index, startup in enumerate(spec.kubelet.startups):
        known.need(startup.target, (*LONG_RUNNING, *BATCH), f"spec.kubelet.startups[{index}].target")
    yield from _check_tasks(spec, objects, known)
    if idle := [each.described for each in objects if each.kind == "ReplicationController" and not each.dumped]:
        yield f"{some_of(idle)}: a ReplicationController creates no pods in a Simulation; use a Deployment"
    if spec.kubelet.sandbox_max < spec.kubelet.sandbox_min:
        raise FieldError("spec.kubelet.sandboxMax", "must be at least sandboxMin")
    for manifest in known.scaled_objects:
        check_scaled_object_of(manifest, spec, known)
    for manifest in known.autoscalers:
        yield from check_autoscaler(manifest, spec, known)
    yield from check_applications(spec, objects)
    for manifest in (each for each in objects if each.kind == "ScaledJob"):
        check_scaled_job(manifest, spec, known)
    yield from uncapped(spec, known)
    yield from outdated_triggers(objects)
    yield from check_waits(objects)
    yield from rivals(known)
    yield from namesakes(spec, known)


def _shared_downstreams(spec: SimulationSpec) -> Iterator[str]:
    """Each consumer group has all partitions of a topic; connections and calls would have to be divided."""
    for index, downstream in enumerate(spec.downstreams):
        services = ((entry.name, entry.costs) for entry in spec.demand)
        users = [shown(name) for name, service in services if service and downstream.name in service.downstreams]
        if len(users) > 1 and downstream.partitions is None:
            yield (
                f"spec.downstreams[{index}]: {', '.join(users)} do not share {shown(downstream.name)}: each gets its "
                "full capacity; give each a downstream with its share"
            )


def _check_clock(spec: SimulationSpec) -> None:
    """Moments must be numbers of 64 bits, and what is repeated must not be repeated without end."""
    if spec.settle > spec.start >= 0:
        message = f"{shown(format_duration(spec.settle))}: the settle period would begin before 1970"
        raise FieldError("spec.settle", message)
    if not 0 <= spec.start <= _LATEST - spec.duration:
        message = f"{shown(format_time(spec.start))}: the run must lie between 1970 and {format_time(_LATEST)}"
        raise FieldError("spec.start", message)
    # Relists are computed, not played: however many a run has costs nothing, but kubelets round their period.
    if spec.kubelet.pleg_relist < MILLISECOND:
        message = f"{shown(format_duration(spec.kubelet.pleg_relist))}: must be at least 1ms"
        raise FieldError("spec.kubelet.plegRelist", message)
    _check_often(spec.sampling.period, spec, "spec.sampling.period", "rows")
    for name, shape in (
        ("spec.metrics.housekeeping.interval", spec.metrics.housekeeping.interval),
        ("spec.metrics.prometheus.scrapeInterval", spec.metrics.prometheus.scrape_interval),
        ("spec.controllers.hpa.syncPeriod", spec.controllers.hpa.sync_period),
        ("spec.controllers.nodeLifecycle.monitorPeriod", spec.controllers.node_lifecycle.monitor_period),
    ):
        _check_often(shape, spec, name, "times")


def _check_often(period: int, spec: SimulationSpec, field: str, what: str) -> None:
    length = spec.settle + spec.duration
    if length > period * _MOST_OFTEN:
        count = length // period
        raise FieldError(
            field, f"{shown(format_duration(period))}: {count:,} {what} in the run: at most {_MOST_OFTEN:,}"
        )


def _check_tasks(spec: SimulationSpec, objects: Sequence[Manifest], known: Known) -> Iterator[str]:
    for index, task in enumerate(spec.workloads.tasks):
        known.need(task.target, BATCH, f"spec.workloads.tasks[{index}].target")
        _check_run_time(task.run_time, f"spec.workloads.tasks[{index}].runTime")
    yield from check_run_times(objects)
    if unsaid := without_run_time(spec, objects):
        not_known = field_advice("spec.workloads.tasks does not say") or "no history shows"
        yield f"{some_of(unsaid)}: {not_known} how long its pods run: a minute is assumed"


def _check_run_time(run: RunTime, field: str) -> None:
    if run.maximum is not None:
        at_least(run.maximum, run.minimum, f"{field}.maximum", "minimum")


# ---- demand --------------------------------------------------------------------------------------------------------


def _check_demand(spec: SimulationSpec, known: Known) -> None:
    unique([entry.name for entry in spec.demand], "spec.demand")
    unique([entry.name for entry in spec.downstreams], "spec.downstreams")
    for index, entry in enumerate(spec.demand):
        field = f"spec.demand[{index}]"
        _check_target(entry, known, field)
        if (entry.series is None) != (entry.trace is not None):
            raise FieldError(f"{field}.series", "must not be set with trace" if entry.trace else "must be set")
        downstreams = [downstream.name for downstream in spec.downstreams]
        for service, name in ((entry.web, "web"), (entry.worker, "worker"), (entry.usage, "usage")):
            for number, wanted in enumerate(service.downstreams if service is not None else ()):
                if wanted not in downstreams:
                    path = f"{field}.{name}.downstreams[{number}]"
                    raise FieldError(path, f"no {shown(wanted)} in spec.downstreams{near(wanted, downstreams)}")
        if entry.worker is not None and not (entry.worker.cpu_per_message or entry.worker.wait_per_message):
            raise FieldError(f"{field}.worker", "a message must take some time: set cpuPerMessage or waitPerMessage")
        for service, name in ((entry.web, "web"), (entry.worker, "worker"), (entry.usage, "usage")):
            if service is not None and service.warmup.factor < 1:
                raise FieldError(f"{field}.{name}.warmup.factor", f"{service.warmup.factor:g}: must be at least 1")
        if entry.jobs is not None:
            _check_run_time(entry.jobs.run_time, f"{field}.jobs.runTime")
        for number, spike in enumerate(entry.series.spikes if entry.series else ()):
            within(spike.at, spec, f"{field}.series.spikes[{number}].at")


def _check_target(entry: Demand, known: Known, field: str) -> None:
    if entry.costs is None:
        if entry.target is not None:
            raise FieldError(f"{field}.target", "must only be set with web, worker and usage")
        return
    if entry.target is None:
        raise FieldError(f"{field}.target", "must be set")
    known.need(entry.target, (*LONG_RUNNING, *(("ScaledJob",) if entry.worker else ())), f"{field}.target")


# ---- metrics -------------------------------------------------------------------------------------------------------

_OF_WEB: Final = ("Rate", "Latency", "InFlight")
_OF_WORKER: Final = ("Rate", "QueueLength", "QueueAge")


def _short_windows(spec: SimulationSpec) -> Iterator[str]:
    """Clusters are set up so, too, and may be simulated."""
    for index, source in enumerate(spec.metrics.sources):
        window, least = spec.metrics.window_of(source), spec.metrics.shortest_window
        if window is not None and window < least:
            yield (
                f"spec.metrics.sources[{index}].window: {source.name} has no value while {format_duration(window)} "
                f"hold fewer than two scrapes; with this scrapeInterval it takes at least {format_duration(least)}"
            )


def _check_metrics(spec: SimulationSpec, known: Known) -> None:
    demands = {entry.name: entry for entry in spec.demand}
    for index, source in enumerate(spec.metrics.sources):
        field = f"spec.metrics.sources[{index}]"
        entry = demands.get(source.demand)
        if entry is None:
            raise FieldError(
                f"{field}.demand", f"no {shown(source.demand)} in spec.demand{near(source.demand, list(demands))}"
            )
        allowed = _OF_WEB if entry.web is not None else _OF_WORKER if entry.worker is not None else ()
        if source.value not in allowed:
            kind = (
                "web" if entry.web is not None else "worker" if entry.worker is not None else "neither web nor worker"
            )
            ending = f"one of {', '.join(allowed)}" if allowed else "of an entry with web or worker"
            raise FieldError(f"{field}.value", f"{shown(source.value)}: {entry.name} is {kind}: must be {ending}")
        if (source.type == "Object") != bool(source.object):
            raise FieldError(f"{field}.object", "must be set with type Object, and only then")
    _check_names(spec.metrics, demands)
    if spec.metrics.server.resolution < 10 * SECOND:
        raise FieldError("spec.metrics.server.resolution", "must be at least 10s, as metrics-server requires")
    if spec.metrics.server.request_timeout >= spec.metrics.server.resolution:
        raise FieldError("spec.metrics.server.requestTimeout", "must be less than resolution")
    adapter = spec.metrics.adapter
    if adapter.max_age is not None and adapter.max_age < adapter.relist_interval:
        raise FieldError("spec.metrics.adapter.maxAge", "must be at least relistInterval")
    for index, outage in enumerate(spec.metrics.outages):
        field = f"spec.metrics.outages[{index}]"
        within(outage.at, spec, f"{field}.at")
        if (outage.effect == "Pods") != bool(outage.pods):
            raise FieldError(f"{field}.pods", "must be set with effect Pods, and only then")


def _check_names(metrics: MetricsSpec, demands: Mapping[str, Demand]) -> None:
    """Workloads may share the name of a Pods metric, or of an External one with other labels. A name has one rule."""
    names = [
        f"{each.name} of {demands[each.demand].target}" if each.type == "Pods" else f"{each.type}/{each.name}"
        for each in metrics.sources
    ]
    for index, source in enumerate(metrics.sources):
        if source.type == "External" and source.labels:
            names[index] += f" with {', '.join(f'{key}={value}' for key, value in sorted(source.labels.items()))}"
    unique(names, "spec.metrics.sources")
    rules: dict[tuple[str, str], tuple[object, ...]] = {}
    for index, source in enumerate(metrics.sources):
        rule = source.value, metrics.window_of(source), source.when_stale, source.fresh_for
        if rules.setdefault((source.type, source.name), rule) != rule:
            message = (
                f"must have the value, window, whenStale and freshFor of the first source called {shown(source.name)}"
            )
            raise FieldError(f"spec.metrics.sources[{index}]", message)


# ---- objectives -----------------------------------------------------------------------------------------


def _check_objectives(spec: SimulationSpec, known: Known) -> None:
    unique([objective.name for objective in spec.slo], "spec.slo")
    demands = {entry.name: entry for entry in spec.demand}
    for index, objective in enumerate(spec.slo):
        field = f"spec.slo[{index}]"
        if objective.target is not None:
            known.need(objective.target, (*LONG_RUNNING, *BATCH), f"{field}.target")
        if not objective.demand:
            continue
        entry = demands.get(objective.demand)
        if entry is None:
            raise FieldError(
                f"{field}.demand", f"no {shown(objective.demand)} in spec.demand{near(objective.demand, list(demands))}"
            )
        if objective.latency is not None and entry.web is None:
            raise FieldError(f"{field}.demand", f"{entry.name} is not a web service: it has no latency")
        if objective.queue_age is not None and entry.worker is None:
            raise FieldError(f"{field}.demand", f"{entry.name} is not a worker: it has no queue")
