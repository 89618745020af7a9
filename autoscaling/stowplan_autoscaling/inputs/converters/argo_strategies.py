"""What the strategy of an Argo Rollout needs while it rolls out.

This follows utils/replicaset/canary.go and rollout/bluegreen.go of Argo Rollouts.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from stowplan_autoscaling.inputs.errors import FieldError, shown

_PERCENT: Final = re.compile(r"[0-9]{1,9}%")
_Count = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]


class Needs(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """The numbers that decide how much room a rollout takes. A snapshot has these in place of the steps."""

    weights: tuple[_Count, ...] = ()
    """The traffic weights of a routed canary's steps. The last one is all traffic."""
    fixed_replicas: int = 0
    """The largest number of new pods that is stated as a count."""
    has_own_scale: bool = False
    """The sizes of a canary's ReplicaSets do not follow from the weights alone."""
    has_experiment: bool = False
    avoids_old_pods: bool = False
    is_placed_by_role: bool = False
    """The pods' placement rules read a label that Argo Rollouts gives only to the old or the new pods."""


class _Scale(msgspec.Struct, rename="camel"):
    replicas: _Count = 0
    match_traffic_weight: bool = False


class _Step(msgspec.Struct, rename="camel"):
    set_weight: _Count | None = None
    set_canary_scale: _Scale | None = None
    experiment: dict[str, Any] | None = None


class _Routing(msgspec.Struct, rename="camel"):
    max_traffic_weight: _Count = 100


class _Metadata(msgspec.Struct):
    labels: dict[str, Any] = {}


class _Common(msgspec.Struct, rename="camel"):
    anti_affinity: dict[str, Any] = {}


class _Canary(_Common):
    max_surge: int | str | None = None
    max_unavailable: int | str | None = None
    steps: list[_Step] = []
    traffic_routing: _Routing | None = None
    dynamic_stable_scale: bool = False
    min_pods_per_replica_set: _Count = 0
    canary_metadata: _Metadata | None = None
    stable_metadata: _Metadata | None = None


class _BlueGreen(_Common):
    preview_replica_count: _Count = 0
    active_metadata: _Metadata | None = None
    preview_metadata: _Metadata | None = None


class Strategy(msgspec.Struct, rename="camel"):
    """spec.strategy of a Rollout."""

    canary: _Canary = msgspec.field(default_factory=_Canary)
    blue_green: _BlueGreen | None = None

    @property
    def is_stepwise(self) -> bool:
        """Return whether old pods go after each step, as far as their traffic has moved."""
        return self.canary.traffic_routing is not None and self.canary.dynamic_stable_scale

    @property
    def anti_affinity(self) -> dict[str, Any]:
        """Return the rule that keeps new pods away from old ones."""
        return (self.blue_green or self.canary).anti_affinity

    def needs(self, pod: dict[str, Any]) -> Needs:
        """Return the needs of a strategy of which nothing is withheld. `pod` is the spec of its pod template."""
        canary, blue_green = self.canary, self.blue_green or _BlueGreen()
        roles = canary.canary_metadata, canary.stable_metadata, blue_green.active_metadata, blue_green.preview_metadata
        rules = json.dumps([pod.get("affinity"), pod.get("topologySpreadConstraints")], default=str)
        needs = Needs(
            fixed_replicas=blue_green.preview_replica_count,
            has_experiment=any(step.experiment is not None for step in canary.steps),
            avoids_old_pods="requiredDuringSchedulingIgnoredDuringExecution" in self.anti_affinity,
            is_placed_by_role=any(json.dumps(key) in rules for role in roles if role for key in role.labels),
        )
        if canary.traffic_routing is None:
            return needs
        whole = max(canary.traffic_routing.max_traffic_weight, 1)
        scales = [step.set_canary_scale for step in canary.steps if step.set_canary_scale is not None]
        scales = [scale for scale in scales if not scale.match_traffic_weight]
        return msgspec.structs.replace(
            needs,
            weights=(*(min(step.set_weight, whole) for step in canary.steps if step.set_weight is not None), whole),
            fixed_replicas=max((scale.replicas for scale in scales), default=0),
            has_own_scale=bool(scales) or canary.min_pods_per_replica_set > 1,
        )

    def of_deployment(self, needs: Needs | None) -> dict[str, Any]:
        """Return the strategy of the Deployment. `needs` is None if a snapshot lacks them. Raises FieldError."""
        canary = self.canary
        given = {"maxSurge": canary.max_surge, "maxUnavailable": canary.max_unavailable}
        limits = {name: amount for name, amount in given.items() if amount is not None}
        for name, amount in limits.items():
            if isinstance(amount, str) and not _PERCENT.fullmatch(amount):
                message = f"{shown(amount)}: must be an integer or a percentage such as 25%"
                raise FieldError(f"spec.strategy.canary.{name}", message)
        if self.blue_green is None and canary.traffic_routing is None:
            return {"type": "RollingUpdate", "rollingUpdate": limits}
        # With traffic routing, neither maxSurge nor maxUnavailable sizes the stable and the canary ReplicaSet.
        limits = {"maxSurge": 1 if self.is_stepwise else "100%", "maxUnavailable": 0}
        strategy = {"type": "RollingUpdate", "rollingUpdate": limits, "keepsOldPods": True}
        if self.is_stepwise:
            strategy["canaryWeights"] = list(needs.weights) if needs else []
        return strategy

    def left_out(self, needs: Needs, replicas: int) -> Iterator[str]:
        """Yield what makes a real rollout need more room than that of the Deployment."""
        if needs.has_experiment:
            yield "the pods of its experiment step"
        if needs.avoids_old_pods:
            yield "its required antiAffinity"
        if needs.is_placed_by_role:
            yield "placement rules that read its ephemeral labels"
        if self.is_stepwise and needs.has_own_scale:
            yield "setCanaryScale or minPodsPerReplicaSet under dynamicStableScale"
        elif needs.fixed_replicas > replicas:
            yield f"its {needs.fixed_replicas} canary or preview replicas"
