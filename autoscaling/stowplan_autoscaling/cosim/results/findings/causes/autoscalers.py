"""Causes in the settings of an HPA or a ScaledObject."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Setting,
    Values,
    as_value,
    on_objects,
    on_pods,
)
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.results.hpa_history import USUAL_TARGET
from stowplan_autoscaling.demand.keda.objects import PAUSE, PAUSE_REPLICAS, PAUSE_SCALE_OUT
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.defaults import SPEC_DEFAULTS

from .cause import Cause, Fix, Next
from .traits import Trait

_KINDS: Final = ("HorizontalPodAutoscaler", "ScaledObject")


def bounds_of(scaler: Manifest) -> tuple[int, int]:
    """Return the fewest and the most replicas of an HPA or a ScaledObject."""
    spec = SPEC_DEFAULTS | without_nulls(at(scaler.value, "spec"))
    if scaler.kind == "ScaledObject":
        return spec["minReplicaCount"], spec["maxReplicaCount"]
    return spec["minReplicas"], spec["maxReplicas"]


def _higher_maximum(problem: Problem) -> Remedy:
    """Allow the replicas that the load asked for. A drill stops before it knows them, and tries twice the maximum."""
    if problem.drill:
        scalers = filter(None, map(problem.origins.scaler_of, problem.objects))
        return Remedy(settings=[Setting(scaler.described, "max", str(2 * bounds_of(scaler)[1])) for scaler in scalers])
    wanted = problem.evidence.get("wanted")
    if float(problem.evidence.get("value", 0)) < float(problem.evidence.get("target", 0)):
        # It is not the load that holds the HPA at its maximum.
        return Remedy()
    return on_objects(_KINDS, {"max": str(wanted)})(problem) if wanted else Remedy()


def _usual_target(problem: Problem, _: Manifest) -> Values:
    return {f"target@{problem.evidence['metric']}": str(USUAL_TARGET)}


def _lower_minimum(problem: Problem) -> Remedy:
    lowered = on_objects(_KINDS, {"min": str(max(int(problem.evidence["wanted"]), 2))})(problem)
    return Remedy(settings=lowered.settings, caveat="unless it is headroom for load that this run does not have")


def _reachable_target(problem: Problem, _: Manifest) -> Values:
    return {f"target@{problem.evidence['metric']}": str(problem.evidence["reachable"])}


def _behavior(autoscaler: Manifest) -> str:
    return (
        "spec.advanced.horizontalPodAutoscalerConfig.behavior" if autoscaler.kind == "ScaledObject" else "spec.behavior"
    )


def _window(problem: Problem, autoscaler: Manifest) -> Values:
    return {f"{_behavior(autoscaler)}.scaleDown.stabilizationWindowSeconds": str(problem.evidence.get("seconds", 300))}


def _wait_for_start(problem: Problem) -> Remedy:
    def window(_: Problem, autoscaler: Manifest) -> Values:
        return {f"{_behavior(autoscaler)}.scaleUp.stabilizationWindowSeconds": str(problem.evidence["seconds"])}

    return Remedy(settings=on_objects(_KINDS, window)(problem).settings, caveat="if real load can wait that long")


def _default(field: str, value: str) -> Fix:
    """Return the fix that gives a field of `behavior` the default of Kubernetes."""
    text = f"restore the default of behavior.{field}"
    return Fix(
        text,
        on_objects(
            _KINDS,
            lambda _, scaler: {f"{_behavior(scaler)}.{field}": value},
            text if field.endswith("policies") else "",
        ),
    )


def _without_metric(problem: Problem, hpa: Manifest) -> Values:
    metrics = entries(at(hpa.value, "spec"), "metrics")
    names = [(at(metric, "resource") or at(metric, "containerResource")).get("name") for metric in metrics]
    flat = problem.evidence["metric"]
    return {f"spec.metrics[{names.index(flat)}]": NULL} if flat in names and len(names) > 1 else {}


def _request_from_usage(problem: Problem, pod: Object) -> Values:
    evidence = problem.evidence
    return {
        f"{field}[{container['name']}].resources.requests.{evidence['resource']}": str(evidence["enough"])
        for field in ("containers", "initContainers")
        for container in entries(pod, field)
        if container["name"] == evidence.get("container")
    }


def _resume(_: Problem, scaler: Manifest) -> Values:
    annotations = at(scaler.value, "metadata", "annotations")
    return {
        f"metadata.annotations.{key}": NULL for key in (PAUSE, PAUSE_REPLICAS, PAUSE_SCALE_OUT) if key in annotations
    }


_SET_WINDOW: Final = on_objects(_KINDS, _window)
_LONGER_WINDOW: Final = Fix(
    "raise behavior.scaleDown.stabilizationWindowSeconds above the period of the swings", _SET_WINDOW
)
_DROP_METRIC: Final = on_objects(
    ["HorizontalPodAutoscaler"], _without_metric, "remove {metric} from the metrics of the HPA"
)
RAISE_MAXIMUM: Final = Fix("raise maxReplicas", _higher_maximum)
LOWER_MINIMUM: Final = Fix("lower minReplicas", _lower_minimum)
NO_REPLICAS: Final = Next("remove spec.replicas from the manifest, and plan again")
RESUME: Final = Fix("remove its annotation {said}", on_objects(["ScaledObject", "ScaledJob"], _resume))
WARM_UP: Final = "set behavior.scaleUp.stabilizationWindowSeconds above the time in which pods start"

REASONS: Final = {
    "scaler-paused": Cause("{by} is paused, so no replica is added", RESUME, traits=Trait.OF_ANOTHER),
    "replicas-reset": Cause(
        "spec.replicas in its manifest had reset the replicas that its autoscaler chose", NO_REPLICAS
    ),
}

_READING: Final = "{metric} read {value}{metric_unit} against a target of {target}{metric_unit}"

DROP_MEMORY: Final = Fix("remove memory from the metrics", _DROP_METRIC)
INFLATED: Final = {
    "release": Cause(
        ("this followed a release", "the load was the same before and after it"),
        Fix("let scale-ups wait until new pods have started", _wait_for_start),
        traits=Trait.RECORDED,
    ),
}

AT_MAXIMUM: Final = {
    "low-target": Cause(
        "its pods are far from busy, so the target is too low",
        Fix("raise the target", on_objects(_KINDS, _usual_target)),
    ),
    "load": Cause((_READING, "the load asked for up to {wanted:replica}"), RAISE_MAXIMUM),
    "may-be-backlog": Cause(
        (_READING, "that metric may be a backlog, so it does not say how many replicas the load needs"),
        Next("check that the target suits the metric, and annotate the autoscaler with what the metric is"),
        title="{object} was held at maxReplicas ({replicas})",
    ),
    "not-falling": Cause(
        (_READING, "that metric does not fall with more replicas"), Fix("remove that metric from the HPA", _DROP_METRIC)
    ),
    "modelled-flat": Cause(
        (
            _READING,
            "no dependence on the load is known, so the run assumes that it does not fall with more replicas",
        ),
        Fix("remove that metric from the HPA", _DROP_METRIC),
    ),
    "pods-not-ready": Cause(
        (_READING, "more replicas would not help, since not all of these are ready"),
        Next("find out why its pods are not ready, before raising maxReplicas"),
        traits=Trait.NOT_READY | Trait.KNOCK_ON,
    ),
    "downstream": Cause(
        (_READING, "more replicas would not help, since a downstream limit leaves work for only {useful}"),
    ),
}

FAILURES: Final = {
    "missing-request": Cause(
        "{error}", Fix("give every container that request, as large as its usage", on_pods(_request_from_usage))
    ),
    "selector": Cause("{error}", "let only one HPA select these pods"),
    "target": Cause("{error}", "correct scaleTargetRef"),
    "no-metric": Cause("{error}", Next("check that the metrics API serves a metric of this name and selector")),
}

FLAPPING: Final = {
    "short-window": Cause("its scale-down stabilization window is only {window:duration}", _LONGER_WINDOW),
    "metric": Cause("{metric} swings more slowly than the stabilization window of {window:duration}", _LONGER_WINDOW),
    "start-up": Cause("starting pods use extra CPU, which the HPA takes for load", WARM_UP),
    "recorded": Cause(
        "the recorded replicas show this, with a scale-down stabilization window of {window:duration}",
        _LONGER_WINDOW,
        traits=Trait.RECORDED,
    ),
}

INERT: Final = {
    "cooldown": Cause(
        (
            "it only delays the step to zero, and minReplicaCount is {least}",
            "the HPA's stabilization window of {window:duration} times each scale-down",
        ),
        Fix(
            "set the HPA's behavior.scaleDown.stabilizationWindowSeconds to {seconds} in the ScaledObject", _SET_WINDOW
        ),
        title="cooldownPeriod ({cooldown:duration}) of {object} has no effect",
    ),
    "share-as-average": Cause(
        (
            "its metric peaked at {value}, and looks like a share between 0 and {whole}",
            "as an AverageValue with a target of {target}, a share asks for at most {wanted:replica}",
            "the minimum is {least}",
        ),
        Next("if it is a share, try the metric type Value on a test cluster, under load"),
        title="{object} did not scale up above its target, and never can if its metric is a share",
        traits=Trait.RECORDED | Trait.CONCLUSIVE,
    ),
    "target-above-limit": Cause(
        (
            "with its tolerance, the target of {target}% takes over {threshold}%",
            "the pods' limit is {ceiling}% of their request",
        ),
        Fix("lower the target to {reachable}%", on_objects(["HorizontalPodAutoscaler"], _reachable_target)),
        title="{object} can never scale up on {metric}",
    ),
}

_ASKED: Final = f"{_READING} and asked for {{wanted}}"
_COOLING: Final = (
    "KEDA keeps the last replica until no trigger has been active for the cooldownPeriod of {cooldown:duration}"
)
_DOUBLING: Final = {"type": "Percent", "value": 100, "periodSeconds": 15}
_FOUR_PODS: Final = {"type": "Pods", "value": 4, "periodSeconds": 15}
_THROTTLED: Final = ("the pods were throttled at their CPU limit for {throttled:duration}",)

BEHAVIORS: Final = {
    "down-window": Cause(
        (_ASKED, "the scale-down stabilization window keeps the highest count of {window:duration}"),
        _default("scaleDown.stabilizationWindowSeconds", "300"),
    ),
    "up-window": Cause(
        (_ASKED, "the scale-up stabilization window keeps the lowest count of {window:duration}"),
        _default("scaleUp.stabilizationWindowSeconds", "0"),
        title="the scale-up stabilization window of {object} held new replicas back",
        if_known=_THROTTLED,
        traits=Trait.SLOWS_SCALE_UP,
    ),
    "down-policy": Cause(
        (_ASKED, "the scale-down policy allows no larger step{policies: than %}"),
        _default("scaleDown.policies", as_value([_DOUBLING])),
    ),
    "up-policy": Cause(
        (_ASKED, "the scale-up policy allows no larger step{policies: than %}"),
        _default("scaleUp.policies", as_value([_FOUR_PODS, _DOUBLING])),
        title="the scale-up policy of {object} held new replicas back",
        possible_title="the scale-up policy of {object} could hold new replicas back",
        if_known=("that was the limit for {seconds:duration} in all", *_THROTTLED),
        traits=Trait.SLOWS_SCALE_UP | Trait.CONCLUSIVE,
    ),
    "down-disabled": Cause((_ASKED, "scale-down is disabled"), _default("scaleDown.selectPolicy", "Max")),
    "up-disabled": Cause(
        (_ASKED, "scale-up is disabled"),
        _default("scaleUp.selectPolicy", "Max"),
        if_known=_THROTTLED,
        traits=Trait.SLOWS_SCALE_UP,
    ),
}

RULES: Final = {
    "target": Cause(f"{_READING}, and the replicas follow it", traits=Trait.FOLLOWS_METRIC),
    "rounding": Cause(
        (_READING, "the count is rounded up: one replica fewer would read {fewer}{metric_unit}"),
        traits=Trait.FOLLOWS_METRIC,
    ),
    "tolerance": Cause(
        (
            f"{_READING}, which is within the tolerance of {{tolerance:percent}}",
            "the autoscaler acts only beyond {threshold}{metric_unit}",
        ),
        traits=Trait.FOLLOWS_METRIC,
    ),
    "unready-pods": Cause(
        f"{_READING}, but pods that were not ready or had no metric damped the result", traits=Trait.FOLLOWS_METRIC
    ),
    "max": Cause(f"{_ASKED}, but {{maximum}} is {{replicas}}"),
    "min": Cause(f"{_ASKED}, but {{minimum}} is {{replicas}}"),
    "at-max": Cause(f"{_READING}, and {{maximum}} allows no more", traits=Trait.FOLLOWS_METRIC),
    "at-min": Cause(f"{_READING}, which asks for this many", traits=Trait.FOLLOWS_METRIC),
    "cooldown": Cause(
        (
            _READING,
            _COOLING,
        )
    ),
    **{name: Cause(cause.why) for name, cause in BEHAVIORS.items()},
    "no-metric": Cause("its autoscaler could not read all of its metrics, and left the count as it was"),
    "inactive": Cause("no trigger was above its activation threshold, so KEDA kept it at zero"),
    "switched-off": Cause("an HPA does nothing while spec.replicas is 0"),
}
"""These rules only limit the replicas, so they come without advice. Where one hurts, a finding has the fix."""
