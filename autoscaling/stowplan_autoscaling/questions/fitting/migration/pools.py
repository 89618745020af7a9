"""Writes the NodePool and the node class that replace a node group, and finds the selectors that they cannot meet."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import shared_taints
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS, cloud_named, cloud_of
from stowplan_autoscaling.inputs.ecosystem.clouds.other import UNKNOWN
from stowplan_autoscaling.inputs.ecosystem.clouds.records import KarpenterProvider
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.prices import hardware
from stowplan_autoscaling.inputs.prices.generic import inferred
from stowplan_autoscaling.inputs.prices.reservations import PODS, WINDOWS, NodeSettings, capacity_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, amount_of, dig
from stowplan_autoscaling.supply.karpenter.labels import WELL_KNOWN, normalized
from stowplan_autoscaling.supply.pools import (
    ARCH_LABEL,
    CAPACITY_TYPE_LABEL,
    INSTANCE_TYPE_LABEL,
    KARPENTER_POOL_LABEL,
    OS_LABEL,
)
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.selectors import NodeQuery

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import Pool

_OF_DRIVERS: Final = re.compile(r"topology\.[^/]*(csi\.[^/]*|gke\.io|k8s\.aws)/")
_RESERVED: Final = re.compile(r"kubernetes\.io/hostname$|([^/]*\.)?(karpenter\.[^/]*|stowplan\.io)/")
_OF_USERS: Final = ("node.kubernetes.io/", "node-restriction.kubernetes.io/", "kops.k8s.io/")
_OF_PLATFORMS: Final = re.compile(
    r"([^/]*\.)?(kubernetes\.io|k8s\.io|amazonaws\.com|eksctl\.io|google\.com|gke\.io|azure\.com|k8s\.aws)/"
)
"""A NodePool keeps these labels only if pods select them."""
_WITHOUT_GROUP: Final = "To move only other groups, plan with a snapshot that lacks this group's nodes and workloads"


def is_automatic(label: str) -> bool:
    """Return whether Karpenter, the kubelet or a driver gives each new node this label."""
    return normalized(label) in WELL_KNOWN or bool(_OF_DRIVERS.match(label))


def _automatic_labels(member: Mapping[str, str]) -> dict[str, str]:
    kept = {key: value for key, value in member.items() if is_automatic(key)}
    return kept | {CAPACITY_TYPE_LABEL: offering_of(member).capacity_type}


def _hardware_of(node: Object) -> hardware.Hardware:
    name = at(node, "metadata", "labels").get(INSTANCE_TYPE_LABEL, "")
    cpus, memory = (amount_of(dig(node, "status", "capacity", resource)) for resource in ("cpu", "memory"))
    seen = hardware.Hardware(name=name, cpus=cpus, memory=int(memory / 2**20), cloud=hardware.cloud_of(name))
    return inferred(name) or seen


def _words(spec: Object) -> set[str]:
    """Return the label keys and values by which a pod chooses nodes, among other words."""
    parts = [spec.get(name) for name in ("nodeSelector", "affinity", "topologySpreadConstraints")]
    return set(json.dumps(parts, default=str).split('"'))


def _provider_of(group: str, node: Manifest) -> KarpenterProvider:
    """Return Karpenter's provider for the cloud of a node. Raises InputError if none is known."""
    labels = labels_of_node(node)
    cloud = cloud_of(labels, str(dig(node.value, "spec", "providerID")))
    if cloud is UNKNOWN:
        cloud = cloud_named(hardware.cloud_of(labels.get(INSTANCE_TYPE_LABEL, "")))
    if cloud.karpenter is None:
        known = ", ".join(other.title for other in CLOUDS if other.karpenter)
        message = f"node group {group} runs on {cloud.title}; Karpenter's providers are known only for {known}"
        raise InputError("--migrate", "", "", f"{message}. {_WITHOUT_GROUP}")
    if (system := labels.get(OS_LABEL, "linux")) not in cloud.karpenter.systems:
        message = f"node group {group} runs {system.capitalize()}, which Karpenter's provider for {cloud.title} lacks"
        raise InputError("--migrate", "", "", f"{message}. {_WITHOUT_GROUP}")
    return cloud.karpenter


class MigratedPool:
    """The replacement of one node group. `pod_specs` has the pod spec of each workload."""

    def __init__(self, name: str, nodes: Sequence[Manifest], pod_specs: Mapping[str, Object]) -> None:
        self.name = name
        self.nodes = nodes
        self.members = members = [labels_of_node(each) for each in nodes]
        self.provider = _provider_of(name, nodes[0])
        selected = set().union(*map(_words, pod_specs.values()))
        self._labels = {
            key: value
            for key, value in sorted(members[0].items())
            if all(each.get(key) == value for each in members)
            if self.provider.allows(key) and not is_automatic(key) and not _RESERVED.match(key)
            if key in selected or key.startswith(_OF_USERS) or not _OF_PLATFORMS.match(key)
        }
        types = filter(None, (each.get(INSTANCE_TYPE_LABEL) for each in members))
        is_special = any(each in selected or self.provider.local_disks.fullmatch(each) for each in types)
        self.keeps_types = is_special or any(map(_has_devices, nodes))

    def check_launchable(self) -> None:
        """Raise InputError if the group needs nodes like its own, and the provider cannot launch those."""
        if not self.keeps_types:
            return
        for node, labels in zip(self.nodes, self.members, strict=True):
            instance_type = labels.get(INSTANCE_TYPE_LABEL, "")
            if lacking := self.provider.lacks(instance_type, at(node.value, "status", "capacity")):
                message = f"node group {self.name} has {lacking} ({instance_type}), which Karpenter cannot launch"
                remedy = "Give NodePools in -f that leave this group out, or that have other instance types for it"
                raise InputError("--migrate", "", "", f"{message}. {remedy}")

    def check_sandbox(self, labels: Mapping[str, str]) -> None:
        """Raise InputError if a new node with these labels needs a sandbox runtime, which the provider lacks."""
        for (key, value), feature in self.provider.sandboxes.items():
            if labels.get(key) == value:
                message = f"node group {self.name} has {feature} ({key}={value}), which Karpenter cannot launch"
                raise InputError("--migrate", "", "", f"{message}. Give NodePools in -f that leave this group out")

    def labels_after(self, member: Mapping[str, str]) -> dict[str, str]:
        """Return the labels of the node that Karpenter would launch in the place of a member."""
        return _automatic_labels(member) | self._labels | {KARPENTER_POOL_LABEL: self.name}

    def launch_labels(self, node: Object) -> dict[str, str]:
        """Return the labels that a node like this one gets in any NodePool."""
        labels = at(node, "metadata", "labels")
        return _automatic_labels(labels) | _hardware_of(node).labels(self.provider.node_class.type_prefix)

    def has_same_kubelet(self, class_spec: Object) -> bool:
        """Return whether a node class has the pod limit of the written one, and no other settings beside it."""
        field = self.provider.pod_limit_path[0]
        return class_spec.get(field) == self._pod_limit.get(field)

    @cached_property
    def _pod_limit(self) -> Object:
        """Return the part of a node class's spec that keeps the group's pod limit, if that is a setting."""
        limit = int(self._largest(PODS))
        # A limit within that of the type shows no prefix delegation, without which smaller types lack addresses.
        settings = NodeSettings(family=WINDOWS if self.members[0].get(OS_LABEL) == "windows" else "")
        of_types = max(capacity_of(_hardware_of(node.value), settings)[PODS] for node in self.nodes) // NANOS
        if not limit or (self.provider.limits_pods_by_type and limit <= of_types):
            return {}
        return dict(put({}, self.provider.pod_limit_path, limit))

    def node_class(self) -> Object:
        """Return a node class with the group's operating system, pod limit, largest disk, and what its labels say."""
        provider = self.provider
        image = str(dig(self.nodes[0].value, "status", "nodeInfo", "osImage"))
        disk = self._largest("ephemeral-storage") / 2**30
        return {
            "apiVersion": f"{provider.node_class.group}/{provider.node_class.versions[0]}",
            "kind": provider.node_class.name,
            "metadata": {"name": self.name},
            "spec": provider.class_spec(image, disk, self.members[0]) | self._pod_limit,
        }

    def node_pool(self, class_name: str, pools: Sequence[Pool], *, has_bare_pods: bool = False) -> Object:
        """Return the NodePool. `pools` are the Cluster Autoscaler's, which know the group's zones and maximum size."""
        members, provider = self.members, self.provider
        own = [pool.spec for pool in pools if any(each.name in pool.given for each in self.nodes)]
        wanted = {key: [each.get(key) for each in members] for key in (ARCH_LABEL, OS_LABEL, ZONE_LABEL)}
        wanted[ZONE_LABEL] += [zone for each in own for zone in each.zones]
        wanted[CAPACITY_TYPE_LABEL] = [offering_of(each).capacity_type for each in members]
        if self.keeps_types:
            wanted[INSTANCE_TYPE_LABEL] = [each.get(INSTANCE_TYPE_LABEL) for each in members]
        requirements = [
            {"key": key, "operator": "In", "values": sorted(set(filter(None, values)))}
            for key, values in wanted.items()
            if any(values)
        ]
        if not self.keeps_types:
            requirements += provider.general_purpose(members)
        spec: Object = {
            "nodeClassRef": {"group": provider.node_class.group, "kind": provider.node_class.name, "name": class_name},
            "requirements": requirements,
        }
        if taints := shared_taints(self.nodes):
            spec["taints"] = [{key: text for key, text in each.model_dump().items() if text} for each in taints]
        policy = "WhenEmpty" if has_bare_pods else "WhenEmptyOrUnderutilized"
        pool: Object = {
            "template": ({"metadata": {"labels": self._labels}} if self._labels else {}) | {"spec": spec},
            "disruption": {"consolidationPolicy": policy, "consolidateAfter": "1m"},
        }
        if own and all(each.max is not None for each in own):
            # Karpenter launches a replacement before it removes a node, so a pool at its limit could replace none.
            most = max(sum(each.max or 0 for each in own), len(self.nodes) + 1)
            pool["limits"] = {"cpu": int(self._largest("cpu")) * most}
        return {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": self.name}, "spec": pool}

    def _largest(self, resource: str) -> float:
        return max(amount_of(dig(each.value, "status", "capacity", resource)) for each in self.nodes)


def _has_devices(node: Manifest) -> bool:
    return any("/gpu" in name or "neuron" in name or "/tpu" in name for name in at(node.value, "status", "capacity"))


def lost_selectors(
    pools: Sequence[MigratedPool], pod_specs: Mapping[str, Object], staying: Sequence[MigratedPool]
) -> Iterator[tuple[str, str]]:
    """Yield each workload that selects nodes of the groups and none of the NodePools, with each label that it lacks.

    The groups of `staying` keep nodes, and so their labels.
    """
    nodes = [(member, pool.labels_after(member)) for pool in pools for member in pool.members]
    going = [(member, pool.labels_after(member)) for pool in pools if pool not in staying for member in pool.members]
    for workload, spec in pod_specs.items():
        pod = pod_of({}, spec).spec
        query = NodeQuery.of(pod.node_selector or {}, pod.affinity.node_affinity if pod.affinity else None)
        if not any(query.matches(after, "") for _, after in nodes):
            lost = {key for before, after in going if query.matches(before, "") for key in before.keys() - after.keys()}
            named = _words({"nodeSelector": pod.node_selector, "affinity": at(spec, "affinity", "nodeAffinity")})
            yield from ((workload, key) for key in sorted(lost & named))
