"""EKS Fargate bills for the size of each pod, whatever its node reports.

The sizes follow "Fargate Pod configuration" in the EKS user guide.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import FARGATE
from stowplan_autoscaling.inputs.prices.reservations import GIB
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

_PER_CPU: Final = 0.04048
_PER_GB: Final = 0.004445
"""These prices are USD per hour for Linux on x86 in us-east-1."""
_OWN_MEMORY: Final = 0.25
_SIZES: Final[dict[float, Sequence[float]]] = {
    0.25: (0.5, 1, 2),
    0.5: range(1, 5),
    1: range(2, 9),
    2: range(4, 17),
    4: range(8, 31),
    8: range(16, 61, 4),
    16: range(32, 121, 8),
}
"""These GB of memory are sold with each number of vCPUs."""
_PROVISIONED: Final = re.compile(r"(\d{1,3}(?:\.\d+)?)vCPU (\d{1,3}(?:\.\d+)?)GB")

FARGATE_WARNING: Final = (
    f"estimated prices: Fargate pods cost {_PER_CPU} USD per vCPU and {_PER_GB} per GB an hour, as in us-east-1. "
    "Their number and size stay as in the snapshot"
)


def fargate_prices(objects: Sequence[Manifest]) -> dict[str, float]:
    """Return the hourly price of each Fargate node, which is that of its one pod."""
    nodes = (each for each in objects if each.kind == "Node")
    prices = {each.name: 0.0 for each in nodes if FARGATE in labels_of_node(each).items()}
    for pod in objects if prices else ():
        if pod.kind == "Pod" and (node := at(pod.value, "spec").get("nodeName")) in prices:
            cpus, memory = _size(pod)
            prices[node] = round(cpus * _PER_CPU + memory * _PER_GB, 6)
    return prices


def _size(pod: Manifest) -> tuple[float, float]:
    if stated := _PROVISIONED.fullmatch(str(at(pod.value, "metadata", "annotations").get("CapacityProvisioned"))):
        return float(stated[1]), float(stated[2])
    requests = pod_requests(pod_of({}, pod.value["spec"]), use_status=False, pod_level=True)
    cpus, memory = requests.get("cpu", 0) / NANOS, requests.get("memory", 0) / GIB + _OWN_MEMORY
    sizes = ((size, gb) for size, choices in _SIZES.items() for gb in choices if size >= cpus and gb >= memory)
    return next(sizes, (cpus, memory))
