"""Advice as changes of the user's objects, and as a candidate of the Simulation."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.spec.merging import merged
from stowplan_scheduler.quantity import format_bytes, format_cpu

from .result import Edit
from .workloads import Setting, Workload

CURRENT: Final = "current"
TUNED: Final = "tuned"


class ObjectPatch(NamedTuple):
    """A merge patch for one object. Containers merge by name."""

    manifest: Manifest
    patch: Mapping[str, Any]


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """One piece of advice.

    spec: its part of a candidate's spec. resources: objects that it adds. manual: what the user has to do beyond
    applying the patches. reason: why it helps; that of a workload is written later, from its figures.
    """

    subject: str
    edits: tuple[Edit, ...]
    patches: tuple[ObjectPatch, ...] = ()
    spec: Mapping[str, Any] = field(default_factory=dict)
    resources: tuple[Mapping[str, Any], ...] = ()
    manual: str = ""
    reason: str = ""


def change_of(workload: Workload, setting: Setting) -> Change:
    """From today's setting to this one."""
    today = workload.today
    edits: list[Edit] = []

    def differs(name: str, before: object, after: object) -> bool:
        edits.extend([Edit(field=name, before=str(before), after=str(after))] * (before != after))
        return before != after

    requests: dict[str, str] = {}
    if differs("cpu", format_cpu(today.cpu), format_cpu(setting.cpu)):
        requests["cpu"] = edits[-1].after
    if differs("memory", format_bytes(today.memory), format_bytes(setting.memory)):
        requests["memory"] = edits[-1].after
    hpa: dict[str, Any] = {}
    if differs("HPA target", f"{today.target}%", f"{setting.target}%"):
        if workload.hpa is not None and workload.hpa.api_version == "autoscaling/v1":
            hpa["targetCPUUtilizationPercentage"] = setting.target
        else:
            target = {"type": "Utilization", "averageUtilization": setting.target}
            hpa["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    if differs("minReplicas", today.minimum, setting.minimum):
        hpa["minReplicas"] = setting.minimum
    if differs("scale-down window", f"{today.window}s", f"{setting.window}s"):
        hpa["behavior"] = {"scaleDown": {"stabilizationWindowSeconds": setting.window}}
    patches = []
    if requests:
        containers = [{"name": workload.container, "resources": {"requests": requests}}]
        patches.append(ObjectPatch(workload.manifest, {"spec": {"template": {"spec": {"containers": containers}}}}))
    if hpa and workload.hpa is not None:
        patches.append(ObjectPatch(workload.hpa, {"spec": hpa}))
    return Change(subject=workload.name, edits=tuple(edits), patches=tuple(patches))


def patches_of(changes: Iterable[Change]) -> list[ObjectPatch]:
    """One for each object."""
    found: dict[str, ObjectPatch] = {}
    for manifest, patch in (each for change in changes for each in change.patches):
        before = found.get(manifest.described)
        found[manifest.described] = ObjectPatch(manifest, merged(before.patch, patch) if before else patch)
    return list(found.values())


def candidate_of(changes: Iterable[Change]) -> dict[str, Any]:
    """The entry of spec.candidates; `current` if there is no change."""
    changes = list(changes)
    if not changes:
        return {"name": CURRENT, "description": "the cluster as it is"}
    spec: dict[str, Any] = {}
    for change in changes:
        spec = merged(spec, dict(change.spec))
    patches = [
        {"target": {"kind": each.kind, "namespace": each.namespace, "name": each.name}, "patch": patch}
        for each, patch in patches_of(changes)
    ]
    parts = {name: part for name, part in (("spec", spec), ("patches", patches)) if part}
    return {"name": TUNED, "description": "with the advice of stowplan tune", **parts}
