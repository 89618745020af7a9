"""Result types of `stowplan drill`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.notes import Note
from stowplan_autoscaling.cosim.results.report import Finding, FixEdit, RecoveryPoint, ReportPart, WorkloadHarm
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.ecosystem.real_names import HasRealNames
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY, Damage, Status, is_worse, worse_off

SCHEMA: Final = "stowplan.io/drills/v1"
DRILLS_FILE: Final = "drills.json"

DRAIN: Final = "drain"
"""The kind of the results of a node drill that drains its nodes."""


class Fix(ReportPart, frozen=True, kw_only=True):
    """A Fix is a change that addresses a finding. It is `confirmed` if a run with it left its `objects` unharmed.

    `change` holds the `patches`, `objects` and `spec` that were run; it is empty for advice that cannot be run.
    """

    text: str
    objects: tuple[str, ...] = ()
    confirmed: bool = False
    change: dict[str, Any] = {}
    why_not: str = ""
    """Why a fix that was tried is not confirmed."""
    has_failed: bool = False
    """Whether the drill ran with it, and it did not help."""
    remaining: str = ""
    """The harm to other objects in the run in which it worked. It is "" if that run passed."""
    edits: tuple[FixEdit, ...] = ()
    """The part of `change` that --set can make."""


class WrittenFixes(ReportPart, HasRealNames, frozen=True, kw_only=True):
    """The confirmed fixes of a candidate, as patches. `folder` and `undo` are relative to the results.

    `edits` has a line for each object, and `by_hand` one for each fix that no patch makes.
    """

    candidate: str
    folder: str
    undo: str
    edits: tuple[str, ...]
    by_hand: tuple[str, ...] = ()
    outline: tuple[str, ...] = ()
    """A line for each group of objects with the same edits, which names large values and does not spell them out."""


class Before(ReportPart, frozen=True, kw_only=True):
    """This part is the same drill without the change. `is_worse` says that the change makes it worse."""

    status: Status
    duration_seconds: float | None = None
    headroom: float | None = None
    is_worse: bool = False
    was_drilled: bool = True
    """False for a node that was drilled only with the change. Its `status` is then "not evaluated"."""


class DrillResult(ReportPart, frozen=True, kw_only=True):
    """This part is the result of one drill of one candidate.

    `target` is the zone or node. `workloads` names those that were harmed or that block, and `harms` has the figures.
    `duration_seconds` is the length of an upgrade that ends, and `recovery_seconds` the time until all replicas are
    back. `headroom` is the largest factor that was served; `is_at_least` says that no larger one was tried, or that
    the duration rests on assumed times. `run` is the folder of the run, and `timeline` counts from its fault.
    """

    kind: str
    target: str = ""
    candidate: str = ""
    status: Status
    summary: str = ""
    workloads: tuple[str, ...] = ()
    harms: tuple[WorkloadHarm, ...] = ()
    killed_pods: int = 0
    """How many pods that run once were killed for good."""
    weakened: tuple[WorkloadHarm, ...] = ()
    """These workloads lack replicas at the end, but have what they need."""
    add_ons: tuple[WorkloadHarm, ...] = ()
    """These add-ons of the provider have one replica, were down and came back. They do not decide the status."""
    exposed: tuple[str, ...] = ()
    """Losing a node that was not drilled would take these workloads below their need. The first node drill has them."""
    findings: tuple[Finding, ...] = ()
    fixes: tuple[Fix, ...] = ()
    gaps: tuple[GapReport, ...] = ()
    duration_seconds: float | None = None
    recovery_seconds: float | None = None
    headroom: float | None = None
    is_at_least: bool = False
    hourly_cost_before: float | None = None
    hourly_cost_after: float | None = None
    before: Before | None = None
    run: str = ""
    timeline: tuple[RecoveryPoint, ...] = ()
    nodes_before: int | None = None
    """The working nodes before the fault."""
    waiting_pods: int = 0
    """After the loss of nodes, the pods that fit on no remaining node, and so depend on a new one."""
    has_only_old_gaps: bool = False
    """The baseline has the same gaps, and the change does not affect them. A gate does not fail on such gaps."""
    is_only_zone: bool = False
    """Whether the lost zone has all nodes of the cluster."""

    @property
    def is_harm(self) -> bool:
        """Return whether the change is known to make it worse, or, without a change, whether it failed."""
        if self.before is None:
            return self.status == "failed"
        return self.before.is_worse and self.status != "not evaluated"

    @property
    def loses_control_plane(self) -> bool:
        """Return whether the fault takes the quorum of etcd, so that the recovery of the run would not happen."""
        return any(gap.code == "control-plane-lost" for gap in self.gaps)

    @property
    def judged_as(self) -> str:
        """Return the kind whose rules apply. A drain has to end and to bring all replicas back, as an upgrade does."""
        return "upgrade" if self.kind == DRAIN else self.kind

    @property
    def title(self) -> str:
        """Return the kind with its target."""
        return f"{self.kind} {self.target}".strip()


class DrillReport(ReportPart, frozen=True, kw_only=True):
    """This report has all drills. With a change, `drills` are those after it, and `baseline` those before.

    `start` is the moment whose load is held, and `is_peak` says that it was chosen as the busiest. `notes` are the
    assumptions and the gaps that bear on no drill.
    """

    schema: str = SCHEMA
    name: str
    start: str
    is_peak: bool = False
    is_usual_peak: bool = False
    """Whether `start` is the usual peak of two weeks, and lies before the window."""
    currency: str = ""
    drills: tuple[DrillResult, ...] = ()
    baseline: tuple[DrillResult, ...] = ()
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    only: tuple[str, ...] = ()
    """The namespaces and workloads to which the results are narrowed."""
    named_nodes: tuple[str, ...] = ()
    """The nodes to which the node drill is narrowed."""
    is_interrupted: bool = False
    """Whether drills, seeds or the confirmation of fixes are missing."""
    patches: tuple[WrittenFixes, ...] = ()
    rollouts: tuple[str, ...] = ()
    """The Argo Rollouts, as namespace/name. The other fields call them Deployments."""
    note_details: tuple[Note, ...] = ()
    """The `notes` as records."""
    failed_checks: tuple[StaticFinding, ...] = ()
    """The harm of a change that needs no fault, such as a pod on a node that a dropped filter refuses."""
    side_effects: tuple[StaticFinding, ...] = ()

    def with_notes(self, *notes: Note) -> DrillReport:
        """Return the report with these notes, both as records and as text."""
        return replace(self, notes=tuple(note.text for note in notes), note_details=notes)

    def statuses(self, candidate: str | None = None) -> list[str]:
        """Return what a gate holds against the drills: their statuses, "worse", "harm", and "not evaluated"."""
        drills = [each for each in self.drills if candidate in {None, each.candidate}]
        found: list[str] = [
            drill.status for drill in drills if not (drill.status == "not evaluated" and drill.has_only_old_gaps)
        ]
        fails_check = any(candidate in {None, check.candidate} for check in self.failed_checks)
        if fails_check or any(each.before is not None and each.before.is_worse for each in drills):
            found.append("worse")
        if fails_check or any(each.is_harm for each in drills):
            found.append("harm")
        if not drills or any(drill.gaps and not drill.has_only_old_gaps for drill in drills):
            found.append("not evaluated")
        return found


def before_of(after: DrillResult, baseline: Sequence[DrillResult], siblings: Sequence[DrillResult] = ()) -> Before:
    """Return the baseline's drill with the same target, or else its worst of that kind, compared with `after`."""
    kin = [each for each in baseline if each.kind == after.kind]
    same = [each for each in kin if each.target == after.target] or kin
    before = max(same, key=lambda each: SEVERITY[each.status])
    worse = is_worse(_damage(after), _damage(before), _damages(after.kind, kin), _damages(after.kind, siblings))
    if after.kind in {"node", DRAIN} and before.target != after.target:
        return Before(status="not evaluated", is_worse=worse, was_drilled=False)
    return Before(
        status=before.status, duration_seconds=before.duration_seconds, headroom=before.headroom, is_worse=worse
    )


def worsened(
    after: DrillResult, baseline: Sequence[DrillResult], siblings: Sequence[DrillResult] = ()
) -> tuple[str, ...]:
    """Return the objects that fare worse in a drill than in any of the baseline's drills of its kind.

    `siblings` are all drills of the same candidate. A workload that more zones harm than before is worse off too.
    """
    return worse_off(_damage(after), _damages(after.kind, baseline), _damages(after.kind, siblings))


def _damages(kind: str, drills: Sequence[DrillResult]) -> list[Damage]:
    return [_damage(each) for each in drills if each.kind == kind]


def _damage(drill: DrillResult) -> Damage:
    blockers = [name for each in drill.findings if has_trait(each, Trait.STOPS_UPGRADE) for name in each.objects]
    return Damage(
        drill.kind,
        drill.target,
        drill.status,
        drill.workloads,
        drill.harms,
        drill.exposed,
        blockers,
        drill.headroom,
        drill.has_only_old_gaps,
        drill.is_only_zone,
    )
