"""Find what the current pods do not show about the rules that admission would give to new pods."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.cosim.loading.schema.marks import is_release_label
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.objects import Taint
from stowplan_scheduler.tolerations import is_tolerated

from .added_rules import AddedRules
from .pod_rules import AMONG_PODS, OF_NODES, REQUIRED_NODES, RuleKind

_MUTATORS: Final = re.compile(r"(Namespaced)?Mutating\w+|ClusterPolicy|Policy|Assign|AssignMetadata|ModifySet")
"""The kinds with which Kubernetes, Kyverno and Gatekeeper change new pods."""
_OF_POLICY: Final = re.compile(
    r"admission|webhook|mutat|polic|kyverno|gatekeeper|tolerat|taint|node|pool|schedul|placement"
    r"|ignore|exclu|exempt|skip|bypass|disable|opt.?out|=(true|false|yes|no|on|off|none|enabled)$",
    re.IGNORECASE,
)
"""This matches `key=value` of a label that is named after a policy, or that looks like a switch."""


class _Field(msgspec.Struct, frozen=True):
    """A changed field. A value is None where it is not set."""

    path: str
    old: object = None
    new: object = None

    @property
    def may_end_rule(self) -> bool:
        """Return whether this edit of a Namespace may take it out of a policy. A new plain label does not."""
        is_new_label = self.old is None and self.path.startswith("metadata.labels.")
        is_plain = is_new_label or (is_release_label(self.path) and self.new is not None)
        return not is_plain or _OF_POLICY.search(f"{self.path}={self.new}") is not None


class _Edited(msgspec.Struct, frozen=True):
    """An object that a change adds, edits or deletes."""

    kind: str
    name: str
    fields: tuple[_Field, ...] = ()


def uneven_gaps(
    rules: AddedRules, before: Sequence[Manifest], after: Sequence[Manifest], specs: Sequence[SimulationSpec]
) -> Iterator[Gap]:
    """Yield a gap for each workload whose pods differ in where they may run.

    `before` and `after` are all objects without the change and with it, and `specs` have the pools of both. A gap
    that matters only if room is short bears on nothing until a run shows that.
    """
    uneven, reported = list(rules.uneven()), set()
    taints = list(_taints([*before, *after], specs)) if uneven else []
    for name, rule, values in sorted(uneven, key=lambda found: found[1].kind is RuleKind.PRIORITY_CLASS):
        if name in reported:
            continue
        if rule.kind is RuleKind.TOLERATION:
            tolerations = pod_of({}, {"tolerations": list(filter(None, values))}).spec.tolerations
            matters = any(is_tolerated(taint, tolerations) for taint in taints)
        else:
            matters = any(rule.demanded(value) != rule.demanded(values[0]) for value in values)
        if matters:
            reported.add(name)
            reason = f"the pods of {name} differ in their {rule.name}, so it is not known what a new pod gets"
            is_only_rank = rule.kind is RuleKind.PRIORITY_CLASS and _only_rank(values, after)
            yield new_gap("pods-differ", reason, workloads=[name], bears_on="Nothing" if is_only_rank else None)


def _only_rank(names: Sequence[str | None], objects: Sequence[Manifest]) -> bool:
    """Return whether these priority classes decide nothing but who gives way when room is short."""
    quotas = (at(found.value, "spec", "scopeSelector") for found in objects if found.kind == "ResourceQuota")
    if any(term.get("scopeName") == "PriorityClass" for quota in quotas for term in entries(quota, "matchExpressions")):
        return False
    classes = {found.name: found.value for found in objects if found.kind == "PriorityClass"}
    used = [name for name in names if name] + [name for name, value in classes.items() if value.get("globalDefault")]
    # A missing class refuses the pod, and autoscalers may add no node for a negative priority.
    return all(name in classes and (classes[name].get("value") or 0) >= 0 for name in used)


def overwritten_gaps(rules: AddedRules, changed: Sequence[Manifest], live: Owners) -> Iterator[Gap]:
    """Yield a gap for each workload in which a change gives a rule another value than admission does."""
    for workload in (manifest for manifest in changed if manifest.template):
        was = live.objects.get(workload.described)
        old, new = rules.rules_in(was) if was else {}, rules.rules_in(workload)
        for rule, edit in rules.edits_of(workload).items():
            if rule.kind is RuleKind.TOLERATION or new.get(rule) in (old.get(rule), edit.admitted):
                continue
            is_preference = not rule.demanded(new.get(rule)) and not rule.demanded(edit.admitted)
            if is_preference and rule.kind in AMONG_PODS:
                continue
            # A new workload gets both affinities. That of a running one may be meant to move it, and to save money.
            if was is None and rule.kind is RuleKind.NODE_AFFINITY:
                continue
            reason = f"admission sets the {rule.name} of the pods of {workload.described}"
            yield new_gap("field-overwritten", f"{reason}, and may overwrite or refuse the new value")
            break


def uncertain_gaps(
    rules: AddedRules, workloads: Sequence[Manifest], before: Sequence[Manifest], after: Sequence[Manifest], diff: bytes
) -> Iterator[Gap]:
    """Yield a gap for each workload whose new pods may not get an added rule that decides their nodes.

    `before` and `after` are all objects without the change and with it, and `diff` is the file of `plan --base`.
    """
    edited = _edited_policies(before, after, diff) if workloads else []
    for workload in workloads:
        policies = [found for found in edited if found.kind != "Namespace" or found.name == workload.namespace]
        for rule, value in rules.of(workload).items():
            restricts = rule.kind in (*OF_NODES, *AMONG_PODS) and bool(rule.demanded(value))
            adds = f"adds the {rule.name} in namespace {workload.namespace}"
            if policies and (restricts or (rule.kind is RuleKind.TOLERATION and not rules.follows_resource(rule))):
                reason = f"the change edits {policies[0].kind} {policies[0].name}, which may be what {adds}"
            elif rule == REQUIRED_NODES and rules.has_two_affinities(workload):
                reason = f"admission {adds}, and may keep, replace or extend that of {workload.described}"
            elif restricts and rules.rests_on_one_neighbour(workload, rule):
                reason = f"only one other workload shows that admission {adds}"
            else:
                continue
            yield new_gap("rule-uncertain", reason, workloads=[workload.described])
            break


def _edited_policies(before: Sequence[Manifest], after: Sequence[Manifest], diff: bytes) -> list[_Edited]:
    """Return the policies, webhooks and namespaces that a change edits. A snapshot has few of the policies."""

    def is_policy(kind: str) -> bool:
        return kind == "Namespace" or _MUTATORS.fullmatch(kind) is not None

    def settings(policy: Manifest) -> dict[str, object]:
        if policy.kind == "Namespace":
            return {"metadata": {part: at(policy.value, "metadata", part) for part in ("labels", "annotations")}}
        return {"spec": policy.value.get("spec"), "webhooks": policy.value.get("webhooks")}

    old, new = (
        {(found.kind, found.name): settings(found) for found in side if is_policy(found.kind)}
        for side in (before, after)
    )
    edited = []
    for key in old | new:
        if old.get(key) != new.get(key):
            leaves = changed_leaves(old[key], new[key]) if key in old and key in new else ()
            edited.append(_Edited(*key, tuple(_Field(leaf.path, leaf.old, leaf.new) for leaf in leaves)))
    # The review reports a malformed file.
    with suppress(msgspec.DecodeError):
        edited += [found for found in msgspec.json.decode(diff, type=list[_Edited]) if is_policy(found.kind)]
    return [
        found
        for found in edited
        if found.kind != "Namespace" or not found.fields or any(field.may_end_rule for field in found.fields)
    ]


def _taints(objects: Sequence[Manifest], specs: Sequence[SimulationSpec]) -> Iterator[Taint]:
    pools = [pool.model_dump() for spec in specs for pool in spec.node_pools]
    pools += [at(found.value, *path) for found in objects for path in (("spec",), ("spec", "template", "spec"))]
    for pool in pools:
        for taint in (*entries(pool, "taints"), *entries(pool, "startupTaints")):
            yield Taint(key=taint.get("key") or "", value=taint.get("value") or "", effect=taint.get("effect") or "")
