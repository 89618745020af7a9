"""This module fits run times for the simulated CronJobs and Jobs. The pods of all other Jobs arrive as recorded."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.timeline import Scale
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.output import duration, kibibytes, log_normal, quantity
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, created_at, dig

from .pod_runs import PodRun


def is_simulated(run: PodRun, simulated: Mapping[Key, Object], owners: Owners, history: History, settle: int) -> bool:
    """Return whether a controller of the run creates this pod, so that replaying it would count it twice."""
    start = history.start
    if run.owner.kind != "Job":
        return False
    if run.owner in simulated and created_at(simulated[run.owner]) < start:
        return True
    top = owners.top(run.owner)
    if top not in simulated or top == run.owner or dig(simulated[top], "spec", "suspend"):
        return False
    if run.created < max(start - settle, _birth(simulated[top], history)):
        return False
    # A Job that was started from a CronJob by hand does not have the scheduled time in its name.
    return top.kind != "CronJob" or run.owner.name.removeprefix(f"{top.name}-").isdigit()


def _birth(value: Object, history: History) -> float:
    """Return the creation time of a CronJob that was created in the window, and otherwise 0."""
    created = created_at(value) if value["kind"] == "CronJob" else 0.0
    return created if history.start < created < history.end else 0.0


def cron_job_births(simulated: Mapping[Key, Object], history: History) -> Iterator[Scale]:
    """Yield the changes that keep a CronJob out of the run until it was created."""
    for key, value in simulated.items():
        if key.kind == "CronJob" and (created := _birth(value, history)):
            yield Scale(at=0, workload=str(key), replicas=0)
            yield Scale(at=created - history.start, workload=str(key), replicas=1)


def job_tasks(
    runs: Sequence[PodRun], simulated: Mapping[Key, Object], owners: Owners, history: History, overhead: float
) -> list[dict[str, Any]]:
    """Return spec.workloads.tasks. `overhead` is the seconds that the simulated kubelet adds to each pod."""
    by_owner: dict[Key, list[PodRun]] = defaultdict(list)
    for run in runs:
        if run.began is not None:
            by_owner[owners.top(run.owner)].append(run)
    tasks = []
    for key, value in simulated.items():
        own = by_owner.get(key, [])
        if key.kind == "CronJob" and own:
            over = [run for run in own if run.is_over] or own
            seconds = [max(run.ended - (run.began or 0.0) - overhead, 1.0) for run in over]
            run_time = {**log_normal(seconds), "maximum": duration(max(seconds))}
        elif key.kind == "Job" and owners.top(key) == key and created_at(value) < history.start:
            # The Job ran through the whole window, so it must outlast the run and its settling time.
            run_time = {"median": duration(2 * (history.end - history.start) + 3600)}
        else:
            continue
        task: dict[str, Any] = {"target": key.target, "runTime": run_time}
        if measured := [(run.cpu, run.memory) for run in own if run.memory]:
            cpu, memory = np.median(measured, axis=0).tolist()
            task |= {"cpu": quantity(cpu), "memory": kibibytes(memory)}
            if (peak := max(run.memory for run in own)) > memory:
                task["peakMemory"] = kibibytes(peak)
        tasks.append(task)
    return tasks
