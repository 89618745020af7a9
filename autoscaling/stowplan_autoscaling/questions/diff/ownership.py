"""Relate HelmReleases, Applications and operators' objects to what they own in the cluster."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit, without_hash
from stowplan_autoscaling.cosim.loading.dumps.stand_ins import Group, claims_among, groups_in
from stowplan_autoscaling.cosim.loading.owners import at, controller_in, dig, entries, template_in
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.workloads.managers import HELM, managers_of
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.key_words import speaks_of_capacity, words_of
from stowplan_autoscaling.inputs.leaves import Object, changed_leaves
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS

from .belonging import claimed_by
from .members import replicas_in
from .packaged import acts_on_others, unfolded
from .resource_parts import Part

_SIZED: Final = frozenset({*kinds_that(lambda kind: kind.rolls_out), "CronJob", *SCALER_GROUPS})
_OF_POD: Final = frozenset(
    "affinity container containers cpu image images memory pod pods resources tolerations "
    "deployment job workload chart manifest".split()
)
"""A key with one of these words describes pods, or objects that have them."""


class Ownership:
    """The objects of a cluster by their managers. `deployed` are the manifests before the change."""

    def __init__(self, cluster: Sequence[Object], deployed: Sequence[Object]) -> None:
        self._cluster, self._deployed = cluster, deployed
        self._workloads: list[Object] = []
        self._namespaces = {Identity.of(value).namespace for value in cluster}
        self._namespaces |= {Identity.of(value).name for value in cluster if value["kind"] == "Namespace"}
        self.autoscalers = [value for value in cluster if value["kind"] in SCALER_GROUPS]
        self._owned: dict[tuple[str, str, str], dict[str, list[Object]]] = defaultdict(lambda: defaultdict(list))
        self._owning_kinds: set[tuple[str, str]] = set()
        self._unmanaged: list[Identity] = []
        self._of_operators: list[str] = []
        written = set(map(Identity.of, deployed))
        for value in cluster:
            if not (template_in(value) or value["kind"] in _SIZED) or Identity.of(value) in written:
                continue
            if value["kind"] in _SIZED and template_in(value):
                self._workloads.append(value)
            managers = list(managers_of(value))
            for manager in managers:
                self._owning_kinds.add((manager.group, manager.kind))
                if value["kind"] in _SIZED:
                    self._owned[manager.group, manager.kind, manager.name][manager.namespace].append(value)
            owners = entries(at(value, "metadata"), "ownerReferences")
            if not all(kind_of(str(owner.get("kind")), str(owner.get("apiVersion"))) for owner in owners):
                self._of_operators.append(Identity.of(value).name)
            elif all(manager.kind == "Application" for manager in managers):
                # Operators set the instance label too.
                self._unmanaged.append(Identity.of(value))

    def owned_by(self, owner: Object) -> list[Object]:
        """Return the workloads and autoscalers of an object, or of the HelmReleases that take values from it."""
        group, kind, _, name = Identity.of(owner)
        namespace = dig(owner, "metadata", "namespace")
        if kind == "ConfigMap":
            return [value for release in self._readers_of(owner) for value in self.owned_by(release)]
        if (group, kind) == ("helm.cattle.io", "HelmChart"):
            (group, kind), namespace = HELM, dig(owner, "spec", "targetNamespace") or namespace
        by_namespace = self._owned[group, kind, name]
        if namespace:
            return [*by_namespace.get(str(namespace), ()), *by_namespace.get("", ())]
        # Kustomize adds the namespace later, or the kind has none.
        return next(iter(by_namespace.values())) if len(by_namespace) == 1 else []

    def workloads_of(self, resource: Object) -> list[Object]:
        """Return the workloads of an operator's resource, with a stand-in for each of its groups of pods."""
        own, namespace = Identity.of(resource), dig(resource, "metadata", "namespace")
        groups = [group.stand_in for group in self.groups.values() if _lasts(group, resource)]
        groups = [group for group in groups if not namespace or Identity.of(group).namespace == namespace]
        found = [value for value in self.owned_by(resource) if template_in(value)]
        for group in groups:
            manager = next(managers_of(group))
            if (manager.group, manager.kind, manager.name) == (own.group, own.kind, own.name):
                found.append(group)
        # An operator may keep its former revisions, without replicas.
        found += claimed_by(resource, [*filter(replicas_in, self._workloads), *groups], self._deployed)
        return found if len({Identity.of(workload).namespace for workload in found}) == 1 else []

    def followers_of(self, workload: Object) -> list[Object]:
        """Return the workloads and pods that the pods of a workload own, as the leaders of a LeaderWorkerSet do."""
        _, _, namespace, name = Identity.of(workload)
        owners = ((other, controller_in(other)) for other in self._by_namespace[namespace] if template_in(other))
        return [other for other, owner in owners if owner.get("kind") == "Pod" and _stem(owner) == name]

    def claims_in(self, namespace: str) -> dict[str, Object]:
        """Return the PersistentVolumeClaims of a namespace by name."""
        return claims_among(self._by_namespace[namespace])

    @cached_property
    def groups(self) -> dict[Identity, Group]:
        """Return the groups of pods that operators own directly, by their stand-ins."""
        groups = (group for objects in self._by_namespace.values() for group in groups_in(objects))
        return {Identity.of(group.stand_in): group for group in groups}

    @cached_property
    def _by_namespace(self) -> dict[str, list[Object]]:
        objects = defaultdict(list)
        for value in self._cluster:
            objects[Identity.of(value).namespace].append(value)
        return objects

    def _readers_of(self, values: Object) -> Iterator[Object]:
        wanted = Identity.of(values)
        for release in self._deployed:
            names = [without_hash(str(source.get("name"))) for source in entries(at(release, "spec"), "valuesFrom")]
            if (
                release["kind"] == "HelmRelease"
                and Identity.of(release).namespace == wanted.namespace
                and wanted.name in names
            ):
                yield release

    def is_without_pods(self, pair: ObjectEdit) -> bool:
        """Return whether the cluster has objects of this custom kind, and they neither run pods nor steer any."""
        group, kind, _, _ = Identity.of(pair.latest)
        if "." not in group or kind_of(kind, str(pair.latest["apiVersion"])) or acts_on_others(pair.latest):
            return False
        peers = [value for value in self._deployed if value["kind"] == kind and Identity.of(value).group == group]
        names = [peer for peer in map(Identity.of, peers) if peer.namespace in {*self._namespaces, "default"}]
        if not names or (group, kind) in self._owning_kinds or any(map(self._has_namesake, names)):
            return False
        if any(_describes_pods(unfolded({**value, "kind": "", "metadata": {}})) for value in (*peers, pair.latest)):
            return False
        # The replicas of a Kafka topic are no pods, as its peers show. Other amounts may be of nodes or of a quota.
        has_replicas = any(dig(peer, "spec", "replicas") for peer in peers)
        return not any(
            speaks_of_capacity(key)
            for leaf in changed_leaves(pair.old, pair.new)
            if not (has_replicas and leaf.path == "spec.replicas" and not leaf.is_replaced)
            for key in leaf.keys[1:]
            if "." not in key
        )

    def _has_namesake(self, owner: Identity) -> bool:
        """Return whether pods are named after the object. Not every operator leaves an owner reference to it."""
        near = (workload.name for workload in self._unmanaged if owner.namespace in {workload.namespace, "default"})
        return any(f"-{owner.name}-" in f"-{name}-" for name in (*near, *self._of_operators))


def _lasts(group: Group, resource: Object) -> bool:
    """Return whether pods do not end by themselves, or a count at the top of a resource's spec keeps them up."""
    if all(at(pod, "spec").get("restartPolicy", "Always") == "Always" for pod in group.pods):
        return True
    return len(group.pods) in Part(at(resource, "spec"), frozenset(), None).counts.values()


def _stem(reference: Object) -> str:
    return str(reference.get("name")).rpartition("-")[0]


def _describes_pods(value: Any) -> bool:
    """Return whether a value has a field of a pod, or refers to a workload."""
    if isinstance(value, list):
        return any(map(_describes_pods, value))
    if not isinstance(value, dict):
        return False
    if str(value.get("kind")) in {*_SIZED, "Pod", "Job", "Node"}:
        return True
    has_field = any(not _OF_POD.isdisjoint(words_of(str(key)).split()) or key == "nodeSelector" for key in value)
    return has_field or any(map(_describes_pods, value.values()))
