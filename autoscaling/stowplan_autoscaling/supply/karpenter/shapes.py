"""This module defines pod shapes. A shape is everything about a pod that decides where it fits, without its identity.

Pods of one workload have one shape, and what the solver finds out about a shape holds for all of them. A shape also
knows the next looser one (see `preferences`), so a workload is relaxed once, not pod by pod.

This follows PodData and updateCachedPodData of pkg/controllers/provisioning/scheduling/scheduler.go and
NewPodRequirements of pkg/scheduling/requirements.go, Karpenter core v1.15.0.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.inputs.storage.claims import has_claims
from stowplan_scheduler.objects import (
    ApiStruct,
    ContainerStatus,
    Pod,
    PodAffinityTerm,
    PodCondition,
    PodSpec,
    ResourceMap,
    ResourceRequirements,
    Toleration,
)
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

from .amounts import Axis, Demand
from .host_ports import host_ports
from .labels import CAPACITY_TYPE, HOSTNAME, SPOT
from .preferences import relaxed, tolerating_soft_taints
from .reach import PodKind, Reach
from .requirement import Requirement
from .requirements import EMPTY, Requirements

_MEMO_LIMIT: Final = 1 << 16
_NO_NODE: Final = ""


class Footing:
    """A Footing is what a pod asks of the node itself. Shapes that ask the same share one, compared by identity.

    None of the requirements holds for a node without the label. Placing such a pod does not narrow the node's
    requirements, so two such pods on one node share nothing but its room.
    """

    __slots__ = ("demand", "requirements", "tolerations")

    def __init__(self, demand: Demand, requirements: Requirements, tolerations: tuple[Toleration, ...]) -> None:
        self.demand = demand
        self.requirements = requirements
        self.tolerations = tolerations


class Shape:
    """A Shape is a kind of pod. Amounts are in nano units, and `requests` counts one of "pods".

    `requirements` treat the heaviest preference as required, unless preferences are ignored, and `strict` has only the
    hard ones. Hostname requirements are separate, in `host` and `strict_host`, because hostnames are never shared.
    `is_valid` caches whether Karpenter accepts such pods. `keeps_others_out` means required anti-affinity, and
    `has_terms` means spread, affinity or anti-affinity of any kind. `footing` is set if what the shape asks of a node
    involves no pods, ports, volumes or hosts. `has_volumes` means persistent volume claims, whose needs differ from pod
    to pod (see `volumes`). `kind` is an index into `Shapes.kinds`.
    """

    __slots__ = (
        "demand", "footing", "has_claims", "has_terms", "has_volumes", "host", "is_valid", "keeps_others_out", "key",
        "kind", "labels", "looser", "may_avoid_spot", "namespace", "original_affinity", "ports", "reach", "requests",
        "requirements", "spec", "strict", "strict_host", "tolerations",
    )  # fmt: skip

    def __init__(
        self, key: bytes, namespace: str, labels: Mapping[str, str], spec: PodSpec, requests: dict[str, int],
        axis: Axis, *, ignore_preferences: bool,
    ) -> None:  # fmt: skip
        self.key = key
        self.namespace = namespace
        self.labels = labels
        self.spec = spec
        self.original_affinity = spec.affinity
        """The pod's affinity before any of it was relaxed."""
        self.requests = requests
        self.demand: Demand = axis.demand(requests)
        self.tolerations = spec.tolerations
        self.ports = host_ports(spec)
        self.has_claims = bool(spec.resource_claims)
        self.has_volumes = has_claims(spec)
        strict = pod_requirements(spec, preferences=False)
        wanted = strict if ignore_preferences else pod_requirements(spec, preferences=True)
        self.host: Requirement | None = wanted.find(HOSTNAME)
        self.strict_host: Requirement | None = strict.find(HOSTNAME)
        self.requirements = wanted.without((HOSTNAME,))
        self.strict = strict.without((HOSTNAME,))
        self.looser: dict[bool, Shape | None] = {}
        self.is_valid: bool | None = None
        self.keeps_others_out = bool(anti_terms(spec))
        self.has_terms = bool(spec.topology_spread_constraints) or bool(affinity_terms(spec))
        self.footing: Footing | None = None
        self.reach = _reach(spec, preferences=not ignore_preferences)
        self.may_avoid_spot = (
            self.has_volumes
            or CAPACITY_TYPE in _topology_keys(spec)
            or not all(each.get(CAPACITY_TYPE).has(SPOT) for each in self.reach.alternatives)
        )
        self.kind = -1


def _reach(spec: PodSpec, *, preferences: bool) -> Reach:
    alternatives = set()
    step: PodSpec | None = spec
    while step is not None:
        alternatives.add(pod_requirements(step, preferences=preferences).without((HOSTNAME,)))
        has_node_affinity = step.affinity is not None and step.affinity.node_affinity is not None
        step = relaxed(step, tolerate_prefer_no_schedule=False) if has_node_affinity else None
    return Reach(frozenset(alternatives), (tolerating_soft_taints(spec) or spec).tolerations)


def _topology_keys(spec: PodSpec) -> set[str]:
    constraints = {each.topology_key for each in spec.topology_spread_constraints}
    return constraints | {term.topology_key for term in affinity_terms(spec)}


def is_alike(pod: Pod, before: Pod) -> bool:
    """Return whether a pod plainly has the same shape as before, because only its status differs."""
    if pod.spec is not before.spec or pod.metadata is not before.metadata:
        return False
    return not (_has_allocated(pod) or _has_allocated(before))


def _has_allocated(pod: Pod) -> bool:
    status = pod.status
    return bool(status.container_statuses or status.init_container_statuses or status.resources is not None)


def affinity_terms(spec: PodSpec) -> list[PodAffinityTerm]:
    """Return the terms of a pod's affinity and anti-affinity to other pods, required and preferred."""
    wishes = (spec.affinity.pod_affinity, spec.affinity.pod_anti_affinity) if spec.affinity else ()
    return [
        term
        for wish in wishes
        if wish is not None
        for term in (
            *wish.required_during_scheduling_ignored_during_execution,
            *(each.pod_affinity_term for each in wish.preferred_during_scheduling_ignored_during_execution),
        )
    ]


def anti_terms(spec: PodSpec) -> Sequence[PodAffinityTerm]:
    """Return the terms of a pod's required anti-affinity."""
    wish = spec.affinity.pod_anti_affinity if spec.affinity else None
    return wish.required_during_scheduling_ignored_during_execution if wish is not None else ()


def pod_requirements(spec: PodSpec, *, preferences: bool) -> Requirements:
    """Return a pod's node label requirements: the selector, the first required term, and the heaviest preference.

    The other required terms and the lighter preferences get their turn when the pod is relaxed.
    """
    found = Requirements.of_labels(spec.node_selector) if spec.node_selector else EMPTY
    node = spec.affinity.node_affinity if spec.affinity else None
    if node is None:
        return found
    if preferences and node.preferred_during_scheduling_ignored_during_execution:
        heaviest = max(node.preferred_during_scheduling_ignored_during_execution, key=lambda term: term.weight)
        found = found.adding(Requirements.of_expressions(heaviest.preference.match_expressions))
    required = node.required_during_scheduling_ignored_during_execution
    if required is not None and required.node_selector_terms:
        found = found.adding(Requirements.of_expressions(required.node_selector_terms[0].match_expressions))
    return found


class _Allocated(ApiStruct, frozen=True, kw_only=True):
    """This is the kubelet's status of a resize, which counts in the requests."""

    containers: tuple[ContainerStatus, ...] = ()
    init_containers: tuple[ContainerStatus, ...] = ()
    amounts: ResourceMap | None = None
    resources: ResourceRequirements | None = None
    conditions: tuple[PodCondition, ...] = ()


class _Made(NamedTuple):
    """This memoizes a pod without allocated resources or a node. Its parts are immutable and keep their identity."""

    spec: PodSpec
    labels: Mapping[str, str]
    shape: Shape


class Shapes:
    """This class holds the shapes seen so far, by content."""

    def __init__(self, axis: Axis, *, ignore_preferences: bool = False) -> None:
        self.axis = axis
        self.any_has_volumes = False
        self.kinds: list[PodKind] = []
        self._kind_numbers: dict[PodKind, int] = {}
        self._ignore_preferences = ignore_preferences
        self._known: dict[bytes, Shape] = {}
        self._made: dict[int, _Made] = {}
        """This has the last shape by identity of the containers, which pods of a template share with the labels."""
        self._footings: dict[tuple[Demand, Requirements, tuple[Toleration, ...]], Footing] = {}
        self._encode = msgspec.msgpack.Encoder().encode

    def of(self, pod: Pod) -> Shape:
        """Return the shape of a pod. Raises QuantityError for a request that is not a quantity."""
        spec = replace(pod.spec, node_name=_NO_NODE) if pod.spec.node_name else pod.spec
        if _has_allocated(pod):
            return self._read(pod, spec)
        meta, root = pod.metadata, id(spec.containers)
        made = self._made.get(root)
        if (
            made is not None
            and made.labels is meta.labels
            and (made.spec is spec or made.spec == spec)
            and made.shape.namespace == meta.namespace
        ):
            return made.shape
        shape = self._read(pod, spec)
        if len(self._made) > _MEMO_LIMIT:
            self._made.clear()
        self._made[root] = _Made(spec, meta.labels, shape)
        return shape

    def _read(self, pod: Pod, spec: PodSpec) -> Shape:
        """Compute the shape of a pod. `spec` is the pod's spec without the node."""
        meta, status = pod.metadata, pod.status
        allocated = None
        if _has_allocated(pod):
            allocated = _Allocated(
                containers=status.container_statuses,
                init_containers=status.init_container_statuses,
                amounts=status.allocated_resources,
                resources=status.resources,
                conditions=tuple(c for c in status.conditions if c.type == "PodResizePending"),
            )
        key = self._encode((meta.namespace, meta.labels, spec, allocated))
        shape = self._known.get(key)
        if shape is None:
            requests = pod_requests(pod, use_status=True, pod_level=True)
            requests["pods"] = NANOS
            shape = self._add(key, meta.namespace, meta.labels, spec, requests)
        return shape

    def relaxed(self, shape: Shape, *, tolerate_prefer_no_schedule: bool) -> Shape | None:
        """Return the next looser shape, or None if there is nothing left to relax."""
        try:
            return shape.looser[tolerate_prefer_no_schedule]
        except KeyError:
            spec = relaxed(shape.spec, tolerate_prefer_no_schedule=tolerate_prefer_no_schedule)
            found = None
            if spec is not None:
                # Requests do not change, but they may come from a status that the specification does not show.
                key = self._encode((shape.key, spec))
                found = self._known.get(key) or self._add(key, shape.namespace, shape.labels, spec, shape.requests)
                found.original_affinity = shape.original_affinity
            shape.looser[tolerate_prefer_no_schedule] = found
            return found

    def _add(
        self, key: bytes, namespace: str, labels: Mapping[str, str], spec: PodSpec, requests: dict[str, int]
    ) -> Shape:
        if len(self._known) > _MEMO_LIMIT:
            self._known.clear()
        shape = Shape(key, namespace, labels, spec, requests, self.axis, ignore_preferences=self._ignore_preferences)
        shape.footing = self._footing(shape)
        kind = PodKind(shape.demand, shape.reach, shape.may_avoid_spot)
        shape.kind = self._kind_numbers.setdefault(kind, len(self.kinds))
        if shape.kind == len(self.kinds):
            self.kinds.append(kind)
        self.any_has_volumes |= shape.has_volumes
        self._known[key] = shape
        return shape

    def _footing(self, shape: Shape) -> Footing | None:
        if shape.ports or shape.has_claims or shape.has_volumes or shape.host is not None:
            return None
        if any(requirement.tolerates_absence for requirement in shape.requirements):
            return None
        key = (shape.demand, shape.requirements, shape.tolerations)
        known = self._footings.get(key)
        if known is None:
            if len(self._footings) > _MEMO_LIMIT:
                self._footings.clear()
            known = self._footings[key] = Footing(*key)
        return known
