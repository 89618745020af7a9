"""Causes in the rules between pods: affinity, topology spread and host ports."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Setting,
    Values,
    as_value,
    on_pods,
    on_templates,
)
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, pod_spec_in
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.config import NodeAffinityArgs
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.selectors import LabelQuery

from .cause import Cause, Fix
from .constraint import Constraint
from .room import ADD_NODE, GROW_GROUP, old_pod_first
from .traits import Trait

_MORE_SKEW: Final = 2
_MIN_DOMAINS: Final = 2
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"


def _preferred(field: str, _: Problem, pod: Object) -> Values:
    rules = at(pod, "affinity", field)
    terms = [{"weight": 100, "podAffinityTerm": term} for term in entries(rules, _REQUIRED)]
    return {f"affinity.{field}": as_value({_PREFERRED: [*entries(rules, _PREFERRED), *terms]})} if terms else {}


def _fewer_replicas(problem: Problem, workload: Manifest) -> Values:
    """Give up the replicas that never run. The rule stays, as the old pods would hold up a rollout without it."""
    running = Constraint.of(problem.evidence).running
    is_fixed = workload.traits.serves_load and problem.origins.scaler_of(workload) is None
    return {"replicas": str(running)} if is_fixed and 1 < running < workload.replicas else {}


def _hard_spreads(pod: Object) -> Iterator[tuple[str, Object]]:
    for index, rule in enumerate(entries(pod, "topologySpreadConstraints")):
        if rule.get("whenUnsatisfiable") == "DoNotSchedule":
            yield f"topologySpreadConstraints[{index}]", rule


def _without_min_domains(_: Problem, pod: Object) -> Values:
    return {f"{path}.minDomains": NULL for path, rule in _hard_spreads(pod) if "minDomains" in rule}


def _schedule_anyway(problem: Problem, pod: Object) -> Values:
    softened = {f"{path}.whenUnsatisfiable": "ScheduleAnyway" for path, _ in _hard_spreads(pod)}
    # The API server allows minDomains only with DoNotSchedule.
    return {**softened, **_without_min_domains(problem, pod)}


def _soft_beyond_hosts(problem: Problem, pod: Object) -> Values:
    """Soften the spreads other than that over hostnames, which any new node meets."""
    paths = tuple(f"{path}." for path, rule in _hard_spreads(pod) if rule.get("topologyKey") != HOSTNAME_LABEL)
    return {path: value for path, value in _schedule_anyway(problem, pod).items() if path.startswith(paths)}


def _honor_taints(_: Problem, pod: Object) -> Values:
    return {f"{path}.nodeTaintsPolicy": "Honor" for path, _ in _hard_spreads(pod)}


def _without_unknown_topology(problem: Problem, pod: Object) -> Values:
    return {} if Constraint.of(problem.evidence).meant else _schedule_anyway(problem, pod)


def _own_labels(problem: Problem, workload: Manifest) -> Values:
    selector = as_value(selector_of(workload, problem.origins))
    neighbours = (found for found in problem.origins.loaded.objects if found.namespace == workload.namespace)
    labels = [neighbour.pod_labels for neighbour in neighbours if neighbour.template]
    constraints = pod_of({}, workload.pod_spec).spec.topology_spread_constraints
    values: dict[str, str] = {}
    for index, rule in enumerate(constraints):
        if rule.topology_key != problem.evidence["key"] and any(
            map(LabelQuery.of(rule.label_selector).matches, labels)
        ):
            continue
        path = f"spec.template.spec.topologySpreadConstraints[{index}]"
        values[f"{path}.labelSelector"] = selector
        if (
            rule.topology_key == ZONE_LABEL
            and rule.min_domains is None
            and _needs_min_domains(ZONE_LABEL, problem.origins, rule.when_unsatisfiable)
            and len(_usable_zones(workload, problem.origins)) >= _MIN_DOMAINS
        ):
            values[f"{path}.minDomains"] = str(_MIN_DOMAINS)
    return values


def _mend_selectors(problem: Problem) -> Remedy:
    remedy = on_templates(_own_labels, _OWN_LABELS)(problem)
    if any(key.endswith(".minDomains") for _, key, _ in remedy.settings):
        return replace(remedy, text=remedy.text + min_domains_advice(ZONE_LABEL, problem.origins))
    return remedy


def _usable_zones(workload: Manifest, origins: Origins) -> set[str]:
    """Return the zones in which a pool offers a node that suits the workload's pods."""
    spec = origins.template_holder(workload).pod_spec
    selector = at(spec, "nodeSelector")
    usable: set[str] = set()
    for pool in origins.loaded.pools:
        for zone in {offer.zone for machine in pool.types for offer in machine.offers} - usable:
            pod = pod_of({}, {**spec, "nodeSelector": {**selector, ZONE_LABEL: zone}})
            if selector.get(ZONE_LABEL, zone) == zone and not problem_of(pod, pool):
                usable.add(zone)
    return usable


def _per_revision(problem: Problem, workload: Manifest) -> Values:
    """Count only the pods of one revision. The rollout that this starts also spreads the pods again."""
    label = workload.traits.revision_label
    return {
        f"spec.template.spec.{path}.matchLabelKeys": as_value([label])
        for path, rule in _hard_spreads(pod_spec_in(workload.value))
        if label and rule.get("topologyKey") == problem.evidence["key"] and not rule.get("matchLabelKeys")
    }


def _without_host_ports(_: Problem, pod: Object) -> Values:
    return {
        f"containers[{container['name']}].ports[{index}].hostPort": NULL
        for container in entries(pod, "containers")
        for index, port in enumerate(entries(container, "ports"))
        if port.get("hostPort") and not pod.get("hostNetwork")
    }


def _wider_spread(when: str, problem: Problem, workload: Manifest) -> Values:
    """Return a higher maxSkew for the constraints on hostnames, or for the others if there is none."""
    constraints = entries(pod_spec_in(workload.value), "topologySpreadConstraints")
    rules = {index: rule for index, rule in enumerate(constraints) if rule.get("whenUnsatisfiable") == when}
    least = 0
    if when == "ScheduleAnyway":
        # With this skew Karpenter is free to pack, while kube-scheduler still prefers to spread.
        least = max(user.replicas for user in problem.objects if problem.origins.template_holder(user) is workload)
    on_hosts = {index: rule for index, rule in rules.items() if rule.get("topologyKey") == HOSTNAME_LABEL}
    return {
        f"spec.template.spec.topologySpreadConstraints[{index}].maxSkew": str(
            max(rule.get("maxSkew", 1) + _MORE_SKEW, least)
        )
        for index, rule in (on_hosts or rules).items()
    }


def selector_of(workload: Manifest, origins: Origins) -> Object:
    """Return the label selector of a workload's pods. A Rollout may take it from its workloadRef."""
    return workload.selector or origins.template_holder(workload).selector


def _needs_min_domains(topology: str, origins: Origins, when_unsatisfiable: str) -> bool:
    """Return whether Karpenter must launch nodes for a spread. kube-scheduler counts only domains that have a node."""
    loaded = origins.loaded
    if when_unsatisfiable != "DoNotSchedule" or loaded.spec.supply.karpenter is None:
        return False
    zones = {offer.zone for pool in loaded.pools for machine in pool.types for offer in machine.offers}
    return topology != ZONE_LABEL or len(zones) >= _MIN_DOMAINS


def min_domains_advice(topology: str, origins: Origins, when_unsatisfiable: str = "DoNotSchedule") -> str:
    """Return the sentences to append to the advice of a spread that gets minDomains, or an empty text."""
    if not _needs_min_domains(topology, origins, when_unsatisfiable):
        return ""
    advice = f". Set minDomains: {_MIN_DOMAINS}, so that Karpenter keeps a second"
    if topology == ZONE_LABEL:
        return f"{advice} zone. A hard spread can keep a replacement Pending while a zone is down"
    return f"{advice} node"


def spread(workload: Manifest, topology: str, origins: Origins, when_unsatisfiable: str = "DoNotSchedule") -> Setting:
    """Return the setting that spreads a workload's replicas evenly. Constraints on other topologies stay.

    Lost nodes are tainted, and must not count as places to spread to. Nor may the pods that a rollout replaces count.
    """
    holder = origins.template_holder(workload)
    rule: Object = {
        "maxSkew": 1,
        "topologyKey": topology,
        "whenUnsatisfiable": when_unsatisfiable,
        "nodeTaintsPolicy": "Honor",
        "labelSelector": selector_of(workload, origins),
    }
    if _needs_min_domains(topology, origins, when_unsatisfiable):
        rule["minDomains"] = _MIN_DOMAINS
    if label := workload.traits.revision_label:
        rule["matchLabelKeys"] = [label]
    constraints = entries(pod_spec_in(holder.value), "topologySpreadConstraints")
    others = [constraint for constraint in constraints if constraint.get("topologyKey") != topology]
    return Setting(holder.described, "spec.template.spec.topologySpreadConstraints", as_value([*others, rule]))


def _spread_first(topology: str, problem: Problem) -> Remedy:
    """Spread the first workload, unless volumes tie its pods down. One constraint already makes a long command."""
    for workload in problem.objects[:1]:
        if workload.traits.rolls_out and not at(workload.value, "spec").get("volumeClaimTemplates"):
            needs_zones = topology == ZONE_LABEL and _needs_min_domains(topology, problem.origins, "DoNotSchedule")
            if needs_zones and len(_usable_zones(workload, problem.origins)) == 1:
                return Remedy()
            text = f"add a topologySpreadConstraint on {topology} to {workload.described}"
            text += min_domains_advice(topology, problem.origins)
            return Remedy(settings=[spread(workload, topology, problem.origins)], text=text, spreads_over=topology)
    return Remedy()


def _own_spread(problem: Problem) -> Remedy:
    return _spread_first(Constraint.of(problem.evidence).said, problem)


def _own_affinity(problem: Problem, workload: Manifest) -> Values:
    """Copy the required terms of the profile's addedAffinity to pods that have none."""
    args = problem.origins.loaded.profiles[Constraint.of(problem.evidence).by].args["NodeAffinity"]
    added = args.added_affinity if isinstance(args, NodeAffinityArgs) else None
    if added is None or at(pod_spec_in(workload.value), "affinity", "nodeAffinity", _REQUIRED):
        return {}
    terms = msgspec.to_builtins(added.required_during_scheduling_ignored_during_execution)
    return {f"spec.template.spec.affinity.nodeAffinity.{_REQUIRED}": as_value(terms)}


def _spreading(topology: str) -> Fix:
    advice = f"add a topologySpreadConstraint on {topology}"
    return Fix(advice, partial(_spread_first, topology), is_tried=True)


def _without_preference(field: str) -> Fix:
    text = f"remove the preferred {field}"
    return Fix(text, on_templates({f"spec.template.spec.affinity.{field}.{_PREFERRED}": NULL}, text))


_PER_REVISION: Final = "add matchLabelKeys to the constraint, which also restarts the pods"
SPREAD_ANEW: Final = Fix(_PER_REVISION, on_templates(_per_revision, _PER_REVISION))
_SOFT_SPREAD: Final = on_pods(_schedule_anyway)
_USE_SERVICE: Final = "use a Service instead of the hostPort"
_NO_HOST_PORT: Final = on_pods(_without_host_ports, _USE_SERVICE)
_OWN_LABELS: Final = "set the labelSelector to the labels of its own pods"
_SAME_AFFINITY: Final = "give the pods the same node affinity, so that the node autoscaler knows it"
_SOFTEN: Final = "relax the topology spread constraint"
_BETWEEN_PODS: Final = Trait.POD_RULE | Trait.HOLDS_ON_NEW_NODES

REASONS: Final = {
    "daemon-host-port": Cause("its hostPort {said} is taken on its nodes{by: by %}"),
    "host-port": Cause(
        "its hostPort {said} is taken on every node with room{by: by %}",
        Fix(
            "free the hostPort for each pod",
            old_pod_first,
            *GROW_GROUP,
            _NO_HOST_PORT,
            is_tried=True,
        ),
    ),
    "anti-affinity": Cause(
        "its required pod anti-affinity rules out each {said} that has a matching pod, and no other has room",
        Fix(
            "make room under the anti-affinity",
            old_pod_first,
            on_pods(partial(_preferred, "podAntiAffinity"), "make the anti-affinity preferred"),
            *GROW_GROUP,
            on_templates(_fewer_replicas),
            is_tried=True,
        ),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "others-anti-affinity": Cause(
        "the required anti-affinity of other pods keeps it off every node with room",
        ADD_NODE,
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "pod-affinity": Cause(
        "its required pod affinity finds no pod{present: with %} in the {said} of a node with room",
        Fix(
            "make room beside a matching pod",
            old_pod_first,
            on_pods(partial(_preferred, "podAffinity"), "make the pod affinity preferred"),
            is_tried=True,
        ),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "spread": Cause(
        "its topology spread constraint ({said}) rules out every node with room",
        Fix(_SOFTEN, old_pod_first, on_pods(_without_min_domains), _SOFT_SPREAD, is_tried=True),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "default-spread": Cause(
        "a default constraint of {by} spreads its pods over {said}, which rules out every node with room",
        Fix("give the pods that constraint themselves", _own_spread, is_tried=True),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "added-affinity": Cause(
        "the addedAffinity of {by} rules out every node with room",
        Fix(_SAME_AFFINITY, on_templates(_own_affinity, _SAME_AFFINITY), is_tried=True),
    ),
    "spread-taints": Cause(
        "its topology spread constraint ({said}) counts tainted or lost nodes as places to spread to",
        Fix(
            _SOFTEN,
            on_pods(_honor_taints, "set nodeTaintsPolicy: Honor in the constraint"),
            _SOFT_SPREAD,
            is_tried=True,
        ),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
    "spread-sold-out": Cause(
        "its topology spread constraint ({said}) makes Karpenter ask only for nodes that cannot be had",
        Fix(_SOFTEN, on_pods(_soft_beyond_hosts), is_tried=True),
        traits=_BETWEEN_PODS,
    ),
    "spread-label": Cause(
        "the nodes with room lack the label {said} of its topology spread constraint{meant: (they have %)}",
        Fix(_SOFTEN, on_pods(_without_unknown_topology), is_tried=True),
        traits=_BETWEEN_PODS,
        shortage="constraints",
    ),
}

KEPT: Final = {
    "preferred-anti-affinity": Cause(
        "Karpenter honors the preferred pod anti-affinity of {objects}",
        _without_preference("podAntiAffinity"),
        traits=Trait.KEEPS_APART,
    ),
    "preferred-affinity": Cause(
        "Karpenter honors the preferred pod affinity of {objects}", _without_preference("podAffinity")
    ),
    "preferred-node-affinity": Cause(
        "Karpenter honors the preferred node affinity of {objects}", _without_preference("nodeAffinity")
    ),
    "preferred-spread": Cause(
        "Karpenter honors the ScheduleAnyway topology spread constraint of {objects}",
        Fix("raise maxSkew", on_templates(partial(_wider_spread, "ScheduleAnyway"))),
        traits=Trait.KEEPS_APART,
    ),
    "required-affinity": Cause(
        "a required pod anti-affinity or affinity ties down the pods of {objects}",
    ),
    "required-spread": Cause(
        "the DoNotSchedule topology spread constraint of {objects} allows no other node",
        Fix("raise maxSkew", on_templates(partial(_wider_spread, "DoNotSchedule"))),
    ),
    "host-port": Cause("the hostPort of {objects} is taken on the other nodes", Fix(_USE_SERVICE, _NO_HOST_PORT)),
}

NOT_SPREAD: Final = {
    "node": Cause(
        fix=_spreading(HOSTNAME_LABEL), title="losing one node{places: (%)} would take down all replicas of {objects}"
    ),
    "zone": Cause(
        fix=_spreading(ZONE_LABEL), title="losing one zone ({places}) would take down all replicas of {objects}"
    ),
}

INERT: Final = {
    "spread-selector": Cause(
        "its labelSelector matches no pod",
        Fix(_OWN_LABELS, _mend_selectors, is_tried=True),
        title="the topology spread constraint of {object} over {key} has no effect",
    ),
    "topology-key": Cause(
        "no node has that label",
        "set topologyKey to a label that the nodes have",
        title="the rule that spreads {object} over {key} has no effect",
    ),
}
