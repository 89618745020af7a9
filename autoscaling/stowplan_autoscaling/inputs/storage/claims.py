"""Claims that Kubernetes makes or completes by itself, and the binding of a claim to a volume.

Follows Kubernetes v1.37.2: pkg/controller/statefulset/stateful_set_utils.go, pkg/controller/volume/ephemeral,
pkg/volume/util/storageclass.go and FindMatchingVolume of staging/src/k8s.io/component-helpers/storage/volume.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeVar

from msgspec.structs import replace

from stowplan_scheduler.objects import (
    BIND_COMPLETED,
    SELECTED_NODE,
    ObjectMeta,
    OwnerReference,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimStatus,
    PersistentVolumeClaimVolumeSource,
    PersistentVolumeStatus,
    Pod,
    PodSpec,
    ResourceMap,
    StatefulSet,
    StorageClass,
    Volume,
)
from stowplan_scheduler.plugins.volumes.topology import reaches
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.selectors import label_selector_matches

_Pod = TypeVar("_Pod", bound=Pod)

DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"
_DEFAULT_MARKS: Final = (DEFAULT_CLASS, "storageclass.beta.kubernetes.io/is-default-class")


def has_claims(spec: PodSpec) -> bool:
    """Whether a pod has persistent volume claims, those of generic ephemeral volumes included."""
    return any(each.persistent_volume_claim is not None or each.ephemeral is not None for each in spec.volumes)


def claims_of_set(stateful_set: StatefulSet, pod_name: str) -> Iterator[PersistentVolumeClaim]:
    """The claims that a StatefulSet makes from its templates for one of its pods."""
    selector = stateful_set.spec.selector
    for template in stateful_set.spec.volume_claim_templates:
        meta = ObjectMeta(
            name=f"{template.metadata.name}-{pod_name}",
            namespace=stateful_set.metadata.namespace,
            labels={**template.metadata.labels, **(selector.match_labels if selector else {})},
            annotations=template.metadata.annotations,
        )
        yield PersistentVolumeClaim(metadata=meta, spec=template.spec)


def with_claim_volumes(pod: _Pod, templates: Sequence[str]) -> _Pod:
    """A pod of a StatefulSet with a volume per claim template; a volume of the same name in its spec gives way."""
    kept = tuple(volume for volume in pod.spec.volumes if volume.name not in templates)
    sources = (
        (name, PersistentVolumeClaimVolumeSource(claim_name=f"{name}-{pod.metadata.name}")) for name in templates
    )
    claims = tuple(Volume(name=name, persistent_volume_claim=source) for name, source in sources)
    return replace(pod, spec=replace(pod.spec, volumes=(*kept, *claims)))


def ephemeral_claims(pod: Pod) -> Iterator[PersistentVolumeClaim]:
    """The claims of the pod's generic ephemeral volumes. The pod owns them."""
    own = pod.metadata
    for volume in pod.spec.volumes:
        template = None if volume.ephemeral is None else volume.ephemeral.volume_claim_template
        if template is not None:
            meta = ObjectMeta(
                name=f"{own.name}-{volume.name}",
                namespace=own.namespace,
                labels=template.metadata.labels,
                annotations=template.metadata.annotations,
                owner_references=(
                    OwnerReference(api_version="v1", kind="Pod", name=own.name, uid=own.uid, controller=True),
                ),
            )
            yield PersistentVolumeClaim(metadata=meta, spec=template.spec)


def wants_default_class(claim: PersistentVolumeClaim) -> bool:
    """Whether the claim says nothing about its class; "" asks for a volume without one."""
    return claim.spec.storage_class_name is None and not claim.class_name


def default_class(classes: Iterable[StorageClass]) -> StorageClass | None:
    """Of the classes that are marked as default, the newest, then the first by name."""
    marked = [each for each in classes if "true" in map(each.metadata.annotations.get, _DEFAULT_MARKS)]
    marked.sort(key=lambda each: each.metadata.name)
    return max(marked, key=lambda each: each.metadata.creation_timestamp or "", default=None)


def with_default_class(claim: PersistentVolumeClaim, classes: Iterable[StorageClass]) -> PersistentVolumeClaim:
    """The claim as the DefaultStorageClass admission plugin leaves it."""
    found = default_class(classes) if wants_default_class(claim) else None
    return claim if found is None else replace(claim, spec=replace(claim.spec, storage_class_name=found.metadata.name))


def size_of(amounts: ResourceMap | None) -> int:
    """The storage among requests or a capacity, in nano units. Raises QuantityError."""
    return parse_quantity((amounts or {}).get("storage", 0))


def best_match(
    claim: PersistentVolumeClaim, volumes: Iterable[PersistentVolume], node: Mapping[str, str] | None = None
) -> PersistentVolume | None:
    """The smallest available volume that will do for the claim; with the labels of a `node`, of those it reaches."""
    spec, size = claim.spec, size_of(claim.spec.resources.requests)
    fitting = [
        each
        for each in volumes
        if each.spec.claim_ref is None
        and each.status.phase == "Available"
        and each.class_name == claim.class_name
        and each.spec.volume_mode == spec.volume_mode
        and set(spec.access_modes) <= set(each.spec.access_modes)
        and size_of(each.spec.capacity) >= size
        and (spec.selector is None or label_selector_matches(spec.selector, each.metadata.labels))
        and (node is None or reaches(each, node))
    ]
    return min(fitting, key=lambda each: (len(each.spec.access_modes), size_of(each.spec.capacity)), default=None)


def bound(claim: PersistentVolumeClaim, volume: PersistentVolume) -> tuple[PersistentVolumeClaim, PersistentVolume]:
    """The two as the persistent volume controller leaves them."""
    claim = replace(
        claim,
        metadata=replace(claim.metadata, annotations={**claim.metadata.annotations, BIND_COMPLETED: "yes"}),
        spec=replace(claim.spec, volume_name=volume.metadata.name),
        status=PersistentVolumeClaimStatus(phase="Bound"),
    )
    return claim, replace(volume.bound_to(claim), status=PersistentVolumeStatus(phase="Bound"))


def unbound(claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """The claim as it was before a node or a volume was chosen for it."""
    kept = {key: text for key, text in claim.metadata.annotations.items() if key not in {BIND_COMPLETED, SELECTED_NODE}}
    return PersistentVolumeClaim(
        metadata=replace(claim.metadata, annotations=kept),
        spec=replace(claim.spec, volume_name=""),
        status=PersistentVolumeClaimStatus(),
    )
