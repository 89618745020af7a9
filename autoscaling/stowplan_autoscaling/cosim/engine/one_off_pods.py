"""This module runs the one-off pods of spec.timeline in place of their creators: CI runners, workflows and Jobs."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.controllers.job.policies import judge_failure
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.kubelet.delays import fixed
from stowplan_autoscaling.cluster.objects.batch import PodFailurePolicy
from stowplan_autoscaling.cluster.pods import FAILED, SUCCEEDED, ClusterPod
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import BATCH, Key
from stowplan_scheduler.objects import Namespace, ObjectMeta, OwnerReference, controller_of

from .load.applications import Task

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.timeline import RunPod

    from .load.applications import Applications
    from .observers.pods import PodBook, PodLife
    from .world import World

_RETRY: Final = 10 * SECOND
_BACKOFF_LIMIT: Final = 6
"""The default of a Job."""


class Attempt(NamedTuple):
    """The pod of a recorded run, with the retries that it has left. The controller of a service replaces any pod."""

    run: RunPod
    retries: int
    is_service: bool
    policy: PodFailurePolicy | None

    def retries_after(self, killed: ClusterPod) -> int:
        """Return the retries that the successor of the killed pod has, or -1 if it gets no successor."""
        verdict = judge_failure(self.policy, killed)
        if verdict.action in {"FailJob", "FailIndex"}:
            return -1
        return self.retries - 1 if verdict.counts else self.retries


def usual_retries(pod: ClusterPod) -> int:
    """Return how often a killed pod is started again where nothing says so. Spark's driver replaces its executors."""
    owner = controller_of(pod.metadata)
    is_executor = pod.metadata.labels.get("spark-role") == "executor" or any(
        container.name == "spark-kubernetes-executor" for container in pod.spec.containers
    )
    return _BACKOFF_LIMIT if is_executor or (owner is not None and owner.kind in BATCH) else 0


def has_ended(life: PodLife, pod: ClusterPod) -> bool:
    """Return whether a pod's work is over. One that is evicted from a dead node may stay Terminating for good."""
    return pod.is_terminal or (life.end == "NodeLost" and pod.deleted is not None)


def has_started(life: PodLife, pod: ClusterPod) -> bool:
    """Return whether a pod that has ended had begun its work. One that runs out of memory at once is never Ready."""
    return life.ready is not None or (pod.status.phase == FAILED and not life.end and not life.was_deleted)


class OneOffPods:
    """This class creates each one-off pod, and deletes it when it has finished.

    A pod that is killed at work fails, or begins again if it has retries left. `attempts` has the pods by their keys.
    """

    def __init__(self, world: World, book: PodBook, applications: Applications) -> None:
        self._world, self._book, self._applications = world, book, applications
        self.attempts: dict[str, Attempt] = {}
        self.refused: Counter[str] = Counter()
        """How many pods of each workload were not admitted."""
        self._ended: set[str] = set()
        """These pods still exist, but get no further successor."""
        self._services: set[str] = set()
        self._created: Counter[str] = Counter()
        self._templates: dict[str, tuple[str, ClusterPod]] = {}
        for name, (workload, manifest) in world.simulation.timeline.pods.items():
            pod: ClusterPod = typed_object(manifest)
            key = Key.parse(workload)
            if key.kind not in {"Pod", *BATCH} and at(manifest.value, "spec").get("restartPolicy") == "Always":
                self._services.add(name)
            # Node autoscalers treat a pod with a controller differently from one without.
            owner = OwnerReference(kind=key.kind, name=key.name, uid=f"recorded/{workload}", controller=True)
            meta = replace(pod.metadata, owner_references=() if key.kind == "Pod" else (owner,))
            self._templates[name] = (
                workload,
                replace(pod, metadata=meta, spec=replace(pod.spec, restart_policy="Never")),
            )
        if self._templates:
            book.listeners.append(self._pod_changed)

    def run(self, run: RunPod) -> None:
        """Create the pod now."""
        retries = self._world.simulation.timeline.retries.get(run.template)
        if retries is None:
            _, template = self._templates[run.template]
            retries = usual_retries(template)
        self._create(run, retries)

    def clear(self) -> None:
        """Delete all pods at once, without successors."""
        self.refused.clear()
        self._ended.update(self.attempts)
        for key in list(self.attempts):
            self._world.server.remove("Pod", key)

    def _create(self, run: RunPod, retries: int) -> None:
        world, server = self._world, self._world.server
        workload, template = self._templates[run.template]
        meta = template.metadata
        if server.find("Namespace", meta.namespace) is None:
            server.create("Namespace", Namespace(metadata=ObjectMeta(name=meta.namespace)))
        self._created[run.template] += 1
        pod = replace(template, metadata=replace(meta, name=f"{meta.name}-r{self._created[run.template]}"))
        policy = world.simulation.timeline.failure_policies.get(run.template)
        self.attempts[pod.key] = Attempt(run, retries, is_service=run.template in self._services, policy=policy)
        self._book.pod_groups[pod.key] = workload
        growth = tuple((until - run.elapsed, size) for until, size in run.growth if until > run.elapsed)
        self._applications.pod_tasks[pod.key] = Task(
            run=fixed(run.seconds), cpu=run.cpu, memory=run.memory, growth=growth
        )
        try:
            pod = server.create("Pod", pod)
        except ApiError as failure:
            self._forget(pod.key)
            self.refused[workload] += 1
            world.event("FailedCreate", workload, str(failure), kind="Warning")
            if world.has_begun:
                world.recorder.count("jobs_failed")
            return
        if run.node in server.all("Node"):
            # The scheduler tries a nominated node first, and looks further if a candidate's pod does not fit there.
            server.update_status("Pod", replace(pod, status=replace(pod.status, nominated_node_name=run.node)))

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        attempt, kernel = self.attempts.get(life.key), self._world.kernel
        if attempt is None or old is None:
            return
        pod = new or old
        if life.key not in self._ended and (new is None or has_ended(life, new)):
            self._ended.add(life.key)
            if pod.status.phase != SUCCEEDED:
                self._follow(attempt, life, pod)
        if new is None:
            self._forget(life.key)
            self._ended.remove(life.key)
        elif new.is_terminal and not old.is_terminal:
            kernel.later(kernel.now, partial(self._delete, life.key))

    def _follow(self, attempt: Attempt, life: PodLife, pod: ClusterPod) -> None:
        """Create the successor of a pod that did not finish, if it gets one."""
        kernel, run, retries = self._world.kernel, replace(attempt.run, node=""), attempt.retries
        if attempt.is_service or not self._world.counts_end(life.end):
            if life.ready is not None:
                run = replace(run, seconds=run.seconds - (kernel.now - life.ready) / SECOND)
        elif has_started(life, pod):
            run, retries = replace(run, seconds=run.elapsed + run.seconds, elapsed=0.0), attempt.retries_after(pod)
        if retries >= 0 and run.seconds > 0:
            kernel.later(kernel.now + _RETRY, partial(self._create, run, retries))

    def _delete(self, key: str) -> None:
        if self._world.server.find("Pod", key) is not None:
            self._world.server.delete("Pod", key)

    def _forget(self, key: str) -> None:
        del self.attempts[key], self._book.pod_groups[key], self._applications.pod_tasks[key]
