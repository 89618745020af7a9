"""Run the drills of one candidate: find their targets, search the headroom, and try the fixes."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing
from itertools import pairwise
from typing import Any, Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.results.findings.added_rules import with_added_rules
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import respecting
from stowplan_autoscaling.cosim.results.findings.wording import shortage_has
from stowplan_autoscaling.cosim.results.notes import Note
from stowplan_autoscaling.cosim.results.report import NodeShare, Recovery
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.questions.judge.confidence.boot_time import boot_time_notes
from stowplan_autoscaling.questions.judge.confidence.coverage import report_of
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import status_of

from . import wording
from .add_ons import lone_add_ons
from .fix_trials import FixTrials
from .fixes import fixes_of
from .focus import Focus
from .gaps import (
    already_down,
    control_plane_nodes,
    gaps_of,
    guessed_workloads,
    lost_control_plane,
    unseen_webhooks,
    without_lifted_budgets,
    without_owned_pods,
    without_unknown_nodes,
)
from .judging import as_drain, judged
from .result import DRAIN, DrillResult
from .runs import Outcome, Runs, Trial
from .settings import Settings
from .targets import critical_nodes, exposed
from .upgrade_time import assumes_boot_time, time_notes, with_unread_hooks

_LEAST_FACTOR: Final = 1.1
_FIRST_FACTOR: Final = 4.0
_MOST_FACTOR: Final = 10.0
_PRECISION: Final = 1.08

_with = msgspec.structs.replace


class Drilled(NamedTuple):
    """A finished drill. `position` is its place among those of its kind; one without a run has no `outcome`."""

    position: int
    result: DrillResult
    outcome: Outcome | None


class CandidateDrills:
    """One candidate's drills with one seed. They all start where `calm`, its run without a fault, ends.

    `gaps` bear on all of them.
    """

    def __init__(
        self, runs: Runs, settings: Settings, calm: Outcome, loaded: LoadedSimulation, gaps: Sequence[Gap], focus: Focus
    ) -> None:
        self._runs = runs
        self._settings = settings
        self._loaded = loaded
        self._gaps = gaps
        self._focus = focus
        self._calm = calm
        self._name = calm.trial.candidate["name"]
        self._nodes = calm.recovery.nodes
        self._add_ons = lone_add_ons(loaded)
        self._exposed: tuple[str, ...] = ()
        self._hooked: set[str] = set()
        self._seen: dict[str, list[Recovery]] = {}
        self._fixed: list[Trial] = []

    def with_focus(self, focus: Focus) -> CandidateDrills:
        """Return the same drills, judged for other workloads."""
        return CandidateDrills(self._runs, self._settings, self._calm, self._loaded, self._gaps, focus)

    def trial_with(self, label: str, changes: Sequence[Mapping[str, Any]]) -> Trial:
        """Return the cluster with fixes and without a fault. The same fixes keep their first label, to settle once."""
        trial = next((trial for trial in self._fixed if trial.changes == changes), None)
        if trial is None:
            candidate = {**self._calm.trial.candidate, "name": f"{self._name}-{label}"}
            trial = dataclasses.replace(self._calm.trial, candidate=candidate, changes=changes)
            self._fixed.append(trial)
        return trial

    def with_changes(self, label: str, changes: Sequence[Mapping[str, Any]]) -> CandidateDrills:
        """Let the cluster settle with fixes, and return its drills. Raises InputError."""
        trial = self.trial_with(label, changes)
        [calm] = self._runs.run(f"{self._name}: the cluster with all fixes", [trial])
        return CandidateDrills(self._runs, self._settings, calm, self._runs.load(trial), self._gaps, self._focus)

    @property
    def loaded(self) -> LoadedSimulation:
        """Return the cluster that is drilled."""
        return self._loaded

    @property
    def short_before(self) -> Sequence[str]:
        """Return the workloads that lack replicas without a fault."""
        return self._calm.recovery.short_before

    def run(self, kind: str) -> Iterator[Drilled]:
        """Yield each drill of a kind as it ends, with fixes that are not confirmed yet."""
        for position, drill, outcome in [self._traffic()] if kind == "traffic" else self._losses(kind):
            result = _with(
                drill,
                candidate=self._name,
                fixes=tuple(fixes_of(drill, self._loaded)),
                summary=drill.summary or wording.summary(drill, self._loaded.prices.currency),
                run=outcome.folder if outcome else "",
                nodes_before=len(self._nodes),
            )
            yield Drilled(position, result, outcome)

    def notes(self) -> list[Note]:
        """Return what the results so far assume."""
        harms = [harm for runs in self._seen.values() for run in runs for harm in run.harms]
        short = self._focus.among(self._calm.recovery.short_before)
        needs = {name: need for name, need in self._loaded.needs.items() if name in self._focus or need.operator}
        waits = any(_waits_for_new_nodes(kind, run) for kind, runs in self._seen.items() for run in runs)
        with terms_of(self._loaded.simulation):
            boot_time = list(boot_time_notes(self._loaded, is_decisive=waits))
        return [
            *boot_time,
            *unseen_webhooks(self._loaded, harms),
            *wording.notes(short, self._seen, self._settings.factor),
            *time_notes(self._loaded, self._seen.get("upgrade", ()), sorted(self._hooked)),
            *wording.of_needs(needs, self._exposed),
        ]

    def _judged(self, kind: str, target: str, nodes: Sequence[NodeShare], outcome: Outcome) -> DrillResult:
        is_drain = kind == "node" and self._settings.drains
        kind = "upgrade" if is_drain else kind
        self._seen.setdefault(kind, []).append(outcome.recovery)
        recovery, unplaced = without_unknown_nodes(kind, self._loaded, self._focus.recovery(outcome.recovery))
        recovery, owned = without_owned_pods(self._loaded, without_lifted_budgets(self._loaded, recovery))
        gaps = [*self._gaps, *unplaced, *owned, *gaps_of(kind, self._loaded, self._focus.nodes(nodes), recovery)]
        gaps += already_down(self._focus.nodes(nodes), self._focus.nodes(self._nodes), recovery)
        if kind not in {"upgrade", "traffic"}:
            gaps = [*lost_control_plane(self._loaded, nodes, self._nodes), *gaps]
        drill = judged(kind, target, recovery, gaps, guessed_workloads(kind, self._loaded, recovery), self._add_ons)
        if kind == "upgrade":
            hooked = with_unread_hooks(self._loaded, nodes)
            self._hooked |= hooked
            is_assumed = bool(hooked) or assumes_boot_time(self._loaded, recovery)
            drill = _with(drill, is_at_least=is_assumed and drill.duration_seconds is not None)
        if is_drain:
            drill = as_drain(drill)
        findings = (respecting(with_added_rules(found, self._loaded), self._loaded.needs) for found in drill.findings)
        return _with(drill, findings=tuple(findings))

    # ---- nodes -------------------------------------------------------------------------------

    def _losses(self, kind: str) -> Iterator[Drilled]:
        nodes, settings = self._nodes, self._settings
        surge = {"maxSurge": settings.max_surge, "maxUnavailable": settings.max_unavailable}
        targets: dict[str, tuple[Sequence[NodeShare], dict[str, Any]]] = {}
        if kind == "zone":
            for zone in sorted({each.zone for each in nodes} - {""}):
                targets[zone] = [each for each in nodes if each.zone == zone], {"zoneLost": {"zone": zone}}
        elif kind == "node":
            fault = "drain" if settings.drains else "nodeLost"
            targets = {node.node: ([node], {fault: {"names": [node.node]}}) for node in self._chosen_nodes()}
            if not settings.nodes and not settings.drains:
                others = [names for node, names in exposed(nodes, self._loaded.needs).items() if node not in targets]
                self._exposed = self._focus.among(sorted(set[str]().union(*others) - self._add_ons))
            yield from self._absent_nodes(targets)
        elif struck := [each for each in nodes if each.is_spot or kind == "upgrade"]:
            targets[""] = struck, {"spotLost": {}} if kind == "spot" else {"upgrade": surge}
        if not targets and kind == "node" and settings.nodes:
            return
        if not targets:
            why = {"zone": "no node has a zone label", "spot": "there are no spot nodes"}.get(
                kind, "there are no nodes"
            )
            yield Drilled(0, DrillResult(kind=kind, status="not applicable", summary=why), None)
            return
        trials = [self._calm.with_fault(f"{kind} {target}".strip(), fault) for target, (_, fault) in targets.items()]
        with closing(self._runs.as_they_end(f"{self._name}: {kind}", trials)) as outcomes:
            for position, outcome in outcomes:
                target = list(targets)[position]
                drill = self._judged(kind, target, targets[target][0], outcome)
                if kind == "node" and position == 0:
                    drill = _with(drill, exposed=self._exposed)
                if kind == "zone" and len(targets[target][0]) == len(nodes):
                    drill = _with(drill, is_only_zone=True)
                yield Drilled(position, drill, outcome)

    def _absent_nodes(self, drilled: Collection[str]) -> Iterator[Drilled]:
        """Yield a result for each node that was asked for and cannot be drilled, so that no gate passes for it."""
        for name in self._settings.nodes:
            if name not in drilled:
                gap = new_gap(
                    "drill-unfinished", "the node is not ready, or is gone before the fault", remedy="name another node"
                )
                kind = DRAIN if self._settings.drains else "node"
                result = DrillResult(kind=kind, target=name, status="not evaluated", gaps=(report_of(gap),))
                yield Drilled(len(drilled), result, None)

    def _chosen_nodes(self) -> list[NodeShare]:
        """Return the nodes that were asked for, or else those that matter most to the cluster and to the team."""
        if self._settings.nodes:
            return [node for node in self._nodes if node.node in self._settings.nodes]
        own = critical_nodes(self._focus.nodes(self._nodes), self._loaded) if self._focus.only else []
        control_plane = control_plane_nodes(self._loaded)
        # Any one of them shows whether the control plane can spare a node.
        member = [node for node in self._nodes if node.node in control_plane][:1]
        if lost_control_plane(self._loaded, member, self._nodes):
            own = [*own, *member]
        return [*critical_nodes(self._nodes, self._loaded), *own]

    # ---- traffic -----------------------------------------------------------------------------

    def _surge(self, factor: float, until: str) -> Outcome:
        fault = {"traffic": {"factor": f"{factor:g}", "ramp": format_duration(self._settings.ramp)}}
        trial = self._calm.with_fault(f"traffic x{factor:g}" + " full" * (until == "Settled"), fault, until)
        return self._runs.run(f"{self._name}: traffic x{factor:g}", [trial])[0]

    def _traffic(self) -> Drilled:
        """Run the traffic drill. Its status is that of the given factor, or else that of 10% more load."""
        loaded, factor = self._loaded, self._settings.factor
        if not loaded.timeline.pods and not any(each.target is not None for each in loaded.spec.demand):
            gap = new_gap("load-unknown", "no workload has a known load")
            return Drilled(0, DrillResult(kind="traffic", status="not evaluated", gaps=(report_of(gap),)), None)
        asked = None if factor is None else self._surge(factor, "Settled")
        headroom, shown = self._search(asked)
        if asked is None and headroom < _LEAST_FACTOR:
            asked = shown = self._surge(_LEAST_FACTOR, "Settled")
        drill = self._judged("traffic", "", self._nodes, asked or shown)
        status = drill.status if asked else status_of((), has_gaps=bool(drill.gaps))
        drill = _with(drill, status=status, headroom=headroom, is_at_least=not drill.harms)
        return Drilled(0, _with(drill, summary=wording.of_traffic(drill, factor)), asked or shown)

    def _search(self, asked: Outcome | None) -> tuple[float, Outcome]:
        """Return the largest factor that was served, and the run of the smallest that was not, if there is one.

        A run ends at its first lost load. If a ceiling caused that, the multiplier of that moment is too high as well.
        With a focus, runs go on to their end, since the first lost load may be another team's.
        """
        until = "Settled" if self._focus.only else "Harmed"
        low, high, factor = 1.0, math.inf, self._settings.factor or _FIRST_FACTOR
        outcome = shown = asked or self._surge(factor, until)
        while True:
            recovery = self._focus.recovery(outcome.recovery)
            if recovery.harms and (self._focus.only or any(harm.queued for harm in recovery.harms)):
                shown, high = outcome, factor
                following = math.sqrt(low * high)
            elif recovery.harms:
                shown = outcome
                seconds = next((each.seconds for each in recovery.timeline if each.losing or each.down), math.inf)
                reached = 1 + (factor - 1) * min(seconds * SECOND / self._settings.ramp, 1)
                high = factor if any(shortage_has(harm.cause, Trait.LAG) for harm in recovery.harms) else reached
                following = 0.9 * reached if low == 1 else math.sqrt(low * high)
            else:
                low, shown = factor, shown if math.isfinite(high) else outcome
                following = min(math.sqrt(low * high), _MOST_FACTOR)
            if high <= max(low * _PRECISION, _LEAST_FACTOR) or low >= _MOST_FACTOR or (asked and math.isinf(high)):
                return low, shown
            factor = round(max(following, _LEAST_FACTOR), 2)
            outcome = self._surge(factor, until)

    # ---- fixes -------------------------------------------------------------------------------

    def fix_trials(self, drill: DrillResult, outcome: Outcome, shared: Trial | None = None) -> FixTrials:
        """Return the runs that try a drill's fixes."""
        return FixTrials(self._runs, self._focus, drill, outcome, self._nodes, shared)


def _waits_for_new_nodes(kind: str, run: Recovery) -> bool:
    """Return whether the result of a drill depends on how soon new nodes come."""
    has_grown = any(later.nodes > earlier.nodes for earlier, later in pairwise(run.timeline))
    is_late = any(harm.cause == "node-start-up" for harm in run.harms)
    return bool(run.need_new_node) or is_late or (has_grown and kind in {"traffic", "spot"})
