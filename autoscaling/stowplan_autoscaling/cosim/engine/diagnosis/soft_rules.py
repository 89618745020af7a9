"""This module turns preferences into requirements, as Karpenter's consolidation does if a new node could meet them."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from stowplan_autoscaling.supply.karpenter.preferences import SCHEDULE_ANYWAY
from stowplan_scheduler.objects import NodeAffinity, NodeSelector, NodeSelectorTerm, PodAffinity, PodSpec


def hardened(spec: PodSpec) -> Iterator[tuple[str, PodSpec]]:
    """Yield, for each kind of preference of a pod, the node-kept cause and the spec with that kind required."""
    affinity = spec.affinity
    if affinity is not None:
        if anti := _required(affinity.pod_anti_affinity):
            yield "preferred-anti-affinity", replace(spec, affinity=replace(affinity, pod_anti_affinity=anti))
        if near := _required(affinity.pod_affinity):
            yield "preferred-affinity", replace(spec, affinity=replace(affinity, pod_affinity=near))
        if node := _required_node(affinity.node_affinity):
            yield "preferred-node-affinity", replace(spec, affinity=replace(affinity, node_affinity=node))
    constraints = spec.topology_spread_constraints
    if any(each.when_unsatisfiable == SCHEDULE_ANYWAY for each in constraints):
        strict = tuple(replace(each, when_unsatisfiable="DoNotSchedule") for each in constraints)
        yield "preferred-spread", replace(spec, topology_spread_constraints=strict)


def _required(rules: PodAffinity | None) -> PodAffinity | None:
    if rules is None or not rules.preferred_during_scheduling_ignored_during_execution:
        return None
    wished = (each.pod_affinity_term for each in rules.preferred_during_scheduling_ignored_during_execution)
    terms = (*rules.required_during_scheduling_ignored_during_execution, *wished)
    return PodAffinity(required_during_scheduling_ignored_during_execution=terms)


def _required_node(rules: NodeAffinity | None) -> NodeAffinity | None:
    """Return the node affinity with its highest-weighted preference required, or None if it has no preference."""
    if rules is None or not rules.preferred_during_scheduling_ignored_during_execution:
        return None
    wish = max(rules.preferred_during_scheduling_ignored_during_execution, key=lambda term: term.weight).preference
    required = rules.required_during_scheduling_ignored_during_execution
    terms = (required.node_selector_terms if required else ()) or (NodeSelectorTerm(),)
    both = tuple(replace(term, match_expressions=(*term.match_expressions, *wish.match_expressions)) for term in terms)
    return NodeAffinity(required_during_scheduling_ignored_during_execution=NodeSelector(node_selector_terms=both))
