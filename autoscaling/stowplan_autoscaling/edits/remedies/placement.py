"""Remedies that edit the affinities and topology spread constraints of a workload."""

from __future__ import annotations

from functools import partial
from typing import Final

from stowplan_autoscaling.ecosystem.workloads import traits_of
from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.edits.field_paths import NULL
from stowplan_autoscaling.edits.origins import Origins
from stowplan_autoscaling.loading.manifests import Manifest
from stowplan_autoscaling.loading.owners import at, entries
from stowplan_autoscaling.loading.rebuilding import replicas_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.names import ZONE_LABEL

from .remedy import ANY, Problem, Remedy, Rows, Setting, Values, as_value, on_templates

_MORE_SKEW: Final = 2
_PREFERRED: Final = "spec.template.spec.affinity.{}.preferredDuringSchedulingIgnoredDuringExecution"


def _wider_spread(when: str, problem: Problem, workload: Manifest) -> Values:
    """Return a higher maxSkew for the constraints on hostnames, or for the others if there is none."""
    constraints = entries(at(workload.value, "spec", "template", "spec"), "topologySpreadConstraints")
    rules = {index: rule for index, rule in enumerate(constraints) if rule.get("whenUnsatisfiable") == when}
    least = 0
    if when == "ScheduleAnyway":
        # With this skew Karpenter is free to pack, while kube-scheduler still prefers to spread.
        least = max(replicas_of(user) for user in problem.objects if problem.origins.template_holder(user) is workload)
    on_hosts = {index: rule for index, rule in rules.items() if rule.get("topologyKey") == HOSTNAME_LABEL}
    return {
        f"spec.template.spec.topologySpreadConstraints[{index}].maxSkew": str(
            max(rule.get("maxSkew", 1) + _MORE_SKEW, least)
        )
        for index, rule in (on_hosts or rules).items()
    }


def selector_of(workload: Manifest, origins: Origins) -> Object:
    """Return the label selector of a workload's pods. A Rollout may take it from its workloadRef."""
    return at(workload.value, "spec", "selector") or at(origins.template_holder(workload).value, "spec", "selector")


def spread(workload: Manifest, topology: str, origins: Origins) -> Setting:
    """Return the setting that spreads a workload's replicas evenly. Constraints on other topologies stay.

    Lost nodes are tainted, and must not count as places to spread to. Nor may the pods that a rollout replaces count.
    """
    holder = origins.template_holder(workload)
    rule: Object = {
        "maxSkew": 1,
        "topologyKey": topology,
        "whenUnsatisfiable": "DoNotSchedule",
        "nodeTaintsPolicy": "Honor",
        "labelSelector": selector_of(workload, origins),
    }
    if label := traits_of(workload.kind).revision_label:
        rule["matchLabelKeys"] = [label]
    constraints = entries(at(holder.value, "spec", "template", "spec"), "topologySpreadConstraints")
    others = [constraint for constraint in constraints if constraint.get("topologyKey") != topology]
    return Setting(holder.described, "spec.template.spec.topologySpreadConstraints", as_value([*others, rule]))


def _spread_first(problem: Problem) -> Remedy:
    """Spread the first workload, unless volumes tie its pods down. One constraint already makes a long command."""
    topology = HOSTNAME_LABEL if problem.cause == "node" else ZONE_LABEL
    settings = [
        spread(workload, topology, problem.origins)
        for workload in problem.objects[:1]
        if traits_of(workload.kind).rolls_out and not at(workload.value, "spec").get("volumeClaimTemplates")
    ]
    return Remedy(settings=settings)


ROWS: Final[Rows] = {
    ("node-kept", "preferred-anti-affinity"): on_templates({_PREFERRED.format("podAntiAffinity"): NULL}),
    ("node-kept", "preferred-affinity"): on_templates({_PREFERRED.format("podAffinity"): NULL}),
    ("node-kept", "preferred-node-affinity"): on_templates({_PREFERRED.format("nodeAffinity"): NULL}),
    ("node-kept", "required-spread"): on_templates(partial(_wider_spread, "DoNotSchedule")),
    ("node-kept", "preferred-spread"): on_templates(partial(_wider_spread, "ScheduleAnyway")),
    ("replicas-not-spread", ANY): _spread_first,
}
