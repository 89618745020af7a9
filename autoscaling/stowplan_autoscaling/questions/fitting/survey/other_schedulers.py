"""Name, in the node map of a snapshot, the scheduler that a Pending pod waits for.

The simulation cannot, because it gives the pods of an unknown scheduler to the default one.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.results.node_map import MapPod, NodeMap
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME


def with_other_schedulers(node_map: NodeMap, objects: Sequence[Object]) -> NodeMap:
    """Return the map in which the `why` of a Pending pod begins with its scheduler, unless that is the default one."""
    manifests = {key_of(value).path: value for value in objects if value["kind"] == "Pod"}

    def named(pod: MapPod) -> MapPod:
        if pod.node or not pod.why:
            return pod
        scheduler = scheduler_name(manifests.get(pod.name, {}))
        if scheduler == DEFAULT_SCHEDULER_NAME:
            return pod
        return replace(pod, why=f"It asks for the scheduler {scheduler}, whose rules may differ. {pod.why}")

    return replace(node_map, pods=tuple(map(named, node_map.pods)))
