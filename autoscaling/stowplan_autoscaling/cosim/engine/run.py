"""This module runs a simulation in virtual time. It is the engine of `stowplan simulate -f`."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.kernel import LivelockError
from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.cosim.loading.drill_faults import without_faults
from stowplan_autoscaling.cosim.results.recorder import INTERRUPTED, Recorder, RunHeader, UnfinishedError
from stowplan_autoscaling.cosim.results.report import RunReport
from stowplan_autoscaling.cosim.results.sink import MemorySink, ResultSink

from .assembly import Assembly
from .diagnosis.diagnosis import Diagnosis
from .diagnosis.recovery import RecoveryWatch
from .observers.gangs import GangWaits
from .observers.gpus import Gpus
from .observers.job_pods import JobPods
from .observers.rollouts import StalledRollouts

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def run(
    simulation: LoadedSimulation,
    *,
    progress: Callable[[float], None] | None = None,
    stop: Callable[[], bool] | None = None,
    sink: ResultSink,
) -> RunReport:
    """Run a simulation to its end, or until `stop` returns True.

    `progress` receives the virtual seconds reached, and `stop` is called between events. Rows and events are streamed
    to `sink`. The same simulation with the same seed gives the same rows. If spec.bounds is exceeded, UnfinishedError
    is raised with the results so far.
    """
    return Run(simulation, progress, stop, sink).go()


class Run:
    """One run of a simulation. `assembly` holds all of its parts, for tests and notebooks.

    A drill does not know its faults until the first one is due. So all drills of a cluster begin alike, and a copy of
    one `SettledDrill` gives the same bytes as a run from the start.
    """

    def __init__(
        self,
        simulation: LoadedSimulation,
        progress: Callable[[float], None] | None,
        stop: Callable[[], bool] | None,
        sink: ResultSink,
    ) -> None:
        self._simulation = simulation
        self._bounds = simulation.spec.bounds
        self._end = simulation.spec.start + simulation.spec.duration
        self._progress = progress
        self._stop = stop
        self.recorder = Recorder(RunHeader.of(simulation, loop_reports(simulation)), sink)
        if self._lead:
            simulation = without_faults(simulation)
        self.assembly = Assembly(simulation, self.recorder, self._sampled)
        self._jobs = JobPods(self.assembly)
        self._gpus = Gpus(self.assembly.world, self.assembly.book)
        self._diagnosis = Diagnosis(self.assembly) if simulation.is_diagnosed else None
        self._gangs = GangWaits(self.assembly.world)
        self._rollouts = StalledRollouts(self.assembly.world)
        drill = simulation.spec.drill
        self._drill = None if drill is None else RecoveryWatch(self.assembly, drill, self._jobs)

    @property
    def _lead(self) -> int:
        """Return the time before the first fault of a drill, or else 0."""
        spec = self._simulation.spec
        return 0 if spec.drill is None else min((fault.at for fault in spec.faults), default=0)

    def go(self) -> RunReport:
        """Run the simulation and return its report."""
        return self._go_on(is_done=self._begin())

    def _begin(self) -> bool:
        """Run until the end, or until a drill has settled or its fault is due. Return whether that time was reached."""
        self.assembly.start()
        until = self.assembly.world.start + self._lead if self._lead else self._end
        return self._run(until, self._is_to_stop)

    def _run(self, until: int, stop: Callable[[], bool]) -> bool:
        try:
            return self.assembly.kernel.run(min(until, self._end), stop=stop)
        except LivelockError as error:
            raise self._unfinished("it never settles", f"spec.bounds.eventsPerInstant: {error}") from None

    def _go_on(self, *, is_done: bool) -> RunReport:
        assembly, drill = self.assembly, self._simulation.spec.drill
        if self._lead and self._drill is not None and drill is not None:
            is_due = self._run(assembly.world.start + self._lead, self._is_cut_short)
            if is_due:
                assembly.add_faults(self._simulation)
            self._drill.expect_faults(drill)
            is_done = is_due and self._run(self._end, self._is_to_stop)
        if self._has_too_many_pods():
            raise self._unfinished("too many pods", f"spec.bounds.pods: more than {self._bounds.pods} pods exist")
        if self._drill is not None and self._drill.is_over:
            return self._finish("")
        if not is_done:
            return self._finish(INTERRUPTED)
        assembly.observations.sample()
        return self._finish("")

    def _sampled(self, seconds: float) -> None:
        if self.recorder.is_checkpoint_due(seconds):
            self.assembly.kernel.catch_up()
        self.recorder.reached(seconds)
        self._gpus.sampled(seconds)
        if watcher := self._drill or self._diagnosis:
            watcher.sampled(seconds)
        if self._progress is not None:
            self._progress(seconds)

    def _is_to_stop(self) -> bool:
        is_over = self._drill is not None and self._drill.is_over
        return is_over or self._is_cut_short()

    def _is_cut_short(self) -> bool:
        return self._has_too_many_pods() or (self._stop is not None and self._stop())

    def _has_too_many_pods(self) -> bool:
        return len(self.assembly.book.lives) > self._bounds.pods

    def _finish(self, stopped: str) -> RunReport:
        """Finish the report. Pods that still exist get their rows too."""
        seconds = max(self.assembly.world.seconds, 0.0)
        self.recorder.reached(seconds)
        recovery = None if self._drill is None else self._drill.report()
        self.assembly.availability.finish()
        self._rollouts.finish()
        self.assembly.quotas.finish(seconds)
        self.assembly.observations.rest()
        diagnosis = None if self._drill else self._diagnosis
        observed = [*self._jobs.findings(), *self._gpus.findings()]
        return self.recorder.finish(
            seconds,
            stopped=stopped,
            diagnose=partial(diagnosis.findings, observed=observed) if diagnosis else None,
            explain=diagnosis.explanations if diagnosis else None,
            jobs=self._jobs.report(),
            gpus=self._gpus.report(),
            gangs=self._gangs.report(),
            recovery=recovery,
            misplacements=tuple(self.assembly.misplacements.values()),
        )

    def _unfinished(self, stopped: str, message: str) -> UnfinishedError:
        return UnfinishedError(message, self._finish(stopped))


class SettledDrill(Run):
    """A drill without faults, paused where its cluster has settled."""

    def __init__(self, calm: LoadedSimulation, stop: Callable[[], bool]) -> None:
        """Run until the cluster has settled, or `stop` returns True. Raise UnfinishedError."""
        self._recorded = MemorySink()
        super().__init__(calm, None, stop, self._recorded)
        self._is_done = self._begin()

    def run(
        self,
        simulation: LoadedSimulation,
        *,
        progress: Callable[[float], None] | None = None,
        stop: Callable[[], bool] | None = None,
        sink: ResultSink,
    ) -> RunReport:
        """Finish as `run` would finish `simulation`: this drill, with or without later faults. It works only once."""
        self._simulation, self._progress, self._stop = simulation, progress, stop
        for row in self._recorded.rows:
            sink.row(row)
        for event in self._recorded.events:
            sink.event(event)
        self.recorder.redirect(RunHeader.of(simulation, self.recorder.header.loops), sink)
        return self._go_on(is_done=self._is_done)
