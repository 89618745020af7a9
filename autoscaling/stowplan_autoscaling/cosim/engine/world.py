"""This module holds the state that all parts of a run share: the clock, the API server, the spec and the recorder."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.records import EventRecord

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_autoscaling.base.streams import Streams
    from stowplan_autoscaling.cluster.api_server import ApiServer
    from stowplan_autoscaling.cluster.client import Recorder as EventRecorder
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.recorder import Recorder
    from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

SOURCE = "stowplan"
"""The simulation records its own events under this source."""


class World:
    """The world is a run's shared state. Results use seconds since `start`, spec.settle after the kernel starts."""

    __slots__ = ("kernel", "recorder", "server", "simulation", "spec", "start", "streams")

    def __init__(
        self, simulation: LoadedSimulation, kernel: Kernel, server: ApiServer, streams: Streams, recorder: Recorder
    ) -> None:
        self.simulation = simulation
        self.spec: SimulationSpec = simulation.spec
        self.start = simulation.spec.start
        self.kernel = kernel
        self.server = server
        self.streams = streams
        self.recorder = recorder

    @property
    def seconds(self) -> float:
        """Return the current time in seconds since the start."""
        return (self.kernel.now - self.start) / SECOND

    @property
    def has_begun(self) -> bool:
        """Return whether the run has begun. Before that, workloads come up and nothing is recorded."""
        return self.kernel.now >= self.start

    def counts_end(self, end: str) -> bool:
        """Return whether a pod that ends now, in this way, counts in the results.

        A change of a real cluster is applied while the run settles, so the pods that it preempts then are lost too.
        """
        return self.has_begun or (end == "Preempted" and self.spec.recording is not None)

    def since_start(self, time: int) -> float:
        """Convert a time of the virtual clock to seconds since the start."""
        return (time - self.start) / SECOND

    def time_of(self, seconds: float) -> int:
        """Convert seconds since the start to a time of the virtual clock."""
        return self.start + round(seconds * SECOND)

    def event(
        self,
        reason: str,
        about: str,
        message: str,
        *,
        source: str = SOURCE,
        kind: Literal["Normal", "Warning"] = "Normal",
    ) -> None:
        """Record an event about an object ("Pod shop/web-1")."""
        if not self.has_begun:
            return
        self.recorder.event(EventRecord(self.seconds, source, kind, reason, about, message))

    def events_of(self, source: str) -> EventRecorder:
        """Return the event recorder for the component named `source`."""

        def record(kind: str, key: str, event_type: str, reason: str, message: str) -> None:
            self.event(
                reason, f"{kind} {key}", message, source=source, kind="Warning" if event_type == "Warning" else "Normal"
            )

        return record
