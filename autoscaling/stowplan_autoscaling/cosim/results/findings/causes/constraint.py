"""The evidence of what keeps a pod from being created or placed, with a record for each subject."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Self

import msgspec

Evidence = dict[str, float | str]


class Constraint(msgspec.Struct, frozen=True, omit_defaults=True):
    """A rule that binds a pod, as a key of `REASONS`, with the values that decided."""

    rule: str = msgspec.field(name="reason", default="")
    said: str = ""
    """The rule's value as a reader sees it. No fix reads this."""
    by: str = ""
    """The plugin or the object that has the rule."""
    meant: str = ""
    """A name in the cluster that is similar to a missing one. It is mentioned, and no fix reads it."""
    also: str = ""
    """The clause of another rule that keeps the pod off the same nodes."""
    added: str = ""
    """The clause that says which of the pod's rules admission has added."""
    pool: str = ""
    """The pool that refuses the pod, or else the node group of the largest node that it could use."""
    running: int = 0
    """This many pods of the workload have a node."""
    waited: int = 0
    """For a wait that is over, this many pods were Pending at its peak."""
    more_nodes: int = 0
    """This many more nodes of `pool` would hold its Pending pods at the peak. It is 0 if that is not known."""

    @property
    def evidence(self) -> Evidence:
        """Return the form in which a finding stores it."""
        evidence: Evidence = msgspec.to_builtins(self)
        return evidence

    @classmethod
    def of(cls, evidence: Mapping[str, float | str]) -> Self:
        """Return the constraint that a finding has stored."""
        return msgspec.convert(evidence, cls)


class MissingLabel(Constraint, frozen=True, kw_only=True):
    """A label that a pod selects. `present` are the values that nodes have."""

    present: str
    label: str = ""
    label_value: str = ""


class Untolerated(Constraint, frozen=True, kw_only=True):
    """A taint that keeps a pod off its nodes."""

    taint_key: str
    taint_value: str
    taint_effect: str


class Shortfall(Constraint, frozen=True, kw_only=True):
    """The amount of a resource that is `asked` for, and the `room` that a node or a quota has."""

    resource: str = ""
    asked: str = ""
    room: str = ""
    claims: str = ""
    """The claims whose volumes keep the pod off nodes that have room."""
    priority: int | None = None


class UnusableVolume(Constraint, frozen=True, kw_only=True):
    """The claims of a pod that no suitable node can attach."""

    claims: str


class MemoryNeed(Constraint, frozen=True, kw_only=True):
    """The memory that a pod of `by` used, what it was `allowed`, and what is `enough`. `container` may be empty."""

    container: str
    used: str
    allowed: str
    enough: str


class Surge(Constraint, frozen=True, kw_only=True):
    """The extra `pods` that a rollout needs. `within` names the quota if it refused them, and is otherwise empty."""

    pods: int
    within: str


class Cap(Constraint, frozen=True, kw_only=True):
    """A limit of `pool`, or the Cluster Autoscaler's flag `by` with the value `room`. `bound` says it in words."""

    bound: str = ""
    room: str = ""
