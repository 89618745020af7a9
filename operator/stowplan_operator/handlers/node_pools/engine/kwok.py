"""Mode Kwok: Node objects that the kwok controller brings to life.

The nodes themselves are the only state. They carry an owner reference to their NodePool, so the garbage collector
deletes them with the pool. New nodes take the lowest free numbers, so an order that is repeated after a lost answer
meets its own nodes instead of doubling them.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from http import HTTPStatus
from itertools import count
from typing import Any, Final

import msgspec

from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, KWOK_KEY, Offer, node_of
from stowplan_operator.api.call import Call, Caller, encode
from stowplan_operator.api.kinds import NODES
from stowplan_operator.resources.envelope import API_VERSION
from stowplan_operator.resources.node_pool import KIND
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Node, controller_of

from .definition import Definition
from .providers import Inventory, Member, instance_id
from .report import SCALE_UP_FAILED, PoolError
from .view import ClusterView

_NO_LOAD_BALANCERS: Final = "node.kubernetes.io/exclude-from-external-load-balancers"


class KwokNodes:
    """The provider of one pool. `most`: fake nodes of all pools together."""

    def __init__(self, client: Caller, view: ClusterView, definition: Definition, most: int) -> None:
        self._client = client
        self._view = view
        self._definition = definition
        self._most = most

    async def read(self, now: int) -> Inventory:
        """A node that kwok has never made ready counts as not registered, so the start-up timeout applies to it."""
        members = tuple(
            Member(
                instance_id(node),
                node if has_started(node) else None,
                self._view.is_deleted(node),
                node.metadata.labels.get(ZONE_LABEL, ""),
            )
            for node in self._nodes()
        )
        return Inventory(size=sum(not each.leaving for each in members), members=members, owns=True)

    async def grow(self, size: int, offers: Sequence[Offer]) -> None:
        """Create a node in the zone of each offer."""
        existing, prefix = self._view.nodes, f"kwok-{self._definition.name}"
        fake = self._view.created + sum(bool(_pool_uid(node)) for node in existing.values())
        free = (name for number in count() if (name := f"{prefix}-{number}") not in existing)
        for made, (offer, name) in enumerate(zip(offers, free, strict=False)):
            if fake + made >= self._most:
                raise PoolError(SCALE_UP_FAILED, f"the operator's --max-kwok-nodes ({self._most}) is reached")
            reply = await self._client.call(Call("POST", NODES.path(), body=encode(self._manifest(name, offer))))
            if reply.status != HTTPStatus.CONFLICT:
                self._view.wrote_node(reply.sure().json())
                self._view.created += 1

    async def release(self, ids: Collection[str]) -> None:
        """Delete the nodes."""
        for node in self._nodes():
            if instance_id(node) in ids:
                body = encode({"preconditions": {"uid": node.metadata.uid}})
                reply = await self._client.call(Call("DELETE", NODES.path(node.metadata.name), body=body))
                if reply.status not in {HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT}:
                    reply.sure()
                self._view.deleted.add(node.metadata.uid)

    async def undo(self, releasing: Collection[str]) -> None:
        """A release is one request: there is nothing to take back."""

    def _nodes(self) -> list[Node]:
        return [node for node in self._view.nodes.values() if _pool_uid(node) == self._definition.uid]

    def _manifest(self, name: str, offer: Offer) -> dict[str, Any]:
        pool = self._definition.pool
        node = node_of(pool, pool.types[0], offer, name, ready=True)
        # A real Karpenter would take a node with its label for one of its own.
        labels = {key: value for key, value in node.metadata.labels.items() if key != KARPENTER_POOL_LABEL}
        owner = {"apiVersion": API_VERSION, "kind": KIND, "name": pool.name, "uid": self._definition.uid}
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {
                "name": name,
                "labels": {**labels, _NO_LOAD_BALANCERS: "true"},
                "annotations": {KWOK_KEY: "fake"},
                "ownerReferences": [{**owner, "controller": True}],
            },
            "spec": {"providerID": f"kwok://{name}", "taints": msgspec.to_builtins(pool.taints)},
            "status": {"capacity": node.status.capacity, "allocatable": node.status.allocatable},
        }


def has_started(node: Node) -> bool:
    """False for a pool's fake node whose status kwok has never written."""
    return not _pool_uid(node) or any(
        each.type == "Ready" and each.reason != "NodeStatusNeverUpdated" for each in node.status.conditions
    )


def _pool_uid(node: Node) -> str:
    owner = controller_of(node.metadata)
    return owner.uid if owner is not None and (owner.api_version, owner.kind) == (API_VERSION, KIND) else ""
