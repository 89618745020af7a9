"""Rehearse the next release of some workloads, with the controllers, scheduler and node autoscaler of a run."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.engine.diagnosis.fix_trial import FixTrial
from stowplan_autoscaling.cosim.engine.diagnosis.placement import Placement
from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.cosim.loading.admission.applying import RESTARTED_AT
from stowplan_autoscaling.cosim.loading.demand.timeline import Timeline
from stowplan_autoscaling.cosim.loading.owners import changed
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.cosim.results.findings.wording import reason_clause
from stowplan_autoscaling.cosim.results.recorder import Recorder, RunHeader
from stowplan_autoscaling.cosim.results.records import EventRecord
from stowplan_autoscaling.cosim.results.sink import NullSink
from stowplan_autoscaling.inputs.keys import Key

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import FixEdit, Misplacement
    from stowplan_scheduler.objects import PodTemplateSpec

_STEP: Final = 5 * SECOND
_PATIENCE: Final = 20 * MINUTE
"""This outlasts a controller's longest backoff of 1000 s, and the launch of a node."""
_LONGEST: Final = 7 * 24 * 60 * MINUTE
_MOST_FAILED_ATTEMPTS: Final = 1_000_000
"""Pending pods are tried again throughout every wait. On thousands of full nodes, this many attempts take minutes."""


class CongestedError(Exception):
    """So many pods stay Pending that the rehearsal would not end in a useful time."""


class Holdup(NamedTuple):
    """Why a new pod of a rollout had to wait, in the words of its controller or of the scheduler."""

    message: str
    is_refused: bool
    """The API server refused the pod. Otherwise no node had room for it."""
    hangs: bool = False
    fix: str = ""
    """For a rollout that hangs, this is the fix of its cause, if that is known."""
    has_nodes: bool = False
    """The rollout hangs although all its pods have a node by now, as when one waits for a volume that another holds."""
    cause: str = ""
    """The key in `REASONS` of the cause that `fix` belongs to."""
    edits: tuple[FixEdit, ...] = ()
    is_rejected: bool = False
    """The scheduler gives the pods a node, and its kubelet keeps rejecting them."""


class _Progress(NamedTuple):
    wanted: int
    old: int
    available: int

    @property
    def is_complete(self) -> bool:
        return not self.old and self.available >= self.wanted


class ReleaseRehearsal(NullSink):
    """A cluster without load, in which one workload after another is restarted. It is the sink of its own events."""

    def __init__(self, simulation: LoadedSimulation, replicas: Mapping[str, int], settle: int = 0) -> None:
        """Start the cluster with the given replicas, by workload. For `settle`, no autoscaler gives up a node."""
        self._patience = _PATIENCE + simulation.spec.settle
        self._holdups: dict[str, Holdup] = {}
        self._failed_attempts = 0
        quiet = _without_load(simulation, replicas, settle)
        self._assembly = Assembly(quiet, Recorder(RunHeader.of(quiet, loop_reports(quiet)), self), lambda _: None)
        self._server, self._kernel = self._assembly.server, self._assembly.kernel
        self._assembly.rejection_loops.on_loop = self._rejected
        self._assembly.start()

    @property
    def misplacements(self) -> tuple[Misplacement, ...]:
        """Return the first binding of each workload that a dropped filter refuses."""
        return tuple(self._assembly.misplacements.values())

    def _rejected(self, pod: ClusterPod, reason: str) -> None:
        message = f"the kubelet of {pod.spec.node_name} keeps rejecting its pods with {reason}"
        # No profile is at fault for a pod that was created with a nodeName.
        was_scheduled = pod.scheduled is not None
        self._holdups[self._assembly.book.name_of(pod)] = Holdup(message, is_refused=False, is_rejected=was_scheduled)

    def event(self, event: EventRecord) -> None:
        """Remember the latest reason why each workload lacks a pod."""
        if event.reason == "FailedScheduling":
            self._failed_attempts += 1
            pod = self._server.find("Pod", Key.parse(event.object).path)
            if pod is not None and (workload := self._assembly.book.name_of(pod)):
                self._holdups[workload] = Holdup(event.message.partition(". ")[0], is_refused=False)
        elif event.reason == "FailedCreate":
            key = Key.parse(event.object)
            if key.kind == "ReplicaSet":
                key = Key("Deployment", key.namespace, key.name.rpartition("-")[0])
            self._holdups[str(key)] = Holdup(event.message.rpartition("forbidden: ")[2], is_refused=True)

    def settle(self, workload: Key) -> None:
        """Wait for a rollout that is under way, as that of the change itself is. Raises CongestedError."""
        if self._server.find(workload.kind, workload.path) is not None:
            self._wait(workload)

    def restart(self, workload: Key, replicas: int | None) -> Holdup | None:
        """Replace a workload's pods at that many replicas, and return what held that up, if anything.

        Waiting for a new node does not count. The workload gets its former replicas back. Raises CongestedError.
        """
        found = self._server.find(workload.kind, workload.path)
        if found is None:
            return None
        if replicas is not None:
            self._server.scale(workload.kind, workload.path, replicas)
        before = self._wait(workload)
        nodes = set(self._server.all("Node"))
        if before.is_complete:
            self._holdups.pop(str(workload), None)

        template = found.spec.template
        self._begin_rollout(workload)
        after = self._wait(workload)
        holdup = self._holdups.get(str(workload))
        hangs = after.old > 0 or after.available < min(before.available, after.wanted)
        got_node = not nodes.issuperset(self._server.all("Node"))

        if hangs:
            holdup = holdup and self._diagnosed(str(workload), holdup)
            # Its waiting pods would hold quota that the next workload needs.
            self._set_template(workload, template)
        if replicas is not None:
            self._server.scale(workload.kind, workload.path, found.spec.replicas)
        self._wait(workload)
        if holdup is None or (got_node and not hangs and not holdup.is_refused):
            return None
        return holdup._replace(hangs=hangs)

    def _begin_rollout(self, workload: Key) -> None:
        template = self._server.get(workload.kind, workload.path).spec.template
        annotations = {**template.metadata.annotations, RESTARTED_AT: "next release"}
        self._set_template(workload, replace(template, metadata=replace(template.metadata, annotations=annotations)))

    def placement(self) -> Placement:
        """Return the cluster once its scheduler has seen it, without the nodes that have drifted."""
        self._kernel.run(self._kernel.now + _STEP)
        return Placement(
            self._assembly, {name for pool in self._assembly.world.simulation.pools for name in pool.drifted}
        )

    def _diagnosed(self, workload: str, holdup: Holdup) -> Holdup:
        if holdup.is_rejected:
            return holdup
        placement = Placement(self._assembly)
        evidence = placement.why_refused(workload) if holdup.is_refused else {}
        if (pod := placement.pending(workload)) and (constraint := placement.why_pending(workload, pod)):
            evidence = constraint.evidence
        if not evidence:
            return holdup._replace(has_nodes=pod is None and not holdup.is_refused)
        found = FixTrial(placement).fix_for(workload, evidence)
        cause = str(evidence["reason"])
        return holdup._replace(message=reason_clause(evidence), fix=found.fix, cause=cause, edits=found.edits)

    def _set_template(self, workload: Key, template: PodTemplateSpec) -> None:
        found = self._server.get(workload.kind, workload.path)
        self._server.update(workload.kind, replace(found, spec=replace(found.spec, template=template)))

    def _wait(self, workload: Key) -> _Progress:
        """Run until the workload has only new, available pods and none is terminating, or until it stops advancing."""
        patience = self._patience + self._server.get(workload.kind, workload.path).spec.min_ready_seconds * SECOND
        seen: set[_Progress] = set()
        deadline = 0
        while True:
            self._advance(_STEP)
            progress = self._progress(workload)
            if progress not in seen:
                seen.add(progress)
                deadline = self._kernel.now + patience
            if self._kernel.now >= deadline or (progress.is_complete and not self._has_terminating_pods(workload)):
                return progress

    def _advance(self, time: int) -> None:
        if self._failed_attempts > _MOST_FAILED_ATTEMPTS:
            raise CongestedError
        self._kernel.resume(self._kernel.now + time)

    def _progress(self, workload: Key) -> _Progress:
        found = self._server.get(workload.kind, workload.path)
        status = found.status
        if workload.kind == "DaemonSet":
            old = status.current_number_scheduled - status.updated_number_scheduled
            return _Progress(status.desired_number_scheduled, old, status.number_available)
        return _Progress(found.spec.replicas, status.replicas - status.updated_replicas, status.available_replicas)

    def _has_terminating_pods(self, workload: Key) -> bool:
        terminating = (pod for pod in self._server.all("Pod").values() if pod.deleted is not None)
        return any(self._assembly.book.name_of(pod) == str(workload) for pod in terminating)


def _without_load(simulation: LoadedSimulation, replicas: Mapping[str, int], settle: int) -> LoadedSimulation:
    """Return the simulation without demand, faults, its history, pod autoscalers and new Jobs."""
    objects = []
    for manifest in simulation.objects:
        if manifest.described in replicas:
            objects.append(changed(manifest, ("spec", "replicas"), replicas[manifest.described]))
        elif manifest.kind == "CronJob":
            objects.append(changed(manifest, ("spec", "suspend"), True))
        elif manifest.kind not in OWN_READERS:
            objects.append(manifest)
    spec = simulation.spec
    quiet = {
        **dict.fromkeys(("demand", "downstreams", "faults", "slo"), ()),
        "duration": _LONGEST,
        "settle": settle,
        "metrics": spec.metrics.model_copy(update={"sources": (), "outages": ()}),
        "sampling": spec.sampling.model_copy(update={"period": _LONGEST, "full_period": 0}),
    }
    return dataclasses.replace(
        simulation,
        simulation=simulation.simulation.model_copy(update={"spec": spec.model_copy(update=quiet)}),
        objects=tuple(objects),
        loads={},
        timeline=Timeline(),
        recording=None,
    )
