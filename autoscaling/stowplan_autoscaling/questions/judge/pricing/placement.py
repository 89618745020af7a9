"""Find the pod of each workload of a simulation, and the node pools where it may run."""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np

from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless
from stowplan_autoscaling.inputs.gpus import gpus_in
from stowplan_autoscaling.questions.judge.checks.static import may_run
from stowplan_autoscaling.questions.runs.measures.footprints import amounts_of
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Node, Pod


CPU: Final = 0
MEMORY: Final = 1
GPUS: Final = 2
PODS: Final = 3
COMPUTE: Final = slice(CPU, MEMORY + 1)
"""These are the positions in an array of amounts, which are cores, bytes and counts."""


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


def size_of(pod: Pod) -> Floats:
    """Return the cores, bytes and GPUs that a pod requests."""
    requests = pod_requests(pod, use_status=False, pod_level=True)
    return np.array([requests.get("cpu", 0), requests.get("memory", 0), gpus_in(requests)], np.float64) / NANOS
