"""Find the changes that hand replicas or objects to another controller, and may lose them on the way."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, image_names, target_in, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import KUSTOMIZATION, Manager, managers_of
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.cluster_checks import sends_requests
from stowplan_autoscaling.questions.diff.exemptions import Tool, tools_sparing
from stowplan_autoscaling.questions.diff.sync import RELEASE_KINDS, Sync

_TRANSFER: Final = "scaledobject.keda.sh/transfer-hpa-ownership"


def dropped_replicas(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each autoscaled workload that loses spec.replicas, unless the cluster shows that it is safe."""
    for edit in sync.edits:
        if not sync.resets_replicas(edit):
            continue
        replicas = dig(sync.live.get(edit.target), "spec", "replicas") or 0
        if replicas > 1 and sync.is_scaled(edit.target):
            reason = f"the apply may cut {edit.target} from {replicas:,} replicas to 1, until its autoscaler acts"
            yield new_gap("replicas-dropped", reason, workloads=[str(edit.target.simulated)])


def pruned_in_passing(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each Flux Kustomization that goes, and may prune what another one is to take over."""
    for edit in sync.edits:
        key = edit.target
        if Identity.of(edit.latest)[:2] != KUSTOMIZATION or key not in sync.pruned or not _prunes(edit.latest):
            continue
        manager = Manager(*KUSTOMIZATION, key.namespace, key.name)
        applied = (
            value for value in sync.old if manager in managers_of(value) and Tool.FLUX not in tools_sparing(value)
        )
        vital = (written_key(value) for value in applied if _holds_pods_or_data(value))
        if moved := [str(own) for own in vital if own in sync.after.suppliers]:
            yield new_gap("pruned-in-passing", f"Flux may prune {some_of(moved, 2)} as it deletes {key}")


def absent_keda(sync: Sync) -> Iterator[Gap]:
    """Yield a gap if a ScaledObject takes the place of an HPA, and neither the cluster nor Git shows KEDA."""
    added = [edit.target for edit in sync.edits if edit.old is None and edit.target.kind == "ScaledObject"]
    if not added or all(key.kind != "HorizontalPodAutoscaler" for key in sync.pruned):
        return
    is_in_use = any(value["kind"] in {"ScaledObject", "ScaledJob"} for value in (*sync.cluster, *sync.old))
    if not is_in_use and not any(map(_installs_keda, (*sync.cluster, *sync.new))):
        yield new_gap("controller-absent", f"{added[0]} replaces an HPA, and the cluster shows no KEDA")


def refused_scaled_objects(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each ScaledObject that KEDA's webhook refuses, because its new target still has an HPA."""
    for edit in sync.edits:
        if (
            edit.target.kind != "ScaledObject"
            or not edit.new
            or (edit.old and target_in(edit.old) == target_in(edit.new))
        ):
            continue
        for key, hpa in sync.live.items():
            if key[:2] != ("HorizontalPodAutoscaler", edit.target.namespace) or not _is_in_the_way(hpa, edit.new):
                continue
            # Only Argo CD prunes before it applies.
            is_gone = key in sync.pruned and sync.tools_of(sync.before.version_of(key) or hpa) == {Tool.ARGO_CD}
            if not is_gone and any(map(_is_keda_webhook, sync.cluster)):
                reason = f"KEDA would refuse {edit.target} while HPA {key.name} exists"
                remedy = (
                    f'annotate the ScaledObject with {_TRANSFER}: "true", and set its '
                    f"spec.advanced.horizontalPodAutoscalerConfig.name to {key.name}. Or delete the HPA first, "
                    "and take a new snapshot"
                )
                yield new_gap("scaler-refused", reason, remedy=remedy)


def recreated_services(sync: Sync) -> Iterator[Gap]:
    """Yield a gap for each StatefulSet of several replicas behind a Service that a forced sync deletes."""
    for edit in sync.edits:
        key = edit.target
        if key not in sync.recreated or (dig(sync.live.get(key), "spec", "replicas") or 0) < 2:
            continue
        places = edit.latest, template_in(edit.latest)
        if any(dig(place, "metadata", "annotations", MIN_READY) == "0" for place in places):
            continue
        if any(value["kind"] == "Service" and sends_requests(value, sync.live[key]) for value in sync.cluster):
            reason = f"the forced sync would delete {key} with all its pods, to create it again"
            remedy = "first delete it with `kubectl delete --cascade=orphan`, which keeps its pods"
            yield new_gap("all-pods-stopped", reason, remedy=remedy, workloads=[str(key.simulated)])


def _prunes(kustomization: Object) -> bool:
    """Return whether Flux deletes what a Kustomization has applied when that is deleted."""
    if dig(kustomization, "spec", "suspend") is True:
        return False
    policy = dig(kustomization, "spec", "deletionPolicy") or "MirrorPrune"
    if policy == "MirrorPrune":
        return dig(kustomization, "spec", "prune") is True
    return bool(policy != "Orphan")


def _holds_pods_or_data(value: Object) -> bool:
    return bool(template_in(value)) or value["kind"] in {*RELEASE_KINDS, "PersistentVolumeClaim", "Namespace"}


def _is_in_the_way(hpa: Object, scaled: Object) -> bool:
    """Return whether an HPA conflicts with a ScaledObject of its namespace, as verifyHpas in KEDA decides."""
    metadata = at(hpa, "metadata")
    is_kedas = any(owner.get("kind") == "ScaledObject" for owner in entries(metadata, "ownerReferences"))
    is_unchecked = dig(metadata, "annotations", "validations.keda.sh/hpa-ownership") == "false"
    is_named = dig(scaled, "spec", "advanced", "horizontalPodAutoscalerConfig", "name") == metadata["name"]
    is_transferred = is_named and dig(scaled, "metadata", "annotations", _TRANSFER) == "true"
    return target_in(hpa) == target_in(scaled) and not (is_kedas or is_unchecked or is_transferred)


def _is_keda_webhook(value: Object) -> bool:
    names = [written_key(value).name] if "webhooks" in value else image_names(template_in(value))
    return any("keda-admission" in name for name in names)


def _installs_keda(value: Object) -> bool:
    if value["kind"] in RELEASE_KINDS:
        return "keda" in written_key(value).name
    return any("keda" in image for image in image_names(template_in(value)))
