"""Read and set the rules of a pod that decide where it runs, and when it may be evicted."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from enum import IntEnum, auto
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at, dig, entries, put

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_SELECTOR: Final = ("spec", "nodeSelector")
_TOLERATIONS: Final = ("spec", "tolerations")
_LABELS: Final = ("metadata", "labels")
_REVISION: Final = "pod-template-hash"
_OF_ONE_POD: Final = (
    "statefulset.kubernetes.io/",
    "apps.kubernetes.io/",
    "batch.kubernetes.io/",
    "topology.",
    _REVISION,
    "controller-revision-hash",
)
"""Kubernetes itself labels a pod with its name, index, revision and zone."""


class RuleKind(IntEnum):
    """What a rule is about."""

    SELECTOR = auto()
    NODE_AFFINITY = auto()
    RUNTIME_CLASS = auto()
    POD_AFFINITY = auto()
    SPREAD = auto()
    TOLERATION = auto()
    PRIORITY_CLASS = auto()
    PROTECTION = auto()
    LABEL = auto()


OF_NODES: Final = (RuleKind.SELECTOR, RuleKind.NODE_AFFINITY, RuleKind.RUNTIME_CLASS)
AMONG_PODS: Final = (RuleKind.POD_AFFINITY, RuleKind.SPREAD)


class Rule(NamedTuple):
    """One rule, such as a key of the nodeSelector. `toleration` has the key, effect and value of a toleration."""

    kind: RuleKind
    path: tuple[str, ...]
    toleration: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """Return the name for messages, as in "nodeSelector team" or "podAntiAffinity"."""
        if self.kind is RuleKind.TOLERATION:
            return f"toleration {self.toleration[0]}".strip()
        if self.kind in {RuleKind.NODE_AFFINITY, RuleKind.POD_AFFINITY}:
            return self.path[-2]
        prefixes = {RuleKind.SELECTOR: "nodeSelector ", RuleKind.LABEL: "label ", RuleKind.PROTECTION: "annotation "}
        return prefixes.get(self.kind, "") + self.path[-1]

    def shown(self, value: Any) -> str:
        """Return the name with a short value, as in "nodeSelector team=pay" or "priorityClassName high"."""
        if not isinstance(value, str):
            return self.name
        is_field = self.kind in {RuleKind.PRIORITY_CLASS, RuleKind.RUNTIME_CLASS}
        return f"{self.name} {value}" if is_field else f"{self.name}={value}"

    def demanded(self, value: Any) -> Any:
        """Return a value of this rule without its preferences, which keep no pod off a node."""
        if self.kind is RuleKind.SPREAD:
            return [spread for spread in value or () if spread.get("whenUnsatisfiable") != "ScheduleAnyway"] or None
        return None if self.path[-1] == _PREFERRED else value


Rules = Mapping[Rule, Any]
"""The value of each rule. None stands for an absent rule."""

REQUIRED_NODES: Final = Rule(RuleKind.NODE_AFFINITY, ("spec", "affinity", "nodeAffinity", _REQUIRED))
_WHOLE_FIELDS: Final = (
    REQUIRED_NODES,
    Rule(RuleKind.NODE_AFFINITY, ("spec", "affinity", "nodeAffinity", _PREFERRED)),
    *(
        Rule(RuleKind.POD_AFFINITY, ("spec", "affinity", affinity, name))
        for affinity in ("podAffinity", "podAntiAffinity")
        for name in (_REQUIRED, _PREFERRED)
    ),
    Rule(RuleKind.SPREAD, ("spec", "topologySpreadConstraints")),
    Rule(RuleKind.PRIORITY_CLASS, ("spec", "priorityClassName")),
    Rule(RuleKind.RUNTIME_CLASS, ("spec", "runtimeClassName")),
    Rule(RuleKind.PROTECTION, ("metadata", "annotations", "karpenter.sh/do-not-disrupt")),
    Rule(RuleKind.PROTECTION, ("metadata", "annotations", "cluster-autoscaler.kubernetes.io/safe-to-evict")),
)


def rules_of(pod: Mapping[str, Any], labels: Collection[str], runtime_classes: Mapping[str, Any]) -> Rules:
    """Return the rules of a pod or a template, with these labels, and without what Kubernetes itself adds to a pod.

    `runtime_classes` has the field `scheduling` of each RuntimeClass.
    """
    spec = at(pod, "spec")
    of_class = runtime_classes.get(spec.get("runtimeClassName") or "", {})
    revision = dig(pod, *_LABELS, _REVISION)
    rules = {rule: _of_any_revision(value, revision) for rule in _WHOLE_FIELDS if (value := dig(pod, *rule.path))}
    for key, value in at(pod, *_SELECTOR).items():
        if key not in at(of_class, "nodeSelector"):
            rules[Rule(RuleKind.SELECTOR, (*_SELECTOR, key))] = value
    for key, value in at(pod, *_LABELS).items():
        if key in labels:
            rules[Rule(RuleKind.LABEL, (*_LABELS, key))] = value
    for toleration in entries(spec, "tolerations"):
        is_built_in = str(toleration.get("key")).startswith("node.kubernetes.io/")
        if not is_built_in and toleration not in entries(of_class, "tolerations"):
            rules[_rule_of(toleration)] = toleration
    return rules


def with_rules(template: dict[str, Any], rules: Rules) -> dict[str, Any]:
    """Return a pod template with these values of some rules."""
    for rule, value in rules.items():
        if rule.kind is RuleKind.TOLERATION:
            others = [other for other in entries(template["spec"], "tolerations") if _rule_of(other) != rule]
            template = put(template, rule.path, [*others, value])
        elif value is None:
            *parent, name = rule.path
            kept = {key: other for key, other in at(template, *parent).items() if key != name}
            template = put(template, tuple(parent), kept)
        else:
            template = put(template, rule.path, value)
    return template


def nodes_of_both(first: Mapping[str, Any], second: Mapping[str, Any]) -> dict[str, Any]:
    """Return the required node affinity that allows a node only if both of these do."""
    terms = [
        # An empty term matches no node.
        {name: entries(one, name) + entries(other, name) for name in one | other} if one and other else {}
        for one in entries(first, "nodeSelectorTerms")
        for other in entries(second, "nodeSelectorTerms")
    ]
    return {"nodeSelectorTerms": terms}


def selected_labels(selector: Mapping[str, Any]) -> Iterator[str]:
    """Yield the keys of a label selector, apart from those that Kubernetes sets for each pod."""
    expressions = (str(expression.get("key")) for expression in entries(selector, "matchExpressions"))
    return (key for key in (*at(selector, "matchLabels"), *expressions) if not key.startswith(_OF_ONE_POD))


def selectors_in(pod: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the label selectors of a pod's affinity to other pods, and of its spread."""
    return (at(term, "labelSelector") for term in _terms_in(pod))


def keys_read_by(pod: Mapping[str, Any]) -> Iterator[str]:
    """Yield the key of each label of pods that a pod's affinity or spread reads."""
    for term in _terms_in(pod):
        selector = at(term, "labelSelector")
        yield from at(selector, "matchLabels")
        yield from (str(expression.get("key")) for expression in entries(selector, "matchExpressions"))
        yield from (*(term.get("matchLabelKeys") or ()), *(term.get("mismatchLabelKeys") or ()))


def _terms_in(pod: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    for rule in _WHOLE_FIELDS:
        if rule.kind in AMONG_PODS:
            for term in entries(at(pod, *rule.path[:-1]), rule.path[-1]):
                yield at(term.get("podAffinityTerm", term))


def _rule_of(toleration: Mapping[str, Any]) -> Rule:
    identity = tuple(str(toleration.get(name) or "") for name in ("key", "effect", "value"))
    return Rule(RuleKind.TOLERATION, _TOLERATIONS, identity)


def _of_any_revision(value: Any, revision: object) -> Any:
    """Return a value whose selectors have matchLabelKeys in place of the labels that were copied from one pod.

    The API server merges those labels into a selector, and a policy may write the pod's `revision` into one.
    """
    if isinstance(value, list):
        return [_of_any_revision(item, revision) for item in value]
    if not isinstance(value, dict):
        return value
    selected = at(value, "labelSelector", "matchLabels")
    if revision and selected.get(_REVISION) == revision:
        others = {key: label for key, label in selected.items() if key != _REVISION}
        value = put(value, ("labelSelector", "matchLabels"), others)
        value = {**value, "matchLabelKeys": [*(value.get("matchLabelKeys") or ()), _REVISION]}
    if keys := [*(value.get("matchLabelKeys") or ()), *(value.get("mismatchLabelKeys") or ())]:
        expressions = entries(at(value, "labelSelector"), "matchExpressions")
        own = [expression for expression in expressions if expression.get("key") not in keys]
        value = put(value, ("labelSelector", "matchExpressions"), own)
    return {key: _of_any_revision(inner, revision) for key, inner in value.items() if inner not in (None, [])}
