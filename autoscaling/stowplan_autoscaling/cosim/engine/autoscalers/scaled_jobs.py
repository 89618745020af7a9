"""This module runs KEDA's ScaledJobs. Each polls its triggers, creates Jobs and prunes its Job history."""

from __future__ import annotations

import math
from collections import deque
from dataclasses import replace as with_fields
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, Job, finished_condition
from stowplan_autoscaling.cluster.pods import RUNNING, SUCCEEDED, ClusterPod
from stowplan_autoscaling.cosim.loading.workloads.scaled_jobs import scaled_job_of
from stowplan_autoscaling.demand.keda.jobs import JOB_LABEL, jobs_to_create
from stowplan_autoscaling.demand.keda.operator import FIRST_POLL
from stowplan_scheduler.objects import OwnerReference, controller_of, key_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

    from .recorded_metrics import RecordedMetrics
    from .trigger_sources import TriggerSources

KIND: Final = "ScaledJob"
_ROUNDING: Final = 1e-6


class ScaledJobLoop:
    """This class is the scale loop of one ScaledJob."""

    def __init__(self, world: World, manifest: Manifest, sources: TriggerSources, recorded: RecordedMetrics) -> None:
        self._world = world
        self._sources = sources
        self._recorded = recorded
        self._described = manifest.described
        self._scaled, job = scaled_job_of(manifest)
        self._triggers = self._scaled.triggers()
        uid = self._scaled.metadata.uid or manifest.described
        owner = OwnerReference(
            api_version=manifest.api_version, kind=KIND, name=manifest.name, uid=uid, controller=True
        )
        meta = replace(job.metadata, name="", generate_name=f"{manifest.name}-", owner_references=(owner,))
        self._job = replace(job, metadata=meta)
        self._running: dict[str, str] = {}
        """This maps the UID of each unfinished Job to its key."""
        self._started: set[str] = set()
        """The Jobs with these UIDs are no longer pending."""
        self._history: dict[bool, deque[str]] = {True: deque(), False: deque()}
        """These are the keys of the complete Jobs (True) and the failed Jobs (False), oldest first."""
        world.server.observe(self._job_changed, "Job")
        world.server.observe(self._pod_changed, "Pod")

    def start(self) -> None:
        """Schedule the first poll."""
        if not self._scaled.is_paused:
            self._world.kernel.later(self._world.kernel.now + FIRST_POLL, self._poll)

    def _job_changed(self, kind: str, old: Job | None, new: Job | None) -> None:
        job = new or old
        if job is None or not self._owns(job):
            return
        uid, end = job.metadata.uid, finished_condition(job)
        if new is not None and end is None:
            self._running[uid] = key_of(job.metadata)
        elif self._running.pop(uid, None) is not None:
            self._started.discard(uid)
            if end is not None:
                self._history[end.type == COMPLETE].append(key_of(job.metadata))

    def _owns(self, job: Job) -> bool:
        owner, meta = controller_of(job.metadata), self._scaled.metadata
        name = owner.name if owner is not None and owner.kind == KIND else job.metadata.labels.get(JOB_LABEL)
        return name == meta.name and job.metadata.namespace == meta.namespace

    def _pod_changed(self, kind: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        pod = new or old
        if pod is None or pod.owner_uid not in self._running:
            return
        if new is not None and self._has_started(new):
            self._started.add(pod.owner_uid)
        elif old is not None and self._has_started(old):
            self._started.discard(pod.owner_uid)

    def _has_started(self, pod: ClusterPod) -> bool:
        conditions = set(self._scaled.spec.scaling_strategy.pending_pod_conditions)
        if conditions == {"PodScheduled"}:
            return bool(pod.spec.node_name)
        return pod.is_ready if conditions & {"Ready", "ContainersReady"} else pod.status.phase in {RUNNING, SUCCEEDED}

    def _poll(self) -> None:
        world, spec = self._world, self._scaled.spec
        world.kernel.later(world.kernel.now + spec.polling_interval * SECOND, self._poll)
        readings = []
        for trigger in self._triggers:
            reading = self._recorded.reading(self._described, trigger, world.kernel.now)
            if reading is None:
                reading, _ = self._sources.read(trigger, world.kernel.now)
            if reading.error:
                world.event("KEDAScalerFailed", self._described, reading.error, source="keda-operator", kind="Warning")
            elif trigger.type != "prometheus":
                # The model's queue length is continuous, but a Job is created only for a whole message.
                reading = with_fields(reading, value=math.floor(reading.value + _ROUNDING))
            readings.append((trigger, reading))
        running = len(self._running)
        self._create(jobs_to_create(self._scaled, readings, running=running, pending=running - len(self._started)))
        for is_complete, limit in ((True, spec.successful_jobs_history_limit), (False, spec.failed_jobs_history_limit)):
            while len(self._history[is_complete]) > limit:
                world.server.remove("Job", self._history[is_complete].popleft())

    def _create(self, count: int) -> None:
        world = self._world
        try:
            for _ in range(count):
                world.server.create("Job", self._job)
        except ApiError as failure:
            world.event("KEDAJobCreateFailed", self._described, str(failure), source="keda-operator", kind="Warning")
        else:
            if count:
                world.event("KEDAJobsCreated", self._described, f"Created {count} jobs", source="keda-operator")
