"""An Argo Rollout at rest is a Deployment: same replicas, selector, template and scale subresource.

Canary steps, pauses and analysis are not modelled. The fields follow RolloutSpec in pkg/apis/rollouts/v1alpha1/types.go
of Argo Rollouts.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, ClassVar, Final

import msgspec

from stowplan_autoscaling.ecosystem.workloads import ARGO_ROLLOUT
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.shapes import Shape, fields, presence

from .converter import Converter, Effect, Object, TemplateRef

_PERCENT: Final = re.compile(r"[0-9]{1,9}%")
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


class _WorkloadRef(msgspec.Struct, rename="camel"):
    """spec.workloadRef: the object that holds the pod template."""

    name: str
    kind: str = "Deployment"
    scale_down: str = "never"


class _Strategy(msgspec.Struct, rename="camel"):
    canary: dict[str, Any] = {}
    blue_green: dict[str, Any] | None = None

    @property
    def keeps_old_pods(self) -> bool:
        """Return whether the stable ReplicaSet stays at full size until the new one is available."""
        is_routed = "trafficRouting" in self.canary
        return self.blue_green is not None or (is_routed and not self.canary.get("dynamicStableScale"))


class _Spec(msgspec.Struct, rename="camel"):
    workload_ref: _WorkloadRef | None = None
    strategy: _Strategy = msgspec.field(default_factory=_Strategy)


class _Rollout(msgspec.Struct):
    spec: _Spec


def _spec_of(rollout: Mapping[str, Any]) -> _Spec:
    value = without_nulls({"spec": rollout.get("spec")})
    try:
        return msgspec.convert(value, _Rollout).spec
    except msgspec.ValidationError as error:
        raise explain(error, value) from None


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
        "strategy": Effect.AS_RECORDED,
        **dict.fromkeys(("strategy.canary.maxSurge", "strategy.canary.maxUnavailable"), Effect.ROLLOUT),
        **dict.fromkeys(("analysis", "progressDeadlineAbort", "restartAt", "rollbackWindow"), Effect.NONE),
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
        canary = own.strategy.canary
        rolling = {name: canary[name] for name in ("maxSurge", "maxUnavailable") if name in canary}
        for name, amount in rolling.items():
            if isinstance(amount, str) and not _PERCENT.fullmatch(amount):
                message = f"{shown(amount)}: must be an integer or a percentage such as 25%"
                raise FieldError(f"spec.strategy.canary.{name}", message)
        spec["strategy"] = {"type": "RollingUpdate", "rollingUpdate": rolling}
        if own.strategy.keeps_old_pods:
            spec["strategy"] |= {"rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}, "keepsOldPods": True}
        return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": workload.get("metadata"), "spec": spec}
