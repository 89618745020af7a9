"""The evidence of what keeps a pod from being created or placed."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

Evidence = dict[str, float | str]


class Constraint(msgspec.Struct, frozen=True, omit_defaults=True):
    """A rule that binds a pod, as a key of `REASONS`, with the values that decided."""

    rule: str = msgspec.field(name="reason", default="")
    said: str = ""
    """The rule's value as a reader sees it. No fix reads this."""
    by: str = ""
    """The plugin or the object that has the rule."""
    label: str = ""
    meant: str = ""
    """The nearest value of `label` that a node has, or the nearest key if no node has the label."""
    present: str = ""
    """The values of `label` that nodes have."""
    label_value: str = ""
    taint_key: str = ""
    taint_value: str = ""
    taint_effect: str = ""
    claims: str = ""
    resource: str = ""
    asked: str = ""
    room: str = ""
    pool: str = ""
    """The pool that refuses the pod, or else the node group of the largest node that it could use."""
    bound: str = ""
    """The limit of `pool`, as a reader sees it."""
    priority: int | None = None
    running: int = 0
    """This many pods of the workload have a node."""

    @property
    def evidence(self) -> Evidence:
        """Return the form in which a finding stores it."""
        evidence: Evidence = msgspec.to_builtins(self)
        return {**dict.fromkeys(_STORED_IF_EMPTY.get(self.rule, ()), ""), **evidence}

    @classmethod
    def of(cls, evidence: Mapping[str, float | str]) -> Constraint:
        """Return the constraint that a finding has stored."""
        return msgspec.convert(evidence, cls)


_STORED_IF_EMPTY = {
    "node-selector": ("present",),
    "selector-value": ("present", "meant"),
    "selector-key": ("present",),
    "taint": ("taint_value",),
    "node-condition": ("taint_value",),
    "volume": ("claims",),
    "no-type-fits": ("said",),
}
