"""Name the label that a pod requires and no node has, and a similar one that a node does have."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from difflib import get_close_matches
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings.causes.constraint import MissingLabel
from stowplan_autoscaling.cosim.results.findings.causes.node_selection import PLATFORM_LABELS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_scheduler.objects import Affinity, NodeAffinity, NodeSelectorRequirement, NodeSelectorTerm, Pod
from stowplan_scheduler.selectors import node_selector_term_matches

Labels = Mapping[str, str]

_TYPO: Final = 0.8


def unmet_label(pod: Pod, nodes: Sequence[Labels]) -> MissingLabel | None:
    """Return the part of a pod's nodeSelector or required node affinity that rules out the last of these nodes."""
    selector = pod.spec.node_selector or {}
    for key, value in selector.items():
        if not any(labels.get(key) == value for labels in nodes):
            return _absent(key, value, nodes)
    for key, value in selector.items():
        nodes = [labels for labels in nodes if labels.get(key) == value]
        if not nodes:
            return MissingLabel("selector-conflict", said=_pairs(selector), label=key, present="")
    terms = _terms(pod)
    if not terms:
        return None
    for rule in terms[0].match_expressions:
        alone = NodeSelectorTerm(match_expressions=(rule,))
        left = [labels for labels in nodes if node_selector_term_matches(alone, labels, "")]
        if not left:
            is_positive = rule.operator == "In" and rule.values
            found = (
                _absent(rule.key, rule.values[0], nodes) if is_positive else MissingLabel(label=rule.key, present="")
            )
            return replace(found, rule="node-affinity", said=_described(terms))
        nodes = left
    return MissingLabel("node-affinity", said=_described(terms), present="")


def selection_of(pod: Pod) -> str:
    """Return the pod's nodeSelector and required node affinity in words."""
    parts = {"nodeSelector": _pairs(pod.spec.node_selector or {}), "node affinity": _described(_terms(pod))}
    return " and ".join(f"{field} ({text})" for field, text in parts.items() if text)


def similar_key(key: str, nodes: Iterable[Labels]) -> str:
    """Return the nodes' label that has another domain than `key` or nearly its spelling, or "" if there is none."""
    keys = sorted({name for labels in nodes for name in labels} - {key}, reverse=True)
    alike = [name for name in keys if name.rpartition("/")[2] == key.rpartition("/")[2]]
    return next(iter(alike or get_close_matches(key, keys, 1, _TYPO)), "")


def _absent(key: str, value: str, nodes: Sequence[Labels]) -> MissingLabel:
    values = sorted({labels[key] for labels in nodes if key in labels})
    found = MissingLabel("selector-unmet", said=f"{key}={value}", label=key, label_value=value, present=some_of(values))
    if not values:
        meant = similar_key(key, nodes)
        return replace(found, rule="selector-key" if meant else "node-selector", meant=meant)
    if key not in PLATFORM_LABELS and (similar := get_close_matches(value, values, n=1)):
        present = some_of(list(dict.fromkeys([*similar, *values])))
        return replace(found, rule="selector-value", meant=similar[0], present=present)
    return found


def _terms(pod: Pod) -> Sequence[NodeSelectorTerm]:
    affinity = (pod.spec.affinity or Affinity()).node_affinity or NodeAffinity()
    required = affinity.required_during_scheduling_ignored_during_execution
    return () if required is None else required.node_selector_terms


def _pairs(labels: Labels) -> str:
    return " and ".join(f"{key}={value}" for key, value in labels.items())


def _described(terms: Sequence[NodeSelectorTerm]) -> str:
    def text_of(rule: NodeSelectorRequirement) -> str:
        return f"{rule.key} {rule.operator} {', '.join(rule.values)}".strip()

    return ", or ".join(" and ".join(map(text_of, (*term.match_expressions, *term.match_fields))) for term in terms)
