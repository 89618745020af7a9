"""An hour of a pool whose four nodes of eight cores run the pods of a CI system."""

import json

import numpy as np

from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_operator.snapshot import SnapshotResult
from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.recording.contents import Days, Usage

from .recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container

HOUR = 3600
NODES = [f"ci-{number}" for number in range(4)]
PROTECTED = {"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
PRICES = b"instance_type,price\nsize-8,1\n"


class JobPool:
    """The cluster and its history. It has Karpenter, or with a `minimum` the Cluster Autoscaler."""

    def __init__(self, *, minimum=None, **disruption):
        self.cluster, self._signals = RecordedCluster(HOUR), {}
        label = "karpenter.sh/nodepool" if minimum is None else "eks.amazonaws.com/nodegroup"
        self._selector = {label: "ci"}
        for name in ("node-0", *NODES):
            self.cluster.node(name, labels=self._selector if name in NODES else None)
            self._record(Signal.NODES, 1, node=name)
        self.cluster.workload("web", [Life()], 0.1)
        self._record(Signal.CPU, 0.1, container="app", owner_kind="ReplicaSet", owner_name="web-abc")
        self.cluster.add(_node_pool(disruption) if minimum is None else _autoscaler_status(minimum))

    def _record(self, signal, amount, since=0, **labels):
        times = START + np.arange(since, HOUR + 1, 30.0)
        series = Series({"namespace": NAMESPACE, **labels}, times, np.full(len(times), float(amount)))
        self._signals.setdefault(signal, []).append(series)

    def run(self, pods, *, cpu=1, annotations=PROTECTED, **spec):
        """Add a Job for each (node, first minute, minutes), and return the pool. The snapshot has the finished Jobs."""
        spec |= {"restartPolicy": "Never", "containers": [container("main", str(cpu))], "nodeSelector": self._selector}
        template = {"metadata": {"annotations": annotations}, "spec": spec}
        for number, (node, minute, minutes) in enumerate(pods):
            name, began, ended = f"build-{1000 + number}", 60 * minute, 60 * (minute + minutes)
            job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": NAMESPACE}}
            status = {"conditions": [{"type": "Complete", "status": "True"}]}
            self.cluster.add(job | {"spec": {"template": template}, "status": status}, began)
            labels = {"pod": f"{name}-x", "uid": name, "owner_kind": "Job", "owner_name": name}
            times = dict.fromkeys(("created", "scheduled"), began) | dict.fromkeys(("appeared", "first"), max(began, 0))
            for fact, time in (times | dict.fromkeys(("last", "completed", "vanished"), ended)).items():
                self._record(Signal.ONE_OFF_PODS, START + time, HOUR, fact=fact, **labels)
            self._record(Signal.ONE_OFF_PODS, 1, HOUR, fact="node", node=node, **labels)
            self._record(Signal.ONE_OFF_PODS, cpu, HOUR, fact="requests", container="main", resource="cpu", **labels)
        return self

    @property
    def history(self):
        return History(start=START, end=START + HOUR, step=30, coarse_step=90, rate_window=90, signals=self._signals)


def in_turn(nodes=NODES, minutes=10, count=25):
    """Return a pod every two minutes. The nodes take turns, as they do under the default scheduler."""
    return [(nodes[number % len(nodes)], 2 * number, minutes) for number in range(count)]


def record_spread_jobs(folder):
    """Write hour.stowplan and prices.csv: a wave has left four nodes, which later pods keep without need."""
    wave = [(node, -6, 14) for node in NODES]
    pool = JobPool(consolidateAfter="5m").run([*wave, *in_turn(minutes=14, count=30)])
    history = pool.history
    usage = Usage(
        lookback=HOUR,
        days=Days(first=history.start, typical=history.end, peak=None),
        history=LongHistory((), (), (), (), (), (), history),
    )
    contents = Contents(
        taken=history.end, objects=pool.cluster.objects, listing=SnapshotResult(), histories=[history], usage=usage,
        is_generated=True,
    )  # fmt: skip
    with (folder / "hour.stowplan").open("wb") as file:
        write_recording(contents, file)
    (folder / "prices.csv").write_bytes(PRICES)


def _node_pool(disruption):
    template = {"requirements": [{"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["size-8"]}]}
    spec = {"template": {"spec": template}, "disruption": {"consolidateAfter": "1m", **disruption}}
    return {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "ci"}, "spec": spec}


def _autoscaler_status(minimum):
    counts = {"registered": {"total": len(NODES), "ready": len(NODES)}}
    health = {"status": "Healthy", "nodeCounts": counts, "minSize": minimum, "maxSize": 10}
    groups = [{"name": "eks-ci-1ac2b3d4-0000-4e5f-8a9b-0c1d2e3f4a5b", "health": health}]
    meta = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    data = {"status": json.dumps({"autoscalerStatus": "Running", "nodeGroups": groups})}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}
