"""Causes in the labels and taints by which a pod selects its nodes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Values,
    as_value,
    on_pods,
    settings_of,
)
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.supply.pools import ARCH_LABEL, OS_LABEL

from .cause import Cause, Fix, Next
from .constraint import MissingLabel, Untolerated
from .traits import Trait

_REQUIRED: Final = ("affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
PLATFORM_LABELS: Final = (ARCH_LABEL, OS_LABEL, f"beta.{ARCH_LABEL}", f"beta.{OS_LABEL}")
"""An image runs only where it was built for, so no fix changes how a pod selects these."""


def _terms(pod: Object) -> list[Object]:
    return entries(at(pod, *_REQUIRED), "nodeSelectorTerms")


def _expressions(pod: Object, label: str) -> Iterator[str]:
    """Yield the path of each expression of the required node affinity that is about a label."""
    for number, term in enumerate(_terms(pod)):
        for index, rule in enumerate(entries(term, "matchExpressions")):
            if rule.get("key") == label:
                yield f"{'.'.join(_REQUIRED)}.nodeSelectorTerms[{number}].matchExpressions[{index}]"


def _without_label(problem: Problem, pod: Object) -> Values:
    """Drop the label from the selection, unless a value or a similar key on the nodes shows that it has a meaning."""
    found = MissingLabel.of(problem.evidence)
    label = found.label
    if label in PLATFORM_LABELS or found.meant or (found.present and found.rule != "pool-label"):
        return {}
    if label in at(pod, "nodeSelector"):
        return {f"nodeSelector.{label}": NULL}
    paths = list(_expressions(pod, label))
    # A term without expressions would match no node.
    if any({rule.get("key") for rule in entries(term, "matchExpressions")} == {label} for term in _terms(pod)):
        paths = [".".join(_REQUIRED)]
    return dict.fromkeys(reversed(paths), NULL)


def _label_pool(problem: Problem) -> Remedy:
    """Add a label to a NodePool, unless its domain shows that Kubernetes, Karpenter or a cloud may own it."""
    found = MissingLabel.of(problem.evidence)
    pool = problem.origins.objects.get(f"NodePool {found.pool}")
    if pool is None or not found.label_value or found.present or "/" in found.label:
        return Remedy()
    return Remedy(
        settings=settings_of(pool, {f"spec.template.metadata.labels.{found.label}": found.label_value}),
        text=f"add the label {found.label}={found.label_value} to {pool.described}, which replaces its nodes",
    )


def _tolerate(problem: Problem, pod: Object) -> Values:
    found = Untolerated.of(problem.evidence)
    toleration = {"key": found.taint_key, "value": found.taint_value, "effect": found.taint_effect}
    return {"tolerations": as_value([*entries(pod, "tolerations"), toleration])}


_DROP_LABEL: Final = on_pods(_without_label, "stop requiring the label {label}, unless a node is meant to have it")
_OTHER_VALUES: Final = Cause(
    "no node has the label {said} of its nodeSelector, only {present}", traits=Trait.LABEL_RULE
)

REASONS: Final = {
    "selector-value": _OTHER_VALUES,
    "selector-unmet": _OTHER_VALUES,
    "selector-key": Cause(
        "no node has the label {said} of its nodeSelector{meant: (nodes have the key %)}",
        traits=Trait.LABEL_RULE,
    ),
    "node-selector": Cause(
        "no node has the label {said} of its nodeSelector{present: (nodes have %)}",
        Fix("stop requiring the label", _DROP_LABEL, is_tried=True),
        traits=Trait.LABEL_RULE,
    ),
    "selector-conflict": Cause(
        "no node has {said} together",
        Fix("stop requiring one of the labels", _DROP_LABEL, is_tried=True),
        traits=Trait.LABEL_RULE,
    ),
    "node-affinity": Cause(
        "no node meets its required node affinity ({said}{present:, and nodes have %})",
        Fix(
            "stop requiring the label",
            _DROP_LABEL,
            is_tried=True,
        ),
        traits=Trait.LABEL_RULE,
    ),
    "pool-label": Cause(
        "no node with {said} takes another pod, and no node pool launches such a node{present: (only %)}",
        Fix("let a node pool launch nodes with {said}", _label_pool, _DROP_LABEL, is_tried=True),
    ),
    "pinned": Cause("no other node meets the {said} of {object}"),
    "taint": Cause(
        "it does not tolerate the taint {said} of the nodes that it could use",
        Fix(
            "tolerate the taint",
            on_pods(_tolerate, "tolerate {said}"),
            is_tried=True,
        ),
    ),
    "windows-only": Cause("the nodes that it could use run Windows, which it does not select"),
    "stray-taint": Cause(
        "the nodes that could take it ({by}) have the taint {said}, which others of their kind lack",
        Next("check whether the taint {said} is still needed on {by}"),
        traits=Trait.LEFT_BEHIND,
        shortage="no-room",
    ),
    "node-condition": Cause(
        "the nodes that could take it have the taint {said}",
        Next("read the node condition that this taint stands for", "kubectl describe nodes"),
        traits=Trait.LEFT_BEHIND,
        shortage="no-room",
    ),
    "cordon": Cause(
        "the nodes that could take it are cordoned ({said})",
        Next("check whether the maintenance is over, before you uncordon {said}"),
        traits=Trait.LEFT_BEHIND,
        shortage="no-room",
    ),
    "node-not-ready": Cause(
        "the nodes that could take it are NotReady ({said})", Next("check the machine and the kubelet of {said}")
    ),
    "volume": Cause(
        "no node that it could use can have its volume{claims: %}: {said}",
        traits=Trait.HOLDS_ON_NEW_NODES,
        shortage="volume",
    ),
}
