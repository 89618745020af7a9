"""Choose the one step that ends the answer about a change."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.blocks import Paragraph
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.cosim.results.first_fixes import first_fixes
from stowplan_autoscaling.cosim.results.notes import APPLY_STEPS, EVICTS_BARE_PODS, UNREPLACED_GROUP, Note
from stowplan_autoscaling.cosim.results.releases import AfterReleases
from stowplan_autoscaling.cosim.results.report import FixEdit
from stowplan_autoscaling.cosim.results.review import ObjectChange, Review
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome, shrunk_at_assumed_load
from stowplan_autoscaling.questions.judge.verdicts.moved_outcomes import moved_outcomes
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import deciding_releases
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_scheduler.quantity import parse_quantity

from . import parts
from .effect import moves_to_spot, untested_setting
from .failed_gate import gate_step
from .growth import multiplies_load
from .payback import undo_step
from .repeating import Asked, GivenChange, WrittenPatches
from .restarts import surge_advice
from .small_changes import awaits_cost
from .verdict import Verdict, VerdictWord, moves_pods, outcome_of, shortens_wait, stated_change

_ENOUGH_SEEDS: Final = 8
_FIELD_OF_KEY: Final = {
    ("HorizontalPodAutoscaler", "max"): "maxReplicas",
    ("HorizontalPodAutoscaler", "min"): "minReplicas",
    ("ScaledObject", "max"): "maxReplicaCount",
    ("ScaledObject", "min"): "minReplicaCount",
}
_SCHEDULER_KINDS: Final = ("Scheduler", "KubeSchedulerConfiguration", "SchedulerConfiguration", "EKSControlPlane")
_OF_ONE_POD: Final = frozenset({"fit", "admission", "reference", "apply"})
_OF_MORE_REPLICAS: Final = frozenset({"admission", "rollout", "notRunning"})
_NOT_MIGRATED: Final = ("selector-not-migrated", "group-not-migrated")
_NO_GAIN: Final = "keep the cluster as it is, unless you want the change for another reason than its cost"


class Correction(NamedTuple):
    """The step of the first finding about a change's harm. `command` is "" if none can take it."""

    sentences: str
    command: str
    is_edit: bool
    edits: Sequence[FixEdit] = ()


def next_step(report: ComparisonReport, verdict: Verdict, asked: Asked, correction: Correction | None) -> Paragraph:
    """Return the last line of the answer."""
    text, command = _step(report, verdict, asked, correction)
    line = f"Next: {text}"
    return Paragraph(line if line.endswith(":") else sentence(line), is_apart=True, command=command)


def _step(report: ComparisonReport, verdict: Verdict, asked: Asked, correction: Correction | None) -> tuple[str, str]:
    subjects = [Subject(report, candidate) for candidate in report.candidates if not candidate.is_baseline]
    undo = report.review.undo if report.review else None
    if not report.is_complete:
        return "run the same command again, which resumes", ""
    if undo and len(subjects) == 1 and (step := undo_step(report, undo)):
        return step, ""
    # A multiplied load is a question, and nothing that anybody applies.
    is_load = any(multiplies_load(report, subject.candidate) for subject in subjects)
    best = [subject for subject in subjects if len(subjects) == 1 or subject.candidate.name == verdict.chosen]
    outcomes = {outcome_of(subject) for subject in best or subjects}
    harms = {family_of(ruling.metric) or ruling.check for ruling in report.rulings if ruling.kind == "harm"}
    gaps = report.coverage.gaps
    # Pods that no NodePool takes are the cause of their harm, and no drill or other setting mends that.
    if lost := next((gap for gap in gaps if gap.candidates and gap.code in _NOT_MIGRATED), None):
        return lost.remedy, ""
    # Replicas on one node are also down when it is drained, and a budget would mend only that.
    needs_drill = "drill" in harms and (correction is None or harms == {"drill", "downtime"})
    if needs_drill and report.review and report.review.is_migration:
        step = "do not move yet. Get a tested fix from `stowplan drill`, and plan again with its patches (--patch)"
        return step, replace(asked, options=asked.drill_options or asked.options).command("drill", "node", "zone")
    if VerdictWord.HARM in outcomes and (best or is_load):
        correction = correction or _correction_of_move(best)
        step, command = _to_correct(correction, asked, is_load=is_load)
        if report.review and (names := some_of(sorted(set(_unsynced_replicas(report, report.review))), 2)):
            step = f"if something else sets the replicas of {names}, take `replicas` out of Git. Otherwise {step}"
        return step, command
    if VerdictWord.NOT_EVALUATED in outcomes:
        return _to_evaluate(report, asked)
    if awaits_cost(report):
        return "let the whole replay finish, to learn the cost", ""
    if report.failed_gate is not None:
        step = gate_step(report, report.failed_gate)
        return _with_surge_advice(step, best[0]) if best else step, ""
    if is_load:
        return "plan a higher load, to find the first limit", ""
    if not best and any(map(moves_pods, subjects)):
        return "choose by where you want the pods to land, and plan that alternative alone", ""
    if not best and any(map(shortens_wait, subjects)):
        return "choose by what a shorter wait is worth to you, and plan that alternative alone", ""
    if not best:
        return "keep the cluster as it is, or plan other values", ""
    if fixes := first_fixes(report.review.slowed if report.review else ()):
        return f"{fixes}. Then plan again", ""
    if steps := _note_of(best[0], APPLY_STEPS):
        return f"{_condition(best[0])}{steps.remedy}", ""
    step, command = _to_apply(best[0], asked, is_alone=len(subjects) == 1)
    return _with_surge_advice(step, best[0]), command


def _correction_of_move(best: Sequence[Subject]) -> Correction | None:
    """Return the step for a harm that the user's NodePools do in a move to Karpenter, if its cause is known."""
    if not best:
        return None
    report, name = best[0].report, best[0].candidate.name
    harms = report.rulings_of(name, "harm")
    for note in report.notes:
        is_stranded = note.code == UNREPLACED_GROUP and any(harm.workload in note.workloads for harm in harms)
        is_killed = note.code == EVICTS_BARE_PODS and any(family_of(harm.metric) == "podsKilled" for harm in harms)
        if (is_stranded or is_killed) and (name in note.candidates or not note.candidates):
            return Correction(sentence(note.remedy), command="", is_edit=False)
    return None


def _unsynced_replicas(report: ComparisonReport, review: Review) -> Iterator[str]:
    """Yield the workloads whose replicas in Git can cause a harm, although the change does not edit them."""
    # These pods cannot run, however many there are.
    broken = {found.workload for found in review.findings if found.check in _OF_ONE_POD and found.cause != "quota"}
    harms = [ruling for ruling in report.rulings if ruling.kind == "harm" and ruling.workload not in broken]
    for change in review.diff or ():
        own = {change.described, *change.workloads}
        related = [harm for harm in harms if harm.workload in own or change.kind == "ResourceQuota"]
        lowered = [field.path for field in change.fields if is_lower(field.new, field.old)]
        if any(".resources.limits." in path for path in lowered):
            # The lower limit explains what the runs show, such as OOM kills.
            related = [harm for harm in related if not harm.metric]
        kinds = {family_of(harm.metric) or harm.check for harm in related}
        for name in change.unsynced_replicas:
            has_fewer = name in own and "spec.replicas" in lowered
            explained = kinds - _OF_MORE_REPLICAS if has_fewer else kinds & _OF_MORE_REPLICAS
            if explained:
                yield name


def _with_surge_advice(step: str, subject: Subject) -> str:
    advice = surge_advice(subject)
    return f"{step}. {advice}" if advice else step


def _to_correct(correction: Correction | None, asked: Asked, *, is_load: bool) -> tuple[str, str]:
    start = "lift the first limit" if is_load else "do not apply it as it is"
    if correction is None:
        return f"{start}, and plan again" if is_load else "do not apply it, and keep the present settings", ""
    if not correction.is_edit:
        return f"{start}. {correction.sentences}", correction.command
    if correction.command:
        return f"try {_edit_in_brief(correction.edits)}:", correction.command
    if any(edit.key == "size" for edit in correction.edits):
        # No manifest has the size of a node group.
        return f"{start}. Add the nodes of finding 1 to the cluster first, and plan again", ""
    return f"{start}. Add the edit of finding 1 to the change, and plan again", ""


def _edit_in_brief(edits: Sequence[FixEdit]) -> str:
    """Return a phrase such as "maxReplicas 28"."""
    if len(edits) == 1 and (field := _FIELD_OF_KEY.get((Key.parse(edits[0].object).kind, edits[0].key))):
        return f"{field} {edits[0].value}"
    return "it with the edit of finding 1"


def _to_evaluate(report: ComparisonReport, asked: Asked) -> tuple[str, str]:
    is_undecided = any(ruling.blocks and ruling.kind == "undecided" for ruling in report.rulings)
    if is_undecided and len(report.seeds) < 2 * _ENOUGH_SEEDS:
        seeds = max(2 * len(report.seeds), _ENOUGH_SEEDS)
        verb = "compare" if asked.compare_options else "plan"
        return f"{verb} again with --seeds {seeds}, since more runs may settle this", asked.command_with_seeds(seeds)
    gaps = [gap for gap in report.coverage.gaps if gap.candidates]
    if gaps and gaps[0].remedy:
        return _remedy(report, gaps[0], asked)
    return "try this change on a test cluster, since this answer cannot tell what it does", ""


def _remedy(report: ComparisonReport, gap: GapReport, asked: Asked) -> tuple[str, str]:
    if gap.code == "usage-unknown" and "--no-prometheus" in asked.options:
        return f"{gap.remedy}. Give --prometheus-url in place of --no-prometheus", ""
    broken = Key.parse(gap.finding.objects[0]) if gap.finding and gap.finding.objects else None
    if broken is not None and broken.kind == "NodePool" and broken.name not in report.node_groups:
        command = shlex.join(["kubectl", "describe", "nodepool.karpenter.sh", broken.name])
        return f"{gap.remedy}. This command shows its node class and its conditions", command
    return gap.remedy, ""


def _drill(step: str, name: str, asked: Asked) -> tuple[str, str]:
    if asked.drill_options is not None:
        asked = replace(asked, options=asked.drill_options)
    command = asked.command("drill", name)
    if not command:
        step += f" with `stowplan drill {name}`"
    return f"{step}. If that finds no harm, apply it", command


def _only_lowers_requests(diff: Sequence[ObjectChange]) -> bool:
    """Return whether a change lowers requests, and does nothing else than lower their limits."""
    fields = [field for change in diff for field in change.fields if field.bearing == "capacity"]
    if not any(".resources.requests." in field.path for field in fields):
        return False
    for field in fields:
        if ".resources." not in field.path or not field.path.endswith((".cpu", ".memory")):
            return False
        if parse_quantity(field.new or 0) > parse_quantity(field.old or 0):
            return False
    return all(change.action == "changed" for change in diff)


def _is_scoring_without_gain(subject: Subject, diff: Sequence[ObjectChange]) -> bool:
    """Return whether a change only edits the scoring of schedulers, and its runs show nothing that gets better."""
    outcomes = {found.outcome for found in subject.report.differences if found.candidate == subject.candidate.name}
    if not outcomes or "better" in outcomes or subject.fixed() or subject.candidate.after_releases:
        return False
    paths = [field.path for change in diff for field in change.fields]
    return bool(paths) and all("scoringStrategy" in path for path in paths)


def _to_apply(subject: Subject, asked: Asked, *, is_alone: bool) -> tuple[str, str]:
    report, name = subject.report, subject.candidate.name
    # Only a run shows that a --set repeats what the provider does, as packing under GKE's optimize-utilization does.
    is_set_already = name in asked.patches and not asked.files and not subject.candidate.changes
    if report.review is not None and (is_set_already or not report.seeds) and not report.review.diff_of(name):
        return "there is nothing to apply", ""
    if is_alone and (test := untested_setting(subject)):
        if any(found.trial == "fixed" for found in subject.remaining()):
            return 'add the fix under "Still a problem" to the change, and plan again', ""
        return _drill(test.step, test.drill, asked) if test.drill else (test.step, "")
    if shrunk_at_assumed_load(subject):
        return "plan it on the cluster that runs these manifests, whose history has the real load", ""
    if is_alone and moves_to_spot(subject):
        return _drill("rehearse an interruption of the spot nodes", "spot", asked)
    diff = report.review.diff_of(name) if report.review else ()
    if any(change.kind == "NodePool" for change in diff) and any(note.code == "assumed-pool" for note in report.notes):
        return "add a NodePool with these settings to the manifests' folder, in place of the assumed one", ""
    patches = asked.patches.get(name)
    if not is_alone and stated_change(subject) < 0 and any(change.kind in SCALER_GROUPS for change in diff):
        # The cheapest setting of an autoscaler leaves the least room for a peak that the history lacks.
        best = GivenChange(["--patch", patches.folder]) if patches and not asked.files else None
        return _drill("try that alternative under more load", "traffic", replace(asked, change=best))
    cost = subject.difference(parts.MONTHLY)
    releases = deciding_releases(subject.candidate)
    is_undo = report.review is not None and report.review.undo is not None
    if stated_change(subject) > 0 and _only_lowers_requests(diff) and not is_undo and not subject.fixed():
        return "keep the requests as they are. This saves nothing", ""
    if releases and cost and cost.outcome == "no difference" and not is_undo:
        if releases.obstacle == "quick":
            return "plan again without --quick, to learn what the profile saves", ""
        if releases.obstacle == "too-many-pods" and len(report.seeds) < 4:
            return "plan again with --seeds 4, to learn what the profile saves", asked.command("plan", "--seeds", "4")
        if releases.obstacle == "stalled" and not releases.places_pods:
            return f"{_to_end_stall(releases)}, and plan again to learn what the profile does", ""
        if not releases.obstacle and not releases.places_pods and not releases.landings:
            return subject.candidate.cost_choice.remedy or _NO_GAIN, ""
    if _is_scoring_without_gain(subject, diff) and not is_undo:
        return subject.candidate.cost_choice.remedy or _NO_GAIN, ""
    return _apply_and_route(subject, diff, asked, is_alone=is_alone)


def _apply_and_route(
    subject: Subject, diff: Sequence[ObjectChange], asked: Asked, *, is_alone: bool
) -> tuple[str, str]:
    """Return how to apply a change, followed by what its scheduler profile needs."""
    step, command = _how_to_apply(subject, diff, asked, is_alone=is_alone)
    if operator := _note_of(subject, "needs-operator"):
        step += f". {sentence(*operator.clauses, operator.remedy)}".removesuffix(".")
    if routing := _how_to_reach_profile(subject):
        step += f". {routing}"
    offer, plan = _plan_as_profile(subject, diff, asked)
    return (f"{step}. {offer}", plan) if plan else (step, command)


def _to_end_stall(releases: AfterReleases) -> str:
    if releases.rejection:
        return f"correct the profile's filters, since {releases.rejection}"
    return f"make room for a rollout of {releases.stalled}"


def _note_of(subject: Subject, code: str) -> Note | None:
    own = (note for note in subject.report.notes if subject.candidate.name in note.candidates or not note.candidates)
    return next((note for note in own if note.code == code), None)


def _scheduler_step(subject: Subject, asked: Asked) -> str:
    """Return the step for a scheduler whose file cannot be applied as it is, or "" if it can."""
    if asked.has_talos:
        return "apply the scheduler's part of the Talos file with talosctl"
    file = _configuration(subject, asked)
    if managed := _note_of(subject, "managed-scheduler"):
        if not file and len(asked.files) == 1 and asked.files[0].endswith((".yaml", ".yml", ".json")):
            file = asked.files[0]
        step = f"{managed.remedy}. {sentence(*managed.clauses)}".removesuffix(".")
        return step.replace("FILE", shlex.quote(file or "FILE"))
    if not file:
        return ""
    if _note_of(subject, "as-profile"):
        return f"put the profile of {file} into the configuration of kube-scheduler (--config)"
    return (
        f"give the profile of {file} to the scheduler that runs it. For Stowplan's operator, "
        f"`stowplan profile convert {shlex.quote(file)}` writes the SchedulerProfile to apply"
    )


def _configuration(subject: Subject, asked: Asked) -> str:
    """Return the KubeSchedulerConfiguration that --set has written, or else the one that the user gave, or ""."""
    patches = asked.patches.get(subject.candidate.name)
    return patches.configuration if patches and patches.configuration else asked.configuration


def _plan_as_profile(subject: Subject, diff: Sequence[ObjectChange], asked: Asked) -> tuple[str, str]:
    """Return the offer to plan a change of the default scheduler as a SchedulerProfile, and its command if any."""
    file = _configuration(subject, asked)
    offer = _note_of(subject, "as-profile")
    if not file or offer is None or not offer.workloads:
        return "", ""
    # The manual calls its packing profile "pack" in all commands.
    packs = any(field.new == "MostAllocated" for change in diff for field in change.fields)
    namespaces = sorted({Key.parse(workload).namespace for workload in offer.workloads})
    text = f"{sentence(*offer.clauses)} The command below plans that for the pods of {some_of(namespaces)}"
    return text, asked.plan_as_profile(file, "pack" if packs else "custom", namespaces)


def _how_to_reach_profile(subject: Subject) -> str:
    """Return the step without which a profile would not place the pods that it did in the runs, or ""."""
    settings = {change.path: change.value for change in subject.candidate.changes}
    if name := settings.get("schedulerName"):
        workloads = settings.get("schedulerFor") or "your workloads outside kube-system"
        return (
            f"Once the profile runs, set schedulerName: {name} in the pod templates of {workloads}, or it gets no pod"
        )
    if idle := _note_of(subject, "idle-profile"):
        return sentence(*idle.clauses, idle.remedy).removesuffix(".")
    releases = subject.candidate.after_releases
    if releases is not None and releases.places_pods:
        return "Then restart the other workloads, since a profile moves no running pod"
    return ""


def _condition(subject: Subject) -> str:
    """Return the words before the verb of a step that applies a change: what to do first, and what to decide."""
    condition = ""
    if outcome_of(subject) is VerdictWord.CAUTION:
        condition = "if you accept all effects above, "
    elif (wait := subject.candidate.wait) is not None and wait.is_clear and wait.is_longer:
        condition = "if you accept the longer wait, "
    elif any(outcome.is_worse for outcome in moved_outcomes(subject)) and not deciding_releases(subject.candidate):
        condition = "if you accept what gets worse in the table, "
    elif moves_pods(subject):
        condition = "if you want the pods to land as shown above, "
    # The record of a node group at the usual peak follows that of the window.
    remedies = {check.subject: check.remedy for check in candidate_outcome(subject).checks if check.remedy}
    remedy = ", and ".join(remedies.values())
    return f"{remedy}. Then, {condition}" if remedy else condition


def _how_to_apply(subject: Subject, diff: Sequence[ObjectChange], asked: Asked, *, is_alone: bool) -> tuple[str, str]:
    rest = [change for change in diff if change.kind not in _SCHEDULER_KINDS]
    of_scheduler = _scheduler_step(subject, asked) if len(rest) < len(diff) else ""
    if not of_scheduler:
        return _apply_files(f"{_condition(subject)}apply", subject, diff, asked, is_alone=is_alone)
    step = f"{_condition(subject)}{of_scheduler}"
    if not rest:
        return step, ""
    if subject.candidate.name in asked.patches:
        # The scheduler's step has dealt with its file.
        asked = replace(asked, files=[file for file in asked.files if file != asked.configuration])
    return _apply_files(f"{step}. Then apply the rest of", subject, rest, asked, is_alone=is_alone)


def _apply_files(
    start: str, subject: Subject, diff: Sequence[ObjectChange], asked: Asked, *, is_alone: bool
) -> tuple[str, str]:
    report, name = subject.report, subject.candidate.name
    patches = asked.patches.get(name)
    if parts.has_manifests_alone(report):
        edit = f"the patches in {patches.folder}" if patches and not asked.files else "the change"
        return f"{start} {edit} to your manifests. If they already run in a cluster, plan it there first", ""
    if patches is not None and _note_of(subject, "owner"):
        return f"{start} the values in {patches.folder} through the owner that is named above", ""
    # With a base, the user has edited the values already.
    has_base = report.review is not None and report.review.diff is not None
    releases = [] if has_base else sorted({change.helm_release for change in diff} - {""})
    if releases:
        return _through_helm(start, releases, diff, asked, patches), ""
    if patches is None:
        what = some_of(asked.files, 2) if asked.files else "it" if is_alone else "the best one"
        if deleted := {change.kind for change in diff if change.action == "deleted"}:
            what += ". If you mean its deletions, make them too, since `kubectl apply` alone deletes nothing"
        if deleted & {"PersistentVolumeClaim", "Namespace"}:
            what += ". Do not delete by hand what is exempt from pruning, or its data may be lost"
        return f"{start} {what}. Its undo is in {asked.undo}" if asked.undo else f"{start} {what}", ""
    what = f"the steps of {patches.script} and any patches" if patches.script else "the patches"
    if asked.files:
        return f"{start} {some_of(asked.files, 2)}, and then {what} in {patches.folder}", ""
    return f"{start} {what} in {patches.folder}. Their undo is in {patches.undo}", patches.command


def _through_helm(
    start: str, releases: Sequence[str], diff: Sequence[ObjectChange], asked: Asked, patches: WrittenPatches | None
) -> str:
    """Return the step for a change of objects that Helm renders."""
    step = f"{start} the change in the values of {some_of(releases, 2)}, since a direct edit can make an upgrade fail"
    if others := [change.described for change in diff if not change.helm_release]:
        step += f". Change {some_of(others, 2)} directly"
    if patches is not None and patches.script:
        step += f". Follow the steps of {patches.script} in {patches.folder}"
    if patches is not None and not asked.files:
        return f"{step}. The new values are in {patches.folder}, and the old ones in {patches.undo}"
    return f"{step}. The old values are in {asked.undo}" if asked.undo else step
