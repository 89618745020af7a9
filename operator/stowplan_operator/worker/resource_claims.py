"""What a scheduler does to resource claims: it allocates and reserves them, and gives them up.

Each operation takes several requests, and may be repeated after a lost answer. Every patch names the resource version
that it rests on; after a conflict the claim is read again. A successful reply carries the claim as it was left.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Final

import msgspec

from stowplan_operator.api.call import MERGE_PATCH, Call, Caller, Reply, encode
from stowplan_operator.api.kinds import PODS, RESOURCE_CLAIMS
from stowplan_operator.api.protobuf import PROTOBUF, with_finalizer
from stowplan_scheduler.devices.claims import ClaimError, released, reserved
from stowplan_scheduler.effects import ClaimWrite, ReleaseClaim
from stowplan_scheduler.objects import Pod
from stowplan_scheduler.objects.devices import CLAIM_FINALIZER, ResourceClaim

_TRIES: Final = 5
_CLAIM: Final = msgspec.json.Decoder(ResourceClaim)


async def reserve(client: Caller, write: ClaimWrite, pod: Pod, now: str) -> Reply:
    """Allocate a claim if it is open, and reserve it for the pod. 409: that is no longer possible. `now`: RFC 3339."""

    async def change(current: ResourceClaim, reply: Reply) -> Reply:
        wanted = reserved(current, write, pod)
        if wanted is current:
            return reply
        if wanted.metadata.finalizers != current.metadata.finalizers:
            reply = await _patch(client, current, finalizers=wanted.metadata.finalizers)
            if reply.status == 422:
                return await _add_finalizer_exactly(client, current)
            if not reply.is_success:
                return reply
            current = _CLAIM.decode(reply.body)
        status: dict[str, Any] = {"reservedFor": wanted.status.reserved_for}
        if current.status.allocation is None:
            status["allocation"] = {**msgspec.to_builtins(wanted.status.allocation), "allocationTimestamp": now}
        return await _patch(client, current, status=status)

    meta = write.claim.metadata
    first = Reply(status=200, body=encode(write.claim))
    if write.mappings:
        made = msgspec.to_builtins(write.claim) | {"apiVersion": RESOURCE_CLAIMS.api_version, "kind": "ResourceClaim"}
        made["metadata"]["finalizers"] = [CLAIM_FINALIZER]
        first = await client.call(Call("POST", RESOURCE_CLAIMS.path(namespace=meta.namespace), body=encode(made)))
    reply = await _until_no_conflict(client, RESOURCE_CLAIMS.path(meta.name, meta.namespace), first, change)
    if not reply.is_success or not write.mappings:
        return reply
    told = {"extendedResourceClaimStatus": {"resourceClaimName": meta.name, "requestMappings": write.mappings}}
    body = encode({"metadata": {"uid": pod.metadata.uid}, "status": told})
    path = PODS.path(pod.metadata.name, meta.namespace, "status")
    patched = await client.call(Call("PATCH", path, body=body, content_type=MERGE_PATCH))
    return reply if patched.is_success else patched


async def release(client: Caller, effect: ReleaseClaim) -> Reply:
    """Take the pod's reservation off a claim, and deallocate or delete it if the effect says so. 404: it is gone."""
    path = RESOURCE_CLAIMS.path(effect.name, effect.namespace)

    async def change(current: ResourceClaim, reply: Reply) -> Reply:
        if effect.delete:
            others = tuple(name for name in current.metadata.finalizers if name != CLAIM_FINALIZER)
            reply = await _patch(client, current, finalizers=others)
            return await client.call(Call("DELETE", path)) if reply.is_success else reply
        wanted = released(current, effect).status
        if wanted == current.status:
            return reply
        cleared = {"allocation": None, "devices": None} if wanted.allocation is None else {}
        return await _patch(client, current, status={"reservedFor": wanted.reserved_for or None, **cleared})

    return await _until_no_conflict(client, path, await client.call(Call("GET", path)), change)


def version_in(reply: Reply) -> int:
    """The resource version of the claim in a reply; 0 if there is none."""
    try:
        return int(reply.json()["metadata"]["resourceVersion"]) if reply.is_success else 0
    except (msgspec.MsgspecError, LookupError, TypeError, ValueError):
        return 0


async def _until_no_conflict(
    client: Caller, path: str, reply: Reply, change: Callable[[ResourceClaim, Reply], Awaitable[Reply]]
) -> Reply:
    for _ in range(_TRIES):
        if reply.status == 409:
            reply = await client.call(Call("GET", path))
        if not reply.is_success:
            break
        try:
            reply = await change(_CLAIM.decode(reply.body), reply)
        except ClaimError as refusal:
            return Reply(status=409, message=str(refusal))
        except msgspec.MsgspecError as failure:
            return Reply(status=0, message=f"the claim cannot be read: {failure}")
        if reply.status != 409:
            break
    return reply


async def _add_finalizer_exactly(client: Caller, claim: ResourceClaim) -> Reply:
    """For a claim whose opaque parameters a patch would reformat. Answers 409 if it worked: start over."""
    path = RESOURCE_CLAIMS.path(claim.metadata.name, claim.metadata.namespace)
    reply = await client.call(Call("GET", path, accept=PROTOBUF))
    if reply.is_success and CLAIM_FINALIZER.encode() not in reply.body:
        try:
            body = with_finalizer(reply.body, CLAIM_FINALIZER)
        except ValueError as failure:
            return Reply(status=0, message=f"the claim cannot be read: {failure}")
        reply = await client.call(Call("PUT", path, body=body, content_type=PROTOBUF))
    return Reply(status=409, message=f"claim {claim.key} has changed") if reply.is_success else reply


async def _patch(
    client: Caller, claim: ResourceClaim, *, finalizers: tuple[str, ...] = (), status: dict[str, Any] | None = None
) -> Reply:
    """Of the status if one is given, else of the finalizers."""
    meta = claim.metadata
    patch: dict[str, Any] = {"metadata": {"resourceVersion": meta.resource_version}}
    if status is None:
        patch["metadata"]["finalizers"] = finalizers
    else:
        patch["status"] = status
    path = RESOURCE_CLAIMS.path(meta.name, meta.namespace, "" if status is None else "status")
    return await client.call(Call("PATCH", path, body=encode(patch), content_type=MERGE_PATCH))
