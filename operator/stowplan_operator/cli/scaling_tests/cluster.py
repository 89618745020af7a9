"""Read and write the objects of a test through the API server."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_operator.api.apply import repeated
from stowplan_operator.api.call import APPLY_PATCH, MERGE_PATCH, Call, Reply, encode
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.kinds import Resource

from .spec import Object

MANAGER: Final = "stowplan-check"
_WRITE: Final = (("fieldManager", MANAGER), ("fieldValidation", "Strict"))
_SERVER_FIELDS: Final = frozenset({"uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"})
_AWAY: Final = frozenset({0, 401, 429, 502, 503, 504})
"""The cleanup waits these statuses out. A login plugin can fail for a moment too."""


class ChangeError(Exception):
    """The API server refused a change, or did not answer."""

    def __init__(self, message: str, reply: Reply | None = None) -> None:
        super().__init__(message)
        self.reply = reply


@dataclass(frozen=True, slots=True)
class Reference:
    """The identity of an object in any API version. `namespace` is empty if its kind has none."""

    group: str
    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"

    @property
    def parent(self) -> Reference:
        """Return the Namespace that holds the object."""
        return Reference("", "Namespace", "", self.namespace)


class Cluster:
    """The cluster under test. Its requests raise ChangeError."""

    def __init__(self, namespace: str) -> None:
        """`namespace`: for objects that name none."""
        self._namespace = namespace
        self._resources: dict[tuple[str, str], Resource] = {}
        self._patience: float | None = None
        self._warn: Callable[[str], None] = lambda _: None
        self.retries = 0
        """How often a request was sent again. Its first attempt may have been carried out."""

    def wait_out_outages(self, seconds: float, warn: Callable[[str], None]) -> None:
        """Let later requests wait for an API server that is away, for so many seconds in all."""
        self._patience, self._warn = seconds, warn

    async def _call(self, client: ApiClient, call: Call) -> Reply:
        if self._patience is None:
            return await repeated(client, call, sleep=self._before_retry)
        deadline = time.monotonic() + self._patience
        reply = await client.call(call)
        if reply.status in _AWAY and self._patience > 0:
            self._warn(f"waiting up to {self._patience:.0f} s for the API server: {reply.message}")
        while reply.status in _AWAY and self._patience > 0:
            await self._before_retry(1)
            reply = await client.call(call)
            self._patience = deadline - time.monotonic()
        return reply

    async def _before_retry(self, seconds: float) -> None:
        self.retries += 1
        await asyncio.sleep(seconds)

    async def read(self, client: ApiClient, item: Object) -> Object | None:
        """Return an object, or None if there is none. It is empty if the account may not read it."""
        reply = await self._call(client, Call("GET", await self.path(client, item)))
        if reply.status == 404:
            return None
        return {} if reply.status == 403 else _sure(reply, "read", item).json()

    async def write(
        self,
        client: ApiClient,
        verb: Literal["apply", "patch"],
        item: Object,
        *,
        dry_run: bool = False,
        force: bool = False,
    ) -> Reply:
        """Apply or patch an object. Without `force`, an apply takes over no field of another manager."""
        path = await self.path(client, item)
        query = (*_WRITE, ("dryRun", "All")) if dry_run else _WRITE
        if verb == "patch":
            return _sure(await self._call(client, Call("PATCH", path, query, encode(item), MERGE_PATCH)), verb, item)
        body = encode(without_server_fields(item))
        reply = await self._call(client, Call("PATCH", path, query, body, APPLY_PATCH))
        if reply.status == 409 and (force or _conflicts_with_itself(reply)):
            reply = await self._call(client, Call("PATCH", path, (*query, ("force", "true")), body, APPLY_PATCH))
        return _sure(reply, verb, item)

    async def release(self, client: ApiClient, item: Object, managers: list[Object]) -> bool:
        """Replace managedFields that name the test. Return False if the object has changed since it was read."""
        # Without any manager, every later apply would conflict with "before-first-apply", even that of a test.
        if not managers or all(entry.get("manager") != MANAGER for entry in entries(item["metadata"], "managedFields")):
            return True
        body = encode({"metadata": {"resourceVersion": item["metadata"]["resourceVersion"], "managedFields": managers}})
        reply = await self._call(client, Call("PATCH", await self.path(client, item), _WRITE, body, MERGE_PATCH))
        if reply.status not in {404, 409}:
            _sure(reply, "give up the fields of", item)
        return reply.is_success

    async def delete(self, client: ApiClient, item: Object, uid: str = "") -> bool:
        """Delete an object, and return whether it was there. With a UID, a namesake is never deleted."""
        options = {"propagationPolicy": "Background", "preconditions": {"uid": uid} if uid else {}}
        reply = await self._call(client, Call("DELETE", await self.path(client, item), body=encode(options)))
        if reply.status != 404 and not (uid and reply.status == 409):
            _sure(reply, "delete", item)
        return reply.is_success

    async def path(self, client: ApiClient, item: Object) -> str:
        """Return the API path of an object."""
        resource = await self._resource(client, item)
        return resource.path(item["metadata"]["name"], self.namespace_of(item))

    async def reference(self, client: ApiClient, item: Object) -> Reference:
        """Return the identity of an object."""
        resource = await self._resource(client, item)
        namespace = self.namespace_of(item) if resource.namespaced else ""
        return Reference(resource.group, resource.kind, namespace, item["metadata"]["name"])

    def namespace_of(self, item: Object) -> str:
        """Return the namespace that an object gets, if its kind has namespaces."""
        return item["metadata"].get("namespace") or self._namespace

    async def _resource(self, client: ApiClient, item: Object) -> Resource:
        key = (item["apiVersion"], item["kind"])
        if key not in self._resources:
            self._resources[key] = await self._discover(client, item)
        return self._resources[key]

    async def _discover(self, client: ApiClient, item: Object) -> Resource:
        group, _, version = item["apiVersion"].rpartition("/")
        reply = await self._call(client, Call("GET", f"/apis/{group}/{version}" if group else f"/api/{version}"))
        served = [] if reply.status == 404 else _sure(reply, "look up", item).json()["resources"]
        for each in served:
            if each["kind"] == item["kind"] and "/" not in each["name"]:
                plural, namespaced = each["name"], each["namespaced"]
                return Resource(kind=item["kind"], plural=plural, group=group, version=version, namespaced=namespaced)
        raise ChangeError(f"the cluster does not serve {item['kind']} in {item['apiVersion']}: is its CRD installed?")


def without_server_fields(item: Object) -> Object:
    """Return an object without the metadata that the API server sets, which a file from `kubectl get` has."""
    return item | {"metadata": {key: value for key, value in item["metadata"].items() if key not in _SERVER_FIELDS}}


def _conflicts_with_itself(reply: Reply) -> bool:
    """Return whether an apply conflicts only with a test's patches, which the server counts as another manager."""
    causes = entries(at(reply.json(), "details"), "causes") if reply.reason == "Conflict" else []
    return bool(causes) and all(f'conflict with "{MANAGER}"' in cause.get("message", "") for cause in causes)


def _sure(reply: Reply, verb: str, item: Object) -> Reply:
    if reply.is_success:
        return reply
    hint = "; use patch for objects that others manage" if verb == "apply" and reply.status == 409 else ""
    raise ChangeError(f"cannot {verb} {item['kind']} {item['metadata']['name']}: {reply.message}{hint}", reply)
