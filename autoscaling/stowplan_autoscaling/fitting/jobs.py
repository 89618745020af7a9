"""Recorded Jobs: run times for CronJobs and for Jobs that were already running, arrivals for all others."""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from .history import History, Signal, largest
from .output import Output, duration, kibibytes, log_normal, quantity
from .snapshot import Key, Object, Owners, dig, key_of, owner_key, seconds_of
from .startups import SANDBOX, pod_seconds

_GENERATED: Final = re.compile(r"(-([a-z0-9]*[0-9][a-z0-9]*|[bcdfghjklmnpqrstvwxz]{5}))+$")
"""The end of a Job's name that tells runs apart: numbers, dates, hashes, and what generateName adds."""
_BY_CONTROLLER: Final = ("controller-uid", "job-name")
_JOB: Final = ("namespace", "job_name")


class Jobs:
    """What the history says of each Job."""

    def __init__(self, objects: Sequence[Object], history: History, owners: Owners, kubelet_delay: float) -> None:
        """`kubelet_delay`: seconds of spec.kubelet.containerStart, which the run adds to every pod."""
        self._history, self._owners, self._overhead = history, owners, SANDBOX + kubelet_delay
        self._kept = {key_of(each): each for each in objects if each["kind"] == "Job"}
        self.created = {
            key: seconds_of(dig(each, "metadata", "creationTimestamp")) or 0.0 for key, each in self._kept.items()
        }
        """When each Job of the snapshot or the history was created."""
        self.created |= self._by_job(Signal.JOB_CREATED)
        self._started, self._completed = self._by_job(Signal.JOB_STARTED), self._by_job(Signal.JOB_COMPLETED)
        self._parallelism, self._completions = (
            self._by_job(Signal.JOB_PARALLELISM),
            self._by_job(Signal.JOB_COMPLETIONS),
        )
        self._cpu = {owner_key(each): float(each.values.max()) for each in history.of(Signal.JOB_CPU)}
        self._memory = {owner_key(each): float(each.values.max()) for each in history.of(Signal.JOB_MEMORY)}
        self._pods = pod_seconds(history, Signal.POD_COMPLETED)

    def _by_job(self, signal: Signal) -> dict[Key, float]:
        return {Key("Job", *key): value for key, value in largest(self._history.of(signal), *_JOB).items()}

    def tasks(self, simulated: Mapping[Key, Object]) -> list[dict[str, Any]]:
        """spec.workloads.tasks: for the CronJobs that ran, and the Jobs that ran through the whole window."""
        runs: dict[Key, list[Key]] = defaultdict(list)
        for job in sorted(self.created):
            runs[self._owners.top(job)].append(job)
        found = []
        for key, jobs in runs.items():
            if key in simulated and key.kind == "CronJob" and (task := self._task(jobs)):
                found.append({"target": key.target, **task})
            elif key in simulated and key.kind == "Job" and self.created[key] < self._history.start:
                # Longer than the run with its settling.
                length = 2 * (self._history.end - self._history.start) + 3600
                found.append({"target": key.target, "runTime": {"median": duration(length)}})
        return found

    def arrivals(self, simulated: Mapping[Key, Object], out: Output) -> list[dict[str, Any]]:
        """Entries of spec.demand for the Jobs that came in the window and that no simulated CronJob makes."""
        history = self._history
        streams: dict[tuple[str, str], list[Key]] = defaultdict(list)
        for job, created in sorted(self.created.items()):
            owner = self._owners.top(job)
            if history.start <= created < history.end and not (owner.kind == "CronJob" and owner in simulated):
                streams[job.namespace, _GENERATED.sub("", job.name) if owner == job else owner.name].append(job)
        edges = np.arange(history.start, history.end + 2 * history.step, history.step).astype(np.float64)
        entries = []
        for (namespace, stem), jobs in streams.items():
            template, task = self._template(jobs, out), self._task(jobs)
            if template is None:
                out.warn(
                    "history: Jobs of {} are not replayed: neither their pods nor their requests are known",
                    f"{namespace}/{stem}",
                )
                continue
            if not task:
                out.warn("history: no Job of {} completed in the window: they run until its end", f"{namespace}/{stem}")
                task = {"runTime": {"median": duration(history.end - history.start)}}
            # Room for the number that the name of each Job ends with.
            name = out.name(namespace[:20], stem[:24], "jobs")
            counts = np.histogram([self.created[job] for job in jobs], edges)[0].astype(np.float64)
            series = out.series(f"jobs/{name}", edges[:-1], counts, interpolate=False)
            # A little more than one for each, so that rounding loses none.
            series |= {"per": duration(history.step), "scale": "1.000001"}
            body = {"namespace": namespace, "arrivals": "Even", **task, "template": template}
            entries.append({"name": name, "series": series, "jobs": body})
        return entries

    def _seconds(self, job: Key) -> list[float]:
        """How long its pods ran; without their times, the Job's time over its waves of pods."""
        found = self._pods.get(job, [])
        if not found and job in self._started and job in self._completed:
            waves = math.ceil((self._completions.get(job) or 1) / (self._parallelism.get(job) or 1))
            found = [(self._completed[job] - self._started[job]) / waves]
        return [max(seconds - self._overhead, 1.0) for seconds in found]

    def _task(self, jobs: Sequence[Key]) -> dict[str, Any]:
        """runTime, cpu and memory as far as they are known; empty if none of the Jobs completed."""
        seconds = {job: each for job in jobs if (each := self._seconds(job))}
        every = [value for each in seconds.values() for value in each]
        if not every:
            return {}
        task: dict[str, Any] = {"runTime": {**log_normal(every), "maximum": duration(max(every))}}
        if cores := [self._cpu[job] / float(np.mean(each)) for job, each in seconds.items() if job in self._cpu]:
            task["cpu"] = quantity(float(np.median(cores)))
        if sizes := [self._memory[job] for job in jobs if job in self._memory]:
            task["memory"] = kibibytes(float(np.median(sizes)))
        return task

    def _template(self, jobs: Sequence[Key], out: Output) -> Object | None:
        """The newest of these Jobs that the snapshot still has; otherwise one with the recorded requests."""
        newest = max(jobs, key=lambda job: (job in self._kept, self.created[job]))
        if newest in self._kept:
            spec = {
                name: value
                for name, value in self._kept[newest]["spec"].items()
                if name not in {"selector", "manualSelector", "suspend"}
            }
            labels = dig(spec, "template", "metadata", "labels") or {}
            own = {name: value for name, value in labels.items() if not name.endswith(_BY_CONTROLLER)}
            pod = {"metadata": {"labels": own, "annotations": dig(spec, "template", "metadata", "annotations") or {}}}
            return {"spec": {**spec, "template": {**spec["template"], **pod}}}
        members = set(jobs)
        found = [each for each in self._history.of(Signal.MOST_REQUESTED) if owner_key(each) in members]
        requests: dict[str, dict[str, str]] = defaultdict(dict)
        for (container, resource), amount in sorted(largest(found, "container", "resource").items()):
            requests[container][resource] = quantity(amount)
        if not requests:
            return None
        out.warn(
            "history: Jobs like {} are gone from the snapshot: they run with their recorded requests, on any node",
            newest,
        )
        containers = [{"name": name, "image": name, "resources": {"requests": each}} for name, each in requests.items()]
        counts = {"parallelism": self._parallelism.get(newest), "completions": self._completions.get(newest)}
        spec = {name: int(count) for name, count in counts.items() if count}
        return {"spec": {**spec, "template": {"spec": {"restartPolicy": "Never", "containers": containers}}}}
