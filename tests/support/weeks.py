"""Two weeks of a small cluster that end on a Monday at 08:00, as a recording. No Prometheus is needed."""

import time
from dataclasses import replace

import numpy as np

from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container, hpa

HOUR, DAY, MIB = 3600, 86_400, 2**20
END = START
MONDAY = END - 8 * HOUR - 14 * DAY


def on_days(days, high, low, hours=(10, 14)):
    """Return a function of Unix times that is `high` in some hours of these days. Day 0 is the first Monday."""

    def level(times):
        day, second = np.divmod(times - MONDAY - 1, DAY)
        return np.where(np.isin(day, days) & (second >= hours[0] * HOUR) & (second < hours[1] * HOUR), high, low)

    return level


def on_weekdays(high, low, **more):
    return on_days([0, 1, 2, 3, 4, 7, 8, 9, 10, 11], high, low, **more)


def at(level, times):
    return np.broadcast_to(level(times) if callable(level) else level, times.shape).astype(float)


class TwoWeeks:
    """Deployments whose pods request 500m, on fixed nodes of four cores."""

    def __init__(self, nodes=3, *, days=14, hole=(0, 0)):
        """Prometheus keeps `days`, and has no sample between the two Unix times of `hole`."""
        self._days, self._hole = days, hole
        self.cluster, self.nodes, self._series = RecordedCluster(0), nodes, []
        for number in range(nodes):
            self.cluster.node(f"node-{number}", cpu=4, created=-30 * DAY)
            self.record(Signal.NODES, 1, node=f"node-{number}")

    def record(self, signal, level, since=0, **labels):
        """Add a series, which has no sample where its level is NaN."""
        self._series.append((signal, level, since, labels))

    def app(self, name, cpu, *, memory=100 * MIB, pods=2, replicas=None, scaler=None, limits=None, since=0):
        """Add a Deployment. `scaler` has the arguments of its HPA, whose target is 50%."""
        box = container()
        box["resources"]["limits"] = limits or {}
        lives = [Life(-2 * DAY, -2 * DAY + 10, node=f"node-{number % self.nodes}") for number in range(pods)]
        self.cluster.workload(name, lives, 0.0, containers=[box])
        if scaler is not None:
            self.cluster.add(hpa(name, 50, **scaler))
            replicas = replicas or (lambda times: np.maximum(np.ceil(at(cpu, times) / 0.25), pods))
        owner = {"namespace": NAMESPACE, "owner_kind": "ReplicaSet", "owner_name": f"{name}-abc", "container": "app"}
        self.record(Signal.CPU, cpu, since, **owner)
        for signal in (Signal.MEMORY, Signal.LARGEST_MEMORY, Signal.PEAK_MEMORY):
            self.record(signal, memory, since, **owner)
        self.record(Signal.DEPLOYMENT_REPLICAS, replicas or pods, since, namespace=NAMESPACE, deployment=name)
        return self

    def release(self, name, *times):
        """Give a Deployment's CPU to another ReplicaSet before each of some Unix times."""
        (own,) = (row for row in self._series if row[0] is Signal.CPU and row[3]["owner_name"] == f"{name}-abc")
        self._series.remove(own)
        _, cpu, since, labels = own
        for number, end in enumerate(times):
            old = labels | {"owner_name": f"{name}-v{number}"}
            self.record(Signal.CPU, lambda now, end=end: np.where(now < end, at(cpu, now), np.nan), since, **old)
            owner = {"namespace": NAMESPACE, "owner_kind": "Deployment", "owner_name": name}
            self.record(Signal.REPLICASET_OWNERS, 1, replicaset=old["owner_name"], **owner)
            since = end
        self.record(Signal.CPU, cpu, since, **labels)
        return self

    def without(self, word):
        """Drop the series of each signal that has a word in its name, such as MEMORY."""
        self._series = [row for row in self._series if word not in row[0].name]
        return self

    def _history(self, length):
        history = History(start=END - length, end=END, step=300, coarse_step=900, rate_window=300)
        signals, (first, last) = {}, self._hole
        is_kept = (history.times >= END - self._days * DAY) & ((history.times <= first) | (history.times > last))
        for signal, level, since, labels in self._series:
            values = at(level, history.times)
            if (there := is_kept & (history.times >= since) & ~np.isnan(values)).any():
                signals.setdefault(signal, []).append(Series(labels, history.times[there], values[there]))
        return replace(history, signals=signals)

    def write(self, path, *, with_levels=True, failure="", window=DAY, age=None):
        """With an `age` in seconds, it is the recording of a real cluster that was taken so long ago."""
        contents = Contents(
            taken=END if age is None else int(time.time()) - age, is_generated=age is None,
            objects=self.cluster.objects, listing=SnapshotResult(), histories=[self._history(window)],
            usage=None, levels=self._history(14 * DAY) if with_levels and not failure else None,
            levels_absence=failure, levels_failed=bool(failure),
        )  # fmt: skip
        with path.open("wb") as file:
            write_recording(contents, file)
        return str(path)
