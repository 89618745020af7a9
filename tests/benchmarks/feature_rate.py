"""The rate of the scheduler core on pods with volumes, with devices, and on pods that preempt. Prints one JSON line.

    python tests/benchmarks/feature_rate.py volumes|devices|preemption NODES INITIAL PODS PERCENT

The workloads are those of upstream/features.go. As there, a pod with a volume or a claim counts once Reserve has taken
what it needs; a pod that preempts counts after its second cycle.
"""

import json
import sys
import time
from collections import deque
from pathlib import Path

import msgspec
from msgspec.structs import replace

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # as a program it has only its own folder on the path

from stowplan_operator.cli.benchmark.measure import prepared
from stowplan_operator.cli.benchmark.workloads import WORKLOADS
from stowplan_operator.garbage import relax_collector
from stowplan_scheduler.effects import Bind, DeleteVictim, PatchPodStatus, PreBind
from stowplan_scheduler.events import EffectDone, ObjectAdded, ObjectDeleted, ObjectUpdated
from stowplan_scheduler.kinds import BY_NAME
from stowplan_scheduler.objects import PodResourceClaim, PodStatus, Volume
from support import devices, storage

LARGE = devices.selectors(f'device.capacity["{devices.DRIVER}"].memory.compareTo(quantity("40Gi")) >= 0')
plain_pod = WORKLOADS["plain"][1]


def manifests(workload, nodes, pods):
    """What the API server holds besides nodes and pods."""
    if workload == "volumes":
        yield storage.storage_class("disk", zones=["zone-0", "zone-1"])
        yield from (storage.csi_node(f"node-{n}", 25) for n in range(nodes))
        yield from (storage.claim(f"claim-{n}", class_name="disk", size="10Gi") for n in range(pods))
    elif workload == "devices":
        yield devices.device_class()
        yield from (devices.gpus(f"node-{n}", 8, "80Gi") for n in range(nodes))
        for n in range(pods):
            yield devices.resource_claim(f"claim-{n}", devices.wanting(count=1 + n % 2, selectors=LARGE))


def pod_of(workload, number):
    pod, claim = plain_pod(number), f"claim-{number}"
    if workload == "volumes":
        spec = replace(pod.spec, volumes=msgspec.convert(storage.uses(claim), tuple[Volume, ...]))
    elif workload == "devices":
        spec = replace(pod.spec, resource_claims=(PodResourceClaim(name="gpu", resource_claim_name=claim),))
    else:
        (container,) = pod.spec.containers
        resources = replace(container.resources, requests={**container.resources.requests, "cpu": "8"})
        spec = replace(pod.spec, priority=100, containers=(replace(container, resources=resources),))
    return replace(pod, spec=spec)


def low_pod(number):
    """One of the four that fill a node."""
    pod, name = pod_of("preemption", number), f"low-{number}"
    return replace(
        pod,
        metadata=replace(pod.metadata, name=name, uid=name),
        spec=replace(pod.spec, priority=0, node_name=f"node-{number // 4}"),
        status=PodStatus(start_time="2023-11-14T22:13:20Z"),
    )


def place(scheduler, pod, now):
    """Whether the pod got a node."""
    effects = deque(scheduler.receive(ObjectAdded(pod), now))
    while effects or scheduler.has_work():
        for effect in scheduler.run_cycle(now) if not effects else [effects.popleft()]:
            if isinstance(effect, PreBind):
                return True
            if isinstance(effect, Bind):
                scheduler.receive(EffectDone(effect.id), now)
                return True
            if isinstance(effect, PatchPodStatus) and effect.reason and effect.nominated_node_name:
                pod = replace(pod, status=replace(pod.status, nominated_node_name=effect.nominated_node_name))
                effects += scheduler.receive(ObjectUpdated(pod), now)
            elif isinstance(effect, DeleteVictim):
                effects += scheduler.receive(EffectDone(effect.id), now)
                effects += scheduler.receive(ObjectDeleted(effect.victim), now)
    return False


def measure(workload, nodes, initial, pods, percent):
    scheduler = prepared("plain", nodes, percent)
    for manifest in manifests(workload, nodes, initial + pods):
        scheduler.receive(ObjectAdded(msgspec.convert(manifest, BY_NAME[manifest["kind"]].type)), 0)
    for number in range(4 * nodes if workload == "preemption" else 0):
        scheduler.receive(ObjectAdded(low_pod(number)), 0)
    for number in range(initial):
        place(scheduler, pod_of(workload, number), number)
    queue = [pod_of(workload, initial + number) for number in range(pods)]
    relax_collector()
    began, used = time.perf_counter(), time.process_time()
    placed = sum(place(scheduler, pod, initial + number) for number, pod in enumerate(queue))
    rates = {"pods_per_s": pods / (time.perf_counter() - began), "pods_per_cpu_s": pods / (time.process_time() - used)}
    return {"workload": workload, "nodes": nodes, "pods": pods, "placed": placed} | {
        k: int(v) for k, v in rates.items()
    }


if __name__ == "__main__":
    print(json.dumps(measure(sys.argv[1], *map(int, sys.argv[2:]))))
