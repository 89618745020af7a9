"""An Argo Rollout at rest is a Deployment: same replicas, selector, template and scale subresource.

The fields follow RolloutSpec in pkg/apis/rollouts/v1alpha1/types.go of Argo Rollouts.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, ClassVar, Final

import msgspec

from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import ARGO_ROLLOUT
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.shapes import WITHHELD, Shape, fields, presence

from .argo_strategies import Needs, Strategy
from .converter import NEEDS, Converter, Effect, Object, TemplateRef

_SHARED: Final = (
    "replicas",
    "selector",
    "template",
    "minReadySeconds",
    "revisionHistoryLimit",
    "progressDeadlineSeconds",
    "paused",
)
_OWN: Final = ("workloadRef", "strategy", "rollbackWindow", "progressDeadlineAbort", "restartAt", "analysis")
_DELAYS: Final = "abortScaleDownDelaySeconds scaleDownDelayRevisionLimit scaleDownDelaySeconds"
"""These say how long the room for both revisions is needed, and not how much."""
_CANARY: Final = {
    Effect.PODS: "dynamicStableScale",
    Effect.ROLLOUT: "maxSurge maxUnavailable",
    Effect.AS_RECORDED: "antiAffinity canaryMetadata minPodsPerReplicaSet replicaProgressThreshold stableMetadata "
    f"steps trafficRouting {_DELAYS}",
    Effect.NONE: "analysis canaryService pingPong stableService",
}
_BLUE_GREEN: Final = {
    # activeService is required, so it shows a change to or from this strategy.
    Effect.AS_RECORDED: "activeMetadata activeService antiAffinity autoPromotionEnabled autoPromotionSeconds "
    f"previewMetadata previewReplicaCount {_DELAYS}",
    # Its maxUnavailable applies only to restartAt.
    Effect.NONE: "maxUnavailable postPromotionAnalysis prePromotionAnalysis previewService",
}


class _WorkloadRef(msgspec.Struct, rename="camel"):
    """spec.workloadRef: the object that holds the pod template."""

    name: str
    kind: str = "Deployment"
    scale_down: str = "never"


class _Spec(msgspec.Struct, rename="camel"):
    replicas: int = 1
    workload_ref: _WorkloadRef | None = None
    strategy: Strategy = msgspec.field(default_factory=Strategy)


class _Rollout(msgspec.Struct):
    spec: _Spec


def _spec_of(rollout: Mapping[str, Any]) -> _Spec:
    value = without_nulls({"spec": rollout.get("spec")})
    try:
        return msgspec.convert(value, _Rollout).spec
    except msgspec.ValidationError as error:
        raise explain(error, value) from None


def _withheld(rollout: Object) -> set[str]:
    """Return the names of the strategy's fields that a stored object has only a checksum of."""
    paths = rollout.get(WITHHELD) or ()
    return {path.rpartition(".")[2] for path in map(str, paths) if path.startswith("spec.strategy.")}


def _needs_of(rollout: Object) -> Needs | None:
    """Return the needs of a Rollout, stored or not, or None if a snapshot of an earlier version lacks them."""
    status = rollout.get("status")
    if isinstance(status, dict) and NEEDS in status:
        with suppress(msgspec.ValidationError):
            return msgspec.convert(status[NEEDS], Needs)
    if _withheld(rollout):
        return None
    strategy, template = _spec_of(rollout).strategy, rollout["spec"].get("template")
    pod = template.get("spec") if isinstance(template, dict) else None
    return strategy.needs(pod if isinstance(pod, dict) else {})


def _by_revision(value: Any) -> Any:
    """Return a pod template whose matchLabelKeys tell the revisions of a Deployment apart, as they did a Rollout's."""
    if isinstance(value, list):
        return list(map(_by_revision, value))
    if not isinstance(value, dict):
        return value
    keys = value.get("matchLabelKeys")
    if isinstance(keys, list) and ARGO_ROLLOUT.revision_label in keys and "pod-template-hash" not in keys:
        return {**value, "matchLabelKeys": [*keys, "pod-template-hash"]}
    return {name: _by_revision(inner) for name, inner in value.items()}


class ArgoRollouts(Converter):
    """The converter of Argo's Rollouts."""

    effects: ClassVar[Mapping[str, Effect]] = {
        "workloadRef": Effect.PODS,
        **dict.fromkeys(("analysis", "progressDeadlineAbort", "restartAt", "rollbackWindow"), Effect.NONE),
        "strategy": Effect.AS_RECORDED,
        **{f"strategy.canary.{name}": effect for effect, names in _CANARY.items() for name in names.split()},
        **{f"strategy.blueGreen.{name}": effect for effect, names in _BLUE_GREEN.items() for name in names.split()},
    }
    # The steps of an analysis carry arguments in plain text.
    kept: ClassVar[Shape] = fields(
        "workloadRef restartAt rollbackWindow progressDeadlineAbort",
        strategy=fields(
            canary=fields("maxSurge maxUnavailable dynamicStableScale", trafficRouting=presence), blueGreen=fields()
        ),
    )
    kept_status: ClassVar[Shape] = fields("replicas readyReplicas phase currentPodHash stableRS")

    def template_ref(self, workload: Object) -> TemplateRef | None:
        """Return the target of spec.workloadRef."""
        ref = _spec_of(workload).workload_ref
        if ref is None:
            return None
        return TemplateRef(ref.kind, ref.name, ref.scale_down in {"onsuccess", "progressively"})

    def paused_beside(self, workload: Object) -> str:
        """Return the stable revision of a paused Rollout, unless its canary has replaced some of the stable pods."""
        strategy, status = _spec_of(workload).strategy, workload.get("status")
        is_routed = strategy.blue_green is not None or strategy.canary.traffic_routing is not None
        if not isinstance(status, dict) or not is_routed or strategy.is_stepwise:
            return ""
        is_paused = status.get("phase") == "Paused" or workload["spec"].get("paused")
        return str(status.get("stableRS") or "") if is_paused else ""

    def needs(self, workload: Object) -> Object | None:
        """Return the numbers of the steps, which are withheld."""
        needs = _needs_of(workload)
        # Empty needs tell a preferred antiAffinity from the unknown one of an earlier version's snapshot.
        is_told = needs != Needs() or "antiAffinity" in _withheld(workload) or _spec_of(workload).strategy.anti_affinity
        return msgspec.to_builtins(needs) if needs is not None and is_told else None

    def left_out(self, workload: Object) -> list[str]:
        """Return the parts of the strategy that need more room than the Deployment's rollout."""
        spec = _spec_of(workload)
        if (needs := _needs_of(workload)) is not None:
            return list(spec.strategy.left_out(needs, spec.replicas))
        decisive = {"antiAffinity", "steps"} if spec.strategy.is_stepwise else {"antiAffinity"}
        return [f"its {name}, which only a new snapshot has" for name in sorted(decisive & _withheld(workload))]

    def check(self, workload: Object) -> None:
        """Refuse a field of spec that Rollouts do not have."""
        _spec_of(workload)
        for name in workload["spec"]:
            if name not in {*_SHARED, *_OWN}:
                raise FieldError(f"spec.{name}", f"unknown field; known are {', '.join(sorted((*_SHARED, *_OWN)))}")

    def deployment_of(self, workload: Object, referenced: Object | None) -> dict[str, Any]:
        """Return the Deployment whose rollout needs the same room."""
        own = _spec_of(workload)
        spec = {name: workload["spec"][name] for name in _SHARED if workload["spec"].get(name) is not None}
        if own.workload_ref is not None:
            if referenced is None:
                message = f"there is no {own.workload_ref.kind} {shown(own.workload_ref.name)} in its namespace"
                raise FieldError("spec.workloadRef", message)
            theirs = referenced.get("spec") or {}
            spec |= {"template": theirs.get("template"), "selector": spec.get("selector") or theirs.get("selector")}
        if "template" in spec:
            spec["template"] = _by_revision(spec["template"])
        spec["strategy"] = own.strategy.of_deployment(_needs_of(workload))
        return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": workload.get("metadata"), "spec": spec}
