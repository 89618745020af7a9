"""Find the pod of each workload of a simulation, and the node pools where it may run."""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

from .amounts import amounts_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Node, Pod


_PASSING_TAINTS: Final = ("node.kubernetes.io/", "karpenter.sh/disrupted", "ToBeDeletedByClusterAutoscaler")


class Placement:
    """The workloads of one simulation, by their names in results."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self.loaded = loaded
        self.owners = Owners(loaded.objects)
        self.workloads: dict[str, Manifest] = {
            manifest.described: manifest
            for manifest in loaded.objects
            if manifest.owner not in self.owners.objects and manifest.template
        }
        for group, pod in loaded.timeline.pods.values():
            self.workloads.setdefault(group, pod)
        self._pods: dict[str, Pod] = {}
        self._allowed: dict[bytes, tuple[str, ...]] = {}

    @cached_property
    def nodes(self) -> dict[str, Node]:
        """Return the nodes at the start by name, without serverless ones, which offer no room to other pods."""
        nodes = map(typed_object, self.loaded.of("Node"))
        return {node.metadata.name: node for node in nodes if not is_serverless(node.metadata.labels)}

    @cached_property
    def allocatable(self) -> dict[str, Floats]:
        """Return the cores, bytes, GPUs and pods of each node at the start."""
        return {name: amounts_of(node.status.allocatable) for name, node in self.nodes.items()}

    @cached_property
    def pool_of(self) -> dict[str, Pool]:
        """Return the pool of each node at the start that has one."""
        return {node: pool for pool in self.loaded.pools for node in pool.given}

    def nodes_for(self, workload: str) -> tuple[str, ...]:
        """Return the nodes at the start whose labels and taints allow a workload's pods."""
        pod = self.pod(workload)
        affinity = pod.spec.affinity and pod.spec.affinity.node_affinity
        rules = msgspec.json.encode((pod.spec.node_name, pod.spec.node_selector, pod.spec.tolerations, affinity))
        if rules not in self._allowed:
            self._allowed[rules] = tuple(name for name, node in self.nodes.items() if may_run(pod, node))
        return self._allowed[rules]

    def pod(self, workload: str) -> Pod:
        """Return a pod of a workload."""
        if workload not in self._pods:
            template = self.workloads[workload].template
            self._pods[workload] = pod_of(at(template, "metadata"), at(template, "spec"))
        return self._pods[workload]

    def pools(self, workload: str) -> list[Pool]:
        """Return the pools that could take a pod of a workload."""
        return [pool for pool in self.loaded.pools if not problem_of(self.pod(workload), pool, self._served)]

    @cached_property
    def _served(self) -> frozenset[str]:
        return frozenset(given_devices(self.loaded.objects).served)

    @cached_property
    def hosts(self) -> dict[str, Counter[str]]:
        """Return how many pods each workload has on each node at the start."""
        hosts: dict[str, Counter[str]] = defaultdict(Counter)
        for pod in self.loaded.of("Pod"):
            if node := at(pod.value, "spec").get("nodeName"):
                hosts[self.owners.top(pod)][node] += 1
        return hosts


def required_terms(workload: Manifest, rule: str) -> list[dict[str, Any]]:
    """Return the terms of a workload's required podAffinity or podAntiAffinity."""
    return entries(at(workload.pod_spec, "affinity", rule), "requiredDuringSchedulingIgnoredDuringExecution")


def may_run(pod: Pod, node: Node) -> bool:
    """Return whether the labels and the lasting taints of a node allow a pod."""
    taints = [each for each in node.spec.taints if not each.key.startswith(_PASSING_TAINTS)]
    if pod.spec.node_name:
        return pod.spec.node_name == node.metadata.name
    if find_untolerated_taint(taints, pod.spec.tolerations) is not None:
        return False
    affinity = None if pod.spec.affinity is None else pod.spec.affinity.node_affinity
    return required_node_affinity_matches(pod.spec.node_selector, affinity, node.metadata.labels, node.metadata.name)
