"""Decide how a run treats a changed label or annotation of a namespace or a pod template."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schema.fields import INJECTS, Use
from stowplan_autoscaling.cosim.loading.schema.marks import (
    CLOUD_DOMAINS,
    INJECTOR_DOMAINS,
    has_known_reader,
    is_in_domains,
    may_have_reader,
    names_capacity,
)
from stowplan_autoscaling.inputs.ecosystem.controllers import SIZE_ANNOTATIONS, SWITCH_KEYS
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum

if TYPE_CHECKING:
    from .bearing import Surroundings
    from .records import ChangeRecord

_OF_NAMESPACE: Final = re.compile(r"metadata\.(?P<part>labels|annotations)\.(?P<key>.+)")
_OF_PODS: Final = re.compile(r"spec\.(jobTemplate\.spec\.|jobTargetRef\.)?template\." + _OF_NAMESPACE.pattern)
_SIZE_REMEDY: Final = (
    "set it to a quantity such as 100m or 128Mi. Today's pods must have that sidecar, and keep its other settings"
)


def mark_record(record: ChangeRecord, use: Use, around: Surroundings) -> ChangeRecord | None:
    """Return the record of a label or an annotation that a webhook or a cloud reads, and None for any other field.

    `use` is what the rules of its kind say.
    """
    mark = _mark_in(record)
    if mark is None or (use.is_simulated and use is not Use.ROLLOUT):
        return None
    key, was, now = mark["key"], record.was, record.now
    is_namespace = record.target.kind == "Namespace"
    if was is None or now is None:
        # New pods get their sidecars from their peers. No peer shows what a cloud makes of a namespace.
        is_unknown = now is not None and is_namespace and is_in_domains(key, CLOUD_DOMAINS) and has_known_reader(key)
        return replace(record, use=Use.UNKNOWN, bearing="unknown") if is_unknown else None
    if key in SWITCH_KEYS and not is_namespace and _keeps_injection(was, now, around):
        # A label can still matter to selectors, which a run shows.
        is_label = mark["part"] == "labels"
        return replace(record, use=Use.ROLLOUT, bearing="capacity" if is_label else "release")
    if key in SIZE_ANNOTATIONS and not is_namespace:
        # Only the loader can tell whether the pods have that sidecar.
        if around.loaded is None or _has_peer(record, around):
            return replace(record, use=Use.CPU if SIZE_ANNOTATIONS[key] == "cpu" else Use.MEMORY, bearing="capacity")
        return replace(record, use=Use.AS_RECORDED, bearing="unknown", remedy=_SIZE_REMEDY)
    if has_known_reader(key):
        if not is_namespace and is_in_domains(key, INJECTOR_DOMAINS) and _has_peer(record, around):
            return replace(record, use=Use.PLACEMENT, bearing="capacity")
        return replace(record, use=Use.AS_RECORDED, bearing="unknown")
    if not is_namespace and INJECTS.search(key) and key not in SWITCH_KEYS and _has_peer(record, around):
        return replace(record, use=Use.PLACEMENT, bearing="capacity")
    webhook = around.webhooks.owner_of(key)
    if not webhook and mark["part"] == "labels" and around.is_cluster:
        webhook = around.webhooks.selecting_anew(key, _labels(was), _labels(now), of_namespace=is_namespace)
    if not webhook:
        return None
    remedy = f"check on one new pod what the webhook {webhook} makes of it, and plan the rest without it"
    return replace(record, use=Use.AS_RECORDED, bearing="unknown", remedy=remedy)


def depends_on_cluster(record: ChangeRecord) -> bool:
    """Return whether only the cluster can tell what a changed annotation does: by its webhooks, or by a peer."""
    mark = _mark_in(record)
    return mark is not None and (may_have_reader(mark["key"]) or has_known_reader(mark["key"]))


def needs_webhooks(record: ChangeRecord) -> bool:
    """Return whether a change is unsafe to pass without the cluster's webhooks. A new build number is safe."""
    mark = _mark_in(record)
    if mark is None or has_known_reader(mark["key"]) or not may_have_reader(mark["key"]):
        return False
    return record.leaf.old is None or record.leaf.new is None or names_capacity(mark["key"])


def _mark_in(record: ChangeRecord) -> re.Match[str] | None:
    return (_OF_NAMESPACE if record.target.kind == "Namespace" else _OF_PODS).fullmatch(record.leaf.path)


def _labels(manifest: Manifest) -> dict[str, str]:
    if manifest.kind == "Namespace":
        return {**at(manifest.value, "metadata", "labels"), "kubernetes.io/metadata.name": manifest.name}
    return dict(manifest.pod_labels)


def _keeps_injection(was: Manifest, now: Manifest, around: Surroundings) -> bool:
    """Return whether a workload gets no other sidecar, as when Istio's switch moves from an annotation to a label."""
    namespace = around.namespaces.get(now.namespace)
    if namespace is None:
        return False
    from stowplan_autoscaling.cosim.loading.admission.injection import Injections

    injections = Injections([replace(now, kind="Namespace", namespace="", name=now.namespace, value=namespace)])
    old, new = injections.of(was), injections.of(now)
    return old == new or (new is None and old is not None and not old.is_asked_for)


def _has_peer(record: ChangeRecord, around: Surroundings) -> bool:
    """Return whether a running workload shows the sidecar that the changed one gets."""
    if around.loaded is not None:
        return str(record.target.simulated) in around.loaded[1].resized_sidecars
    # Only the loader can compare all settings. The same value somewhere in the cluster is worth a run.
    leaf = record.leaf
    wanted = leaf.new if record.printable is None else checksum([leaf.new])
    return any(at(value, WITHHELD).get(leaf.path) == wanted for value in around.cluster)
