"""Run a drill again with its fixes, and judge each fix by the objects that it is for."""

from __future__ import annotations

import dataclasses
from collections import defaultdict
from collections.abc import Collection, Sequence
from itertools import combinations
from typing import Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.report import NodeShare, Recovery, WorkloadHarm
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of

from . import wording
from .add_ons import lone_add_ons
from .fixes import added_nodes, fixes_of, steps_of, with_equal_risks, with_further
from .focus import Focus
from .gaps import without_owned_pods
from .judging import as_drain, judged
from .result import DRAIN, DrillResult, Fix, worsened
from .runs import Outcome, Runs, Trial
from .targets import pods_by_target, targets_after_fix

ROUNDS: Final = 3


class _Attempt(NamedTuple):
    """The fixes of the last run, and its result if it has one. `why_not` is "" if all of them worked."""

    fixes: Sequence[Fix]
    result: DrillResult | None
    why_not: str = ""


@dataclasses.dataclass(frozen=True)
class FixTrials:
    """The runs that try the fixes of one drill. `outcome` is its run without them, which began on `nodes`."""

    runs: Runs
    focus: Focus
    drill: DrillResult
    outcome: Outcome
    nodes: Sequence[NodeShare]
    shared: Trial | None = None
    """The cluster with the fixes of several drills, if that stands in for the one with only this drill's."""

    def passed_fixes(self) -> tuple[Fix, ...] | None:
        """Return the drill's fixes as confirmed, or None unless it passes with them at the first try."""
        attempt = self._attempt(self.drill.fixes, rounds=1)
        if attempt.why_not or attempt.result is None or attempt.result.status != "passed":
            return None
        return tuple(self._confirmed(attempt))

    def tried_fixes(self) -> tuple[Fix, ...]:
        """Return the drill's fixes, each with what its run showed."""
        advice = [fix for fix in self.drill.fixes if not fix.change]
        edits = [fix for fix in self.drill.fixes if fix.change]
        first = self._attempt(edits)
        if first.why_not or _rewrites_itself(first.fixes):
            softer = self._with_soft_spread(edits)
            if softer and not softer.why_not:
                return (*self._confirmed(softer), *advice)
        if not first.why_not:
            return (*self._confirmed(first), *advice)
        confirmed: list[Fix] = []
        helpful = [fix for fix in edits if first.result and harmed_in(first.result).isdisjoint(fix.objects)]
        if helpful and helpful != edits:
            # The edits that failed may have helped the others, so run those again without them.
            second = self._attempt(helpful)
            if not second.why_not:
                confirmed = self._confirmed(second)
                edits = [fix for fix in edits if fix not in helpful]
        has_helped = first.result is not None and (self.drill.status, first.result.status) == ("failed", "degraded")
        failed = [] if has_helped else [fix for fix in edits if not self._is_untested(fix, first)]
        others = [replace(fix, why_not=first.why_not, has_failed=fix in failed) for fix in edits]
        return (*confirmed, *others, *advice)

    def _with_soft_spread(self, edits: Sequence[Fix]) -> _Attempt | None:
        """Try the edits with ScheduleAnyway, if they spread replicas over zones.

        Karpenter still counts a lost zone, so under DoNotSchedule it launches no node for that zone's replicas.
        """
        if self.drill.kind != "zone":
            return None
        proposed = fixes_of(self.drill, self.runs.load(self.outcome.trial), "ScheduleAnyway")
        softer = [fix for fix in proposed if fix.change]
        return self._attempt(softer) if softer != edits else None

    def _is_untested(self, fix: Fix, attempt: _Attempt) -> bool:
        """Return whether a fix is for what blocked an upgrade, and something else stopped the run with the fix."""
        if attempt.result is None or _blockers(self.drill).isdisjoint(fix.objects):
            return False
        return bool(_blockers(attempt.result)) and harmed_in(attempt.result).isdisjoint(fix.objects)

    def _attempt(self, edits: Sequence[Fix], rounds: int = ROUNDS) -> _Attempt:
        """Run the drill with these edits, and then with those for the problems that they uncover."""
        drill, fixes = self.drill, list(edits)
        unfixed = harmed_in(drill) - _objects(edits)
        failure, tried = _Attempt(fixes, None), steps_of(fixes)
        for _ in range(rounds):
            trial = dataclasses.replace(self.outcome.trial, changes=[fix.change for fix in fixes], until="Settled")
            if self.shared is not None:
                trial = dataclasses.replace(trial, candidate=self.shared.candidate, changes=self.shared.changes)
            try:
                recoveries = self._run(trial, _objects(fixes))
            except InputError as error:
                refusal = InputError("", error.object, error.field, error.message)
                return _Attempt(fixes, None, f"it could not be run: {refusal}")
            if not recoveries:
                return _Attempt(fixes, None, "with it, none of these pods is ready before any fault")
            short = {name for recovery in recoveries for name in recovery.short_before}
            if short := short.difference(self.outcome.recovery.short_before):
                names = some_of(sorted(short), 2)
                return _Attempt(fixes, None, f"it leaves {names} short of replicas before any fault")
            loaded = self.runs.load(trial)
            recovery, _ = without_owned_pods(loaded, self.focus.recovery(_worst_of(recoveries)))
            result = judged(drill.judged_as, drill.target, recovery, (), add_ons=lone_add_ons(loaded))
            if drill.kind == DRAIN:
                result = as_drain(result)
            needs = {name: need for name, need in loaded.needs.items() if name in self.focus}
            proposed = fixes_of(with_equal_risks(result, needs), loaded)
            more = [fix for fix in proposed if fix.change and not unfixed.issuperset(fix.objects)]
            if not more and self._has_worked(_objects(fixes), result):
                return _Attempt(fixes, result)
            facts = wording.summary(result, loaded.prices.currency, ", ")
            failure = _Attempt(fixes, result, f"with it, {drill.title} ends {result.status}: {facts}")
            more = [fix for fix in more if tried.isdisjoint(steps_of([fix]))]
            if not more:
                break
            tried |= steps_of(more)
            fixes = with_further(fixes, more, self.runs.load(self.outcome.trial))
        return failure

    def _run(self, trial: Trial, repaired: Collection[str]) -> list[Recovery]:
        """Run a trial once its fixes have settled. They can move pods, so a zone or a node is lost where those are."""
        drill = self.drill
        what = f"{drill.candidate}: {drill.title} with fixes"
        before = self.shared or dataclasses.replace(trial, label=f"before {trial.label}", fault=None)
        [calm] = self.runs.run(what, [before])
        if drill.kind not in {"zone", "node"}:
            fault = {key: value for key, value in (trial.fault or {}).items() if key != "at"}
            return [run.recovery for run in self.runs.run(what, [calm.with_fault(trial.label, fault)])]
        lost = pods_by_target(drill.kind, self.nodes)[drill.target]
        pods = pods_by_target(drill.kind, calm.recovery.nodes)
        tested = {*repaired, *drill.workloads}
        targets = targets_after_fix(tested, drill.target, lost, pods)
        runs = self.runs.run(what, [self._loss_of(target, calm) for target in targets])
        recoveries = []
        for target, run in zip(targets, runs, strict=True):
            # The first run spared these pods, so their loss says nothing about the fixes.
            bystanders = set(pods[target] - lost) - tested
            harms = tuple(harm for harm in run.recovery.harms if harm.workload not in bystanders)
            recoveries.append(replace(run.recovery, harms=harms))
        return recoveries

    def _loss_of(self, target: str, calm: Outcome) -> Trial:
        """Return the loss of a zone or node. In a shared cluster, all drills name it alike, so that it runs once."""
        drill = self.drill
        fault = {"zoneLost": {"zone": target}} if drill.kind == "zone" else {"nodeLost": {"names": [target]}}
        if self.shared is not None or target == drill.target:
            return calm.with_fault(f"{drill.kind} {target}", fault)
        return calm.with_fault(f"{self.outcome.trial.label} as {target}", fault)

    def _has_worked(self, repaired: Collection[str], result: DrillResult) -> bool:
        """Return whether the repaired objects are unharmed in a run, and no other fares worse for the fixes."""
        if result.gaps or not harmed_in(result).isdisjoint(repaired):
            return False
        if any(not found.objects and has_trait(found, Trait.STOPS_UPGRADE) for found in result.findings):
            return False
        worse = set(worsened(result, [self.drill]))
        if result.status == "degraded" and any(has_trait(found, Trait.STOPS_UPGRADE) for found in self.drill.findings):
            # The blocked upgrade never reached the other workloads, so their downtime is not the fault of the fix.
            worse.intersection_update(self.drill.workloads)
        return not worse

    def _confirmed(self, attempt: _Attempt) -> list[Fix]:
        result = attempt.result
        assert result is not None
        remaining = "" if result.status == "passed" else wording.remaining_harm(result)
        why_not = ""
        if self.drill.gaps:
            effect = "is better" if remaining else "passes"
            why_not = f'the drill "{self.drill.title}" {effect} with it, but {self.drill.gaps[0].reason}'
        return [replace(fix, confirmed=not why_not, why_not=why_not, remaining=remaining) for fix in attempt.fixes]


def has_only_local_fixes(drill: DrillResult) -> bool:
    """Return whether a drill has edits for all its harm, and none that serves all workloads, as more nodes do."""
    if drill.gaps or not harmed_in(drill) <= _objects(drill.fixes) or _rewrites_itself(drill.fixes):
        return False
    if any(not fix.change or "spec" in fix.change or added_nodes(fix) for fix in drill.fixes):
        return False
    return all(target.namespace for target, _ in _patches(drill))


def patches_disagree(drills: Sequence[DrillResult]) -> bool:
    """Return whether the fixes of these drills patch one object in two ways."""
    first: dict[Key, Object] = {}
    return any(first.setdefault(target, patch) != patch for drill in drills for target, patch in _patches(drill))


def _patches(drill: DrillResult) -> list[tuple[Key, Object]]:
    return [(Key(**entry["target"]), entry["patch"]) for fix in drill.fixes for entry in fix.change["patches"]]


def _worst_of(recoveries: Sequence[Recovery]) -> Recovery:
    """Return the run that ended worst, with each workload's worst harm in any of the runs."""
    by_workload: dict[str, list[WorkloadHarm]] = defaultdict(list)
    for recovery in recoveries:
        for harm in recovery.harms:
            by_workload[harm.workload].append(harm)
    harms = [
        max(own, key=lambda harm: (harm.down_seconds, harm.lost_seconds, harm.missing)) for own in by_workload.values()
    ]
    worst = max(recoveries, key=lambda recovery: (recovery.end == "cut", recovery.end != "recovered"))
    return replace(worst, harms=tuple(harms))


def _rewrites_itself(fixes: Sequence[Fix]) -> bool:
    """Return whether one fix edits an item of a list that another fix sets."""
    edits = [edit for fix in fixes for edit in fix.edits]
    return any(
        later.object == earlier.object and later.key.startswith(f"{earlier.key}[")
        for earlier, later in combinations(edits, 2)
    )


def _objects(fixes: Sequence[Fix]) -> set[str]:
    return {name for fix in fixes for name in fix.objects}


def _blockers(drill: DrillResult) -> set[str]:
    return {name for found in drill.findings if has_trait(found, Trait.STOPS_UPGRADE) for name in found.objects}


def harmed_in(drill: DrillResult) -> set[str]:
    """Return the workloads that a drill harms, and the objects that block it."""
    return {name for found in drill.findings if not has_trait(found, Trait.HARMLESS) for name in found.objects}
