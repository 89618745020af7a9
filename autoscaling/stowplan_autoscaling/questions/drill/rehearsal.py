"""Run the drills of a Simulation: the cheap ones first, each before and after the change, and the fixes last."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.edits.origins import Origins, rollouts_of
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation, read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.cosim.loading.pools.estimation import estimated_from
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.report import Misplacement
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import near, some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.run import DRILLS
from stowplan_autoscaling.inputs.spec.selection import NODE_PREFIX, check_selection, named
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.filters import against
from stowplan_autoscaling.questions.fitting.levels.records import read_levels
from stowplan_autoscaling.questions.judge.checks.change_checks import check_change
from stowplan_autoscaling.questions.judge.checks.checked import Checked
from stowplan_autoscaling.questions.judge.checks.rebuilt import rebuilt_misplacements
from stowplan_autoscaling.questions.judge.confidence.assumptions import assumed_load_notes
from stowplan_autoscaling.questions.judge.confidence.coverage import report_of
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY
from stowplan_autoscaling.questions.plan.peak.checking import history_notes
from stowplan_autoscaling.questions.plan.peak.unreplayed import single_peak_notes
from stowplan_scheduler.timestamps import format_time

from .candidate import CandidateDrills, Drilled
from .fix_trials import has_only_local_fixes, patches_disagree
from .fixes import steps_of
from .focus import Focus
from .gaps import unsettled
from .joint_trial import JointTrial
from .old_gaps import has_only_old_gaps, rescheduled_workloads
from .patches import write_fixes, written_changes
from .peak import busiest_second, held
from .result import DRAIN, DrillReport, DrillResult, Fix, before_of, worsened
from .runs import Outcome, Runs, StoppedError, Trial
from .scale_down import SCALE_DOWN_FOR, has_node_autoscaler, holds_less, plainly_frees_nodes
from .settings import Settings
from .usual_peak import document_at_peak, lending_for_drills

_CHEAPEST_FIRST: Final = ("node", "spot", "zone", "traffic", "upgrade")

_with = msgspec.structs.replace


class _Worst(NamedTuple):
    """The worst result of one drill over the seeds so far. `order` is its place in the report."""

    order: tuple[int, ...]
    result: DrillResult
    outcome: Outcome | None
    drills: CandidateDrills


class Rehearsal:
    """A Rehearsal runs the drills of the Simulation in `runs.source`."""

    def __init__(self, runs: Runs, settings: Settings, document: Mapping[str, Any] | None = None) -> None:
        """Read and check the Simulation. `document` replaces the contents of its file. Raises InputError."""
        self._runs = runs
        self._settings = settings
        self._document = document = document or read_document(runs.source, Files(runs.source))
        spec = self._load("").spec if not _candidates(document) else None
        given = {each.get("name"): each for each in _candidates(document)} or {"current": {"name": "current"}}
        self._baseline = str(document["spec"].get("baseline") or next(iter(given)))
        others = [str(name) for name in given if name != self._baseline]
        names = [self._baseline, *(others if settings.candidates is None else settings.candidates)]
        sides = {name: self._load("" if spec else name) for name in dict.fromkeys(names)}
        self._loaded = {name: against(sides[self._baseline], side) for name, side in sides.items()}
        self._given = given
        self.first = self._loaded[self._baseline]
        self._judged = [name for name in self._loaded if name != self._baseline] or [self._baseline]
        if settings.only:
            keys = [Key.parse(name) for loaded in self._loaded.values() for name in loaded.needs]
            keys += [manifest.ref for manifest in self.first.of("Pod") if not manifest.owner]
            keys += [Key.parse(group) for group, _ in self.first.timeline.pods.values()]
            paths = {key.path for key in keys}
            if asked := named(NODE_PREFIX, (name for name in settings.only if name not in paths)):
                raise InputError("--only", "", "", f"takes workloads; to lose a node, use --node {shown(asked[0])}")
            check_selection("--only", settings.only, keys)
        nodes = [node.name for node in self.first.of("Node")]
        for name in settings.nodes:
            if name not in nodes:
                raise InputError("--node", "", "", f"the cluster has no node {shown(name)}{near(name, nodes)}")
        self._worst: dict[tuple[str, str], _Worst] = {}
        self._unfinished = {(name, kind) for name in self._judged for kind in settings.kinds}
        self._notes: list[Note] = []
        self._misplacements: dict[str, list[Misplacement]] = {name: [] for name in self._loaded}
        self._show: Callable[[str], None] = lambda _: None
        self._second = busiest_second(self.first)
        self._is_usual_peak = False
        if settings.seeks_peak:
            self._move_to_usual_peak()

    def _move_to_usual_peak(self) -> None:
        """Give all candidates the load of the cluster's usual peak, if the window lacks it."""
        levels = read_levels(self.first)
        if levels is None:
            return
        self._notes += [*history_notes(levels), *single_peak_notes(levels, levels.workloads)]
        if not levels.absence and (lending := lending_for_drills(levels, self.first)) is not None:
            self._loaded = {name: lending.lent(loaded) for name, loaded in self._loaded.items()}
            self.first, self._is_usual_peak = self._loaded[self._baseline], True
            self._document = document_at_peak(self._document, self.first, lending, self._runs.results)
            # At second 0, a drill would begin with the replicas of the snapshot.
            self._second = max(busiest_second(self.first), 1)

    def _load(self, candidate: str) -> LoadedSimulation:
        return load_simulation(
            self._runs.source, candidate=candidate, third_party=self._runs.third_party, document=self._document
        )

    def run(self, show: Callable[[str], None] = lambda _: None) -> DrillReport:
        """Run all drills, and `show` a line for each as it ends.

        Raises what `Runs.run` raises. A StoppedError has the results so far.
        """
        self._show = show
        seeds = range(self.first.spec.seed, self.first.spec.seed + self._settings.seeds)
        try:
            for seed in seeds:
                self._drill(seed)
            if self._settings.tries_fixes:
                self._confirm_fixes()
        except StoppedError as stopped:
            stopped.report = _with(self._report(), is_interrupted=True)
            raise
        finally:
            self._runs.release()
        self._runs.publish()
        return self._report()

    # ---- before the faults -------------------------------------------------------------------

    def _settled(self, seed: int) -> dict[str, Outcome]:
        """Run each candidate without a fault. If one may free nodes, all get the time to remove nodes."""
        trials = {}
        for name, loaded in self._loaded.items():
            self._runs.check_stop()
            document, candidate = held(self._document, self._given[name], loaded, self._second)
            seeded = put(document, ("spec", "seed"), seed)
            trials[name] = Trial(document=seeded, candidate=candidate, dropped_filters=loaded.dropped_filters)
        changed = [name for name in self._judged if name != self._baseline and has_node_autoscaler(self._loaded[name])]
        if not any(plainly_frees_nodes(self.first, self._loaded[name]) for name in changed):
            calm = self._without_faults(trials)
            if not any(holds_less(calm[self._baseline].recovery.nodes, calm[name].recovery.nodes) for name in changed):
                return calm
        text = f"the node autoscaler had {SCALE_DOWN_FOR} to remove nodes first, with and without the change"
        self._notes.append(note("scaled-down", text))
        for name, trial in trials.items():
            candidate = put(trial.candidate, ("spec", "drill", "scaleDownFor"), SCALE_DOWN_FOR)
            trials[name] = replace(trial, candidate=candidate, label="scaled down")
        return self._without_faults(trials)

    def _without_faults(self, trials: Mapping[str, Trial]) -> dict[str, Outcome]:
        # The clusters that settle last stay in memory, and are drilled first.
        return {
            name: self._runs.run(f"{name}: the cluster without a fault", [trials[name]])[0]
            for name in reversed(list(trials))
        }

    # ---- the faults --------------------------------------------------------------------------

    def _drill(self, seed: int) -> None:
        calm, team = self._settled(seed), Focus(self._settings.only)
        baseline = CandidateDrills(self._runs, self._settings, calm[self._baseline], self.first, (), team)
        for name in self._judged:
            sides = [baseline]
            if name != self._baseline:
                loaded, short = self._loaded[name], calm[self._baseline].recovery.short_before
                changes = changes_between(self.first, loaded)
                self._misplacements[name] += calm[name].misplacements
                if seed == self.first.spec.seed:
                    # A fault moves only some pods, and the others break a dropped rule when they are replaced.
                    self._misplacements[name] += rebuilt_misplacements(self.first, loaded, changes, self._runs.stop)
                gaps = [*changes.gaps(), *self._checked(name).gaps, *unsettled(short, calm[name].recovery.short_before)]
                sides.append(CandidateDrills(self._runs, self._settings, calm[name], loaded, gaps, team))
            for kind in sorted(set(self._settings.kinds), key=_CHEAPEST_FIRST.index):
                for drills in self._with_bystanders(kind, sides):
                    for drilled in drills.run(kind):
                        self._keep(drilled, drills, seed)
                self._unfinished.discard((name, kind))

    def _checked(self, candidate: str) -> Checked:
        """Return what the list of checks finds so far. The run without a fault stands in for the static checks."""
        # Runs end in any order.
        misplacements = sorted(self._misplacements[candidate], key=lambda found: (found.workload, found.node))
        return check_change(self.first, self._loaded[candidate], misplacements, skip=["static"])

    def _with_bystanders(self, kind: str, sides: list[CandidateDrills]) -> list[CandidateDrills]:
        """Widen the focus of the baseline and a candidate by the other teams' workloads that the change harms."""
        if not self._settings.only or len(sides) == 1:
            return sides
        before, after = ([drilled.result for drilled in side.with_focus(Focus()).run(kind)] for side in sides)
        harmed: set[str] = set()
        for drill in after:
            if before_of(drill, before, after).is_worse:
                harmed.update(worsened(drill, before, after) or drill.workloads)
        others = harmed.difference(Focus(self._settings.only).among(sorted(harmed)))
        if not others:
            return sides
        text = f"the change also harms {some_of(sorted(others), 2)}, outside --only"
        self._notes.insert(0, note("harms-others", text, is_decisive=True))
        return [side.with_focus(Focus(self._settings.only, frozenset(others))) for side in sides]

    def _keep(self, drilled: Drilled, drills: CandidateDrills, seed: int) -> None:
        """Store and show a result, unless an earlier seed's is as bad."""
        result = drilled.result
        if drilled.outcome is not None:
            self._misplacements[result.candidate] += drilled.outcome.misplacements
        key = result.candidate, result.title
        earlier = self._worst.get(key)
        if earlier is not None and _badness(earlier.result) >= _badness(result):
            return
        order = earlier.order if earlier else ((*DRILLS, DRAIN).index(result.kind), seed, drilled.position)
        self._worst[key] = _Worst(order, result, drilled.outcome, drills)
        self._show(f"{result.candidate}: {result.title}: {result.status}: {result.summary}")

    def _confirm_fixes(self) -> None:
        """Run the worst drill of each kind again with its fixes, and then those that have other fixes."""
        for name in self._judged:
            for kind in (DRAIN, *_CHEAPEST_FIRST):
                of_kind = [found for found in self._found(name) if found.result.kind == kind]
                of_kind.sort(key=lambda found: _badness(found.result), reverse=True)
                passed = self._passed_at_once(name, of_kind)
                tried: set[tuple[str, str]] = set()
                for found, outcome in _with_new_fixes(of_kind, tried):
                    title = found.result.title
                    fixes = passed.get(title) or found.drills.fix_trials(found.result, outcome).tried_fixes()
                    self._worst[name, title] = found._replace(result=_with(found.result, fixes=fixes))
                    if not found.result.loses_control_plane:
                        tried |= steps_of(fixes)
            self._confirm_together(name)

    def _passed_at_once(self, candidate: str, of_kind: Sequence[_Worst]) -> dict[str, tuple[Fix, ...]]:
        """Try the fixes of several drills in one settled cluster, and return them by title if all pass there."""
        chosen = [pair for pair in _with_new_fixes(of_kind, set()) if has_only_local_fixes(pair[0].result)]
        results = [found.result for found, _ in sorted(chosen, key=lambda pair: pair[0].order)]
        seeds = {outcome.trial.seed for _, outcome in chosen}
        if len(chosen) < 2 or len(seeds) > 1 or patches_disagree(results):
            return {}
        hoped = [_with(result, fixes=tuple(_with(fix, confirmed=True) for fix in result.fixes)) for result in results]
        changes = written_changes(hoped, Origins(self._loaded[candidate]))
        shared = chosen[0][0].drills.trial_with(f"all-{results[0].kind}", changes)
        passed = {}
        for found, outcome in chosen:
            fixes = found.drills.fix_trials(found.result, outcome, shared).passed_fixes()
            if fixes is None:
                # Only separate runs show which fix is at fault.
                return {}
            passed[found.result.title] = fixes
        return passed

    def _confirm_together(self, candidate: str) -> None:
        own = self._found(candidate)
        fixed = next((found for found in own if any(fix.confirmed for fix in found.result.fixes)), None)
        if fixed is None:
            return
        kinds = [kind for kind in _CHEAPEST_FIRST if kind in self._settings.kinds]
        trial = JointTrial(fixed.drills, Origins(self._loaded[candidate]), kinds)
        for found, result in zip(own, trial.settled([found.result for found in own]), strict=True):
            self._worst[candidate, result.title] = found._replace(result=result)

    def with_patches(self, report: DrillReport, inputs: Sequence[str]) -> DrillReport:
        """Write the confirmed fixes as patches, and return the report with them. Raises OSError."""
        for name in self._judged:
            # The fixes of a changed cluster apply on top of that change, whose own patches may be in patches/NAME.
            folder = "" if name == self._baseline else f"{name}-fixes"
            report = write_fixes(report, name, Origins(self._loaded[name]), self._runs.results, folder, inputs)
        return report

    # ---- the report --------------------------------------------------------------------------

    def _found(self, candidate: str) -> list[_Worst]:
        own = (found for found in self._worst.values() if found.result.candidate == candidate)
        return sorted(own, key=lambda found: found.order)

    def _results(self, candidate: str, baseline: Sequence[DrillResult]) -> list[DrillResult]:
        results = [found.result for found in self._found(candidate)]
        if baseline:
            changes = changes_between(self.first, self._loaded[candidate])
            rescheduled = rescheduled_workloads(self.first, self._loaded[candidate], changes)
            results = [
                _with(drill, has_only_old_gaps=has_only_old_gaps(drill, baseline, results, changes, rescheduled))
                for drill in results
            ]
            results = [_with(drill, before=before_of(drill, baseline, results)) for drill in results]
        gap = report_of(new_gap("drill-unfinished", "some drills were interrupted", remedy="run the command again"))
        for kind in DRILLS:
            if (candidate, kind) in self._unfinished:
                results.append(
                    DrillResult(
                        kind=kind, candidate=candidate, status="not evaluated", summary="interrupted", gaps=(gap,)
                    )
                )
        return results

    def _report(self) -> DrillReport:
        first = self.first
        baseline = [] if self._baseline in self._judged else [found.result for found in self._found(self._baseline)]
        drills = [drill for name in self._judged for drill in self._results(name, baseline)]
        checked = [self._checked(name) for name in self._judged if name != self._baseline]
        notes = [
            *assumed_load_notes(first),
            *self._notes,
            *(found for own in checked for found in own.notes),
            *(own for name in self._judged for found in self._found(name) for own in found.drills.notes()),
        ]
        if first.spec.recording is not None and (basis := estimated_from([first.estimation])):
            notes.append(note("prices", f"prices are estimated from {basis}"))
        bearing = {gap.reason for drill in (*baseline, *drills) for gap in drill.gaps}
        notes += [note("gap", f"gap elsewhere: {gap.reason}") for gap in first.gaps if gap.reason not in bearing]
        report = DrillReport(
            name=first.name,
            start=format_time(first.spec.start + self._second * SECOND),
            is_peak=self._second > 0 or first.recording is not None,
            is_usual_peak=self._is_usual_peak,
            currency=first.prices.currency if first.has_prices else "",
            drills=tuple(drills),
            baseline=tuple(baseline),
            failed_checks=tuple(harm for own in checked for harm in own.harms),
            side_effects=tuple(effect for own in checked for effect in own.side_effects),
            only=tuple(self._settings.only),
            named_nodes=tuple(self._settings.nodes),
            rollouts=rollouts_of(self._loaded.values()),
            warnings=tuple(dict.fromkeys(text for each in self._loaded.values() for text in each.warnings)),
        )
        return report.with_notes(*dict.fromkeys(notes))


def _candidates(document: Any) -> list[dict[str, Any]]:
    """Return the candidates as written; none if the document is malformed, which loading it then reports."""
    spec = document.get("spec") if isinstance(document, dict) else None
    found = spec.get("candidates") if isinstance(spec, dict) else None
    is_list = isinstance(found, list) and all(
        isinstance(each, dict) and isinstance(each.get("name"), str) for each in found
    )
    return [{key: part for key, part in each.items() if part is not None} for each in found or ()] if is_list else []


def _with_new_fixes(drills: Sequence[_Worst], tried: set[tuple[str, str]]) -> Iterator[tuple[_Worst, Outcome]]:
    """Yield the drills that did not pass and have a step that is not among those `tried`, and add their steps."""
    for found in drills:
        steps = steps_of(found.result.fixes)
        if found.outcome is None or found.result.status == "passed" or steps <= tried:
            continue
        yield found, found.outcome
        # Only a drill that leaves the control plane up can confirm them.
        if not found.result.loses_control_plane:
            tried |= steps


def _badness(drill: DrillResult) -> tuple[float, ...]:
    return SEVERITY[drill.status], -(drill.headroom or 0), len(drill.workloads), drill.duration_seconds or 0
