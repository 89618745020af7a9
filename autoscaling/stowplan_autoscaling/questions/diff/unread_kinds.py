"""Decide whether the checks of a change read a kind that could not be listed."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.keys import BATCH

from .marks import needs_webhooks

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.recording import Gap

    from .records import ChangeRecord

_READ_FOR_FIELDS: Final = {
    r"\.serviceAccount(Name)?$": ("ServiceAccount",),
    r"\.(storageClassName|claimName)$": ("StorageClass", "CSINode", "CSIDriver", "CSIStorageCapacity"),
    r"\.resourceClaims\.": ("ResourceClaim", "ResourceClaimTemplate", "ResourceSlice", "DeviceClass"),
    r"template\.metadata\.labels\.|\.ports\.name$": ("Service",),
    r"\.(securityContext|host(Network|PID|IPC|Path|Port)|namespaceSelector)\b": ("Namespace",),
}
_WORKLOADS: Final = tuple(WORKLOAD_KINDS)
_READ_FOR_KINDS: Final = {
    "NodePool": tuple(row.name for row, _ in node_classes()),
    "Service": _WORKLOADS,
    "ServiceAccount": _WORKLOADS,
}
_SIZE: Final = re.compile(r"\.resources\.requests\.|[rR]eplica(s|Count)$")


def unread_gaps(missing: Mapping[str, Gap], records: Sequence[ChangeRecord]) -> list[Gap]:
    """Return the gaps of the `missing` resources that a check of these records would have read."""
    if not missing:
        return []
    read = {kind for record in records for kind in _kinds_read_for(record)}
    gaps = (missing[row.resource] for row in KINDS if row.kind in read and row.resource in missing and not row.name)
    return [gap.model_copy(update={"bears_on": "Always"}) for gap in gaps]


def _kinds_read_for(record: ChangeRecord) -> Iterator[str]:
    leaf = record.leaf
    for pattern, kinds in _READ_FOR_FIELDS.items():
        if record.action != "deleted" and re.search(pattern, leaf.path):
            yield from kinds
    if record.action == "changed" and needs_webhooks(record):
        yield "MutatingWebhookConfiguration"
    if record.action == "deleted" or leaf.path.startswith("spec."):
        yield from _READ_FOR_KINDS.get(record.target.kind, ())
    if record.bearing != "capacity":
        return
    yield record.target.kind
    if record.workloads and (record.action == "deleted" or (leaf.path == "spec.replicas" and leaf.new == 0)):
        yield "Service"
    grows = bool(_SIZE.search(leaf.path)) and leaf.new is not None and is_lower(leaf.old or 0, leaf.new)
    if grows or not record.workloads:
        # Jobs need room too, and the snapshot may have none of their pods.
        yield from BATCH
