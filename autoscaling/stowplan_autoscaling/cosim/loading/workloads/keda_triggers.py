"""Find the triggers that a cluster's KEDA cannot build, or whose scaler is not known."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, image_names
from stowplan_autoscaling.demand.keda.objects import ScaleTrigger
from stowplan_autoscaling.demand.keda.refusals import NEWEST_RELEASE, NO_TARGET, Refusal, cannot_connect, refusal_of
from stowplan_autoscaling.demand.keda.triggers import is_unknown_scaler
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.image_tags import release_of_image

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
    for template in (workload.template for workload in objects if workload.kind == "Deployment"):
        for name, container in zip(image_names(template), entries(at(template, "spec"), "containers"), strict=True):
            release = release_of_image(str(container.get("image")))
            if name.rpartition("/")[2] in _OPERATOR_IMAGES and release is not None and release[0] == 2:
                minors.add(release[1])
    return minors


def _triggers(manifest: Manifest) -> Iterator[ScaleTrigger]:
    """Yield the triggers of a ScaledObject or a ScaledJob, valid or not. Other kinds have none."""
    if manifest.kind not in {"ScaledObject", "ScaledJob"}:
        return
    for trigger in entries(at(manifest.value, "spec"), "triggers"):
        yield ScaleTrigger(
            type=str(trigger.get("type") or ""),
            metadata={key: str(text).strip() for key, text in at(trigger, "metadata").items() if text is not None},
            metric_type=str(trigger.get("metricType") or ""),
            authentication_ref=at(trigger, "authenticationRef"),
        )


def _has_hidden_value(trigger: ScaleTrigger) -> bool:
    """Return whether a setting is a placeholder such as ${MODE}, or was redacted, as older snapshots did to `type`."""
    settings = trigger.metric_type, *(trigger.metadata.get(key, "") for key in ("type", "mode", "value"))
    return any("${" in text or text == "redacted" for text in settings)


def addressed_scalers(objects: Iterable[Manifest]) -> set[tuple[str, str]]:
    """Return the workload and the type of each trigger that does not lack its address."""
    triggers = ((manifest, trigger) for manifest in objects for trigger in _triggers(manifest))
    return {(workload_of(manifest), trigger.type) for manifest, trigger in triggers if not cannot_connect(trigger)}


def broken_triggers(
    manifest: Manifest, releases: Collection[int], addressed: Collection[tuple[str, str]] = ()
) -> Iterator[BrokenTrigger]:
    """Yield the triggers that these releases refuse. Only the `addressed` workloads and types need an address."""
    has_formula = at(manifest.value, "spec", "advanced", "scalingModifiers").get("formula")
    needs_targets = manifest.kind == "ScaledObject" and not has_formula
    for position, trigger in enumerate(_triggers(manifest)):
        refusal = refusal_of(trigger, releases)
        if not refusal and needs_targets and trigger.type in NO_TARGET.scalers and NO_TARGET.applies(trigger):
            refusal = NO_TARGET
        if not refusal and (workload_of(manifest), trigger.type) in addressed:
            refusal = cannot_connect(trigger)
        if refusal and not (refusal.field and _has_hidden_value(trigger)):
            yield BrokenTrigger(position, trigger.type, refusal)


def trigger_problem(autoscaler: Manifest, releases: Collection[int]) -> tuple[str, str] | None:
    """Return why a trigger freezes an autoscaler's workload, and what the user can do about it."""
    if broken := next(broken_triggers(autoscaler, releases), None):
        return broken.reason, f"in the trigger of {autoscaler.described}, {broken.refusal.fix}"
    for trigger in _triggers(autoscaler):
        if is_unknown_scaler(trigger.type):
            problem = f"{shown(trigger.type)} is no scaler of KEDA 2.{NEWEST_RELEASE}"
            return problem, "check the trigger's type, and try this autoscaler on a test cluster"
    return None


def stopped_workloads(objects: Sequence[Manifest]) -> set[str]:
    """Return the workloads with a trigger that the KEDA among the objects refuses."""
    releases = keda_releases(objects)
    return {workload_of(manifest) for manifest in objects if any(broken_triggers(manifest, releases))}


def has_resource_hpa(workload: str, objects: Sequence[Manifest]) -> bool:
    """Return whether an HPA scales a workload on CPU or memory, which goes on after its ScaledObject breaks."""
    hpas = (hpa for hpa in objects if hpa.kind == "HorizontalPodAutoscaler" and workload_of(hpa) == workload)
    metrics = (metric for hpa in hpas for metric in entries(at(hpa.value, "spec"), "metrics"))
    return any(metric.get("type") in {"Resource", "ContainerResource"} for metric in metrics)


def outdated_triggers(objects: Sequence[Manifest]) -> Iterator[str]:
    """Yield a warning for each simulated trigger that the newest KEDA refuses."""
    for manifest in objects:
        for broken in broken_triggers(manifest, [NEWEST_RELEASE]):
            fault, fix = broken.refusal.fault, broken.refusal.fix
            trigger = f"spec.triggers[{broken.position}]"
            yield f"{manifest.described}: KEDA 2.{NEWEST_RELEASE} cannot build {trigger}: it has {fault}; {fix}"
