"""Makes a test's changes in a cluster, and remembers what it created."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from stowplan_operator.api.apply import repeated
from stowplan_operator.api.call import APPLY_PATCH, MERGE_PATCH, Call, Reply, encode
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import Connection
from stowplan_operator.api.kinds import Resource

from .spec import Changes, Object

MANAGER: Final = "stowplan-check"
_WRITE: Final = (("fieldManager", MANAGER), ("fieldValidation", "Strict"))


class ChangeError(Exception):
    """The API server refused a change, or did not answer."""


class Cluster:
    """The cluster under test."""

    def __init__(self, connection: Connection, namespace: str) -> None:
        """`namespace`: for objects that name none."""
        self._connection, self._namespace = connection, namespace
        self._resources: dict[tuple[str, str], Resource] = {}
        self._created: list[tuple[Object, str]] = []
        """With their UIDs, in order of creation."""

    def change(self, changes: Changes) -> None:
        """Raises ChangeError at the first write that fails."""

        async def all_of_them(client: ApiClient) -> None:
            for each in changes.apply:
                await self._apply(client, each)
            for each in changes.patch:
                call = Call("PATCH", await self._path(client, each), _WRITE, encode(each), MERGE_PATCH)
                _sure(await repeated(client, call), "patch", each)
            for each in changes.delete:
                await self._delete(client, each, "")

        self._run(all_of_them)

    def delete_created(self) -> None:
        """Delete what the test created, last first, and never a namesake. Raises ChangeError once all were tried."""
        failures = []

        async def all_of_them(client: ApiClient) -> None:
            while self._created:
                try:
                    await self._delete(client, *self._created.pop())
                except ChangeError as error:
                    failures.append(str(error))

        self._run(all_of_them)
        if failures:
            raise ChangeError("; ".join(failures))

    def _run(self, work: Callable[[ApiClient], Awaitable[None]]) -> None:
        async def with_client() -> None:
            async with ApiClient(self._connection) as client:
                await work(client)

        asyncio.run(with_client())

    async def _apply(self, client: ApiClient, item: Object) -> None:
        """Applies without force, so the fields of other managers are not taken over."""
        call = Call("PATCH", await self._path(client, item), _WRITE, encode(item), APPLY_PATCH)
        reply = _sure(await repeated(client, call), "apply", item)
        if reply.status == 201:
            self._created.append((item, reply.json()["metadata"]["uid"]))

    async def _delete(self, client: ApiClient, item: Object, uid: str) -> None:
        options = {"propagationPolicy": "Background", "preconditions": {"uid": uid} if uid else {}}
        reply = await repeated(client, Call("DELETE", await self._path(client, item), body=encode(options)))
        if reply.status != 404 and not (uid and reply.status == 409):
            _sure(reply, "delete", item)

    async def _path(self, client: ApiClient, item: Object) -> str:
        key = (item["apiVersion"], item["kind"])
        if key not in self._resources:
            self._resources[key] = await _discover(client, item)
        metadata = item["metadata"]
        return self._resources[key].path(metadata["name"], metadata.get("namespace") or self._namespace)


async def _discover(client: ApiClient, item: Object) -> Resource:
    group, _, version = item["apiVersion"].rpartition("/")
    reply = await repeated(client, Call("GET", f"/apis/{group}/{version}" if group else f"/api/{version}"))
    served = [] if reply.status == 404 else _sure(reply, "look up", item).json()["resources"]
    for each in served:
        if each["kind"] == item["kind"] and "/" not in each["name"]:
            plural, namespaced = each["name"], each["namespaced"]
            return Resource(kind=item["kind"], plural=plural, group=group, version=version, namespaced=namespaced)
    raise ChangeError(f"the cluster does not serve {item['kind']} in {item['apiVersion']}: is its CRD installed?")


def _sure(reply: Reply, verb: str, item: Object) -> Reply:
    if reply.is_success:
        return reply
    hint = "; use patch for objects that others manage" if verb == "apply" and reply.status == 409 else ""
    raise ChangeError(f"cannot {verb} {item['kind']} {item['metadata']['name']}: {reply.message}{hint}")
