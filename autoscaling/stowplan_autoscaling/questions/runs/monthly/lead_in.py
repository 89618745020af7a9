"""Run a simulation from an earlier start, so that its window begins with the transition done."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.base.kernel import SECOND, LivelockError
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.cosim.results.recorder import INTERRUPTED, Recorder, RunHeader
from stowplan_autoscaling.demand.load.series import Series
from stowplan_autoscaling.demand.load.series.piecewise import Piecewise, piecewise
from stowplan_autoscaling.inputs.spec.timeline import Change, Scale

from .bill import Bill

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.demand.loads import Load
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.pools import Pool


class CutShortError(Exception):
    """The run was asked to stop, or exceeded spec.bounds."""


class LeadIn:
    """A run that holds the window's first load for `lead` seconds, and then plays the window at its own time of day."""

    def __init__(self, loaded: LoadedSimulation, pools: Sequence[Pool], lead: int, stop: Callable[[], bool]) -> None:
        self.lead = lead
        self.bill = Bill()
        self._stop = stop
        early = replace(_begun_earlier(loaded, lead), pools=tuple(pools))
        self._assembly = Assembly(early, Recorder(RunHeader.of(early, loop_reports(early)), self.bill), lambda _: None)
        self._assembly.start()

    def pause_scale_down(self) -> None:
        """Keep the Cluster Autoscaler from removing nodes before the window."""
        from stowplan_autoscaling.supply.loops.autoscaler_loop import AutoscalerLoop

        if isinstance(self._assembly.supply, AutoscalerLoop):
            self._assembly.supply.keep_nodes_until(self._assembly.world.time_of(self.lead))

    def run_until(self, seconds: float) -> None:
        """Run until this many seconds of the window have passed. Raises CutShortError."""
        kernel = self._assembly.kernel
        try:
            is_done = kernel.run(self._assembly.world.time_of(self.lead + seconds), stop=self._is_to_stop)
        except LivelockError as error:
            raise CutShortError(f"spec.bounds.eventsPerInstant: {error}") from None
        if not is_done:
            raise CutShortError(INTERRUPTED if self._stop() else "spec.bounds.pods: too many pods exist")
        kernel.catch_up()

    def _is_to_stop(self) -> bool:
        return self._stop() or len(self._assembly.book.lives) > self._assembly.world.spec.bounds.pods


def _begun_earlier(loaded: LoadedSimulation, lead: int) -> LoadedSimulation:
    spec = loaded.spec
    duration = spec.duration + lead * SECOND
    # A cluster with many spot nodes would never be quiet.
    spot = spec.provider.spot.model_copy(update={"interruptions_per_hour": 0.0})
    update = {
        "start": spec.start - lead * SECOND,
        "duration": duration,
        "slo": (),
        "provider": spec.provider.model_copy(update={"spot": spot}),
        "sampling": spec.sampling.model_copy(update={"full_period": duration}),
    }
    changes = sorted(_delayed_changes(loaded, lead), key=lambda change: change.at)
    return replace(
        loaded,
        simulation=loaded.simulation.model_copy(update={"spec": spec.model_copy(update=update)}),
        loads={name: _delayed_load(load, lead, spec.duration / SECOND) for name, load in loaded.loads.items()},
        timeline=replace(loaded.timeline, changes=tuple(changes)),
    )


def _delayed_changes(loaded: LoadedSimulation, lead: int) -> Iterator[Change]:
    """Yield the timeline, with no CronJobs during the lead-in: the other candidates do not pay for those Jobs."""
    cron_jobs = dict.fromkeys(manifest.described for manifest in loaded.of("CronJob"))
    for change in loaded.timeline.changes:
        if isinstance(change, Scale) and change.at <= 0:
            if not change.replicas:
                cron_jobs.pop(change.workload, None)
            yield change
        else:
            yield msgspec.structs.replace(change, at=change.at + lead)
    settle = loaded.spec.settle / SECOND
    for name in cron_jobs:
        yield Scale(at=-settle, workload=name, replicas=0)
        yield Scale(at=lead - settle, workload=name, replicas=1)


def _delayed_load(load: Load, lead: int, window: float) -> Load:
    def delayed(series: Series) -> Series:
        points = piecewise(series, 0.0, window)
        return Piecewise(points.times + lead, points.values(points.times), list(map(points.slope, points.times)))

    return replace(
        load,
        curve=None if load.curve is None else delayed(load.curve),
        memory=None if load.memory is None else delayed(load.memory),
        worst_memory={name: delayed(series) for name, series in load.worst_memory.items()},
        metrics={name: delayed(series) for name, series in load.metrics.items()},
    )
