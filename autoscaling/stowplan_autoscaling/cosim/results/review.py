"""What is known about a change before any run: its diff, and the findings of the static checks."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.base.text.clauses import capitalized, sentence

from .checks import CheckReport
from .report import Finding, FindingAction, ReportPart
from .undo import UndoReport

Bearing = Literal["none", "release", "capacity", "unknown"]
"""What a change means for capacity. A release replaces pods by pods of the same size; "unknown" is not evaluated."""

Check = Literal["fit", "admission", "eviction", "reference", "apply", "rollout", "rebuilt", "filter", "loss"]

Stage = Literal["diff", "static", "runs"]

LOSS: Final = "loss"
"""The `check` of a finding about what a sync takes away: data, running Jobs, memory or an object that is needed."""
LOST_PROTECTION: Final = "lost-protection"
"""The cause of the side effect of a move to Karpenter, which ignores the annotation safe-to-evict."""
LOST_GROUP: Final = "lost-group"
"""The cause of the side effect of a move to Karpenter that writes no NodePool for a group without nodes."""
REBUILT: Final = "rebuilt"
"""The `check` of a finding or a ruling that the rebuilt cluster gave."""
FILTER: Final = "filter"
"""The `check` of a finding or a ruling about a filter that a change drops."""


class FieldChange(ReportPart, frozen=True, kw_only=True):
    """A changed field, such as spec.template.spec.containers[web].resources.requests.memory.

    `old` and `new` are None where the field is not set. A value that may be a secret is "(hidden)".
    """

    path: str
    old: str | None
    new: str | None
    bearing: Bearing
    subtree: str = ""
    """The path of the part that was added or removed whole, if the field is inside one."""


class ResourceEdit(ReportPart, frozen=True, kw_only=True):
    """The changed fields of an operator's resource that were carried over to another object."""

    kind: str
    namespace: str
    name: str
    fields: tuple[FieldChange, ...]
    meaning: str
    """What that object is to the user, as in "the pods orders-1, orders-2"."""
    shown_as: str = ""
    """The name that answers give that object, if it only stands for such pods."""


class ObjectChange(ReportPart, frozen=True, kw_only=True):
    """An object that differs from the base. `namespace` is "" if the object has none, or if it is not known.

    An added workload lists only its size in `fields`, and a deleted object nothing. `remedy` says how to get an object
    of unknown bearing evaluated. An object is "applied" if its old version is not known. `workloads` are those that it
    is, scales or protects, by their names in the runs.
    """

    kind: str
    namespace: str
    name: str
    action: Literal["added", "changed", "renamed", "deleted", "applied"]
    bearing: Bearing
    fields: tuple[FieldChange, ...] = ()
    old_name: str = ""
    remedy: str = ""
    workloads: tuple[str, ...] = ()
    inferred_from: str = ""
    """The HelmRelease or other owner whose changed values were carried over to this object."""
    resource_edit: ResourceEdit | None = None
    """Set if that owner is an operator's resource. Answers show its edit in place of this change."""
    unsynced_replicas: tuple[str, ...] = ()
    """The workloads that a sync sets back to Git's replicas: the object itself, or others under its quota."""
    helm_release: str = ""
    """The release whose values are the place to change the object, as in "Helm release shop/web"."""

    @property
    def described(self) -> str:
        """Return the name for messages, as in "Deployment shop/web"."""
        if self.namespace:
            return f"{self.kind} {self.namespace}/{self.name}"
        return f"{self.kind} {self.name}".strip()


class StaticFinding(Finding, frozen=True, kw_only=True):
    """The finding of a check that a workload fails with a candidate, and did not fail before.

    `message` names the workload. `cause` is the reason behind it, or for a budget the cause of node-kept.
    """

    candidate: str
    check: Check
    workload: str
    is_downtime: bool = False
    """Whether the workload loses ready pods, in each rollout or when the change is applied."""

    @property
    def finding(self) -> Finding:
        """Return it with its fix as a correction of the change. No run has tried that, so the next plan checks it."""
        step = f"in the change, {self.fix}" if self.edits else self.fix
        correction = FindingAction(label="Next", text=sentence(step, "then plan again"))
        return replace(
            self, objects=(self.workload,), title=capitalized(self.title), action=correction if self.fix else None
        )


def fixes_before_applying(side_effects: Iterable[StaticFinding]) -> str:
    """Return the clause with the fixes that the user should make before applying a change, or ""."""
    return ", and ".join(effect.fix for effect in side_effects if effect.cause == LOST_PROTECTION)


class RolloutCourse(ReportPart, frozen=True, kw_only=True):
    """How a rehearsed rollout went. `seconds` lasts until the last old pod is gone."""

    replicas: int
    seconds: float
    fewest_available: int
    new_nodes: int
    hangs: bool


class RehearsedRollout(ReportPart, frozen=True, kw_only=True):
    """The next rollout of a workload, before and after a candidate changes its strategy."""

    candidate: str
    workload: str
    before: RolloutCourse
    after: RolloutCourse


class Spread(ReportPart, frozen=True, kw_only=True):
    """The numbers of nodes and of zones that have a pod of a workload."""

    nodes: int
    zones: int


class RebuiltState(ReportPart, frozen=True, kw_only=True):
    """A cluster at its usual replicas, once its pods and nodes have been replaced.

    `missing_pods` are refused or have no node. `spreads` has the workloads whose rules for spreading change.
    """

    nodes: int
    monthly_cost: float | None
    missing_pods: int
    spreads: dict[str, Spread] = msgspec.field(default_factory=dict)


class RebuiltComparison(ReportPart, frozen=True, kw_only=True):
    """The rebuilt cluster without a candidate's change, and with it."""

    candidate: str
    before: RebuiltState
    after: RebuiltState
    currency: str
    is_replayed: bool = False
    """Whether the replay has replaced the same nodes or pods, so that only its own cost counts."""
    has_other_cost: bool = False
    """Whether the cost differs beyond chance, and beyond what the replay shows. A rise is then gated."""
    is_approximate: bool = False
    """Whether a pool reaches its cap as the autoscaler chooses nodes, so that packing decides what the others get."""

    @property
    def share(self) -> float | None:
        """Return by which share the cost rises, or the nodes if they have no price. It is None for a rise from 0."""
        before, after = self.before.monthly_cost, self.after.monthly_cost
        if before is None or after is None:
            before, after = self.before.nodes, self.after.nodes
        if not before:
            return None if after else 0.0
        return after / before - 1

    @property
    def rise(self) -> float | None:
        """Return how much more a month costs, or None without prices."""
        before, after = self.before.monthly_cost, self.after.monthly_cost
        return None if before is None or after is None else after - before

    @property
    def costs_more(self) -> bool:
        """Return whether it shows a rise in cost that the replay does not."""
        return self.has_other_cost and (self.share is None or self.share > 0)


class Review(ReportPart, frozen=True, kw_only=True):
    """The review of a change. Unless `stage` is "runs", the comparison has no seeds, runs, metrics or backtest.

    `diff` is None without --base. Its objects and their fields are ordered by bearing, the most important first.
    `diffs` has each candidate's difference from the cluster, if there is no base.
    """

    stage: Stage = "runs"
    diff: tuple[ObjectChange, ...] | None = None
    undo: UndoReport | None = None
    """Set if the change is the undo of an earlier one."""
    findings: tuple[StaticFinding, ...] = ()
    diffs: dict[str, tuple[ObjectChange, ...]] = msgspec.field(default_factory=dict)
    slowed: tuple[StaticFinding, ...] = ()
    """The side effects that checks found, such as a rollout that now has to wait for quota or room."""
    unapplied_edits: int | None = None
    """The number of fields and whole objects in which the candidates differ from the cluster, if that is known."""
    rehearsed: tuple[RehearsedRollout, ...] = ()
    rebuilt: tuple[RebuiltComparison, ...] = ()
    """The candidates with a change that may act only once pods or nodes are replaced."""
    checks: dict[str, tuple[CheckReport, ...]] = msgspec.field(default_factory=dict)
    """By candidate, the records that the stages have written of their checks."""
    is_migration: bool = False
    """Whether the change is a move to Karpenter."""

    def with_harms(self, harms: Sequence[StaticFinding]) -> Review:
        """Return the review with these harms first. A side effect that only warned of one of them is left out."""
        known = {(harm.candidate, harm.workload, harm.cause) for harm in harms}
        others = [found for found in self.findings if (found.candidate, found.workload, found.cause) not in known]
        findings = (*harms, *others)
        shown = {(harm.candidate, harm.cause) for harm in findings}
        slowed = [effect for effect in self.slowed if effect.workload or (effect.candidate, effect.cause) not in shown]
        return replace(self, findings=findings, slowed=tuple(slowed))

    def with_checks(self, candidate: str, *checks: CheckReport) -> Review:
        """Return the review with the record of further checks."""
        return replace(self, checks=self.checks | {candidate: (*self.checks.get(candidate, ()), *checks)})

    def rebuilt_of(self, candidate: str) -> RebuiltComparison | None:
        """Return the rebuilt cluster of a candidate, if it has one."""
        return next((found for found in self.rebuilt if found.candidate == candidate), None)

    def diff_of(self, candidate: str) -> tuple[ObjectChange, ...]:
        """Return what a candidate changes, however the change was given."""
        return self.diffs.get(candidate, self.diff or ())


def count_edits(changes: Iterable[ObjectChange]) -> int:
    """Return the number of changed fields, where an object without any counts as one."""
    return sum(len(change.fields) or 1 for change in changes)
