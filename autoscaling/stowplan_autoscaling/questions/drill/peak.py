"""This module rewrites a Simulation so that it starts at its busiest moment, and holds the load of that moment."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.base.streams import Streams
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.loading.demand.job_arrivals import under_way
from stowplan_autoscaling.cosim.loading.demand.loads import Clock, load_of
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest
from stowplan_autoscaling.cosim.loading.owners import at, put, target_of
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import WEEK, WEEKLY_PERIODS
from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group
from stowplan_autoscaling.demand.load.series import Series as Curve
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.ecosystem.clouds import cloud_of
from stowplan_autoscaling.inputs.spec.demand import Demand, Series
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_scheduler.timestamps import format_time

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Floats

LONGEST: Final = "192h"
"""A drill may last this long, because an upgrade may have to wait a week for a disruption budget."""

SAMPLE_SECONDS: Final = 15

_QUEUE_SECONDS: Final = 600
_SETTLE: Final = 5 * MINUTE
_MANY_NODES: Final = 200
_SLOW_ATTEMPT: Final = "10ms"
"""The scheduler of a large cluster retries Pending pods without a pause, so its pace decides how long a drill takes."""
_OWN_FAULTS: Final = {
    "faults": None,
    "provider": {"stockOuts": None, "spot": {"interruptionsPerHour": None}},
    "metrics": {"outages": None},
}
_OF_COMPARISONS: Final = ("candidates", "baseline", "seeds", "goals", "run", "ttlSecondsAfterFinished")


def busiest_second(loaded: LoadedSimulation) -> int:
    """Return the first whole minute of the run with the highest CPU demand, in seconds."""
    return 60 * int(np.argmax(cores_by_minute(loaded)))


def cores_by_minute(loaded: LoadedSimulation) -> Floats:
    """Return the CPU demand at each whole minute of the run."""
    times = np.arange(0, max(loaded.spec.duration // SECOND, 1), 60)
    cores = np.zeros(len(times))
    for entry in loaded.spec.demand:
        if (curve := loaded.loads[entry.name].curve) is not None:
            if _is_recorded_queue(entry):
                cores += _cores_per_unit(entry) * np.array([_mean_around(curve, time) for time in times.tolist()])
            else:
                cores += _cores_per_unit(entry) * curve.values(times)
    for runs in runs_by_group(loaded).values():
        cores += under_way(runs, [run.cpu for run in runs], times.astype(float))
    return cores.round(6)


def _is_recorded_queue(entry: Demand) -> bool:
    return bool(entry.worker and entry.worker.metrics)


def _mean_around(curve: Curve, second: int) -> float:
    """Return a queue's arrivals around a time. One batch, held for a whole drill, would swamp any worker."""
    begin = max(second - _QUEUE_SECONDS / 2, 0)
    return curve.integral(begin, begin + _QUEUE_SECONDS) / _QUEUE_SECONDS


def _cores_per_unit(entry: Demand) -> float:
    if entry.jobs is not None:
        return entry.jobs.run_time.median / SECOND * (1.0 if entry.jobs.cpu is None else entry.jobs.cpu)
    return entry.cpu_per_unit


def held(
    document: Mapping[str, Any], candidate: Mapping[str, Any], loaded: LoadedSimulation, second: int
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a Simulation and its candidate as of `second`, without faults. `loaded` is that candidate as it was."""
    spec, changes = without_nulls(document["spec"]), dict(candidate.get("spec") or {})
    changes.pop("faults", None)
    demand = merged(spec, {"demand": changes.pop("demand", {})}, SimulationSpec)["demand"] or []
    clock = Clock(
        duration=loaded.spec.duration,
        start=loaded.spec.start,
        streams=Streams(loaded.spec.seed),
        files=Files(loaded.source),
    )

    queues = {entry.name for entry in loaded.spec.demand if _is_recorded_queue(entry)}

    def value_of(name: str, series: Any) -> float:
        entry = Demand.model_construct(name=name, series=Series.model_validate(series))
        curve = load_of(entry, clock, "spec.demand").curve
        if curve is not None and name in queues:
            return _mean_around(curve, second)
        return 0.0 if curve is None else curve.at(second)

    start, settle = loaded.spec.start + second * SECOND, max(loaded.spec.settle, _SETTLE)
    spec = {name: part for name, part in merged(spec, _OWN_FAULTS).items() if name not in _OF_COMPARISONS}
    spec |= {
        "start": format_time(start),
        "duration": LONGEST,
        "settle": format_duration(settle),
        "sampling": {"period": f"{SAMPLE_SECONDS}s", "fullPeriod": "5m"},
        "demand": [_constant(entry, entry["name"], value_of) for entry in demand],
        "nodePools": [{**pool, "changes": []} for pool in spec.get("nodePools", ())],
        "recording": {**spec.get("recording", {}), "file": ""},
    }
    if loaded.spec.has_manifests_alone and loaded.spec.duration == WEEK:
        # A drill is short, and depends on how soon autoscalers react.
        for (*parents, field), period in WEEKLY_PERIODS.items():
            if at(spec, *parents).get(field) == period:
                spec = merged(spec, put({}, (*parents, field), None))
    if "notice" not in spec["provider"]["spot"] and (notice := _spot_notice(loaded)):
        spec = put(spec, ("provider", "spot", "notice"), f"{notice}s")
    if len(loaded.of("Node")) > _MANY_NODES and "attempt" not in at(spec, "controllers", "scheduler"):
        spec = put(spec, ("controllers", "scheduler", "attempt"), _SLOW_ATTEMPT)
    patches = [*candidate.get("patches", ()), *_as_of(loaded, second, start - settle)]
    return {**document, "spec": spec}, {**candidate, "spec": changes, "patches": patches}


def _constant(value: Any, name: str, value_of: Callable[[str, Any], float]) -> Any:
    """Return a part of a demand entry with a constant in the place of each series."""
    if isinstance(value, list):
        return [_constant(each, name, value_of) for each in value]
    if not isinstance(value, dict):
        return value
    return {
        key: {"constant": {"value": f"{value_of(name, part):.9f}".rstrip("0").rstrip(".")}}
        if key in {"series", "memorySeries"}
        else part
        if key == "template"
        else _constant(part, name, value_of)
        for key, part in value.items()
    }


def _spot_notice(loaded: LoadedSimulation) -> int | None:
    """Return the shortest spot notice among the clouds of the nodes, in seconds, or None for the default."""
    clouds = (
        cloud_of(at(node.value, "metadata", "labels"), str(at(node.value, "spec").get("providerID")))
        for node in loaded.of("Node")
    )
    return min((cloud.spot_notice for cloud in clouds if cloud.spot_notice), default=None)


def _as_of(loaded: LoadedSimulation, second: int, begin: int) -> Iterator[dict[str, Any]]:
    """Yield patches that give autoscaled workloads their recorded replicas, and keep CronJobs from catching up."""
    recording = loaded.recording
    if recording is None or not second:
        return
    row = int(np.searchsorted(recording.seconds, second, side="right")) - 1
    origins = Origins(loaded)
    scaled = {target_of(each) for each in loaded.of("HorizontalPodAutoscaler", "ScaledObject")}
    for each in loaded.objects:
        if each.described in scaled and each.described in recording.columns:
            replicas = int(recording.columns[each.described][row])
            if replicas and replicas != each.replicas:
                yield _patch_of(origins.written(each.described) or each, {"spec": {"replicas": replicas}})
        elif each.kind == "CronJob" and each.dumped:
            yield _patch_of(each, {"status": {"lastScheduleTime": format_time(begin)}})


def _patch_of(target: Manifest, patch: dict[str, Any]) -> dict[str, Any]:
    return {"target": target.ref.target, "patch": patch}
