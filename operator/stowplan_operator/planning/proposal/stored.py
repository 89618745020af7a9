"""Pair the objects of a change that has no base with the cluster's, both in the form that a snapshot stores."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.schema.fields import RULES
from stowplan_autoscaling.cosim.loading.workloads.heaps import HEAPS, heaps_of
from stowplan_autoscaling.cosim.loading.workloads.sidecar_sizes import SIDECAR_SIZES, sidecar_sizes_of
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.questions.fitting.snapshot import Object

from .base import three_way_merged
from .manifest_files import Files
from .server_fields import with_server_fields


def with_withheld_sizes(files: Files, edits: Sequence[ObjectEdit]) -> Files:
    """Return the redacted manifests with the sizes of heaps and sidecars, whose flags and annotations are withheld."""
    written = {Identity.of(edit.new): {**edit.new, "status": None} for edit in edits if edit.new is not None}

    def with_own(manifest: Object) -> Object:
        own = written.get(Identity.of(manifest))
        if own is None:
            return manifest
        heaps = heaps_of(own)
        if any(heap.size for heap in heaps):
            manifest = put(manifest, ("status", HEAPS), msgspec.to_builtins(heaps))
        if sizes := sidecar_sizes_of(own):
            manifest = put(manifest, ("status", SIDECAR_SIZES), sizes)
        return manifest

    return {source: [with_own(manifest) for manifest in manifests] for source, manifests in files.items()}


def as_applied(files: Files, cluster: Sequence[Object]) -> Files:
    """Return the redacted manifests with the fields that the control plane has set in the cluster's objects."""
    live = {Identity.of(value): value for value in cluster}

    def completed(manifest: Object) -> Object:
        identity = Identity.of(manifest)
        return with_server_fields(live[identity], manifest) if identity in live and identity[:2] in RULES else manifest

    return {source: [completed(manifest) for manifest in manifests] for source, manifests in files.items()}


def stored_edits(edits: Sequence[ObjectEdit], applied: Sequence[Object], cluster: Sequence[Object]) -> list[ObjectEdit]:
    """Return each edit as the cluster's object before and after. `applied` are the redacted manifests of the edits.

    A kind that is not simulated has no old version, since a snapshot holds little more than its name.
    """
    live = {Identity.of(value): value for value in cluster}
    manifests = {Identity.of(value): value for value in applied}
    result = []
    for edit in edits:
        identity = Identity.of(edit.latest)
        if edit.new is None:
            result.append(edit)
        elif identity in live and identity in manifests and identity[:2] in RULES:
            result.append(ObjectEdit(edit.source, live[identity], _after_apply(live[identity], manifests[identity])))
        else:
            result.append(edit._replace(old=None))
    return result


def _after_apply(live: Object, manifest: Object) -> Object:
    """Return a manifest with the fields of the cluster's object that `kubectl apply` leaves alone."""
    new = dict(with_server_fields(live, manifest))
    if live["kind"] in {"Job", "Pod"}:
        new["spec"] = three_way_merged(live.get("spec"), None, manifest.get("spec"))
        new[WITHHELD] = at(live, WITHHELD) | at(manifest, WITHHELD)
    for part in ("labels", "annotations"):
        new = put(new, ("metadata", part), at(live, "metadata", part) | at(manifest, "metadata", part))
    if at(manifest, "spec").get("replicas") is None and "replicas" in at(live, "spec"):
        new = put(new, ("spec", "replicas"), live["spec"]["replicas"])
    return new
