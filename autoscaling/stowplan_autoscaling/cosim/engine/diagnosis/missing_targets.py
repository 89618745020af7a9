"""Find the autoscalers whose workload does not exist, and the workload that has the target's name or their own."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.owners import at, entries, target_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.inputs.keys import SERVICES, Key

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

_CODE: Final = "hpa-target-missing"
_SIMILAR: Final = 0.8


def missing_targets(loaded: LoadedSimulation) -> Iterator[Finding]:
    """Yield a finding for each autoscaler of a snapshot that scales nothing."""
    scalers = [found for found in loaded.written if found.kind in {"HorizontalPodAutoscaler", "ScaledObject"}]
    workloads = [found for found in loaded.written if found.traits.serves_load]
    known = {found.described for found in (*loaded.written, *loaded.of(*SERVICES))}
    scaled = set(map(target_of, scalers))
    for scaler in scalers:
        if not scaler.dumped or target_of(scaler) in known or scaler.controller.get("kind") == "ScaledObject":
            continue
        target = Key.parse(target_of(scaler))
        neighbours = [workload for workload in workloads if workload.namespace == scaler.namespace]
        unscaled = {workload.name: workload for workload in neighbours if workload.described not in scaled}
        meant = unscaled.get(target.name) or unscaled.get(scaler.name)
        # A dump may lack a whole kind, so the cluster's own verdict comes first.
        is_found = _finds_target(scaler)
        if is_found or not target.traits.serves_load:
            continue
        named = f"the {target.kind} {target.name}"
        if meant is not None:
            objects = scaler.described, str(meant.ref.simulated)
            found = finding(_CODE, objects, cause="misnamed", target=named, meant=meant.described)
            yield replace(found, edits=_edits(scaler, target, meant))
        elif names := get_close_matches(target.name, unscaled, n=1, cutoff=_SIMILAR):
            similar = unscaled[names[0]]
            objects = scaler.described, str(similar.ref.simulated)
            yield finding(_CODE, objects, cause="similar", target=named, meant=similar.described)
        elif is_found is False or any(workload.kind == target.kind for workload in neighbours):
            yield finding(_CODE, [scaler.described], cause="absent", target=named)


def _finds_target(scaler: Manifest) -> bool | None:
    """Return whether the real controller could read the target's scale, or None if the status does not say."""
    for condition in entries(at(scaler.value, "status"), "conditions"):
        if condition.get("type") in ("AbleToScale", "Ready"):
            return bool(condition.get("status") == "True")
    return None


def _edits(scaler: Manifest, target: Key, meant: Manifest) -> tuple[FixEdit, ...]:
    if scaler.controller:
        # Its operator would undo the edit.
        return ()
    values = {} if meant.name == target.name else {"name": meant.name}
    if meant.kind != target.kind:
        values |= {"kind": meant.kind, "apiVersion": meant.api_version}
    return tuple(
        FixEdit(object=scaler.described, key=f"spec.scaleTargetRef.{field}", value=value)
        for field, value in values.items()
    )
