"""Causes in the settings of a node autoscaler: why it keeps, replaces or chooses a node."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from copy import deepcopy
from math import ceil, inf
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cluster.int_or_percent import scaled_value
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.groups.offers import offer_for
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Proposer,
    Remedy,
    Setting,
    Values,
    as_value,
    on_objects,
)
from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.cosim.loading.dumps.resuming import is_unready
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, AUTOSCALER_NAME, GROUP
from stowplan_autoscaling.inputs.ecosystem.clouds import aws, azure, gcp
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, KARPENTER_POOL_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .cause import Cause, Fix, Next
from .traits import Trait

USUAL_TIMER: Final = 10 * MINUTE
"""This is the Cluster Autoscaler's default. A timer up to this long counts as a transient blocker."""
_MOST_WEIGHT: Final = 100
_USUAL_MAX_PODS: Final = 110
"""This is the kubelet's default, and the most for which Kubernetes is tested."""
_MAX_PODS_FIELDS: Final = {
    aws.EC2_NODE_CLASS.name: "spec.kubelet.maxPods",
    azure.AKS_NODE_CLASS.name: "spec.maxPods",
    gcp.GCE_NODE_CLASS.name: "spec.kubeletConfiguration.maxPods",
}


def _is_offered(problem: Problem, setting: Setting) -> bool:
    old = problem.origins.group_objects[setting.target]
    new = deepcopy(old)
    set_key(new, setting.key, setting.value)
    return not offer_for([ObjectEdit("", old, new)]).refusals


def flag(key: str, value: str, helps: Callable[[ClusterAutoscalerSpec], bool] = lambda _: True) -> Proposer:
    """Return a proposer that sets a flag of the Cluster Autoscaler, if that `helps` and the provider allows it."""

    def propose(problem: Problem) -> Remedy:
        today = problem.origins.loaded.spec.supply.cluster_autoscaler
        if today is None or not problem.origins.node_groups or not helps(today):
            return Remedy()
        setting = Setting(f"{AUTOSCALER} {AUTOSCALER_NAME}", key, value)
        return Remedy(settings=[setting]) if _is_offered(problem, setting) else Remedy()

    return propose


def _groups(problem: Problem) -> Iterator[tuple[str, NodePool]]:
    """Yield the object to edit and the present settings of each node group that the problem names."""
    for pool in problem.origins.loaded.pools:
        if f"{GROUP} {pool.name}" in problem.names and (target := problem.origins.node_groups.get(pool.name)):
            yield f"{GROUP} {target}", pool.spec


def _lower_minimum(problem: Problem) -> Remedy:
    spare = ceil(int(problem.evidence.get("nodes", 1)) / max(len(problem.names), 1))
    settings: dict[str, Setting] = {}
    for target, pool in _groups(problem):
        lower = (Setting(target, "min", str(count)) for count in range(max(pool.min - spare, 0), pool.min))
        if setting := next((setting for setting in lower if _is_offered(problem, setting)), None):
            settings[target] = setting
    return Remedy(settings=list(settings.values()))


def _more_pod_slots(problem: Problem) -> Remedy:
    """Raise the pod limit of each named pool to the kubelet's default, in its node group or its node class."""
    origins, settings = problem.origins, []
    for pool in origins.loaded.pools:
        name = f"{GROUP} {pool.name}"
        machines = [machine for machine, _ in pool.given.values()] or pool.preferred_types
        limits = [parse_quantity(machine.allocatable.get("pods", "0")) // NANOS for machine in machines]
        if name not in problem.names or max(limits, default=0) >= _USUAL_MAX_PODS:
            continue
        if group := origins.node_groups.get(pool.name):
            settings.append(Setting(f"{GROUP} {group}", "kubelet.maxPods", str(_USUAL_MAX_PODS)))
        elif manifest := origins.written(name):
            reference = at(manifest.value, "spec", "template", "spec", "nodeClassRef")
            node_class = origins.written(f"{reference.get('kind')} {reference.get('name')}")
            if node_class and (field := _MAX_PODS_FIELDS.get(node_class.kind)):
                settings.append(Setting(node_class.described, field, str(_USUAL_MAX_PODS)))
    text = f"raise maxPods to {_USUAL_MAX_PODS}"
    return Remedy(settings=list(dict.fromkeys(settings)), text=text, caveat="if a node has IP addresses for that many")


def _on_pools(values: Callable[[Manifest], Values]) -> Proposer:
    return on_objects(
        ["NodePool"], lambda _, pool: values(pool) if pool.api_version.startswith("karpenter.sh/") else {}
    )


def _open_budgets(pool: Manifest) -> Values:
    return {
        f"spec.disruption.budgets[{index}].nodes": "10%"
        for index, budget in enumerate(entries(at(pool.value, "spec", "disruption"), "budgets"))
        if budget.get("nodes") in {"0", "0%"} and budget.get("reasons") != ["Drifted"]
    }


def _wider_budgets(problem: Problem, pool: Manifest) -> Values:
    """Let a tenth of a pool's nodes go at once, besides those that are not ready."""
    nodes = [
        node
        for node in problem.origins.loaded.of("Node")
        if labels_of_node(node).get(KARPENTER_POOL_LABEL) == pool.name
    ]
    unready = sum(map(is_unready, nodes))
    wider = str(unready + ceil(len(nodes) / 10))
    budgets = entries(at(pool.value, "spec", "disruption"), "budgets")
    if not budgets:
        return {"spec.disruption.budgets": as_value([{"nodes": wider}])}
    values = {}
    for index, budget in enumerate(budgets):
        text = str(budget.get("nodes", "10%"))
        allowed = scaled_value(int(text) if text.isdecimal() else text, len(nodes), round_up=True)
        if 0 < allowed <= unready:
            values[f"spec.disruption.budgets[{index}].nodes"] = json.dumps(wider)
    return values


def _highest_weight(problem: Problem, pool: Manifest) -> Values:
    others = (other for other in problem.origins.loaded.pool_objects if other.kind == pool.kind)
    weight = 1 + max(at(other.value, "spec").get("weight") or 0 for other in others)
    return {"spec.weight": str(weight)} if weight <= _MOST_WEIGHT else {}


def consolidate_after(pool: Manifest) -> float:
    """Return a NodePool's consolidateAfter in nanoseconds, which is infinite for Never."""
    text = at(pool.value, "spec", "disruption").get("consolidateAfter") or "0s"
    return inf if text == "Never" else parse_duration(text)


def _consolidate_sooner(pool: Manifest) -> Values:
    return {"consolidateAfter": "1m"} if consolidate_after(pool) > parse_duration("1m") else {}


def _consolidate_later(pool: Manifest) -> Values:
    return {"consolidateAfter": "30m"} if consolidate_after(pool) < parse_duration("30m") else {}


def _without_type(problem: Problem, pool: Manifest) -> Values:
    rules = entries(at(pool.value, "spec", "template", "spec"), "requirements")
    rule = {"key": INSTANCE_TYPE_LABEL, "operator": "NotIn", "values": [problem.evidence["type"]]}
    return {"spec.template.spec.requirements": as_value([*rules, rule])} if rules else {}


def long_timers(problem: Problem) -> list[Setting]:
    """Return the edits for the timers above the usual ten minutes, which would keep nodes that have run empty."""
    of_autoscaler = flag("unneededTime", "5m", lambda today: today.scale_down_unneeded_time > USUAL_TIMER)
    of_pools = _on_pools(lambda pool: _consolidate_sooner(pool) if consolidate_after(pool) > USUAL_TIMER else {})
    return [*of_autoscaler(problem).settings, *of_pools(problem).settings]


_EMPTY_BETWEEN_JOBS: Final = "{jobs:in the history, nodes stood empty for long after pods such as those of %}"
_WITHOUT_TYPE: Final = "take {type} out of the instance types of the NodePool"
DROP_TYPE: Final = Fix(_WITHOUT_TYPE, on_objects(["NodePool"], _without_type, _WITHOUT_TYPE))
MORE_POD_SLOTS: Final = Fix("raise maxPods", _more_pod_slots)
EXPIRE_LATER: Final = Fix("raise expireAfter", _on_pools(lambda _: {"spec.template.spec.expireAfter": "720h"}))
REMOVE_LATER: Final = Fix(
    "raise consolidateAfter (in the Cluster Autoscaler, scaleDownUnneededTime)",
    flag("unneededTime", "30m", lambda today: today.scale_down_unneeded_time < 30 * MINUTE),
    _on_pools(_consolidate_later),
)

KEPT: Final = {
    "autoscaler-idle": Cause(
        (
            "the node autoscaler does not act on {objects}",
            "{nodes:the node has|the nodes have} been spare for much longer than all its timers",
        ),
        Next("check that the node autoscaler runs, and read its log"),
        traits=Trait.AUTOSCALER_IDLE,
    ),
    "budget-used-up": Cause(
        "nodes that are NotReady{detail: (%)} use up the disruption budget of {objects}",
        Fix("raise the budget", on_objects(["NodePool"], _wider_budgets)),
    ),
    "pool-weight": Cause(
        "{objects}, whose cheaper type{detail: %} would do, has a lower weight",
        Fix("raise its weight", on_objects(["NodePool"], _highest_weight)),
        title="{nodes:node} could be cheaper in another pool",
    ),
    "pod-limit": Cause(
        "the nodes of {objects} reach the limit{detail: of %} pods per node (maxPods)",
        MORE_POD_SLOTS,
        traits=Trait.GRADUAL,
    ),
    "disruption-budget": Cause(
        "a disruption budget of {objects} allows 0 nodes",
        Fix("let the budget allow at least one node", _on_pools(_open_budgets)),
    ),
    "consolidation-disabled": Cause(
        "consolidateAfter is Never in {objects}",
        Fix("set consolidateAfter to a duration", _on_pools(lambda _: {"consolidateAfter": "5m"})),
    ),
    "spot-to-spot-off": Cause(
        (
            "Karpenter's feature gate SpotToSpotConsolidation is off",
            "no spot node of {objects} is replaced by a cheaper one",
        ),
        "set SpotToSpotConsolidation=true in Karpenter's FEATURE_GATES",
    ),
    "min-values": Cause("fewer cheaper instance types fit than minValues of {objects} asks for"),
    "static-pool": Cause("{objects} {many:is a static pool|are static pools}{detail: of % nodes}"),
    "spot-too-few-types": Cause(
        "Karpenter replaces a spot node only if 15 cheaper instance types fit, "
        "and {objects} {many:allows|allow} {detail}",
    ),
    "when-empty": Cause(
        (
            "consolidationPolicy is WhenEmpty in {objects}",
            "that policy removes only empty nodes",
            "{detail:the pods would fit on cheaper %}",
        ),
        Fix(
            "set consolidationPolicy to WhenEmptyOrUnderutilized",
            _on_pools(lambda _: {"consolidationPolicy": "WhenEmptyOrUnderutilized"}),
        ),
    ),
    "consolidate-after": Cause(
        (
            "consolidateAfter{detail: (%)} has not passed in {objects}",
            "that timer restarts whenever a pod comes or goes",
            _EMPTY_BETWEEN_JOBS,
        ),
        Fix("lower consolidateAfter", _on_pools(_consolidate_sooner)),
        traits=Trait.TIMER,
    ),
    "scale-down-off": Cause(
        "scale-down is disabled for {objects}", Fix("set --scale-down-enabled=true", flag("scale-down-enabled", "true"))
    ),
    "pool-minimum": Cause(
        "{objects} {many:is at its|are at their} minimum size{detail: (%)}",
        Fix("lower the pool's minimum", _lower_minimum),
    ),
    "utilization-threshold": Cause(
        "requests are above the scale-down utilization threshold{detail: (%)} in {objects}",
        Fix("raise --scale-down-utilization-threshold", flag("threshold", "0.7")),
    ),
    "unneeded-time": Cause(
        ("scaleDownUnneededTime{detail: (%)} has not passed in {objects}", _EMPTY_BETWEEN_JOBS),
        Fix(
            "lower --scale-down-unneeded-time",
            flag("unneededTime", "5m", lambda today: today.scale_down_unneeded_time > 5 * MINUTE),
        ),
        traits=Trait.TIMER,
    ),
    "scale-down-delay": Cause(
        "each scale-up pauses scale-down in {objects} for scaleDownDelayAfterAdd{detail: (%)}",
        Fix(
            "lower --scale-down-delay-after-add",
            flag("delayAfterAdd", "2m", lambda today: today.scale_down_delay_after_add > 2 * MINUTE),
        ),
        traits=Trait.TIMER,
    ),
}

UNBUDGETED: Final = {
    "schedule": Cause(
        "a budget limits nothing outside its schedule",
    ),
    "reason": Cause("no budget names that reason"),
}

CHOICES: Final = {
    "cheapest": Cause("it was the pool's cheapest type that held the pods that Karpenter packed together"),
    "replacement": Cause("it was the cheapest allowed type that held the pods of the nodes it replaced"),
    "only-option": Cause("no other node group that may grow would take the pods"),
    "balance": Cause("--balance-similar-node-groups shared the new nodes among similar groups"),
    "priority": Cause("the priority expander ranks it above {others}"),
    "least-waste": Cause("the expander least-waste found that it leaves less unused than {others}"),
    "most-pods": Cause("the expander most-pods found that it takes more pods than {others}"),
    "least-nodes": Cause("the expander least-nodes found that it needs fewer nodes than {others}"),
    "price": Cause("the expander price found it cheaper than {others}"),
    "random": Cause("no expander preferred it to {others}, so the choice was random"),
}

REASONS: Final = {
    "pool-weight": Cause("NodePool {others} suits them too, and lost by its weight ({said}), whatever its prices"),
    "pool-name": Cause(
        (
            "NodePool {others} suits them too, and lost by its name",
            "at equal weights, Karpenter takes the last pool in the alphabet, whatever its prices",
        )
    ),
}

INERT: Final = {
    "expander-priorities": Cause(
        "no pattern of its ConfigMap ranks one node group above another, so the choice is left to the expander {by}",
        "match the provider's names of the groups, such as those of Auto Scaling groups, with a pattern like .*NAME.*",
        title="the priority expander has no effect",
    ),
}
