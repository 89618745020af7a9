"""Find the ReplicaSets that a paused rollout runs on top of its replicas. A run keeps them as they are."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, controller_in
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap


class Preview(NamedTuple):
    """The ReplicaSet of a revision that waits for its promotion, with the replicas of both revisions."""

    replica_set: Key
    workload: Key
    replicas: int
    stable_replicas: int


def previews_in(objects: Iterable[Mapping[str, Any]]) -> Iterator[Preview]:
    """Yield the previews among the objects of a cluster."""
    stable: dict[Key, str] = {}
    revisions: dict[Key, dict[str, tuple[Key, int]]] = defaultdict(dict)
    for value in objects:
        if value["kind"] in CONVERTERS:
            # Loading reports a malformed workload.
            with suppress(FieldError):
                stable[_key(value)] = CONVERTERS[value["kind"]].paused_beside(value)
        elif value["kind"] == "ReplicaSet" and (owner := controller_in(value)).get("kind") in CONVERTERS:
            revision = at(value, "spec", "template", "metadata", "labels").get(traits_of(owner["kind"]).revision_label)
            workload = _key(value)._replace(kind=owner["kind"], name=str(owner.get("name")))
            if revision and (replicas := at(value, "spec").get("replicas")):
                revisions[workload][revision] = _key(value), replicas
    for workload, revision in stable.items():
        if revision in revisions[workload]:
            _, stable_replicas = revisions[workload].pop(revision)
            for replica_set, replicas in revisions[workload].values():
                yield Preview(replica_set, workload, replicas, stable_replicas)


def previews_of(objects: Sequence[Manifest]) -> list[Preview]:
    """Return the previews among loaded objects."""
    relevant = (manifest for manifest in objects if manifest.kind == "ReplicaSet" or manifest.kind in CONVERTERS)
    return list(previews_in({**manifest.value, "kind": manifest.kind} for manifest in relevant))


def preview_gaps(objects: Sequence[Manifest]) -> Iterator[Gap]:
    """Yield a gap for each workload with a preview, since its promotion is not simulated."""
    for preview in previews_of(objects):
        pods, usual = preview.replicas + preview.stable_replicas, preview.stable_replicas
        reason = f"{preview.workload} is paused between revisions, with {pods} pods instead of {usual}"
        yield new_gap("rollout-paused", reason, workloads=[str(preview.workload.simulated)])


def _key(value: Mapping[str, Any]) -> Key:
    metadata = at(value, "metadata")
    return Key(value["kind"], str(metadata.get("namespace") or "default"), str(metadata.get("name")))
