"""This module samples the cluster after a rollout: its nodes, their cost at the gate's prices, and pod wait times."""

from __future__ import annotations

import base64
import math
import time
import zlib
from collections.abc import AsyncIterator, Mapping
from typing import Final

import msgspec

from stowplan_operator.api.apply import apply_object
from stowplan_operator.api.call import Call
from stowplan_operator.api.client import ApiClient
from stowplan_operator.handlers.listing import CONFIG_MAPS
from stowplan_operator.handlers.names import OPERATOR_MANAGER
from stowplan_operator.handlers.simulations.runner.messages import price_key
from stowplan_scheduler.timestamps import NANOSECONDS, parse_time

from .prediction import Watch
from .reports import owner_references
from .runs import Run

_PAGE: Final = 250


class _Metadata(msgspec.Struct, rename="camel"):
    creation_timestamp: str = ""
    labels: dict[str, str] = {}
    next_page: str = msgspec.field(default="", name="continue")


class _Condition(msgspec.Struct, rename="camel"):
    type: str
    status: str
    last_transition_time: str | None = None


class _Status(msgspec.Struct):
    conditions: list[_Condition] = []


class _Spec(msgspec.Struct, rename="camel"):
    node_name: str = ""


class _Item(msgspec.Struct):
    metadata: _Metadata
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: _Status = msgspec.field(default_factory=_Status)


class _Page(msgspec.Struct):
    metadata: _Metadata
    items: list[_Item] | None = None


class Observer:
    """An Observer stores a gate's prices and samples the cluster. Every method raises ApiError."""

    def __init__(self, client: ApiClient, namespace: str, labels: Mapping[str, str] | None = None) -> None:
        self._client = client
        self._namespace = namespace
        self._labels = dict(labels or {})

    async def keep_prices(self, run: Run, prices: Mapping[str, float]) -> None:
        """Store the prices of a gate that passed in a ConfigMap, because a catalog is too long for status."""
        body = {
            "metadata": {"labels": self._labels, "ownerReferences": owner_references(run)},
            "binaryData": {"prices": base64.b64encode(zlib.compress(msgspec.json.encode(prices))).decode()},
        }
        name = _prices_name(run.owner.uid)
        await apply_object(
            self._client, CONFIG_MAPS, name, OPERATOR_MANAGER, body, namespace=self._namespace, force=True
        )

    async def sample(self, watch: Watch) -> dict[str, float]:
        """Sample the cluster. The cost needs a price for every node, and the pending time needs a new pod."""
        from stowplan_autoscaling.cosim.loading.pools.members import offering_of

        prices = await self._prices(watch.uid)
        offerings = [offering_of(node.metadata.labels) async for node in self._list("nodes")]
        costs = [prices.get(price_key(*each), prices.get(price_key(*each._replace(zone="")))) for each in offerings]
        found = {"nodes": float(len(offerings))}
        if prices and None not in costs:
            found["costPerHour"] = sum(filter(None, costs))
        waits = sorted([wait async for pod in self._list("pods") if (wait := _wait(pod, watch.since)) is not None])
        if waits:
            found["pendingSeconds"] = waits[math.ceil(0.95 * len(waits)) - 1]
        return found

    async def _prices(self, uid: str) -> dict[str, float]:
        reply = await self._client.call(Call("GET", CONFIG_MAPS.path(_prices_name(uid), self._namespace)))
        if reply.status == 404:
            return {}
        try:
            packed = base64.b64decode(reply.sure().json()["binaryData"]["prices"])
            return msgspec.json.decode(zlib.decompress(packed), type=dict[str, float])
        except (KeyError, zlib.error, msgspec.DecodeError):
            return {}

    async def _list(self, plural: str) -> AsyncIterator[_Item]:
        """Yield all objects of a resource. One page is in memory at a time, with only the fields that are needed."""
        token = ""
        while True:
            reply = await self._client.call(
                Call("GET", f"/api/v1/{plural}", (("limit", str(_PAGE)), ("continue", token)))
            )
            page = msgspec.json.decode(reply.sure().body, type=_Page)
            for item in page.items or ():
                yield item
            token = page.metadata.next_page
            if not token:
                return


def _prices_name(uid: str) -> str:
    return f"stowplan-prices-{uid}"


def _wait(pod: _Item, since: int) -> float | None:
    """Return a pod's seconds without a node so far, or None if it is older than `since` or bypassed the scheduler."""
    created = parse_time(pod.metadata.creation_timestamp)
    if created < since:
        return None
    if not pod.spec.node_name:
        return max(time.time_ns() - created, 0) / NANOSECONDS
    for each in pod.status.conditions:
        if each.type == "PodScheduled" and each.status == "True" and each.last_transition_time:
            return max(parse_time(each.last_transition_time) - created, 0) / NANOSECONDS
    return None
