"""Apply the change of a workload or an autoscaler to the copy that a controller, such as Flagger, runs in its place."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS, amounts_of
from stowplan_autoscaling.cosim.loading.owners import at, entries, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import controller_of, original_name
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.questions.fitting.snapshot import Object

from .base import three_way_merged
from .manifest_files import Files
from .renames import scales


def moved_to_copies(files: Mapping[str, Sequence[Object]], cluster: Sequence[Object]) -> Files:
    """Return the changed objects, with each copied one replaced by its copy as it is after the next promotion.

    An object stays if its copy differs from it where that matters. The answer then has a gap that names the copy.
    """
    copies = {Identity.of(value)._replace(name=name): value for value in cluster if (name := original_name(value))}
    if not copies:
        return {source: list(objects) for source, objects in files.items()}
    live = {Identity.of(value): value for value in cluster}
    changed = {Identity.of(value) for objects in files.values() for value in objects}
    scalers = [value for value in cluster if value["kind"] in SCALER_GROUPS]

    def moved(new: Object) -> Object:
        old, copy = live.get(Identity.of(new)), copies.get(Identity.of(new))
        if old is None or copy is None or Identity.of(copy) in changed or new["apiVersion"] != copy["apiVersion"]:
            return new
        if new["kind"] in SCALER_GROUPS:
            return _copied_scaler(copy, old, new) or new
        has_scaler = any(scales(scaler, copy) for scaler in scalers)
        return _copied_workload(copy, old, new, has_scaler=has_scaler) or new

    return {source: list(map(moved, objects)) for source, objects in files.items()}


def _copied_scaler(copy: Object, old: Object, new: Object) -> Object | None:
    """Return an autoscaler's copy, or None if a changed field has a value of its own there, as a Canary can give it."""
    before, after, own = at(old, "spec"), at(new, "spec"), at(copy, "spec")
    if any(
        before.get(name) not in (after.get(name), own.get(name)) for name in before | after if name != "scaleTargetRef"
    ):
        return None
    if at(before, "scaleTargetRef").get("name") != at(after, "scaleTargetRef").get("name"):
        return None
    spec = three_way_merged(own, before, after) | {"scaleTargetRef": own.get("scaleTargetRef")}
    return _manifest(copy, old, new, spec)


def _copied_workload(copy: Object, old: Object, new: Object, *, has_scaler: bool) -> Object | None:
    """Return a workload's copy, or None if an earlier change of its resources is still to be promoted."""
    controller = controller_of(copy)
    if controller is None or not template_in(new) or _resources(old) != _resources(copy):
        return None
    original_labels, own_labels = (at(value, "spec", "selector", "matchLabels") for value in (old, copy))
    if at(new, "spec", "selector", "matchLabels") != original_labels:
        return None
    renamed = {(key, text): own_labels[key] for key, text in original_labels.items() if key in own_labels}
    before, after = (
        {
            name: _relabelled(part, renamed)
            for name, part in at(value, "spec").items()
            if name in controller.copied_fields
        }
        for value in (old, new)
    )
    own = {name: part for name, part in at(copy, "spec").items() if name != "replicas"}
    spec = three_way_merged(own, before, after)
    # The controller keeps the original at zero, and copies another number only where no autoscaler sets it.
    if not has_scaler and at(new, "spec").get("replicas"):
        spec["replicas"] = new["spec"]["replicas"]
    return _manifest(copy, old, new, spec)


def _resources(workload: Object) -> dict[str, dict[str, dict[str, int]]]:
    spec = at(template_in(workload), "spec")
    containers = [container for part in CONTAINERS for container in entries(spec, part)]
    return {str(container.get("name")): amounts_of(container.get("resources")) for container in containers}


def _relabelled(value: Any, renamed: Mapping[tuple[str, str], str]) -> Any:
    """Return a part of a spec in which labels and selectors of the original's pods are those of the copy's."""
    if isinstance(value, list):
        return [_relabelled(item, renamed) for item in value]
    if not isinstance(value, dict):
        return value
    result = {name: _relabelled(part, renamed) for name, part in value.items()}
    for name in ("labels", "matchLabels"):
        if at(value, name):
            result[name] = {key: renamed.get((key, str(text)), text) for key, text in value[name].items()}
    if "key" in value and isinstance(value.get("values"), list):
        result["values"] = [renamed.get((str(value["key"]), str(text)), text) for text in value["values"]]
    return result


def _manifest(copy: Object, old: Object, new: Object, spec: Object) -> Object:
    """Return what one would apply to give the copy a spec, and the changes of the fields that are not stored."""
    metadata = {name: copy["metadata"][name] for name in ("name", "namespace") if name in copy["metadata"]}
    manifest = {"apiVersion": copy["apiVersion"], "kind": copy["kind"], "metadata": metadata, "spec": spec}
    before, after = (
        {path: digest for path, digest in at(value, WITHHELD).items() if path.startswith("spec.")}
        for value in (old, new)
    )
    if withheld := three_way_merged(at(copy, WITHHELD), before, after):
        manifest[WITHHELD] = withheld
    # The status of a changed manifest has only what was read from its withheld fields, such as heap sizes.
    return manifest | {"status": new["status"]} if new.get("status") else manifest
