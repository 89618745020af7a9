"""Taints and cordons that pools put on nodes.

Each goes on in one write together with an annotation that records it. Whoever finds the annotation later, such as the
next operator after a crash, can undo exactly that, and never an admin's own cordon.
"""

from __future__ import annotations

from enum import StrEnum
from http import HTTPStatus
from typing import Any, Final

import msgspec

from stowplan_autoscaling.supply.cluster_autoscaler.taints import (
    DELETION_CANDIDATE,
    TO_BE_DELETED,
    candidate_taint,
    deletion_taint,
)
from stowplan_operator.api.call import MERGE_PATCH, Call, Caller, encode
from stowplan_operator.api.kinds import NODES
from stowplan_scheduler.objects import Node

from .providers import NotNowError
from .view import ClusterView

MARK: Final = "stowplan.io/scale-down"
"""Annotation with the value POOL/STATE."""

_CORDONED: Final = "stowplan.io/cordoned"
_CORDON_TAINT: Final = "node.kubernetes.io/unschedulable"
_ATTEMPTS: Final = 3


class Mark(StrEnum):
    """The states of a node."""

    NONE = ""
    UNNEEDED = "Unneeded"
    DRAINING = "Draining"


def mark_of(node: Node) -> tuple[str, str]:
    """The pool that has marked the node, and the state."""
    pool, _, state = node.metadata.annotations.get(MARK, "").partition("/")
    return pool, state


def freeing_command(node: Node) -> str:
    """Return the commands that undo a pool's cordon and taint by hand, or "" if the node has neither."""
    name = node.metadata.name
    keys = [taint.key for taint in node.spec.taints if taint.key in {TO_BE_DELETED, DELETION_CANDIDATE}]
    commands = [f"kubectl taint node {name} {key}-" for key in keys]
    if node.spec.unschedulable and _CORDONED in node.metadata.annotations:
        commands.insert(0, f"kubectl uncordon {name}")
    if commands:
        commands.append(f"kubectl annotate node {name} {MARK}- {_CORDONED}-")
    return "; ".join(commands)


def without_stale_cordon(node: Node) -> Node:
    """Drops the taint of a cordon that has ended. The node lifecycle controller does so too, but later."""
    taints = tuple(each for each in node.spec.taints if node.spec.unschedulable or each.key != _CORDON_TAINT)
    if len(taints) == len(node.spec.taints):
        return node
    return msgspec.structs.replace(node, spec=msgspec.structs.replace(node.spec, taints=taints))


async def set_mark(client: Caller, view: ClusterView, node: Node, pool: str, mark: Mark, now: int) -> Node:
    """Returns the node as it is now, or `node` if it is gone. Raises ApiError, NotNowError."""
    path = NODES.path(node.metadata.name)
    for _ in range(_ATTEMPTS):
        reply = await client.call(Call("GET", path))
        if reply.status == HTTPStatus.NOT_FOUND:
            return node
        current = reply.sure().json()
        if current["metadata"]["uid"] != node.metadata.uid:
            return node
        body = encode(_patch(current, pool, mark, now))
        reply = await client.call(Call("PATCH", path, body=body, content_type=MERGE_PATCH))
        if reply.status != HTTPStatus.CONFLICT:
            view.wrote_node(reply.sure().json())
            return msgspec.json.decode(reply.body, type=Node)
    raise NotNowError(f"node {node.metadata.name} keeps changing")


def _patch(current: dict[str, Any], pool: str, mark: Mark, now: int) -> dict[str, Any]:
    """A merge patch replaces the whole list of taints, so it carries the resourceVersion."""
    meta, spec = current["metadata"], current.get("spec") or {}
    taints = [each for each in spec.get("taints") or () if each["key"] not in {TO_BE_DELETED, DELETION_CANDIDATE}]
    if mark:
        taints.append(msgspec.to_builtins(deletion_taint(now) if mark is Mark.DRAINING else candidate_taint(now)))
    by_others = bool(spec.get("unschedulable")) and _CORDONED not in (meta.get("annotations") or {})
    by_us = mark is Mark.DRAINING and not by_others
    return {
        "metadata": {
            "resourceVersion": meta["resourceVersion"],
            "annotations": {MARK: f"{pool}/{mark}" if mark else None, _CORDONED: "true" if by_us else None},
        },
        "spec": {"taints": taints or None, "unschedulable": by_us or by_others or None},
    }
