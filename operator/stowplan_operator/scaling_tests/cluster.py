"""Makes a test's changes in a cluster, and remembers what it created."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, Literal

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

    def __init__(self, message: str, reply: Reply | None = None) -> None:
        super().__init__(message)
        self.reply = reply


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
                await self.write(client, "patch", each)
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

    async def write(
        self, client: ApiClient, verb: Literal["apply", "patch"], item: Object, *, dry_run: bool = False
    ) -> Reply:
        """Apply or patch an object. An apply takes over no field of another manager. Raises ChangeError."""
        query = (*_WRITE, ("dryRun", "All")) if dry_run else _WRITE
        content_type = APPLY_PATCH if verb == "apply" else MERGE_PATCH
        call = Call("PATCH", await self.path(client, item), query, encode(item), content_type)
        return _sure(await repeated(client, call), verb, item)

    async def _apply(self, client: ApiClient, item: Object) -> None:
        reply = await self.write(client, "apply", item)
        if reply.status == 201:
            self._created.append((item, reply.json()["metadata"]["uid"]))

    async def _delete(self, client: ApiClient, item: Object, uid: str) -> None:
        options = {"propagationPolicy": "Background", "preconditions": {"uid": uid} if uid else {}}
        reply = await repeated(client, Call("DELETE", await self.path(client, item), body=encode(options)))
        if reply.status != 404 and not (uid and reply.status == 409):
            _sure(reply, "delete", item)

    async def path(self, client: ApiClient, item: Object) -> str:
        """Return the API path of an object. Raises ChangeError."""
        key = (item["apiVersion"], item["kind"])
        if key not in self._resources:
            self._resources[key] = await _discover(client, item)
        return self._resources[key].path(item["metadata"]["name"], self.namespace_of(item))

    def namespace_of(self, item: Object) -> str:
        """Return the namespace that an object gets, if its kind has namespaces."""
        return item["metadata"].get("namespace") or self._namespace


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
    raise ChangeError(f"cannot {verb} {item['kind']} {item['metadata']['name']}: {reply.message}{hint}", reply)
