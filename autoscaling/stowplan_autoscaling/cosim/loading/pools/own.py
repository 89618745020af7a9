"""This module turns Stowplan's own NodePools into pools of a run, with the rules by which the operator runs them."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Annotated, Any, Final, Literal

from pydantic import Field

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, changed, entries
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_labels
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.spec.base import FromList
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.node_pools import NEVER, Autoscaling, InstanceType, NodePool, ProviderSpec
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.supply import SupplySpec
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, KWOK_KEY, POOL_LABEL, Operation
from stowplan_scheduler.quantity import parse_quantity

NO_KWOK_TAINT: Final = "--no-kwok-taint"

OPERATOR: Final = SupplySpec.model_validate(
    {"clusterAutoscaler": {"expander": ["priority", "least-waste"], "scaleDownDelayAfterAdd": "0s"}}
)
"""This is the operator's node autoscaler. Each pool has its own delay after a scale-up."""

_KWOK: Final = ProviderSpec.model_validate(
    {"request": "0s", "boot": {"median": "1s", "sigma": "0"}, "initialization": "0s", "shutdown": "0s"}
)
_CLUSTER_API: Final = "cluster.x-k8s.io"


class OwnPool(NodePool):
    """An own pool is the spec of a stowplan.io NodePool, with the object's name.

    An API server always sets `mode`. Without it, the object is an ordinary pool of whichever node autoscaler runs,
    if it lists machines.
    """

    instance_types: tuple[str, ...] = ()
    machines: Annotated[tuple[InstanceType, ...], FromList] = Field(default=(), max_length=256)
    provider: ProviderSpec = Field(default_factory=ProviderSpec)
    mode: Literal["Recommend", "Scale", "Kwok"] | None = None
    target: dict[str, str] = {}
    node_selector: dict[str, str] = {}

    @property
    def timing(self) -> ProviderSpec:
        """Return how long the pool's nodes take to start and to terminate."""
        return _KWOK if self.mode == "Kwok" else self.provider

    def pool(self) -> NodePool:
        """Returns the pool as an entry of spec.nodePools."""
        fields = {name: getattr(self, name) for name in NodePool.model_fields}
        return NodePool.model_construct(**fields | {"instance_types": tuple(each.name for each in self.machines)})


def check_running(manifest: Manifest) -> None:
    """Raise FieldError if the status of a dumped pool says that the operator does not run it."""
    for each in entries(at(manifest.value, "status"), "conditions"):
        if (each.get("type"), each.get("status")) in {("Accepted", "False"), ("Paused", "True")}:
            raise FieldError("status", f"the operator does not run it: {each.get('reason') or each['type']}")


def as_operated(own: OwnPool, objects: Sequence[Manifest], warnings: list[str]) -> OwnPool:
    """Returns a pool in mode Scale or Kwok as a simulated pool with the operator's rules. Raises FieldError."""
    if not own.machines:
        raise FieldError("spec.machines", f"is required in mode {own.mode}")
    for field, values in (("machines", own.machines), ("capacityTypes", own.capacity_types)):
        if len(values) > 1:
            raise FieldError(f"spec.{field}", f"mode {own.mode} takes exactly one: use one pool for each")
    if own.mode == "Scale" and not own.target:
        raise FieldError("spec.target", "is required in mode Scale")
    check_labels(own.labels, "spec.labels")
    check_labels(own.node_selector, "spec.nodeSelector")
    sizes = [{**own.machines[0].capacity, "nodes": 1}]
    if own.mode == "Scale":
        # The limits hold more nodes of a target whose machines are smaller than the spec says.
        members = (node for node in objects if node.kind == "Node" and _is_member(own, node))
        others = (node for node in members if labels_of_node(node).get(INSTANCE_TYPE_LABEL) != own.machines[0].name)
        sizes += [sizes[0] | dict(at(node.value, "status", "capacity")) for node in others]
    limits = [
        parse_quantity(limit) // size
        for name, limit in own.limits.items()
        if (size := min(parse_quantity(amounts.get(name, 0)) for amounts in sizes))
    ]
    most = min([*limits, *(() if own.max is None else (own.max,))], default=None)
    update: dict[str, Any] = {
        "autoscaling": own.autoscaling or Autoscaling(),
        "limits": {},
        "max": most,
        "min": own.min if most is None else min(own.min, most),
        "initial": None,
    }
    if own.mode == "Kwok":
        update |= {"startup_taints": (), "taints": _kwok_taints(own, objects, warnings)}
    else:
        update["labels"] = {**own.labels, **own.node_selector}
        if not _has_machines(own):
            # The operator cannot tell such a target which node to remove.
            update["disruption"] = own.disruption.model_copy(update={"consolidate_after": NEVER})
    return own.model_copy(update=update)


def operation_of(own: OwnPool, live: OwnPool | None, warnings: list[str], *, has_nodes: bool) -> Operation:
    """Return how the operator runs a pool in mode Scale or Kwok. `live` is the pool before a change."""
    assert own.mode is not None
    describes_others = live is not None and bool(live.machines) and _new_node(live) != _new_node(own)
    if own.mode == "Scale" and describes_others:
        warnings.append(f"NodePool {own.name}: its target is assumed to change too, and to launch what the spec says")
    launches_peers = own.mode == "Scale" and has_nodes and not describes_others
    labels = {**own.labels, **own.node_selector} if own.mode == "Scale" else own.labels
    return Operation(mode=own.mode, limits=own.limits, labels=labels, launches_peers=launches_peers)


def _new_node(own: OwnPool) -> object:
    machines = [machine.model_copy(update={"price": None, "spot_price": None}) for machine in own.machines]
    return machines, own.capacity_types, own.labels, own.taints


def with_members(own: OwnPool, objects: Sequence[Manifest]) -> list[Manifest]:
    """Returns the objects with the pool's label on the nodes of its target. Fake nodes have it already."""
    return [
        changed(each, ("metadata", "labels", POOL_LABEL), own.name)
        if each.kind == "Node" and own.mode == "Scale" and _is_member(own, each)
        else each
        for each in objects
    ]


def beside_karpenter(manifest: Manifest) -> Gap:
    """Return the gap for a pool in mode Scale or Kwok in a cluster that Karpenter scales too."""
    reason = f"{manifest.described} of stowplan.io keeps its size, because a run has one node autoscaler: Karpenter"
    return new_gap("pool-not-simulated", reason)


def _has_machines(own: OwnPool) -> bool:
    is_set = own.target.get("kind") in {"MachineDeployment", "MachineSet"}
    return is_set and own.target.get("apiVersion", "").startswith(f"{_CLUSTER_API}/")


def _is_member(own: OwnPool, node: Manifest) -> bool:
    if not _has_machines(own):
        return bool(own.node_selector) and own.node_selector.items() <= labels_of_node(node).items()
    # Cluster API names a MachineSet after its MachineDeployment, with one suffix.
    suffix = r"-\w+" if own.target["kind"] == "MachineDeployment" else ""
    owner = at(node.value, "metadata", "annotations").get(f"{_CLUSTER_API}/owner-name")
    return bool(re.fullmatch(re.escape(own.target.get("name", "")) + suffix, str(owner)))


def _kwok_taints(own: OwnPool, objects: Sequence[Manifest], warnings: list[str]) -> tuple[Taint, ...]:
    """Return the fake nodes' taints. The operator adds kwok's, unless its pod or the nodes show --no-kwok-taint."""
    fake = [each.value for each in objects if each.kind == "Node" and _is_fake(each.value)]
    is_tainted = any(taint.get("key") == KWOK_KEY for each in fake for taint in entries(at(each, "spec"), "taints"))
    containers = (one for each in objects for one in entries(each.pod_spec, "containers"))
    has_flag = any(isinstance(each.get("args"), list) and NO_KWOK_TAINT in each["args"] for each in containers)
    if has_flag or (fake and not is_tainted) or any(each.key == KWOK_KEY for each in own.taints):
        return own.taints
    if not fake:
        warnings.append(
            f"NodePool {own.name}: its nodes get the taint {KWOK_KEY}=fake:NoSchedule, because nothing shows that the "
            f"operator runs with {NO_KWOK_TAINT}"
        )
    return (*own.taints, Taint(key=KWOK_KEY, value="fake", effect="NoSchedule"))


def _is_fake(node: Mapping[str, Any]) -> bool:
    owners = entries(at(node, "metadata"), "ownerReferences")
    return any(str(each.get("apiVersion")).startswith("stowplan.io/") for each in owners)
