"""Find the parts of a change that another controller copies, holds back, completes or undoes."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import TYPE_CHECKING, Any

import msgspec

from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS, amounts_of
from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, image_names, target_of
from stowplan_autoscaling.cosim.loading.workloads.managers import (
    controller_of,
    custom_owner,
    original_name,
    place_to_edit,
    service_among,
)
from stowplan_autoscaling.cosim.results.review import ObjectChange
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .effects import Changes


def copy_gaps(change: Changes, baseline: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for each changed workload whose pod template an operator runs in another object."""
    owners = Owners(baseline.written)
    records = [record for record in change.records if record.bearing == "capacity"]
    changed = {name for record in records for name in record.workloads}
    running = {owners.top(pod) for pod in baseline.written if pod.kind == "Pod"}
    on_its_own = running | {target_of(scaler) for scaler in baseline.of("ScaledObject")}
    operated = [owners.objects[name] for name in sorted(running) if custom_owner(owners.objects[name].value)]
    for name in sorted(changed & owners.objects.keys()):
        workload = owners.objects[name]
        if workload.kind not in LONG_RUNNING or custom_owner(workload.value):
            continue
        copies = [other for other in operated if _is_copy(other, workload, is_idle=name not in on_its_own)]
        own_kinds = sorted({record.target.kind for record in records if name in record.workloads})
        for copy, kind in product(copies, own_kinds):
            kinds_of_copy = {record.target.kind for record in records if copy.described in record.workloads}
            is_planned = kind in kinds_of_copy if kind in SCALER_GROUPS else bool(kinds_of_copy - SCALER_GROUPS.keys())
            if not is_planned:
                owner = custom_owner(copy.value)
                reason = f"{owner.get('kind')} {owner.get('name')} runs the pod template of {name} as {copy.described}"
                yield new_gap("template-copied", reason, remedy=_remedy(copy, kind, baseline), workloads=[name])
                break


def _remedy(copy: Manifest, kind: str, baseline: LoadedSimulation) -> str:
    """Return how to ask about the copy of a workload what was asked about an object of this kind."""
    if copy.kind == "Pod":
        return "review the change by hand"
    if kind not in SCALER_GROUPS:
        return f"plan the same change for {copy.described}"
    for scaler in baseline.written:
        if scaler.kind == kind and target_of(scaler) == copy.described:
            return f"plan the same change for {scaler.described}"
    return f"plan the same {kind} with {copy.described} as its target"


def _is_copy(other: Manifest, workload: Manifest, *, is_idle: bool) -> bool:
    """Return whether `other` has the workload's images, and either its name or, if that is idle, its size.

    After a failed canary the images may differ, so an idle workload's name and that of a container are enough.
    """
    if other.namespace != workload.namespace:
        return False
    has_images = set(image_names(workload.template)) <= set(image_names(other.template))
    if workload.name == other.name.rpartition("-")[0]:
        return has_images or (is_idle and not _names(workload).isdisjoint(_names(other)))
    return has_images and is_idle and all(size in _sizes(other) for size in _sizes(workload))


def _sizes(workload: Manifest) -> list[tuple[Any, dict[str, int]]]:
    """Return the name and the requests of each container."""
    containers = entries(workload.pod_spec, "containers")
    return [(container.get("name"), amounts_of(container.get("resources"))["requests"]) for container in containers]


def pause_gaps(change: Changes, loaded: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for the paused workloads of a real cluster whose new pod template no pod gets."""
    names: set[str] = set()
    for record in change.records if loaded.spec.recording is not None else ():
        is_paused = record.now is not None and at(record.now.value, "spec").get("paused") is True
        if is_paused and record.bearing == "capacity" and record.leaf.path.startswith("spec.template."):
            names.update(record.workloads)
    if paused := sorted(names):
        yield new_gap(
            "rollout-paused",
            f"the rollout of {some_of(paused, 2)} is paused, so no pod gets the new template",
            remedy="plan it with spec.paused: false",
            workloads=paused,
        )


def owner_assumptions(change: Changes, loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the sentences that say where to make a change of objects that an owner would undo."""
    of_base = msgspec.json.decode(loaded.diff or b"[]", type=list[ObjectChange])
    through_owner = {changed.described for changed in of_base if changed.resource_edit}
    owned: dict[str, str] = {}
    before = {str(record.target): record.was.value for record in change.records if record.was is not None}
    service = service_among(manifest.value for manifest in loaded.written)
    for name, value in before.items():
        if value.get("kind") in {"Pod", "ReplicaSet"} and not custom_owner(value):
            # A move to Karpenter edits these to simulate its drains. Users change the workload.
            continue
        place = place_to_edit(value, service)
        if (controller := controller_of(value)) and original_name(value):
            yield (
                f"You change {place}, which {controller.name} copies to {name} at its next promotion. "
                "The run shows that result, without the pods of the canary."
            )
        elif name not in through_owner and place:
            owned[name] = place
    if owned:
        owners = some_of(list(dict.fromkeys(owned.values())), 2)
        yield f"You change {some_of(list(owned), 2)} through {owners}, because an owner undoes a direct patch."


def sidecar_assumptions(change: Changes, loaded: LoadedSimulation) -> Iterator[str]:
    """Yield a sentence that names the containers which the run adds to the pods of new workloads."""
    written = {workload_of(record.now): record.now for record in change.records if record.now and record.now.template}
    added: dict[str, set[str]] = {}
    for workload in loaded.objects:
        name = workload.described
        if name in change.started and name in written and (more := _names(workload) - _names(written[name])):
            added[name] = more
    if added:
        containers = some_of(sorted(set().union(*added.values())))
        yield f"The pods of {some_of(list(added), 2)} get {containers} injected, as similar pods have today."


def _names(workload: Manifest) -> set[str]:
    spec = workload.pod_spec
    return {str(container.get("name")) for part in CONTAINERS for container in entries(spec, part)}
