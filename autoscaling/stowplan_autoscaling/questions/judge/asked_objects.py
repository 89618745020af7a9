"""Check the names of --only, and look up the nodes and pods among them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TypeVar

from stowplan_autoscaling.cosim.results.node_map import AskedObjects, read_node_map
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.selection import NODE_PREFIX, POD_PREFIX, check_selection, named

_Object = TypeVar("_Object")


def asked_objects(only: Sequence[str], workloads: Sequence[Key], source: str) -> AskedObjects | None:
    """Return the nodes and pods that are named, from the snapshot beside a Simulation file. Raises InputError.

    If a namespace is called "node" or "pod", its workloads come first.
    """
    paths = {key.path for key in workloads}
    objects = [name for name in dict.fromkeys(only) if name.startswith((NODE_PREFIX, POD_PREFIX)) and name not in paths]
    check_selection("--only", [name for name in only if name not in objects], workloads)
    if not objects:
        return None
    node_map = read_node_map(Path(source).parent)
    if node_map is None:
        message = (
            f"{shown(objects[0])} asks about the cluster as it is: leave out the change, or name a namespace or "
            "namespace/name of a workload"
        )
        raise InputError("--only", "", "", message)
    nodes = _found(named(NODE_PREFIX, objects), {node.name: node for node in node_map.nodes}, "node")
    pods = _found(named(POD_PREFIX, objects), {pod.name: pod for pod in node_map.pods}, "running or Pending pod")
    hosts = {node.name for node in nodes}
    return AskedObjects(nodes=nodes, pods=pods, hosted=tuple(pod for pod in node_map.pods if pod.node in hosts))


def _found(names: Sequence[str], known: Mapping[str, _Object], kind: str) -> tuple[_Object, ...]:
    for name in names:
        if name not in known:
            raise InputError("--only", "", "", f"the snapshot has no {kind} {shown(name)}{near(name, sorted(known))}")
    return tuple(known[name] for name in names)
