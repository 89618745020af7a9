"""Make the changes of one run, tell its own objects from those of others, and clean up."""

from __future__ import annotations

import asyncio
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from typing import Final, TypeVar

from stowplan_autoscaling.cosim.loading.owners import at, dig, put
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import Connection

from .cluster import ChangeError, Cluster, Reference
from .leftovers import Touched
from .spec import Changes, Object, ScalingTest

MARK: Final = "stowplan.io/scaling-test"
"""This annotation names the run that created an object."""
_KEPT: Final = "kept"
_DELETION_SECONDS: Final = 120
_CLEANUP_PATIENCE: Final = 60.0
_RELEASE_ATTEMPTS: Final = 10

_T = TypeVar("_T")


class Run:
    """One run of a test against a cluster. With `keep`, what it creates is marked as kept, and stays."""

    def __init__(
        self,
        test: ScalingTest,
        connection: Connection,
        warn: Callable[[str], None],
        *,
        stop: Callable[[], bool] = lambda: False,
        keep: bool = False,
    ) -> None:
        self._spec, self._connection = test.spec, connection
        self._warn, self._stop, self._keep = warn, stop, keep
        self._cluster = Cluster(test.spec.namespace)
        began = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
        self._mark = _KEPT if keep else f"{test.metadata.name}-{uuid.uuid4().hex[:8]} of {began}"
        self._created: dict[Reference, tuple[Object, str]] = {}
        """These are in order of creation, with their UIDs. A UID is empty if the creation got no answer."""
        self._unmarked: dict[Reference, Object] = {}
        """No test created these objects, so they get no mark if this one deletes them and applies them again."""
        self._missed_deletions: set[Reference] = set()
        self._touched: dict[Reference, Touched] = {}

    def prepare(self) -> dict[Reference, str]:
        """Read the test's objects. Return those of other runs that it does not delete first, with their marks."""
        return self._with_client(self._prepare)

    def change(self, changes: Changes) -> None:
        """Make the changes of a step, until a stop. Raises ChangeError at the first that fails."""

        async def change(client: ApiClient) -> None:
            for items, make in (
                (changes.apply, self._apply),
                (changes.patch, self._patch),
                (changes.delete, self._delete),
            ):
                for item in items:
                    if not self._stop():
                        await make(client, item)

        self._with_client(change)

    def clean_up(self) -> dict[str, list[str]]:
        """Try every change of the cleanup, and return the errors of each of its parts."""
        self._stop = lambda: False
        self._cluster.wait_out_outages(_CLEANUP_PATIENCE, self._warn)

        async def clean_up(client: ApiClient) -> dict[str, list[str]]:
            errors: dict[str, list[str]] = {}
            for part, action in self._cleanup_actions(client):
                try:
                    await action
                except ChangeError as error:
                    errors.setdefault(part, []).append(str(error))
            return errors

        return self._with_client(clean_up)

    def _cleanup_actions(self, client: ApiClient) -> Iterator[tuple[str, Awaitable[None]]]:
        if not self._keep:
            # A run that was killed may have deleted what this cleanup is meant to put back.
            for reference in self._missed_deletions - self._created.keys():
                self._unmarked.setdefault(reference, {})
            for item in self._spec.cleanup.apply:
                yield "changes", self._apply(client, item)
            for item in self._spec.cleanup.patch:
                yield "changes", self._patch(client, item)
            for item in self._spec.cleanup.delete:
                yield "changes", self._delete(client, item, is_cleanup=True)
            for item, uid in reversed(self._created.values()):
                yield "created", self._delete_created(client, item, uid)
        for reference, touched in self._touched.items():
            yield "fields", self._release(client, reference, touched)

    def _with_client(self, work: Callable[[ApiClient], Awaitable[_T]]) -> _T:
        async def with_client() -> _T:
            async with ApiClient(self._connection) as client:
                return await work(client)

        return asyncio.run(with_client())

    async def _prepare(self, client: ApiClient) -> dict[Reference, str]:
        items: list[tuple[Object, bool]] = []
        for changes in (*self._spec.steps, self._spec.cleanup):
            items += [(item, False) for item in (*changes.apply, *changes.patch)]
            items += [(item, changes is not self._spec.cleanup) for item in changes.delete]
        taken: dict[Reference, str] = {}
        deleted: set[Reference] = set()
        for item, is_deletion in items:
            if self._stop():
                break
            try:
                reference, found = await self._find(client, item)
            except ChangeError as error:
                # Its step reports the error, unless an earlier step installs its kind.
                if error.reply is not None and error.reply.is_unknown:
                    break
                continue
            if is_deletion or _is_terminating(found):
                deleted.add(reference)
            if found and not _mark_of(found) and not _is_terminating(found):
                self._unmarked[reference] = found
            if self._is_of_another_run(found) and deleted.isdisjoint({reference, reference.parent}):
                taken[reference] = _mark_of(found)
        return taken

    async def _find(self, client: ApiClient, item: Object) -> tuple[Reference, Object | None]:
        return await self._cluster.reference(client, item), await self._cluster.read(client, item)

    def _is_of_another_run(self, found: Object | None) -> bool:
        return _mark_of(found) not in {"", _KEPT, self._mark}

    def _refuse_another_run(self, reference: Reference, found: Object | None) -> None:
        if self._is_of_another_run(found):
            raise ChangeError(f"{reference} belongs to the run {_mark_of(found)}")

    def _is_own(self, reference: Reference, found: Object) -> bool:
        if reference not in self._created:
            return False
        _, uid = self._created[reference]
        return not found or found["metadata"]["uid"] == uid or _mark_of(found) == self._mark

    def _touch(self, reference: Reference, item: Object, before: Object) -> Touched:
        return self._touched.setdefault(reference, Touched(item, before))

    async def _apply(self, client: ApiClient, item: Object) -> None:
        reference, found = await self._find(client, item)
        if _is_terminating(found):
            self._warn(f"waiting until {reference} is deleted")
            found = await self._after_deletion(client, reference, item)
        self._refuse_another_run(reference, found)
        if found and self._is_own(reference, found):
            await self._cluster.write(client, "apply", _marked(item, self._mark), force=True)
        elif found is None and reference not in self._unmarked:
            await self._create(client, reference, item)
        else:
            await self._apply_unowned(client, reference, item, found)

    async def _after_deletion(self, client: ApiClient, reference: Reference, item: Object) -> Object | None:
        """Wait for a deletion, which would take the test's changes with it. Return the new object, if there is one."""
        deadline = time.monotonic() + _DELETION_SECONDS
        while _is_terminating(found := await self._cluster.read(client, item)):
            if self._stop() or time.monotonic() > deadline:
                raise ChangeError(f"{reference} is still being deleted")
            await asyncio.sleep(1)
        return found

    async def _create(self, client: ApiClient, reference: Reference, item: Object) -> None:
        self._touched.pop(reference, None)
        self._created[reference] = (item, "")
        retries = self._cluster.retries
        reply = await self._cluster.write(client, "apply", _marked(item, self._mark))
        # The answer to the creation may have been lost. A controller adds objects to the test's own namespace.
        if reply.status == 201 or self._cluster.retries > retries or reference.parent in self._created:
            self._created[reference] = (item, reply.json()["metadata"]["uid"])
            return
        del self._created[reference]
        await self._cluster.write(client, "apply", _marked(item, ""))
        raise ChangeError(f"{reference} was created by something else at the same moment: is another test running?")

    async def _apply_unowned(self, client: ApiClient, reference: Reference, item: Object, found: Object | None) -> None:
        """Apply an object that exists already, is put back, or may not be read."""
        is_first = reference not in self._touched
        touched = self._touch(reference, item, found or self._unmarked.get(reference, {}))
        touched.written.append(item)
        reply = await self._cluster.write(client, "apply", _marked(item, _mark_of(found)))
        uid = reply.json()["metadata"]["uid"]
        if reply.status == 201 and reference in self._unmarked:
            touched.is_put_back = True
            self._warn(f"{reference} was put back, and stays after the test")
        elif reply.status == 201 or self._is_own(reference, reply.json()):
            self._created[reference] = (item, uid)
            del self._touched[reference]
        elif is_first:
            self._warn(f"{reference} exists already, so the test neither creates nor deletes it")

    async def _patch(self, client: ApiClient, item: Object) -> None:
        reference, found = await self._find(client, item)
        self._refuse_another_run(reference, found)
        if found is not None and not self._is_own(reference, found):
            self._touch(reference, item, found).written.append(item)
        await self._cluster.write(client, "patch", item)

    async def _delete(self, client: ApiClient, item: Object, *, is_cleanup: bool = False) -> None:
        reference, found = await self._find(client, item)
        if is_cleanup:
            self._refuse_another_run(reference, found)
        if found is None or not await self._cluster.delete(client, item):
            if not is_cleanup:
                self._missed_deletions.add(reference)
                self._warn(f"{reference} was not deleted, since it does not exist")
        elif not (_mark_of(found) or _is_terminating(found) or self._is_own(reference, found)):
            self._unmarked.setdefault(reference, found)
            self._touch(reference, item, found)

    async def _delete_created(self, client: ApiClient, item: Object, uid: str) -> None:
        if not uid:
            found = await self._cluster.read(client, item)
            if not found or _mark_of(found) != self._mark:
                return
            uid = found["metadata"]["uid"]
        await self._cluster.delete(client, item, uid)

    async def _release(self, client: ApiClient, reference: Reference, touched: Touched) -> None:
        """Name what stays changed. Then give up the fields, or their owner's next apply would meet a conflict."""
        if reference.parent in self._created:
            return
        now = await self._cluster.read(client, touched.item)
        if now is None or _is_terminating(now):
            self._warn(f"{reference} stays deleted")
            return
        if not now:
            self._warn(f"{reference} may stay changed: the test lacks the permission to get it")
        elif fields := touched.changed_fields(now):
            self._warn(f"{reference} stays changed: {', '.join(fields)}")
        for _ in range(_RELEASE_ATTEMPTS):
            if not now or _mark_of(now) or await self._cluster.release(client, now, touched.other_managers(now)):
                return
            now = await self._cluster.read(client, touched.item)
        raise ChangeError(f"cannot give up the fields of {reference}: it changes too often")


def _mark_of(item: Object | None) -> str:
    return dig(item, "metadata", "annotations", MARK) or ""


def _marked(item: Object, mark: str) -> Object:
    """Return an object with this mark, or with none. A manifest from `kubectl get` may have an old one."""
    if _mark_of(item) == mark:
        return item
    annotations = {key: value for key, value in at(item, "metadata", "annotations").items() if key != MARK}
    if mark:
        annotations[MARK] = mark
    marked: Object = put(item, ("metadata", "annotations"), annotations)
    return marked


def _is_terminating(item: Object | None) -> bool:
    return bool(dig(item, "metadata", "deletionTimestamp"))
