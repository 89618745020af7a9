"""Print the CPU time of a pool's scan of 1,000 nodes: PYTHONPATH=tests python -m benchmarks.pool_scans.

Before each scan, ten nodes report their status, and one gets another annotation.
"""

import asyncio
import time
from statistics import median
from types import SimpleNamespace

import msgspec

from stowplan_operator.api.call import Reply
from stowplan_operator.api.store import ObjectStore
from stowplan_operator.handlers.node_pools.engine.controller import PoolController
from stowplan_operator.handlers.node_pools.engine.settings import PoolSettings
from stowplan_operator.handlers.node_pools.engine.view import ClusterView, LivePod
from stowplan_scheduler.objects import Node

NODES, SCANS = 1000, 15


def node(number, machines, zones):
    machine, name = machines[number % len(machines)], f"node-{number}"
    labels = {
        "karpenter.sh/nodepool": "main",
        "kubernetes.io/hostname": name,
        "node.kubernetes.io/instance-type": machine["name"],
        "topology.kubernetes.io/zone": zones[number % len(zones)],
        **{f"example.com/label-{index}": "same" for index in range(20)},
    }
    status = dict.fromkeys(("capacity", "allocatable"), machine["capacity"])
    status["conditions"] = [{"type": "Ready", "status": "True"}]
    return {"metadata": {"name": name, "uid": name, "labels": labels, "resourceVersion": "1"}, "status": status}


def pod(name, app, cpu, node_name=""):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": app, "uid": app, "controller": True}
    return {
        "metadata": {
            "namespace": "shop",
            "name": name,
            "uid": name,
            "ownerReferences": [owner],
            "resourceVersion": "1",
        },
        "spec": {"nodeName": node_name, "containers": [{"name": "app", "resources": {"requests": {"cpu": cpu}}}]},
        "status": {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]},
    }


async def not_found(call):
    return Reply(status=404)


async def seconds_per_scan(types, zones, pending):
    machines = [
        {"name": f"type-{index}", "price": "1", "capacity": {"cpu": "4", "memory": f"{16 + index}Gi", "pods": "110"}}
        for index in range(types)
    ]
    pool = SimpleNamespace(
        name="main", uid="main", generation=1, spec={"machines": machines, "zones": zones, "max": 2000}
    )
    nodes = [node(number, machines, zones) for number in range(NODES)]
    pods = [pod(f"web-{number}", "web", "1", f"node-{number % NODES}") for number in range(3 * NODES)]
    pods += [pod(f"job-{number}", f"job-{number % 3}", "2") for number in range(pending)]
    view, store = ClusterView(), ObjectStore()
    view.take("Pod", ObjectStore().replace(msgspec.convert(pods, list[LivePod]), "1"), 1)
    controller = PoolController(SimpleNamespace(call=not_found), view, PoolSettings(), "system", lambda _: None)
    times = []
    for scan in range(2, SCANS + 2):
        for changed in nodes[10 * scan : 10 * scan + 10]:
            changed["metadata"]["resourceVersion"] = str(scan)
        nodes[10 * scan]["metadata"]["annotations"] = {"scan": str(scan)}
        view.take("Node", store.replace(msgspec.convert(nodes, list[Node]), str(scan)), scan)
        began = time.process_time()
        await controller.scan([pool], (1_800_000_000 + 10 * scan) * 10**9)
        times.append(time.process_time() - began)
    assert controller.reports["main"].figures.add == pending // 2
    return median(times)


if __name__ == "__main__":
    for types, zones in ((1, ["a"]), (20, ["a", "b", "c"])):
        for pending in (0, 30):
            seconds = asyncio.run(seconds_per_scan(types, zones, pending))
            print(f"types: {types}, zones: {len(zones)}, Pending pods: {pending}: {1000 * seconds:.1f} ms")
