"""What is passed on, and in which order; the reflectors' calls are made by hand."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any

import pytest

from stowplan_operator.api.call import Call, Reply
from stowplan_operator.api.kinds import WATCHED
from stowplan_operator.api.store import Change
from stowplan_operator.handlers.node_pools.engine.view import DISPENSABLE
from stowplan_operator.worker.informers import Informers
from stowplan_operator.worker.machine import UNREAD
from stowplan_scheduler.objects import Namespace, Node, ObjectMeta, Pod


class Sink:
    def __init__(self) -> None:
        self.heard: list[tuple[str, list[tuple[str, str]], int]] = []

    def take(self, kind: str, changes: Sequence[Change], version: int) -> None:
        told = [(str(each.type), (each.new if each.new is not None else each.old).metadata.name) for each in changes]
        self.heard.append((kind, told, version))


def meta(name: str, version: int, **fields: Any) -> ObjectMeta:
    return ObjectMeta(name=name, uid=f"uid-of-{name}", resource_version=str(version), **fields)


def pod(name: str, version: int) -> Pod:
    return Pod(metadata=meta(name, version, namespace="shop"))


def informers(sink: Sink) -> Informers:
    client: Any = None
    return Informers(client, sink)


def listed(made: Informers, *kinds: str) -> None:
    for kind in kinds:
        made.replaced(kind, [], "10")


OTHERS = tuple(resource.kind for resource in WATCHED if resource.kind not in {"Namespace", "Node", "Pod"})


def test_nothing_is_told_before_everything_is_listed_and_pods_come_last() -> None:
    sink = Sink()
    made = informers(sink)
    made.replaced("Pod", [pod("a", 8)], "10")
    made.changed("Pod", "ADDED", pod("b", 11), "11")
    made.replaced("Node", [Node(metadata=meta("n1", 5))], "12")
    listed(made, *OTHERS)
    assert sink.heard == []
    assert made.waiting_for == ("Namespace",)
    made.replaced("Namespace", [Namespace(metadata=meta("shop", 3))], "9")
    assert made.synced
    assert [kind for kind, _, _ in sink.heard] == [resource.kind for resource in WATCHED]
    assert sink.heard[0] == ("Namespace", [("ADDED", "shop")], 9)
    assert sink.heard[-2:] == [
        ("Node", [("ADDED", "n1")], 12),
        # With what came between the list and now.
        ("Pod", [("ADDED", "a"), ("ADDED", "b")], 11),
    ]


def told(sink: Sink) -> Informers:
    made = informers(sink)
    listed(made, *(resource.kind for resource in WATCHED))
    sink.heard.clear()
    return made


def test_then_each_change_is_told_as_it_comes() -> None:
    sink = Sink()
    made = told(sink)
    made.changed("Pod", "ADDED", pod("a", 11), "11")
    made.changed("Pod", "MODIFIED", pod("a", 12), "12")
    made.changed("Pod", "DELETED", pod("a", 13), "13")
    made.advanced("Pod", "20")
    assert sink.heard == [
        ("Pod", [("ADDED", "a")], 11),
        ("Pod", [("MODIFIED", "a")], 12),
        ("Pod", [("DELETED", "a")], 13),
        ("Pod", [], 20),
    ]


def test_an_old_event_is_not_told() -> None:
    sink = Sink()
    made = told(sink)
    made.changed("Pod", "ADDED", pod("a", 9), "9")
    assert sink.heard == []


def test_a_new_list_is_told_as_what_is_different() -> None:
    sink = Sink()
    made = told(sink)
    made.replaced("Pod", [pod("a", 11), pod("b", 12)], "12")
    made.replaced("Pod", [pod("b", 12), pod("c", 14)], "15")
    assert sink.heard[1] == ("Pod", [("DELETED", "a"), ("ADDED", "c")], 15)


class OldCluster:
    """An API server that is not up at first, and then refuses the device kinds with a status."""

    def __init__(self, status: int) -> None:
        self.status = status
        self.replies = [Reply(status=503), Reply(status=0)]

    async def call(self, call: Call) -> Reply:
        if call.path == "/version":
            return Reply(status=200)
        assert call.path.startswith("/apis/resource.k8s.io/v1/") or call.path.endswith(("/services", "/podgroups"))
        return self.replies.pop() if self.replies else Reply(status=self.status)


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        (404, "the cluster does not serve resource.k8s.io/v1"),
        (403, "the scheduler may not list resourceclaims.resource.k8s.io: apply its ClusterRole again"),
    ],
)
def test_device_kinds_that_are_refused_are_not_waited_for(
    monkeypatch: pytest.MonkeyPatch, status: int, reason: str
) -> None:
    monkeypatch.setattr("stowplan_operator.worker.informers._PAUSE", 0)
    client: Any = OldCluster(status)
    told: list[str] = []
    made = Informers(client, Sink(), kinds=[r for r in WATCHED if r.group == "resource.k8s.io"], on_devices=told.append)

    async def run() -> None:
        task = asyncio.create_task(made.run())
        for _ in range(20):
            await asyncio.sleep(0)
        task.cancel()

    asyncio.run(run())
    assert made.synced
    assert told == [reason]
    assert made.ages() == {}


def test_pools_do_not_wait_for_the_kinds_that_an_older_role_forbids(monkeypatch):
    monkeypatch.setattr("stowplan_operator.worker.informers._PAUSE", 0)
    told = []
    kinds = [resource for resource in WATCHED if resource.kind in DISPENSABLE]
    made = Informers(OldCluster(403), Sink(), kinds=kinds, dispensable=DISPENSABLE, on_devices=told.append)

    async def run():
        task = asyncio.create_task(made.run())
        for _ in range(20):
            await asyncio.sleep(0)
        task.cancel()

    asyncio.run(run())
    assert (len(kinds), made.synced, made.problems(), told) == (3, True, {}, [""])


class Unwilling:
    """An API server that gives these answers about one kind, repeats the last, and lists all others. None hangs."""

    def __init__(self, resource, statuses):
        self.path, self.statuses = resource.path(), list(statuses)

    async def call(self, call):
        status = 200
        if call.path == self.path:
            status = self.statuses.pop(0) if len(self.statuses) > 1 else self.statuses[0]
        if status is None:
            await asyncio.Event().wait()
        return Reply(status=status, body=b'{"metadata": {"resourceVersion": "7"}, "items": []}')

    @contextlib.asynccontextmanager
    async def stream(self, call):
        if "sendInitialEvents" in dict(call.query):
            raise Reply(status=422).error()
        yield await asyncio.Event().wait()


def started(monkeypatch, kind, statuses, patience=0):
    """Return the versions that were told of a kind, whether pods were told, and what was said about devices."""
    monkeypatch.setattr("stowplan_operator.worker.informers._PAUSE", 0)
    monkeypatch.setattr("stowplan_operator.worker.informers._PATIENCE", patience)
    sink, devices = Sink(), []
    client = Unwilling(next(each for each in WATCHED if each.kind == kind), statuses)
    made = Informers(client, sink, on_devices=devices.append, dispensable=["NativePodGroup"])

    async def run():
        task = asyncio.create_task(made.run())
        for _ in range(100):
            await asyncio.sleep(0)
        task.cancel()

    asyncio.run(run())
    return [version for each, _, version in sink.heard if each == kind], made.synced, devices


@pytest.mark.parametrize("first", [429, 401, 503])
@pytest.mark.parametrize(("then", "version"), [(404, 0), (200, 7)])
def test_a_throttled_request_says_nothing_about_whether_a_kind_exists(monkeypatch, first, then, version):
    assert started(monkeypatch, "DeviceTaintRule", [first, then], patience=60) == ([version], True, [""])


@pytest.mark.parametrize("statuses", [[429], [401], [500], [None], [200, 429], [200, None]])
@pytest.mark.parametrize("kind", ["DeviceTaintRule", "ResourceClaim", "PodGroup", "NativePodGroup"])
def test_an_optional_kind_that_cannot_be_read_holds_up_no_other(monkeypatch, kind, statuses):
    statuses = statuses[-1:] if kind == "PodGroup" else statuses  # It is listed without a question first.
    versions, is_synced, (devices,) = started(monkeypatch, kind, statuses)
    assert (versions, is_synced) == ([UNREAD], True)
    assert ("has not been able to list" in devices) == ("PodGroup" not in kind)


@pytest.mark.parametrize(("last", "version"), [(404, 0), (200, 7)])
def test_devices_are_allocated_once_the_late_kind_has_answered(monkeypatch, last, version):
    versions, _, devices = started(monkeypatch, "DeviceTaintRule", [429] * 40 + [last])
    assert (versions, [bool(reason) for reason in devices]) == ([UNREAD, version], [True, False])


def test_a_kind_that_all_pods_need_is_waited_for(monkeypatch):
    assert started(monkeypatch, "Node", [429]) == ([], False, [])


class Reflected:
    """Stands for a reflector that is at a version."""

    def __init__(self, version: str) -> None:
        self.version = version
        self.refreshed = 0

    def refresh(self) -> None:
        self.refreshed += 1


def test_a_new_leader_reads_anew_only_what_is_older_than_its_lease() -> None:
    """A list that was begun before the Lease was won counts as older: it has no version yet."""
    made = informers(Sink())
    nodes, pods = Reflected("120"), Reflected("")
    reflectors: Any = made._reflectors
    reflectors["Node"], reflectors["Pod"] = nodes, pods
    made.refresh(100)
    assert (nodes.refreshed, pods.refreshed) == (0, 1)
