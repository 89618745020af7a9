"""Decide what a change is about: its workloads, and the findings that it bears on."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings import chains, is_broken
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import simulated_kind
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.questions.judge.edit_effect import EditEffect, RunState, effect_on, is_in
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    Difference,
    Finding,
    Ruling,
)

from .restart_costs import RestartCosts

_POD_AUTOSCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
OF_JOBS: Final = ("podsWaited", "meanWait", "longestWait", "podsKilled", "podsRetried")
_AGREEING_SEEDS: Final = 3
_WAITING_PODS: Final = 3
_SETTING_BEHIND: Final = {
    "when-empty": "consolidationPolicy",
    "consolidate-after": "consolidateAfter",
    "consolidation-disabled": "consolidateAfter",
    "disruption-budget": "budgets",
    "utilization-threshold": "utilization-threshold",
    "scale-down-delay": "scale-down-delay",
    "unneeded-time": "scale-down-unneeded-time",
}
"""These causes of kept nodes come back after the next peak, unless a change edits that setting."""


@dataclass(frozen=True)
class Subject:
    """One candidate's change."""

    report: ComparisonReport
    candidate: CandidateReport

    @cached_property
    def objects(self) -> set[str]:
        """Return the changed objects, and the workloads that they are, scale or protect."""
        diff = self.report.review.diff_of(self.candidate.name) if self.report.review else ()
        return {name for change in diff for name in (change.described, *change.workloads)}

    @cached_property
    def is_cluster_wide(self) -> bool:
        """Return whether the change edits something that belongs to no workload, or is not known by its objects."""
        diff = self.report.review.diff_of(self.candidate.name) if self.report.review else ()
        return not diff or any(change.bearing == "capacity" and not change.workloads for change in diff)

    @property
    def has_gaps(self) -> bool:
        """Return whether a gap leaves this change not evaluated."""
        return bool(self.report.coverage.gaps_of(self.candidate.name))

    @property
    def has_gaps_in_runs(self) -> bool:
        """Return whether the runs left out something that affects this change."""
        return bool(self.report.coverage.gaps_in_runs(self.candidate.name))

    @property
    def is_open_to_review(self) -> bool:
        """Return whether its runs are whole and found no harm, and only gaps that a reviewer decides remain."""
        is_blocked = any(ruling.blocks for ruling in self.report.rulings_of(self.candidate.name))
        return self.has_gaps and not self.has_gaps_in_runs and not is_blocked and self.report.is_complete

    @property
    def has_run(self) -> bool:
        """Return whether runs decide about the change, and not its diff or a static check."""
        review = self.report.review
        return bool(self.report.seeds) and (review is None or review.stage == "runs")

    @property
    def changes_autoscalers(self) -> bool:
        """Return whether the change edits an HPA or a ScaledObject."""
        return any(Key.parse(name).kind in _POD_AUTOSCALERS for name in self.objects)

    @property
    def concerns_jobs(self) -> bool:
        """Return whether the change edits pods that run once, or moves their figures beyond noise."""
        return self.edits_jobs or any(self.has_moved(metric) for metric in OF_JOBS) or self._seeds_agree_on_waits()

    def _seeds_agree_on_waits(self) -> bool:
        """Return whether three or more seeds all have at least three more job pods that wait, or three fewer."""
        if self.difference("podsWaited") is None:
            return False
        before, after = (side.metrics["podsWaited"].values for side in (self.baseline, self.candidate))
        steps = [new - old for old, new in zip(before, after, strict=True) if old is not None and new is not None]
        return len(steps) >= _AGREEING_SEEDS and (min(steps) >= _WAITING_PODS or max(steps) <= -_WAITING_PODS)

    @property
    def edits_jobs(self) -> bool:
        """Return whether the change edits pods that run once, or the answer is narrowed to such pods."""
        return any(
            simulated_kind(Key.parse(effect.workload).kind) not in LONG_RUNNING
            for effect in self.candidate.workloads
            if effect.workload in self.objects or self.report.only
        )

    def edits(self, setting: str) -> bool:
        """Return whether the change edits a field with this name, such as consolidateAfter."""
        diff = self.report.review.diff_of(self.candidate.name) if self.report.review else ()
        return any(setting in field.path for change in diff for field in change.fields)

    def is_about(self, ruling: Ruling) -> bool:
        """Return whether a ruling is about the whole cluster, or about a workload that the change reaches."""
        return self.is_cluster_wide or not ruling.workload or ruling.workload in self.objects

    def is_chance(self, ruling: Ruling) -> bool:
        """Return whether a ruling is an unproven loss that blocks nothing, and is not about a changed workload."""
        return ruling.kind == "undecided" and not ruling.blocks and ruling.workload not in self.objects

    def fixed(self) -> list[Finding]:
        """Return the problems of every seed of the baseline that the candidate has in none."""
        if not self.report.is_complete or self.has_gaps_in_runs:
            return []
        fixed = [
            found
            for found in self.baseline.findings
            if len(found.seeds) == len(self.report.seeds) and self._bears_on(found)
            if self._effect_on(found).outcome == "fixed" and self._is_own_doing(found)
        ]
        return list(chains(fixed))

    def _is_own_doing(self, found: Finding) -> bool:
        """Return whether the change itself ends a finding, and not the repacking that comes with it."""
        if found.cause == "pool-minimum" and self.report.review and self.report.review.is_migration:
            # Those nodes may be the ones that stay to run Karpenter.
            return False
        if found.code == "hpa-at-min":
            # A new metric or a burst ends the finding too, while the idle replicas stay.
            effects = [effect for effect in self.candidate.workloads if effect.workload in found.objects]
            if any(effect.after.replicas >= effect.before.replicas for effect in effects):
                return False
        control = self.candidate.control
        if self.report.review is not None and (setting := _SETTING_BEHIND.get(found.cause)):
            return self.edits(setting)
        return control is None or not is_in(found, RunState(control.ended_findings))

    def remaining(self) -> list[Finding]:
        """Return the problems of the baseline that the change bears on, as the candidate still has them."""
        effects = [(found, self._effect_on(found)) for found in self.baseline.findings if found.code != SYMPTOM]
        # A cost of other objects is not left by the change, even if the changed ones now add to it.
        effects = [(found, effect) for found, effect in effects if is_broken(found) or self._bears_on(found)]
        # What is broken may show under another cause or symptom.
        left = [effect.remains for found, effect in effects if effect.outcome == "left" or is_broken(found)]
        remaining = [
            found
            for found in self.candidate.findings
            if found in left and self._bears_on(found)
            if is_broken(found) or self._is_offered_for(found)
        ]
        return list(chains(remaining))

    def _effect_on(self, found: Finding) -> EditEffect:
        # A cost that differs only by noise counts as the same.
        old, new = (side.metrics.get("costPerMonth") for side in (self.reference, self.candidate))
        has_costs = self.has_moved("costPerMonth") or self.has_moved("nodes.mean")
        before = RunState(self.baseline.findings, old.median if old and has_costs else None)
        after = RunState(self.candidate.findings, new.median if new and has_costs else None)
        return effect_on(found, before, after)

    @property
    def baseline(self) -> CandidateReport:
        """Return the cluster without the change."""
        return next(candidate for candidate in self.report.candidates if candidate.is_baseline)

    @property
    def bill_overrules_control(self) -> bool:
        """Return whether the cost is not read against the control, because that would contradict the bill."""
        return self.candidate.cost_choice.against in {"baseline", "neither"}

    @cached_property
    def restart_costs(self) -> RestartCosts | None:
        """Return the parts of the monthly bill, or None unless the restarts move it."""
        control = self.candidate.control
        if control is None or not control.moves_cost or self.difference("costPerMonth") is None:
            return None
        sides = (side.metrics["costPerMonth"].values for side in (self.baseline, control, self.candidate))
        finished = [costs for costs in zip(*sides, strict=True) if None not in costs]
        return RestartCosts(*zip(*finished, strict=True))

    @property
    def reference(self) -> CandidateReport:
        """Return the side that the cost and the nodes are read against."""
        return self.baseline if self.bill_overrules_control else self.restarted

    @cached_property
    def restarted(self) -> CandidateReport:
        """Return the baseline with the figures of the control, where that has them."""
        baseline, control = self.baseline, self.candidate.control
        if control is None:
            return baseline
        metrics = baseline.metrics | control.metrics
        if "nodes.mean" not in control.metrics:
            return replace(baseline, metrics=metrics)
        # The baseline's transition says nothing of the control's nodes.
        metrics["nodes.mean"] = control.metrics.get("nodes.settled", metrics["nodes.mean"])
        return replace(baseline, metrics=metrics, transition=None, unused_commitment=control.unused_commitment)

    def _bears_on(self, found: Finding) -> bool:
        if found.code in {"", SYMPTOM, "recorded-evictions"}:
            # No run can show that a change mends what only the snapshot has, or an eviction for an unknown resource.
            return False
        is_touched = not self.objects.isdisjoint(found.objects) or self._is_offered_for(found)
        # A change of nodes or of placement cannot mend the settings of a workload.
        is_about_room = bool(found.cost.waiting_seconds or found.cost.outage_seconds)
        return is_touched or (self.is_cluster_wide and is_about_room)

    def _is_offered_for(self, found: Finding) -> bool:
        """Return whether a finding that has a cost offers an edit of one of the changed objects."""
        # Only the findings that a change bears on are tried, and they lose the edits that fail.
        is_offered = found.trial == "failed" or any(edit.object in self.objects for edit in found.edits)
        return bool(found.cost.monthly) and is_offered

    def has_moved(self, metric: str) -> bool:
        """Return whether the candidate differs from the baseline in a metric, beyond noise."""
        difference = self.difference(metric)
        return difference is not None and difference.outcome != "no difference"

    def difference(self, metric: str) -> Difference | None:
        """Return how the candidate differs from the baseline in a metric, if both have it."""
        return self._differences.get(metric)

    @cached_property
    def _differences(self) -> dict[str, Difference]:
        return {found.metric: found for found in self.report.differences if found.candidate == self.candidate.name}
