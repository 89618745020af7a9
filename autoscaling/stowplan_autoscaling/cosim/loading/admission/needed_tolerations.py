"""Find the changed workloads whose pods have a node only by a toleration that admission may not give them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_scheduler.objects import Node
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

from .added_rules import AddedRules
from .pod_rules import RuleKind, Rules, with_rules


def toleration_gaps(
    rules: AddedRules, changed: Sequence[Manifest], live: Owners, uncertain: Sequence[Gap]
) -> Iterator[Gap]:
    """Yield a gap for each such workload. `uncertain` is the result of `uncertain_gaps`."""
    reasons = {name: gap.reason for gap in uncertain for name in gap.workloads}
    nodes: list[Node] = []
    for workload in changed:
        name, added = workload.described, rules.of(workload)
        doubted = [rule for rule in added if rule.kind is RuleKind.TOLERATION and not rules.follows_resource(rule)]
        if not doubted or (name in live.objects and at(live.objects[name].value, "spec") == at(workload.value, "spec")):
            continue
        if any(rules.rests_on_one_neighbour(workload, rule) for rule in doubted):
            # A policy that is only for the neighbour gives it no other rule either.
            reason, kept = "only one other workload shows that admission adds it", {}
        elif name in reasons:
            reason, kept = reasons[name], {rule: value for rule, value in added.items() if rule not in doubted}
        else:
            continue
        nodes = nodes or [typed_object(found) for found in live.objects.values() if found.kind == "Node"]
        if _has_node(workload, added, nodes) and not _has_node(workload, kept, nodes):
            reason = f"{name} needs a toleration that its template lacks, and {reason}"
            remedy = "write the toleration into the pod template"
            yield new_gap("rule-uncertain", reason, remedy=remedy, workloads=[name], bears_on="Always")


def _has_node(workload: Manifest, rules: Rules, nodes: Sequence[Node]) -> bool:
    """Return whether the labels and taints of some node allow a workload's pods with these rules."""
    spec = pod_of({}, at(with_rules(workload.template, rules), "spec")).spec
    affinity = spec.affinity.node_affinity if spec.affinity else None
    return any(
        find_untolerated_taint(node.spec.taints, spec.tolerations) is None
        and required_node_affinity_matches(spec.node_selector, affinity, node.metadata.labels, node.metadata.name)
        for node in nodes
    )
