"""What a scheduler does to volumes and claims: it gives a free volume to a claim, or selects the node for a new one.

Each is a merge patch that names the resource version which the scheduler saw, so it meets a conflict (409) if the
object has changed since. Unlike an update, it leaves alone the fields that the scheduler does not read.
"""

from __future__ import annotations

from typing import Any

import msgspec

from stowplan_scheduler.objects import (
    BOUND_BY_CONTROLLER,
    SELECTED_NODE,
    ObjectMeta,
    PersistentVolume,
    PersistentVolumeClaim,
)

from .call import MERGE_PATCH, Call, Caller, Reply, encode
from .kinds import CLAIMS, VOLUMES


async def write(client: Caller, changed: PersistentVolume | PersistentVolumeClaim) -> Reply:
    """Write a volume's claimRef, or a claim's selected node. 200: done. 404: it is gone. 409: it has changed."""
    meta = changed.metadata
    if isinstance(changed, PersistentVolume):
        reference = {
            "apiVersion": CLAIMS.api_version,
            "kind": CLAIMS.kind,
            **msgspec.to_builtins(changed.spec.claim_ref),
        }
        path = VOLUMES.path(meta.name)
        patch = {"metadata": _metadata(meta, BOUND_BY_CONTROLLER), "spec": {"claimRef": reference}}
    else:
        path, patch = CLAIMS.path(meta.name, meta.namespace), {"metadata": _metadata(meta, SELECTED_NODE)}
    return await client.call(Call("PATCH", path, body=encode(patch), content_type=MERGE_PATCH))


def _metadata(meta: ObjectMeta, annotation: str) -> dict[str, Any]:
    annotations = {annotation: meta.annotations[annotation]} if annotation in meta.annotations else {}
    return {"resourceVersion": meta.resource_version, "annotations": annotations}
