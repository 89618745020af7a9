"""This module models each workload's containers: probes and pull policies from its manifest, times from the spec."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.kubelet.application import ApplicationModel, ContainerModel, probe_of
from stowplan_autoscaling.cluster.kubelet.delays import LOG_NORMAL, NO_DELAY, Delay, fixed
from stowplan_autoscaling.cluster.kubelet.termination import DEFAULT_GRACE
from stowplan_autoscaling.cosim.engine.wiring import start_delay
from stowplan_autoscaling.cosim.loading.checks.run_times import annotated_run_time
from stowplan_autoscaling.cosim.loading.owners import at, entries, pod_spec_in
from stowplan_autoscaling.cosim.loading.preparing.freezing import is_kept
from stowplan_autoscaling.inputs.keys import BATCH, Key
from stowplan_autoscaling.supply.cluster_autoscaler.pods import is_local

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.demand import RunTime
    from stowplan_autoscaling.inputs.spec.settings import StartUp

_TERMINATED: Final = 143
"""Work that SIGTERM cuts short exits with 128 + 15. With exit code 0 an evicted pod would complete its Job."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BoundedDelay(Delay):
    """This delay is log-normal and clamped at both ends, in seconds."""

    least: float = 0.0
    most: float = float("inf")

    def seconds(self, u: float) -> float:
        """See Delay.seconds."""
        return min(max(Delay.seconds(self, u), self.least), self.most)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedDelay(Delay):
    """This delay is drawn uniformly from recorded times."""

    times: tuple[float, ...] = (0.0,)

    def seconds(self, u: float) -> float:
        """See Delay.seconds."""
        return self.times[min(int(u * len(self.times)), len(self.times) - 1)]


def run_delay(run: RunTime) -> Delay:
    """Return the distribution of the run time of a Job's pods."""
    return BoundedDelay(
        kind=LOG_NORMAL,
        median=run.median / SECOND,
        sigma=run.sigma,
        least=run.minimum / SECOND,
        most=float("inf") if run.maximum is None else run.maximum / SECOND,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Task:
    """A task describes the work of a Job's pods.

    `cpu` is the cores they use while working (None means their request); `wait` is the fraction of time without CPU.
    `growth` has the seconds until which they use so many bytes, before they reach `memory`.
    """

    run: Delay
    cpu: float | None = None
    memory: float | None = None
    wait: float = 0.0
    growth: tuple[tuple[float, float], ...] = ()


_DEFAULT_TASK: Final = Task(run=fixed(60.0))
"""This task is assumed for Jobs that the simulation does not describe; loading warns about the assumption."""


class Applications:
    """This class holds the application model of each workload, keyed by the workload's name in the results."""

    def __init__(self, simulation: LoadedSimulation) -> None:
        self._startups: dict[str, StartUp] = {str(each.target): each for each in simulation.spec.kubelet.startups}
        self._manifests: dict[str, Mapping[str, Any]] = {}
        self._models: dict[str, ApplicationModel] = {}
        self.local_volumes: dict[str, tuple[str, ...]] = {}
        """These are the names of the volumes on the node's disk, for each workload that has or had any."""
        self.tasks: dict[str, Task] = {}
        self.pod_tasks: dict[str, Task] = {}
        """This holds the tasks of pods that each have their own, by pod key."""
        self._endless = {each.owner for each in simulation.of("Pod") if is_kept(each)}
        """These Jobs are frozen or not simulated, so their pods keep their resources."""
        self._endless |= {each.described for each in simulation.of("Job") if is_kept(each)}
        for manifest in simulation.objects:
            self.learn(f"{manifest.kind} {manifest.key}", manifest.value)
        for job in simulation.of(*BATCH):
            if seconds := annotated_run_time(job):
                self.tasks[job.described] = Task(run=fixed(seconds))
        for entry in simulation.spec.demand:
            if entry.worker is not None and entry.target is not None and entry.target.kind == "ScaledJob":
                # A pod handles one message. It takes work only once the kubelet has seen it run, up to a relist later.
                waiting = (entry.worker.wait_per_message + simulation.spec.kubelet.pleg_relist) / SECOND
                self.tasks[str(entry.target)] = Task(run=fixed(entry.worker.cpu_per_message + waiting))
        for each in simulation.spec.workloads.tasks:
            self.tasks[str(each.target)] = Task(
                run=run_delay(each.run_time), cpu=each.cpu, memory=each.memory, wait=each.wait
            )

    def learn(self, name: str, manifest: Mapping[str, Any]) -> None:
        """Register the manifest of a workload or of a bare pod."""
        if spec := pod_spec_in(manifest):
            self._manifests[name] = spec
            self._models.pop(name, None)
            local = tuple(each.get("name", "") for each in entries(spec, "volumes") if is_local(each))
            if local or name in self.local_volumes:
                self.local_volumes[name] = local

    def task_of(self, name: str) -> Task | None:
        """Return the task of a Job's pods, or None for pods that run forever."""
        found = self.tasks.get(name)
        if found is None and Key.parse(name).kind in BATCH and name not in self._endless:
            return _DEFAULT_TASK
        return found

    def startup_of(self, name: str) -> StartUp | None:
        """Return the start-up settings of a workload, if it has any."""
        return self._startups.get(name)

    def of(self, name: str, pod: str = "") -> ApplicationModel:
        """Return the application of a workload, or of one pod of it that has work of its own."""
        if pod in self.pod_tasks:
            run = self.pod_tasks[pod].run
            return ApplicationModel(default=_container({}, NO_DELAY, NO_DELAY, run, finishes_in_grace=True))
        found = self._models.get(name)
        if found is None:
            found = self._models[name] = self._make(name)
        return found

    def _make(self, name: str) -> ApplicationModel:
        spec = self._manifests.get(name, {})
        startup, task = self._startups.get(name), self.task_of(name)
        start = start_delay(startup)
        stop = NO_DELAY if startup is None else fixed(startup.stop / SECOND)
        run = None if task is None else task.run
        containers: dict[str, ContainerModel] = {}
        for each in entries(spec, "initContainers"):
            is_sidecar = each.get("restartPolicy") == "Always"
            containers[each["name"]] = _container(each, NO_DELAY, NO_DELAY, None if is_sidecar else fixed(0.0))
        asks_for_time = (spec.get("terminationGracePeriodSeconds") or 0) > DEFAULT_GRACE
        for each in entries(spec, "containers"):
            containers[each["name"]] = _container(each, start, stop, run, finishes_in_grace=asks_for_time)
        return ApplicationModel(containers=containers, default=_container({}, start, stop, run))


def _container(
    manifest: Mapping[str, Any], start: Delay, stop: Delay, run: Delay | None, *, finishes_in_grace: bool = False
) -> ContainerModel:
    sleep = at(manifest, "lifecycle", "preStop", "sleep").get("seconds")
    return ContainerModel(
        finishes_in_grace=finishes_in_grace,
        start=start,
        stop=stop,
        run=run,
        stop_exit_code=0 if run is None else _TERMINATED,
        startup_probe=probe_of(manifest.get("startupProbe")),
        readiness_probe=probe_of(manifest.get("readinessProbe")),
        liveness_probe=probe_of(manifest.get("livenessProbe")),
        pull_policy=manifest.get("imagePullPolicy") or None,
        pre_stop=max(sleep, 0) * SECOND if isinstance(sleep, int) else 0,
    )
