"""Node pools as the engines and the provider take them: which machines there are, at what price, and what their nodes
look like.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from stowplan_autoscaling.cluster.admission.chain import NOT_READY
from stowplan_autoscaling.cluster.objects.nodes import Node
from stowplan_autoscaling.inputs.ecosystem.clouds import spot_labels
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import NodeCondition, NodeSpec, NodeStatus, ObjectMeta, Pod, Taint

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.cluster import Taint as TaintSpec
    from stowplan_autoscaling.inputs.spec.node_pools import NodePool

    from .karpenter.requirement import Requirement

ON_DEMAND: Final = "on-demand"
SPOT: Final = "spot"
RESERVED: Final = "reserved"

MIGRATED_LABEL: Final = "stowplan.io/migrated"
"""`--migrate` made this node a member of a NodePool, so its type shows no choice of Karpenter."""
POOL_LABEL: Final = "stowplan.io/node-pool"
INSTANCE_TYPE_LABEL: Final = "node.kubernetes.io/instance-type"
CAPACITY_TYPE_LABEL: Final = "karpenter.sh/capacity-type"
KARPENTER_POOL_LABEL: Final = "karpenter.sh/nodepool"
HOSTNAME_LABEL: Final = "kubernetes.io/hostname"
ARCH_LABEL: Final = "kubernetes.io/arch"
OS_LABEL: Final = "kubernetes.io/os"
WINDOWS_ONLY: Final = "stowplan.io/windows-only"
"""The taint of a Windows pool in a simulation whose pods all need Linux."""
KWOK_KEY: Final = "kwok.x-k8s.io/node"
"""With the value "fake", this is the annotation by which kwok finds its nodes, and their taint."""
SPOT_LABELS: Final = ((CAPACITY_TYPE_LABEL, SPOT), *spot_labels())


def capacity_type_of(labels: Mapping[str, str]) -> str:
    """Return whether a node is a spot or an on-demand instance, by the label of Karpenter or of any cloud."""
    for key, value in SPOT_LABELS:
        if labels.get(key) == value:
            return SPOT
    return ON_DEMAND


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation:
    """How the operator runs a stowplan.io NodePool."""

    mode: Literal["Recommend", "Scale", "Kwok"]
    limits: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    """Those that the spec and its selector ask of a node."""
    launches_peers: bool = False
    """Whether a simulated target launches nodes like those that it has, and not those that the spec describes."""


class Offer(NamedTuple):
    """A machine of a type can be had there, on those terms, at that price per hour. `zone` "" is none in particular."""

    zone: str
    capacity_type: str
    price: float


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineType:
    """A kind of machine: amounts as texts of quantities; `labels` without those that kubelet and pools add."""

    name: str
    capacity: Mapping[str, str]
    allocatable: Mapping[str, str]
    architecture: str = "amd64"
    os: str = "linux"
    labels: Mapping[str, str] = field(default_factory=dict)
    offers: tuple[Offer, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Pool:
    """A pool with its types, each with the offers that the pool may use, by name of the type. `spec` says the rest.

    `changes`: what becomes of it during the run, by time in nanoseconds from the start of the run. `given`: the
    nodes among the simulation's objects that are its machines, by name; it need not buy such ones any more.

    The rest is for pools that come from an object. `origin`: its kind and name. `requirements`: those that choosing the
    types has not settled: minValues, and labels that can have several values. `open_labels`: the values of those labels
    unless pods ask for others. `drifted`: the given nodes that were made from another template.
    """

    spec: NodePool
    types: tuple[MachineType, ...]
    changes: tuple[tuple[int, Pool], ...] = ()
    given: Mapping[str, tuple[MachineType, Offer]] = field(default_factory=dict)
    origin: str = ""
    requirements: tuple[Requirement, ...] = ()
    open_labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    drifted: frozenset[str] = frozenset()
    replicas: int | None = None
    """The size of a static pool."""
    is_deleted: bool = False
    """Whether a change deletes the pool. It then runs as a static pool of no nodes, which drains all at once."""
    reserved: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """How many reserved instances there are, by type and zone. Without an entry there is no limit."""
    assumed_prices: Mapping[tuple[str, Offer], float] = field(default_factory=dict)
    """The prices that Karpenter decides by, where they are not the billed ones; by instance type and offer."""
    last_resort: Mapping[str, float] = field(default_factory=dict)
    """The types that a pool without a catalog has passed over. Karpenter chooses as if they cost so many times more."""
    unchecked_labels: Mapping[str, str] = field(default_factory=dict)
    """By built-in type that no node runs: a label that the pool requires, and whose value is not known."""
    assumed_amounts: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The extended resources that Karpenter expects of a new node, where it gets others; by instance type."""
    static_pods: tuple[Pod, ...] = ()
    """The mirror pods of each new node. The name of the node is appended to theirs."""
    agent_taints: Mapping[str, Taint] = field(default_factory=dict)
    """By the key of a DaemonSet: the taint that a new node has until its pod there is ready."""
    operation: Operation | None = None
    """Only a stowplan.io NodePool that the operator runs has this."""
    grace_periods: Mapping[str, int | None] = field(default_factory=dict)
    """By given node: the terminationGracePeriod of its NodeClaim, where that is not the pool's."""
    has_group_per_zone: bool = False
    """Whether the Cluster Autoscaler sees a group in each zone. The pool's bounds count them all together."""
    taints: tuple[Taint, ...] = field(init=False)
    """Those of every node."""
    startup_taints: tuple[Taint, ...] = field(init=False)
    """Those of a node that is not initialised."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "taints", _taints(self.spec.taints))
        object.__setattr__(self, "startup_taints", _taints(self.spec.startup_taints))

    @property
    def name(self) -> str:
        """The pool's name."""
        return self.spec.name

    def labels(self, machine: MachineType, offer: Offer) -> dict[str, str]:
        """The labels of such a node, all but its host name."""
        labels = {
            **platform_labels(machine.architecture, machine.os),
            INSTANCE_TYPE_LABEL: machine.name,
            POOL_LABEL: self.name,
            KARPENTER_POOL_LABEL: self.name,
            CAPACITY_TYPE_LABEL: offer.capacity_type,
        }
        if offer.zone:
            labels[ZONE_LABEL] = offer.zone
        return {**self.open_labels, **labels, **machine.labels, **self.spec.labels}

    @property
    def open_requirements(self) -> list[Requirement]:
        """Those about labels whose value depends on the pods that a node is launched for."""
        return [each for each in self.requirements if each.min_values is None or each.key in self.open_labels]

    def narrowed(self, requirements: Iterable[Requirement]) -> Pool:
        """The pool for one node, whose open labels meet these requirements."""
        keys = {each.key for each in self.open_requirements}
        return replace(self, open_labels=picked(each for each in requirements if each.key in keys)) if keys else self

    @property
    def may_drift(self) -> bool:
        """Whether it can have machines that are not what it asks for."""
        return bool(self.changes or self.given)

    @property
    def all_types(self) -> tuple[MachineType, ...]:
        """The types with the offers that the pool has or may use at any time, by name of the type."""
        if not self.may_drift:
            return self.types
        found: dict[str, MachineType] = {}
        later = (machine for _, after in self.changes for machine in after.types)
        given = (replace(machine, offers=(offer,)) for machine, offer in self.given.values())
        for machine in (*self.types, *later, *given):
            known = found.get(machine.name)
            offers = () if known is None else known.offers
            more = tuple(offer for offer in machine.offers if offer not in offers)
            found[machine.name] = machine if known is None else replace(machine, offers=(*offers, *more))
        return tuple(found[name] for name in sorted(found))

    @property
    def preferred_types(self) -> tuple[MachineType, ...]:
        """The types that compete at their price."""
        return tuple(machine for machine in self.types if machine.name not in self.last_resort)

    def weighted(self, machine: MachineType, price: float) -> float:
        """Return the price by which a type is ranked among the pool's. It is never billed or shown."""
        return price * self.last_resort.get(machine.name, 1)

    def cheapest(self) -> tuple[MachineType, Offer]:
        """Where the initial nodes of a pool with a choice come from; the first by name at equal prices."""
        choices = [
            (self.weighted(machine, offer.price), machine.name, offer, machine)
            for machine in self.types
            for offer in machine.offers
        ]
        _, _, offer, machine = min(choices, key=lambda each: (each[0], each[1], each[2].capacity_type, each[2].zone))
        return machine, offer


def picked(requirements: Iterable[Requirement]) -> dict[str, str]:
    """A value for each label that must have one: the first that is allowed, where Karpenter draws one at random."""
    found = {}
    for each in requirements:
        if not each.tolerates_absence:
            first = each.gte or 0
            values = map(str, range(first, first + len(each.values) + 1)) if each.complement else sorted(each.values)
            found[each.key] = next(filter(each.has, values), "")
    return found


def platform_labels(architecture: str, os: str) -> dict[str, str]:
    """As kubelet sets them, the old names too (initialNode in pkg/kubelet/kubelet_node_status.go, v1.37.2)."""
    return {ARCH_LABEL: architecture, OS_LABEL: os, f"beta.{ARCH_LABEL}": architecture, f"beta.{OS_LABEL}": os}


def _taints(given: Iterable[TaintSpec]) -> tuple[Taint, ...]:
    return tuple(Taint(key=each.key, value=each.value, effect=each.effect) for each in given)


def provider_id(offer: Offer, name: str) -> str:
    """spec.providerID of a node."""
    return f"stowplan:///{offer.zone}/{name}"


def node_of(pool: Pool, machine: MachineType, offer: Offer, name: str, *, ready: bool) -> Node:
    """The Node as its kubelet registers it: not ready yet, and tainted; or `ready`, as one that has been there."""
    taints = pool.taints if ready else (*pool.taints, *pool.startup_taints, NOT_READY)
    condition = NodeCondition(
        type="Ready", status="True" if ready else "False", reason="KubeletReady" if ready else "KubeletNotReady"
    )
    return Node(
        metadata=ObjectMeta(
            name=name, labels={**pool.labels(machine, offer), HOSTNAME_LABEL: name}, annotations=dict(pool.annotations)
        ),
        spec=NodeSpec(taints=taints, provider_id=provider_id(offer, name)),
        status=NodeStatus(
            capacity=dict(machine.capacity), allocatable=dict(machine.allocatable), conditions=(condition,)
        ),
    )
