"""This module turns each entry of spec.demand into series of the demand package, per second of virtual time."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from dataclasses import field as dataclass_field
from typing import Any

import numpy as np

from stowplan_autoscaling.base.streams import Streams
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.typed import TYPES
from stowplan_autoscaling.demand.load.arrivals import Arrivals, poisson_arrivals
from stowplan_autoscaling.demand.load.recorded import ReadOptions, read_recording
from stowplan_autoscaling.demand.load.series import (
    Piecewise,
    constant,
    diurnal,
    held,
    joined,
    piecewise,
    pulse,
    ramp,
    steps,
    total,
)
from stowplan_autoscaling.demand.load.series import Series as Curve
from stowplan_autoscaling.demand.load.simkube import Trace, object_key, read_trace
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.formats.amounts import DECIMAL_MARKS
from stowplan_autoscaling.inputs.keys import JOBS
from stowplan_autoscaling.inputs.spec.demand import CsvSeries, Demand, Diurnal, Ramp, Series, Steps
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.faults import Fault
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

_NANO = 10**9
_DAY = 86_400 * _NANO
_MOST_ROUNDS = 1_000_000


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """A Load is the load of one entry of spec.demand.

    `curve` is units per second over the seconds since the start, or None for a trace. `arrivals` has the arrival times
    of Jobs, and `trace` is what is replayed. If recorded, `memory` is the bytes of the mean pod, `worst_memory` those
    of each container in the worst pod, and `metrics` are by name. `notes` are warnings about the file.
    """

    curve: Curve | None = None
    arrivals: Arrivals | None = None
    trace: Trace | None = None
    memory: Curve | None = None
    worst_memory: Mapping[str, Curve] = dataclass_field(default_factory=dict)
    metrics: Mapping[str, Curve] = dataclass_field(default_factory=dict)
    notes: tuple[str, ...] = ()
    calm: Load | None = None
    """The load without the traffic faults, if there are any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Clock:
    """A Clock has the inputs of series: the run's duration and start in nanoseconds, random streams, and files."""

    duration: int
    start: int
    streams: Streams
    files: Files
    faults: Sequence[Fault] = ()
    load_factors: Mapping[str, float] = dataclass_field(default_factory=dict)

    @classmethod
    def of(cls, spec: SimulationSpec, files: Files) -> Clock:
        """Return the clock of a simulation."""
        return cls(
            duration=spec.duration,
            start=spec.start,
            streams=Streams(spec.seed),
            files=files,
            faults=spec.faults,
            load_factors=spec.load_factors,
        )

    @property
    def seconds(self) -> float:
        """Return the duration in seconds."""
        return self.duration / _NANO


def load_of(demand: Demand, clock: Clock, field: str) -> Load:
    """Return the load of the entry at the path `field`. Raises FieldError."""
    if demand.trace is not None:
        path = clock.files.path(demand.trace.file)
        try:
            clock.files.note(path)
            trace = read_trace(path)
        except InputError as error:
            raise FieldError(f"{field}.trace.file", str(error)) from None
        return Load(trace=trace, notes=_untimed(trace, f"{field}.trace") + _skipped(trace, f"{field}.trace"))
    if demand.series is None:
        raise FieldError(f"{field}.series", "must be set")
    curve, notes = _curve(demand.series, clock, demand.name, f"{field}.series")
    arrivals = None
    if demand.jobs is not None:
        arrivals = _job_arrivals(curve, demand, clock, field)
    memory = None
    if demand.usage is not None and demand.usage.memory_series is not None:
        memory, more = _curve(demand.usage.memory_series, clock, f"{demand.name}/memory", f"{field}.usage.memorySeries")
        notes += more
    worst = {}
    for index, container in enumerate(demand.usage.worst_pod.containers if demand.usage else ()):
        path = f"{field}.usage.worstPod.containers[{index}]"
        if container.name in worst:
            raise FieldError(f"{path}.name", f"{shown(container.name)}: occurs twice")
        worst[container.name], more = (
            (constant(container.peak_memory), ())
            if container.memory_series is None
            else _curve(container.memory_series, clock, f"{demand.name}/{container.name}", f"{path}.memorySeries")
        )
        notes += more
    metrics = {}
    for index, each in enumerate(demand.usage.metrics if demand.usage else ()):
        path = f"{field}.usage.metrics[{index}]"
        if each.name in metrics:
            raise FieldError(f"{path}.name", f"{shown(each.name)}: occurs twice")
        metrics[each.name], more = _curve(each.series, clock, f"{demand.name}/{each.name}", f"{path}.series")
        notes += more
    recorded = Load(curve=curve, arrivals=arrivals, memory=memory, worst_memory=worst, metrics=metrics, notes=notes)
    if all(fault.traffic is None for fault in clock.faults):
        return _grown(recorded, demand, clock, field)
    calm = _grown(recorded, demand, replace(clock, faults=()), field)
    return replace(_grown(recorded, demand, clock, field), calm=calm)


def _grown(load: Load, demand: Demand, clock: Clock, field: str) -> Load:
    """Return a load with its work and its recorded metrics multiplied."""
    workload = str(demand.target)
    if load.curve is None or (curve := multiplied(load.curve, clock, workload)) is load.curve:
        return load
    return replace(
        load,
        curve=curve,
        arrivals=None if load.arrivals is None else _job_arrivals(curve, demand, clock, field),
        metrics={name: multiplied(metric, clock, workload) for name, metric in load.metrics.items()},
    )


def multiplied(curve: Curve, clock: Clock, workload: str) -> Curve:
    """Return a workload's curve under its load factor and the traffic faults.

    During a ramp the product is exact at each bend of either.
    """
    if workload in clock.load_factors:
        curve = piecewise(curve, 0.0, clock.seconds).scaled(clock.load_factors[workload])
    for fault in clock.faults:
        if fault.traffic is not None:
            factor, begin, ramp = fault.traffic.factor, fault.at / _NANO, fault.traffic.ramp / _NANO
            count = 2 if fault.duration is None else 3
            bends = [begin, begin + ramp, begin + (fault.duration or 0) / _NANO][:count]
            gain = Piecewise(bends, [1, factor, 1][:count], [(factor - 1) / ramp, 0, 0][:count])
            base = piecewise(curve, 0.0, clock.seconds)
            times = np.union1d(base.times, bends)
            lengths = np.diff(times)
            ends = np.ones(len(lengths))
            for each in (base, gain):
                ends *= np.maximum(each.values(times[:-1]) + np.array([*map(each.slope, times[:-1])]) * lengths, 0.0)
            values = base.values(times) * gain.values(times)
            curve = Piecewise(times, values, np.append((ends - values[:-1]) / lengths, 0.0))
    return curve


def job_of(demand: Demand) -> dict[str, Any]:
    """Return the first Job of an entry with `jobs` as an API object. Raises ValueError for any other entry."""
    if demand.jobs is None:
        raise ValueError(f"{demand.name} makes no Jobs")
    template = demand.jobs.template
    metadata = {
        **(template.get("metadata") or {}),
        "name": f"{demand.name}-1",
        "namespace": demand.jobs.namespace,
    }
    return {"apiVersion": "batch/v1", "kind": "Job", **template, "metadata": metadata}


def _job_arrivals(curve: Curve, demand: Demand, clock: Clock, field: str) -> Arrivals:
    try:
        if demand.jobs is not None and demand.jobs.arrivals == "Poisson":
            return poisson_arrivals(curve, clock.seconds, clock.streams, demand.name)
        return _even(piecewise(curve, 0.0, clock.seconds), clock.seconds)
    except FieldError as error:
        raise FieldError(f"{field}.series", error.message) from None


def _even(rate: Piecewise, length: float) -> Arrivals:
    """Return one arrival each time that the integral of the rate has grown by one."""
    count = int(rate.integral(0.0, length))
    return Arrivals(np.minimum(rate.times_of(np.arange(1, count + 1)), length))


def _untimed(trace: Trace, field: str) -> tuple[str, ...]:
    """Return a warning about Jobs whose run time the recording does not show."""
    jobs = {object_key(each) for event in trace.events for each in event.applied if each["kind"] in JOBS}
    names = [str(key) for key in sorted(jobs) if not trace.durations(key)]
    return (f"{field}: no pod of {some_of(names)} ends in the recording: a minute is assumed",) if names else ()


def _skipped(trace: Trace, field: str) -> tuple[str, ...]:
    """Return a warning about the recording's kinds that are not replayed."""
    kinds = sorted({each["kind"] for event in trace.events for each in event.applied} - TYPES.keys())
    return (f"{field}: these kinds are not replayed: {', '.join(kinds)}",) if kinds else ()


def _curve(series: Series, clock: Clock, name: str, field: str) -> tuple[Curve, tuple[str, ...]]:
    factor = series.scale / (series.per / _NANO)
    notes: tuple[str, ...] = ()
    if series.csv is not None:
        curve, notes = _recorded(series.csv, series, clock, f"{field}.csv")
    else:
        curve = _shape(series, clock, name, field).scaled(factor)
    spikes: list[Curve] = []
    for index, spike in enumerate(series.spikes):
        with _At(f"{field}.spikes[{index}]"):
            height = spike.height / (series.per / _NANO)
            spikes.append(pulse(spike.at / _NANO, spike.duration / _NANO, height, rise=spike.rise / _NANO))
    return total(curve, *spikes), notes


def _shape(series: Series, clock: Clock, name: str, field: str) -> Piecewise:
    if series.constant is not None:
        return constant(series.constant.value)
    if series.steps is not None:
        return _steps(series.steps, f"{field}.steps")
    if series.ramp is not None:
        return _ramp(series.ramp)
    if series.diurnal is not None:
        with _At(f"{field}.diurnal", {"resolution": "noiseStep"}):
            return _diurnal(series.diurnal, clock, name)
    raise FieldError(field, "must have a shape")


def _steps(shape: Steps, field: str) -> Piecewise:
    points = [(point.at / _NANO, point.value) for point in shape.points]
    with _At(field):
        return ramp(points) if shape.interpolate and len(points) > 1 else steps(points)


def _ramp(shape: Ramp) -> Piecewise:
    begin, end = shape.at / _NANO, (shape.at + shape.over) / _NANO
    if shape.start == shape.end:
        return held([0.0], [shape.start])
    return joined([begin, end], [shape.start, shape.end])


def _diurnal(shape: Diurnal, clock: Clock, name: str) -> Piecewise:
    """Return a diurnal curve. The spec's peak is a time of day, but the curve counts from the start of the run."""
    return diurnal(
        low=shape.low,
        high=shape.high,
        peak=(shape.peak - clock.start % _DAY) / _NANO,
        length=clock.seconds,
        period=shape.period / _NANO,
        noise=shape.noise,
        resolution=shape.noise_step / _NANO,
        streams=clock.streams,
        key=name,
    )


def _recorded(csv: CsvSeries, series: Series, clock: Clock, field: str) -> tuple[Curve, tuple[str, ...]]:
    path = clock.files.path(csv.file)
    options = ReadOptions(
        value=csv.value_column,
        scale=series.scale,
        per=series.per / _NANO,
        percent_of=csv.percent_of,
        interpolation="linear" if csv.interpolate else "hold",
        start=csv.begin / _NANO,
        length=None if csv.length is None else csv.length / _NANO,
        stretch=csv.stretch,
        repeat=csv.repeat,
        equal="add" if csv.equal == "Add" else "last",
        gaps="hold" if csv.gaps == "Hold" else "refuse",
        bin=csv.bin / _NANO,
        context_cost=csv.context_cost,
        generated_cost=csv.generated_cost,
        decimal=DECIMAL_MARKS[csv.decimal_mark],
        last_of_any="equal" in csv.model_fields_set,
    )
    try:
        clock.files.note(path)
        recording = read_recording(path, options)
    except InputError as error:
        raise FieldError(f"{field}.file", str(error)) from None
    if csv.repeat and clock.seconds > recording.duration * _MOST_ROUNDS:
        message = f"{recording.duration:g} s would repeat more than {_MOST_ROUNDS:,} times in the run"
        raise FieldError(f"{field}.repeat", message)
    return recording.series, recording.notes


class _At:
    """This context prefixes a FieldError's field with a part's path. `names` maps arguments to the spec's names."""

    def __init__(self, field: str, names: Mapping[str, str] | None = None) -> None:
        self._names = names or {}
        self._field = field

    def __enter__(self) -> None:
        return None

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if isinstance(error, FieldError):
            path = f"{self._field}.{self._names.get(error.field, error.field)}" if error.field else self._field
            raise FieldError(path, error.message) from None
