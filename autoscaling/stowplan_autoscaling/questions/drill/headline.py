"""Word the verdict on all drills: who would lack what, and in which fault."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.report import WorkloadHarm
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.checks.failures import check_prediction
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY

from .result import DRAIN, DrillReport, DrillResult, worsened
from .wording import lost_load, short_names, short_target, times

_FAULTS: Final = {
    "zone": "if zone {} is lost",
    "node": "if node {} is lost",
    DRAIN: "if node {} is drained",
    "upgrade": "if the nodes are upgraded",
    "spot": "if the spot nodes are interrupted",
    "traffic": "under more traffic",
}


def headline(report: DrillReport) -> str:
    """Return the verdict on all drills. With a change, it begins with one of the four words of `plan`."""
    interrupted = "interrupted, so drills are missing" if report.is_interrupted else ""
    if not report.baseline:
        return sentence(interrupted, *_verdict(report))
    ended = _ended_damage(report)
    if worse := [drill for drill in report.drills if drill.is_harm]:
        count = f"the change makes {counted(len(worse), 'drill')} worse"
        if damage := _added_damage(report, worse):
            return sentence(f"Harm: {damage}", ended, count, interrupted)
        return sentence(f"Harm: {count}", ended, interrupted, _verdict(report)[0])
    if report.failed_checks:
        return sentence(f"Harm: {check_prediction(report.failed_checks[0])}", interrupted)
    if report.is_interrupted or "not evaluated" in report.statuses():
        start = "Not evaluated: whether the change makes a drill worse is not known"
    elif report.side_effects:
        start = f"Caution: {report.side_effects[0].title}"
    elif any(drill.gaps for drill in report.drills):
        start = "Caution: the drills have gaps, with and without the change"
    else:
        start = "No harm found, and no drill gets worse"
    return sentence(start, ended, interrupted, _verdict(report)[0])


def _verdict(report: DrillReport) -> list[str]:
    """Return the clauses on the result of the drills, of which the first can stand alone."""
    drills = [drill for drill in report.drills if drill.status != "not applicable"]
    subject = some_of(report.only, 2) if report.only else "the cluster"
    if not drills:
        return ["no drill applies to this cluster", *(drill.summary for drill in report.drills[:1])]
    failed, degraded, unknown = (
        [drill for drill in drills if drill.status == status] for status in ("failed", "degraded", "not evaluated")
    )
    # The change is not to blame for what is left after "No harm found".
    still = "still " if report.baseline and not any(drill.is_harm for drill in drills) else ""
    if not report.baseline and (lost := [drill for drill in drills if drill.loses_control_plane]):
        fault = _FAULTS[lost[0].kind].format(short_target(lost[0]))
        others = [drill for drill in degraded if not drill.loses_control_plane]
        damage = _damage(_worst(others)) if others else ""
        failures = f"{subject} fails {_share(failed, drills)}" if failed else damage or "no lost pod would come back"
        return [f"the control plane would be down {fault}", failures]
    if failed:
        return [f"{subject} {still}fails {_share(failed, drills)}", _damage(_worst(failed))]
    if degraded:
        damage = "" if report.baseline else _damage(_worst(degraded))
        if damage and len(drills) == 1:
            return [damage, f"{subject} is degraded for a time"]
        if damage:
            return [damage, f"{subject} is degraded for a time in {len(degraded)} of {counted(len(drills), 'drill')}"]
        return [f"{subject} is {still}degraded for a time in {_share(degraded, drills)}"]
    if unknown:
        # The headline of a change has a word of its own.
        word = "" if report.baseline else "not evaluated: "
        return [f"{word}the result of {_share(unknown, drills)} is not known"]
    condition = ", if a new node comes" if any(drill.waiting_pods for drill in drills) else ""
    if all(drill.kind == "node" for drill in drills) and not report.is_interrupted:
        nodes = "each node that was drilled" if any(drill.exposed for drill in drills) else "any one node"
        if report.named_nodes:
            nodes = f"node {short_target(drills[0])}" if len(drills) == 1 else "each node that was drilled"
        return [f"{subject} survives the loss of {nodes}{condition}"]
    passed = _share(drills, drills) if len(drills) == 1 else f"all {len(drills)} drills"
    return [f"{subject} passes {passed}{condition}"]


def _share(some: Sequence[DrillResult], drills: Sequence[DrillResult]) -> str:
    return f'the drill "{some[0].title}"' if len(some) == 1 else f"{len(some)} of {len(drills)} drills"


def _added_damage(report: DrillReport, worse: Sequence[DrillResult]) -> str:
    """Return the worst damage that the change adds. What the cluster suffers without it too is left out."""
    drill = _worst(worse)
    if drill.status == "passed" and drill.before and drill.before.headroom:
        old, new = times(drill.before.headroom), times(drill.headroom)
        return f"the cluster would serve up to {new} times its load, and no longer {old} times"
    siblings = [other for other in report.drills if other.candidate == drill.candidate]
    objects = worsened(drill, report.baseline, siblings)
    return _damage(drill, objects) if objects and drill.status != "passed" else ""


def _ended_damage(report: DrillReport) -> str:
    """Return the worst damage of today that the only change ends, or "" if it ends none."""
    if len({drill.candidate for drill in report.drills}) != 1:
        return ""
    changed = {(drill.kind, drill.target): drill for drill in report.drills if drill.status != "not evaluated"}
    for before in sorted(report.baseline, key=_severity, reverse=True):
        after = changed.get((before.kind, before.target))
        if after is None or before.status not in {"failed", "degraded"}:
            continue
        if SEVERITY[after.status] >= SEVERITY[before.status]:
            continue
        if (blockers := _blockers(before)) and not _blockers(after):
            return f"{short_names(blockers, 1)} would no longer block the drain of a node"
        fault, harmed = _FAULTS[before.kind].format(short_target(before)), {harm.workload for harm in after.harms}
        for harm in sorted(before.harms, key=_gravity, reverse=True):
            if harm.is_down:
                return f"{short_names([harm.workload])} would no longer stay down {fault}"
            if harm.workload not in harmed:
                lack = "go down" if harm.down_seconds else "lack replicas" if harm.missing else "drop load"
                return f"{short_names([harm.workload])} would no longer {lack} {fault}"
    return ""


def _blockers(drill: DrillResult) -> list[str]:
    return [name for found in drill.findings if has_trait(found, Trait.STOPS_UPGRADE) for name in found.objects]


def _severity(drill: DrillResult) -> tuple[int, tuple[float, ...]]:
    return SEVERITY[drill.status], max(map(_gravity, drill.harms), default=())


def _worst(drills: Sequence[DrillResult]) -> DrillResult:
    return max(drills, key=_severity)


def _gravity(harm: WorkloadHarm) -> tuple[float, ...]:
    return harm.is_down, harm.missing, harm.is_losing, harm.down_seconds, harm.lost_seconds


def _damage(drill: DrillResult, objects: Collection[str] = ()) -> str:
    """Return the worst that a drill does to these objects, or to any. It is "" if only the findings can tell that."""
    blockers = [name for name in _blockers(drill) if not objects or name in objects]
    if blockers:
        return f"{short_names(blockers, 1)} would block the drain of a node"
    harms = [harm for harm in drill.harms if not objects or harm.workload in objects]
    worst = max(harms, key=_gravity, default=None)
    if worst is None or not (lack := _lack(worst)):
        return ""
    return f"{short_names([worst.workload])} would {lack} {_FAULTS[drill.kind].format(short_target(drill))}"


def _lack(harm: WorkloadHarm) -> str:
    if harm.is_down:
        return "stay down"
    if harm.missing:
        return f"not get back {counted(harm.missing, 'replica')}"
    if harm.down_seconds and not harm.is_losing:
        return f"be down for {seconds(harm.down_seconds)}"
    if harm.lost_load is not None:
        return f"not serve {lost_load(harm)}"
    return "drop some of its load" if harm.lost_seconds else ""
