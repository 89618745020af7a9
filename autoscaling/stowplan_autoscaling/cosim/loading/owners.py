"""Who controls which object, and where an object keeps its pod template. All on plain values."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.objects import LabelSelector
from stowplan_scheduler.selectors import SelectorError, label_selector_matches

if TYPE_CHECKING:
    from .manifests import Manifest

RECORDED_POD: Final = "RecordedPod"
"""A template of recorded one-off pods has this kind while it is among the objects. Its `workload` names their group."""

_TAG: Final = re.compile(r"[:@][^/]*$")
TEMPLATE_PATHS: Final[Mapping[str, tuple[str, ...]]] = {
    "Pod": (),
    "PodTemplate": ("template",),
    RECORDED_POD: ("spec", "template"),
    **{name: kind.template_path for name, kind in WORKLOAD_KINDS.items()},
}


def at(value: Any, *path: str) -> dict[str, Any]:
    """The mapping at a path; an empty one where there is none."""
    for step in path:
        value = value.get(step) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def dig(value: Any, *path: str) -> Any:
    """Return the value at a path of nested mappings, or None if it is absent."""
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def entries(value: Mapping[str, Any], name: str) -> list[dict[str, Any]]:
    """The mappings in the list of that name."""
    found = value.get(name)
    return [each for each in found if isinstance(each, dict)] if isinstance(found, list) else []


def put(value: Any, path: tuple[str, ...], new: Any) -> Any:
    """A copy of the value with something else at a path."""
    if not path:
        return new
    inner = at(value)
    return {**inner, path[0]: put(inner.get(path[0]), path[1:], new)}


def changed(manifest: Manifest, path: tuple[str, ...], new: Any) -> Manifest:
    """The object with something else at a path."""
    return replace(manifest, value=put(manifest.value, path, new))


def template_in(value: Mapping[str, Any]) -> dict[str, Any]:
    """Return what `Manifest.template` has, for an object that has not been checked."""
    return at(value, *TEMPLATE_PATHS[value["kind"]]) if value["kind"] in TEMPLATE_PATHS else {}


def template_path(value: Mapping[str, Any]) -> tuple[str, ...]:
    """Return where an object keeps its pod template. That of a Deployment is assumed for an unknown kind."""
    return TEMPLATE_PATHS.get(value.get("kind", ""), ("spec", "template"))


def pod_spec_in(value: Mapping[str, Any]) -> dict[str, Any]:
    """Return the spec of a pod, or that of a workload's pods."""
    return at(value, *template_path(value), "spec")


def job_spec_in(value: Mapping[str, Any]) -> dict[str, Any]:
    """Return the spec that holds a workload's pod template. Of a CronJob or a ScaledJob, it is that of its Jobs."""
    return at(value, *template_path(value)[:-1])


def long_running(pod_spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the containers that run as long as their pod: the ordinary ones, and then the sidecars."""
    init_containers = entries(pod_spec, "initContainers")
    sidecars = [container for container in init_containers if container.get("restartPolicy") == "Always"]
    return entries(pod_spec, "containers") + sidecars


def all_containers(pod_spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the containers of a pod in the order in which they start: the init containers come first."""
    return entries(pod_spec, "initContainers") + entries(pod_spec, "containers")


def image_names(template: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the images of a pod template's containers, without tags and digests."""
    return tuple(_TAG.sub("", str(each.get("image"))) for each in entries(at(template, "spec"), "containers"))


def with_template(manifest: Manifest, template: Mapping[str, Any]) -> Manifest:
    """The workload with another pod template, or the pod with another value."""
    return changed(manifest, TEMPLATE_PATHS[manifest.kind], template)


def controller_in(value: Mapping[str, Any]) -> dict[str, Any]:
    """Return the owner reference to an object's controller, or an empty one."""
    metadata = value.get("metadata")
    references = metadata.get("ownerReferences") if isinstance(metadata, dict) else None
    for reference in references if isinstance(references, list) else ():
        if isinstance(reference, dict) and reference.get("controller"):
            return reference
    return {}


def target_of(autoscaler: Manifest) -> str:
    """Returns what an HPA, a VPA, a ScaledObject or a ScaledJob scales, as `Manifest.described` says it."""
    if autoscaler.kind == "ScaledJob":
        return autoscaler.described
    kind, name = target_in(autoscaler.value)
    return f"{kind} {autoscaler.namespace}/{name}"


def simulated_target_of(autoscaler: Manifest) -> str:
    """Return what `target_of` does, by the name that the workload has in a run."""
    return str(Key.parse(target_of(autoscaler)).simulated)


def target_in(autoscaler: Mapping[str, Any]) -> tuple[str, str]:
    """Return the kind and name of the workload that an HPA, a VPA or a ScaledObject scales."""
    target = at(autoscaler, "spec", "scaleTargetRef") or at(autoscaler, "spec", "targetRef")
    return target.get("kind") or "Deployment", target.get("name") or ""


def selects(selector: object, labels: Mapping[str, str]) -> bool:
    """Returns whether a label selector matches. An old API server has stored invalid ones, which match nothing."""
    # Most selectors fail this test, which is far cheaper than parsing them.
    if any(value is not None and labels.get(key) != value for key, value in at(selector, "matchLabels").items()):
        return False
    try:
        return label_selector_matches(msgspec.convert(without_nulls(selector), LabelSelector | None), labels)
    except (SelectorError, msgspec.ValidationError):
        return False


def is_selected_by(workload: Manifest, budget: Manifest) -> bool:
    """Return whether a PodDisruptionBudget selects the pods of a workload."""
    if workload.namespace != budget.namespace:
        return False
    return selects(at(budget.value, "spec").get("selector"), workload.pod_labels)


class Owners:
    """Objects by `Manifest.described`, with their chains of controllers."""

    def __init__(self, objects: Iterable[Manifest]) -> None:
        self.objects = {each.described: each for each in objects}

    def chain(self, manifest: Manifest) -> list[str]:
        """The object and its controllers, from the inside out. The last one may not be among the objects."""
        names = [manifest.described]
        found: Manifest | None = manifest
        while found is not None and (owner := found.owner) and owner not in names:
            names.append(owner)
            found = self.objects.get(owner)
        return names

    def top(self, manifest: Manifest) -> str:
        """The outermost of its chain that is among the objects."""
        return next((name for name in reversed(self.chain(manifest)) if name in self.objects), manifest.described)


def is_claim_of(name: str, stateful_set: Mapping[str, Any]) -> bool:
    """Return whether a claim of that name comes from one of a StatefulSet's templates."""
    stem, _, ordinal = name.rpartition("-")
    templates = (
        at(claim, "metadata").get("name") for claim in entries(at(stateful_set, "spec"), "volumeClaimTemplates")
    )
    return ordinal.isdecimal() and any(
        stem == f"{template}-{stateful_set['metadata']['name']}" for template in templates
    )
