"""Run the edits that an answer offers, and keep only those that work. docs/reference/rules/fixes.md has the rules."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.instruction import instruction
from stowplan_autoscaling.cosim.edits.remedy import Remedy, Setting
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import pool_name_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import GROUP
from stowplan_autoscaling.cosim.results.findings import identity, is_broken, sentence, with_action
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait, reason_has
from stowplan_autoscaling.cosim.results.records import TABLES, NodeRecord, PodRecord
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.answer.change_answer import causes_of
from stowplan_autoscaling.questions.answer.growth import first_limits
from stowplan_autoscaling.questions.answer.narrowing import narrowed
from stowplan_autoscaling.questions.judge.edit_effect import EditEffect, RunState, effect_on
from stowplan_autoscaling.questions.judge.today.idle_autoscaler import is_idle_autoscaler
from stowplan_autoscaling.questions.judge.today.spare_replicas import spare_replica_findings
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.plan.short_runs import EDITED, ShortRun, ShortRuns
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.report import Finding as RunFinding
    from stowplan_autoscaling.cosim.results.report import FixEdit, FixTrialResult
    from stowplan_autoscaling.questions.runs.executors.runner import Progress
    from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Finding

_HIGHER_LOAD: Final = 1.25
_MOST_RUNS: Final = 5
"""One run is the rule. Further ones tell apart edits that contradict each other, or that do harm together."""
_ROUNDS: Final = 3
"""A later round tries the larger amounts that the last one asked for, and the edits that a failed one had hidden."""
_LACKS_ROOM: Final = Trait.LACKS_NODE | Trait.REFUSED
_NOT_SHOWN: Final = Trait.RECORDED | Trait.CHURN
"""A short run only repeats a recorded symptom, and lacks one of churn by chance."""


class _Result(NamedTuple):
    """What a run showed about a finding's edits.

    `lack` says what went wrong: for harmless edits, in the run of all together. `helpers` must come with the edits.
    """

    trial: FixTrialResult
    lack: str = ""
    helpers: Sequence[Finding] = ()
    larger: tuple[FixEdit, ...] = ()
    """The edits to try in place of ones that were not enough."""
    larger_fix: str = ""
    ended: Sequence[Finding] = ()
    """Of the findings that have these harmless edits, those for which they are a fix."""


def with_tried_fixes(report: ComparisonReport, runs: ShortRuns, progress: Progress) -> ComparisonReport:
    """Return a complete report with the result of each edit that its answer shows. Edits that fail are removed."""
    asked: set[tuple[str, tuple[str, ...], tuple[FixEdit, ...]]] = set()
    for rounds_left in reversed(range(_ROUNDS)):
        candidates = list(report.candidates)
        for index, candidate in enumerate(report.candidates):
            untried = (found for found in _shown(report, candidate) if found.edits and found.trial == "not-run")
            if offering := [found for found in untried if (candidate.name, found.objects, found.edits) not in asked]:
                if not asked:
                    progress.step("trying the fixes on today's state", 0)
                asked.update((candidate.name, found.objects, found.edits) for found in offering)
                candidates[index] = _tried(candidate, offering, runs, progress, rounds_left=rounds_left)
        report = replace(report, candidates=tuple(candidates))
    return report


def _shown(report: ComparisonReport, candidate: CandidateReport) -> list[Finding]:
    """Return the findings of a candidate that the answer shows with their fix."""
    selected = next(one.findings for one in narrowed(report).candidates if one.name == candidate.name)
    if len(report.candidates) == 1:
        return list(selected)
    if candidate.is_baseline:
        return []
    causes = {one.name: causes_of(report, one) for one in report.candidates}
    limit = first_limits(report, causes).get(candidate.name)
    recorded = [found for found in selected if has_trait(found, Trait.RECORDED)]
    return [*causes[candidate.name], *filter(None, [limit]), *Subject(report, candidate).remaining(), *recorded]


def _tried(
    candidate: CandidateReport, offering: Sequence[Finding], runs: ShortRuns, progress: Progress, *, rounds_left: int
) -> CandidateReport:
    is_first, may_enlarge = rounds_left == _ROUNDS - 1, rounds_left > 0
    results: dict[tuple[FixEdit, ...], _Result] = {}
    try:
        before = runs.unedited(candidate.name)
        if is_first and runs.has_lost_history(before):
            progress.note("the last ten minutes have too few samples, so the fixes run under the snapshot's load")
        _Trial(runs, before, candidate.findings, results, may_enlarge=may_enlarge).run_all(offering)
    except InputError as error:
        # Today's state cannot be run, such as for a change of Jobs that are not running now.
        progress.note(f"the fixes were not tried on today's state: {error.message}")
    except Exception as error:  # noqa: BLE001 - the answer is complete without the trial, and must not be lost
        progress.note(f"not all fixes were tried: {type(error).__name__}: {error}".removesuffix(": "))
    findings = (
        _stating(found, results[found.edits]) if found.edits in results else found for found in candidate.findings
    )
    return replace(candidate, findings=tuple(findings))


def _stating(found: Finding, result: _Result) -> Finding:
    """Return a finding with the result of its edits."""
    trial = "fixed" if found in result.ended else result.trial
    if result.trial == "failed":
        advice = f"the edit that was tried ({found.fix}) {result.lack}"
        found = replace(found, edits=(), fix=advice, evidence={**found.evidence, "advice": advice})
    elif result.larger:
        found = replace(found, edits=result.larger, fix=result.larger_fix)
    elif result.helpers:
        together = (found, *result.helpers)
        fix = ". Also ".join(dict.fromkeys(one.fix for one in together))
        found = replace(found, edits=_edits_of(together), fix=fix)
    if result.trial == "harmless" and result.lack:
        found = replace(found, fix=f"{found.fix}. Applying it together with the other edits {result.lack}")
    found = with_action(replace(found, trial=trial))
    return replace(found, text=sentence(found))


class _Trial:
    """The runs of edits on top of the run `before`, for a candidate with `findings`. Each adds to `results`."""

    def __init__(
        self,
        runs: ShortRuns,
        before: ShortRun,
        findings: Sequence[Finding],
        results: dict[tuple[FixEdit, ...], _Result],
        *,
        may_enlarge: bool,
    ) -> None:
        self._runs, self._before, self._findings, self._results = runs, before, findings, results
        self._may_enlarge = may_enlarge
        self._clashes: list[tuple[set[tuple[FixEdit, ...]], str]] = []
        """The edits of each run that had several of them and failed, with what went wrong."""

    def run_all(self, findings: Sequence[Finding]) -> None:
        """Run the edits together. If it is unclear which of them failed, run each half of them again."""
        origins = self._before.origins
        editable = origins.objects.keys() | origins.group_objects.keys()
        batches = _batches([found for found in findings if all(edit.object in editable for edit in found.edits)])
        for _ in range(_MOST_RUNS):
            if not batches or self._runs.stop():
                break
            batch = batches.pop(0)
            is_clear = self._run(batch)
            distinct = list(dict.fromkeys(found.edits for found in batch))
            if not is_clear and len(distinct) > 1:
                first = distinct[: len(distinct) // 2]
                batches.append([found for found in batch if found.edits in first])
                batches.append([found for found in batch if found.edits not in first])
        for together, lack in reversed(self._clashes):
            if not any(self._results[edits].lack for edits in together):
                # The harm cannot be traced to one edit, so none is a fix.
                for edits in together:
                    self._results[edits] = self._results[edits]._replace(trial="harmless", lack=lack, ended=())

    def _run(self, batch: Sequence[Finding]) -> bool:
        """Record the result of each finding's edits, and return whether each stands whatever the others do."""
        try:
            after = self._runs.edited(self._before, _edits_of(batch))
        except (FieldError, InputError) as error:
            return self._fail(batch, f"cannot be applied: {error.message}")
        if not after.report.complete:
            return True
        comparison = self._runs.compared(self._before, after)
        if harms := comparison.rulings_of(EDITED, "harm"):
            is_clear = self._fail(batch, harms[0].text)
            for found in batch:
                left = self._effect_on(found, after).remains
                if left and _hides_limit(found, left) and (both := self._not_enough(found, left)).larger:
                    self._results[found.edits] = both
            return is_clear
        has_gaps = bool(comparison.coverage.gaps_of(EDITED))
        remains = ((found, self._effect_on(found, after).remains) for found in reversed(batch))
        lacking = {found.edits: self._not_enough(found, left) for found, left in remains if left}
        makers = [found for found in batch if _makes_room(found)]
        if any(found.edits in lacking for found in makers) and len({found.edits for found in batch}) > 1:
            # The other edits may owe their success to this one, which no command will have.
            self._results |= lacking
            return False
        pools = _pools_by_workload(after) if makers else {}
        # The first finding with some edits is the gravest, and decides their helpers.
        for found in reversed(batch):
            if found.edits in lacking:
                self._results[found.edits] = lacking[found.edits]
            else:
                sharing = (other for other in self._findings if other.edits == found.edits)
                ended = [other for other in sharing if not has_gaps and self._shows_end_of(other, after)]
                helpers = [maker for maker in makers if _needs_room_of(found, maker, pools)]
                self._results[found.edits] = _Result("harmless", helpers=helpers, ended=ended)
        return True

    def _fail(self, batch: Sequence[Finding], lack: str) -> bool:
        together = {found.edits for found in batch}
        if len(together) > 1:
            self._clashes.append((together, lack))
            lack = f"ran only together with others, and their combination {lack}"
        self._results |= dict.fromkeys(together, _Result("failed", lack))
        return False

    def _not_enough(self, found: Finding, left: RunFinding) -> _Result:
        """Return the result of edits that leave a symptom. If memory or room is short, that run may tell how much."""
        lack = f"is not enough: {left.message}"
        values = {(edit.object, edit.key): edit for edit in found.edits}
        asked = {(edit.object, edit.key): edit for edit in left.edits}
        larger = tuple((values | asked).values())
        is_amount = has_trait(left, Trait.LACKS_MEMORY) or _makes_room(found)
        # One limit can hide the next, as a quota hides the maximum of a pool.
        is_next_limit = (_makes_room(found) and _makes_room(left)) or _hides_limit(found, left)
        is_more = is_next_limit or (is_amount and asked.keys() <= values.keys())
        if not (self._may_enlarge and is_more and larger != found.edits):
            return _Result("failed", lack)
        remedy = Remedy(settings=[Setting(edit.object, edit.key, edit.value) for edit in larger])
        fix = instruction(remedy.edits(self._before.origins), found.objects)
        return _Result("not-run", lack, larger=larger, larger_fix=fix)

    def _effect_on(self, found: Finding, after: ShortRun) -> EditEffect:
        return effect_on(found, _state_of(self._before), _state_of(after), [edit.object for edit in found.edits])

    def _shows_end_of(self, found: Finding, after: ShortRun) -> bool:
        """Return whether the run with the edits ends a finding, and the real cluster would do the same."""
        if has_trait(found, _NOT_SHOWN | Trait.TIMER):
            return False
        if any(map(is_idle_autoscaler, self._findings)) and _needs_autoscaler(found, after):
            return False
        return not _is_of_higher_load(found, self._before) and self._effect_on(found, after).outcome == "fixed"


def _is_of_higher_load(found: Finding, run: ShortRun) -> bool:
    """Return whether a finding is about a peak that asked for clearly more replicas than a short run does."""
    if not has_trait(found, Trait.LIMITS_GROWTH) or "wanted" not in found.evidence:
        return False
    same = (other for other in run.report.finding_details if identity(other) == identity(found))
    return any(
        float(found.evidence["wanted"]) > _HIGHER_LOAD * float(other.evidence.get("wanted", 0)) for other in same
    )


def _needs_autoscaler(found: Finding, run: ShortRun) -> bool:
    """Return whether a finding ends only if nodes go, or whether its pods are on nodes that the run launched."""
    real = {"", *(node.name for node in run.loaded.of("Node"))}
    workloads = {*found.objects, *found.involved}
    pods = read_rows(run.folder, TABLES[PodRecord], "workload", "node")
    return bool(found.cost.monthly) or any(workload in workloads and node not in real for workload, node in pods)


def _state_of(run: ShortRun) -> RunState:
    """Return what a short run shows. Its timers begin with it, so they say nothing about an edit."""
    report = run.report
    lasting = [found for found in report.finding_details if not has_trait(found, Trait.TIMER)]
    return RunState(
        findings=[*lasting, *spare_replica_findings(run.loaded)],
        cost=None if report.cost is None else report.cost.total,
        pending={workload.workload for workload in report.workloads if workload.pending.final},
    )


def _edits_of(findings: Sequence[Finding]) -> tuple[FixEdit, ...]:
    return tuple(dict.fromkeys(edit for found in findings for edit in found.edits))


def _batches(findings: Sequence[Finding]) -> list[list[Finding]]:
    """Group the findings so that no field gets two values in one run."""
    batches: list[list[Finding]] = []
    for found in findings:
        for batch in batches:
            edits = _edits_of([*batch, found])
            if len({(edit.object, edit.key) for edit in edits}) == len(edits):
                batch.append(found)
                break
        else:
            batches.append([found])
    return batches


def _makes_room(found: RunFinding) -> bool:
    """Return whether a fix for missing pods edits what workloads share, such as a pool or a quota."""
    lacks_room = has_trait(found, _LACKS_ROOM) or reason_has(str(found.evidence.get("reason")), Trait.NEEDS_MORE_NODES)
    return lacks_room and any(edit.object not in found.objects for edit in found.edits)


def _hides_limit(found: RunFinding, left: RunFinding) -> bool:
    """Return whether a workload needs both more room and a higher maximum, of which a run shows only the first."""
    return "hpa-at-max" in {found.code, left.code} and (_makes_room(found) or _makes_room(left))


def _pools_by_workload(run: ShortRun) -> dict[str, set[str]]:
    """Return the pools and node groups in which each workload had pods, by the names that an edit gives them."""
    pool_of = {node.name: pool_name_of(group_of(labels_of_node(node))) for node in run.loaded.of("Node")}
    for node, pool in read_rows(run.folder, TABLES[NodeRecord], "node", "pool"):
        pool_of[node] = run.origins.node_groups.get(pool, pool)
    pools: dict[str, set[str]] = defaultdict(set)
    for workload, node in read_rows(run.folder, TABLES[PodRecord], "workload", "node"):
        pools[workload].add(pool_of.get(node, ""))
    return pools


def _needs_room_of(found: Finding, maker: Finding, pools: Mapping[str, set[str]]) -> bool:
    """Return whether the repair of a finding used the pool, or the quota, that another one's edits enlarge."""
    if found.edits == maker.edits or not is_broken(found):
        return False
    namespaces = {Key.parse(name).namespace for name in found.objects}
    used = {pool for name in (*found.objects, *found.involved) for pool in pools.get(name, ())}
    for key in (Key.parse(edit.object) for edit in maker.edits):
        if key.kind in {"NodePool", GROUP}:
            if key.name in used:
                return True
        elif not key.namespace or key.namespace in namespaces:
            return True
    return False
