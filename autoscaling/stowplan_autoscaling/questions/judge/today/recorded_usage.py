"""Work out each workload's pods and their usage over time from the recording, without a run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.owners import at, job_spec_in
from stowplan_autoscaling.cosim.loading.queries.job_groups import runs_by_group
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import load_zone, parse_schedule
from stowplan_autoscaling.inputs.keys import runs_on_every_node
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.demand import Demand
    from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster


class UsageSeries(NamedTuple):
    """The pods of a workload at each sample, and the cores and bytes that they used together."""

    pods: Floats
    cpu: Floats
    memory: Floats


class RecordedUsage:
    """The workloads of a cluster, sampled at the same `seconds` as a run would sample them."""

    def __init__(self, cluster: RecordedCluster) -> None:
        self._cluster, self._loaded = cluster, cluster.placement.loaded
        spec = self._loaded.spec
        self.seconds: Floats = np.arange(0, spec.duration + 1, spec.sampling.period) / SECOND
        self._tasks = {str(task.target): task for task in spec.workloads.tasks}
        self._one_off_pods = runs_by_group(self._loaded)
        self._demand: dict[str, list[Demand]] = defaultdict(list)
        for entry in spec.demand:
            self._demand[str(entry.target)].append(entry)

    def of(self, workload: str) -> UsageSeries:
        """Return the series of a workload. Usage that was not recorded is zero."""
        pods = self.pods(workload)
        cpu, memory = np.zeros((2, len(pods)))
        if (task := self._tasks.get(workload)) is not None:
            cpu += pods * float(task.cpu or 0)
            memory += pods * (task.memory or 0)
        for run in self._one_off_pods.get(workload, ()):
            running = slice(*np.searchsorted(self.seconds, (run.at, run.at + run.seconds)))
            cpu[running] += run.cpu
            memory[running] += run.memory
        for entry in self._demand[workload]:
            if entry.costs is None:
                continue
            load = self._loaded.loads[entry.name]
            work = load.curve.values(self.seconds) * (pods > 0) if load.curve else 0.0
            cpu += pods * float(entry.costs.idle_cpu)
            memory += pods * (load.memory.values(self.seconds) if load.memory else entry.costs.memory)
            if entry.usage is not None:
                cpu += work
                memory += work * entry.usage.memory_per_core
            elif entry.worker is not None:
                cpu += work * float(entry.worker.cpu_per_message)
        return UsageSeries(pods, cpu, memory)

    def pods(self, workload: str) -> Floats:
        """Return the number of a workload's pods at each sample."""
        placement = self._cluster.placement
        if runs_on_every_node(workload):
            nodes = self._cluster.node_counts.at(self.seconds)
            return np.rint(nodes * len(placement.nodes_for(workload)) / max(len(placement.nodes), 1))
        if placement.workloads[workload].kind == "CronJob" and workload in self._tasks:
            return Held.counting(self._scheduled_pods(workload)).at(self.seconds)
        return self._cluster.requested[workload].pods.at(self.seconds)

    def _scheduled_pods(self, cron_job: str) -> Iterator[tuple[float, float]]:
        """Yield the seconds at which each pod of a CronJob begins and ends, if it takes its usual time."""
        workload = self._cluster.placement.workloads[cron_job].value
        spec, start = at(workload, "spec"), self._loaded.spec.start
        try:
            schedule = parse_schedule(str(spec.get("schedule")), load_zone(spec.get("timeZone") or ""))
        except ScheduleError:
            return
        job = job_spec_in(workload)
        at_once = job.get("parallelism") or 1
        length = self._tasks[cron_job].run_time.median * (job.get("completions") or at_once) // at_once
        pause = 0 if spec.get("concurrencyPolicy") in {None, "Allow"} else length
        due = None if spec.get("suspend") else schedule.next(start - 1)
        while due is not None and due < start + self._loaded.spec.duration:
            yield from [((due - start) / SECOND, (due + length - start) / SECOND)] * at_once
            due = schedule.next(due + pause)
