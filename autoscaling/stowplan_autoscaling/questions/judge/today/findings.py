"""Put together the findings about today. The survey says what is so, and a run adds the causes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.checks.run_times import without_run_time
from stowplan_autoscaling.cosim.results.findings import rank, sentence
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted, has_trait, reason_has
from stowplan_autoscaling.cosim.results.quotes import read_messages
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.cosim.results.survey import (
    read_incidents,
    read_past,
    read_started,
    read_survey,
    read_symptoms,
)
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

from .corroboration import (
    unexplained,
    with_cause,
    with_possibilities,
    with_recorded_outages,
    with_recorded_time,
    with_throttling,
)
from .idle_autoscaler import is_idle_autoscaler, with_missing_scale_up
from .job_nodes import job_node_findings, with_job_nodes
from .kept_nodes import kept_node_findings
from .merging import one_for_each_fault, restated
from .quoting import with_quotes
from .recorded_figures import with_recorded_figures
from .recorded_hpas import recorded_hpa_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results import report
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.measuring import Measures

NODE_KEPT: Final = "node-kept"


def findings_of_today(of_runs: Sequence[Finding], plan: Plan, runs: Mapping[int, Measures]) -> tuple[Finding, ...]:
    """Return the findings of a real cluster's baseline, given those of its runs."""
    first_run = runs[min(runs)]
    of_runs = [found for found in of_runs if not _rests_on_run_time(found, plan)]
    incidents = read_incidents(plan.whole.source)
    messages = read_messages(plan.whole.source)
    symptoms = [
        with_missing_scale_up(found, first_run.explanations, messages) for found in read_symptoms(plan.whole.source)
    ]
    if len(plan.candidates) == 1:
        of_runs = [with_recorded_figures(found, plan.first, incidents) for found in of_runs]
        # No candidate has these findings, so every change would seem to fix them.
        symptoms = [*recorded_hpa_findings(plan.first), *symptoms]
        kept = kept_node_findings(plan, FindingCost(currency=first_run.currency, is_estimate=first_run.is_estimate))
        started = read_started(plan.source)
        if started is not None:
            of_runs = list(_beside_started(of_runs, started.findings))
        if plan.first.recording is None:
            of_runs = [_as_prediction(found, symptoms) for found in of_runs]
        surveyed = [_stated(found, plan) for found in (*kept, *(started.findings if started else ()))]
        of_runs = sorted([*_beside_survey(of_runs, kept, symptoms, plan), *surveyed], key=rank)
        of_runs = with_job_nodes(of_runs, [_stated(found, plan) for found in job_node_findings(plan.first)])
    if symptoms:
        fixes = Fixes(plan.first)
        of_runs = one_for_each_fault([_stated(fixes.added_to(found), plan) for found in symptoms], of_runs)
    if len(plan.candidates) == 1:
        past = [with_cause(ended, first_run.explanations, plan.first) for ended in read_past(plan.whole.source)]
        of_runs = [with_throttling(found, plan.first) for found in of_runs]
        if plan.first.recording is not None:
            of_runs, past = with_recorded_outages(of_runs, past, incidents, plan.first.spec.start / SECOND)
            of_runs = list(with_possibilities(of_runs, [*symptoms, *past]))
        of_runs = [with_recorded_time(found, past) for found in of_runs]
        of_runs = [*of_runs, *(_stated(found, plan) for found in unexplained(past, of_runs))]
    return with_quotes(of_runs, plan)


def _rests_on_run_time(found: Finding, plan: Plan) -> bool:
    """Return whether Jobs were ended only because they took too long, although their run time is assumed."""
    if found.code != "jobs-failed" or found.evidence.get("reason") not in {"next-run", "deadline"}:
        return False
    return set(found.objects) <= set(without_run_time(plan.first.spec, plan.first.objects))


def _stated(found: report.Finding, plan: Plan) -> Finding:
    return Finding(**asdict(found), text=sentence(found), seeds=plan.seeds)


def _as_prediction(found: Finding, symptoms: Sequence[report.Finding]) -> Finding:
    """Return the finding of a run without history as what would happen, unless its objects show a fault today."""
    shown = {name for symptom in symptoms for name in symptom.objects}
    if found.code == NODE_KEPT or not shown.isdisjoint(found.objects) or as_predicted(found) == found:
        return found
    return restated(found, {**found.evidence, "is_predicted": 1})


def _beside_started(of_runs: Sequence[Finding], started: Sequence[report.Finding]) -> Iterator[Finding]:
    """Yield a replay's findings without those about its last moment, unless only the replay shows money at stake."""
    codes = {found.code for found in started}
    for found in of_runs:
        if not has_trait(found, Trait.OF_ONE_MOMENT):
            yield found
        elif found.cost.monthly and found.code not in codes:
            yield restated(found, {**found.evidence, "seen": "replay"})


def _beside_survey(
    of_runs: Sequence[Finding], kept: Sequence[report.Finding], symptoms: Sequence[report.Finding], plan: Plan
) -> Iterator[Finding]:
    """Yield the findings of a replay that the survey neither has nor contradicts."""
    causes = {found.cause for found in kept}
    has_no_timer = any(map(is_idle_autoscaler, kept))
    # A replay takes the CPU of starting pods for load, just as their HPA did.
    warming = {name for found in symptoms if found.evidence.get("is_peak") for name in found.objects}
    has_survey = bool(read_survey(plan.source))
    explained = {found.objects[0] for found in symptoms if found.code == SYMPTOM and found.cause != "rollout"}
    awaiting_group = {found.objects[0] for found in symptoms if found.cause == "scale-up-failed"}
    for found in of_runs:
        if awaiting_group.intersection(found.objects) and reason_has(
            str(found.evidence.get("reason")), Trait.LABEL_RULE
        ):
            # The real autoscaler knows a node group with that label.
            continue
        has_cause = "reason" in found.evidence or bool(found.evidence.get("detail"))
        if found.code == "rollout-stalled" and not has_cause and found.objects[0] in explained:
            # The snapshot shows why the new pods are stuck, and the run does not.
            continue
        if found.code == NODE_KEPT and has_survey:
            if found.cause not in causes and not (has_no_timer and has_trait(found, Trait.TIMER)):
                yield restated(found, {**found.evidence, "names": "", "seen": "replay"})
        elif not (has_trait(found, Trait.OVERLOAD) and warming.intersection(found.objects)):
            yield found
