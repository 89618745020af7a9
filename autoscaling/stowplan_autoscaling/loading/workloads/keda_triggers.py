"""Find the triggers that a cluster's KEDA cannot build, or whose scaler is not known."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.image_tags import release_of_image
from stowplan_autoscaling.keda.refusals import NEWEST_RELEASE, Refusal, refusal_of
from stowplan_autoscaling.keda.triggers import is_unknown_scaler
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, entries, image_names, template_of

_OPERATOR_IMAGES: Final = ("keda", "keda-operator")


class BrokenTrigger(NamedTuple):
    """A trigger from which KEDA builds no scaler."""

    position: int
    scaler: str
    refusal: Refusal

    @property
    def reason(self) -> str:
        """Return the clause that names the trigger and its fault."""
        return f"KEDA cannot build spec.triggers[{self.position}] ({self.scaler}): it has {self.refusal.fault}"


def keda_releases(objects: Iterable[Manifest]) -> set[int]:
    """Return the minor versions in the image tags of KEDA's operators."""
    minors = set()
    for template in (template_of(workload) for workload in objects if workload.kind == "Deployment"):
        for name, container in zip(image_names(template), entries(at(template, "spec"), "containers"), strict=True):
            release = release_of_image(str(container.get("image")))
            if name.rpartition("/")[2] in _OPERATOR_IMAGES and release is not None and release[0] == 2:
                minors.add(release[1])
    return minors


def broken_triggers(manifest: Manifest, releases: Collection[int]) -> Iterator[BrokenTrigger]:
    """Yield the triggers of a ScaledObject or a ScaledJob that these releases refuse. Other kinds have none."""
    if manifest.kind not in {"ScaledObject", "ScaledJob"}:
        return
    for position, trigger in enumerate(entries(at(manifest.value, "spec"), "triggers")):
        scaler = str(trigger.get("type"))
        metadata = {key: str(text).strip() for key, text in at(trigger, "metadata").items() if text is not None}
        if refusal := refusal_of(scaler, metadata, releases):
            yield BrokenTrigger(position, scaler, refusal)


def trigger_problem(autoscaler: Manifest, releases: Collection[int]) -> tuple[str, str] | None:
    """Return why a trigger freezes an autoscaler's workload, and what the user can do about it."""
    if broken := next(broken_triggers(autoscaler, releases), None):
        return broken.reason, f"in the trigger of {autoscaler.described}, {broken.refusal.fix}"
    for trigger in entries(at(autoscaler.value, "spec"), "triggers"):
        if is_unknown_scaler(str(trigger.get("type") or "")):
            problem = f"{shown(trigger['type'])} is no scaler of KEDA 2.{NEWEST_RELEASE}"
            return problem, "check the trigger's type, and try this autoscaler on a test cluster"
    return None


def with_broken_triggers(objects: Sequence[Manifest]) -> Iterator[tuple[Manifest, BrokenTrigger]]:
    """Yield each autoscaler with each trigger that the KEDA among the objects refuses."""
    releases = keda_releases(objects)
    return ((manifest, trigger) for manifest in objects for trigger in broken_triggers(manifest, releases))


def outdated_triggers(objects: Sequence[Manifest]) -> Iterator[str]:
    """Yield a warning for each simulated trigger that the newest KEDA refuses."""
    for manifest in objects:
        for broken in broken_triggers(manifest, [NEWEST_RELEASE]):
            fault, fix = broken.refusal.fault, broken.refusal.fix
            trigger = f"spec.triggers[{broken.position}]"
            yield f"{manifest.described}: KEDA 2.{NEWEST_RELEASE} cannot build {trigger}: it has {fault}; {fix}"
