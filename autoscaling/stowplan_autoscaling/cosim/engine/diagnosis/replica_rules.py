"""Name the rule that held an HPA's replicas, from the records of its syncs."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import scaled_object_of
from stowplan_autoscaling.cosim.results.findings import finding, merged
from stowplan_autoscaling.cosim.results.findings.causes.autoscalers import BEHAVIORS
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import cause_has
from stowplan_autoscaling.cosim.results.hpa_history import AT_MAX, AT_MIN, FAILURES, is_slow_scale_up, policies_in_words
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.demand.hpa.defaults import DEFAULT_SCALE_UP
from stowplan_autoscaling.demand.hpa.objects import DISABLED_POLICY, HorizontalPodAutoscalerBehavior, HPAScalingRules
from stowplan_autoscaling.demand.hpa.tolerance import tolerances_of
from stowplan_scheduler.objects import key_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.results.records import AutoscalerSample
    from stowplan_autoscaling.demand.hpa.stored import HorizontalPodAutoscaler
    from stowplan_autoscaling.demand.keda.objects import ScaledObject

_NOTABLE: Final = 0.1
"""A rule that no longer holds at the end is named if it held in this share of the syncs."""
_TOO_FEW: Final = 600.0
_TOO_MANY: Final = 1200.0
"""Too few replicas, and too many, are a finding after these numbers of seconds."""


class ReplicaRules:
    """The rules of one HPA, which may be the one that KEDA made for `scaled`."""

    def __init__(self, world: World, hpa: HorizontalPodAutoscaler, scaled: ScaledObject | None) -> None:
        self.hpa = hpa
        self.scaled = scaled
        self._defaults = world.spec.controllers.hpa
        self._behavior = hpa.spec.behavior or HorizontalPodAutoscalerBehavior()
        self.tolerances = tolerances_of(hpa.spec.behavior, float(self._defaults.tolerance))
        self._history = world.recorder.hpa_history(key_of(hpa.metadata))
        target = hpa.spec.scale_target_ref
        self.workload = f"{target.kind} {hpa.metadata.namespace}/{target.name}"
        self.scaler = f"ScaledObject {scaled.key}" if scaled else f"HorizontalPodAutoscaler {key_of(hpa.metadata)}"

    @property
    def has_asked_for_more(self) -> bool:
        """Return whether the metrics ever asked for more replicas than there were."""
        return any((row.proposed or 0) > row.current for row, _ in self._history.states())

    def explanations(self) -> Iterator[Finding]:
        """Yield the rule that holds the replicas at the end, and those that overrode the metric for long before."""
        last = self._history.last
        if last is None:
            return
        syncs: Counter[str] = Counter()
        latest: dict[str, AutoscalerSample] = {}
        for row, count in self._history.states():
            rule = self.rule_of(row)
            syncs[rule] += count
            latest[rule] = row
        final = self.rule_of(last)
        yield self._explanation(final, last, "in the last simulated minute")
        for rule, count in syncs.most_common():
            share = count / syncs.total()
            if rule != final and share >= _NOTABLE and not cause_has("replicas-held", rule, Trait.FOLLOWS_METRIC):
                yield self._explanation(rule, latest[rule], "for a part of the simulation", decided=f"{share:.0%}")

    def findings(self, seconds: float) -> Iterator[Finding]:
        """Yield the rule of `behavior` that kept the replicas far from what the metrics asked for, for long."""
        states = self._history.states()
        far = [(row, syncs) for row, syncs in states if _is_far(row) and self.rule_of(row) in BEHAVIORS]
        if self.hpa.spec.behavior is None or not states:
            return
        short = [(row, syncs) for row, syncs in far if (row.proposed or 0) > row.desired]
        lasted = seconds * sum(syncs for _, syncs in short) / sum(syncs for _, syncs in states)
        # Replicas that a later peak needed are what a window is for.
        needed = max((row.seconds for row, _ in states if (row.proposed or 0) >= row.desired), default=0.0)
        if lasted >= _TOO_FEW and _is_slowed(self._behavior.scale_up):
            row, when = max(short, key=lambda state: state[1])[0], "for a time"
        elif slowest := self._slowest_step():
            row, when, lasted = slowest, "for a time", self._history.at_policy.seconds
        elif far and seconds - needed >= _TOO_MANY and far[-1] == states[-1]:
            row, when = far[-1][0], "at the end"
        else:
            return
        held = self._explanation(self.rule_of(row), row, when)
        evidence = {**held.evidence, "seconds": round(lasted)} if _missing(row) > 0 else held.evidence
        yield merged([replace(held, code="hpa-held-back", objects=(self.scaler, self.workload), evidence=evidence)])

    def _slowest_step(self) -> AutoscalerSample | None:
        """Return the sync at which the HPA's own scale-up policy denied most replicas, if it did so for long."""
        rules = self._behavior.scale_up
        if rules is None or rules.policies == DEFAULT_SCALE_UP.policies:
            return None
        limited = [row for row, _ in self._history.states() if self.rule_of(row) == "up-policy"]
        slowest = max(limited, key=_missing, default=None)
        return slowest if slowest and is_slow_scale_up(self._history.at_policy, _missing(slowest)) else None

    def rule_of(self, row: AutoscalerSample) -> str:
        """Return the cause of replicas-held that decided a sync."""
        if row.proposed is None:
            if row.reason.startswith(FAILURES):
                return "no-metric"
            if not row.current:
                return "inactive" if self.scaled else "switched-off"
            return "max" if row.current > row.desired else "min"
        if row.proposed > row.desired:
            if row.reason == AT_MAX or row.desired >= self.hpa.spec.max_replicas:
                return "max"
            return self._slowed("up", self._behavior.scale_up, row)
        if row.proposed < row.desired:
            if row.reason == AT_MIN or row.desired <= (self.hpa.spec.min_replicas or 0):
                return "cooldown" if self.scaled and not self.scaled.spec.min_replica_count else "min"
            return self._slowed("down", self._behavior.scale_down, row)
        if row.desired != row.current or row.value is None or not row.target:
            return "target"
        ratio = row.value / row.target
        # At a bound, neither another target nor another tolerance would move the count.
        if ratio > 1 and row.current >= self.hpa.spec.max_replicas:
            return "at-max"
        if ratio < 1 and 1 < row.current <= (self.hpa.spec.min_replicas or 0):
            return "at-min"
        if math.ceil(ratio * row.current) != row.current:
            return "tolerance" if self.tolerances.is_within(ratio) else "unready-pods"
        return "rounding" if ratio < 1 and row.current > 1 else "target"

    def window(self, direction: str) -> float:
        """Return the seconds of the stabilization window for scaling "up" or "down"."""
        rules = self._behavior.scale_up if direction == "up" else self._behavior.scale_down
        if rules is not None and rules.stabilization_window_seconds is not None:
            return rules.stabilization_window_seconds
        return 0 if direction == "up" else self._defaults.downscale_stabilization / SECOND

    def scale_of(self, metric: str) -> tuple[int, str]:
        """Return the divisor and the unit in which a metric's values are shown."""
        for spec in self.hpa.spec.metrics:
            source = spec.resource or spec.container_resource
            if source and source.name == metric and source.target.average_utilization is not None:
                return 1, "%"
        return (2**20, "Mi") if metric == "memory" else (1, "")

    def _slowed(self, direction: str, rules: HPAScalingRules | None, row: AutoscalerSample) -> str:
        if rules is not None and rules.select_policy == DISABLED_POLICY:
            return f"{direction}-disabled"
        is_limited = row.reason in {"ScaleUpLimit", "ScaleDownLimit"} or not self.window(direction)
        return f"{direction}-policy" if is_limited else f"{direction}-window"

    def _explanation(self, rule: str, row: AutoscalerSample, when: str, decided: str = "") -> Finding:
        evidence: dict[str, float | str] = {"minimum": "minReplicas", "maximum": "maxReplicas"}
        if self.scaled is not None:
            evidence = {"minimum": "minReplicaCount", "maximum": "maxReplicaCount"}
            evidence["cooldown"] = self.scaled.cooldown_period
        if decided:
            evidence["decided"] = decided
        scale, unit = self.scale_of(row.metric)
        value, goal = (row.value or 0.0) / scale, (row.target or 0.0) / scale
        if rule == "rounding":
            evidence["lower"] = goal * (row.current - 1) / row.current
            evidence["fewer"] = value * row.current / (row.current - 1)
        elif rule == "tolerance":
            tolerance = self.tolerances.scale_up if value > goal else self.tolerances.scale_down
            evidence["tolerance"] = tolerance
            evidence["threshold"] = goal * (1 + tolerance if value > goal else 1 - tolerance)
        elif rule.endswith("-window"):
            evidence["window"] = self.window(rule.removesuffix("-window"))
        elif rule.endswith("-policy"):
            rules = self._behavior.scale_up if rule == "up-policy" else self._behavior.scale_down
            evidence["policies"] = policies_in_words(rules)
        return finding(
            "replicas-held",
            [self.workload, self.scaler],
            FindingCost(),
            cause=rule,
            when=when,
            replicas=row.desired,
            wanted=row.proposed or 0,
            metric=row.metric,
            value=value,
            target=goal,
            metric_unit=unit,
            **evidence,
        )


def _missing(row: AutoscalerSample) -> int:
    return (row.proposed or 0) - row.desired


def _is_far(row: AutoscalerSample) -> bool:
    return row.proposed is not None and abs(row.proposed - row.desired) >= max(2, row.proposed / 3, row.desired / 3)


def _is_slowed(rules: HPAScalingRules | None) -> bool:
    """Return whether the rules for scaling up are much slower than the default, which acts every 15 seconds."""
    if rules is None:
        return False
    periods = [policy.period_seconds for policy in rules.policies or ()]
    return rules.select_policy == DISABLED_POLICY or max([rules.stabilization_window_seconds or 0, *periods]) > 120


def scaled_objects(world: World) -> dict[str, ScaledObject]:
    """Return the ScaledObjects by the key of the HPA that KEDA makes for each."""
    objects = map(scaled_object_of, world.simulation.of("ScaledObject"))
    return {f"{scaled.metadata.namespace}/{scaled.hpa_name}": scaled for scaled in objects}
