"""Which pod is on which node at one moment. Amounts are cores and bytes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from .levels import rounded
from .report import ReportPart

NODE_MAP_FILE: Final = "data/node-map.json"


class MapNode(ReportPart, frozen=True, kw_only=True):
    """A node with its allocatable resources. `monthly` is its list price, and `state` is that of `NodeSample`."""

    name: str
    pool: str = ""
    zone: str = ""
    instance_type: str = ""
    capacity_type: str = ""
    cpu: float = 0.0
    memory: int = 0
    pods: int = 0
    gpus: int = 0
    monthly: float | None = None
    state: str = "Ready"


class MapPod(ReportPart, frozen=True, kw_only=True, omit_defaults=True):
    """A pod with its requests. `name` is namespace/name. A Pending pod has no `node`, and a bare pod no `workload`.

    `why` says what the scheduler's filters make of the pod. Only Pending pods and those that --only names have it.
    """

    name: str
    workload: str = ""
    node: str = ""
    cpu: float = 0.0
    memory: int = 0
    gpus: int = 0
    cpu_used: float | None = None
    memory_used: int | None = None
    why: str = ""

    @property
    def namespace(self) -> str:
        """Return the pod's namespace."""
        return self.name.partition("/")[0]

    @property
    def owner(self) -> str:
        """Return the name that findings give the pod's workload, or the pod itself if it has none."""
        return self.workload or f"Pod {self.name}"

    @property
    def belongs_to_node(self) -> bool:
        """Return whether it is a DaemonSet's pod or a static pod, for which the scheduler has no choice of nodes."""
        return self.workload.startswith(("DaemonSet ", "Node "))


class NodeMap(ReportPart, frozen=True, kw_only=True):
    """The nodes of a cluster, and the pods that have not ended."""

    nodes: tuple[MapNode, ...]
    pods: tuple[MapPod, ...]


class AskedObjects(ReportPart, frozen=True, kw_only=True):
    """The nodes and pods of the snapshot that --only names. `hosted` are the pods on those nodes."""

    nodes: tuple[MapNode, ...] = ()
    pods: tuple[MapPod, ...] = ()
    hosted: tuple[MapPod, ...] = ()

    def includes(self, name: str) -> bool:
        """Return whether an object is one of these, or is the workload of one. A node's DaemonSets do not count."""
        if any(name == f"Node {node.name}" for node in self.nodes):
            return True
        if any(name in {pod.owner, f"Pod {pod.name}"} for pod in self.pods):
            return True
        return not name.startswith("DaemonSet ") and any(name == pod.owner for pod in self.hosted)


class Usage(NamedTuple):
    """The cores and bytes that some pods use together. None is not known."""

    cpu: float | None
    memory: float | None


def with_usage(pods: Sequence[MapPod], usage: Mapping[str, Usage]) -> list[MapPod]:
    """Return the pods with their part of the usage of their `owner`, in proportion to their requests.

    Neither a history nor a run keeps the usage of each pod.
    """
    placed: dict[str, list[MapPod]] = defaultdict(list)
    for pod in pods:
        if pod.node:
            placed[pod.owner].append(pod)
    requests = {owner: (sum(pod.cpu for pod in own), sum(pod.memory for pod in own)) for owner, own in placed.items()}
    result = []
    for pod in pods:
        if not pod.node or pod.owner not in usage:
            result.append(pod)
            continue
        used, (cpu, memory), count = usage[pod.owner], requests[pod.owner], len(placed[pod.owner])
        cpu_share = pod.cpu / cpu if cpu else 1 / count
        memory_share = pod.memory / memory if memory else 1 / count
        result.append(
            replace(
                pod,
                cpu_used=None if used.cpu is None else rounded(used.cpu * cpu_share),
                memory_used=None if used.memory is None else round(used.memory * memory_share),
            )
        )
    return result


def read_node_map(folder: Path) -> NodeMap | None:
    """Return the map of the snapshot in a results directory, or None if it has none."""
    try:
        return msgspec.json.decode((folder / NODE_MAP_FILE).read_bytes(), type=NodeMap)
    except (OSError, msgspec.DecodeError):
        return None
