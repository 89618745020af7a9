"""Let the API server check the changes of a test without storing them."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_operator.api.call import Call, Reply, encode
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import Connection

from .cluster import ChangeError, Cluster, without_server_fields
from .spec import Changes, Object, ScalingTest

_NOT_CHECKED: Final = frozenset({0, 401, 403, 429, 502, 503, 504})
"""These statuses say nothing about the object. Admission also answers 403 if, say, a pod's account is yet to come."""


@dataclass(frozen=True, slots=True)
class Objection:
    """A change that did not pass. Unless it `is_certain`, the real run may still succeed."""

    step: str
    message: str
    is_certain: bool


def check_changes(test: ScalingTest, connection: Connection) -> list[Objection]:
    """Return the objections to the steps and the cleanup."""

    async def check() -> list[Objection]:
        async with ApiClient(connection) as client:
            dry_run = _DryRun(Cluster(test.spec.namespace), client)
            for step in test.spec.steps:
                await dry_run.check(f"step {step.name}", step)
            await dry_run.check("cleanup", test.spec.cleanup)
            return dry_run.objections

    return asyncio.run(check())


class _DryRun:
    """The server forgets each dry run, so this remembers what the earlier changes would have done."""

    def __init__(self, cluster: Cluster, client: ApiClient) -> None:
        self._cluster, self._client = cluster, client
        self._earlier: dict[str, Object] = {}
        """The objects that were applied or patched and not deleted since, by their API path."""
        self._deleted: set[str] = set()
        self._is_reachable = True
        self.objections: list[Objection] = []

    async def check(self, step: str, changes: Changes) -> None:
        for items, check in (
            (changes.apply, self._apply),
            (changes.patch, self._patch),
            (changes.delete, self._delete),
        ):
            for item in items:
                if not self._is_reachable:
                    return
                path = ""
                try:
                    path = await self._cluster.path(self._client, item)
                    await check(path, item)
                except ChangeError as error:
                    self._is_reachable = error.reply is None or not error.reply.is_unknown
                    is_unchecked = error.reply is not None and error.reply.status in _NOT_CHECKED
                    if not is_unchecked and self._needs_earlier(path, item, error.reply):
                        self.objections.append(Objection(step, f"{error} (an earlier change may resolve this)", False))
                    else:
                        self.objections.append(Objection(step, str(error), not is_unchecked))

    async def _apply(self, path: str, item: Object) -> None:
        self._earlier[path] = item
        try:
            await self._cluster.write(self._client, "apply", item, dry_run=True)
        except ChangeError as error:
            is_missing = error.reply is not None and error.reply.status == 404
            if not (is_missing and self._needs_earlier(path, item, error.reply) and await self._passes_elsewhere(item)):
                raise

    async def _passes_elsewhere(self, item: Object) -> bool:
        """Return whether an object could be created in the namespace default. Raises ChangeError if it is invalid."""
        moved = without_server_fields({**item, "metadata": {**item["metadata"], "namespace": "default"}})
        collection = (await self._cluster.path(self._client, moved)).rpartition("/")[0]
        # An apply would be merged into a namesake. A creation is validated before its name is found to be taken.
        reply = await self._client.call(Call("POST", collection, (("dryRun", "All"),), encode(moved)))
        # Policies and webhooks may treat that namespace differently.
        if reply.status == 422 and "denied " not in reply.message:
            raise ChangeError(f"cannot apply {item['kind']} {item['metadata']['name']}: {reply.message}", reply)
        return reply.is_success or reply.status == 409

    async def _patch(self, path: str, item: Object) -> None:
        if path in self._deleted and path not in self._earlier:
            raise ChangeError(f"cannot patch {item['kind']} {item['metadata']['name']}: an earlier step deletes it")
        # A patch may be valid only after an earlier one, as a higher minReplicas is after a higher maxReplicas.
        total = _merged(self._earlier.get(path), item)
        try:
            await self._cluster.write(self._client, "patch", total, dry_run=True)
        except ChangeError as error:
            if error.reply is None or error.reply.status != 404 or path not in self._earlier:
                raise
            await self._apply(path, total)
        self._earlier[path] = total

    async def _delete(self, path: str, _: Object) -> None:
        self._earlier.pop(path, None)
        self._deleted.add(path)

    def _needs_earlier(self, path: str, item: Object, reply: Reply | None) -> bool:
        """Return whether a change may have failed only because the earlier ones were not made."""
        others = [other for key, other in self._earlier.items() if key != path]
        if reply is None:
            return any(dig(other, "spec", "names", "kind") == item["kind"] for other in others)
        if reply.status != 404:
            is_recreated = path in self._deleted and reply.status in {409, 422}
            # A webhook may read other objects, as KEDA's reads the Deployment of a ScaledObject.
            return is_recreated or ' webhook "' in reply.message
        comes_with_namespace = (item["kind"], item["metadata"]["name"]) == ("ServiceAccount", "default")
        if path in self._earlier or comes_with_namespace:
            namespaces = [other["metadata"]["name"] for other in others if other["kind"] == "Namespace"]
            return self._cluster.namespace_of(item) in namespaces
        if any(other["kind"] == item["kind"] for other in others):
            return False
        # A controller names what it creates after its owner, as in web-0 or keda-hpa-web.
        return any(f"-{other['metadata']['name']}-" in f"-{item['metadata']['name']}-" for other in others)


def _merged(earlier: Any, patch: Any) -> Any:
    """Return two merge patches as one. Nulls stay, so that they still remove their fields."""
    if not isinstance(earlier, dict) or not isinstance(patch, dict):
        return patch
    return earlier | {key: _merged(earlier.get(key), value) for key, value in patch.items()}
