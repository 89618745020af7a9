"""Review a change before its runs, and build the comparison for one that needs none."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.cosim.results.coverage import ChangeCoverage, Coverage
from stowplan_autoscaling.cosim.results.directory import COMPARISON_SCHEMA
from stowplan_autoscaling.cosim.results.report import KUBERNETES
from stowplan_autoscaling.cosim.results.review import (
    ObjectChange,
    RebuiltComparison,
    RehearsedRollout,
    Review,
    count_edits,
)
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.exercised import is_exercised
from stowplan_autoscaling.questions.diff.view import diff_of, with_workloads
from stowplan_autoscaling.questions.judge.checks.failures import check_prediction
from stowplan_autoscaling.questions.judge.confidence.coverage import report_of
from stowplan_autoscaling.questions.judge.verdicts.judge import static_rulings
from stowplan_autoscaling.questions.judge.verdicts.later_cost import beside_replay, cost_rulings
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    OriginReport,
    Rank,
    Ruling,
    Status,
    VerdictReport,
)
from stowplan_scheduler import __version__
from stowplan_scheduler.timestamps import format_time

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.report import Misplacement
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.checks.checked import Checked
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures


def review_of(plan: Plan, changed: Mapping[str, Changes]) -> Review | None:
    """Return the diff and the static findings, or None unless a real cluster is changed. Raises InputError."""
    candidates = [each for name, each in plan.loaded.items() if name != plan.baseline]
    if plan.first.spec.recording is None or not candidates:
        return None
    checked = [checks_of(plan, name) for name in changed]
    findings = tuple(harm for own in checked for harm in own.harms)
    slowed = tuple(effect for own in checked for effect in own.side_effects)
    diffs = {name: diff_of(changes.records) for name, changes in changed.items()}
    # A review that ends at the diff must not load the node autoscalers.
    from stowplan_autoscaling.cosim.loading.queries.migration import is_migration

    unapplied = sum(map(count_edits, diffs.values()))
    checks: dict[str, tuple[CheckReport, ...]] = dict.fromkeys(changed, (CheckReport(name="cluster"),))
    is_move = any(map(is_migration, candidates))
    review = Review(findings=findings, slowed=slowed, unapplied_edits=unapplied, checks=checks, is_migration=is_move)
    if len(candidates) > 1 or not candidates[0].diff:
        return msgspec.structs.replace(review, diffs=diffs)
    try:
        of_base = msgspec.json.decode(candidates[0].diff, type=tuple[ObjectChange, ...])
    except msgspec.DecodeError as error:
        raise InputError(plan.source, f"candidate {candidates[0].candidate}", "diff", str(error)) from None
    return msgspec.structs.replace(review, diff=with_workloads(of_base, diffs[candidates[0].candidate]))


def checks_of(plan: Plan, candidate: str, misplacements: Sequence[Misplacement] = ()) -> Checked:
    """Return what the list of checks finds about a candidate. A written scenario is judged without static checks."""
    from stowplan_autoscaling.questions.judge.checks.change_checks import CheckName, check_change

    after = plan.loaded[candidate]
    inputs = plan.first.digest, after.digest, candidate, *misplacements
    if inputs not in plan.checked:
        skip: list[CheckName] = [] if plan.first.spec.recording else ["static"]
        plan.checked[inputs] = check_change(plan.first, after, misplacements, skip=skip)
    return plan.checked[inputs]


def misplacements_of(
    candidate: str, plan: Plan, found: Mapping[Cell, Measures], rehearsal: Rehearsal | None
) -> list[Misplacement]:
    """Return the bindings that a dropped filter refuses, in a candidate's replays and in its rehearsed releases."""
    replays = [found[cell] for cell in plan.cells if cell.candidate == candidate and cell in found]
    misplacements = [misplaced for replay in replays for misplaced in replay.misplacements]
    if rehearsal:
        misplacements += [misplaced for run in rehearsal.after for misplaced in run.misplacements]
    return misplacements


def with_rollouts(review: Review, plan: Plan, changed: Mapping[str, Changes], found: Mapping[Cell, Measures]) -> Review:
    """Return the review with the rebuilt cluster and the next release, once all runs have shown their peaks."""
    from stowplan_autoscaling.questions.judge.checks.rebuilt import may_crowd_out_jobs, rebuilt_findings
    from stowplan_autoscaling.questions.judge.checks.rollout import Releases, rollout_findings

    from .recorded_peaks import rebuilt_at_recorded_peaks

    if not plan.rehearses or any(cell not in found for cell in plan.cells):
        return review
    # A small run may have fewer seeds than the whole cluster would.
    plan = replace(plan.whole, cells=plan.cells)
    releases = {
        cell.candidate: Releases(plan.loaded[cell.candidate], found[cell].footprints)
        for cell in plan.cells
        if cell.seed == plan.seeds[0]
    }
    findings, slowed = list(review.findings), list(review.slowed)
    compared: list[RehearsedRollout] = []
    rebuilt: list[RebuiltComparison] = []
    for name, changes in changed.items():
        # Pods that fail a static check would only fail again.
        if not any(finding.candidate == name for finding in review.findings):
            inputs = plan.first.digest, plan.loaded[name].digest, name
            before, after = releases[plan.baseline], releases[name]
            records = [record for record in changes.records if plan.rebuilds_for_workloads or not record.workloads]
            may_crowd_out = plan.rebuilds_for_workloads and may_crowd_out_jobs(before, after, changes)
            if inputs not in plan.rehearsed and all(map(is_exercised, records)) and not may_crowd_out:
                plan.rehearsed[inputs] = rollout_findings(before, after, changes.workloads)
            elif inputs not in plan.rehearsed:
                at_recorded_peaks = rebuilt_at_recorded_peaks(plan, name, changes)
                plan.rehearsed[inputs] = at_recorded_peaks or rebuilt_findings(before, after, changes)
            rollouts = plan.rehearsed[inputs]
            check = CheckReport(name="rollouts", checked=rollouts.rehearsed, left_out=len(rollouts.skipped))
            review = review.with_checks(name, check)
            findings += rollouts.hanging
            slowed += rollouts.slowed
            compared += rollouts.compared
            if rollouts.rebuilt is not None:
                runs = (
                    [found[cell] for cell in plan.cells if cell.candidate == side] for side in (plan.baseline, name)
                )
                rebuilt.append(beside_replay(rollouts.rebuilt, *runs))
    return msgspec.structs.replace(
        review, findings=tuple(findings), slowed=tuple(slowed), rehearsed=tuple(compared), rebuilt=tuple(rebuilt)
    )


def with_release_harms(review: Review, rehearsals: Iterable[Rehearsal]) -> Review:
    """Return the review with the harm that only the releases under a profile show."""
    known = {(finding.candidate, finding.workload) for finding in review.findings}
    harms = (harm for rehearsal in rehearsals for harm in rehearsal.harms())
    new = [harm for harm in harms if (harm.candidate, harm.workload) not in known]
    return msgspec.structs.replace(review, findings=(*review.findings, *new))


def rollout_gaps(plan: Plan, candidate: str) -> list[Gap]:
    """Return what the rehearsal of the candidate's rollouts left out, and a gap if it was cut short."""
    rollouts = plan.rehearsed.get((plan.first.digest, plan.loaded[candidate].digest, candidate))
    if rollouts is None:
        return []
    if not rollouts.unfinished:
        return rollouts.gaps
    reason = f"too many pods stay Pending to rehearse the next rollout of {some_of(rollouts.unfinished, 1)}"
    return [*rollouts.gaps, new_gap("rollout-not-rehearsed", reason, workloads=rollouts.unfinished)]


def rulings_of(review: Review) -> list[Ruling]:
    """Return harm for each failed check, and a side effect for each slower rollout and each later cost."""
    side_effects = [
        Ruling(
            candidate=slow.candidate,
            kind="price",
            text=slow.message,
            workload=slow.workload,
            check=slow.check,
            title=slow.title,
            why=slow.why,
        )
        for slow in review.slowed
    ]
    return [*static_rulings(review.findings), *cost_rulings(review.rebuilt), *side_effects]


def titled_rulings(checked: Checked) -> Iterator[Ruling]:
    """Yield the rulings for a written scenario, which has no review to take a headline from."""
    for harm, ruling in zip(checked.harms, static_rulings(checked.harms), strict=True):
        yield msgspec.structs.replace(ruling, title=check_prediction(harm))
    yield from rulings_of(Review(slowed=tuple(checked.side_effects)))


def without_runs(
    review: Review, gaps: Sequence[Gap], warnings: Sequence[str], *, name: str, baseline: str, candidate: str
) -> ComparisonReport:
    """Return the comparison of a change that the diff or the static checks have decided. `concluded` words it."""
    diff = review.diff_of(candidate)
    status = _status(review, gaps)
    change = ChangeCoverage(
        candidate=candidate,
        simulated=field_names(diff, "capacity"),
        no_bearing=field_names(diff, "none", "release"),
        not_simulated=field_names(diff, "unknown"),
    )
    reasons = (*(finding.message for finding in review.findings), *(gap.reason for gap in gaps))
    ranking = Rank(candidate=baseline, status="baseline"), Rank(candidate=candidate, status=status)
    return ComparisonReport(
        schema=COMPARISON_SCHEMA,
        name=name,
        is_complete=True,
        start=format_time(0),
        duration=0.0,
        seeds=(),
        currency="",
        baseline=baseline,
        verdict=VerdictReport(recommended=baseline, passes=None, summary="", lines=reasons, ranking=ranking),
        goals=(),
        metrics=(),
        candidates=tuple(
            CandidateReport(
                name=each,
                description="",
                is_baseline=each == baseline,
                changes=(),
                runs=(),
                metrics={},
                curves=(),
                findings=(),
                warnings=tuple(warnings),
            )
            for each in (baseline, candidate)
        ),
        differences=(),
        settings=(),
        effects=(),
        origin=OriginReport(version=__version__, kubernetes=KUBERNETES, digests={}, resamples=0, bootstrap_seed=0),
        coverage=Coverage(change=(change,), gaps=tuple(report_of(gap, [candidate]) for gap in gaps)),
        review=review,
        rulings=tuple(rulings_of(review)),
    )


def with_figures(answer: ComparisonReport, simulated: ComparisonReport) -> ComparisonReport:
    """Return the verdict that a review gave without runs, with the figures of the runs that were made anyway."""
    decided, covered = answer.coverage, simulated.coverage
    elsewhere = [gap for gap in covered.gaps if not gap.candidates]
    coverage = msgspec.structs.replace(covered, gaps=(*decided.gaps, *elsewhere))
    rulings = (*answer.rulings, *_stalled_releases(simulated))
    return msgspec.structs.replace(
        simulated, verdict=answer.verdict, review=answer.review, rulings=rulings, coverage=coverage
    )


def _stalled_releases(simulated: ComparisonReport) -> Iterator[Ruling]:
    """Yield a side effect for each rollout of the change that a run saw stall. It fails no gate, as it needs no run."""
    for candidate in simulated.candidates:
        for found in candidate.findings:
            if found.code == "rollout-stalled" and (name := found.objects[0]) in candidate.rolled_out:
                advice = [f"Plan it again with this edit: {found.fix}."] if found.edits else []
                yield Ruling(
                    candidate=candidate.name,
                    kind="price",
                    text=f"starts a rollout of {name} that stalls",
                    title=f"the rollout of {name} would stall",
                    why=(*found.why, *advice),
                    workload=name,
                )


def field_names(diff: Sequence[ObjectChange], *bearings: str) -> tuple[str, ...]:
    """Return the changed fields and the whole objects with one of the bearings, as coverage names them."""
    names = []
    for each in diff:
        names += [f"{each.described}: {one.path}" for one in each.fields if one.bearing in bearings]
        if each.bearing in bearings and all(field.bearing != each.bearing for field in each.fields):
            names.append(each.described)
    return tuple(names)


def _status(review: Review, gaps: Sequence[Gap]) -> Status:
    if review.findings:
        return "worse"
    return "not evaluated" if gaps else "no difference"
