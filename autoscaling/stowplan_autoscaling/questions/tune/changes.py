"""This module turns advice into changes of the user's objects, and into a candidate of the Simulation."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.edits.candidate import candidate_patches, edit_of
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import entries, with_template
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.questions.patches.fields import combined

from .finalists import Subject
from .queue_scalers import queue_edit
from .result import Edit
from .settings import Setting
from .workloads import Workload

CURRENT: Final = "current"
TUNED: Final = "tuned"
HPA_TARGET: Final = "HPA target"
HPA_WINDOW: Final = "scale-down window"
BATCH_WORKLOADS: Final = 300
BATCH_PODS: Final = 1500
"""At its default rate limit, kube-controller-manager replaces about this much in five minutes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A Change is one piece of advice.

    `patches` edit or add objects, and `spec` is its part of a candidate's spec. `manual` says what the user
    has to do beyond applying the patches. `reason` says why it helps; that of a saving on a workload is written later,
    from its figures. `opportunity` is its name in `Rules.include`, if it rests on an assumption that no run can check.
    """

    subject: str
    edits: tuple[Edit, ...]
    patches: tuple[ObjectEdit, ...] = ()
    templates: tuple[ObjectEdit, ...] = ()
    """The edits of recorded one-off pods, which runs apply and no file can."""
    spec: Mapping[str, Any] = field(default_factory=dict)
    manual: str = ""
    reason: str = ""
    is_repair: bool = False
    opportunity: str = ""
    restarts: int = 0
    """The replicas that its rollout replaces."""


def changes_of(subject: Subject, setting: Setting) -> list[Change]:
    """Return a workload's repair and its saving, as far as the setting has them."""
    workload, sizing = subject.workload, subject.sizing
    repair = change_of(workload, workload.today, sizing.repaired)
    repair = replace(repair, is_repair=True, reason=sentence(*sizing.faults))
    return [change for change in (repair, change_of(workload, sizing.repaired, setting)) if change.edits]


def change_of(workload: Workload, before: Setting, after: Setting) -> Change:
    """Return the change from one setting of a workload to another."""
    edits: list[Edit] = []

    def differs(name: str, old: object, new: object) -> bool:
        edits.extend([Edit(field=name, before=str(old), after=str(new))] * (old != new))
        return old != new

    resources: dict[str, dict[str, dict[str, str]]] = {}
    for old, new in zip(before.sizes, after.sizes, strict=True):
        prefix = f"{old.container} " * (old is not before.sizes[0])
        for part, amounts in new.resources.items():
            for name, amount in amounts.items():
                if differs(
                    prefix + name + " limit" * (part == "limits"), old.resources[part].get(name, "none"), amount
                ):
                    own = resources.setdefault(new.container, {})
                    own.setdefault(part, {})[name] = amount
                    # A request that the manifest does not state would follow the limit.
                    if request := new.resources["requests"].get(name):
                        own.setdefault("requests", {})[name] = request
    patches = []
    if resources:
        pod = {part: found for part in CONTAINERS if (found := _containers(workload.manifest, part, resources))}
        patch = with_template(replace(workload.manifest, value={}), {"spec": pod}).value
        patches.append(edit_of(workload.manifest, patch))
    restarts = workload.manifest.replicas if resources and not workload.is_batch else 0
    if workload.scales_on_queue and workload.scaler is not None:
        fields, edit = queue_edit(workload.scaler, workload.demand, before, after)
        if fields:
            patches.append(edit)
        return Change(subject=workload.name, edits=(*edits, *fields), patches=tuple(patches), restarts=restarts)
    hpa: dict[str, Any] = {}
    if differs(HPA_TARGET, f"{before.target}%", f"{after.target}%"):
        if workload.hpa is not None and workload.hpa.api_version == "autoscaling/v1":
            hpa["targetCPUUtilizationPercentage"] = after.target
        else:
            target = {"type": "Utilization", "averageUtilization": after.target}
            hpa["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    if differs("minReplicas", before.minimum, after.minimum):
        hpa["minReplicas"] = after.minimum
    if differs("maxReplicas", before.maximum, after.maximum):
        hpa["maxReplicas"] = after.maximum
    if differs(HPA_WINDOW, f"{before.window}s", f"{after.window}s"):
        hpa["behavior"] = {"scaleDown": {"stabilizationWindowSeconds": after.window}}
    if hpa and workload.scaler is not None:
        patches.append(edit_of(workload.scaler, {"spec": hpa}))
    return Change(subject=workload.name, edits=tuple(edits), patches=tuple(patches), restarts=restarts)


def _containers(manifest: Manifest, part: str, resources: Mapping[str, Any]) -> list[dict[str, Any]]:
    names = [container["name"] for container in entries(manifest.pod_spec, part)]
    return [{"name": name, "resources": resources[name]} for name in names if name in resources]


def batches_of(changes: Iterable[Change]) -> int:
    """Return in how many batches the changes must be rolled out, so that the controllers keep up."""
    replicas = {change.subject: change.restarts for change in changes if change.restarts}
    return max(math.ceil(len(replicas) / BATCH_WORKLOADS), math.ceil(sum(replicas.values()) / BATCH_PODS), 1)


def candidate_of(changes: Iterable[Change]) -> dict[str, Any]:
    """Return the entry of spec.candidates for the changes, which is `current` if there are none."""
    changes = list(changes)
    if not changes:
        return {"name": CURRENT, "description": "the cluster as it is"}
    spec: dict[str, Any] = {}
    for change in changes:
        spec = merged(spec, dict(change.spec))
    patches = candidate_patches(combined(edit for change in changes for edit in (*change.patches, *change.templates)))
    parts: dict[str, Any] = {name: part for name, part in (("spec", spec), ("patches", patches)) if part}
    if batches_of(changes) > 1:
        parts["inBatches"] = True
    return {"name": TUNED, "description": "with the advice of stowplan tune", **parts}
