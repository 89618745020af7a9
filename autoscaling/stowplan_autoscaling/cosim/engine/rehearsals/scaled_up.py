"""Scale workloads up, and find the new nodes that have no room left for an operator's pods of each node."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection
from functools import reduce
from typing import NamedTuple

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .next_release import ReleaseRehearsal


class CrowdedNode(NamedTuple):
    """A new node on which less of a resource is free than those pods need. `example` is the workload of one."""

    resource: str
    needed: int
    example: str


class ScaledUpCluster(ReleaseRehearsal):
    """A cluster without load, whose node autoscaler launches the nodes for the given replicas."""

    def crowded_nodes(self, workloads: Collection[str]) -> list[CrowdedNode]:
        """Wait for the pods of these workloads, and return the new nodes that they fill. Raises CongestedError."""
        for name in workloads:
            self.settle(Key.parse(name))
        needs, provider = self._assembly.world.simulation.needs, self._assembly.provider
        used: dict[str, Counter[str]] = defaultdict(Counter)
        per_node: dict[str, Counter[str]] = defaultdict(Counter)
        examples, hosts = {}, set()
        for pod in self._server.all("Pod").values():
            if pod.is_terminal:
                continue
            node, workload = pod.spec.node_name, self._assembly.book.name_of(pod)
            requests = {**pod_requests(pod, use_status=False, pod_level=True), "pods": NANOS}
            used[node].update(requests)
            if needs.get(workload, ONE_POD).is_per_node:
                per_node[node].update(requests)
                examples[node] = workload
            elif workload in workloads:
                hosts.add(node)
        crowded = []
        for name, machine in provider.machines.items() if provider else ():
            present = machine.pool.given
            if name in present or name not in hosts or not present:
                continue
            # A new node gets what every present node of its pool has.
            for resource, needed in reduce(Counter.__and__, (per_node[node] for node in present)).items():
                if used[name][resource] + needed > parse_quantity(machine.type.allocatable.get(resource, 0)):
                    crowded.append(CrowdedNode(resource, needed, examples[min(present)]))
                    break
        return crowded
