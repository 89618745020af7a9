"""Measure a worker's resident memory while pods with ever-new labels, selectors and requests come and go.

    python tests/benchmarks/worker_memory.py [--pods 100000] [--nodes 1000]

The worker's state machine runs three profiles, one of them a shadow, with its metrics but without an API server.
Exits with 1 if the peak exceeds the memory request of a worker's pod, or if the last third of the run adds over 5%.
"""

import argparse
import resource
import sys
import time
from collections import deque
from itertools import count
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import msgspec
import numpy as np
from msgspec.structs import replace

import stowplan_operator.worker.runner  # noqa: F401 - a worker's imports are part of its memory
from stowplan_operator.garbage import relax_collector
from stowplan_operator.worker.machine import WorkerMachine
from stowplan_operator.worker.measures import Measures
from stowplan_operator.worker.metrics import WorkerMetrics
from stowplan_operator.worker.requests import Answer, BindPod
from stowplan_operator.worker.settings import Mode
from stowplan_scheduler.events import WATCHED
from stowplan_scheduler.objects import Pod
from support.machines import MILLISECOND, Changed, profile, settings, small, the

REQUEST_MIB = 256
RUNNING_PODS = 100
ZONE, HOSTNAME = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
SCHEDULERS = ("pack", "spread", "default-scheduler")


def unique_pod(number):
    """Return a pod that shares no label value, selector, toleration, image or request with another."""
    name = f"job-{number}"
    selector = {"matchLabels": {"job": name}}
    requests = {"cpu": "10m", "memory": f"{10_000 + number}Ki"}
    anti_affinity = [{"topologyKey": HOSTNAME, "labelSelector": selector}]
    spec = {
        "schedulerName": SCHEDULERS[number % len(SCHEDULERS)],
        "containers": [{"name": "main", "image": f"job:{number}", "resources": {"requests": requests}}],
        "tolerations": [{"key": name, "operator": "Exists"}],
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": anti_affinity}},
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector}
        ],
    }
    metadata = {"name": name, "namespace": "default", "uid": name, "labels": {"job": name}}
    return msgspec.convert({"metadata": metadata, "spec": spec}, Pod)


def churn(nodes, make_pod=unique_pod, alive=RUNNING_PODS):
    """Bind one new pod and delete the oldest at each step. Yield the worker's machine."""
    measures = Measures(WorkerMetrics(), time.monotonic_ns)
    machine = WorkerMachine(
        settings(profile("pack"), profile("spread"), profile("trial", Mode.SHADOW)),
        np.random.default_rng(0),
        start=0,
        hooks=measures,
        on_story=measures.on_story,
        on_observe=measures.on_observe,
    )
    for number in range(nodes):
        node = small(f"node-{number}", "8", **{HOSTNAME: f"node-{number}", ZONE: f"zone-{number % 3}"})
        machine.changed(Changed("ADDED", None, node), 0)
    for kind in WATCHED:
        machine.heard(kind, 0, 0)
    machine.lead(1, 0, 0)
    running = deque()
    for number in count():
        now, pod = number * 100 * MILLISECOND, make_pod(number)
        machine.changed(Changed("ADDED", None, pod), now)
        node_name = f"node-{number % nodes}"
        if pod.spec.scheduler_name in machine.settings.active:
            bind = the(BindPod, machine.tick(now))
            machine.answered(Answer(id=bind.id, status=201), now)
            node_name = bind.node
        running.append(replace(pod, spec=replace(pod.spec, node_name=node_name)))
        machine.changed(Changed("MODIFIED", pod, running[-1]), now)
        if len(running) > alive:
            machine.changed(Changed("DELETED", running.popleft(), None), now)
        yield machine


def peak_mib():
    unit = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit / 2**20


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pods", type=int, default=100_000)
    parser.add_argument("--nodes", type=int, default=1000)
    arguments = parser.parse_args()
    steps, peaks = churn(arguments.nodes), []
    next(steps)
    relax_collector()
    batch = arguments.pods // 10
    for tenth in range(1, 11):
        for _ in range(batch):
            next(steps)
        peaks.append(peak_mib())
        print(f"{tenth * batch:>8} pods {peaks[-1]:>5.0f} MiB", flush=True)
    return int(peaks[-1] > min(REQUEST_MIB, 1.05 * peaks[6]))


if __name__ == "__main__":
    sys.exit(main())
