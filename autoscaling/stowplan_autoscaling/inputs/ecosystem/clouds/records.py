"""What a record of a cloud holds. docs/reference/providers.md has the sources of the facts."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

Object = dict[str, Any]
Label = tuple[str, str]
Labels = Mapping[str, str]


def _no_labels(_instance_type: str, _is_spot: bool) -> dict[str, str]:
    return {}


def _lacks_nothing(_instance_type: str, _resources: Collection[str]) -> str:
    return ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Upgrades:
    """How a managed service replaces the nodes of a group by default. Times are in nanoseconds."""

    sequence: str = "a node is drained once its replacement is ready"
    """This says in a clause how an upgrade with surge nodes goes."""
    is_by_zone: bool = False
    spares_per_zone: int = 0
    """An upgrade first launches up to this many nodes in each zone."""
    outdated_taint: Label | None = None
    """This taint then keeps new pods off the old nodes. Operators do not take it for a cordon."""
    waits_for_spot: bool = True
    """A spot node, like any other, is drained only once its replacement is ready."""
    drains_spot: bool = True
    """Without this, a spot node gets a cordon and an eviction notice, but no surge node and no drain."""
    needs_empty_node: bool = False
    """A drain also waits for the pods that were scheduled to the cordoned node meanwhile."""
    drain_limit: int | None = None
    is_limit_fixed: bool = False
    """Otherwise the drain limit is a setting that the cluster does not show."""
    evicts_by_force: bool = False
    """At the drain limit the remaining pods are deleted. Otherwise the upgrade fails."""
    pause: int = 0
    """The time between the end of a drain and the termination of the node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Service:
    """A cloud's managed Kubernetes service. Its nodes name their group in `group_label`."""

    name: str = ""
    group_label: str = ""
    other_labels: tuple[str, ...] = ()
    """A node outside its groups also behaves as the service's if it has one of these."""
    upgrades: Upgrades = Upgrades()
    spot_shutdown: int | None = None
    """At a spot notice nobody drains the node, and the kubelet stops its pods within this many nanoseconds."""
    autoscaler_flags: Mapping[str, str] | None = None
    """It runs a Cluster Autoscaler of its own, whose defaults differ from upstream's in these flags."""
    has_group_per_zone: bool = False
    """To the autoscaler, each zone of a node pool is a group with bounds of its own."""
    sets_pod_limit: bool = False
    """A node's pod limit is a setting of its group, whatever the instance type."""
    new_node_labels: Callable[[str, bool], dict[str, str]] = field(default=_no_labels)
    """This returns the labels that follow from a node's instance type, and from whether it is a spot node."""
    spot_taint: Label | None = None
    arm_taint: Label | None = None
    """Its Arm nodes get this taint, and a pod that selects the same label gets the toleration."""
    system_label: Label | None = None
    """This marks the nodes of a system pool, which must keep a node, and of which the cluster must keep one."""
    add_on_namespaces: re.Pattern[str] | None = None
    """It runs the add-on manager, which puts back its objects in the namespaces that match this."""


class NodeClassKind(NamedTuple):
    """A kind of Karpenter's node classes. The labels that describe an instance type begin with `type_prefix`."""

    name: str
    plural: str
    group: str
    versions: tuple[str, ...]
    type_prefix: str
    defaults: Mapping[str, Any] = {}
    """The API server fills in these fields of spec. It also completes a mapping that is given in part."""
    updated_in_place: tuple[str, ...] = ()
    """The provider's drift code ignores these fields of spec, so a change of one replaces no node."""
    completed_only: tuple[str, ...] = ()
    """The server completes these mappings of `defaults`, but does not add them. Adding one changes the class's hash."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KarpenterProvider:
    """What a provider of Karpenter accepts. The restricted labels are those of its karpenter.sh_nodepools.yaml."""

    node_class: NodeClassKind
    class_spec: Callable[[str, float, Labels], Object]
    """This gets a node's OS image, the GiB of its file system, which are 0 if unknown, and its labels."""
    general_purpose: Callable[[Sequence[Labels]], list[Object]]
    """This returns the requirements that select general-purpose instance types, for nodes with these labels."""
    lacks: Callable[[str, Collection[str]], str] = field(default=_lacks_nothing)
    """This names what it cannot launch of a node with this instance type and these resources, if anything."""
    local_disks: re.Pattern[str]
    """This matches the names of instance types that are bought for their local disks."""
    restricted: re.Pattern[str] | None = None
    pod_limit_path: tuple[str, ...] = ("kubelet", "maxPods")
    """This field of a node class's spec limits the pods of a node."""
    limits_pods_by_type: bool = False
    """Without that field, the limit follows from the network interfaces of the instance type."""
    systems: tuple[str, ...] = ("linux",)
    sandboxes: Mapping[Label, str] = field(default_factory=dict)
    """These labels mark nodes with a sandbox runtime, which it cannot set up. Each has the feature's name."""
    class_comment: str = ""
    """These YAML comments say what to check in a written node class."""

    def allows(self, label: str) -> bool:
        """Return whether a NodePool may set a label."""
        return self.restricted is None or not self.restricted.fullmatch(label)


@dataclass(frozen=True, slots=True, kw_only=True)
class Cloud:
    """A cloud. `name` is the one that instance types and prices have for it, and `title` is for people."""

    name: str
    title: str
    id_prefix: str = ""
    """The spec.providerID of its nodes begins with this. Its node controller deletes a Node whose instance is gone."""
    label_domains: tuple[str, ...] = ()
    """Only its nodes have labels in these domains or below them."""
    service: Service | None = None
    other_group_labels: tuple[str, ...] = ()
    """These name the groups that its service does not manage."""
    has_plain_groups: bool = False
    """Such a group can be changed with the cloud's own command line."""
    spot_labels: tuple[Label, ...] = ()
    spot_notice: int | None = None
    """A spot node gets this many seconds of notice, if that is not the default of a Simulation."""
    notice_taint: str = ""
    """A node has this taint from its spot notice on."""
    needs_spot_handler: bool = False
    """Outside its service's groups, only Karpenter or a termination handler drains a node at a spot notice."""
    stock_out_delay: int = 0
    """The Cluster Autoscaler learns only after this many nanoseconds that a group got no instance."""
    serverless_label: Label | None = None
    karpenter: KarpenterProvider | None = None
    other_node_classes: tuple[NodeClassKind, ...] = ()

    @property
    def group_labels(self) -> tuple[str, ...]:
        """Return the labels that name a node's group."""
        own = (self.service.group_label,) if self.service else ()
        return (*own, *self.other_group_labels)

    @property
    def node_classes(self) -> tuple[NodeClassKind, ...]:
        """Return the kinds of its node classes."""
        own = (self.karpenter.node_class,) if self.karpenter else ()
        return (*own, *self.other_node_classes)
